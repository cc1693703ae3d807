/* csv.h - one record of CSV (RFC 4180), with any line ends.
 *
 * Owns: the fields, until the next call. Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_COMMANDS_SUPPRESS_CSV_H
#define PR_DEPLOY_CLI_COMMANDS_SUPPRESS_CSV_H

#include "common/base/buf.h"

enum { CLI_CSV_FIELDS_MAX = 256 };

struct cli_csv {
    struct pr_slice fields[CLI_CSV_FIELDS_MAX]; /* trimmed; further ones are left out */
    size_t n;
    size_t lines; /* that the record has taken */
    /* private */
    struct pr_buf room;
};

/* Takes the next record from *text. separators: each of them ends a field. False: a quote is not closed, or a field of
 * several lines does not end as RFC 4180 says; then only one line is taken. */
bool cli_csv_next(struct pr_slice *text, const char *separators, struct cli_csv *ret);
void cli_csv_fini(struct cli_csv *r);

#endif
