/* main.c - the postrider command, and the other names under which programs call it. */
#include <signal.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/net/tls_thread.h"
#include "common/sys/rights.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/screen.h"
#include "deploy/cli/client/known_names.h"
#include "deploy/cli/commands/status_problems.h"
#include "deploy/cli/names.h"
#include "deploy/cli/sendmail/sendmail.h"

static int sendmail_main(int argc, char **argv)
{
    int code = cli_sendmail_main(argc, argv);
    if (code != SENDMAIL_WANTS_HELP)
        return code;
    struct pr_buf b = {0};
    (void)cli_help("sendmail", NULL, &b);
    return cli_print(&b) == CLI_OK ? 0 : EX_IOERR;
}

/* A command that is called by its own name and parses its own arguments. */
struct sendmail_name {
    const char *name;
    int (*run)(int argc, char **argv);
};

static const struct sendmail_name names[] = {
    {"postconf", cli_postconf_main},
    {"postmap", cli_postmap_main},     {"postalias", cli_postalias_main}, {"postcat", cli_postcat_main},
    {"qshape", cli_qshape_main},       {"postfix", cli_postfix_main},
    {"sendmail", sendmail_main},       {"mailq", cli_mailq_main},         {"newaliases", cli_newaliases_main},
    {"postqueue", cli_postqueue_main}, {"postsuper", cli_postsuper_main},
};

static const struct sendmail_name *find_name(const char *program)
{
    const char *slash = strrchr(program, '/');
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++)
        if (strcmp(slash == NULL ? program : slash + 1, names[i].name) == 0)
            return &names[i];
    return NULL;
}

/* Runs sendmail, mailq ... when called by the name of a link, or as `postrider sendmail`. They parse their own options. */
static int run_family(int argc, char **argv)
{
    const struct sendmail_name *by_link = argc > 0 ? find_name(argv[0]) : NULL;
    if (by_link != NULL)
        return by_link->run(argc, argv);
    const struct sendmail_name *by_word = argc > 1 ? find_name(argv[1]) : NULL;
    if (by_word == NULL || (argc > 2 && strcmp(argv[2], "--help") == 0))
        return -1;
    return by_word->run(argc - 1, argv + 1);
}

/* To a monitoring system, the exit code of a usage error means CRITICAL. */
static bool is_plugin(int argc, char **argv)
{
    return pr_name_listed(PR_SLICE_LIT("status"), argv, (size_t)argc) &&
           pr_name_listed(PR_SLICE_LIT("--check"), argv, (size_t)argc);
}

int main(int argc, char **argv)
{
    pr_tls_threads_may_outlast_main();
    (void)signal(SIGPIPE, SIG_IGN);
    int family = run_family(argc, argv);
    if (family >= 0)
        return family;
    struct cli c = {0};
    const bool plugin = is_plugin(argc, argv); /* parsing reorders argv */
    int code = cli_parse(&c, argc, argv);
    if (code == CLI_USAGE && plugin)
        return cli_status_check_misused();
    if (code >= 0)
        return code;
    /* The services give their rights to `config check` too. */
    if (c.command->run != cli_cmd_run && !pr_rights_end_supervising())
        return CLI_FAILED;
    return cli_has(&c, CLI_WATCH) ? cli_watch(&c) : cli_check_searched_names(&c, cli_run(&c));
}
