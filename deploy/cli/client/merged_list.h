/* merged_list.h - fetches the cluster's answer and prints it in the form of --output. Used by the commands that list
 * something. Thread: main. */
#ifndef PR_DEPLOY_CLI_CLIENT_MERGED_LIST_H
#define PR_DEPLOY_CLI_CLIENT_MERGED_LIST_H

#include "deploy/cli/client/request.h"

struct cli_view {
    const char *path;
    int (*fetch)(struct api *a, const struct cli *c, json_t **ret); /* instead of path; or NULL */
    const char *rows;      /* the member with the list to show; NULL: the answer itself is the list; "": there is none */
    const char *name;      /* member of a row that -o name prints */
    bool rows_only;        /* -o json prints only the list */
    void (*prepare)(const struct cli *c, json_t *rows); /* NULL, or a function that sorts the rows */
    void (*print)(const struct cli *c, const json_t *answer, struct pr_buf *out); /* prints the table */
    int (*verdict)(const struct cli *c,
                   const json_t *answer); /* NULL, or a function that returns the exit code, after printing why */
};
/* Runs the whole command, with --sort-by; returns its exit code. */
int cli_view(struct cli *c, const struct cli_view *v);

/* As --sort-by wants it; returns an exit code. */
int cli_sort_rows(const struct cli *c, json_t *rows);
/* The value of --top, or usual; 0 after printing that it is not a number from 1 to 100000. */
uint32_t cli_top(const struct cli *c, uint32_t usual);

#endif
