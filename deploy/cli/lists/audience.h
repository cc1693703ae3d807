/* audience.h - who in a list may get mail, by all the columns that say so and by --send-if.
 *
 * Borrows: the list and the options. Thread: one at a time. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_LISTS_AUDIENCE_H
#define PR_DEPLOY_CLI_LISTS_AUDIENCE_H

#include "deploy/cli/lists/list.h"

struct cli_gate {
    size_t column;
    struct pr_slice values; /* of --send-if; a NULL pointer: the column is read by its name and words */
    size_t passed, stopped; /* rows */
    json_t *examples;       /* its keys are the first cells that have stopped one */
};

struct cli_audience {
    const struct cli_list *list;
    struct cli_gate *gates;
    size_t n;
};

/* Call cli_audience_fini in any case. */
int cli_audience_init(struct cli_audience *a, const struct cli_list *l, const struct cli *c);
void cli_audience_fini(struct cli_audience *a);
/* Judges and counts the list's present row. Refuses a cell that is not understood. */
int cli_audience_judge(struct cli_audience *a, bool *ret_may_get_mail);
/* A new array with the counts of each column. */
json_t *cli_audience_summary(const struct cli_audience *a);

#endif
