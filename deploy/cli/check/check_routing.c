/* config check for the tables of `routing`, and for the ways that URLs take. */
#include "common/conf/delivery/policy.h"
#include "common/conf/delivery/transport.h"
#include "common/table/table.h"
#include "deploy/cli/check/check_files.h"

enum { FINDINGS_MAX = 20 };

static void each_entry(const struct pr_config *c, const struct pr_conf_names *list, pr_table_entry_fn fn, void *data)
{
    for (size_t i = 0; i < list->n; i++)
        for (size_t k = 0; list->names[i] != NULL && k < c->n_tables; k++)
            if (pr_slice_eq_str(pr_slice_str(c->tables[k].name), list->names[i]))
                pr_table_each(&c->tables[k], fn, data);
}

/* ---- lines ---- */

struct lines {
    const struct pr_config *config;
    struct pr_conf_errors *errors;
    bool senders;
    unsigned n;
};

/* NULL: the key is looked up. */
static const char *never_asked(struct pr_slice key, bool senders)
{
    if (pr_slice_starts(key, PR_SLICE_LIT("*.")))
        return "write .domain for all below a domain";
    if (pr_slice_starts(key, PR_SLICE_LIT("*@")) || (!senders && pr_slice_starts(key, PR_SLICE_LIT("@"))))
        return "write the domain alone";
    return senders && pr_slice_eq_str(key, "*") ? "write the entry \"*\" of routes" : NULL;
}

static void on_line(void *data, unsigned line, struct pr_slice key, struct pr_slice value)
{
    struct lines *l = data;
    struct pr_buf why = {0}, text = {0};
    const char *advice = never_asked(key, l->senders);
    (void)line;
    if (advice != NULL)
        pr_buf_printf(&text, "the key %.*s has no effect: %s", PR_SLICE_ARG(key), advice);
    else if (pr_config_transport_read(l->config, value, &why) != 0)
        pr_buf_printf(&text, "mail %s %.*s gets 451: %s", l->senders ? "from" : "for", PR_SLICE_ARG(key), pr_buf_cstr(&why));
    if (text.len > 0 && l->n++ < FINDINGS_MAX)
        cli_finding_at(l->config, l->senders ? "routing.sender_tables" : "routing.recipient_tables", NULL,
                       advice != NULL ? PR_CONF_WARNING : PR_CONF_ERROR, l->errors, "%s", pr_buf_cstr(&text));
    pr_buf_fini(&why);
    pr_buf_fini(&text);
}

/* ---- URLs ---- */

static void check_url(const struct pr_config *c, const struct pr_conf_route *r, struct pr_conf_errors *e)
{
    const struct pr_conf_tls *own = pr_config_domain_policy(c, pr_slice_str(r->domain));
    if (pr_route_kind(r)->tls == PR_HOP_TLS_NEVER && own != NULL && own->mode >= PR_TLS_REQUIRED)
        cli_finding_at(c, "routes[].via", r, PR_CONF_WARNING, e,
                       "this mail waits: delivery.tls_policies demands TLS for the domain, and the URL does not begin with https");
}

void cli_check_routing(const struct pr_config *c, struct pr_conf_errors *e)
{
    each_entry(c, &c->routing.recipient_tables, on_line, &(struct lines){c, e, false, 0});
    each_entry(c, &c->routing.sender_tables, on_line, &(struct lines){c, e, true, 0});
    for (size_t i = 0; i < c->n_routes; i++)
        check_url(c, &c->routes[i], e);
}
