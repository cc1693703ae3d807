/* request.h - one request to a scheduler, which answers for the cluster: the one of this machine, or if that cannot,
 * another.
 *
 * Thread: main. Errors: exit codes, after saying why unless api.quiet. What an answer lacks is named on
 * standard error and counted in api.missing. */
#ifndef PR_DEPLOY_CLI_CLIENT_REQUEST_H
#define PR_DEPLOY_CLI_CLIENT_REQUEST_H

#include "common/json/read.h"
#include "deploy/cli/client/api.h"

/* The path is one of version 2. Prefers an answer that is not `behind`. A change is never sent twice. */
int cli_api_one(struct api *a, const char *method, const char *path, json_t *body, json_t **ret);
/* A GET of a page of a long list. rows: as for pr_tree_read_rows. */
int cli_api_rows(struct api *a, const char *path, const struct pr_tree_rows *rows, json_t **ret);
/* A GET whose body is returned as received. */
int cli_api_fetch(struct api *a, const char *path, struct pr_buf *ret_body);
/* Follows `next` until the list `rows` has so many. The path has a query. */
int cli_api_pages(struct api *a, const char *path, const char *rows, size_t most, json_t **ret);
/* The node that answers this GET, as cli_api_one finds it. Prints nothing. */
struct cli_node cli_api_choose(struct api *a, const char *path);
/* Ends api.unconfirmed: the scheduler waits once for all changes so far. */
void cli_api_confirm(struct api *a, const struct cli_node *node);
/* Says once who has not confirmed a change; `who` may be empty. */
void cli_api_note_unconfirmed(struct api *a, const char *who);
/* The exit code of a command: code, or CLI_PARTIAL if something is missing that could have changed the result. */
int cli_api_end(const struct api *a, int code);

#endif
