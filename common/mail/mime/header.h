/* header.h - linear, bounded scan of a message header while it streams by: counts Received (loop detection), finds
 * where the header ends, notes which of a few fields are present. Never folds or rewrites.
 *
 * Restartable at any byte. Owns nothing. */
#ifndef PR_MAIL_HEADER_H
#define PR_MAIL_HEADER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/slice.h"
#include "common/mail/mime/marks.h"

enum mail_header_seen {
    MAIL_HEADER_DATE = 1,
    MAIL_HEADER_MESSAGE_ID = 2,
    MAIL_HEADER_FROM = 4,
    MAIL_HEADER_SUBJECT = 8,
    MAIL_HEADER_BCC = 16, /* or Resent-Bcc */
    MAIL_HEADER_MARK = 32, /* one of `marks` */
    MAIL_HEADER_TO = 64,
    MAIL_HEADER_CC = 128,
    MAIL_HEADER_REPLY_TO = 256,
    MAIL_HEADER_IN_REPLY_TO = 512,
    MAIL_HEADER_REFERENCES = 1024,
    MAIL_HEADER_SIGNATURE = 2048,   /* DKIM-Signature */
    MAIL_HEADER_UNSUBSCRIBE = 4096, /* List-Unsubscribe */
    MAIL_HEADER_ONE_CLICK = 8192,   /* List-Unsubscribe-Post */
    MAIL_HEADER_TLS_OPTIONAL = 16384, /* TLS-Required: No (RFC 8689 3) */
    MAIL_HEADER_LIST = 32768,         /* any other list field, or Precedence: bulk or list */
};
/* RFC 5322 3.6: those that may occur once. */
enum {
    MAIL_HEADER_ONCE = MAIL_HEADER_DATE | MAIL_HEADER_MESSAGE_ID | MAIL_HEADER_FROM | MAIL_HEADER_SUBJECT | MAIL_HEADER_TO |
                       MAIL_HEADER_CC | MAIL_HEADER_REPLY_TO | MAIL_HEADER_IN_REPLY_TO | MAIL_HEADER_REFERENCES
};
/* The name of the field with this bit. */
const char *pr_mail_header_name(unsigned seen);

struct pr_mail_header_scan {
    unsigned state; /* private */
    const struct mail_mark_fields *marks; /* set after init, if they are of interest */
    char name[32];  /* private: start of the present field's name, lower case */
    size_t name_len;
    unsigned received;    /* Received fields seen */
    unsigned seen;        /* enum mail_header_seen bits */
    unsigned twice;       /* those of MAIL_HEADER_ONCE that occur again */
    size_t header_bytes;  /* up to and including the empty line, once done */
    size_t longest_field; /* octets with line ends, for the limit of one header field */
    size_t field_len;     /* of the field being read */
    bool done;            /* header ended */
    bool strict; /* set after init: a line that is no field ends the header, and header_bytes is where it begins */
    bool junk;   /* that has happened */
    bool gap;    /* private: a blank has followed the name */
};

void pr_mail_header_scan_init(struct pr_mail_header_scan *s);
void pr_mail_header_scan(struct pr_mail_header_scan *s, struct pr_slice in);
/* After junk: the scan continues at the beginning of that line. */
void pr_mail_header_scan_resume(struct pr_mail_header_scan *s);
/* Number of octets at the end of what was scanned that may be the beginning of a known name, or of the empty line. */
size_t pr_mail_header_undecided(const struct pr_mail_header_scan *s);

/* The value of the first field of that name (ignoring case) as written, without surrounding blanks and line ends;
 * empty: there is none. */
struct pr_slice pr_mail_header_value(struct pr_slice content, const char *name);

/* The Received field (RFC 5321 4.4, 3848), ending in CRLF. It is worded and folded as by Postfix, because header
 * checks and spam filters are written for that.
 * Every value is quoted or replaced so that nothing a
 * peer or DNS said can break the field. for_ is empty unless there is exactly one recipient. id is our queue id or
 * token. */
struct mail_received {
    struct pr_slice helo, client_name /* empty: unknown */, client_address, by, with,
        tls /* "TLSv1.3 with cipher X", or empty */, id, for_;
    struct pr_slice login, software; /* may be empty */
    bool hides_client;               /* the field begins with "by" */
    pr_wall date;
    int priority; /* RFC 6710 7; 0: no clause */
};
void pr_mail_received_format(const struct mail_received *r, struct pr_buf *out);
/* RFC 5322 date-time in UTC: "Sat, 21 Nov 2026 07:30:00 +0000". */
void pr_mail_date_format(pr_wall t, struct pr_buf *out);

#endif
