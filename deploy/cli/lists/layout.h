/* layout.h - how a list is laid out, judged once from its first lines: the form, the separator and the header row.
 *
 * Thread: any. Pure. */
#ifndef PR_DEPLOY_CLI_LISTS_LAYOUT_H
#define PR_DEPLOY_CLI_LISTS_LAYOUT_H

#include "deploy/cli/lists/csv.h"

struct cli_layout {
    enum { CLI_LIST_CSV, CLI_LIST_ONE_LINE, CLI_LIST_JSON } form;
    char separator;
    size_t header_line; /* from 1; 0: there is none */
};

struct cli_layout cli_layout_of(struct pr_slice text);
/* Does it begin like a comment? */
bool cli_layout_is_remark(struct pr_slice line);
/* Takes the next address from a line of them, as mail programs copy it: names may have commas. */
struct pr_slice cli_layout_take_item(struct pr_slice *line);

#endif
