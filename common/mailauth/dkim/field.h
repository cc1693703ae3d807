/* field.h - the header of a message as fields, for signing and verifying (RFC 5322 2.2, RFC 6376 2.3, 5.4).
 *
 * Owns: its array. Borrows: the content, until pr_dkim_header_fini. Thread: one at a time. A zeroed struct is empty.
 * Errors: PR_ETOOBIG. */
#ifndef PR_DKIM_FIELD_H
#define PR_DKIM_FIELD_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/err.h"
#include "common/base/slice.h"

enum { DKIM_HEADER_MAX = 1024 * 1024, DKIM_FIELDS_MAX = 10000 };

struct dkim_field {
    struct pr_slice name;  /* as written, without white space before the colon */
    struct pr_slice raw;   /* name, colon and value, folds included, without the CRLF at the end */
    struct pr_slice value; /* after the colon */
};

struct dkim_header {
    struct dkim_field *fields; /* top to bottom; lines that are not fields are left out */
    size_t n, cap;
    bool loose; /* the first line is a continuation: it would become part of a field inserted before it */
};

/* Length of the header at the front of content, with the empty line; SIZE_MAX if the header is not complete yet. */
size_t pr_dkim_header_end(struct pr_slice content);
/* Splits a header (with or without the empty line) into fields. PR_ETOOBIG: beyond DKIM_HEADER_MAX or DKIM_FIELDS_MAX. */
PR_MUST_USE int pr_dkim_header_split(struct pr_slice header, struct dkim_header *ret);
void pr_dkim_header_fini(struct dkim_header *h);

/* Field names are compared without regard to case. */
size_t pr_dkim_header_count(const struct dkim_header *h, struct pr_slice name);
/* The first field of that name from the top, or NULL. */
const struct dkim_field *pr_dkim_header_first(const struct dkim_header *h, struct pr_slice name);
/* The nth field of that name from the bottom, n from 0; NULL when there are fewer (RFC 6376 5.4.2). */
const struct dkim_field *pr_dkim_header_from_bottom(const struct dkim_header *h, struct pr_slice name, size_t n);

#endif
