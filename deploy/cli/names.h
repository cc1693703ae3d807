/* names.h - the table of commands, their aliases, and what follows from them: parsing and help. Thread: main. */
#ifndef PR_DEPLOY_CLI_NAMES_H
#define PR_DEPLOY_CLI_NAMES_H

#include "deploy/cli/base/cli.h"

extern const char *const cli_group_titles[CLI_UNLISTED];
extern const struct cli_command cli_commands[];
extern const size_t cli_n_commands;

/* The names that can be typed: first those of cli_commands, then the aliases. */
struct cli_name {
    const char *noun, *verb;
    const struct cli_command *command;
};
size_t cli_n_names(void);
struct cli_name cli_name_at(size_t i);
/* By name or alias; NULL: there is none. */
const struct cli_command *cli_find_command(const char *noun, const char *verb);
/* The arguments for "%s%s%s" that print the name of a cli_command or cli_name. */
#define CLI_NAME_ARG(n) (n)->noun, (n)->verb == NULL ? "" : " ", (n)->verb == NULL ? "" : (n)->verb
/* Whether the command's row lists the option. */
bool cli_takes(const struct cli_command *cmd, size_t option);

/* Parses the arguments. Returns -1 to continue with c->command, otherwise the exit code. */
int cli_parse(struct cli *c, int argc, char **argv);

/* Appends the help for a noun, a command (verb not NULL), or everything (noun NULL). False: no such command. */
bool cli_help(const char *noun, const char *verb, struct pr_buf *out);
/* Appends the commands that most people need. */
void cli_help_common(struct pr_buf *out);
/* What the option means for this command, or with NULL in general. */
const char *cli_option_help(const struct cli_command *cmd, size_t option);
/* Whether the command takes the option, with another meaning than the general one. */
bool cli_has_own_help(const struct cli_command *cmd, size_t option);
/* Appends a line for each alias of the command. */
void cli_help_aliases(const struct cli_command *cmd, struct pr_buf *out);
/* Appends "-c, --config FILE". */
void cli_option_name(const struct cli_option_info *o, struct pr_buf *out);

extern const char cli_exit_codes[];

#endif
