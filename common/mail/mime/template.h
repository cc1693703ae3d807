/* template.h - a text with {{name}} that many messages use. What lies between the names is encoded once and is the same
 * octets in each message, however long the values are, so the messages compress well.
 *
 * Owns: nothing; a template lives in the arena and borrows its text. Thread: any. Errors: those of pr_mail_substitute.
 */
#ifndef PR_MAIL_MIME_TEMPLATE_H
#define PR_MAIL_MIME_TEMPLATE_H

#include "common/base/arena.h"
#include "common/mail/mime/compose.h"

struct mail_template_part;
struct mail_template {
    struct mail_template_part *first;
    size_t encoded_bytes; /* of the parts that never change */
    bool html;
};

/* names false: {{name}} is text like any other. */
struct mail_template pr_mail_template_make(struct pr_slice text, bool html, bool names, struct pr_arena *arena);
/* Appends what pr_mail_substitute would, as quoted-printable. out NULL: only checks the values and the size. */
PR_MUST_USE int pr_mail_template_fill(const struct mail_template *t, size_t max, mail_value_fn find, void *data,
                                      struct pr_buf *out, struct pr_slice *ret_name);

/* A fixed text that may come anywhere in a message. Only its middle is encoded ahead, if it is long enough. */
struct mail_piece {
    struct pr_slice head, encoded, tail;
};
struct mail_piece pr_mail_piece_make(struct pr_slice text, struct pr_arena *arena);
/* `pending` is the plain text that follows `out`. The caller adds values to it, and encodes what is left at the end. */
void pr_mail_piece_add(const struct mail_piece *p, struct pr_buf *pending, struct pr_buf *out);

#endif
