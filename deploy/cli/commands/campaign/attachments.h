/* attachments.h - the files that go with a campaign's letter: its pictures, and those of --attach.
 *
 * `list` is the member "attachments" of an injection request. Thread: main. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_ATTACHMENTS_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_ATTACHMENTS_H

#include "deploy/cli/client/api.h"

int cli_attachments_add(json_t *list, const char *path);
/* Adds the pictures that the HTML names in the folder of its file or below, and makes it refer to them. Any other
 * picture that is not on the web is an error. */
int cli_attachments_embed(json_t *list, const char *letter_path, struct pr_buf *html);
/* The same list without the contents, but with their sizes, as a new reference; NULL if it is empty. */
json_t *cli_attachments_describe(json_t *list);
/* Appends a line for each file of that description. */
void cli_attachments_print(const json_t *description, struct pr_buf *out);

#endif
