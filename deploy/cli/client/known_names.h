/* known_names.h - tenants and campaigns that the cluster does not know, and that may therefore be misspelt.
 *
 * Thread: main. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_CLIENT_KNOWN_NAMES_H
#define PR_DEPLOY_CLI_CLIENT_KNOWN_NAMES_H

#include "deploy/cli/client/api.h"

/* problem: the server's sentence. Asks on a terminal; otherwise it names --new-name. */
int cli_confirm_new_name(const char *problem);
/* For --tenant of a command whose request the admin API does not see. */
int cli_confirm_tenant(const struct cli *c, struct api *a);
/* After a command that has searched by --tenant or --campaign: its exit code, or an error if the name is unknown. */
int cli_check_searched_names(const struct cli *c, int code);

#endif
