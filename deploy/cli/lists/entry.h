/* entry.h - a row of a list as an entry for the suppression list.
 *
 * Borrows: the row. Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_ENTRY_H
#define PR_DEPLOY_CLI_LISTS_ENTRY_H

#include "deploy/cli/lists/exports.h"
#include "deploy/cli/lists/list.h"

enum { CLI_COLUMN_ADDRESS, CLI_COLUMN_TENANT, CLI_COLUMN_LIST, CLI_COLUMN_CAUSE, CLI_COLUMN_REASON, CLI_COLUMN_NR };
extern const char *const cli_column_names[CLI_COLUMN_NR];

struct cli_entry {
    bool tenant_given;                 /* the caller may set it: an option names the tenant */
    struct pr_slice of[CLI_COLUMN_NR]; /* empty: none */
    struct cli_export_verdict says;    /* by a service's own columns and words */
    const char *fault;                 /* why it cannot be used; NULL: it can */
    bool ignored[CLI_COLUMN_NR];       /* a service's export has had a value in a column of that name */
    bool lost_reason;                  /* one was not text */
    struct pr_buf reason;              /* the caller frees it */
};

/* Reads the list's next row. False at the end. */
bool cli_entry_next(struct cli_entry *e, struct cli_list *l);

#endif
