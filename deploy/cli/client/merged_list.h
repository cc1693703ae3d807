/* merged_list.h - fetches the cluster's answer and prints it in the form of --output.
 * Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_MERGED_LIST_H
#define PR_DEPLOY_CLI_CLIENT_MERGED_LIST_H

#include "deploy/cli/client/output.h"
#include "deploy/cli/client/request.h"

struct cli_view {
    const char *path;
    int (*fetch)(struct api *a, const struct cli *c, json_t **ret); /* instead of path; or NULL */
    const char *rows;      /* the member with the list to show; NULL: the answer is one row; "": its nodes give the names */
    const char *name;      /* member of a row that -o name prints */
    bool rows_only;        /* -o json prints only the list */
    void (*prepare)(const struct cli *c, json_t *rows); /* NULL, or a function that sorts the rows */
    const struct cli_column *columns;
    cli_print_fn *print; /* instead of columns; or NULL */
    const char *none;    /* NULL, or a note that replaces a table without rows */
    int (*verdict)(const struct cli *c,
                   const json_t *answer); /* NULL, or a function that returns the exit code, after printing why */
};
/* Runs the whole command, with --sort-by; returns its exit code. */
int cli_view(struct cli *c, const struct cli_view *v);

/* Runs a command that changes something: sends the body with --reason and --dry-run, and `report` gives the exit code.
 * Takes the body; NULL means that json_pack has refused a name. */
int cli_post(const struct cli *c, const char *path, json_t *body, int (*report)(const struct cli *c, struct api *a, const json_t *answer));

/* The value of --top, or usual; 0 after printing that it is not a number from 1 to 100000. */
uint32_t cli_top(const struct cli *c, uint32_t usual);

#endif
