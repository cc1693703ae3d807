/* states.h - what other commands ask about the state of a campaign.
 *
 * Thread: main. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_STATES_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_STATES_H

#include "deploy/cli/client/api.h"

#define CLI_CAMPAIGNS CLI_API_V2 "campaigns"

int cli_cmd_campaign_list(struct cli *c);
int cli_cmd_campaign_readers(struct cli *c);
int cli_cmd_campaign_cancel(struct cli *c);
int cli_cmd_campaign_resume(struct cli *c);

/* The value of --tenant, or "default". */
const char *cli_campaign_tenant(const struct cli *c);
/* The campaigns of that name as a JSON array, or NULL; tenant NULL: of all. Prints nothing. */
json_t *cli_campaigns_named(const struct api *a, const char *campaign, const char *tenant);
/* Appends "campaign spring of shop". */
void cli_campaign_say_name(const json_t *answer, struct pr_buf *out);
/* Appends a command that is safe to paste, like "postrider campaign resume spring --tenant shop". */
void cli_campaign_command(const char *verb, const json_t *campaign, struct pr_buf *out);

#endif
