/* boundaries.h - the multiparts that a place in a message is inside of, and the lines that end their parts (RFC 2046 5.1.1).
 *
 * Owns: the boundaries. Thread: one at a time. Errors: none. */
#ifndef PR_MAIL_BOUNDARIES_H
#define PR_MAIL_BOUNDARIES_H

#include "common/mail/mime/entity.h"

enum {
    MAIL_MULTIPART_DEPTH = 100,           /* Postfix: mime_nesting_limit; a multipart nested more deeply counts as text */
    MAIL_BOUNDARY_LINE_MAX = 2 + 255 + 64 /* dashes, boundary, dashes at the end, and blanks */
};

struct mail_boundaries {
    struct {
        size_t at, len; /* position in text */
        bool digest, sealed;
    } levels[MAIL_MULTIPART_DEPTH];
    size_t n;
    struct pr_buf text;
};

void pr_mail_boundaries_clear(struct mail_boundaries *b);
void pr_mail_boundaries_fini(struct mail_boundaries *b);
/* The header of a multipart has ended; n must be below MAIL_MULTIPART_DEPTH. */
void pr_mail_boundaries_push(struct mail_boundaries *b, const struct mail_entity *e);
/* The level whose boundary the line is; n: none. *ret_last: no further part follows. The line end may be missing. */
size_t pr_mail_boundaries_find(const struct mail_boundaries *b, struct pr_slice line, bool *ret_last);
/* Goes on behind the boundary of that level. */
void pr_mail_boundaries_pass(struct mail_boundaries *b, size_t level, bool last);
/* Is the entity, whose header has ended, a message with a header of its own? is_part: it is no message itself. */
bool pr_mail_boundaries_holds_message(const struct mail_boundaries *b, const struct mail_entity *e, bool is_part);

#endif
