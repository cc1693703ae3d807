/* reply.h - SMTP replies: formats our replies as a server, and parses the replies of other servers.
 *
 * In both directions no CR, LF, NUL or other control byte of a text gets into a line (RFC 5321 4.2). */
#ifndef PR_MAIL_REPLY_H
#define PR_MAIL_REPLY_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/base/slice.h"

/* A reply as a value. enhanced is "" for greeting, EHLO and 354 (RFC 2034 section 3). */
struct mail_reply {
    uint16_t code;
    const char *enhanced; /* "5.1.1", static */
    const char *text;     /* static, or owned by the caller; 
                           *  separates the lines of a multi-line reply */
};

/* Appends the reply in wire form, at most 512 octets a line. */
void pr_mail_reply_format(const struct mail_reply *r, struct pr_buf *out);
/* The same with a formatted text; control bytes in it (except 
 * ) become '?'. */
void pr_mail_reply_printf(struct pr_buf *out, uint16_t code, const char *enhanced, const char *fmt, ...)
    PR_PRINTF(4, 5);

/* Parser of a peer's replies, restartable at any byte. */
enum {
    MAIL_REPLY_LINE_MAX = 2048, /* the rest of a line is not kept */
    MAIL_REPLY_TEXT_MAX = 16384, /* nor is the rest of the text */
    MAIL_REPLY_MAX = 1 << 20,
};

struct mail_reply_parser {
    struct pr_buf text; /* lines joined by \n, code and separator removed, control bytes replaced by '?' */
    struct pr_buf line; /* unfinished line */
    size_t size;        /* octets of the reply so far */
    uint16_t code;      /* of the last line */
    unsigned lines;
    bool done;
    bool loose;     /* one of the lines had no code */
    bool truncated; /* the text was longer than the limit */
};

void pr_mail_reply_parser_init(struct mail_reply_parser *p);
void pr_mail_reply_parser_fini(struct mail_reply_parser *p);
void pr_mail_reply_parser_clear(struct mail_reply_parser *p);
/* Reads bytes up to the end of one reply; *ret_used says how many. Returns 0 and p->done when a reply is complete, 0
 * and !done when more is needed, PR_EPARSE if the first line has no code, PR_ETOOBIG over MAIL_REPLY_MAX. Other
 * deviations are accepted: long lines, a bare LF as line end, CR in the text, no blank after the code. If the lines have different
 * codes (against RFC 5321 4.2.1), the last one counts. A line without a code continues a reply, whose code must
 * then stay the same. */
PR_MUST_USE int pr_mail_reply_parse(struct mail_reply_parser *p, struct pr_slice in, size_t *ret_used);
/* After an error: it was a whole line without a code between replies, so the caller may clear the parser and go on. */
static inline bool pr_mail_reply_is_stray(const struct mail_reply_parser *p) { return p->lines == 0 && p->line.len == 0; }
/* Length of the enhanced status code at the beginning of a reply text ("5.1.1 no such user"), or 0. Its class must
 * match the code. */
size_t pr_mail_enhanced_status(uint16_t code, struct pr_slice text);

#endif
