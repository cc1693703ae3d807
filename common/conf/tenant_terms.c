#include "common/conf/tenant_terms.h"

#include "common/conf/impl.h"
#include "common/conf/load.h"
#include "common/mail/envelope.h"

enum { RESERVE_PERCENT = 10 }; /* the default of tenants[].quota_reserve */

static bool has_own_entry(const struct pr_config *c, struct pr_slice tenant)
{
    return pr_map_get_str(&conf_impl(c)->tenants, tenant) != NULL;
}

void pr_config_tenant_terms(const struct pr_config *c, struct pr_slice tenant, const struct pr_tenant_terms *stored,
                            struct pr_tenant_terms *ret)
{
    *ret =
        (struct pr_tenant_terms){.limits.quota_reserve_percent = RESERVE_PERCENT, .entry = pr_config_tenant(c, tenant)};
    if (ret->entry != NULL)
        ret->limits = *ret->entry;
    ret->limits.name = NULL;
    ret->reserve_if_used = !ret->limits.has_reserve && pr_map_get_str(&conf_impl(c)->transactional, tenant) == NULL;
    if (stored == NULL || has_own_entry(c, tenant))
        return;
    memcpy(ret->stored, stored->stored, sizeof ret->stored);
    if (stored->stored[TERM_CONNECTIONS])
        ret->limits.connections = stored->limits.connections;
    if (stored->stored[TERM_RATE])
        ret->limits.rate = stored->limits.rate;
    if (stored->stored[TERM_QUOTA])
        ret->limits.quota = stored->limits.quota;
    if (stored->stored[TERM_RESERVE])
        ret->limits.quota_reserve_percent = stored->limits.quota_reserve_percent;
    ret->reserve_if_used &= !stored->stored[TERM_RESERVE];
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

static bool has_own_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_)
{
    const struct pr_map *map = &conf_impl(c)->lifetimes;
    return map->count > 0 && (pr_conf_lifetime_named(map, tenant, class_, NULL) != NULL ||
                              pr_conf_lifetime_named(map, tenant, MAIL_CLASS_NR, NULL) != NULL);
}

uint64_t pr_config_tenant_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_,
                                   uint64_t stored_ms)
{
    if (stored_ms == 0 || has_own_entry(c, tenant) || has_own_lifetime(c, tenant, class_))
        return pr_config_lifetime(c, tenant, class_);
    return stored_ms;
}
