/* failure.h - the class of a failure, from its codes, its words and the rules for replies. It is the same for a reply in a
 * session, for one that a report quotes, and for our own diagnostics. docs/events/failures.md describes the classes.
 *
 * Owns: nothing. Thread: any. Errors: none; what cannot be told is PR_FAILURE_OTHER. */
#ifndef PR_REPLIES_FAILURE_H
#define PR_REPLIES_FAILURE_H

#include "common/mail/smtp/classify.h"

struct pr_replies;

/* Only the names are stable: store no number. */
enum pr_failure {
    PR_FAILURE_NONE, /* a success, or nothing was said */
    PR_FAILURE_BAD_MAILBOX,
    PR_FAILURE_BAD_DOMAIN,
    PR_FAILURE_INACTIVE,
    PR_FAILURE_FULL,
    PR_FAILURE_BLOCKED,
    PR_FAILURE_RATE,
    PR_FAILURE_GREYLISTED,
    PR_FAILURE_CONTENT,
    PR_FAILURE_VIRUS,
    PR_FAILURE_AUTHENTICATION,
    PR_FAILURE_SENDER,
    PR_FAILURE_POLICY,
    PR_FAILURE_RELAY,
    PR_FAILURE_TOO_LARGE,
    PR_FAILURE_ROUTING,
    PR_FAILURE_NETWORK,
    PR_FAILURE_TLS,
    PR_FAILURE_PROTOCOL,
    PR_FAILURE_SYSTEM,
    PR_FAILURE_EXPIRED,
    PR_FAILURE_OTHER,
    PR_FAILURE_NR,
};
extern const char *const pr_failure_names[PR_FAILURE_NR];

/* rules: may be NULL. remote: "mx.example [192.0.2.1]", a host, or empty. code: 0 if no host has answered. enhanced: "5.1.1" or
 * empty. text: may begin with both codes; only its first 1 KiB counts. */
enum pr_failure pr_failure_of(const struct pr_replies *rules, struct pr_slice remote, uint16_t code, struct pr_slice enhanced,
                              struct pr_slice text);
/* The same for a reply in a session of ours, at that stage. */
enum pr_failure pr_failure_at(const struct pr_replies *rules, enum mail_stage stage, struct pr_slice remote, uint16_t code,
                              struct pr_slice enhanced, struct pr_slice text);
/* Is mail that is refused for such a reason tried again, even if the code says that the refusal is permanent? */
bool pr_failure_defers(enum pr_failure f);
/* May a final failure of this class put the address on a suppression list? Never for a block, a full mailbox or a rate.
 * No temporary refusal has such a class. */
bool pr_failure_is_dead_address(enum pr_failure f);
/* The bounceCat of PowerMTA's accounting files. */
const char *pr_failure_powermta(enum pr_failure f);

#endif
