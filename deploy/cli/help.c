/* help.c - help at every level, from the table of commands. */
#include <stdio.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/wire/version.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/names.h"

enum { NAME_WIDTH = 26 };

static const struct {
    size_t option;
    const char *commands, *help;
} own_help[] = {
#include "deploy/cli/option_help.inc"
};

static bool is_among(const struct cli_command *cmd, const char *commands)
{
    for (struct pr_slice rest = pr_slice_str(commands); rest.len > 0;) {
        struct pr_slice verb, noun = pr_slice_cut(pr_slice_cut(rest, ',', &rest), ' ', &verb);
        bool verb_fits = verb.len == 0 || (cmd->verb != NULL && pr_slice_eq_str(verb, cmd->verb));
        if (verb_fits && pr_slice_eq_str(noun, cmd->noun))
            return true;
    }
    return false;
}

const char *cli_option_help(const struct cli_command *cmd, size_t option)
{
    for (size_t i = 0; cmd != NULL && i < PR_ARRAY_LEN(own_help); i++)
        if (own_help[i].option == option && is_among(cmd, own_help[i].commands))
            return own_help[i].help;
    return cli_options[option].help;
}

bool cli_has_own_help(const struct cli_command *cmd, size_t option)
{
    return cli_takes(cmd, option) && cli_option_help(cmd, option) != cli_options[option].help;
}

/* Empties `name`. One that is too long gets a line of its own. */
static void two_columns(struct pr_buf *name, const char *text, struct pr_buf *out)
{
    if (name->len > NAME_WIDTH) {
        pr_buf_printf(out, "  %s\n", pr_buf_cstr(name));
        pr_buf_clear(name);
    }
    pr_buf_printf(out, "  %-*s  %s\n", NAME_WIDTH, pr_buf_cstr(name), text);
    pr_buf_fini(name);
}

static void summary_line(size_t i, struct pr_buf *out)
{
    struct cli_name n = cli_name_at(i);
    struct pr_buf name = {0}, text = {0};
    pr_buf_printf(&name, "%s%s%s", CLI_NAME_ARG(&n));
    if (i >= cli_n_commands)
        pr_buf_printf(&text, "same as %s%s%s", CLI_NAME_ARG(n.command));
    else if (n.command->args[0] != '\0')
        pr_buf_printf(&name, " %s", n.command->args);
    two_columns(&name, text.len > 0 ? pr_buf_cstr(&text) : n.command->summary, out);
    pr_buf_fini(&text);
}

void cli_option_name(const struct cli_option_info *o, struct pr_buf *out)
{
    if (o->letter != 0)
        pr_buf_printf(out, "-%c, ", o->letter);
    pr_buf_printf(out, "--%s%s%s", o->name, o->metavar == NULL ? "" : " ", o->metavar == NULL ? "" : o->metavar);
}

static void option_line(const struct cli_command *cmd, size_t option, struct pr_buf *out)
{
    struct pr_buf name = {0};
    cli_option_name(&cli_options[option], &name);
    two_columns(&name, cli_option_help(cmd, option), out);
}

void cli_help_aliases(const struct cli_command *cmd, struct pr_buf *out)
{
    for (size_t i = cli_n_commands; i < cli_n_names(); i++) {
        struct cli_name n = cli_name_at(i);
        if (n.command == cmd)
            pr_buf_printf(out, "Alias: `%s%s%s`.\n", CLI_NAME_ARG(&n));
    }
}

const char cli_exit_codes[] = "0 ok, 1 failed, 2 usage, 3 nothing matched, 4 refused, 5 unavailable (try again),\n"
                              "6 authentication, 7 partly done, 124 timeout";

static void command_help(const struct cli_command *cmd, struct pr_buf *out)
{
    pr_buf_printf(out, "usage: postrider %s%s%s [options]%s%s\n", CLI_NAME_ARG(cmd), cmd->args[0] == '\0' ? "" : " ", cmd->args);
    pr_buf_printf(out, "\n%s\n%s", cmd->summary, cmd->details == NULL ? "" : cmd->details);
    cli_help_aliases(cmd, out);
    pr_buf_str(out, "\noptions:\n");
    for (unsigned i = 0; i < CLI_OPTION_NR; i++)
        if (cli_takes(cmd, i))
            option_line(cmd, i, out);
    for (unsigned i = CLI_HELP; i <= CLI_TIMEOUT_OPT; i++)
        option_line(cmd, i, out);
}

static bool noun_help(const char *noun, struct pr_buf *out)
{
    bool any = false;
    for (size_t i = 0; i < cli_n_names(); i++) {
        if (strcmp(cli_name_at(i).noun, noun) != 0)
            continue;
        if (!any)
            pr_buf_printf(out, "usage: postrider %s VERB [options]\n\n", noun);
        any = true;
        summary_line(i, out);
    }
    if (any)
        pr_buf_printf(out, "\nRun postrider %s VERB --help for details.\n", noun);
    return any;
}

static void overview(struct pr_buf *out)
{
    pr_buf_str(out, "usage: postrider COMMAND [options]\n");
    for (enum cli_group g = 0; g < CLI_UNLISTED; g++) {
        pr_buf_printf(out, "\n%s:\n", cli_group_titles[g]);
        for (size_t i = 0; i < cli_n_commands; i++)
            if (cli_commands[i].group == g)
                summary_line(i, out);
    }
    pr_buf_str(out, "\nAliases:\n");
    for (size_t i = cli_n_commands; i < cli_n_names(); i++)
        if (cli_name_at(i).command->group != CLI_UNLISTED)
            summary_line(i, out);
    pr_buf_str(out, "\nOptions of all commands:\n");
    for (unsigned i = CLI_HELP; i <= CLI_TIMEOUT_OPT; i++)
        option_line(NULL, i, out);
    pr_buf_printf(out, "\nExit codes: %s\n", cli_exit_codes);
}

void cli_help_common(struct pr_buf *out)
{
    static const char *const common[][2] = {
        {"dev", NULL},     {"init", NULL},     {"run", NULL},       {"config", "check"}, {"config", "apply"},
        {"send", "test"},  {"status", NULL},   {"top", NULL},       {"doctor", NULL},    {"stats", NULL},
        {"queue", "list"}, {"queue", "flush"}, {"msg", "find"},     {"msg", "trace"},    {"msg", "delete"},
        {"dest", "list"},  {"dest", "show"},   {"suppress", "add"}, {"tenant", "add"},   {"cluster", "status"},
    };
    pr_buf_str(out, "usage: postrider COMMAND [options]\n\nCommon commands:\n");
    for (size_t i = 0; i < PR_ARRAY_LEN(common); i++)
        summary_line((size_t)(cli_find_command(common[i][0], common[i][1]) - cli_commands), out);
    pr_buf_str(out, "\nRun `postrider help --all` to list all commands, and `postrider help COMMAND` for details.\n");
}

bool cli_help(const char *noun, const char *verb, struct pr_buf *out)
{
    const struct cli_command *cmd = noun == NULL ? NULL : cli_find_command(noun, verb);
    if (noun == NULL)
        overview(out);
    else if (cmd != NULL)
        command_help(cmd, out);
    else
        return verb == NULL && noun_help(noun, out);
    return true;
}

int cli_cmd_help(struct cli *c)
{
    struct pr_buf b = {0};
    const char *noun = c->n_args > 0 ? c->args[0] : NULL, *verb = c->n_args > 1 ? c->args[1] : NULL;
    if (noun == NULL && !cli_has(c, CLI_ALL))
        cli_help_common(&b);
    else if (!cli_help(noun, verb, &b))
        return cli_fail(CLI_USAGE, "no command \"%s%s%s\"", noun, verb == NULL ? "" : " ", verb == NULL ? "" : verb);
    return cli_print(&b);
}

int cli_cmd_version(struct cli *c)
{
    struct pr_buf b = {0};
    if (c->output == CLI_JSON || c->output == CLI_JSONL)
        pr_json_spaced(&b,
                       J_OBJECT(NULL, J_STR("version", POSTRIDER_VERSION), J_STR("commit", POSTRIDER_COMMIT), J_UINT("protocol", WIRE_VERSION),
                                J_UINT("feature_level", WIRE_FEATURE_LEVEL)),
                       J_END_LINE);
    else
        pr_buf_printf(&b, "%s%s\n", c->output == CLI_NAME ? "" : "postrider ", POSTRIDER_VERSION);
    return cli_print(&b);
}
