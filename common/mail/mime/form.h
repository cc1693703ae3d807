/* form.h - reads a form: multipart/form-data (RFC 7578) or application/x-www-form-urlencoded. It makes one pass, hands
 * on each field as soon as it ends, and copies only what has to be decoded.
 *
 * Owns: nothing; fields point into the text or the arena. Thread: any. Errors: a static sentence, or NULL. */
#ifndef PR_MAIL_MIME_FORM_H
#define PR_MAIL_MIME_FORM_H

#include "common/base/arena.h"

enum { MAIL_FORM_FIELDS_MAX = 20000, MAIL_FORM_HEADER_MAX = 16 << 10 };

struct mail_form_field {
    struct pr_slice name, value, filename, type;
    bool latin1; /* the charset of the value is said to be ISO-8859-1 */
};

struct mail_form {
    void (*each)(void *data, const struct mail_form_field *field);
    void *data;
    struct pr_arena *arena;
    size_t n_fields; /* so far */
};

/* type: the value of Content-Type. An empty body has no fields, whatever its type. */
const char *pr_mail_form_read(struct mail_form *form, struct pr_slice type, struct pr_slice body);
/* Reads what follows the question mark of a URL. */
const char *pr_mail_form_read_query(struct mail_form *form, struct pr_slice query);

#endif
