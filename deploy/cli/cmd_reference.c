/* cmd_reference.c - `postrider help reference`: the manual's page of commands, from their table. */
#include <string.h>

#include "deploy/cli/base/commands.h"
#include "deploy/cli/names.h"

/* A list of so many options is not repeated for the next verbs of a noun. */
enum { LONG_LIST = 8 };

static bool is_local(unsigned option)
{
    size_t takers = 0;
    for (size_t i = 0; i < cli_n_commands; i++)
        takers += cli_takes(&cli_commands[i], option);
    return takers == 1;
}

/* The command before it in the table, if that has the same noun. */
static const struct cli_command *earlier_verb(const struct cli_command *cmd)
{
    return cmd > cli_commands && strcmp(cmd[-1].noun, cmd->noun) == 0 ? cmd - 1 : NULL;
}

static bool is_explained_here(const struct cli_command *cmd, unsigned option)
{
    if (!cli_takes(cmd, option))
        return false;
    const struct cli_command *before = earlier_verb(cmd);
    while (before != NULL && !cli_takes(before, option))
        before = earlier_verb(before);
    return is_local(option) || cli_option_help(cmd, option) != cli_option_help(before, option);
}

static const char *fields_of(const struct cli_command *cmd)
{
    return cmd->details == NULL ? NULL : strstr(cmd->details, "The fields are ");
}

/* Indented lines become a code block. */
static void details(const struct cli_command *cmd, struct pr_buf *out)
{
    const struct cli_command *before = earlier_verb(cmd);
    while (before != NULL && fields_of(before) == NULL)
        before = earlier_verb(before);
    const char *fields = fields_of(cmd), *known = before == NULL ? NULL : fields_of(before);
    bool repeats = fields != NULL && known != NULL && strcmp(fields, known) == 0, in_block = false;
    struct pr_slice rest = pr_slice_str(cmd->details == NULL ? "" : cmd->details);
    if (repeats)
        rest.len -= strlen(fields);
    while (rest.len > 0) {
        struct pr_slice line = pr_slice_cut(rest, '\n', &rest);
        bool indented = line.len > 0 && line.ptr[0] == ' ';
        if (indented != in_block)
            pr_buf_str(out, indented ? "\n```\n" : "```\n\n");
        pr_buf_printf(out, "%.*s\n", PR_SLICE_ARG(line));
        in_block = indented;
    }
    if (repeats)
        pr_buf_printf(out, "The fields are those of `%s%s%s`.\n", CLI_NAME_ARG(before));
}

static bool has_long_list_of(const struct cli_command *cmd, const struct cli_command *other)
{
    size_t listed = 0;
    for (unsigned i = 0; i < CLI_OPTION_NR; i++) {
        if (is_explained_here(cmd, i))
            continue;
        if (cli_takes(cmd, i) != cli_takes(other, i))
            return false;
        listed += cli_takes(cmd, i);
    }
    return listed >= LONG_LIST && strcmp(cmd->args, other->args) == 0;
}

static void arguments(const struct cli_command *cmd, struct pr_buf *out)
{
    const struct cli_command *first = cmd;
    for (const struct cli_command *v = earlier_verb(cmd); v != NULL; v = earlier_verb(v))
        first = has_long_list_of(cmd, v) ? v : first;
    struct pr_buf list = {0};
    if (first != cmd)
        pr_buf_printf(&list, "the same as `%s%s%s`", CLI_NAME_ARG(first));
    else if (cmd->args[0] != '\0')
        pr_buf_printf(&list, "`%s`", cmd->args);
    for (unsigned i = 0; first == cmd && i < CLI_OPTION_NR; i++)
        if (cli_takes(cmd, i) && i != CLI_NO_HEADERS && !is_explained_here(cmd, i))
            pr_buf_printf(&list, "%s`--%s`", list.len > 0 ? ", " : "", cli_options[i].name);
    if (list.len > 0)
        pr_buf_printf(out, "\nTakes %s.\n", pr_buf_cstr(&list));
    pr_buf_fini(&list);
}

static void entry(const struct cli_command *cmd, struct pr_buf *out)
{
    pr_buf_printf(out, "\n### %s%s%s\n\n", CLI_NAME_ARG(cmd));
    pr_buf_printf(out, "%c%s.\n", cmd->summary[0] - 'a' + 'A', cmd->summary + 1);
    details(cmd, out);
    cli_help_aliases(cmd, out);
    arguments(cmd, out);
    for (unsigned i = 0; i < CLI_OPTION_NR; i++)
        if (is_explained_here(cmd, i)) {
            pr_buf_str(out, "\n`");
            cli_option_name(&cli_options[i], out);
            pr_buf_printf(out, "`: %s.\n", cli_option_help(cmd, i));
        }
}

static void shared_options(struct pr_buf *out)
{
    pr_buf_str(out,
               "\n## Options\n\nAn entry that gives another meaning also does so for the later verbs of its noun.\n\n"
               "| option | meaning |\n|---|---|\n");
    for (unsigned i = 0; i < CLI_OPTION_NR; i++)
        if (!is_local(i)) {
            pr_buf_str(out, "| `");
            cli_option_name(&cli_options[i], out);
            pr_buf_printf(out, "` | %s |\n", cli_options[i].help);
        }
}

int cli_cmd_help_reference(struct cli *c)
{
    (void)c;
    struct pr_buf b = {0};
    pr_buf_printf(&b,
                  "# Command reference\n\n<!-- Generated from deploy/cli/commands.c by docs/tools/generate.sh. -->\n\n"
                  "Data goes to standard output, messages to standard error. [Options](#options) may appear anywhere "
                  "on the line.\n"
                  "Every command takes `--help`, `--config`, `--output` and `--timeout`, and most that print a table "
                  "`--no-headers`.\n\n"
                  "Exit codes, unless a command says otherwise: %s.\n",
                  cli_exit_codes);
    for (enum cli_group g = 0; g < CLI_UNLISTED; g++) {
        pr_buf_printf(&b, "\n## %s\n", cli_group_titles[g]);
        for (size_t i = 0; i < cli_n_commands; i++)
            if (cli_commands[i].group == g)
                entry(&cli_commands[i], &b);
    }
    shared_options(&b);
    return cli_print(&b);
}
