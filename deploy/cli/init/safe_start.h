/* safe_start.h - the settings for a first campaign that need a domain or a key, and their secrets. `init` and
 * `dev` both start from them. Thread: main. */
#ifndef PR_DEPLOY_CLI_INIT_SAFE_START_H
#define PR_DEPLOY_CLI_INIT_SAFE_START_H

#include "common/mailauth/dkim/key.h"
#include "deploy/cli/base/daemons.h"
#include "deploy/cli/init/answers.h"

#define SAFE_START_RETURN_PATH "bounces"

struct safe_start {
    const char *domain, *selector;
    const char *dir; /* of the secrets; absolute */
    enum dkim_algorithm algorithm;
    bool sandbox;
    bool relayed, logs_in;           /* all mail leaves through a relay; with a password */
    bool service;                    /* it has customers */
    const struct init_answers *bulk; /* of a service, or for the operator's own mailings; otherwise NULL */
};

enum safe_start_file {
    SAFE_START_PASSWORD, /* first, so that nothing is written if it is missing */
    SAFE_START_KEY,
    SAFE_START_SECRET,
    SAFE_START_TOKEN, /* of the admin API */
    SAFE_START_HTTP_TOKENS,
    SAFE_START_FILE_NR
};
void cli_safe_start_path(const struct safe_start *s, enum safe_start_file file, struct pr_buf *out);
/* The same behind a prefix, as a YAML string. */
void cli_safe_start_quote(const struct safe_start *s, const char *prefix, enum safe_start_file file,
                          struct pr_buf *out);

/* Makes the files that are missing, and keeps the others. CLI_OK, or an exit code after printing why. */
int cli_safe_start_secrets(const struct safe_start *s, const struct cli_node_user *user);
/* Appends YAML, with comments. */
void cli_safe_start_settings(const struct safe_start *s, struct pr_buf *out);

#endif
