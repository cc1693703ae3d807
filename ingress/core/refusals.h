/* refusals.h - every standing refusal of the SMTP server as one row: reason, code, enhanced status, text.
 * Owns: nothing. Thread: any. */
#ifndef PR_INGRESS_CORE_REFUSALS_H
#define PR_INGRESS_CORE_REFUSALS_H

#include "common/mail/reply.h"
#include "ingress/core/session.h"

enum ing_refusal_id {
    ING_R_NONE,
    /* the line */
    ING_R_LINE_TOO_LONG,
    ING_R_FLOOD,
    ING_R_BAD_BYTES,
    ING_R_UNKNOWN_VERB,
    ING_R_FOREIGN,
    ING_R_EARLY_GREETING,
    ING_R_EARLY_EHLO,
    ING_R_EARLY_DATA,
    /* the sequence */
    ING_R_NEED_HELO,
    ING_R_FORWARD_IN_MAIL,
    ING_R_NEED_EHLO,
    ING_R_NEED_MAIL,
    ING_R_NEED_RCPT,
    ING_R_NO_VALID_RCPT,
    ING_R_NESTED_MAIL,
    ING_R_IN_BDAT,
    ING_R_TLS_ACTIVE,
    ING_R_BINARY_NEEDS_BDAT,
    ING_R_AUTHENTICATED,
    ING_R_AUTH_IN_MAIL,
    ING_R_NEED_TLS,
    ING_R_NEED_AUTH,
    /* verbs that are not there */
    ING_R_NOT_LMTP,
    ING_R_NOT_IMPLEMENTED,
    ING_R_NO_AUTH,
    ING_R_NO_EXPN,
    ING_R_NO_VRFY,
    ING_R_NO_STARTTLS,
    ING_R_NO_CHUNKING,
    /* arguments */
    ING_R_NO_ARGUMENT,
    ING_R_NEED_ARGUMENT,
    ING_R_BAD_FORWARD,
    ING_R_BAD_HELO,
    ING_R_BAD_BDAT,
    ING_R_BAD_BDAT_SIZE,
    /* AUTH (RFC 4954) */
    ING_R_AUTH_NEEDS_TLS,
    ING_R_NO_MECHANISM,
    ING_R_BAD_BASE64,
    ING_R_AUTH_CANCELLED,
    ING_R_AUTH_MALFORMED,
    ING_R_AUTH_TOO_LONG,
    ING_R_AUTH_FAILED,
    ING_R_AUTH_UNAVAILABLE,
    ING_R_AUTH_LIMITED,
    ING_R_TOO_MANY_AUTHS,
    /* policy and limits */
    ING_R_CLIENT,
    ING_R_NO_VERDICT,
    ING_R_RELAY,
    ING_R_SENDER_LOGIN,
    ING_R_USER,
    ING_R_ALIASES,
    ING_R_HARMFUL,
    ING_R_TOO_MANY_RCPTS,
    ING_R_SIZE,
    ING_R_TOO_MANY_ERRORS,
    ING_R_TOO_MANY_HARMLESS,
    ING_R_TOO_MANY_MESSAGES,
    ING_R_CONNECTIONS,
    ING_R_TIMEOUT,
    ING_R_SHUTDOWN,
    /* the content */
    ING_R_BARE_NEWLINE,
    ING_R_NUL,
    ING_R_HEADER_FIELD,
    ING_R_METADATA,
    ING_R_TAGS,
    ING_R_PLACEHOLDER,
    ING_R_OPTIONS,
    ING_R_NO_LINKS,
    ING_R_LOOP,
    /* the spool */
    ING_R_MEMORY,
    ING_R_DISK_FULL,
    ING_R_OVER_SHARE,
    ING_R_QUEUE_LIMIT,
    ING_R_UNAVAILABLE,
    ING_R_UNKNOWN_OUTCOME,
    ING_R_INVALID,
    ING_R_CANCELLED,
    ING_R_HEADER,
    ING_R_LOOKUP,
    ING_REFUSAL_NR,
};

struct ing_refusal {
    enum ing_reason reason;
    struct mail_reply reply;
};
extern const struct ing_refusal ing_refusals[ING_REFUSAL_NR];

/* status must not be OK or CHALLENGE. */
enum ing_refusal_id ing_refusal_of_auth(enum ing_auth_status status);
/* status must not be OK. */
enum ing_refusal_id ing_refusal_of_spool(enum ing_spool_status status);

#endif
