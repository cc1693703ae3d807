/* list.h - reads a list of addresses as people save it and services export it: one on each line, all on one line, CSV
 * with or without a header row, or JSON. Opening it reads all rows, and decides what each column is.
 *
 * Owns: the file's text. Thread: one at a time. Errors: exit codes, after saying which option settles the question. */
#ifndef PR_DEPLOY_CLI_LISTS_LIST_H
#define PR_DEPLOY_CLI_LISTS_LIST_H

#include "deploy/cli/base/cli.h"
#include "deploy/cli/lists/column_names.h"
#include "deploy/cli/lists/consent.h"
#include "deploy/cli/lists/rows.h"

#define CLI_LIST_NOT_TEXT "save the list as \"CSV UTF-8\", or name its encoding, like --encoding windows-1252"

enum cli_list_use { CLI_LIST_TO_MAIL, CLI_LIST_TO_SUPPRESS };

struct cli_list_column {
    enum cli_holds holds;
    enum cli_consent consent;
    size_t filled, addresses;  /* cells */
    size_t in_favour, against; /* cells with a word like "subscribed", and like "bounced" */
    uint64_t address_hash;     /* of all its addresses with their rows */
    size_t swallowed_line;     /* begins a quoted cell, one of whose lines has an address in this column; 0: none */
    bool has_bad_bytes;
};

struct cli_list {
    const char *path;
    enum cli_list_use use;
    struct cli_rows rows; /* has the line of the present row, and its fault */
    struct cli_list_column *columns;
    size_t n_columns;
    size_t address_column;   /* SIZE_MAX: the list has no address */
    struct pr_slice address; /* of the present row; a row with a fault may have one too */
    /* Private. */
    struct pr_slice mapped;
    size_t released; /* what was left to read when the mapped pages were last given back */
    struct pr_buf bytes, converted, message;
};

/* Takes --encoding, --address-column, --multiline and --ignore-column from c. Call cli_list_fini in any case. */
int cli_list_open(struct cli_list *l, const struct cli *c, const char *path, enum cli_list_use use);
/* The same for bytes that it borrows. */
int cli_list_init(struct cli_list *l, const struct cli *c, const char *path, enum cli_list_use use,
                  struct pr_slice bytes);
void cli_list_fini(struct cli_list *l);
void cli_list_rewind(struct cli_list *l);
/* False at the end. */
bool cli_list_next(struct cli_list *l);

/* Finds the column that an option names, by its name or its number. */
int cli_list_find(const struct cli_list *l, enum cli_option option, struct pr_slice name, size_t *ret_column);
/* For an option like --send-if COLUMN=VALUE. */
int cli_list_find_pair(const struct cli_list *l, enum cli_option option, const char *pair, size_t *ret_column,
                       struct pr_slice *ret_value);

struct cli_label {
    char text[128];
};
/* What messages and options call a column: its name, or else its number. */
struct cli_label cli_list_label(const struct cli_list *l, size_t column);
/* The same as one word for a shell, with `more` behind it. */
struct cli_label cli_list_argument(const struct cli_list *l, size_t column, const char *more);

/* address_column.c */
int cli_list_choose_address(struct cli_list *l);

#endif
