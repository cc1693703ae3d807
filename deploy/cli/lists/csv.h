/* csv.h - one record of CSV (RFC 4180), with any line ends.
 *
 * Borrows: the text. Owns: the fields, until the next call. Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_CSV_H
#define PR_DEPLOY_CLI_LISTS_CSV_H

#include "common/base/arena.h"

enum { CLI_CSV_FIELDS_MAX = 4096 };

struct cli_csv {
    struct pr_slice *fields; /* trimmed */
    size_t n;                /* reaches CLI_CSV_FIELDS_MAX if further ones are left out */
    size_t lines;            /* that the record has taken */
    struct pr_arena arena;   /* for fields that are not in the text as they are */
};

/* Takes the next record from *text. False: a quote is not closed, or a field of several lines does not end as RFC 4180
 * says; then one line is taken, and split at every separator. */
bool cli_csv_next(struct pr_slice *text, char separator, struct cli_csv *ret);
/* Leaves no fields. */
void cli_csv_clear(struct cli_csv *r);
/* Those in between get a NULL pointer. */
void cli_csv_set(struct cli_csv *r, size_t index, struct pr_slice field);
void cli_csv_fini(struct cli_csv *r);

/* A NULL pointer if the record has no such field. */
static inline struct pr_slice cli_csv_field(const struct cli_csv *r, size_t index)
{
    return index < r->n ? r->fields[index] : pr_slice(NULL, 0);
}

#endif
