/* cli.h - the frame of the postrider command: options, the table of commands, exit codes, output.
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

/* Every option of every command; the table in options.c says how each is written. */
enum cli_option {
    CLI_HELP,
    CLI_CONFIG,
    CLI_OUTPUT,
    CLI_TIMEOUT_OPT,
    CLI_NO_HEADERS,
    CLI_LIMIT,
    CLI_STRICT,
    CLI_OFFLINE,
    CLI_INTO,
    CLI_NON_DEFAULT,
    CLI_STATE,
    CLI_DOMAIN,
    CLI_SENDER,
    CLI_RECIPIENT,
    CLI_OLDER_THAN,
    CLI_TENANT,
    CLI_CAMPAIGN,
    CLI_ALL,
    CLI_FOR,
    CLI_REASON,
    CLI_DRY_RUN,
    CLI_YES,
    CLI_TOP,
    CLI_TO,
    CLI_FROM,
    CLI_SUBJECT,
    CLI_NO_WAIT,
    CLI_ONCE,
    CLI_NODES,
    CLI_HASH,
    CLI_KEEP,
    CLI_SAMPLE_DATA,
    CLI_USER,
    CLI_HOSTNAME,
    CLI_TRUST,
    CLI_DATA_DIR,
    CLI_LISTEN,
    CLI_HTTP,
    CLI_NODE,
    CLI_ROLE,
    CLI_DIR,
    CLI_SELECTOR,
    CLI_TYPE,
    CLI_BITS,
    CLI_RECORDS,
    CLI_DNS,
    CLI_FILE,
    CLI_CREDENTIAL,
    CLI_WEBHOOK,
    CLI_CASCADE,
    CLI_PRUNE,
    CLI_TAKE_OVER,
    CLI_NO_SCRAM,
    CLI_PUBLISHED,
    CLI_NEW_CLUSTER,
    CLI_IF_EMPTY,
    CLI_DAMAGED,
    CLI_TOGETHER,
    CLI_CLIENT,
    CLI_HELO,
    CLI_LOGIN,
    CLI_LISTENER,
    CLI_WATCH,
    CLI_SORT_BY,
    CLI_HEADER,
    CLI_ROTATE,
    CLI_LEARNER,
    CLI_MESSAGES,
    CLI_CONNECTIONS,
    CLI_SIZE,
    CLI_BEHAVE,
    CLI_RATE,
    CLI_MESSAGE_ID,
    CLI_SMTP_PORT,
    CLI_SINK_PORT,
    CLI_DASHBOARD_PORT,
    CLI_LIST,
    CLI_CAUSE,
    CLI_EVENT,
    CLI_POSITION,
    CLI_SINCE,
    CLI_UNTIL,
    CLI_PROVIDER,
    CLI_SOURCE,
    CLI_CLASS,
    CLI_BY,
    CLI_STEP,
    CLI_FOLLOW,
    CLI_SENDING_DOMAIN,
    CLI_FAILURE,
    CLI_PATTERN,
    CLI_NEWEST_FIRST,
    CLI_TOKEN,
    CLI_ADDRESS,
    CLI_ZONE,
    CLI_USES,
    CLI_OPTION_NR,
};
__extension__ typedef unsigned __int128 cli_option_set;
#define CLI_HAS(option) ((cli_option_set)1 << (option))
_Static_assert(CLI_OPTION_NR <= 128, "the options of a command are bits of one number");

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
extern const char *const cli_group_titles[CLI_UNLISTED];

struct cli;
struct cli_command {
    const char *noun;
    const char *verb;    /* NULL: the noun alone is the command */
    const char *args;    /* as shown in help: "ID..." */
    unsigned min_args, max_args;
    cli_option_set options; /* CLI_HAS bits, besides --help, --config, --output, --timeout */
    enum cli_group group;
    int (*run)(struct cli *c);
    const char *summary; /* one line */
    const char *details; /* more lines, or NULL */
};
extern const struct cli_command cli_commands[];
extern const size_t cli_n_commands;

/* The names that can be typed: first those of cli_commands, then the aliases. */
struct cli_name {
    const char *noun, *verb;
    const struct cli_command *command;
};
extern const size_t cli_n_names;
struct cli_name cli_name_at(size_t i);
/* By name or alias; NULL: there is none. */
const struct cli_command *cli_find_command(const char *noun, const char *verb);
/* The arguments for "%s%s%s" that print the name of a cli_command or cli_name. */
#define CLI_NAME_ARG(n) (n)->noun, (n)->verb == NULL ? "" : " ", (n)->verb == NULL ? "" : (n)->verb

struct cli {
    const struct cli_command *command;
    const char *values[CLI_OPTION_NR]; /* NULL: not given; "" for switches */
    enum cli_output output;
    enum cli_variant variant;
    uint64_t timeout_ms; /* 0: the command's own default */
    uint64_t limit;      /* 0: unlimited */
    char **args;
    unsigned n_args;
};

int cli_main(int argc, char **argv);

/* Runs the command in the form that -o asks for. */
int cli_run(struct cli *c);

/* Parses the arguments. Returns -1 to continue with c->command, otherwise the exit code. */
int cli_parse(struct cli *c, int argc, char **argv);
static inline bool cli_has(const struct cli *c, enum cli_option o) { return c->values[o] != NULL; }

struct cli_option_info {
    const char *name;    /* without dashes */
    char letter;         /* 0: none */
    const char *metavar; /* NULL: a switch */
    const char *help;
};
extern const struct cli_option_info cli_options[CLI_OPTION_NR];

/* Appends the help for a noun, a command (verb not NULL), or everything (noun NULL). False: no such command. */
bool cli_help(const char *noun, const char *verb, struct pr_buf *out);
/* Appends a line for each alias of the command. */
void cli_help_aliases(const struct cli_command *cmd, struct pr_buf *out);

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
/* Loads the configuration; errors and (verbose) warnings go to standard error. CLI_OK or CLI_FAILED. */
int cli_load_config(const struct cli *c, bool dev, struct pr_config **ret);

/* Path of the link to the folder of this user's running `postrider dev`. */
void cli_dev_link(struct pr_buf *out);

/* Milliseconds of the monotonic clock; of the wall clock; and a pause. */
uint64_t cli_now_ms(void);
uint64_t cli_wall_ms(void);
void cli_sleep_ms(uint64_t ms);

#endif
