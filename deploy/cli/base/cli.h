/* cli.h - the frame of the postrider command: options, exit codes, output.
 *
 * Data goes to standard output, messages to standard error. One const table (commands.c) names every command with its
 * options; parsing and help come from it. Thread: main. */
#ifndef PR_DEPLOY_CLI_BASE_CLI_H
#define PR_DEPLOY_CLI_BASE_CLI_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/conf/config.h"

enum cli_exit {
    CLI_OK = 0,
    CLI_FAILED = 1,
    CLI_USAGE = 2,
    CLI_NOTHING = 3,     /* no match */
    CLI_REFUSED = 4,     /* refused or in conflict */
    CLI_UNAVAILABLE = 5, /* no leader, or not running: try again */
    CLI_AUTH = 6,
    CLI_PARTIAL = 7,
    CLI_TIMEOUT = 124,
};

enum cli_option {
#define OPTION(id, ...) id,
#include "deploy/cli/base/options.inc"
#undef OPTION
    CLI_OPTION_NR,
};

enum cli_output { CLI_TABLE, CLI_JSON, CLI_JSONL, CLI_NAME };
/* Variants of the formats: a table with more columns, JSON written as YAML, the queue as sendmail prints it. */
enum cli_variant { CLI_PLAIN, CLI_WIDE, CLI_YAML, CLI_MAILQ, CLI_CSV };

/* The sections of help, in their order. */
enum cli_group {
    CLI_SETUP,
    CLI_MONITOR,
    CLI_QUEUE,
    CLI_SHAPING,
    CLI_CUSTOMERS,
    CLI_SUPPRESSION,
    CLI_EVENTS,
    CLI_SECURITY,
    CLI_CLIENTS,
    CLI_CLUSTER,
    CLI_BACKUP,
    CLI_TESTING,
    CLI_POSTFIX,
    CLI_ABOUT,
    CLI_UNLISTED,
};

struct cli;
struct cli_command {
    const char *noun;
    const char *verb;    /* NULL: the noun alone is the command */
    const char *args;    /* as shown in help: "ID..." */
    unsigned min_args, max_args;
    const enum cli_option *options; /* NULL, or up to CLI_OPTION_NR; besides --help, --config, --output, --timeout */
    enum cli_group group;
    int (*run)(struct cli *c);
    const char *summary; /* one line */
    const char *details; /* more lines, or NULL */
};

enum { CLI_REPEATS_MAX = 32 };

struct cli {
    const struct cli_command *command;
    const char *values[CLI_OPTION_NR]; /* NULL: not given; "" for switches */
    enum cli_output output;
    enum cli_variant variant;
    uint64_t timeout_ms; /* 0: the command's own default */
    uint64_t limit;      /* 0: unlimited */
    char **args;
    unsigned n_args;
    struct {
        enum cli_option option;
        const char *value;
    } repeats[CLI_REPEATS_MAX]; /* all values of the options that may be given several times */
    size_t n_repeats;
};

/* Runs the command in the form that -o asks for. */
int cli_run(struct cli *c);

static inline bool cli_has(const struct cli *c, enum cli_option o) { return c->values[o] != NULL; }

/* For an option that may be given several times. *at begins as 0. NULL: there are no more. */
static inline const char *cli_next_value(const struct cli *c, enum cli_option o, size_t *at)
{
    while (*at < c->n_repeats)
        if (c->repeats[(*at)++].option == o)
            return c->repeats[*at - 1].value;
    return NULL;
}

struct cli_option_info {
    const char *name;    /* without dashes */
    char letter;         /* 0: none */
    const char *metavar; /* NULL: a switch */
    const char *help;
};
extern const struct cli_option_info cli_options[CLI_OPTION_NR];

/* Prints "postrider: " and the text on standard error; returns code. */
int cli_fail(int code, const char *fmt, ...) PR_PRINTF(2, 3);
/* The same for a message that is not an error. */
#define cli_note(...) ((void)cli_fail(CLI_OK, __VA_ARGS__))
/* Writes b to standard output and frees it like pr_buf_wipe; CLI_FAILED if writing fails (closed pipe, full disk). */
int cli_print(struct pr_buf *b);
/* True when standard input and error are a terminal, so the user can be asked. */
bool cli_interactive(void);
/* Asks "question [y/N]" on the terminal. */
bool cli_confirm(const char *question);

/* The configuration file: --config, $POSTRIDER_CONFIG, the running `postrider dev` of this user (if dev is allowed),
 * /etc/postrider/postrider.yaml; NULL: use the defaults. Borrowed from c or `scratch`. */
const char *cli_config_path(const struct cli *c, bool dev, struct pr_buf *scratch);
/* On standard error. */
void cli_print_errors(const struct pr_conf_errors *errors);
/* Loads the configuration; errors and (verbose) warnings go to standard error. CLI_OK or CLI_FAILED. */
int cli_load_config(const struct cli *c, bool dev, struct pr_config **ret);

/* Path of the link to the folder of this user's running `postrider dev`. */
void cli_dev_link(struct pr_buf *out);

/* Milliseconds of the monotonic clock; of the wall clock; and a pause. */
uint64_t cli_now_ms(void);
uint64_t cli_wall_ms(void);
void cli_sleep_ms(uint64_t ms);

#endif
