/* ask.h - how this folder asks the DNS: by a function of the caller, which answers from what it knows.
 *
 * If an answer has not come yet, the function returns NULL. The evaluation then ends as "pending"; the caller waits for
 * the answer and evaluates again from the start, with the same answers as before. So the same code serves a command
 * that blocks and a daemon that must not. Owns: nothing. */
#ifndef PR_POLICY_ASK_H
#define PR_POLICY_ASK_H

#include <netinet/in.h>

#include "common/base/slice.h"

enum policy_type { POLICY_TXT, POLICY_A, POLICY_AAAA, POLICY_MX, POLICY_PTR, POLICY_SOA, POLICY_TYPE_NR };

enum policy_status {
    POLICY_ANSWERED, /* n may be 0: there is no such record */
    POLICY_NO_NAME,  /* the name does not exist; n is 0 */
    POLICY_FAILED,   /* no answer, or SERVFAIL; n is 0 */
};

struct policy_answer {
    enum policy_status status;
    size_t n;
    const struct pr_slice *texts; /* TXT: the strings of each record joined; MX, PTR, SOA: names without trailing dot */
    const struct in6_addr *addrs; /* A and AAAA; IPv4 is v4-mapped */
    const char *why;              /* FAILED: the reason (static), or NULL */
};

/* The answer stays valid until the evaluation returns. */
typedef const struct policy_answer *(*policy_ask_fn)(void *data, enum policy_type type, struct pr_slice name);

/* Appends the name that holds the PTR records of an address (RFC 1035 3.5, RFC 3596 2.5). */
struct pr_buf;
void pr_policy_reverse(const struct in6_addr *addr, struct pr_buf *out);

#endif
