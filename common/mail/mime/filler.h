/* filler.h - replaces placeholders in the body of one MIME part while it streams by, whatever its transfer encoding.
 *
 * The caller splits the body into text and line ends, as for recode.h. The result does not depend on how the text is
 * split.
 *
 * With a tracker, an HTML part is collected, and written at its end.
 *
 * Owns: that part. Borrows the placeholders, their values, the tracker and the recoder. Thread: one at a time. Errors:
 * none. */
#ifndef PR_MAIL_MIME_FILLER_H
#define PR_MAIL_MIME_FILLER_H

#include "common/mail/mime/entity.h"
#include "common/mail/mime/html_links.h"
#include "common/mail/mime/recode.h"

enum {
    MAIL_PLACEHOLDER_MIN = 3,
    MAIL_PLACEHOLDER_MAX = 100,
    MAIL_FILLINGS_MAX = 100, /* in a message, so that it cannot grow without a limit; further placeholders stay */
    MAIL_PLACEHOLDERS_MAX = 2,
    MAIL_TRACKED_MAX = 2 << 20, /* a larger part keeps its links */
    MAIL_FILLER_HELD = 16,
};

/* One word of printable ASCII, of a length within the limits. */
bool pr_mail_placeholder_valid(struct pr_slice text);

struct mail_filler {
    unsigned filled;                    /* in the message so far; the caller resets it */
    const struct mail_tracker *tracker; /* NULL: none */
    struct pr_buf own_unsubscribe;      /* the field List-Unsubscribe, whose links are not tracked */
    /* Private. */
    bool collects;
    struct pr_buf html;
    struct mail_filling {
        struct pr_slice placeholder, value;
        unsigned char fallback[MAIL_PLACEHOLDER_MAX]; /* for each prefix: the longest shorter prefix that ends it */
        size_t matched;
    } fillings[MAIL_PLACEHOLDERS_MAX]; /* each searches what the one before has let pass */
    size_t n;
    enum mail_entity_encoding from;
    struct mail_recoder *to;
    char held[MAIL_FILLER_HELD]; /* quoted-printable: an escape that is not complete */
    size_t n_held;
    unsigned bits, n_bits; /* base64 */
};

/* A zeroed filler has none. The placeholder must be valid. */
void pr_mail_filler_add(struct mail_filler *f, struct pr_slice placeholder, struct pr_slice value);
/* A body begins. `to` encodes the result; NULL: the placeholders are only counted, and `out` is not used. */
void pr_mail_filler_begin(struct mail_filler *f, const struct mail_entity *part, struct mail_recoder *to);
void pr_mail_filler_fini(struct mail_filler *f);
void pr_mail_filler_text(struct mail_filler *f, struct pr_slice text, struct pr_buf *out);
void pr_mail_filler_line_end(struct mail_filler *f, struct pr_slice end, struct pr_buf *out);
/* The body has ended. The caller finishes the recoder. */
void pr_mail_filler_finish(struct mail_filler *f, struct pr_buf *out);

#endif
