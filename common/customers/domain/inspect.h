/* inspect.h - compares the records of a sending domain with the DNS. No I/O: it asks as common/mailauth/policy/ask.h
 * says.
 *
 * Owns: nothing; texts live in the caller's arena. Thread: any. Errors: none. What has no answer is CUST_UNCHECKED. */
#ifndef PR_CUSTOMERS_DOMAIN_INSPECT_H
#define PR_CUSTOMERS_DOMAIN_INSPECT_H

#include "common/customers/domain/records.h"

struct domain_seen {
    enum cust_finding finding;
    struct pr_slice text; /* what is wrong; printable ASCII */
};

struct domain_sight {
    struct domain_seen keys[CUST_KEYS_MAX];     /* in the order of the domain's keys */
    struct domain_seen records[CUST_RECORD_NR]; /* that of DKIM is the signing key's */
    bool answered, silent;                      /* some question was answered; some finding lacks an answer */
    bool key_silent;                            /* that of the signing key does */
    bool pending; /* an answer is still to come: ask again from the start. The findings mean nothing */
};

struct domain_question {
    const struct cust_object *domain;
    const struct domain_wanted *wanted;
    policy_ask_fn ask;
    void *data;
};
void pr_domain_inspect(const struct domain_question *q, struct pr_arena *arena, struct domain_sight *ret);

#endif
