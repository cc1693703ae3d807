/* names.c - finds a command by its name or an alias. */
#include "deploy/cli/names.h"

#include <string.h>

#include "common/base/alloc.h"

/* Released names of renamed commands, and list, show, add and delete for nouns whose own verbs differ. */
static const struct {
    const char *noun, *verb, *of_noun, *of_verb;
} aliases[] = {
    {"audit", "list", "audit", NULL},
    {"backoff", "delete", "backoff", "clear"},
    {"backoff", "show", "backoff", "list"},
    {"cache", "delete", "cache", "forget"},
    {"cache", "list", "cache", NULL},
    {"cache", "show", "cache", NULL},
    {"cluster", "show", "cluster", "status"},
    {"consumers", "list", "consumers", NULL},
    {"dest", "get", "dest", "show"},
    {"dkim", "add", "dkim", "new"},
    {"dkim", "list", "dkim", "dns"},
    {"dkim", "show", "dkim", "dns"},
    {"join-token", "add", "join-token", "create"},
    {"join-token", "delete", "join-token", "revoke"},
    {"keys", "add", "keys", "allow"},
    {"keys", "delete", "keys", "deny"},
    {"member", "delete", "member", "remove"},
    {"member", "list", "cluster", "status"},
    {"msg", "list", "queue", "list"},
    {"msg", "show", "msg", "get"},
    {"notes", NULL, "cache", NULL},
    {"notes", "forget", "cache", "forget"},
    {"overrides", "list", "overrides", NULL},
    {"passwd", "add", "passwd", "set"},
    {"queue", "delete", "msg", "delete"},
    {"app", "list", "tenant", "list"},
    {"queue", "show", "msg", "get"},
    {"rates", "delete", "rates", "reset"},
    {"rates", "list", "rates", NULL},
    {"relay", "delete", "relay", "remove"},
    {"reply", "forget", "backoff", "clear"},
    {"reply", "heard", "backoff", "list"},
    {"secrets", "delete", "secrets", "remove"},
    {"secrets", "list", "secrets", "status"},
    {"shard", "list", "cluster", "status"},
    {"sink", "show", "sink", "cat"},
    {"sources", "list", "sources", NULL},
    {"stats", "show", "stats", NULL},
    {"suppress", "delete", "suppress", "rm"},
    {"suspensions", "list", "suspensions", NULL},
    {"token", "add", "token", "new"},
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
