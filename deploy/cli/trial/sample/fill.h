/* fill.h - puts the story of story.h into a running sandbox: its figures, and some real messages. Thread: main. */
#ifndef PR_DEPLOY_CLI_TRIAL_SAMPLE_FILL_H
#define PR_DEPLOY_CLI_TRIAL_SAMPLE_FILL_H

#include "common/base/buf.h"
#include "common/conf/config.h"

/* Appends the YAML that the story needs. `out` must end within the section `statistics`. */
void cli_sample_settings(struct pr_buf *out);
/* Appends entries for `routes`. Without them the sink would count as a relay, whose refusals are no provider's. */
void cli_sample_routes(unsigned sink_port, struct pr_buf *out);

/* idle is called between requests; false: give up. CLI_OK, or an exit code after printing why. */
int cli_sample_fill(const struct pr_config *config, bool (*idle)(void *data, uint64_t ms), void *data);

#endif
