/* guard.h - where tenants' webhooks may send: to public addresses, and to those that the operator allows.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_GUARD_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_GUARD_H

#include "common/base/slice.h"
#include "common/conf/config_customers.h"

enum {
    WEBHOOK_URL_MAX = 2048,
    WEBHOOKS_OF_TENANT_MAX = 16, /* each has one request at a time, so this bounds a tenant's share of connections */
};

/* IPv4 is v4-mapped. */
bool sched_webhook_may_reach(const struct pr_conf_webhooks *c, const struct in6_addr *address);

struct webhook_server {
    struct pr_slice host; /* a part of the URL */
    uint16_t port;
    bool is_address;
    struct in6_addr address;
};

/* NULL: the URL is good. Otherwise a static text for the tenant. Names are not looked up: their addresses are checked
 * for each connection. ret may be NULL. */
const char *sched_webhook_url_problem(const struct pr_conf_webhooks *c, struct pr_slice url,
                                      struct webhook_server *ret);

#endif
