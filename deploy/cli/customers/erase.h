/* erase.h - postrider erase, and postrider erasure. */
#ifndef PR_DEPLOY_CLI_CUSTOMERS_ERASE_H
#define PR_DEPLOY_CLI_CUSTOMERS_ERASE_H

#include "deploy/cli/base/cli.h"

int cli_cmd_erase(struct cli *c);
int cli_cmd_erasure_list(struct cli *c);
int cli_cmd_erasure_show(struct cli *c);

#endif
