/* tenants.c - checks quotas of tenants, and lifetimes. */
#include "common/conf/validate/check.h"
#include "common/mail/envelope.h"

static void check_quotas(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    enum { HOUR_MS = 3600000 };
    for (size_t i = 0; i < c->n_tenants; i++) {
        const struct conf_origin *o = origin(k, "tenants[].quota", &c->tenants[i]);
        if (o != NULL && c->tenants[i].quota.count != 0 && c->tenants[i].quota.per_ms < HOUR_MS)
            error_at(k, o->mark, "like 500/h or 10000/d; shorter times are for rate",
                     "a quota is for an hour or a day");
    }
}

void pr_conf_tenants_check(const struct conf_check *k)
{
    check_quotas(k);
    struct pr_map seen; /* built here, because the index does not exist yet */
    pr_map_init(&seen, 0);
    for (size_t i = 0; i < k->c->queue.n_lifetimes; i++) {
        const struct pr_conf_lifetime *l = &k->c->queue.lifetimes[i];
        struct conf_mark mark = place(k, "queue.lifetimes[].lifetime", l);
        if (l->tenant == NULL && l->class_ == MAIL_CLASS_NR)
            conf_fault_at(k->report, mark, "for all mail set queue.lifetime",
                          "a lifetime here needs a class or a tenant");
        else if (pr_conf_lifetime_named(&seen, pr_slice_str(l->tenant), l->class_, l) != NULL)
            conf_fault_at(k->report, mark, "keep one of them", "there is a lifetime for this class and tenant already");
    }
    pr_map_fini(&seen);
}
