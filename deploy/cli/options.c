/* options.c - parses the command line: the first words select the command, options may stand anywhere, `--` ends them. */
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/suggest.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/base/duration.h"

const struct cli_option_info cli_options[CLI_OPTION_NR] = {
    [CLI_HELP] = {"help", 'h', NULL, "print help for the command"},
    [CLI_CONFIG] = {"config", 'c', "FILE", "configuration file or directory; default: $POSTRIDER_CONFIG, or else /etc/postrider/postrider.yaml"},
    [CLI_OUTPUT] = {"output", 'o', "FORM", "table, wide (more columns), json, jsonl (one object per line), yaml or name (only ids)"},
    [CLI_TIMEOUT_OPT] = {"timeout", 0, "TIME", "give up after this time, like 30s"},
    [CLI_NO_HEADERS] = {"no-headers", 0, NULL, "omit the header line of tables"},
    [CLI_LIMIT] = {"limit", 0, "N", "maximum number of lines, 0 for all (default 50, with a count of the rest; live output is unlimited)"},
    [CLI_STRICT] = {"strict", 0, NULL, "treat warnings as errors"},
    [CLI_NON_DEFAULT] = {"non-default", 0, NULL, "only values that differ from the defaults"},
    [CLI_STATE] = {"state", 0, "STATE", "ready, scheduled, inflight or held"},
    [CLI_DOMAIN] = {"domain", 0, "DOMAIN", "recipient domain; for init, dkim, doctor, stats and tenant add, the signing or sending domain"},
    [CLI_SENDER] = {"sender", 0, "ADDRESS", "envelope sender; \"\" for bounces"},
    [CLI_RECIPIENT] = {"recipient", 0, "ADDRESS", "envelope recipient"},
    [CLI_OLDER_THAN] = {"older-than", 0, "TIME", "in the queue longer than this, like 2h"},
    [CLI_TENANT] = {"tenant", 0, "TENANT", "tenant that the mail belongs to"},
    [CLI_CAMPAIGN] = {"campaign", 0, "NAME", "campaign that the mail belongs to"},
    [CLI_ALL] = {"all", 0, NULL, "select all messages"},
    [CLI_FOR] = {"for", 0, "TIME", "duration, or ever for no expiry (default 1h; for suppress it depends on the cause)"},
    [CLI_REASON] = {"reason", 0, "TEXT", "reason, for the audit log and for other operators"},
    [CLI_DRY_RUN] = {"dry-run", 'n', NULL, "only show what would change"},
    [CLI_YES] = {"yes", 'y', NULL, "do not ask for confirmation"},
    [CLI_TOP] = {"top", 0, "N", "number of lines (default 20)"},
    [CLI_TO] = {"to", 0, "ADDRESS", "recipient; for `msg redirect` also several, separated by commas"},
    [CLI_FROM] = {"from", 0, "ADDRESS", "sender (default postmaster@HOSTNAME)"},
    [CLI_SUBJECT] = {"subject", 0, "TEXT", "subject"},
    [CLI_NO_WAIT] = {"no-wait", 0, NULL, "exit once the request is accepted, without waiting for it to finish"},
    [CLI_NODES] = {"nodes", 0, "N", "number of schedulers that share the queue, up to 12 (default 1)"},
    [CLI_HASH] = {"hash", 0, NULL, "show a hash of each shard's rows, to compare replicas"},
    [CLI_ONCE] = {"once", 0, NULL, "run once and exit"},
    [CLI_SAMPLE_DATA] = {"sample-data", 0, NULL, "fill the statistics with a month of invented figures"},
    [CLI_KEEP] = {"keep", 0, NULL, "keep the data on exit"},
    [CLI_USER] = {"user", 0, "NAME", "user that runs the daemons, or that owns a new key (only as root)"},
    [CLI_HOSTNAME] = {"hostname", 0, "NAME", "name of this server in the DNS"},
    [CLI_TRUST] = {"trust", 0, "NETWORKS", "networks that may send without a login, separated by commas (default: this machine)"},
    [CLI_DATA_DIR] = {"data-dir", 0, "DIR", "directory of the queue (default /var/lib/postrider)"},
    [CLI_LISTEN] = {"listen", 0, "ADDRESS", "address:port of the SMTP server"},
    [CLI_FILE] = {"file", 'f', "FILE", "file of users, of tokens, of tenants to apply, or with a key or secret"},
    [CLI_CREDENTIAL] = {"credential", 0, "LABEL", "also create a credential with this label, like default"},
    [CLI_WEBHOOK] = {"webhook", 0, "URL", "also create a webhook that sends the tenant's events to this URL"},
    [CLI_CASCADE] = {"cascade", 0, NULL, "also delete the tenant's domains, credentials and webhooks"},
    [CLI_PRUNE] = {"prune", 0, NULL, "also delete objects of the file's tenants that are neither in the file nor in a set"},
    [CLI_TAKE_OVER] = {"take-over", 0, NULL, "move objects that exist already, even those of another set, into the file's set"},
    [CLI_NO_SCRAM] = {"no-scram", 0, NULL, "store only the hash; SCRAM is then not offered to any user"},
    [CLI_HTTP] = {"http", 0, "PATH", "unix socket of the sink's HTTP API"},
    [CLI_NODE] = {"node", 0, "NAME", "name of a scheduler; keys for other roles may use any name"},
    [CLI_ROLE] = {"role", 0, "ROLE", "scheduler, ingress, deliverer or admin; for joining, one or more of the first three, with commas"},
    [CLI_OFFLINE] = {"offline", 0, NULL, "open no socket: do not try databases or this machine's addresses"},
    [CLI_INTO] = {"into", 0, "DIR", "directory for the new files (default /etc/postrider)"},
    [CLI_DIR] = {"dir", 0, "DIR", "directory of keys (default cluster.keys, or /etc/postrider/keys)"},
    [CLI_SELECTOR] = {"selector", 0, "NAME", "selector of a DKIM key: its record is at NAME._domainkey.DOMAIN"},
    [CLI_TYPE] = {"type", 0, "TYPE", "type of the key: rsa (default) or ed25519"},
    [CLI_BITS] = {"bits", 0, "N", "length of an RSA key, 2048 (default) to 4096"},
    [CLI_RECORDS] = {"records", 0, "FILE", "read key records from a file with lines NAME TEXT (as printed by dkim dns), not from DNS"},
    [CLI_PUBLISHED] = {"published", 0, NULL, "check that each record is published in DNS"},
    [CLI_ROTATE] = {"rotate", 0, "N", "DIR holds several backups: add one, named by its time, and keep the newest N"},
    [CLI_LEARNER] = {"learner", 0, NULL, "the node gets a copy of the queue, but no vote until `member promote`"},
    [CLI_NEW_CLUSTER] = {"new-cluster", 0, NULL, "confirm that the backup starts a new cluster, with this node as its only member"},
    [CLI_DAMAGED] = {"allow-damage", 0, NULL, "continue even if part of the queue is unreadable"},
    [CLI_TOGETHER] = {"together", 0, "NAME", "all nodes in cluster.nodes restore a part each; NAME is a new word, the same on all"},
    [CLI_IF_EMPTY] = {"if-empty", 0, NULL, "succeed without doing anything if a queue already exists"},
    [CLI_CLIENT] = {"client", 0, "ADDRESS", "IP address of the client"},
    [CLI_HELO] = {"helo", 0, "NAME", "name that the client gives in EHLO"},
    [CLI_LOGIN] = {"login", 0, "LOGIN", "login of the client (default none)"},
    [CLI_LISTENER] = {"listener", 0, "NAME", "name of the listener (default: the first one; with --login the first one with AUTH)"},
    [CLI_WATCH] = {"watch", 'w', NULL, "repeat every two seconds, until Ctrl-C or --timeout"},
    [CLI_SORT_BY] = {"sort-by", 0, "KEY", "sort by a field of the JSON output, like ready; largest numbers first"},
    [CLI_HEADER] = {"header", 0, NULL, "for an address in a header field instead of the envelope"},
    [CLI_MESSAGES] = {"messages", 0, "N", "number of messages (default 10000)"},
    [CLI_CONNECTIONS] = {"connections", 0, "N", "number of simultaneous connections (bench: 20; dest set: replaces limits[].connections)"},
    [CLI_SIZE] = {"size", 0, "SIZE", "size of each message (default 4KiB)"},
    [CLI_BEHAVE] = {"behave", 0, "MODE", "mode of the sink: good (default), throttle, greylist, bounce, full, slow, strict, busy, "
                                         "broken-tls, gmail, outlook, yahoo, apple, blocked"},
    [CLI_RATE] = {"rate", 0, "RATE", "messages per period, like 10/min or unlimited; replaces limits[].rate"},
    [CLI_MESSAGE_ID] = {"message-id", 0, "ID", "Message-ID field of the message"},
    [CLI_SMTP_PORT] = {"smtp-port", 0, "PORT", "port on 127.0.0.1 where the sandbox accepts mail (default 2525, or another free one)"},
    [CLI_SINK_PORT] = {"sink-port", 0, "PORT", "port of the sandbox's sink, which receives all mail (default 2500, or another free one)"},
    [CLI_DASHBOARD_PORT] = {"dashboard-port", 0, "PORT", "port of the dashboard (default 8080, or another free one); further schedulers "
                                                              "use the next ports"},
    [CLI_DNS] = {"dns", 0, "SERVERS", "name servers: address or address:port, separated by commas"},
    [CLI_LIST] = {"list", 0, "LIST", "mailing list that the recipient unsubscribed from"},
    [CLI_CAUSE] = {"cause", 0, "CAUSE", "bounce, complaint, unsubscribe or manual"},
    [CLI_EVENT] = {"event", 0, "KINDS", "event types, separated by commas, like bounced,complained"},
    [CLI_POSITION] = {"position", 0, "POSITION", "position in the event log: oldest, now, or the next number in each shard, like 17.1.204.9"},
    [CLI_SINCE] = {"since", 0, "TIME", "start this long ago, like 2h"},
    [CLI_UNTIL] = {"until", 0, "TIME", "end this long ago, like 1h"},
    [CLI_PROVIDER] = {"provider", 0, "NAME", "mailbox provider, like google (Gmail) or outlook"},
    [CLI_SOURCE] = {"source", 0, "NAME", "the source that mail has left from"},
    [CLI_CLASS] = {"class", 0, "CLASS", "transactional, normal or bulk"},
    [CLI_BY] = {"by", 0, "LIST", "group by tenant, provider (the default), campaign, source, domain, class, or none; separate several by commas"},
    [CLI_STEP] = {"step", 0, "STEP", "one line for each minute, hour or day"},
    [CLI_TOKEN] = {"token", 0, "TOKEN", "join token; - reads it from standard input (default $POSTRIDER_JOIN_TOKEN)"},
    [CLI_ADDRESS] = {"address", 0, "HOST[:PORT]", "where other machines reach this one's scheduler; it uses five ports, by default from 7101 on"},
    [CLI_ZONE] = {"zone", 0, "NAME", "availability zone, room or rack of this machine"},
    [CLI_USES] = {"uses", 0, "N", "number of machines that may join with the token (default 1)"},
    [CLI_SENDING_DOMAIN] = {"sending-domain", 0, "DOMAIN", "only mail sent from this domain"},
    [CLI_FAILURE] = {"failure", 0, "CLASSES", "only these classes of failures, like blocked,rate"},
    [CLI_PATTERN] = {"pattern", 0, "TEXT", "only this refusal, as the statistics show it"},
    [CLI_NEWEST_FIRST] = {"newest-first", 0, NULL, "search backwards from the latest event"},
    [CLI_FOLLOW] = {"follow", 'f', NULL, "wait for new events, until Ctrl-C or --timeout"},
};

static const cli_option_set everywhere =
    CLI_HAS(CLI_HELP) | CLI_HAS(CLI_CONFIG) | CLI_HAS(CLI_OUTPUT) | CLI_HAS(CLI_TIMEOUT_OPT);

/* Two options may share a letter: it means the one of the command that the words so far name, or else the last. */
static size_t find_option(const struct cli *c, struct pr_slice name, char letter)
{
    const struct cli_command *cmd = c->n_args == 0 ? NULL : cli_find_command(c->args[0], c->n_args > 1 ? c->args[1] : NULL);
    size_t found = CLI_OPTION_NR;
    for (size_t i = 0; i < CLI_OPTION_NR; i++) {
        if (letter != 0 ? cli_options[i].letter != letter : !pr_slice_eq_str(name, cli_options[i].name))
            continue;
        if (cmd != NULL && (cmd->options & CLI_HAS(i)))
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
    if (c->values[which] != NULL)
        return cli_fail(CLI_USAGE, "--%s is given twice", o->name);
    c->values[which] = value == NULL ? "" : value;
    return -1;
}

static int no_command(const char *noun, const char *verb)
{
    struct pr_suggest s;
    pr_suggest_init(&s, pr_slice_str(verb != NULL ? verb : noun));
    for (size_t i = 0; i < cli_n_names; i++) {
        struct cli_name n = cli_name_at(i);
        if (verb == NULL || strcmp(n.noun, noun) == 0)
            pr_suggest_try(&s, verb == NULL || n.verb == NULL ? n.noun : n.verb);
    }
    const char *blank = verb == NULL ? "" : " ", *word = verb == NULL ? "" : verb;
    if (s.best != NULL)
        return cli_fail(CLI_USAGE, "no command \"%s%s%s\": did you mean %s?", noun, blank, word, s.best);
    return cli_fail(CLI_USAGE, "no command \"%s%s%s\" (see postrider help)", noun, blank, word);
}

static bool is_noun(const char *word)
{
    for (size_t i = 0; i < cli_n_names; i++)
        if (strcmp(cli_name_at(i).noun, word) == 0)
            return true;
    return false;
}

static int show_help(const char *noun, const char *verb, bool asked)
{
    struct pr_buf b = {0};
    if (!cli_help(noun, verb, &b)) {
        pr_buf_fini(&b);
        return no_command(noun, verb);
    }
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
        if (c->values[i] != NULL && !((c->command->options | everywhere) & CLI_HAS(i)))
            return cli_fail(CLI_USAGE, "%s%s%s has no option --%s", CLI_NAME_ARG(c->command), cli_options[i].name);
    if (c->n_args < c->command->min_args)
        return cli_fail(CLI_USAGE, "usage: postrider %s%s%s %s", CLI_NAME_ARG(c->command), c->command->args);
    if (c->n_args > c->command->max_args)
        return cli_fail(CLI_USAGE, "unexpected argument \"%s\"", c->args[c->command->max_args]);
    return -1;
}

static int read_output(struct cli *c)
{
    static const struct {
        const char *name;
        enum cli_output output;
        enum cli_variant variant;
    } forms[] = {{"table", CLI_TABLE, CLI_PLAIN}, {"wide", CLI_TABLE, CLI_WIDE}, {"json", CLI_JSON, CLI_PLAIN},
                 {"jsonl", CLI_JSONL, CLI_PLAIN}, {"yaml", CLI_JSON, CLI_YAML},  {"name", CLI_NAME, CLI_PLAIN},
                 {"mailq", CLI_TABLE, CLI_MAILQ}, {"csv", CLI_TABLE, CLI_CSV}};
    const char *o = c->values[CLI_OUTPUT];
    size_t i = 0;
    while (o != NULL && i < PR_ARRAY_LEN(forms) && strcmp(o, forms[i].name) != 0)
        i++;
    if (i == PR_ARRAY_LEN(forms))
        return cli_fail(CLI_USAGE, "--output is table, wide, json, jsonl, yaml%s, not \"%s\"",
                        c->command->run == cli_cmd_queue_list ? ", name or mailq" : " or name", o);
    if (forms[i].variant == CLI_MAILQ && c->command->run != cli_cmd_queue_list)
        return cli_fail(CLI_USAGE, "-o mailq is for queue list");
    if (forms[i].variant == CLI_CSV && c->command->run != cli_cmd_stats)
        return cli_fail(CLI_USAGE, "-o csv is for stats");
    /* These count and have no names. They have always printed their JSON for it, and scripts rely on the exit code. */
    if (forms[i].output == CLI_NAME && (c->command->run == cli_cmd_bench || c->command->run == cli_cmd_queue_flush))
        i = 2;
    c->output = forms[i].output;
    c->variant = forms[i].variant;
    return -1;
}

/* Reads the options that are common to all commands. */
static int read_common(struct cli *c)
{
    int code = read_output(c);
    if (code >= 0)
        return code;
    if (cli_has(c, CLI_TIMEOUT_OPT) && !cli_parse_duration(c->values[CLI_TIMEOUT_OPT], &c->timeout_ms))
        return cli_fail(CLI_USAGE, "--timeout is a time like 500ms, 30s, 5m, not \"%s\"", c->values[CLI_TIMEOUT_OPT]);
    c->limit = 50;
    if (cli_has(c, CLI_LIMIT) && pr_parse_u64(pr_slice_str(c->values[CLI_LIMIT]), UINT64_MAX, &c->limit) != PR_OK)
        return cli_fail(CLI_USAGE, "--limit is a number, not \"%s\"", c->values[CLI_LIMIT]);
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
