/* names.c - finds a command by its name or an alias. */
#include "deploy/cli/names.h"

#include <string.h>

#include "common/base/alloc.h"

/* A name that has been released stays here when its command is renamed. */
static const struct {
    const char *noun, *verb, *of_noun, *of_verb;
} aliases[] = {
    {"cache", "list", "cache", NULL},        {"dest", "get", "dest", "show"},
    {"msg", "show", "msg", "get"},           {"notes", NULL, "cache", NULL},
    {"notes", "forget", "cache", "forget"},  {"overrides", "list", "overrides", NULL},
    {"reply", "forget", "backoff", "clear"}, {"reply", "heard", "backoff", "list"},
    {"sources", "list", "sources", NULL},
};

size_t cli_n_names(void) { return cli_n_commands + PR_ARRAY_LEN(aliases); }

struct cli_name cli_name_at(size_t i)
{
    if (i < cli_n_commands)
        return (struct cli_name){cli_commands[i].noun, cli_commands[i].verb, &cli_commands[i]};
    i -= cli_n_commands;
    return (struct cli_name){aliases[i].noun, aliases[i].verb,
                             cli_find_command(aliases[i].of_noun, aliases[i].of_verb)};
}

const struct cli_command *cli_find_command(const char *noun, const char *verb)
{
    for (size_t i = 0; i < cli_n_names(); i++) {
        struct cli_name n = cli_name_at(i);
        if (strcmp(n.noun, noun) == 0 && (n.verb == NULL || verb == NULL ? n.verb == verb : strcmp(n.verb, verb) == 0))
            return n.command;
    }
    return NULL;
}

bool cli_takes(const struct cli_command *cmd, size_t option)
{
    for (const enum cli_option *o = cmd->options; o != NULL && *o != CLI_OPTION_NR; o++)
        if (*o == option)
            return true;
    return false;
}
