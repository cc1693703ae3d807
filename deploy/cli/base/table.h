/* table.h - prints aligned columns. Owns: copies of all cells. Thread: one at a time. */
#ifndef PR_DEPLOY_CLI_BASE_TABLE_H
#define PR_DEPLOY_CLI_BASE_TABLE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/buf.h"

enum { CLI_COLUMNS_MAX = 24 };

struct cli_table {
    const char *const *headers; /* ends with NULL; a header that begins with > makes a right-aligned column */
    size_t n_columns;
    bool with_headers;
    struct pr_buf cells; /* row after row, each with a NUL */
    size_t n_cells;
    size_t fits; /* columns of the terminal: longer texts take several lines; 0: each row is one line of any length */
};

void cli_table_init(struct cli_table *t, const char *const *headers, bool with_headers);
void cli_table_fini(struct cli_table *t);
/* Begins a row; an unfinished one gets empty cells. */
void cli_table_row(struct cli_table *t);
/* Adds a cell. Control bytes become '?', because text from peers could otherwise control the terminal. */
void cli_table_cell(struct cli_table *t, const char *fmt, ...) PR_PRINTF(2, 3);
void cli_table_text(struct cli_table *t, struct pr_slice text);
void cli_table_print(const struct cli_table *t, struct pr_buf *out);
/* Prints it and frees it. */
static inline void cli_table_end(struct cli_table *t, struct pr_buf *out)
{
    cli_table_print(t, out);
    cli_table_fini(t);
}

/* The same rows for -o json (an array) and -o jsonl: call the first before writing each row and the second after the last.
 * `out` holds nothing else. With other formats they do nothing. */
struct cli;
void cli_json_next_row(const struct cli *c, struct pr_buf *out);
void cli_json_end_rows(const struct cli *c, struct pr_buf *out);

/* Appends s with control bytes replaced. */
void cli_clean(struct pr_slice s, struct pr_buf *out);

#endif
