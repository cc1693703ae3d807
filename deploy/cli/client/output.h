/* output.h - prints JSON in the form that --output asks for, and tables whose columns are declared. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_OUTPUT_H
#define PR_DEPLOY_CLI_CLIENT_OUTPUT_H

#include "deploy/cli/base/table.h"
#include "deploy/cli/client/api.h"

typedef void cli_print_fn(const struct cli *c, const json_t *o, struct pr_buf *out);
/* Prints one object. For -o name that is `name`, or if NULL, the same as for a table. Returns an exit code. */
int cli_show(const struct cli *c, const json_t *o, const char *name, cli_print_fn *print);
/* Appends a list for -o json, jsonl or name. */
void cli_dump_rows(const struct cli *c, const json_t *rows, const char *name_member, struct pr_buf *out);
/* Appends a row from cli_api_rows as a line of JSON. */
void cli_dump_row_text(const json_t *row, struct pr_buf *out);
/* These two write what cli_api_dump would for an object that begins with a long list, without keeping the list.
 * n: the rows so far. rest: the other members, at least one. */
void cli_dump_list_row(const char *name, uint64_t n, const json_t *row, struct pr_buf *out);
void cli_dump_list_end(const char *name, uint64_t n, const json_t *rest, struct pr_buf *out);
/* Appends a line with the label and the text, unless that is empty. */
void cli_field(const char *label, const char *text, struct pr_buf *out);
/* Appends an array of strings, or `none`. */
void cli_join(const json_t *list, const char *between, const char *none, struct pr_buf *out);

typedef void cli_cell_fn(const json_t *v, struct pr_buf *out);
cli_cell_fn cli_as_text, cli_as_text_or_dash, cli_as_number, cli_as_size;
cli_cell_fn cli_as_sender;                         /* in angle brackets */
cli_cell_fn cli_as_seconds;                        /* of a duration in milliseconds */
cli_cell_fn cli_as_time, cli_as_age, cli_as_until; /* of a time in milliseconds: the date, "5m", "in 5m" */

/* An array of them ends with {0}. */
struct cli_column {
    const char *header; /* as in table.h; with + in front, the column is only for -o wide */
    const char *member; /* NULL: the value is the whole row */
    cli_cell_fn *cell;
};
void cli_columns_print(const struct cli *c, const struct cli_column *columns, const json_t *rows, struct pr_buf *out);

/* The same for rows that come one by one. The caller prints and frees `table`. */
struct cli_columns {
    const struct cli_column *shown[CLI_COLUMNS_MAX];
    const char *headers[CLI_COLUMNS_MAX + 1];
    struct cli_table table;
};
void cli_columns_init(struct cli_columns *t, const struct cli *c, const struct cli_column *columns);
void cli_columns_add(struct cli_columns *t, const json_t *row);

#endif
