#include "common/conf/tenant_terms.h"

#include "common/conf/delivery/pool_rules.h"
#include "common/conf/impl.h"
#include "common/conf/load.h"
#include "common/customers/objects.h"

enum { RESERVE_PERCENT = 10 }; /* the default of tenants[].quota_reserve */

const struct pr_conf_tenant *pr_config_tenant_entry(const struct pr_config *c, struct pr_slice tenant)
{
    return pr_map_get_str(&conf_impl(c)->tenants, tenant);
}

static const struct pr_conf_lifetime *own_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_)
{
    const struct pr_map *map = &conf_impl(c)->lifetimes;
    if (map->count == 0)
        return NULL;
    const struct pr_conf_lifetime *l = pr_conf_lifetime_named(map, tenant, class_, NULL);
    return l != NULL ? l : pr_conf_lifetime_named(map, tenant, MAIL_CLASS_NR, NULL);
}

bool pr_config_tenant_overrides(const struct pr_config *c, struct pr_slice tenant, struct cust_tenant *ret,
                                struct pr_buf *where)
{
    const struct pr_conf_tenant *t = pr_config_tenant_entry(c, tenant);
    const struct pr_conf_pool *pool = pr_map_get_str(&conf_impl(c)->pool_tenants, tenant);
    bool found = t != NULL && pr_config_where(c, "tenants[].name", t, where);
    *ret = (struct cust_tenant){0};
    if (t != NULL)
        *ret = (struct cust_tenant){.connections = t->connections,
                                    .rate = {t->rate.count, t->rate.per_ms},
                                    .quota = {t->quota.count, t->quota.per_ms},
                                    .has_reserve = true,
                                    .reserve_percent = t->quota_reserve_percent};
    for (unsigned i = 0; i < MAIL_CLASS_NR; i++) {
        const struct pr_conf_lifetime *l = own_lifetime(c, tenant, i);
        ret->lifetime_ms[i] = l == NULL ? 0 : l->lifetime_ms;
        ret->pool[i] = pr_slice_str(pool == NULL ? NULL : pool->name);
        found = found || (l != NULL && pr_config_where(c, "queue.lifetimes[].tenant", l, where));
    }
    return found || (pool != NULL && pr_config_where(c, "pools[].tenants", pool, where));
}

void pr_config_tenant_terms(const struct pr_config *c, struct pr_slice tenant, const struct cust_tenant *stored,
                            struct pr_tenant_terms *ret)
{
    *ret =
        (struct pr_tenant_terms){.limits.quota_reserve_percent = RESERVE_PERCENT, .entry = pr_config_tenant(c, tenant)};
    if (ret->entry != NULL)
        ret->limits = *ret->entry;
    ret->limits.name = NULL;
    ret->reserve_if_used = !ret->limits.has_reserve && pr_map_get_str(&conf_impl(c)->transactional, tenant) == NULL;
    if (stored == NULL || pr_config_tenant_entry(c, tenant) != NULL)
        return;
    ret->stored[TERM_CONNECTIONS] = stored->connections != 0;
    ret->stored[TERM_RATE] = stored->rate.count != 0;
    ret->stored[TERM_QUOTA] = stored->quota.count != 0;
    ret->stored[TERM_RESERVE] = stored->has_reserve;
    if (ret->stored[TERM_CONNECTIONS])
        ret->limits.connections = stored->connections;
    if (ret->stored[TERM_RATE])
        ret->limits.rate = (struct pr_rate){stored->rate.count, stored->rate.per_ms};
    if (ret->stored[TERM_QUOTA])
        ret->limits.quota = (struct pr_rate){stored->quota.count, stored->quota.per_ms};
    if (stored->has_reserve)
        ret->limits.quota_reserve_percent = stored->reserve_percent;
    ret->reserve_if_used &= !stored->has_reserve;
}

void pr_tenant_terms_where(const struct pr_config *c, const struct pr_tenant_terms *t, enum tenant_term term,
                           struct pr_buf *out)
{
    static const char *const paths[TERM_NR] = {"tenants[].connections", "tenants[].rate", "tenants[].quota",
                                               "tenants[].quota_reserve"};
    if (t->stored[term]) {
        pr_buf_printf(out, "%s of the stored tenant", strchr(paths[term], '.') + 1);
        return;
    }
    pr_buf_printf(out, "%s, ", paths[term]);
    if (t->entry == NULL || !pr_config_where(c, paths[term], t->entry, out))
        pr_buf_str(out, "the default");
}

static bool is_lower(const struct pr_rate *a, const struct pr_rate *b)
{
    return a->count != 0 &&
           (b->count == 0 || (double)a->count / (double)a->per_ms < (double)b->count / (double)b->per_ms);
}

void pr_tenant_terms_share(const struct pr_config *c, const struct pr_tenant_terms *t, struct pr_slice destination,
                           struct pr_tenant_share *ret)
{
    const struct pr_conf_limit *l = pr_config_limit(c, destination);
    const struct pr_conf_tenant *own = &t->limits;
    *ret = (struct pr_tenant_share){.connections = l->connections_per_tenant, .rate = l->rate_per_tenant};
    if (own->connections != 0 && (ret->connections == 0 || own->connections < ret->connections)) {
        ret->connections = own->connections;
        ret->by_tenant[TERM_CONNECTIONS] = own;
    }
    if (is_lower(&own->rate, &ret->rate)) {
        ret->rate = own->rate;
        ret->by_tenant[TERM_RATE] = own;
    }
}

uint64_t pr_config_tenant_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_,
                                   uint64_t stored_ms)
{
    if (stored_ms == 0 || pr_config_tenant_entry(c, tenant) != NULL || own_lifetime(c, tenant, class_) != NULL)
        return pr_config_lifetime(c, tenant, class_);
    return stored_ms;
}

struct pr_slice pr_config_tenant_pool(const struct pr_config *c, struct pr_slice tenant, struct pr_slice sender,
                                      struct pr_slice named, struct pr_slice stored)
{
    if (stored.len == 0 || pr_config_tenant_entry(c, tenant) != NULL ||
        pr_config_chooses_pool(c, named, sender, tenant))
        return named;
    return stored;
}
