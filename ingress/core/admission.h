/* admission.h - whether a submission is admitted, and what its client is told if not. SMTP, our HTTP API and the
 * dialects all ask here, with the facts that ingress/shell/customers/intake.h gathers. Pure. */
#ifndef PR_INGRESS_CORE_ADMISSION_H
#define PR_INGRESS_CORE_ADMISSION_H

#include "common/mail/reply.h"
#include "common/mail/suppression.h"
#include "ingress/core/ownership.h"

#define ING_RULE_OWN_DOMAINS "sending_domains"
#define ING_RULE_CREDENTIAL "credential"

enum ing_limit { ING_LIMIT_NONE, ING_LIMIT_UNKNOWN, ING_LIMIT_RATE, ING_LIMIT_INTAKE_RATE, ING_LIMIT_MONTHLY_QUOTA };

/* A fact that is not known yet is zero, and refuses nothing. */
struct ing_admission {
    enum mail_class class_;
    uint64_t batch_messages, message_bytes; /* of a request that is queued whole or not at all */
    enum ing_owned owned;
    bool suppressed; /* of one recipient, whose refusal leaves the others alone */
    enum mail_cause cause;
    uint64_t queue_messages, queue_bytes; /* of the plan */
    unsigned reserve_percent;             /* see plan_reserve */
    enum ing_limit exceeded;
    uint64_t refill_ms; /* how long the exceeded rate takes to allow a whole burst again; 0: not known */
    const char *text;   /* the explanation of the ownership, or of a rule of ingress.rates */
};

struct ing_denial {
    const char *rule; /* for the log and the event; NULL: it is admitted */
    struct mail_reply reply;
    unsigned status; /* of HTTP */
    const char *code;
    unsigned retry_after_s;
};

/* The result borrows the text. */
struct ing_denial ing_admit(const struct ing_admission *a);

#endif
