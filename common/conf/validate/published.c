/* published.c - warns of trusted networks on the ports that the Helm chart publishes. Its pods have the variables. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"
#include "common/conf/validate/check.h"

static const char published_hint[] = "set ingress.privatePort: true in the chart, or trust logins instead";

static bool is_published(const struct pr_conf_listener *l)
{
    return l->address.port == 2525 || l->address.port == 2587 || l->address.port == 2465;
}

/* Returns the address of our pod or of its node, if it is in the network. */
static const char *shared_address(const struct pr_cidr *c)
{
    static const char *const names[] = {"POSTRIDER_POD_IP", "POSTRIDER_NODE_IP"};
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++) {
        const char *text = getenv(names[i]);
        struct in6_addr a;
        if (text != NULL && pr_conf_parse_address(pr_slice_str(text), &a) && pr_cidr_contains(c, &a))
            return text;
    }
    return NULL;
}

static void check_network(const struct conf_check *k, const struct pr_cidr *c, struct conf_mark at)
{
    bool hidden = pr_slice_eq_str(pr_slice_str(getenv("POSTRIDER_EXPOSURE")), "cluster");
    const char *shared = shared_address(c);
    struct pr_buf text = {0};
    pr_conf_cidr_text(c, &text);
    if (shared != NULL)
        warn_at(k, at, published_hint,
                "%s%s contains pods or nodes, like %s: a client whose own address is replaced on the way looks like "
                "one of them, and may send to any domain",
                hidden ? "open relay: " : "", pr_buf_cstr(&text), shared);
    else if (hidden)
        warn_at(k, at, published_hint,
                "open relay if %s contains any pod or node: with ingress.exposure cluster, all clients have their "
                "addresses",
                pr_buf_cstr(&text));
    pr_buf_fini(&text);
}

void pr_conf_published_check(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    const struct pr_conf_listener *all = c->ingress.listeners, *end = all + c->ingress.n_listeners;
    for (size_t i = 0; i < c->ingress.n_trusted_networks; i++) {
        const struct pr_cidr *network = &c->ingress.trusted_networks[i];
        bool inherited = false;
        for (const struct pr_conf_listener *l = all; l < end; l++)
            inherited |= is_published(l) && l->trusted_networks == NULL && pr_conf_listener_trusts(c, l, &network->net);
        if (inherited)
            check_network(k, network, member_place(k, "ingress.trusted_networks", NULL, i));
    }
    for (const struct pr_conf_listener *l = all; l < end; l++)
        for (size_t i = 0; is_published(l) && i < l->n_trusted_networks; i++)
            check_network(k, &l->trusted_networks[i], member_place(k, "ingress.listeners[].trusted_networks", l, i));
}
