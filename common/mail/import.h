/* import.h - what another MTA knew about a waiting message, as the value of the MAIL parameter XIMPORT:
 *
 *   key:HEX,arrival:MS,retry:MS,warned,hold:TEXT,...     texts are percent-encoded
 *
 * Pure. Thread: any. */
#ifndef PR_MAIL_IMPORT_H
#define PR_MAIL_IMPORT_H

#include "common/base/arena.h"
#include "common/mail/envelope.h"

enum mail_import_text {
    MAIL_IMPORT_HOLD,   /* the reason */
    MAIL_IMPORT_FILTER, /* a content filter that it has yet to pass */
    MAIL_IMPORT_ADDRESS,
    MAIL_IMPORT_NAME,
    MAIL_IMPORT_HELO,
    MAIL_IMPORT_PROTOCOL,
    MAIL_IMPORT_TENANT,
    MAIL_IMPORT_CLASS,
    MAIL_IMPORT_CAMPAIGN,
    MAIL_IMPORT_POOL,
    MAIL_IMPORT_TEXT_NR,
};

enum mail_import_flag {
    MAIL_IMPORT_WARNED,     /* the sender has had a delay warning */
    MAIL_IMPORT_SUBMITTED,  /* by a client who may relay */
    MAIL_IMPORT_UNEXPANDED, /* canonical maps and virtual aliases have not been applied */
    MAIL_IMPORT_NEW,        /* nor have BCC rules and the content filter */
    MAIL_IMPORT_REQUIRETLS, /* RFC 8689 */
    MAIL_IMPORT_FLAG_NR,
};

/* How the reply ends if the key is known, so that nothing was stored. */
#define MAIL_IMPORT_KNOWN " by an earlier import"

enum { MAIL_IMPORT_TEXT_MAX = 255, MAIL_IMPORT_LINE_MAX = 10000, MAIL_IMPORT_RCPTS = 500 };

struct mail_import {
    struct pr_slice key;    /* MAIL_IMPORT_KEY_LEN octets, or empty */
    pr_wall arrival, retry; /* 0: not stated */
    bool is[MAIL_IMPORT_FLAG_NR];
    struct pr_slice texts[MAIL_IMPORT_TEXT_NR];
};

/* Texts are in the arena. */
PR_MUST_USE bool pr_mail_import_parse(struct pr_slice value, struct pr_arena *arena, struct mail_import *ret);
/* Leaves out texts that are too long or not printable. */
void pr_mail_import_format(const struct mail_import *m, struct pr_buf *out);
/* The time at the end of the value of a Received field (RFC 5321 4.4). */
PR_MUST_USE bool pr_mail_received_time(struct pr_slice value, pr_wall *ret);

#endif
