/* cmd_run.c - run: runs the daemons of one machine under one supervisor. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/rights.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/daemons.h"

static int supervise(const struct pr_config *config, const char *file, const struct cli_node_user *user)
{
    struct supervisor_options o = {.uid = user->uid, .gid = user->gid, .user = user->name, .log_fd = -1,
                                   .json = strcmp(config->log.format, "json") == 0,
                                   .separate_users = config->separate_users && !config->one_process};
    struct supervisor *s = NULL;
    if (!o.separate_users && !pr_rights_end_supervising())
        return cli_fail(CLI_FAILED, "cannot give up the right to change the user");
    if (cli_supervisor_new(&o, &s) != PR_OK)
        return cli_fail(CLI_FAILED, "cannot take over signals");
    int code = cli_node_add_maildrop(s, config, file);
    if (code == CLI_OK)
        code = cli_node_add_daemons(s, config, file);
    while (code == CLI_OK && !cli_supervisor_stopped(s))
        cli_supervisor_step(s, 60000);
    cli_supervisor_free(s);
    return code;
}

static int run_locked(const struct pr_config *config, const char *file, const struct cli_node_user *user)
{
    int code = cli_node_prepare(config, file, user);
    if (code != CLI_OK)
        return code;
    int lock = cli_node_lock(config);
    if (lock < 0)
        return -lock;
    code = supervise(config, file, user);
    (void)close(lock);
    return code;
}

int cli_cmd_run(struct cli *c)
{
    struct pr_buf scratch = {0};
    struct pr_config *config = NULL;
    struct cli_node_user user;
    const char *given = cli_config_path(c, false, &scratch);
    /* Use an absolute path, because the children may run in another folder. */
    char *file = given == NULL ? NULL : realpath(given, NULL);
    int code = cli_load_config(c, false, &config);
    if (code == CLI_OK)
        code = cli_node_user(c->values[CLI_USER], &user);
    if (code == CLI_OK) {
        code = run_locked(config, file, &user);
        cli_node_user_fini(&user);
    }
    pr_config_unref(config);
    pr_free(file);
    pr_buf_fini(&scratch);
    return code;
}
