#include "common/conf/delivery/route_options.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/transport.h"
#include "common/conf/impl.h"
#include "common/conf/parse/postfix_hop.h"

static bool logs_in(const struct pr_conf_route *hop) { return !hop->has_own || hop->own.auth; }

const struct pr_conf_credentials *pr_route_credentials(const struct pr_config *c, const struct pr_conf_route *hop,
                                                       struct pr_slice domain)
{
    return logs_in(hop) ? pr_config_credentials(c, pr_config_hop_name(hop, domain)) : NULL;
}

const char *pr_route_login_table(const struct pr_config *c, const struct pr_conf_route *hop)
{
    if (hop->kind != PR_ROUTE_HOST || !logs_in(hop))
        return NULL;
    return hop->own.credentials_table != NULL ? hop->own.credentials_table : c->delivery.credentials_table;
}

static void add_sender_keys(const struct pr_config *c, struct pr_slice sender, struct pr_buf *out)
{
    size_t at = pr_slice_rfind(sender, '@'), user = 1;
    if (at == SIZE_MAX)
        return;
    struct pr_slice domain = pr_slice_from(sender, at);
    while (user < at && pr_slice_find(pr_slice_str(c->rewrite.recipient_delimiter), sender.ptr[user]) == SIZE_MAX)
        user++;
    pr_buf_printf(out, "%.*s%c", PR_SLICE_ARG(sender), 0);
    if (user < at)
        pr_buf_printf(out, "%.*s%.*s%c", (int)user, sender.ptr, PR_SLICE_ARG(domain), 0);
    pr_buf_printf(out, "%.*s%c", PR_SLICE_ARG(domain), 0);
}

void pr_route_login_keys(const struct pr_config *c, const struct pr_conf_route *hop, struct pr_slice sender,
                         struct pr_buf *out)
{
    if (pr_route_login_table(c, hop) == NULL)
        return;
    if (c->delivery.credentials_by_sender && !pr_conf_is_filter(pr_slice_str(hop->domain)))
        add_sender_keys(c, sender, out);
    if (hop->own.credentials_table == NULL && pr_config_credentials(c, pr_slice_str(hop->text)) != NULL)
        return;
    pr_buf_printf(out, "%s%c%s%c", hop->text, 0, hop->next_hop.host, 0);
    pr_postfix_hop_spellings(hop, out);
}

enum pr_hop_login pr_config_table_login(const struct pr_config *c)
{
    static const enum pr_hop_login how[] = {[PR_CREDENTIALS_VERIFIED] = PR_HOP_LOGIN,
                                            [PR_CREDENTIALS_REQUIRED] = PR_HOP_LOGIN_UNVERIFIED,
                                            [PR_CREDENTIALS_OPTIONAL] = PR_HOP_LOGIN_IN_CLEAR};
    return how[c->delivery.credentials_tls];
}

static bool is_named(const struct pr_conf_table *t, const char *name)
{
    return name != NULL && pr_slice_eq_str(pr_slice_str(t->name), name);
}

bool pr_config_is_login_table(const struct pr_config *c, const struct pr_conf_table *t)
{
    for (size_t i = 0; i < c->n_routes; i++)
        if (is_named(t, c->routes[i].own.credentials_table))
            return true;
    for (size_t i = c->n_tables; i-- > 0 && &c->tables[i] != t;)
        for (size_t k = 0; k < c->tables[i].n_tables; k++)
            if (is_named(t, c->tables[i].tables[k]) && pr_config_is_login_table(c, &c->tables[i]))
                return true;
    return is_named(t, c->delivery.credentials_table);
}

bool pr_route_checks(const struct pr_config *c, const struct pr_conf_route *r, struct pr_conf_checks *ret)
{
    bool any = false;
    *ret = c->delivery.checks;
    for (size_t i = 0; i < PR_CHECKS_PART_NR; i++)
        if (r->own.checks.of[i].files != NULL) {
            ret->of[i] = r->own.checks.of[i];
            any = true;
        }
    return any;
}

struct pr_conf_names pr_route_status_filter(const struct pr_config *c, const struct pr_conf_route *r)
{
    if (pr_route_kind(r)->agent)
        return (struct pr_conf_names){0};
    return r->own.status_filter.names != NULL || pr_route_kind(r)->final ? r->own.status_filter
                                                                         : c->delivery.status_filter;
}

bool pr_route_is_native(const struct pr_config *c, const struct pr_conf_route *hop, bool dane)
{
    return c->delivery.native_hosts && !(dane && hop->kind == PR_ROUTE_HOST && strchr(hop->next_hop.host, '.') != NULL);
}

/* ---- the load ---- */

static bool has_own(const struct pr_config *c, const struct pr_conf_route *r)
{
    const struct pr_conf_route_options *o = &r->own;
    struct pr_conf_checks checks;
    return o->ehlo != NULL || o->credentials_table != NULL || o->ip_version != PR_IP_AUTO || !o->auth ||
           o->tls.mode != 0 || o->tls.min_version != 0 || o->tls.ciphers != NULL || o->tls.ca_file != NULL ||
           o->tls.certificate != NULL || o->tls.implicit || o->status_filter.names != NULL || o->prepend.return_path ||
           o->prepend.original_to || o->prepend.delivered_to || pr_route_checks(c, r, &checks);
}

/* Mail that needs TLS must not lose it at a relay, so the route gets its own copy of the general ones too. */
static struct pr_conf_route *inherit(const struct pr_conf_route *r, const struct pr_conf_route *relays, size_t n,
                                     struct pr_arena *arena)
{
    struct pr_conf_route *copies = pr_arena_alloc(arena, (n + 1) * sizeof *copies);
    for (size_t i = 0; i < n; i++) {
        copies[i] = relays[i];
        copies[i].own = r->own;
        copies[i].has_own = true;
    }
    return copies;
}

static void complete(struct pr_conf_route *r, struct pr_arena *arena)
{
    r->implicit_tls = r->implicit_tls || (r->own.tls.implicit && r->kind != PR_ROUTE_MX);
    if (r->has_limits)
        r->destination = pr_arena_printf(arena, "%s %s", r->text, r->domain);
}

void pr_conf_route_options_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    for (size_t i = 0; i < c->n_routes; i++) {
        struct pr_conf_route *r = &c->routes[i];
        struct pr_slice name = pr_slice_str(r->domain);
        if (r->text == NULL)
            continue;
        r->has_own = has_own(c, r);
        r->has_limits = pr_conf_is_transport(name) && pr_map_get_str(&impl->limits, name) != NULL;
        complete(r, &impl->arena);
        if (!r->has_own)
            continue;
        const struct pr_conf_route *fallback = pr_config_fallback(c, r, &r->n_fallback);
        const struct pr_conf_route *blocked = pr_config_when_blocked(c, r, &r->n_when_blocked);
        r->fallback = inherit(r, fallback, r->n_fallback, &impl->arena);
        r->when_blocked = inherit(r, blocked, r->n_when_blocked, &impl->arena);
    }
}

struct pr_conf_route pr_conf_route_through(const struct pr_conf_route *transport, const struct pr_conf_route *hop,
                                           struct pr_arena *arena)
{
    struct pr_conf_route r = *transport;
    r.kind = hop->kind;
    r.next_hop = hop->next_hop;
    r.mx_of_host = hop->mx_of_host;
    r.text = hop->text;
    r.target = hop->target;
    r.implicit_tls = hop->implicit_tls;
    complete(&r, arena);
    return r;
}
