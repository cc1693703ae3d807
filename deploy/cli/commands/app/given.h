/* given.h - compares the options of app add with a configuration that exists: each must take effect, be true already,
 * or be refused. Nothing is changed here.
 *
 * Thread: main. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_COMMANDS_APP_GIVEN_H
#define PR_DEPLOY_CLI_COMMANDS_APP_GIVEN_H

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "deploy/cli/base/cli.h"

/* Refuses an option that shapes only a new configuration, unless this one agrees with it. */
int cli_app_check_options(const struct cli *c, const struct pr_config *config);

/* The HTTP API as it will be. */
struct app_http {
    struct pr_hostport address;
    bool has_tls;
    bool changes, new_certificate; /* the certificate comes from --tls-cert and --tls-key */
};
/* needed: the application sends by HTTP. The address borrows from the configuration or the arena. */
int cli_app_plan_http(const struct cli *c, const struct pr_config *config, bool needed, struct pr_arena *arena,
                      struct app_http *ret);

#endif
