/* print.h - tenants, sending domains, credentials and webhooks, and changes of them, in the form that -o asks for.
 * Thread: main. Errors: exit codes. */
#ifndef PR_DEPLOY_CLI_CUSTOMERS_PRINT_H
#define PR_DEPLOY_CLI_CUSTOMERS_PRINT_H

#include "deploy/cli/customers/calls.h"

int cli_customers_print(const struct cli *c, enum cust_kind kind, const json_t *list);
/* With its DNS records, its secret if that was made just now, and the objects that it carries. */
int cli_customer_print(const struct cli *c, enum cust_kind kind, const json_t *object);

/* One entry of the changes of a dry run, with its `secret` and `records` if it has them. done: in the past tense. */
void cli_change_text(const json_t *change, bool done, struct pr_buf *out);
/* Leaves out those whose action is keep. */
int cli_changes_print(const struct cli *c, const json_t *changes, bool done);

int cli_webhook_status_print(const struct cli *c, const json_t *status);

#endif
