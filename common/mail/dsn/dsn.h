/* dsn.h - delivery status notifications (RFC 3461, 3462/6522, 3464).
 *
 * Pure: the same input gives the same bytes, so every replica can make it. All text from remotes is made safe: folded,
 * control bytes replaced, length bounded. The result is a complete message with CRLF line ends. */
#ifndef PR_MAIL_DSN_H
#define PR_MAIL_DSN_H

#include "common/base/buf.h"
#include "common/mail/envelope.h"

enum mail_dsn_kind {
    MAIL_DSN_FAILURE,
    MAIL_DSN_DELAY,
    /* Of success, for who asked for it (RFC 3461 5.2.2, 5.2.3, 5.2.7.3) */
    MAIL_DSN_DELIVERED, /* delivered to the mailbox */
    MAIL_DSN_RELAYED,   /* the next host accepted it and sends no reports */
    MAIL_DSN_EXPANDED,  /* the address is an alias for several, and the mail goes to them */
    MAIL_DSN_KIND_NR,
};
enum {
    MAIL_DSN_CONTENT_MAX = 50000,
    MAIL_DSN_MAX = 250 * 1024, /* longest report, because it is stored in one piece */
};

/* An operator's words for one kind of report (dsn_template.h). Whatever is empty stays as Postrider has it. */
enum { MAIL_DSN_TEXT_MAX = 4000, MAIL_DSN_FIELD_MAX = 200 };
struct mail_dsn_text {
    struct pr_slice from; /* the value of the field; ASCII, with a domain */
    struct pr_slice subject, postmaster_subject;
    struct pr_slice text; /* UTF-8; lines end with LF */
    struct pr_slice language;
};

struct mail_dsn {
    enum mail_dsn_kind kind;
    struct pr_slice reporting_mta; /* our host name */
    struct pr_slice queue_id;      /* of the original, shown in text and X-Postrider-Queue-Id */
    struct pr_slice message_id;    /* left part of our Message-ID, unique */
    const struct mail_envelope *original; /* sender, envid, arrival, ret */
    const struct mail_rcpt *const *rcpts; /* the recipients to report */
    size_t n_rcpts;
    pr_wall now;
    pr_wall last_attempt;     /* 0 if none */
    pr_wall will_retry_until; /* delay only */
    struct pr_slice header;   /* original header block, CRLF */
    struct pr_slice content;  /* the original from its first octet, if it is complete and <= MAIL_DSN_CONTENT_MAX; not with RET=HDRS */
    bool content_complete;
    bool overdue;                     /* the deadline of the original has passed (RFC 2852 4.1.3) */
    const struct mail_dsn_text *text; /* NULL: ours */
    struct pr_slice postmaster;       /* the report goes to this ASCII address instead of the sender; or empty */
};

/* Does this recipient want a report of this kind? The caller passes only such recipients. No report is sent to the null
 * sender. */
bool pr_mail_dsn_wanted(const struct mail_rcpt *r, enum mail_dsn_kind kind);
/* Is a bounce all that this sender notices? Programs with a token or credential read events, and a mailing would get a
 * bounce for each reader who has left. */
bool pr_mail_relies_on_bounces(const struct mail_envelope *e);
/* How many recipients fit in one report. *room begins as pr_mail_dsn_room(size of the original), and each recipient uses
 * part of it; false: no room for the next one. The first one always fits. If a report has many recipients, long texts
 * from remotes are shortened, so that it never exceeds MAIL_DSN_MAX. */
size_t pr_mail_dsn_room(uint64_t original_bytes);
bool pr_mail_dsn_take(size_t *room, const struct mail_rcpt *r);
/* Appends the message. Its envelope is from <> to original->sender (pr_mail_mailbox_ascii if the address has such a form),
 * NOTIFY=NEVER. It is ASCII, so that any host accepts it (RFC 6522, 6533 4.5). If pr_mail_dsn_needs_utf8 is true, send it
 * with SMTPUTF8 and BODY=8BITMIME. */
void pr_mail_dsn_format(const struct mail_dsn *d, struct pr_buf *out);
/* True if the report's own header contains UTF-8, because its recipient's address has no ASCII form. */
bool pr_mail_dsn_needs_utf8(const struct mail_dsn *d);

#endif
