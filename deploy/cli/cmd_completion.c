/* cmd_completion.c - completion: writes the table of commands as code for a shell. That code asks the schedulers for
 * ids and destinations when the user presses the key, and completes nothing if none answers. */
#include <string.h>

#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/names.h"

/* Names of arguments and values in help, with the shell command that lists their possible values. */
static const struct {
    const char *word, *command;
} sources[] = {
    {"DESTINATION", "postrider dest list --limit 0 -o name --timeout 2s 2>/dev/null"},
    {"ID", "postrider queue list --limit 200 -o name --timeout 2s 2>/dev/null"},
    {"TENANT", "postrider tenant list --limit 1000 -o name --timeout 2s 2>/dev/null"},
    {"SENDING-DOMAIN", "postrider domain list --limit 1000 -o name --timeout 2s 2>/dev/null"},
    {"CREDENTIAL", "postrider credential list --limit 1000 -o name --timeout 2s 2>/dev/null"},
    {"LIST", "postrider list list --limit 1000 -o name --timeout 2s 2>/dev/null"},
    {"TEMPLATE", "postrider template list --limit 1000 -o name --timeout 2s 2>/dev/null"},
    {"WEBHOOK", "postrider webhook list --limit 1000 -o name --timeout 2s 2>/dev/null"},
    {"STATE", "echo ready scheduled inflight held"},
    {"FORM", "echo table wide json jsonl yaml csv name"},
    {"ROLE", "echo scheduler ingress deliverer admin"},
    {"MODE", "echo good throttle greylist bounce full slow strict busy broken-tls gmail outlook yahoo apple blocked"},
    {"PROCESS", "echo ingress deliverer sink node-1 node-2 node-3"},
    {"bash|zsh|fish", "echo bash zsh fish"},
    {"ready|quorum-plus-one", "echo ready leaders quorum-plus-one drained"},
};

/* NULL: complete file names. */
static const char *source_of(const char *name)
{
    for (size_t i = 0; i < PR_ARRAY_LEN(sources); i++)
        if (strstr(name, sources[i].word) == name || (name[0] == '[' && strstr(name, sources[i].word) == name + 1))
            return sources[i].command;
    return NULL;
}

static bool has_option(const struct cli_command *c, unsigned o)
{
    return cli_takes(c, o) || o <= CLI_TIMEOUT_OPT;
}

static bool first_of_noun(size_t i)
{
    for (size_t k = 0; k < i; k++)
        if (strcmp(cli_name_at(k).noun, cli_name_at(i).noun) == 0)
            return false;
    return true;
}

/* ---- bash, and zsh through its bashcompinit ---- */

static void bash_command(struct cli_name n, struct pr_buf *out)
{
    const struct cli_command *c = n.command;
    const char *source = source_of(c->args);
    bool files = strstr(c->args, "FILE") != NULL || strstr(c->args, "DIR") != NULL;
    pr_buf_printf(out, "    '%s%s%s') options='", CLI_NAME_ARG(&n));
    for (unsigned o = 0; o < CLI_OPTION_NR; o++)
        if (has_option(c, o))
            pr_buf_printf(out, "--%s ", cli_options[o].name);
    pr_buf_printf(out, "' source='%s' ;;\n", source != NULL ? source : files ? "files" : "");
}

static void bash(struct pr_buf *out)
{
    pr_buf_str(out, "# postrider completion bash\n_postrider() {\n"
                    "  local word=${COMP_WORDS[COMP_CWORD]} before=${COMP_WORDS[COMP_CWORD-1]} words=() w options='' source='' verbs=''\n"
                    "  for w in \"${COMP_WORDS[@]:1:COMP_CWORD-1}\"; do [[ $w == -* ]] || words+=(\"$w\"); done\n"
                    "  case $before in\n");
    for (unsigned o = 0; o < CLI_OPTION_NR; o++) {
        const struct cli_option_info *i = &cli_options[o];
        const char *source = i->metavar == NULL ? NULL : source_of(i->metavar);
        bool file = i->metavar != NULL && (strcmp(i->metavar, "FILE") == 0 || strcmp(i->metavar, "DIR") == 0);
        if (source == NULL && !file)
            continue;
        pr_buf_printf(out, "    --%s", i->name);
        if (i->letter != 0)
            pr_buf_printf(out, "|-%c", i->letter);
        if (file)
            pr_buf_str(out, ") COMPREPLY=($(compgen -f -- \"$word\")); return ;;\n");
        else
            pr_buf_printf(out, ") COMPREPLY=($(compgen -W \"$(%s)\" -- \"$word\")); return ;;\n", source);
    }
    pr_buf_str(out, "  esac\n  case ${words[0]} in\n");
    for (size_t i = 0; i < cli_n_names(); i++) {
        const char *noun = cli_name_at(i).noun;
        if (!first_of_noun(i))
            continue;
        pr_buf_printf(out, "    %s) verbs='", noun);
        for (size_t k = i; k < cli_n_names(); k++)
            if (strcmp(cli_name_at(k).noun, noun) == 0 && cli_name_at(k).verb != NULL)
                pr_buf_printf(out, "%s ", cli_name_at(k).verb);
        pr_buf_str(out, "' ;;\n");
    }
    pr_buf_str(out, "  esac\n  w=${words[0]}\n"
                    "  [[ -n ${words[1]} && \" $verbs \" == *\" ${words[1]} \"* ]] && w+=\" ${words[1]}\"\n  case $w in\n");
    for (size_t i = 0; i < cli_n_names(); i++)
        bash_command(cli_name_at(i), out);
    pr_buf_str(out, "  esac\n  if (( ${#words[@]} == 0 )); then\n    COMPREPLY=($(compgen -W '");
    for (size_t i = 0; i < cli_n_names(); i++)
        if (first_of_noun(i) && cli_name_at(i).command->group != CLI_UNLISTED)
            pr_buf_printf(out, "%s ", cli_name_at(i).noun);
    pr_buf_str(out, "' -- \"$word\"))\n"
                    "  elif [[ $word == -* ]]; then\n    COMPREPLY=($(compgen -W \"$options\" -- \"$word\"))\n"
                    "  elif [[ -n $verbs ]] && (( ${#words[@]} == 1 )); then\n    COMPREPLY=($(compgen -W \"$verbs\" -- \"$word\"))\n"
                    "  elif [[ $source == files ]]; then\n    COMPREPLY=($(compgen -f -- \"$word\"))\n"
                    "  elif [[ -n $source ]]; then\n    COMPREPLY=($(compgen -W \"$(eval \"$source\")\" -- \"$word\"))\n"
                    "  fi\n}\n");
}

static void make_bash(struct pr_buf *out)
{
    bash(out);
    pr_buf_str(out, "complete -o filenames -F _postrider postrider\n");
}

static void make_zsh(struct pr_buf *out)
{
    pr_buf_str(out, "#compdef postrider\nautoload -U +X bashcompinit && bashcompinit\n");
    bash(out);
    pr_buf_str(out, "complete -F _postrider postrider\n");
}

/* ---- fish ---- */

static void quoted(const char *s, struct pr_buf *out)
{
    pr_buf_char(out, '\'');
    for (; *s != '\0'; s++) {
        if (*s == '\'' || *s == '\\')
            pr_buf_char(out, '\\');
        pr_buf_char(out, *s);
    }
    pr_buf_char(out, '\'');
}

static void fish_option(const struct cli_command *c, size_t option, const char *when, struct pr_buf *out)
{
    const struct cli_option_info *o = &cli_options[option];
    const char *source = o->metavar == NULL ? NULL : source_of(o->metavar);
    pr_buf_printf(out, "complete -c postrider %s -l %s", when, o->name);
    if (o->letter != 0)
        pr_buf_printf(out, " -s %c", o->letter);
    if (source != NULL)
        pr_buf_printf(out, " -x -a '(%s | string split \" \")'", source);
    else if (o->metavar != NULL)
        pr_buf_str(out, " -r");
    pr_buf_str(out, " -d ");
    quoted(cli_option_help(c, option), out);
    pr_buf_char(out, '\n');
}

static void make_fish(struct pr_buf *out)
{
    pr_buf_str(out, "# postrider completion fish\n");
    for (unsigned o = 0; o <= CLI_TIMEOUT_OPT; o++)
        fish_option(NULL, o, "", out);
    for (size_t i = 0; i < cli_n_names(); i++) {
        struct cli_name n = cli_name_at(i);
        const struct cli_command *c = n.command;
        struct pr_buf when = {0};
        const char *source = c->args[0] == '\0' ? NULL : source_of(c->args);
        if (first_of_noun(i) && c->group != CLI_UNLISTED) {
            pr_buf_printf(out, "complete -c postrider -f -n __fish_use_subcommand -a %s -d ", n.noun);
            quoted(n.verb == NULL ? c->summary : "", out);
            pr_buf_char(out, '\n');
        }
        if (n.verb != NULL) {
            pr_buf_printf(out, "complete -c postrider -f -n '__fish_seen_subcommand_from %s; and test (count (commandline -poc)) -eq 2' -a %s -d ",
                          n.noun, n.verb);
            quoted(c->summary, out);
            pr_buf_char(out, '\n');
        }
        pr_buf_printf(&when, "-n '__fish_seen_subcommand_from %s", n.noun);
        if (n.verb != NULL)
            pr_buf_printf(&when, "; and __fish_seen_subcommand_from %s", n.verb);
        pr_buf_char(&when, '\'');
        if (source != NULL)
            pr_buf_printf(out, "complete -c postrider -f %s -a '(%s | string split \" \")'\n", pr_buf_cstr(&when), source);
        for (unsigned o = CLI_TIMEOUT_OPT + 1; o < CLI_OPTION_NR; o++)
            if (has_option(c, o))
                fish_option(c, o, pr_buf_cstr(&when), out);
        pr_buf_fini(&when);
    }
}

int cli_cmd_completion(struct cli *c)
{
    static const struct {
        const char *shell;
        void (*make)(struct pr_buf *out);
    } shells[] = {{"bash", make_bash}, {"zsh", make_zsh}, {"fish", make_fish}};
    for (size_t i = 0; i < PR_ARRAY_LEN(shells); i++)
        if (strcmp(shells[i].shell, c->args[0]) == 0) {
            struct pr_buf out = {0};
            shells[i].make(&out);
            return cli_print(&out);
        }
    return cli_fail(CLI_USAGE, "the shell must be bash, zsh or fish, not \"%s\"", c->args[0]);
}
