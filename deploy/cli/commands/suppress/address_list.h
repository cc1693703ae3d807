/* address_list.h - reads a list of addresses as people save it and mail services export it: one on each line, all on one line, CSV with or
 * without a header row, or JSON. A bad record costs no other, and where two addresses could be meant, neither is taken.
 *
 * Borrows: the text, which has been through pr_text_open. Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_COMMANDS_SUPPRESS_ADDRESS_LIST_H
#define PR_DEPLOY_CLI_COMMANDS_SUPPRESS_ADDRESS_LIST_H

#include "deploy/cli/commands/suppress/csv.h"
#include "deploy/cli/commands/suppress/exports.h"

enum { CLI_COLUMN_ADDRESS, CLI_COLUMN_TENANT, CLI_COLUMN_LIST, CLI_COLUMN_CAUSE, CLI_COLUMN_REASON, CLI_COLUMN_NR };
extern const char *const cli_column_names[CLI_COLUMN_NR];

struct cli_address_list {
    size_t line;                       /* the number of the line on which the last record begins */
    struct pr_slice of[CLI_COLUMN_NR]; /* its fields, until the next call; empty: none */
    struct cli_export_verdict says;    /* by a service's own columns and words */
    const char *file;                  /* the caller may set the name */
    bool tenant_given;                 /* the caller may set it: an option names the tenant */
    bool of_readers;                   /* likewise: it lists who gets mail, and `says` only who has left */
    struct json_t *names;              /* of the columns, as the header row has them; NULL: there is none */
    bool ignored[CLI_COLUMN_NR];       /* a service's export has had a value in a column of that name */
    const char *fault;                 /* why it cannot be used; NULL: it can */
    /* for readers.c of campaigns; private to others */
    struct pr_slice rest, header;
    size_t lines; /* before rest */
    enum { CLI_LIST_CSV, CLI_LIST_ONE_LINE, CLI_LIST_JSON } form;
    bool named; /* a header row has named the column of the address */
    bool begun, after_open_quote;
    size_t titles;     /* lines above the header row */
    char separator[2]; /* empty: each line shows its own */
    enum cli_holds holds[CLI_CSV_FIELDS_MAX];
    size_t n_columns;
    struct cli_csv record;
    struct json_t *entries;
    size_t entry;
    struct pr_buf reason, message, tags;
};

void cli_address_list_init(struct cli_address_list *l, struct pr_slice text);
void cli_address_list_fini(struct cli_address_list *l);
/* False at the end. Passes over the header, empty lines and comments. */
bool cli_address_list_next(struct cli_address_list *l);

#endif
