/* command_filter.h - ingress.command_filter. A session cannot wait before it parses a command, so the patterns belong
 * to the policy and are matched on the loop. Errors: commands stay as they are. The same file is a table too, and its
 * faults are logged there. */
#ifndef PR_INGRESS_SHELL_COMMAND_FILTER_H
#define PR_INGRESS_SHELL_COMMAND_FILTER_H

#include "common/table/patterns.h"

/* Each returns NULL if there is none. */
const struct pr_conf_table *ing_command_filter_table(const struct pr_config *c);
struct pr_patterns *ing_command_filter_load(const struct pr_config *c);
/* For ing_options.filter_command. */
void ing_command_filter_apply(const void *patterns, struct pr_slice line, struct pr_buf *out);

#endif
