/* commands.c - every command of postrider. */
#include "deploy/cli/commands.h"

#include "common/base/alloc.h"

#define FILTER \
    (CLI_HAS(CLI_STATE) | CLI_HAS(CLI_DOMAIN) | CLI_HAS(CLI_SENDER) | CLI_HAS(CLI_RECIPIENT) | CLI_HAS(CLI_OLDER_THAN) | \
     CLI_HAS(CLI_TENANT) | CLI_HAS(CLI_CAMPAIGN))
#define TABLE (CLI_HAS(CLI_NO_HEADERS) | CLI_HAS(CLI_WATCH))
#define SORTED (TABLE | CLI_HAS(CLI_SORT_BY))
#define LISTING (TABLE | CLI_HAS(CLI_LIMIT))
#define CHANGE (FILTER | CLI_HAS(CLI_ALL) | CLI_HAS(CLI_REASON) | CLI_HAS(CLI_DRY_RUN) | CLI_HAS(CLI_YES))
#define WISHES (CLI_HAS(CLI_REASON) | CLI_HAS(CLI_DRY_RUN))
#define SUSPEND (WISHES | CLI_HAS(CLI_FOR))
#define SET_LIMITS (SUSPEND | CLI_HAS(CLI_CONNECTIONS) | CLI_HAS(CLI_RATE))
#define MEMBERS (WISHES | CLI_HAS(CLI_NO_WAIT))
#define OF_ENTRY (CLI_HAS(CLI_TENANT) | CLI_HAS(CLI_LIST))
#define NEW_ENTRY (SUSPEND | OF_ENTRY | CLI_HAS(CLI_CAUSE))
#define ANY_ARGS 100000

#define SELECTOR \
    "Select messages by their ids, by --state, --domain, --sender, --recipient, --tenant, --campaign and --older-than\n" \
    "together, or with --all. With --dry-run nothing changes: only the number of messages and some of their ids are printed.\n"
static const char selector[] = SELECTOR;

const struct cli_command cli_commands[] = {
    {"run", NULL, "", 0, 0, CLI_HAS(CLI_USER), false, cli_cmd_run, "run scheduler, ingress and deliverer on this machine",
     "Starts the three daemons with the same configuration, restarts one that ends, and stops them in order on SIGTERM or\n"
     "SIGINT. SIGHUP makes them read the configuration again. Their log lines go to standard error.\n"
     "When started as root, it runs the daemons as user postrider (or nobody), or as the user given by --user.\n"},
    {"dev", NULL, "", 0, 0,
     CLI_HAS(CLI_ONCE) | CLI_HAS(CLI_KEEP) | CLI_HAS(CLI_NODES) | CLI_HAS(CLI_BEHAVE) | CLI_HAS(CLI_SMTP_PORT) |
         CLI_HAS(CLI_SINK_PORT) | CLI_HAS(CLI_DASHBOARD_PORT),
     false, cli_cmd_dev,
     "try everything on loopback, with a sink that catches all mail",
     "Needs no configuration and no root rights. Its data is in a temporary folder that is deleted on exit. Sends a message\n"
     "through all daemons and shows each step with its time. With --once it stops after that; exit code 0 means that the\n"
     "message arrived.\n"
     "--behave makes the sink as difficult as some real servers are; `sink behave` changes that while it runs.\n"},
    {"bench", NULL, "", 0, 0,
     CLI_HAS(CLI_MESSAGES) | CLI_HAS(CLI_CONNECTIONS) | CLI_HAS(CLI_SIZE) | CLI_HAS(CLI_TO) | CLI_HAS(CLI_LISTEN) |
         CLI_HAS(CLI_NO_WAIT) | CLI_HAS(CLI_YES),
     false, cli_cmd_bench, "send many messages through a trial and report what happened to them",
     "Needs a running `postrider dev`, whose sink counts the messages: accepted, delivered, returned, lost, duplicated. Exit\n"
     "code 1: a message was lost, 7: it was stopped before all had ended. With any other ingress the mail would really be\n"
     "sent, so the command refuses that (exit code 4), unless you name one address for all messages with --to and confirm\n"
     "with --yes. Then it counts only accepted messages.\n"},
    {"chaos", "kill-leader", "", 0, 0, 0, false, cli_cmd_chaos_kill_leader,
     "kill -9 the scheduler that leads the most shards, in a trial",
     "Needs a running `postrider dev --nodes 3`. Reports the time until mail was accepted again, until every shard had a\n"
     "leader, and until the node was back. Run `postrider bench` in another terminal at the same time to see that nothing is\n"
     "lost.\n"},
    {"chaos", "kill", "PROCESS", 1, 1, 0, false, cli_cmd_chaos_kill, "kill -9 one process of a trial",
     "PROCESS is ingress, deliverer, sink, or a scheduler: node-1, node-2 ... `postrider dev` starts it again. Messages that\n"
     "a killed deliverer had sent, but that the other server had not yet answered, may arrive twice.\n"},
    {"status", NULL, "", 0, 0, TABLE, false, cli_cmd_status, "health of the daemons and size of the queue",
     "Exit code 5 when something is not ready.\n"},
    {"queue", "list", "", 0, 0, LISTING | FILTER, false, cli_cmd_queue_list, "messages in the queue (mailq, postqueue -p)",
     "-o name prints only ids, -o jsonl one object per line, -o mailq the format of sendmail's mailq.\n"},
    {"queue", "shape", "", 0, 0, SORTED | CLI_HAS(CLI_TOP), false, cli_cmd_queue_shape,
     "messages by destination and age (qshape)", NULL},
    {"queue", "flush", "[DESTINATION]", 0, 1, WISHES | CLI_HAS(CLI_CAMPAIGN) | CLI_HAS(CLI_TENANT), false, cli_cmd_queue_flush,
     "try deferred mail and suspended destinations now (postqueue -f, -s)",
     "A suspended destination first gets a single message as a test. Without DESTINATION this applies to all of them. With\n"
     "--campaign or --tenant only their mail is tried; then DESTINATION is a domain.\n"},
    {"top", NULL, "", 0, 0, CLI_HAS(CLI_ONCE) | CLI_HAS(CLI_TOP), false, cli_cmd_top, "rates, queue and busiest destinations, live",
     "Updates the display every two seconds until Ctrl-C; with --once it prints a single time.\n"},
    {"dest", "list", "", 0, 0, LISTING | SORTED, false, cli_cmd_dest_list,
     "destinations with waiting mail, connections, and why mail waits", NULL},
    {"dest", "show", "DESTINATION", 1, 1, CLI_HAS(CLI_WATCH), false, cli_cmd_dest_show, "one destination, with its last replies",
     "A destination is a domain, or a next hop as written in routes: see `dest list`.\n"},
    {"dest", "get", "DESTINATION", 1, 1, CLI_HAS(CLI_WATCH), true, cli_cmd_dest_show, "the same as dest show", NULL},
    {"dest", "suspend", "DESTINATION", 1, 1, SUSPEND, false, cli_cmd_suspend,
     "stop sending to a destination for a while (postfix: defer_transports)",
     "Applies to the whole cluster, even if leaders change. Deliveries under way are finished. Waiting mail stays in the\n"
     "queue, and is sent when the time is over. `queue flush` does not end a suspension. '*' means all destinations.\n"},
    {"dest", "resume", "DESTINATION", 1, 1, WISHES, false, cli_cmd_resume, "end a suspension now", NULL},
    {"dest", "set", "DESTINATION", 1, 1, SET_LIMITS, false, cli_cmd_set_limits,
     "replace limits of the configuration for a while (pmta set queue --mode=backoff)",
     "The new limits may be lower or higher. They apply to the whole cluster, even if leaders change. Limits not given here\n"
     "stay as configured. The next `set` replaces this one. Connections above a lower limit close after their present\n"
     "message.\n"},
    {"dest", "unset", "DESTINATION", 1, 1, WISHES, false, cli_cmd_unset_limits, "return to the limits of the configuration", NULL},
    {"provider", "set", "PROVIDER", 1, 1, SET_LIMITS, false, cli_cmd_set_limits,
     "replace limits for a while, at each destination of a provider",
     "The limits apply to each domain of the provider separately, not to all together. Limits from `dest set` have\n"
     "precedence. Everything else is as in `dest set`.\n"},
    {"provider", "unset", "PROVIDER", 1, 1, WISHES, false, cli_cmd_unset_limits, "return to the limits of the configuration", NULL},
    {"overrides", "list", "", 0, 0, TABLE, true, cli_cmd_overrides, "the same as overrides", NULL},
    {"overrides", NULL, "", 0, 0, TABLE, false, cli_cmd_overrides, "limits replaced for a time: until when, by whom and why", NULL},
    {"provider", "suspend", "PROVIDER", 1, 1, SUSPEND, false, cli_cmd_suspend, "stop sending to all domains of a provider for a while",
     "PROVIDER is a name in providers of the configuration. Everything else is as in `dest suspend`.\n"},
    {"provider", "resume", "PROVIDER", 1, 1, WISHES, false, cli_cmd_resume, "end a suspension now", NULL},
    {"tenant", "suspend", "TENANT", 1, 1, SUSPEND, false, cli_cmd_suspend, "stop sending mail of a tenant for a while",
     "Mail of other tenants to the same destinations is still sent, and new mail of the tenant is still accepted. Everything\n"
     "else is as in `dest suspend`.\n"},
    {"tenant", "resume", "TENANT", 1, 1, WISHES, false, cli_cmd_resume, "end a suspension now", NULL},
    {"campaign", "suspend", "CAMPAIGN", 1, 1, SUSPEND | CLI_HAS(CLI_TENANT), false, cli_cmd_suspend, "stop sending mail of a campaign for a while",
     "CAMPAIGN is the name that its messages were sent with. With --tenant only that tenant's campaign stops, otherwise those of all\n"
     "tenants. Everything else is as in `dest suspend`.\n"},
    {"campaign", "resume", "CAMPAIGN", 1, 1, WISHES | CLI_HAS(CLI_TENANT), false, cli_cmd_resume, "end a suspension now",
     "With --tenant if it was suspended so.\n"},
    {"suspensions", NULL, "", 0, 0, TABLE, false, cli_cmd_suspensions,
     "suspensions: until when, by whom and why", NULL},
    {"sources", "suspend", "SOURCE", 1, 1, SUSPEND, false, cli_cmd_suspend, "stop sending from a source for a while",
     "Its mail uses other sources of its pool meanwhile, and returns to it afterwards. If the pool has no other source, the\n"
     "mail waits. Everything else is as in `dest suspend`.\n"},
    {"sources", "list", "", 0, 0, SORTED, true, cli_cmd_sources, "the same as sources", NULL},
    {"sources", "resume", "SOURCE", 1, 1, WISHES, false, cli_cmd_resume, "end a suspension now", NULL},
    {"sources", NULL, "", 0, 0, SORTED, false, cli_cmd_sources,
     "addresses that mail leaves from, and the deliverers that have them (smtp_bind_address)",
     "Exit code 5: a source has no deliverer, because no machine that may use it has its addresses.\n"},
    {"msg", "get", "ID", 1, 1, CLI_HAS(CLI_WATCH), false, cli_cmd_msg_get, "envelope, recipients and attempts of a message", NULL},
    {"msg", "show", "ID", 1, 1, CLI_HAS(CLI_WATCH), true, cli_cmd_msg_get, "the same as msg get", NULL},
    {"msg", "cat", "ID", 1, 1, 0, false, cli_cmd_msg_cat, "content of a message (postcat -q)", NULL},
    {"msg", "find", "", 0, 0,
     LISTING | CLI_HAS(CLI_SORT_BY) | CLI_HAS(CLI_RECIPIENT) | CLI_HAS(CLI_DOMAIN) | CLI_HAS(CLI_SENDER) | CLI_HAS(CLI_MESSAGE_ID) |
         CLI_HAS(CLI_TENANT) | CLI_HAS(CLI_CAMPAIGN) | CLI_HAS(CLI_SINCE), false,
     cli_cmd_msg_find, "messages by recipient, sender, Message-ID or campaign, also after delivery",
     "Searches the event log, if it is on, and the history in memory (admin.history), and prints the latest messages first. The log\n"
     "has no index: --since keeps the search of a long one short. With several options a\n"
     "message must match all of them. For an alias it also finds mail to the members. `msg trace` shows the whole history of a message.\n"
     "Exit code 3: nothing was found.\n"},
    {"msg", "trace", "ID", 1, 1, CLI_HAS(CLI_WATCH), false, cli_cmd_msg_trace, "history of a message, also after delivery",
     "The history comes from memory (admin.history) and from the event log. Every node that has led the message's shard contributes\n"
     "its part. ID may also be the Message-ID, or the text after `id` in our Received field of a delivered mail. To search by\n"
     "recipient or sender, use `msg find`.\n"},
    {"msg", "retry", "[ID...]", 0, ANY_ARGS, CHANGE, false, cli_cmd_msg_retry, "deliver now (postqueue -i)", selector},
    {"msg", "hold", "[ID...]", 0, ANY_ARGS, CHANGE, false, cli_cmd_msg_hold, "keep messages and do not deliver them (postsuper -h)", selector},
    {"msg", "release", "[ID...]", 0, ANY_ARGS, CHANGE, false, cli_cmd_msg_release, "end a hold (postsuper -H)", selector},
    {"msg", "delete", "[ID...]", 0, ANY_ARGS, CHANGE, false, cli_cmd_msg_delete,
     "delete messages without telling the sender (postsuper -d)", selector},
    {"msg", "bounce", "[ID...]", 0, ANY_ARGS, CHANGE, false, cli_cmd_msg_bounce, "return messages to their senders now",
     "The report to the sender contains the text of --reason. No report is sent to the null sender, or if the sender asked\n"
     "for none (NOTIFY=NEVER). Messages that are being delivered are not changed: try again when that has ended.\n"
     "\n" SELECTOR},
    {"msg", "redirect", "[ID...]", 0, ANY_ARGS, CHANGE | CLI_HAS(CLI_TO), false, cli_cmd_msg_redirect,
     "replace the recipients of messages (--to)",
     "The addresses in --to, separated by commas, replace all recipients that still wait, even if the filter matches only some of\n"
     "them: try --dry-run first. Ids and content stay. Lifetime and attempts start again, and a hold ends. Messages that are being\n"
     "delivered are not changed: hold them first.\n"
     "\n" SELECTOR},
    {"msg", "requeue", "[ID...]", 0, ANY_ARGS, CHANGE, false, cli_cmd_msg_requeue,
     "handle messages like new ones: tables, sources, lifetime (postsuper -r)",
     "Looks up the addresses again in the tables of `rewrite`, with the scheduler's present configuration, and chooses new\n"
     "sources. Lifetime and attempts start again, and a hold ends. Restrictions are not checked again, because they apply to\n"
     "clients. Ids stay. Messages that are being delivered are not changed: try again when that has ended.\n"
     "\n" SELECTOR},
    {"events", "list", "", 0, 0,
     CLI_HAS(CLI_LIMIT) | CLI_HAS(CLI_EVENT) | CLI_HAS(CLI_TENANT) | CLI_HAS(CLI_CAMPAIGN) | CLI_HAS(CLI_POSITION) | CLI_HAS(CLI_SINCE) |
         CLI_HAS(CLI_FOLLOW),
     false, cli_cmd_events_list, "the event log: what has happened to each recipient, oldest first",
     "Needs events.enabled. Begins with the oldest event that is kept, or with --follow now. Times are UTC. -o jsonl prints the\n"
     "events as consumers get them; -o json adds the position from which the next call goes on.\n"},
    {"events", "tail", "", 0, 0, CLI_HAS(CLI_LIMIT), false, cli_cmd_events_tail, "events of all messages, live",
     "Use -o jsonl for programs. Ends after --limit events, after --timeout, or with Ctrl-C.\n"},
    {"trace", "ingress", "[PEER]", 0, 1, CLI_HAS(CLI_LIMIT), false, cli_cmd_trace_ingress, "dialogues of incoming SMTP sessions, live",
     "Shows sessions that begin from now on. PEER is part of the client's address. Content is only counted, and the client's\n"
     "lines in AUTH are shown as ***. Works for the ingress of this machine, through its unix socket.\n"},
    {"trace", "egress", "[PEER]", 0, 1, CLI_HAS(CLI_LIMIT), false, cli_cmd_trace_egress, "dialogues of outgoing SMTP sessions, live",
     "Shows connections that are made from now on. PEER is part of the remote host's name or address. Works for the\n"
     "deliverer of this machine, through its unix socket.\n"},
    {"audit", "balance", "", 0, 0, TABLE | CLI_HAS(CLI_TENANT), false, cli_cmd_audit_balance, "what has become of all recipients, per tenant",
     "Accepted = delivered + bounced + expired + deleted + waiting, at any instant. Needs the event log (events.enabled), and\n"
     "counts the mail that came after it was turned on. Exit code 1: there is a difference.\n"},
    {"audit", NULL, "", 0, 0, LISTING, false, cli_cmd_audit, "the balance of recipients; who changed what, and why",
     "Shows `audit balance` if the event log is on, and the latest changes since the schedulers started. Their logs have all of\n"
     "them (event `audit`).\n"},
    {"send", "test", "", 0, 0,
     CLI_HAS(CLI_TO) | CLI_HAS(CLI_FROM) | CLI_HAS(CLI_SUBJECT) | CLI_HAS(CLI_LISTEN) | CLI_HAS(CLI_NO_WAIT), false,
     cli_cmd_send_test, "send a message to the ingress and follow it",
     "Prints the dialogue and each step with its time. Use --listen if the ingress is not the first listener of the\n"
     "configuration.\n"},
    {"config", "check", "[FILE]", 0, 1, CLI_HAS(CLI_STRICT) | CLI_HAS(CLI_USER), false, cli_cmd_config_check,
     "check the configuration: errors and warnings, with line and hint",
     "Errors are faults that would stop a daemon, or make it refuse or delay mail. Files named in settings are checked too.\n"
     "As root it checks with the rights of the daemons' user: --user, else the owner of data_dir, else postrider.\n"
     "Exit code 0: no errors, 1: errors, 2: usage. With --strict warnings count as errors.\n"},
    {"config", "show", "[FILE]", 0, 1, CLI_HAS(CLI_NON_DEFAULT), false, cli_cmd_config_show,
     "effective values, including defaults (postconf)", "YAML, or JSON with -o json. Secrets are hidden.\n"},
    {"config", "diff", "[FILE]", 0, 1, CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_config_diff,
     "what a reload would change in the running scheduler, and what needs a restart",
     "Compares FILE with the configuration in use, including defaults. For a secret it shows only that it has changed.\n"
     "Changes that wait for a restart since an earlier reload are listed too. Exit code 0: no difference, 1: differences, 2:\n"
     "errors in FILE, 5: no scheduler runs.\n"},
    {"config", "set", "KEY VALUE [FILE]", 1, 3, CLI_HAS(CLI_DRY_RUN) | CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_config_set,
     "change one setting in the file (postconf -e)",
     "Comments and formatting of the file stay. KEY is a path like queue.lifetime; separate the members of a list with\n"
     "commas. The new text is checked first, and then replaces the file in one step. Running daemons use it after their next\n"
     "reload.\n"
     "Use an editor for entries of lists (routes, limits, listeners ...), values over several lines, and lists that contain\n"
     "comments.\n"},
    {"config", "apply", "[FILE]", 0, 1, CLI_HAS(CLI_DRY_RUN) | CLI_HAS(CLI_REASON) | CLI_HAS(CLI_NO_HEADERS) | CLI_HAS(CLI_USER), false, cli_cmd_config_apply,
     "make the daemons of this machine use the configuration now (postfix reload)",
     "Refuses a file with errors that `config check` finds, and shows what has changed and what needs a restart. With FILE,\n"
     "its text first replaces the file that the daemons read (--config).\n"
     "A daemon that finds an error keeps its old configuration. --dry-run is the same as `config diff`.\n"
     "Exit code 0: done, 1: errors, or a daemon refused, 5: no daemon runs here.\n"},
    {"config", "schema", "", 0, 0, 0, false, cli_cmd_config_schema, "JSON Schema of the file, for editors", NULL},
    {"config", "reference", "", 0, 0, 0, false, cli_cmd_config_reference, "every setting, as Markdown", NULL},
    {"config", "explain", "[NAME]", 0, 1, 0, false, cli_cmd_config_explain, "explain a setting, found by its own name or by Postfix's",
     "NAME is a setting of Postrider (queue.retry) or a parameter of Postfix (maximal_backoff_time). Without NAME it prints\n"
     "all known parameters of Postfix, as Markdown. Exit code 3: no such name.\n"},
    {"keys", "new", "", 0, 0, CLI_HAS(CLI_NODE) | CLI_HAS(CLI_ROLE) | CLI_HAS(CLI_DIR), false, cli_cmd_keys_new,
     "make this machine's bus key for ROLE",
     "Writes DIR/ROLE.key, which must never leave the machine, and prints a line with the public key. For a scheduler, its\n"
     "first word is the value of cluster.nodes[].key. For other roles, use the line with `postrider keys allow` on each\n"
     "scheduler. An existing key is not overwritten: move it away first.\n"},
    {"keys", "show", "", 0, 0, CLI_HAS(CLI_NO_HEADERS) | CLI_HAS(CLI_DIR), false, cli_cmd_keys_show,
     "public keys of this machine", NULL},
    {"keys", "allow", "KEY ROLE NODE", 3, 3, CLI_HAS(CLI_DIR), false, cli_cmd_keys_allow,
     "allow the holder of KEY to connect as ROLE on NODE",
     "Takes effect when the schedulers of this machine read their configuration again (SIGHUP). A node may have two keys\n"
     "while one replaces the other.\n"},
    {"keys", "deny", "KEY", 1, 1, CLI_HAS(CLI_DIR), false, cli_cmd_keys_deny, "remove KEY from the list",
     "After the next reload messages from the holder of this key are ignored, even on open connections.\n"},
    {"keys", "list", "", 0, 0, CLI_HAS(CLI_NO_HEADERS) | CLI_HAS(CLI_DIR), false, cli_cmd_keys_list,
     "keys that may connect, except those of the configuration's nodes", NULL},
    {"keys", "check", "", 0, 0, CLI_HAS(CLI_DIR) | CLI_HAS(CLI_USER), false, cli_cmd_keys_check,
     "check modes and contents of the key directory",
     "As root it checks with the rights of the daemons' user: --user, else the owner of data_dir, else postrider.\n"},
    {"dkim", "new", "[FILE]", 0, 1,
     CLI_HAS(CLI_DOMAIN) | CLI_HAS(CLI_SELECTOR) | CLI_HAS(CLI_TYPE) | CLI_HAS(CLI_BITS) | CLI_HAS(CLI_USER), false,
     cli_cmd_dkim_new, "make a key for signing mail, and print its DNS record",
     "Writes SELECTOR.DOMAIN.pem (or FILE), which only its owner can read; as root, that is the daemons' user. Never\n"
     "overwrites a file. `postrider dkim rotate` replaces a key.\n"
     "Every server can verify RSA. An Ed25519 key in addition\n"
     "makes a second signature.\n"},
    {"dkim", "dns", "[FILE]", 0, 1,
     CLI_HAS(CLI_DOMAIN) | CLI_HAS(CLI_SELECTOR) | CLI_HAS(CLI_PUBLISHED) | CLI_HAS(CLI_DNS), false, cli_cmd_dkim_dns,
     "print the DNS records of the configured keys, or of a key file",
     "Prints lines of a zone file, with strings of at most 255 octets; --output json has each text in one piece. With FILE,\n"
     "--domain and --selector say where its record belongs; without it, they select keys of the configuration. With\n"
     "--published each record is looked up instead of printed. Exit code 0: all records exist with the right key, 1: one\n"
     "does not, 5: the DNS does not answer.\n"},
    {"dkim", "rotate", "[OLD-SELECTOR]", 0, 1,
     CLI_HAS(CLI_DOMAIN) | CLI_HAS(CLI_SELECTOR) | CLI_HAS(CLI_TYPE) | CLI_HAS(CLI_BITS) | CLI_HAS(CLI_DNS) | CLI_HAS(CLI_NO_WAIT) |
         CLI_HAS(CLI_OLDER_THAN) | CLI_HAS(CLI_YES),
     false, cli_cmd_dkim_rotate, "replace the key of a domain, so that every signature can be verified all the time",
     "Makes a key beside the old one, prints its record and runs dkim.rotation.program, waits until the DNS has the record,\n"
     "changes the configuration file and reloads. Run it again after dkim.rotation.keep: it retires the old record. It can be\n"
     "interrupted at any time; the next run goes on. --selector names the new key (default: the date). --type or OLD-SELECTOR\n"
     "says which key, if the domain has several. --older-than begins only if the key is that old. In a cluster, --yes confirms\n"
     "that all deliverers have the new key. Exit code 0: nothing is left to do now, 7: it waits for the DNS (--no-wait) or\n"
     "for you, 124: the record has not appeared within --timeout (1h).\n"},
    {"dkim", "check", "FILE", 1, 1, CLI_HAS(CLI_RECORDS) | CLI_HAS(CLI_DNS) | CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_dkim_check,
     "verify the signatures of a message (- is standard input)",
     "Gets the keys from the DNS (with the name servers of the configuration), or from --records. Exit code 0: all\n"
     "signatures are valid, 7: some, 1: none, 3: the message has none, 5: no key could be fetched. A signature with l= is not\n"
     "valid if it leaves out the end of the body, because anybody can have appended that.\n"},
    {"mailauth", NULL, "FILE", 1, 1,
     CLI_HAS(CLI_CLIENT) | CLI_HAS(CLI_HELO) | CLI_HAS(CLI_FROM) | CLI_HAS(CLI_DNS) | CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_mailauth,
     "is a message from whom it says? SPF, DKIM, ARC and DMARC (- is standard input)",
     "Checks the message as the ingress does, and prints the field that it would add. SPF needs --client; --from is the\n"
     "envelope sender (default: that in Return-Path). Exit code 0: DMARC passes, 1: it fails, 3: the domain in From has no\n"
     "DMARC policy, 5: the DNS does not answer.\n"},
    {"cluster", "status", "", 0, 0, TABLE | CLI_HAS(CLI_HASH), false, cli_cmd_cluster_status,
     "members of the cluster, and the leader of each shard",
     "Asks every node of cluster.nodes. Exit code 5: something is not ready, 7: a node does not answer.\n"},
    {"cluster", "check", "[OLD]", 0, 1, 0, false, cli_cmd_cluster_check,
     "check whether nodes can be left out of the configuration",
     "Compares cluster.nodes with the members of the running cluster. Exit code 4: a member is missing in the list (the\n"
     "output names the command that removes it from the cluster), 5: no scheduler answers. With OLD, the file to be\n"
     "replaced, the schedulers are asked only if OLD has nodes that the new configuration lacks. So in all other cases the\n"
     "check does not need them.\n"},
    {"member", "add", "NODE", 1, 1, MEMBERS | CLI_HAS(CLI_LEARNER), false, cli_cmd_member_add,
     "add a node that asks to join; it votes after it has caught up",
     "First start the node, with itself in cluster.nodes of its configuration. `cluster status` then shows that it asks to\n"
     "join.\n"},
    {"member", "promote", "NODE", 1, 1, MEMBERS, false, cli_cmd_member_promote, "give a learner a vote, after it has caught up",
     NULL},
    {"member", "demote", "NODE", 1, 1, MEMBERS, false, cli_cmd_member_demote, "a voter becomes a learner", NULL},
    {"member", "remove", "NODE", 1, 1, MEMBERS, false, cli_cmd_member_remove, "remove a node from the cluster",
     "Refused (exit code 4) if the remaining nodes that respond would not be a majority.\n"},
    {"member", "replace", "NODE", 1, 1, MEMBERS, false, cli_cmd_member_replace,
     "give a node that lost its disk its old place, under the same name",
     "First start the node with an empty data directory. It gets a new id, and the old one can never vote again. With\n"
     "cluster.replace_after this happens automatically.\n"},
    {"leader", "transfer", "SHARD NODE", 2, 2, MEMBERS, false, cli_cmd_leader_transfer,
     "make this node the leader of a shard, now and later", NULL},
    {"shard", "move", "SHARD NODE", 2, 2, MEMBERS, false, cli_cmd_leader_transfer,
     "move the leadership of a shard to this node",
     "Every voter already has a replica of every shard, so no data is copied.\n"},
    {"shard", "rebalance", "", 0, 0, MEMBERS, false, cli_cmd_shard_rebalance, "distribute the shards over the nodes again", NULL},
    {"drain", NULL, "NODE", 1, 1, MEMBERS, false, cli_cmd_drain, "move all leadership away from a node, before you stop it",
     NULL},
    {"undrain", NULL, "NODE", 1, 1, MEMBERS, false, cli_cmd_undrain, "end a drain", NULL},
    {"wait", NULL, "ready|quorum-plus-one|drained NODE|leaders", 1, 2, 0, false, cli_cmd_wait,
     "wait until the cluster is ready, could lose one more node, or a node leads nothing",
     "ready: every member of the cluster serves. leaders: every shard has a leader, so mail goes on, though a node may be missing.\n"
     "quorum-plus-one: every group has one up-to-date voter more than a majority needs; a rolling restart waits for this\n"
     "between two nodes. drained NODE: other nodes lead every shard, so you may stop this one; `drain` starts that.\n"
     "--timeout limits the time (default 2m), exit code 124.\n"},
    {"snapshot", "save", "DIR", 1, 1, CLI_HAS(CLI_NODE) | CLI_HAS(CLI_ROTATE) | CLI_HAS(CLI_DAMAGED), false, cli_cmd_snapshot_save, "back up the queue while it runs, into a new directory",
     "Saves the state of each shard at one moment, which includes all mail accepted before the command began. In a cluster\n"
     "it reads from the node that leads the fewest shards, or from --node, which also works without a majority. DIR must be\n"
     "empty or missing. It contains mail, so only its owner can read it.\n"
     "Every message of the copy is read. If one is damaged the command fails, and --rotate keeps the older backups.\n"},
    {"snapshot", "check", "DIR", 1, 1, 0, false, cli_cmd_snapshot_check, "check that a backup is complete and undamaged", NULL},
    {"restore", NULL, "DIR", 1, 1, CLI_HAS(CLI_NEW_CLUSTER) | CLI_HAS(CLI_IF_EMPTY) | CLI_HAS(CLI_DAMAGED) | CLI_HAS(CLI_USER), false, cli_cmd_restore,
     "start a new cluster with the mail of a backup",
     "The daemons must be stopped, and data_dir must not contain a queue (exit code 4: there is one). At first this node is\n"
     "the only member. Others start with empty directories and are added with `member add`. Nodes of the old cluster cannot\n"
     "join.\n"
     "If the folder has several backups (snapshot save --rotate), the newest one is used.\n"
     "As root, the files are given to user postrider (or nobody), or to the one of --user.\n"},
    {"passwd", "set", "LOGIN", 1, 1, CLI_HAS(CLI_FILE) | CLI_HAS(CLI_NO_SCRAM), false, cli_cmd_passwd_set,
     "add a user of the ingress, or change a password",
     "Asks for the password on the terminal, or reads it from the first line of standard input. It stores a yescrypt hash,\n"
     "and keys for SCRAM-SHA-256. A running ingress notices the change. Without --file it uses ingress.auth.users of the\n"
     "configuration.\n"},
    {"passwd", "delete", "LOGIN", 1, 1, CLI_HAS(CLI_FILE), false, cli_cmd_passwd_delete, "remove a user of the ingress", NULL},
    {"passwd", "verify", "LOGIN", 1, 1, CLI_HAS(CLI_FILE), false, cli_cmd_passwd_verify, "check a password",
     "Exit code 0: yes, 6: no, 3: there is no such login.\n"},
    {"passwd", "list", "", 0, 0, CLI_HAS(CLI_FILE), false, cli_cmd_passwd_list, "users of the ingress", NULL},
    {"table", "list", "", 0, 0, CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_table_list, "lookup tables of the configuration", NULL},
    {"table", "query", "NAME KEY...", 2, ANY_ARGS, 0, false, cli_cmd_table_query, "look up keys in a table (postmap -q)",
     "Looks up the key as the daemons do, and prints the value; of several keys each that is found, a tab, and its value. With -\n"
     "as KEY it reads them from standard input, one a line. Exit code 0: something was found, 3: nothing, 5: a key got no answer\n"
     "now, 2: there is no such table.\n"},
    {"table", "check", "[NAME...]", 0, ANY_ARGS, 0, false, cli_cmd_table_check, "read tables and report errors in them",
     "Exit code 1: a table cannot be used; the first error is printed, with file and line.\n"},
    {"table", "expand", "[ADDRESS]", 0, 1, CLI_HAS(CLI_FROM) | CLI_HAS(CLI_HEADER) | CLI_HAS(CLI_NO_HEADERS), false,
     cli_cmd_table_expand,
     "show step by step how a recipient, or with --from a sender, is rewritten (sendmail -bv)",
     "Shows what the ingress does with the address in the envelope. With --header it shows To and Cc (with --from: From and\n"
     "the like) in mail from clients who may relay; see `rewrite` in the configuration. -o name prints only the results.\n"
     "Exit code 0: done, 3: unknown user of a virtual domain, 4: a loop, or a value in a table is not an address, 5: a table\n"
     "does not answer.\n"},
    {"explain", NULL, "", 0, 0,
     CLI_HAS(CLI_CLIENT) | CLI_HAS(CLI_HELO) | CLI_HAS(CLI_FROM) | CLI_HAS(CLI_TO) | CLI_HAS(CLI_LOGIN) | CLI_HAS(CLI_LISTENER) |
         CLI_HAS(CLI_TENANT) | CLI_HAS(CLI_NO_HEADERS),
     false, cli_cmd_explain, "how would this mail be sent? with --client: would the ingress accept it?",
     "Sends nothing. With only --to: prints next hops, their addresses, TLS, sources and limits, each with the setting that\n"
     "decides, and what the scheduler reports about the destination now. --from, --login and --tenant select the pool of sources\n"
     "and the limits of the tenant. Exit code 0: the mail can be sent, 4: it would return to its sender, 5: it would wait, because no\n"
     "next hop can be found now.\n"
     "With --client: prints each rule of the ingress, with its code and its DNS and table look-ups, and which rule decides;\n"
     "later rules are shown too. Exit code 0: accepted, 4: refused.\n"},
    {"tls", "send-reports", "[DOMAIN]", 0, 1, WISHES, false, cli_cmd_tls_reports_send, "send TLS reports now",
     "Reports all sessions that are counted and not reported yet, today's too. Later ones come in another report. Exit code 3:\n"
     "there are none.\n"},
    {"tls", "reports", "[DOMAIN]", 0, 1, SORTED | CLI_HAS(CLI_TOP), false, cli_cmd_tls_reports, "sessions counted for TLS reports, by day and domain",
     "Needs delivery.tls_reports.from. With -o json each row has the report that would be sent now.\n"},
    {"tls", NULL, "DOMAIN", 1, 1, CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_tls, "try TLS with the hosts of a domain: what would happen to mail, and why",
     "Looks up TLSA records and the MTA-STS policy as a deliverer would, and connects to each host from this machine's own address.\n"
     "It sends no mail and does not log in. Exit code 0: mail would be sent, 5: it would wait, 4: it would be returned.\n"
     "For TLS reports see `postrider tls reports` and `postrider tls send-reports`.\n"},
    {"reply", "list", "", 0, 0, CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_reply_list, "rules for refusals by other hosts, in their order", NULL},
    {"reply", "explain", "REPLY [HOST]", 1, 2, 0, false, cli_cmd_reply_explain, "what follows from a refusal by another host?",
     "REPLY is a refusal as it is in the log, in quotes. HOST is the name of the host, for rules that are for one host only. Exit\n"
     "code 0: a rule matches, 3: none does, so the code of the reply decides.\n"},
    {"reply", "heard", "[DESTINATION]", 0, 1, TABLE, false, cli_cmd_reply_heard, "what other hosts want no mail from now, why and until when",
     "A refusal can ask for silence or for a rate: from one of our sources, of a sender's domain, of a tenant, for a recipient, or\n"
     "from all. All deliverers keep to it. Alerts of rules are listed too.\n"},
    {"reply", "forget", "DESTINATION [ABOUT [NAME]]", 1, 3, WISHES, false, cli_cmd_reply_forget, "end such a silence now",
     "Ends all of the destination, or one: ABOUT and NAME are as in `reply heard`. Mail that is due goes there again, one message\n"
     "first; `queue flush` also tries what was put off.\n"},
    {"reply", "shipped", "", 0, 0, 0, false, cli_cmd_reply_shipped, "print the providers, limits and rules that come with Postrider, as YAML",
     "Copy what you want to change into the configuration, or save all of it and name the file in provider_file.\n"},
    {"rates", "reset", "LIMIT BY WHO", 3, 3, WISHES, false, cli_cmd_rates_reset,
     "reset a count, so that its owner may send again",
     "Write the name as in the list: postrider rates reset messages client 192.0.2.1\n"},
    {"rates", NULL, "[LIMIT [BY]]", 0, 2, SORTED | CLI_HAS(CLI_TOP), false, cli_cmd_rates,
     "counts closest to their limits in ingress.rates",
     "LIMIT is messages, recipients, connections or bytes; BY is client, sender, sender_domain, login or tenant.\n"},
    {"consumers", "move", "NAME PLACE", 2, 2, WISHES, false, cli_cmd_consumers_move, "let a consumer repeat or skip events",
     "PLACE is oldest, now, a time ago such as 2h, or a position as `postrider consumers` shows it. The old position is printed, so\n"
     "you can go back to it.\n"},
    {"consumers", NULL, "", 0, 0, SORTED, false, cli_cmd_consumers, "files, webhooks and Kafka topics that get the events, and how far they are",
     "BEHIND counts all events after the position, also those that the consumer leaves out. LAG is the age of the oldest one.\n"
     "MISSED counts events that the log dropped before the consumer had them. -o wide adds where the events go.\n"},
    {"notes", "forget", "KEY", 1, 1, WISHES, false, cli_cmd_notes_forget, "forget what is known about a client",
     "Write the key as in the list, in quotes if it has blanks. Ingress nodes may use it for another ten seconds.\n"},
    {"notes", NULL, "[PREFIX]", 0, 1, SORTED | CLI_HAS(CLI_TOP), false, cli_cmd_notes,
     "what the cluster has learned: greylist, screen, MTA-STS policies",
     "PREFIX is the beginning of the keys: greylist/192.0.2., screen/ or mta-sts/\n"},
    {"suppress", "list", "[TEXT]", 0, 1, LISTING | OF_ENTRY | CLI_HAS(CLI_CAUSE), false, cli_cmd_suppress_list, "addresses that get no more mail",
     "TEXT is a part of the address, like @example.com. With --tenant the entries for all tenants are shown too.\n"},
    {"suppress", "show", "ADDRESS", 1, 1, TABLE | CLI_HAS(CLI_TENANT), false, cli_cmd_suppress_show, "why an address gets no more mail",
     "Exit code 3: it is not on the suppression list.\n"},
    {"suppress", "add", "ADDRESS...", 1, ANY_ARGS, NEW_ENTRY, false, cli_cmd_suppress_add, "send no more mail to these addresses",
     "Without --tenant the entry is for all tenants, and without --list for all their mail. Queued mail is dropped when its turn\n"
     "comes. The cause is manual unless you name another: that stops all classes of mail, for ever unless you give --for.\n"},
    {"suppress", "rm", "ADDRESS...", 1, ANY_ARGS, WISHES | OF_ENTRY, false, cli_cmd_suppress_rm, "send mail to these addresses again",
     "Removes all entries of the address, or only those of --tenant and --list. Exit code 3: there was none.\n"},
    {"suppress", "import", "FILE", 1, 1, NEW_ENTRY, false, cli_cmd_suppress_import, "add the addresses of a file to the suppression list",
     "FILE has an address on each line, or is CSV or JSON as mail services export it; - is standard input. Columns may be named\n"
     "address (or email, recipient), tenant, list, cause and reason; the options fill in what a line leaves out, as for\n"
     "`suppress add`. Bad or ambiguous lines are named and skipped: exit code 7.\n"},
    {"token", "new", "NAME [TENANT] [SETTING...] [SENDER...]", 1, ANY_ARGS, CLI_HAS(CLI_FILE), false, cli_cmd_token_new, "allow an application to send over HTTP",
     "Prints the token, which is stored nowhere, and adds a line with its hash to the file: name, tenant, hash. SETTING is\n"
     "class=bulk, campaign=NAME, pool=NAME, or may_set=pool for what requests may name; SENDER is an address that the token can\n"
     "use, or @example.com. You may also add them to the line later. To revoke a token, delete its line. A running ingress\n"
     "notices both changes. Without --file it uses ingress.http.tokens of the configuration.\n"},
    {"token", "list", "", 0, 0, CLI_HAS(CLI_FILE) | CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_token_list,
     "applications that may send over HTTP", NULL},
    {"sendmail", NULL, "[RECIPIENT...]", 0, ANY_ARGS, 0, false, cli_cmd_family,
     "send a message from standard input (compatible with sendmail)",
     "Called by this name through a link, or as `postrider sendmail`. Its options:\n"
     "  -t              recipients from To, Cc and Bcc; Bcc is removed\n"
     "  -f ADDRESS      envelope sender (default: who calls); -F NAME for the From field\n"
     "  -i, -oi         a dot alone does not end the message\n"
     "  -N never|success,failure,delay   -R full|hdrs   -V ID   reports (RFC 3461)\n"
     "  -bs             speak SMTP on standard input and output\n"
     "  -bv             ask whether recipients are taken, send nothing\n"
     "  -bp             list the queue (mailq)\n"
     "  -q              hand over what waited for an ingress, and try deferred mail now; -q5s: hand over every 5 s\n"
     "  -C FILE         configuration;   -v: show the dialogue\n"
     "Exit codes are those of sysexits.h: 0 means that the message is on a disk, 64 usage, 65 bad message or address, 67 no\n"
     "such user, 69 refused, 75 try again, 77 not permitted, 78 configuration.\n"},
    {"mailq", NULL, "", 0, 0, 0, false, cli_cmd_family, "the queue as Postfix prints it", NULL},
    {"postqueue", NULL, "-p|-j|-f|-i ID|-s SITE", 0, ANY_ARGS, 0, false, cli_cmd_family, "list or flush the queue, as Postfix does",
     "-p list, -j the same as JSON lines, -f try all deferred mail, -i one message, -s one destination; -c FILE configuration.\n"},
    {"postsuper", NULL, "-d|-h|-H|-r ID...", 0, ANY_ARGS, 0, false, cli_cmd_family, "change messages, like Postfix's postsuper",
     "-d delete, -h hold, -H release, -r requeue. ID: a queue id; - for a list on standard input; ALL for all messages, or\n"
     "for those of the queues named after it: deferred, active, incoming, hold. -c FILE configuration.\n"},
    {"sink", "behave", "[MANNER]", 0, 1, CLI_HAS(CLI_HTTP), false, cli_cmd_sink_behave,
     "show or change how the sink of `postrider dev` treats mail",
     "good: accepts everything at once; throttle: allows four connections, others get 421; greylist: accepts the second\n"
     "attempt; bounce: one in a hundred recipients is unknown; full: one in ten mailboxes is full; slow: answers after 2 s;\n"
     "busy: refuses four of five connections; broken-tls: offers STARTTLS and then hangs up; gmail, outlook, yahoo, apple,\n"
     "blocked: as a large provider, with a quota for each address that it does not announce. `dest list`, `top` and the\n"
     "dashboard show the effect. Without MANNER it also shows how many refusals there were.\n"},
    {"sink", "run", "", 0, 0, CLI_HAS(CLI_LISTEN) | CLI_HAS(CLI_HTTP) | CLI_HAS(CLI_BEHAVE), true, cli_cmd_sink_run,
     "accept all mail by SMTP and keep the latest in memory", NULL},
    {"sink", "list", "", 0, 0, LISTING | CLI_HAS(CLI_HTTP), true, cli_cmd_sink_list, "messages in the sink of `postrider dev`", NULL},
    {"sink", "cat", "N", 1, 1, CLI_HAS(CLI_HTTP), true, cli_cmd_sink_cat, "content of a message in the sink", NULL},
    {"doctor", NULL, "[DIR]", 0, 1, CLI_HAS(CLI_DOMAIN) | CLI_HAS(CLI_DNS) | CLI_HAS(CLI_NO_HEADERS), false, cli_cmd_doctor,
     "find problems on this machine or in a domain, and collect facts for support",
     "Checks this machine and prints advice: configuration, schedulers, ports, disk, clock, DNS, names of our addresses,\n"
     "limits, keys. With DIR it also writes a report there and to DIR.tar.gz, which you can send to whoever helps you:\n"
     "versions, settings without secrets, status, cluster, destinations, metrics, latest events and log lines. It contains\n"
     "no message content, but it does contain addresses, so read it first. Exit code 1: something is wrong.\n"
     "With --domain it checks instead whether large providers (Gmail, Yahoo, Microsoft, Apple) accept mail from that\n"
     "domain, sent with this configuration: SPF, DKIM, DMARC, names of our addresses, a way back for replies. For each fault\n"
     "it says what to do, and prints the line to publish in the DNS. Exit code 5: the DNS does not answer.\n"},
    {"completion", NULL, "bash|zsh|fish", 1, 1, 0, false, cli_cmd_completion, "completion script for a shell",
     "Run source <(postrider completion bash), or put the output where your shell looks for it; an installed package has\n"
     "done that.\n"},
    {"man", NULL, "[PAGE]", 0, 1, 0, true, cli_cmd_man, "a manual page in troff; without PAGE the list of pages", NULL},
    {"version", NULL, "", 0, 0, 0, false, cli_cmd_version, "print the version", NULL},
    {"help", NULL, "[NOUN [VERB]]", 0, 2, 0, false, cli_cmd_help, "print help", NULL},
};
const size_t cli_n_commands = PR_ARRAY_LEN(cli_commands);
