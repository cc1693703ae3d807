/* index.c - builds the maps of lookup.c, and completes entries from those that they inherit from. */
#include "common/conf/delivery/local.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/route_options.h"
#include "common/conf/delivery/schedules.h"
#include "common/conf/impl.h"
#include "common/mail/address.h"
#include "common/mail/site.h"

static void add_roles(struct pr_map *roles, char *const *domains, size_t n, enum mail_domain_role role)
{
    for (size_t i = 0; i < n; i++)
        if (domains[i] != NULL)
            (void)pr_map_put_str(roles, pr_slice_str(domains[i]), (void *)(uintptr_t)role);
}

/* Takes values that an entry does not set from a more general one. */
static void inherit(struct pr_config *c, struct pr_conf_limit *l, const struct pr_conf_limit *from)
{
    const struct conf_item *list = pr_conf_schema_find(&pr_conf_schema, "limits");
    for (const struct conf_item *item = list + 1; pr_slice_starts(pr_slice_str(item->path), PR_SLICE_LIT("limits[]."));
         item++) {
        if ((item->flags & CONF_F_KEY) || item->size == 0 ||
            pr_conf_origin_find(&conf_impl(c)->origins, item, l) != NULL)
            continue;
        bool is_list = (item->flags & CONF_F_LIST) != 0;
        memcpy((char *)l + item->offset, (const char *)from + item->offset, is_list ? sizeof(void *) : item->size);
        if (is_list)
            memcpy((char *)l + item->offset_n, (const char *)from + item->offset_n, sizeof(size_t));
    }
}

static void default_to_auto(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    const struct conf_item *of_limit = pr_conf_schema_find(&pr_conf_schema, "limits[].connections");
    impl->default_limit.connections = PR_CONF_AUTO;
    for (size_t i = 0; i < c->n_limits; i++)
        if (pr_conf_origin_find(&impl->origins, of_limit, &c->limits[i]) == NULL)
            c->limits[i].connections = PR_CONF_AUTO;
    if (pr_conf_origin_find(&impl->origins, pr_conf_schema_find(&pr_conf_schema, "delivery.connections"), NULL) == NULL)
        c->delivery.connections_max = PR_CONF_AUTO;
}

static void index_delivery(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    const struct conf_item *version = pr_conf_schema_find(&pr_conf_schema, "delivery.tls_policies[].min_version");
    impl->default_tls = (struct pr_conf_tls){.destination = pr_arena_cstr(&impl->arena, PR_SLICE_LIT("*")),
                                             .mode = c->delivery.tls,
                                             .mta_sts = true,
                                             .ca_file = c->delivery.tls_ca_file};
    for (size_t i = 0; i < c->delivery.n_tls_policies; i++) {
        struct pr_conf_tls *t = &c->delivery.tls_policies[i];
        t->own_version = pr_conf_origin_find(&impl->origins, version, t) != NULL;
        if (t->ca_file == NULL)
            t->ca_file = c->delivery.tls_ca_file;
        if (t->destination != NULL && strcmp(t->destination, "*") == 0)
            t->mta_sts = true;
        if (t->destination != NULL)
            pr_map_put_str(&impl->tls, pr_slice_str(t->destination), t);
    }
    for (size_t i = 0; i < c->delivery.n_credentials; i++)
        if (c->delivery.credentials[i].next_hop != NULL)
            pr_map_put_str(&impl->credentials, pr_slice_str(c->delivery.credentials[i].next_hop),
                           &c->delivery.credentials[i]);
}

/* For mail whose filter or transport has left the configuration. It waits: a next hop without an address is for an
 * operator to correct. */
static struct pr_conf_route lost_route(struct pr_arena *arena, const char *what)
{
    char *host = pr_arena_printf(arena, "no-route-for-this-%s.invalid", what);
    return (struct pr_conf_route){.domain = pr_arena_printf(arena, "%s:", what),
                                  .kind = PR_ROUTE_HOST,
                                  .next_hop = {.host = host, .port = 25},
                                  .text = pr_arena_printf(arena, "[%s]", host)};
}

void pr_conf_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    struct pr_arena *arena = &impl->arena;
    struct conf_decoder d = {.schema = &pr_conf_schema, .arena = arena};
    impl->default_route = (struct pr_conf_route){.domain = pr_arena_cstr(arena, PR_SLICE_LIT("*")),
                                                 .kind = PR_ROUTE_MX,
                                                 .text = pr_arena_cstr(arena, PR_SLICE_LIT("mx"))};
    (void)pr_conf_hop_read("discard:/dev/null", arena, &impl->dev_null);
    impl->dev_null.domain = impl->dev_null.text;
    impl->lost_filter = lost_route(arena, "filter");
    impl->lost_transport = lost_route(arena, "transport");
    pr_conf_set_defaults(&d, pr_conf_schema_find(&pr_conf_schema, "limits"), &impl->default_limit);
    impl->default_limit.destination = pr_arena_cstr(arena, PR_SLICE_LIT("*"));
    if (c->auto_connections)
        default_to_auto(c);
    for (size_t i = 0; i < c->n_routes; i++)
        if (c->routes[i].domain != NULL) {
            pr_map_put_str(&impl->routes, pr_slice_str(c->routes[i].domain), &c->routes[i]);
            impl->has_local = impl->has_local || pr_route_kind(&c->routes[i])->as_user;
        }
    for (size_t i = 0; i < c->n_limits; i++)
        if (c->limits[i].destination != NULL)
            pr_map_put_str(&impl->limits, pr_slice_str(c->limits[i].destination), &c->limits[i]);
    struct pr_buf name = {0};
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++)
        if (c->ingress.auth.logins[i].login != NULL) {
            pr_buf_clear(&name);
            pr_mail_mailbox_normalize(pr_slice_str(c->ingress.auth.logins[i].login), &name);
            if (pr_map_get_str(&impl->logins, pr_buf_slice(&name)) == NULL)
                pr_map_put_str(&impl->logins, pr_buf_slice(&name), &c->ingress.auth.logins[i]);
        }
    pr_buf_fini(&name);
    add_roles(&impl->roles, c->ingress.own_domains, c->ingress.n_own_domains, MAIL_DOMAIN_OWN);
    add_roles(&impl->roles, c->rewrite.virtual_domains, c->rewrite.n_virtual_domains, MAIL_DOMAIN_VIRTUAL);
    index_delivery(c);
    pr_conf_route_options_index(c);
    pr_conf_pools_index(c);
    pr_conf_pool_relays_index(c);
    pr_conf_warmup_index(c);
    pr_conf_providers_index(c);
    pr_conf_tenants_index(c);
    pr_conf_schedules_index(c);
    impl->user_limit = impl->default_limit;
    impl->user_limit.connections = c->local.concurrency;
    const struct pr_conf_limit *star = pr_map_get_str(&impl->limits, PR_SLICE_LIT("*"));
    const struct pr_conf_limit *sites = pr_map_get_str(&impl->limits, PR_SLICE_LIT("mx:*"));
    for (size_t i = 0; star != NULL && i < c->n_limits; i++)
        if (&c->limits[i] != star)
            inherit(c, &c->limits[i], star);
    for (size_t i = 0; sites != NULL && i < c->n_limits; i++)
        if (&c->limits[i] != sites && c->limits[i].destination != NULL &&
            pr_mail_is_site(pr_slice_str(c->limits[i].destination)))
            inherit(c, &c->limits[i], sites);
    pr_conf_sites_index(c);
    for (size_t i = 0; i < c->n_limits; i++) {
        const struct pr_conf_limit *provider = pr_conf_limit_of_provider(c, &c->limits[i]);
        if (provider != NULL)
            inherit(c, &c->limits[i], provider);
    }
}
