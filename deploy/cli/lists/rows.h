/* rows.h - a list in any form as rows of cells below named columns. Each line is part of a row, or is counted as
 * another kind. A bad row costs no other.
 *
 * Borrows: the text. Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_ROWS_H
#define PR_DEPLOY_CLI_LISTS_ROWS_H

#include <jansson.h>

#include "deploy/cli/lists/layout.h"

enum cli_line { CLI_LINE_HEADER, CLI_LINE_EMPTY, CLI_LINE_COMMENT, CLI_LINE_CONTINUED, CLI_LINE_NR };

struct cli_rows {
    struct pr_slice text, rest;
    struct cli_layout layout;
    bool single_lines; /* the caller may set it: a quoted cell ends with its line */
    json_t *names;     /* of the columns, in their order. In JSON they are added as they turn up */
    json_t *indexes;   /* by name */
    size_t other_lines[CLI_LINE_NR];
    size_t other_header; /* the first line that begins a table with other columns; 0: none */
    /* The present row. */
    size_t line; /* on which it begins */
    struct cli_csv record;
    json_t *fields;    /* in JSON */
    const char *fault; /* why it cannot be used; NULL: it can */
    /* Private. */
    size_t lines; /* before rest */
    bool after_open_quote, is_flat;
    struct pr_slice items; /* what is left of a line of addresses */
    json_t *entries;
    size_t entry;
    struct pr_buf message;
};

void cli_rows_init(struct cli_rows *r, struct pr_slice text);
void cli_rows_fini(struct cli_rows *r);
void cli_rows_rewind(struct cli_rows *r);
/* False at the end. */
bool cli_rows_next(struct cli_rows *r);
/* Empty if the column has none. */
struct pr_slice cli_rows_name(const struct cli_rows *r, size_t column);

#endif
