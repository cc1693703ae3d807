/* hours.h - the sending hours of a campaign: `campaign hours`, and --hours of `campaign send`.
 *
 * Hours are the JSON object that the admin API has for them; NULL: there are none. Thread: main. Errors: exit codes,
 * after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_HOURS_H
#define PR_DEPLOY_CLI_COMMANDS_CAMPAIGN_HOURS_H

#include "deploy/cli/client/api.h"

int cli_cmd_campaign_hours(struct cli *c);

/* Checks the options of `campaign send`, and makes --time-zone the local one. */
int cli_hours_read_options(const struct cli *c);
/* The hours that the campaign will have, as a new reference. Changes nothing. */
int cli_hours_plan(const struct cli *c, struct api *a, json_t **ret);
/* Returns when --hours, if it is given, holds in the whole cluster. */
int cli_hours_store(const struct cli *c, struct api *a);
/* Appends "08:00-20:00 Europe/Berlin". */
void cli_hours_say(const json_t *hours, struct pr_buf *out);
/* Appends the line of a summary, if there are hours. */
void cli_hours_print(const json_t *hours, struct pr_buf *out);

#endif
