/* plan.h - a stored tenant's limits, and the names under which they are counted (ingress/cluster/rate_book.h). */
#ifndef PR_COMMON_CUSTOMERS_PLAN_H
#define PR_COMMON_CUSTOMERS_PLAN_H

#include "common/base/buf.h"
#include "common/customers/objects.h"

#define PLAN_INTAKE "recipients plan "
#define PLAN_MONTHLY "monthly "

/* Replaces the content of `out`. With the id, a new holder of the name starts afresh. */
static inline struct pr_slice plan_counter(const char *limit, const struct cust_object *tenant, struct pr_buf *out)
{
    const struct cust_id id = pr_tenant_id(tenant->name, tenant->created);
    pr_buf_clear(out);
    pr_buf_printf(out, "%s%s %.*s", limit, id.text, PR_SLICE_ARG(tenant->name));
    return pr_buf_slice(out);
}

/* The percentage of each limit that mail of this class must leave unused. usual: ingress.transactional_reserve. */
static inline unsigned plan_reserve(const struct cust_tenant *t, enum mail_class class_, unsigned usual)
{
    if (class_ == MAIL_CLASS_TRANSACTIONAL || usual == 0)
        return 0;
    return t->has_reserve ? t->reserve_percent : usual;
}

/* Is there room for a request, with so much ahead of its last message? That one may cross the limit, so that none is
 * too large for ever. */
static inline bool plan_has_room(uint64_t limit, uint64_t ahead) { return limit == 0 || ahead < limit; }

static inline bool plan_is_set(const struct cust_tenant *t)
{
    return t->intake_rate.count != 0 || t->monthly_quota != 0 || t->queue_messages != 0 || t->queue_bytes != 0;
}

#endif
