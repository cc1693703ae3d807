/* tenants.c - what is set for tenants: their limits and quotas, and lifetimes by tenant and class. */
#include "common/base/alloc.h"
#include "common/conf/config.h"
#include "common/conf/impl.h"
#include "common/conf/schema/schema.h"
#include "common/mail/envelope.h"

static const struct pr_conf_lifetime *lifetime_named(const struct pr_map *map, struct pr_slice tenant, unsigned class_,
                                                     const struct pr_conf_lifetime *put)
{
    struct pr_buf key = {0};
    pr_buf_printf(&key, "%u %.*s", class_, PR_SLICE_ARG(tenant));
    const struct pr_conf_lifetime *l = pr_map_get_str(map, pr_buf_slice(&key));
    if (l == NULL && put != NULL)
        (void)pr_map_put_str((struct pr_map *)(uintptr_t)map, pr_buf_slice(&key), (void *)(uintptr_t)put);
    pr_buf_fini(&key);
    return l;
}

void pr_conf_tenants_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    for (size_t i = 0; i < c->n_tenants; i++)
        if (c->tenants[i].name != NULL)
            (void)pr_map_put_str(&impl->tenants, pr_slice_str(c->tenants[i].name), &c->tenants[i]);
    for (size_t i = 0; i < c->queue.n_lifetimes; i++) {
        const struct pr_conf_lifetime *l = &c->queue.lifetimes[i];
        if (l->lifetime_ms != 0)
            (void)lifetime_named(&impl->lifetimes, pr_slice_str(l->tenant), l->class_, l);
    }
}

static void check_quotas(const struct pr_config *c, struct pr_conf_report *report)
{
    enum { HOUR_MS = 3600000 };
    const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, "tenants[].quota");
    for (size_t i = 0; i < c->n_tenants; i++) {
        const struct conf_origin *o = pr_conf_origin_find(&conf_impl(c)->origins, item, &c->tenants[i]);
        if (o != NULL && c->tenants[i].quota.count != 0 && c->tenants[i].quota.per_ms < HOUR_MS)
            conf_error(report, o->mark, "like 500/h or 10000/d; shorter times are for rate", "a quota is for an hour or a day");
    }
}

void pr_conf_tenants_check(const struct pr_config *c, struct pr_conf_report *report)
{
    check_quotas(c, report);
    struct pr_map seen; /* built here, because the index does not exist yet */
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < c->queue.n_lifetimes; i++) {
        const struct pr_conf_lifetime *l = &c->queue.lifetimes[i];
        const struct conf_origin *o =
            pr_conf_origin_find(&conf_impl(c)->origins, pr_conf_schema_find(&pr_conf_schema, "queue.lifetimes[].lifetime"), l);
        struct conf_mark mark = o == NULL ? CONF_NO_MARK : o->mark;
        if (l->tenant == NULL && l->class_ == MAIL_CLASS_NR)
            conf_fault_at(report, mark, "for all mail set queue.lifetime", "a lifetime here needs a class or a tenant");
        else if (lifetime_named(&seen, pr_slice_str(l->tenant), l->class_, l) != NULL)
            conf_fault_at(report, mark, "keep one of them", "there is a lifetime for this class and tenant already");
    }
    pr_map_fini(&seen);
}

const struct pr_conf_tenant *pr_config_tenant(const struct pr_config *c, struct pr_slice name)
{
    const struct pr_map *map = &conf_impl(c)->tenants;
    const struct pr_conf_tenant *t = map->count == 0 ? NULL : pr_map_get_str(map, name);
    return t != NULL || map->count == 0 ? t : pr_map_get_str(map, PR_SLICE_LIT("*"));
}

uint64_t pr_config_tenant_reserve(const struct pr_conf_tenant *t)
{
    return t->quota.count == 0 ? 0 : PR_MIN(((uint64_t)t->quota.count * t->quota_reserve_percent + 99) / 100, (uint64_t)t->quota.count - 1);
}

static bool is_lower(const struct pr_rate *a, const struct pr_rate *b)
{
    return a->count != 0 && (b->count == 0 || (double)a->count / (double)a->per_ms < (double)b->count / (double)b->per_ms);
}

void pr_config_tenant_share(const struct pr_config *c, struct pr_slice tenant, struct pr_slice destination, struct pr_tenant_share *ret)
{
    const struct pr_conf_limit *l = pr_config_limit(c, destination);
    const struct pr_conf_tenant *t = pr_config_tenant(c, tenant);
    *ret = (struct pr_tenant_share){.connections = l->connections_per_tenant, .rate = l->rate_per_tenant};
    if (t != NULL && t->connections != 0 && (ret->connections == 0 || t->connections < ret->connections)) {
        ret->connections = t->connections;
        ret->by_tenant[0] = t;
    }
    if (t != NULL && is_lower(&t->rate, &ret->rate)) {
        ret->rate = t->rate;
        ret->by_tenant[1] = t;
    }
}

uint64_t pr_config_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_)
{
    const struct pr_map *map = &conf_impl(c)->lifetimes;
    const struct pr_conf_lifetime *l = NULL;
    if (map->count > 0)
        l = lifetime_named(map, tenant, class_, NULL);
    if (map->count > 0 && l == NULL)
        l = lifetime_named(map, tenant, MAIL_CLASS_NR, NULL);
    if (map->count > 0 && l == NULL)
        l = lifetime_named(map, pr_slice("", 0), class_, NULL);
    return l == NULL ? c->queue.lifetime_ms : l->lifetime_ms;
}
