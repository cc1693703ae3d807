/* recode.h - converts the body of one MIME part to another transfer encoding (RFC 2045 6) while it streams by.
 *
 * The caller splits the body into text and line ends, which it knows from the search for boundaries. Owns: nothing.
 * Thread: one at a time. Errors: none. The result does not depend on how the text is split. */
#ifndef PR_MAIL_RECODE_H
#define PR_MAIL_RECODE_H

#include <stdbool.h>

#include "common/base/buf.h"

enum mail_recode {
    MAIL_RECODE_NOTHING,     /* unchanged */
    MAIL_RECODE_QP,          /* to quoted-printable */
    MAIL_RECODE_BASE64,      /* to base64 */
    MAIL_RECODE_QP_MEND,     /* already quoted-printable: remove what no line may contain, shorten lines */
    MAIL_RECODE_BASE64_MEND, /* already base64: write new lines */
    MAIL_RECODE_PLAIN,       /* must not be encoded, or is never read: octets above 127 become '?', long lines are cut */
};

struct mail_recoder {
    enum mail_recode kind;
    bool decoded;     /* set by the caller: the text was encoded, so any of its lines may look like a boundary */
    size_t column;    /* private from here on */
    char held[3];     /* base64: octets of an incomplete group; quoted-printable: a blank that may end the line */
    unsigned n_held;
    unsigned escaped; /* QP_MEND: octets left of an escape =XX */
    bool soft;        /* we began the present line */
};

void pr_mail_recoder_init(struct mail_recoder *r, enum mail_recode kind);
/* The text contains no LF, and no CR that belongs to a line end. */
void pr_mail_recode_text(struct mail_recoder *r, struct pr_slice text, struct pr_buf *out);
/* end: "\r
 * " or "
 * ", as in the original. */
void pr_mail_recode_line_end(struct mail_recoder *r, struct pr_slice end, struct pr_buf *out);
/* Ends the body. Adds no line end after the last text. */
void pr_mail_recode_finish(struct mail_recoder *r, struct pr_buf *out);

#endif
