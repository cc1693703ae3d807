/* form.h - the fields of a Mailgun request, from its body and its query, in the one spelling that options.inc knows.
 *
 * Owns: the fields, which may point into the body. Thread: one at a time. Errors: a static sentence, or NULL. */
#ifndef PR_INGRESS_DIALECTS_MAILGUN_FORM_H
#define PR_INGRESS_DIALECTS_MAILGUN_FORM_H

#include "common/base/arena.h"
#include "ingress/dialects/dialect.h"

/* A zeroed struct is an empty form. */
struct ing_form {
    struct ing_field *fields;
    size_t n, cap;
    struct pr_arena arena;
    json_t *in_body; /* the names of the body's fields; NULL unless there is also a query */
};

/* type: the value of Content-Type. target: path and query, as written. */
const char *ing_form_read(struct ing_form *form, struct pr_slice target, struct pr_slice type, struct pr_slice body);
void ing_form_fini(struct ing_form *form);

#endif
