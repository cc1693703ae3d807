/* options.c - parses the command line: the first words select the command, options may stand anywhere, `--` ends them. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/scan.h"
#include "common/base/suggest.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"
#include "deploy/cli/names.h"

/* Two options may share a letter: it means the one of the command that the words so far name, or else the last. */
static size_t find_option(const struct cli *c, struct pr_slice name, char letter)
{
    const struct cli_command *cmd = c->n_args == 0 ? NULL : cli_find_command(c->args[0], c->n_args > 1 ? c->args[1] : NULL);
    size_t found = CLI_OPTION_NR;
    for (size_t i = 0; i < CLI_OPTION_NR; i++) {
        if (letter != 0 ? cli_options[i].letter != letter : !pr_slice_eq_str(name, cli_options[i].name))
            continue;
        if (cmd != NULL && cli_takes(cmd, i))
            return i;
        found = i;
    }
    return found;
}

static int unknown_option(const char *arg, struct pr_slice name)
{
    struct pr_suggest s;
    pr_suggest_init(&s, name);
    for (size_t i = 0; i < CLI_OPTION_NR; i++)
        pr_suggest_try(&s, cli_options[i].name);
    if (s.best != NULL)
        return cli_fail(CLI_USAGE, "unknown option %s: did you mean --%s?", arg, s.best);
    return cli_fail(CLI_USAGE, "unknown option %s (see postrider help)", arg);
}

/* Handles the option at argv[*i], and its value. Returns -1 to continue. */
static int take_option(struct cli *c, int argc, char **argv, int *i)
{
    const char *arg = argv[*i], *value = NULL;
    struct pr_slice name = pr_slice_str(arg + (arg[1] == '-' ? 2 : 1));
    size_t which;
    if (arg[1] == '-') {
        size_t eq = pr_slice_find(name, '=');
        if (eq != SIZE_MAX)
            value = name.ptr + eq + 1;
        name = pr_slice_head(name, eq);
        which = find_option(c, name, 0);
    } else {
        which = find_option(c, name, arg[1]);
        if (arg[2] != '\0')
            value = arg + 2;
    }
    if (which == CLI_OPTION_NR)
        return unknown_option(arg, name);
    const struct cli_option_info *o = &cli_options[which];
    if (o->metavar == NULL && value != NULL)
        return cli_fail(CLI_USAGE, "--%s takes no value", o->name);
    if (o->metavar != NULL && value == NULL) {
        if (*i + 1 >= argc)
            return cli_fail(CLI_USAGE, "--%s needs a value: --%s %s", o->name, o->name, o->metavar);
        value = argv[++*i];
    }
    if (which == CLI_SEND_IF || which == CLI_IGNORE_COLUMN || which == CLI_READ_AS || which == CLI_ATTACH) {
        if (c->n_repeats == CLI_REPEATS_MAX)
            return cli_fail(CLI_USAGE, "at most %d options can name columns or attachments", CLI_REPEATS_MAX);
        c->repeats[c->n_repeats].option = (enum cli_option)which;
        c->repeats[c->n_repeats++].value = value;
    } else if (c->values[which] != NULL) {
        return cli_fail(CLI_USAGE, "--%s is given twice", o->name);
    }
    c->values[which] = value == NULL ? "" : value;
    return -1;
}

static int no_command(const char *noun, const char *verb)
{
    struct pr_suggest s;
    pr_suggest_init(&s, pr_slice_str(verb != NULL ? verb : noun));
    for (size_t i = 0; i < cli_n_names(); i++) {
        struct cli_name n = cli_name_at(i);
        if (verb == NULL || strcmp(n.noun, noun) == 0)
            pr_suggest_try(&s, verb == NULL || n.verb == NULL ? n.noun : n.verb);
    }
    const char *blank = verb == NULL ? "" : " ", *word = verb == NULL ? "" : verb;
    if (s.best != NULL)
        return cli_fail(CLI_USAGE, "no command \"%s%s%s\": did you mean %s?", noun, blank, word, s.best);
    return cli_fail(CLI_USAGE, "no command \"%s%s%s\" (see postrider help --all)", noun, blank, word);
}

static bool is_noun(const char *word)
{
    for (size_t i = 0; i < cli_n_names(); i++)
        if (strcmp(cli_name_at(i).noun, word) == 0)
            return true;
    return false;
}

static int show_help(const char *noun, const char *verb, bool asked)
{
    struct pr_buf b = {0};
    if (noun == NULL && !asked)
        cli_help_common(&b);
    else if (!cli_help(noun, verb, &b))
        return no_command(noun, verb);
    int code = CLI_USAGE;
    if (asked)
        code = cli_print(&b);
    else
        (void)cli_fail(CLI_USAGE, "%s\n%s", noun == NULL ? "which command?" : "which verb?", pr_buf_cstr(&b));
    pr_buf_fini(&b);
    return code;
}

/* Sets c->command from the first words. Returns -1 to continue. */
static int choose_command(struct cli *c)
{
    bool help = cli_has(c, CLI_HELP);
    if (c->n_args == 0)
        return show_help(NULL, NULL, help);
    const char *noun = c->args[0], *verb = c->n_args > 1 ? c->args[1] : NULL;
    if (!is_noun(noun))
        return no_command(noun, NULL);
    unsigned words = verb != NULL && cli_find_command(noun, verb) != NULL ? 2 : 1;
    c->command = cli_find_command(noun, words == 2 ? verb : NULL);
    if (c->command == NULL)
        return verb == NULL ? show_help(noun, NULL, help) : no_command(noun, verb);
    c->args += words;
    c->n_args -= words;
    return help ? show_help(c->command->noun, c->command->verb, true) : -1;
}

static int check_options(struct cli *c)
{
    for (unsigned i = 0; i < CLI_OPTION_NR; i++)
        if (c->values[i] != NULL && i > CLI_TIMEOUT_OPT && !cli_takes(c->command, i))
            return cli_fail(CLI_USAGE, "%s%s%s has no option --%s", CLI_NAME_ARG(c->command), cli_options[i].name);
    if (c->n_args < c->command->min_args)
        return cli_fail(CLI_USAGE, "usage: postrider %s%s%s %s", CLI_NAME_ARG(c->command), c->command->args);
    if (c->n_args > c->command->max_args)
        return cli_fail(CLI_USAGE, "unexpected argument \"%s\"", c->args[c->command->max_args]);
    return -1;
}

static bool prints_list(const struct cli *c)
{
    bool has_table = cli_takes(c->command, CLI_NO_HEADERS) && !cli_takes(c->command, CLI_DRY_RUN);
    bool lists = pr_slice_starts(pr_slice_str(c->command->summary), PR_SLICE_LIT("list ")) ||
                 pr_has_word(PR_SLICE_LIT("list replay dns"), pr_slice_str(c->command->verb));
    return (has_table || lists) && !cli_has(c, CLI_FOLLOW);
}

static int read_output(struct cli *c)
{
    static const struct {
        const char *name;
        enum cli_output output;
        enum cli_variant variant;
    } forms[] = {{"table", CLI_TABLE, CLI_PLAIN}, {"wide", CLI_TABLE, CLI_WIDE}, {"json", CLI_JSON, CLI_PLAIN},
                 {"jsonl", CLI_JSONL, CLI_PLAIN}, {"yaml", CLI_JSON, CLI_YAML},  {"name", CLI_NAME, CLI_PLAIN},
                 {"mailq", CLI_TABLE, CLI_MAILQ}, {"csv", CLI_JSONL, CLI_CSV}};
    const char *o = c->values[CLI_OUTPUT];
    size_t i = 0;
    while (o != NULL && i < PR_ARRAY_LEN(forms) && strcmp(o, forms[i].name) != 0)
        i++;
    if (i == PR_ARRAY_LEN(forms))
        return cli_fail(CLI_USAGE, "--output must be table, wide, json, jsonl%s, yaml%s, not \"%s\"",
                        prints_list(c) ? ", csv" : "", c->command->run == cli_cmd_queue_list ? ", name or mailq" : " or name", o);
    if (forms[i].variant == CLI_MAILQ && c->command->run != cli_cmd_queue_list)
        return cli_fail(CLI_USAGE, "-o mailq is for queue list");
    if (forms[i].variant == CLI_CSV && !prints_list(c))
        return cli_fail(CLI_USAGE, "-o csv is for commands that print a list and end");
    /* These count and have no names. They have always printed their JSON for it, and scripts rely on the exit code. */
    if (forms[i].output == CLI_NAME && (c->command->run == cli_cmd_bench || c->command->run == cli_cmd_queue_flush))
        i = 2;
    c->output = forms[i].output;
    c->variant = forms[i].variant;
    if (c->variant == CLI_CSV && (c->command->run == cli_cmd_stats || c->command->run == cli_cmd_usage))
        c->output = CLI_TABLE; /* the API writes their columns */
    return -1;
}

/* Reads the options that are common to all commands. */
static int read_common(struct cli *c)
{
    int code = read_output(c);
    if (code >= 0)
        return code;
    if (cli_has(c, CLI_TIMEOUT_OPT) && !cli_parse_duration(c->values[CLI_TIMEOUT_OPT], &c->timeout_ms))
        return cli_fail(CLI_USAGE, "--timeout must be a time like 500ms, 30s, 5m, not \"%s\"", c->values[CLI_TIMEOUT_OPT]);
    c->limit = c->variant == CLI_CSV && c->output == CLI_JSONL ? 0 : 50;
    if (cli_has(c, CLI_LIMIT) && pr_parse_u64(pr_slice_str(c->values[CLI_LIMIT]), UINT64_MAX, &c->limit) != PR_OK)
        return cli_fail(CLI_USAGE, "--limit must be a number, not \"%s\"", c->values[CLI_LIMIT]);
    return -1;
}

int cli_parse(struct cli *c, int argc, char **argv)
{
    /* Collect the words at the front of argv. */
    c->args = argv + 1;
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--") == 0) {
            while (++i < argc)
                c->args[c->n_args++] = argv[i];
            break;
        }
        if (argv[i][0] != '-' || argv[i][1] == '\0') {
            c->args[c->n_args++] = argv[i];
            continue;
        }
        if (strcmp(argv[i], "--version") == 0) {
            c->args[c->n_args++] = (char *)(uintptr_t)"version";
            continue;
        }
        int code = take_option(c, argc, argv, &i);
        if (code >= 0)
            return code;
    }
    int code = choose_command(c);
    if (code < 0)
        code = check_options(c);
    return code < 0 ? read_common(c) : code;
}
