/* classify.h - what a remote's reply (or its absence) means for recipients and for the site. */
#ifndef PR_MAIL_CLASSIFY_H
#define PR_MAIL_CLASSIFY_H

#include <stdint.h>

#include "common/base/slice.h"

/* Outcome of an attempt for one recipient. */
enum mail_outcome {
    MAIL_OUTCOME_DELIVERED,
    MAIL_OUTCOME_TEMP,    /* deferred: try again later */
    MAIL_OUTCOME_PERM,    /* bounce */
    MAIL_OUTCOME_ABORTED, /* did not reach the point of doubt: retry at once without penalty */
    MAIL_OUTCOME_UNKNOWN, /* connection lost between the final dot and the reply */
    MAIL_OUTCOME_NR,
};
extern const char *const pr_mail_outcome_names[MAIL_OUTCOME_NR];

/* Who reports a successful delivery, if the sender asked for a report (RFC 3461 5.2). */
enum mail_taken {
    MAIL_TAKEN_OVER,      /* the next host does; or unknown */
    MAIL_TAKEN_RELAYED,   /* this server does, because the next host sends no reports */
    MAIL_TAKEN_DELIVERED, /* this server does, because it delivered to the final host */
    MAIL_TAKEN_TRACED,    /* this server reports the relaying unless NOTIFY is NEVER (RFC 2852 4.1.4) */
    MAIL_TAKEN_NR,
};

/* The stage of the dialogue at which the reply came. */
enum mail_stage {
    MAIL_STAGE_DNS, MAIL_STAGE_CONNECT, MAIL_STAGE_GREETING, MAIL_STAGE_EHLO, MAIL_STAGE_STARTTLS, MAIL_STAGE_MAIL,
    MAIL_STAGE_RCPT, MAIL_STAGE_DATA, MAIL_STAGE_BODY /* reply to the final dot or BDAT LAST */, MAIL_STAGE_NR,
};
extern const char *const pr_mail_stage_names[MAIL_STAGE_NR];

/* What a reply concerns. This decides whether it counts against the site (back-off) and whether another MX is tried. */
enum mail_scope {
    MAIL_SCOPE_RCPT,
    MAIL_SCOPE_MESSAGE,
    MAIL_SCOPE_SITE, /* connect, greeting, handshake, stream errors; 421 anywhere */
};

struct mail_verdict {
    enum mail_outcome outcome;
    enum mail_scope scope;
    const char *enhanced; /* our own status, if the reply had none; static */
};

/* code 0: no reply (connection lost or timed out at that stage). */
struct mail_verdict pr_mail_classify(enum mail_stage stage, uint16_t code, struct pr_slice text);

/* The cause of a refusal, if it is not the mail. Each costs a command or a connection, never a mail. */
enum pr_mail_fault {
    MAIL_FAULT_MAIL,
    MAIL_FAULT_ARGUMENTS,  /* the command's parameters: without them it may succeed */
    MAIL_FAULT_COMMAND,    /* the command is unknown, or out of order */
    MAIL_FAULT_CONNECTION, /* the connection has carried enough mails: use another one */
};
/* For replies to MAIL, RCPT, DATA and BDAT. */
enum pr_mail_fault pr_mail_fault(enum mail_stage stage, uint16_t code, struct pr_slice text);
/* True if a refusal says that the host takes mail only over TLS (RFC 3207 4, RFC 5248). */
bool pr_mail_demands_tls(uint16_t code, struct pr_slice text);

#endif
