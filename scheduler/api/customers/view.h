/* view.h - an object as the admin API shows it. No stored secret or hash is ever written. Pure. Thread: any. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_VIEW_H
#define PR_SCHEDULER_API_CUSTOMERS_VIEW_H

#include "common/conf/config.h"
#include "common/customers/objects.h"

struct customer_view {
    const struct pr_config *config;
    const struct cust_tenant *owner; /* of a domain; NULL: it is not stored */
    const char *defined_in;          /* NULL: the object is stored */
    const char *shadowed_by;         /* may be NULL */
    const char *new_secret;          /* one that was made just now; may be NULL */
    bool for_tenant;                 /* the operator's files and sets are left out */
};

/* Adds its members to an open JSON object. */
void sched_customer_view(const struct cust_object *o, const struct customer_view *v, struct pr_buf *out);

#endif
