/* cmd_postfix.c - postfix check, reload, flush and status. As with Postfix, the exit code is 0 or 1. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/cli.h"
#include "deploy/cli/base/net.h"
#include "deploy/cli/names.h"
#include "deploy/cli/sendmail/sendmail.h"

enum { PROBE_MS = 5000 };
static const char program[] = "postfix";

/* Postfix writes only to standard error. */
static int run_config(const char *verb, const char *file)
{
    struct cli c = {.command = cli_find_command("config", verb), .values = {[CLI_CONFIG] = file}};
    return dup2(STDERR_FILENO, STDOUT_FILENO) < 0 || cli_run(&c) != CLI_OK;
}

/* A machine of a cluster may run any one of the daemons. */
static int status(const char *file)
{
    struct pr_config *config = NULL;
    const char *why = "";
    bool running = false;
    if (cli_sendmail_config(file, &config) != 0)
        return 1;
    const struct pr_hostport *daemons[] = {&config->admin.scheduler, &config->admin.ingress, &config->admin.deliverer};
    for (size_t i = 0; i < PR_ARRAY_LEN(daemons) && !running; i++)
        running = cli_probe(daemons[i], PROBE_MS, &why) == PR_OK;
    pr_config_unref(config);
    return cli_sendmail_fail(program, !running, "the Postrider mail system is %srunning", running ? "" : "not ");
}

int cli_postfix_main(int argc, char **argv)
{
    const char *file = NULL;
    int o;
    while ((o = getopt(argc, argv, "c:Dv")) != -1 && o != '?')
        if (o == 'c')
            file = cli_sendmail_config_option(optarg);
    const char *verb = o == -1 && optind + 1 == argc ? argv[optind] : "";
    if (strcmp(verb, "check") == 0)
        return run_config("check", file);
    if (strcmp(verb, "reload") == 0)
        return run_config("apply", file);
    if (strcmp(verb, "flush") == 0)
        return cli_postqueue_flush(file, NULL, NULL) != 0;
    if (strcmp(verb, "status") == 0)
        return status(file);
    if (strcmp(verb, "start") == 0 || strcmp(verb, "stop") == 0)
        return cli_sendmail_fail(program, 1, "this command is part of Postrider: use systemctl %s postrider", verb);
    return cli_sendmail_fail(program, 1, "usage: postfix [-c file] check | reload | flush | status");
}
