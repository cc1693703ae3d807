/* service.h - what `init --service` and `--mailings` add to the configuration. Each function continues the section of
 * its name, and leaves the last line open. Thread: main. */
#ifndef PR_DEPLOY_CLI_INIT_SERVICE_H
#define PR_DEPLOY_CLI_INIT_SERVICE_H

#include "deploy/cli/init/answers.h"

void cli_service_listeners(const struct init_answers *a, struct pr_buf *out);
void cli_service_http(const struct init_answers *a, struct pr_buf *out);
void cli_service_dkim(const struct init_answers *a, struct pr_buf *out);
void cli_service_feedback(const struct init_answers *a, struct pr_buf *out);
void cli_service_customers(struct pr_buf *out);
/* Prints where customers and providers reach the service. */
void cli_service_explain(const struct init_answers *a);

#endif
