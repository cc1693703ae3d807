/* ask.h - a question for an object, by a thread that must not wait (common/link/customers.h). */
#ifndef PR_CUSTOMERS_ASK_H
#define PR_CUSTOMERS_ASK_H

#include "common/base/arena.h"
#include "common/base/list.h"
#include "common/customers/objects.h"

enum { CUST_SEVERAL_TENANTS = 1 << 16 }; /* beside the bits of the kinds that a scheduler says it has */

enum cust_answer {
    CUST_WAIT,
    CUST_FOUND,
    CUST_NONE,
    CUST_UNKNOWN, /* no scheduler has answered: mail gets a 4xx, or waits */
};

struct cust_ask {
    void (*answered)(struct cust_ask *ask); /* set these two before the call */
    void *owner;
    enum cust_answer state;
    /* FOUND: borrowed until the caller returns to the loop, also over further questions. Else see copy.h. */
    const struct cust_object *object;
    /* private */
    struct pr_list link, of_entry;
    struct cust_entry *entry;
    pr_mono until;
};

#endif
