/* share.h - a resource that the requests of tenants share by the rule of common/base/shares/fair.h.
 *
 * Borrows: log, which may be NULL, and the name of the resource. Thread: any. */
#ifndef PR_HTTP_SHARE_H
#define PR_HTTP_SHARE_H

#include <pthread.h>

#include "common/base/log.h"
#include "common/base/shares/fair.h"

struct pr_share_rule {
    const char *resource;
    uint64_t capacity;
    uint64_t floor;        /* a tenant always gets this much */
    uint64_t half_life_ms; /* as in pr_fair_init */
};

struct pr_share {
    struct pr_share_rule rule;
    struct pr_log *log;
    pthread_mutex_t lock;
    struct pr_fair fair;
};

void pr_share_init(struct pr_share *s, struct pr_log *log, struct pr_share_rule rule);
void pr_share_fini(struct pr_share *s);
/* False: the tenant is refused, and named in a problem. */
bool pr_share_take(struct pr_share *s, struct pr_slice tenant, uint64_t amount);
/* For what is in use already. */
void pr_share_charge(struct pr_share *s, struct pr_slice tenant, uint64_t amount);
void pr_share_return(struct pr_share *s, struct pr_slice tenant, uint64_t amount);

#endif
