/* tenants.c - what is set for tenants: their limits and quotas, and lifetimes by tenant and class. */
#include "common/base/alloc.h"
#include "common/base/shares/fair.h"
#include "common/conf/config.h"
#include "common/conf/impl.h"
#include "common/mail/envelope.h"

const struct pr_conf_lifetime *pr_conf_lifetime_named(const struct pr_map *map, struct pr_slice tenant, unsigned class_,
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

static void index_class(struct conf_impl *impl, struct pr_conf_marks *m)
{
    if (m->class_ != NULL && strcmp(m->class_, "transactional") == 0)
        (void)pr_map_put_str(&impl->transactional, pr_slice_str(m->tenant != NULL ? m->tenant : "default"), m);
}

void pr_conf_tenants_index(struct pr_config *c)
{
    struct conf_impl *impl = conf_impl(c);
    const struct conf_item *reserve = pr_conf_schema_find(&pr_conf_schema, "tenants[].quota_reserve");
    for (size_t i = 0; i < c->ingress.n_listeners; i++)
        index_class(impl, &c->ingress.listeners[i].marks);
    for (size_t i = 0; i < c->ingress.auth.n_logins; i++)
        index_class(impl, &c->ingress.auth.logins[i].marks);
    for (size_t i = 0; i < c->n_tenants; i++) {
        c->tenants[i].has_reserve = pr_conf_origin_find(&impl->origins, reserve, &c->tenants[i]) != NULL;
        if (c->tenants[i].name != NULL)
            (void)pr_map_put_str(&impl->tenants, pr_slice_str(c->tenants[i].name), &c->tenants[i]);
    }
    for (size_t i = 0; i < c->queue.n_lifetimes; i++) {
        const struct pr_conf_lifetime *l = &c->queue.lifetimes[i];
        if (l->lifetime_ms != 0)
            (void)pr_conf_lifetime_named(&impl->lifetimes, pr_slice_str(l->tenant), l->class_, l);
    }
}

const struct pr_conf_tenant *pr_config_tenant(const struct pr_config *c, struct pr_slice name)
{
    const struct pr_map *map = &conf_impl(c)->tenants;
    const struct pr_conf_tenant *t = map->count == 0 ? NULL : pr_map_get_str(map, name);
    return t != NULL || map->count == 0 ? t : pr_map_get_str(map, PR_SLICE_LIT("*"));
}

uint64_t pr_config_tenant_reserve(const struct pr_conf_tenant *t)
{
    return t->quota.count - pr_fair_unreserved(t->quota.count, t->quota_reserve_percent);
}

uint64_t pr_config_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_)
{
    const struct pr_map *map = &conf_impl(c)->lifetimes;
    const struct pr_conf_lifetime *l = NULL;
    if (map->count > 0)
        l = pr_conf_lifetime_named(map, tenant, class_, NULL);
    if (map->count > 0 && l == NULL)
        l = pr_conf_lifetime_named(map, tenant, MAIL_CLASS_NR, NULL);
    if (map->count > 0 && l == NULL)
        l = pr_conf_lifetime_named(map, pr_slice("", 0), class_, NULL);
    return l == NULL ? c->queue.lifetime_ms : l->lifetime_ms;
}
