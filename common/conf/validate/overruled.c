/* overruled.c - warns about values that another setting overrules. Runs after the indexes are made, because a value may come
 * from a more general entry. */
#include "common/base/alloc.h"
#include "common/conf/validate/check.h"
#include "common/conf/delivery/transport.h"

/* ---- limits ---- */

static bool is_higher(const struct pr_rate *part, const struct pr_rate *all)
{
    return part->count != 0 && all->count != 0 &&
           (double)part->count / (double)part->per_ms > (double)all->count / (double)all->per_ms;
}

/* Only what the entry itself sets: a general entry may well allow more than a special one. */
static void check_part(const struct conf_check *k, const struct pr_conf_limit *l, const char *path, const char *all, bool higher)
{
    const struct conf_origin *o = origin(k, path, l);
    struct pr_buf value = {0};
    pr_config_limit_text(l, all, &value);
    if (higher && o != NULL)
        conf_warning(k->report, o->mark, "a lower value, or none", "this value has no effect: %s limits all together to %s", all, pr_buf_cstr(&value));
    pr_buf_fini(&value);
}

static void check_limits(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->n_limits; i++) {
        const struct pr_conf_limit *l = &k->c->limits[i];
        check_part(k, l, "limits[].connections_per_source", "connections", l->connections_per_source > l->connections);
        check_part(k, l, "limits[].connections_per_tenant", "connections", l->connections_per_tenant > l->connections);
        check_part(k, l, "limits[].rate_per_source", "rate", is_higher(&l->rate_per_source, &l->rate));
        check_part(k, l, "limits[].rate_per_tenant", "rate", is_higher(&l->rate_per_tenant, &l->rate));
    }
}

static void check_tenants(const struct conf_check *k)
{
    unsigned most = pr_config_limit(k->c, PR_SLICE_LIT("*"))->connections;
    for (size_t i = 0; i < k->c->n_limits; i++)
        most = PR_MAX(most, k->c->limits[i].connections);
    for (size_t i = 0; i < k->c->n_tenants; i++) {
        const struct conf_origin *o = origin(k, "tenants[].connections", &k->c->tenants[i]);
        if (o != NULL && k->c->tenants[i].connections > most)
            conf_warning(k->report, o->mark, "a lower value, or none", "this value has no effect: no destination gets more than %u connections (limits)", most);
    }
}

/* ---- TLS ---- */

/* The mode of a next hop may be raised by the entry of a domain, and then its other settings count. */
static bool may_be_raised(const struct pr_config *c, const struct pr_conf_tls *t)
{
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++)
        if (c->delivery.tls_policies[i].mode > t->mode && c->delivery.tls_policies[i].mode >= PR_TLS_REQUIRED)
            return strpbrk(t->destination, "[:/") != NULL;
    return false;
}

static void check_unused(const struct conf_check *k, const struct pr_conf_tls *t, const char *path, const char *needs)
{
    const struct conf_origin *o = origin(k, path, t);
    if (o != NULL)
        conf_warning(k->report, o->mark, needs, "%s has no effect with this mode", strrchr(path, '.') + 1);
}

static void check_policy(const struct conf_check *k, const struct pr_conf_tls *t)
{
    if (t->mode == PR_TLS_NONE && !may_be_raised(k->c, t)) {
        check_unused(k, t, "delivery.tls_policies[].min_version", "mode: required");
        check_unused(k, t, "delivery.tls_policies[].certificate", "mode: required");
    }
    bool logins = k->c->delivery.n_credentials > 0 || k->c->delivery.credentials_table != NULL;
    if (t->mode != PR_TLS_VERIFIED && !t->mta_sts && !logins && !may_be_raised(k->c, t))
        check_unused(k, t, "delivery.tls_policies[].ca_file", "mode: verified");
}

/* Port 465, and smtps: */
static void check_implicit(const struct conf_check *k, const struct pr_conf_route *hops, size_t n, struct pr_map *found)
{
    for (size_t i = 0; i < n; i++) {
        bool named;
        const struct pr_conf_tls *t = hops[i].text == NULL ? NULL : pr_config_tls(k->c, pr_slice_str(hops[i].text), &named);
        const struct conf_origin *o = t == NULL ? NULL : origin(k, "delivery.tls_policies[].mode", t);
        if (o != NULL && named && hops[i].implicit_tls && t->mode == PR_TLS_NONE &&
            pr_map_put_str(found, pr_slice_str(t->destination), (void *)(uintptr_t)t) == NULL)
            conf_warning(k->report, o->mark, "mode: required, or the port for mail without TLS",
                         "%s speaks TLS from the first byte, so this mode has no effect", hops[i].text);
    }
}

static void check_policies(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct pr_map implicit;
    pr_map_init(&implicit, 0);
    check_implicit(k, c->routes, c->n_routes, &implicit);
    check_implicit(k, conf_impl(c)->relays, conf_impl(c)->n_relays, &implicit);
    check_implicit(k, c->delivery.fallback_relays, c->delivery.n_fallback_relays, &implicit);
    check_implicit(k, c->delivery.when_blocked, c->delivery.n_when_blocked, &implicit);
    for (size_t i = 0; i < c->n_routes; i++) {
        check_implicit(k, c->routes[i].fallback, c->routes[i].n_fallback, &implicit);
        check_implicit(k, c->routes[i].when_blocked, c->routes[i].n_when_blocked, &implicit);
    }
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++) {
        const struct pr_conf_tls *t = &c->delivery.tls_policies[i];
        if (t->destination != NULL && pr_map_get_str(&implicit, pr_slice_str(t->destination)) == NULL)
            check_policy(k, t);
    }
    pr_map_fini(&implicit);
}

/* ---- transports ---- */

enum { ASKS_MAX = 200000, NAMED_MAX = 3 };

/* The earlier transports that take the mail which one is meant for. */
struct takers {
    const struct pr_conf_route *named[NAMED_MAX];
    size_t n;
    bool more;
};

static void add_taker(struct takers *t, const struct pr_conf_route *r)
{
    for (size_t i = 0; i < t->n; i++)
        if (t->named[i] == r)
            return;
    if (t->n < NAMED_MAX)
        t->named[t->n++] = r;
    else
        t->more = true;
}

/* An empty list is no condition: it stands for a value that no list has. */
static size_t n_cases(const struct pr_conf_names *list) { return PR_MAX(list->n, (size_t)1); }
static struct pr_slice a_case(const struct pr_conf_names *list, size_t i) { return pr_slice_str(list->n > 0 ? list->names[i] : "\n"); }

/* The first transport whose conditions hold counts. So r is hidden for this sender if the index names an earlier one for each
 * combination of r's other conditions. Where a sender means many addresses, one with "*" stands for them, which no entry may name:
 * whoever takes it takes them all. */
static bool is_hidden(const struct pr_config *c, const struct pr_conf_route *r, struct pr_slice sender, size_t *asks, struct takers *ret)
{
    struct pr_buf address = {0};
    bool whole = pr_slice_find(sender, '@') != SIZE_MAX, hidden = true;
    if (!pr_slice_eq_str(sender, "<>"))
        pr_buf_printf(&address, "%s%s%.*s", whole ? "" : "*@", pr_slice_starts(sender, PR_SLICE_LIT(".")) ? "*" : "", PR_SLICE_ARG(sender));
    size_t logins = n_cases(&r->logins), tenants = n_cases(&r->tenants);
    for (size_t i = 0; hidden && i < logins * tenants * n_cases(&r->listeners); i++) {
        const struct pr_transport_ask ask = {.sender = pr_buf_slice(&address),
                                             .login = a_case(&r->logins, i % logins),
                                             .tenant = a_case(&r->tenants, i / logins % tenants),
                                             .listener = a_case(&r->listeners, i / logins / tenants),
                                             .pool = PR_SLICE_LIT("\n")};
        const struct pr_conf_route *first = ++*asks > ASKS_MAX ? NULL : pr_config_transport_for(c, &ask);
        hidden = first != NULL && first < r;
        if (hidden)
            add_taker(ret, first);
    }
    pr_buf_fini(&address);
    return hidden;
}

static void check_transport(const struct conf_check *k, const struct pr_conf_route *r, size_t *asks)
{
    static const char hint[] = "put the narrower transport first";
    if (!pr_conf_is_transport(pr_slice_str(r->domain)) || r->senders.n + r->logins.n + r->tenants.n + r->listeners.n == 0 || r->recipient_domains.n > 0)
        return;
    for (size_t i = 0; i < n_cases(&r->senders); i++) {
        struct takers t = {0};
        struct pr_buf who = {0};
        if (!is_hidden(k->c, r, a_case(&r->senders, i), asks, &t))
            continue;
        for (size_t n = 0; n < t.n; n++)
            pr_buf_printf(&who, "%s%s", n == 0 ? "" : n + 1 < t.n || t.more ? ", " : " and ", t.named[n]->domain);
        pr_buf_printf(&who, "%s %s this mail first", t.more ? " and others" : "", t.n == 1 ? "takes" : "take");
        if (r->senders.n == 0)
            conf_warning(k->report, origin(k, "routes[].domain", r)->mark, hint, "the conditions of %s have no effect: %s", r->domain, pr_buf_cstr(&who));
        else
            conf_warning(k->report, origin(k, "routes[].senders", r)->mark, hint, "the sender %s has no effect in %s: %s", r->senders.names[i],
                         r->domain, pr_buf_cstr(&who));
        pr_buf_fini(&who);
    }
}

static void check_provider_route(const struct conf_check *k, const struct pr_conf_route *r)
{
    if (r->domain != NULL && strchr(r->domain, '.') == NULL && pr_config_provider_named(k->c, pr_slice_str(r->domain)) != NULL)
        warn_at(k, place(k, "routes[].domain", r),
                   "add a route for each of its domains; delivery.when_blocked takes all mail that a provider blocks",
                   "this route has no effect on the provider %s: routes are for recipient domains", r->domain);
}

void pr_conf_overruled_check(const struct conf_check *k)
{
    check_limits(k);
    check_tenants(k);
    check_policies(k);
    size_t asks = 0; /* combinations multiply, and a reload must not take long */
    for (size_t i = 0; i < k->c->n_routes; i++) {
        check_transport(k, &k->c->routes[i], &asks);
        check_provider_route(k, &k->c->routes[i]);
    }
}
