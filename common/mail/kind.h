/* kind.h - what an entry of the queue is, and all that depends on it. In everything else (routes, limits, quotas,
 * listings) the kinds are alike. */
#ifndef PR_MAIL_KIND_H
#define PR_MAIL_KIND_H

#include <stdbool.h>
#include <stdint.h>

/* The numbers are stored and sent. */
enum mail_kind {
    MAIL_KIND_MESSAGE,
    MAIL_KIND_CALLOUT, /* asks the next hop whether its one recipient exists; see callout.h */
    MAIL_KIND_NR,
};

struct mail_kind_rules {
    bool has_content;     /* DATA follows RCPT; without it the reply to RCPT is the result, and nothing is signed */
    bool retried;         /* after a temporary failure */
    bool reported;        /* by a DSN, or by a notice to the postmaster */
    bool has_events;      /* in the event log, and in the balance of its tenant */
    bool suppressible;    /* suppression lists apply */
    bool counted;         /* as mail, in metrics and as evidence that a destination takes mail */
    uint64_t lifetime_ms; /* 0: as configured for the queue */
};

const struct mail_kind_rules *pr_mail_kind(enum mail_kind kind);

#endif
