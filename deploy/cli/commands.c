/* commands.c - every command of postrider, in the order of its help. */
#include "common/base/alloc.h"
#include "deploy/cli/base/commands.h"
#include "deploy/cli/commands/campaign/hours.h"
#include "deploy/cli/commands/campaign/states.h"
#include "deploy/cli/customers/erase.h"
#include "deploy/cli/names.h"

#define TAKES(...) ((const enum cli_option[]){__VA_ARGS__, CLI_OPTION_NR})
#define FILTER CLI_STATE, CLI_DOMAIN, CLI_DESTINATION, CLI_SENDER, CLI_RECIPIENT, CLI_OLDER_THAN, CLI_TENANT, CLI_CAMPAIGN
#define TABLE CLI_NO_HEADERS, CLI_WATCH
#define SORTED TABLE, CLI_SORT_BY
#define LISTING TABLE, CLI_LIMIT
#define CHANGE FILTER, CLI_ALL, CLI_REASON, CLI_DRY_RUN, CLI_YES, CLI_SELECTION
#define WISHES CLI_REASON, CLI_DRY_RUN
#define SUSPEND WISHES, CLI_FOR
#define SET_LIMITS SUSPEND, CLI_CONNECTIONS, CLI_RATE
#define MEMBERS WISHES, CLI_NO_WAIT
#define OF_ENTRY CLI_TENANT, CLI_LIST
#define READS_LIST CLI_ENCODING, CLI_ADDRESS_COLUMN, CLI_IGNORE_COLUMN, CLI_MULTILINE
#define NEW_ENTRY SUSPEND, OF_ENTRY, CLI_CAUSE, CLI_NEW_NAME
#define OF_STATS LISTING, CLI_TENANT, CLI_PROVIDER, CLI_CAMPAIGN, CLI_SOURCE, CLI_SINCE, CLI_UNTIL
#define ANY_ARGS 100000

#define RECALLS "Deliverers give back the messages that they have not begun to send.\n"
#define SELECTOR "Select messages as in `msg retry`.\n"

const char *const cli_group_titles[CLI_UNLISTED] = {
    [CLI_SETUP] = "Running and configuring",
    [CLI_MONITOR] = "Monitoring and troubleshooting",
    [CLI_QUEUE] = "Queue and messages",
    [CLI_SHAPING] = "Traffic shaping and back-off",
    [CLI_CUSTOMERS] = "Tenants, sending domains, credentials and webhooks",
    [CLI_SUPPRESSION] = "Suppression list",
    [CLI_EVENTS] = "Events and auditing",
    [CLI_SECURITY] = "DKIM, DMARC and TLS",
    [CLI_CLIENTS] = "Users, tokens and client limits",
    [CLI_CLUSTER] = "Cluster",
    [CLI_BACKUP] = "Backup and restore",
    [CLI_TESTING] = "Sandbox and testing",
    [CLI_POSTFIX] = "Sendmail and Postfix compatibility",
    [CLI_ABOUT] = "Help and version",
};

const struct cli_command cli_commands[] = {
    {"init", NULL, "[FILE]", 0, 1,
     TAKES(CLI_HOSTNAME, CLI_DOMAIN, CLI_TRUST, CLI_LISTEN, CLI_RELAY, CLI_RELAY_LOGIN, CLI_SELECTOR, CLI_DATA_DIR,
     CLI_MAILINGS, CLI_WARM_UP, CLI_SERVICE, CLI_TLS_CERT, CLI_TLS_KEY, CLI_SUBMISSION, CLI_HTTP_API, CLI_UNSUBSCRIBE,
     CLI_USER, CLI_YES), CLI_SETUP, cli_cmd_init, "write a configuration that is safe for a first campaign, and print its DNS records",
     "On a terminal it asks for the host name, the sending domain, the trusted networks and the SMTP address, and\n"
     "whether mail leaves directly or through a relay. It asks nothing if options give the first four; --yes takes\n"
     "the defaults. It writes FILE (default /etc/postrider/postrider.yaml), and beside it a DKIM key, a secret for\n"
     "return paths and the relay's password. Provider limits, signing, suppression and events are on.\n"
     "--mailings needs a TLS certificate, by default tls/tls.crt and tls/tls.key beside FILE, and writes admin.token.\n"
     "--service needs a TLS certificate. It also enables the reputation guard and self-service, and writes admin.token.\n"
     "Exit code 2: an answer is missing or wrong, 4: FILE exists. No file is ever overwritten.\n"},
    {"run", NULL, "", 0, 0, TAKES(CLI_USER), CLI_SETUP, cli_cmd_run, "run the scheduler, ingress and deliverer on this machine",
     "Starts the three daemons with the same configuration, restarts any that exits, and stops them in order on SIGTERM or\n"
     "SIGINT. SIGHUP reloads the configuration. Logs go to standard error.\n"
     "When started as root, it runs the daemons as --user, by default postrider (or nobody).\n"},
    {"config", "check", "[FILE]", 0, 1, TAKES(CLI_STRICT, CLI_OFFLINE, CLI_USER, CLI_SECRETS_PENDING), CLI_SETUP, cli_cmd_config_check,
     "check the configuration and report errors and warnings by line",
     "An error would stop a daemon, or make it reject or delay mail. Files named in settings are checked too. As root, it\n"
     "checks with the permissions of the daemons' user: --user, else the owner of data_dir, else postrider.\n"
     "Exit code 0: no errors, 1: errors, 2: usage. With --strict, warnings count as errors.\n"},
    {"config", "show", "[FILE]", 0, 1, TAKES(CLI_NON_DEFAULT), CLI_SETUP, cli_cmd_config_show,
     "print the effective settings, including defaults (postconf)", "Prints YAML, or JSON with -o json. Secrets are hidden.\n"},
    {"config", "diff", "[FILE]", 0, 1, TAKES(CLI_NO_HEADERS), CLI_SETUP, cli_cmd_config_diff,
     "show what a reload would change, and what needs a restart",
     "Compares FILE with the running scheduler's configuration, including defaults. For a secret it shows only that it has\n"
     "changed. Changes from an earlier reload that still need a restart are listed too.\n"
     "Exit code 0: no differences, 1: differences, 2: errors in FILE, 5: no scheduler is running.\n"},
    {"config", "set", "KEY VALUE [KEY VALUE...] [FILE]", 1, ANY_ARGS, TAKES(CLI_DRY_RUN, CLI_NO_HEADERS), CLI_SETUP, cli_cmd_config_set,
     "change settings in the file (postconf -e)",
     "Preserves comments and formatting. KEY is a path like queue.lifetime; separate list items with commas. The result is\n"
     "checked before it atomically replaces the file. Running daemons use it after their next reload.\n"
     "Settings that need each other, like a certificate and its key, go into one call. KEY[] adds an entry to a list.\n"
     "Use an editor to change entries (routes, limits ...), multi-line values, and lists that contain comments.\n"},
    {"config", "apply", "[FILE]", 0, 1, TAKES(CLI_DRY_RUN, CLI_REASON, CLI_NO_HEADERS, CLI_USER),
     CLI_SETUP, cli_cmd_config_apply, "reload the daemons on this machine (postfix reload)",
     "Refuses a file that fails `config check`. Shows what has changed and what needs a restart. With FILE, it installs\n"
     "FILE as the daemons' configuration (--config), or into their configuration directory, and then reloads.\n"
     "A daemon that finds an error keeps its old configuration.\n"
     "--dry-run is the same as `config diff`.\n"
     "Exit code 0: done, 1: errors, or a daemon refused, 5: no daemon is running here.\n"},
    {"config", "explain", "[NAME]", 0, 1, NULL, CLI_SETUP, cli_cmd_config_explain, "explain a setting, by its Postrider or Postfix name",
     "NAME is a Postrider setting (queue.retry) or a Postfix parameter (maximal_backoff_time). Without NAME it prints all\n"
     "known Postfix parameters as Markdown.\n"
     "Exit code 3: unknown name.\n"},
    {"config", "schema", "", 0, 0, NULL, CLI_SETUP, cli_cmd_config_schema, "print the configuration's JSON Schema, for editors", NULL},
    {"config", "reference", "", 0, 0, NULL, CLI_SETUP, cli_cmd_config_reference, "print the reference of all settings as Markdown", NULL},
    {"table", "list", "", 0, 0, TAKES(CLI_NO_HEADERS), CLI_SETUP, cli_cmd_table_list, "list the configured lookup tables", NULL},
    {"table", "query", "NAME KEY...", 2, ANY_ARGS, NULL, CLI_SETUP, cli_cmd_table_query, "look up keys in a table (postmap -q)",
     "Looks up the key as the daemons do and prints the value. With several keys, it prints each key found, a tab, and its\n"
     "value. If KEY is -, keys are read from standard input, one per line.\n"
     "Exit code 0: something was found, 3: nothing was found, 5: a lookup failed temporarily, 2: unknown table.\n"},
    {"table", "check", "[NAME...]", 0, ANY_ARGS, NULL, CLI_SETUP, cli_cmd_table_check, "load tables and report errors in them",
     "Exit code 1: a table is unusable; the first error is printed with its file and line.\n"},
    {"table", "expand", "[ADDRESS]", 0, 1, TAKES(CLI_FROM, CLI_HEADER, CLI_NO_HEADERS), CLI_SETUP,
     cli_cmd_table_expand, "show how a recipient, or with --from a sender, is rewritten (sendmail -bv)",
     "Shows each step that the ingress applies to the envelope address. With --header it shows the rewriting of To and Cc\n"
     "(with --from: From and similar fields) in mail from clients that may relay; see `rewrite` in the configuration. -o\n"
     "name prints only the results.\n"
     "Exit code 0: done, 3: unknown user in a virtual domain, 4: a loop, or a table value is not an address, 5: a table is\n"
     "unavailable.\n"},
    {"status", NULL, "", 0, 0, TAKES(TABLE, CLI_PLUGIN), CLI_MONITOR, cli_cmd_status, "show the health of the daemons and the size of the queue",
     "Exit code 5: something is not ready. With --check, 0: healthy; 1: there are only warnings; 2: health is degraded, or no\n"
     "scheduler answers; 3: wrong arguments, or it lacks a configuration or rights. It then ends within 8 s, or --timeout.\n"},
    {"top", NULL, "", 0, 0, TAKES(CLI_ONCE, CLI_TOP), CLI_MONITOR, cli_cmd_top,
     "show live rates, queue size and the busiest destinations",
     "Refreshes every two seconds until Ctrl-C. With --once it prints once and exits.\n"},
    {"doctor", NULL, "[DIR]", 0, 1, TAKES(CLI_DOMAIN, CLI_TO, CLI_FROM, CLI_SOURCE, CLI_DNS, CLI_NO_HEADERS), CLI_MONITOR, cli_cmd_doctor,
     "diagnose this machine or a sending domain; create a support bundle",
     "Checks the configuration, the running daemons, ports, disk, clock, DNS, keys and back-offs, and prints advice.\n"
     "Exit code 1: it found a problem. Run it where a deliverer runs.\n"
     "It rehearses a delivery to --to, or to delivery.rehearse_to, from each source or only from --source, and stops after\n"
     "RCPT, so no message is sent. It also opens an unsubscribe link and offers a bounce at their public addresses.\n"
     "With DIR it also writes a support bundle to DIR and DIR.tar.gz: versions, settings without secrets, status, cluster,\n"
     "destinations, metrics, recent events and log lines. The bundle contains addresses but no message content; review it\n"
     "before you share it.\n"
     "With --domain it checks only whether mail from that domain, sent with this configuration, meets the sender\n"
     "requirements of Gmail, Yahoo, Microsoft and Apple: SPF, DKIM, DMARC, reverse DNS, and a working return path. For each\n"
     "problem it prints the fix and the DNS record to publish. Exit code 5: DNS is unavailable.\n"},
    {"explain", NULL, "", 0, 0, TAKES(CLI_CLIENT, CLI_HELO, CLI_FROM, CLI_TO, CLI_LOGIN,
     CLI_LISTENER, CLI_TENANT, CLI_NO_HEADERS), CLI_MONITOR, cli_cmd_explain,
     "show how mail would be routed, or with --client whether it is accepted",
     "Sends nothing. With only --to, it prints the next hops, their addresses, TLS policy, sources and limits, each with the\n"
     "setting responsible, and the destination's current state. --from, --login and --tenant select the source pool and the\n"
     "tenant's limits. Exit code 0: the mail can be sent, 4: it would bounce, 5: it would be deferred because no next hop\n"
     "can be found now.\n"
     "With --client, it prints each ingress rule with its reply code and its DNS and table lookups, and marks the rule that\n"
     "decides; later rules are shown too. Exit code 0: accepted, 4: rejected.\n"},
    {"trace", "ingress", "[PEER]", 0, 1, TAKES(CLI_LIMIT), CLI_MONITOR, cli_cmd_trace_ingress,
     "show live transcripts of incoming SMTP sessions",
     "Shows sessions that start from now on. PEER is part of the client's address. Message content is only counted, and the\n"
     "client's AUTH lines are shown as `***`. Works with the ingress on this machine, through its unix socket.\n"},
    {"trace", "egress", "[PEER]", 0, 1, TAKES(CLI_LIMIT), CLI_MONITOR, cli_cmd_trace_egress,
     "show live transcripts of outgoing SMTP sessions",
     "Shows connections made from now on. PEER is part of the remote host's name or address. Works with the deliverer on\n"
     "this machine, through its unix socket.\n"},
    {"queue", "list", "", 0, 0, TAKES(LISTING, FILTER), CLI_QUEUE, cli_cmd_queue_list, "list queued messages (mailq, postqueue -p)",
     "-o name prints only ids, -o jsonl one object per line, -o mailq the format of sendmail's mailq.\n"},
    {"queue", "shape", "", 0, 0, TAKES(SORTED, CLI_TOP), CLI_QUEUE, cli_cmd_queue_shape,
     "count messages by destination and age (qshape)", NULL},
    {"queue", "export", "DIR", 1, 1, TAKES(FILTER, CLI_DRY_RUN, CLI_YES), CLI_QUEUE, cli_cmd_queue_export,
     "move queued mail into Postfix queue files",
     "DIR is the queue directory of a stopped Postfix, or a new directory that `migrate queue` can read later. Exported\n"
     "messages leave Postrider's queue. After an interruption run the same command again: no mail is lost or duplicated.\n"
     "Exit code 4: Postfix is running, or --yes is missing, 7: some messages stay in the queue; each is listed with its reason.\n"},
    {"queue", "flush", "[DESTINATION]", 0, 1, TAKES(WISHES, CLI_CAMPAIGN, CLI_TENANT), CLI_QUEUE, cli_cmd_queue_flush,
     "retry deferred mail and suspended destinations now (postqueue -f, -s)",
     "A suspended destination is probed with a single message first. Without DESTINATION, all destinations are flushed. With\n"
     "--campaign or --tenant, only that mail is retried, and DESTINATION must be a domain.\n"},
    {"queue", "init", "", 0, 0, NULL, CLI_QUEUE, cli_cmd_queue_init, "let a machine that has lost its queue start with an empty one",
     "A machine that has had a queue waits for it, because its disk may only be unmounted. An empty queue knows no waiting\n"
     "mail, unsubscribes or tenants, so use `restore` if you have a backup. Exit code 4: data_dir has a queue.\n"},
    {"msg", "find", "[ADDRESS]", 0, 1, TAKES(LISTING, CLI_SORT_BY, CLI_RECIPIENT, CLI_DOMAIN, CLI_SENDER,
     CLI_MESSAGE_ID, CLI_TENANT, CLI_CAMPAIGN, CLI_SINCE, CLI_UNTIL, CLI_OUTCOME), CLI_QUEUE, cli_cmd_msg_find,
     "search queued and delivered mail by address, Message-ID or campaign",
     "With ADDRESS, lists the queued, finished and refused mail to that recipient, and its suppressions.\n"
     "Otherwise, searches the event log and the in-memory history (admin.history).\n"
     "The newest mail comes first. All options must match. A search for an alias also finds mail to its members.\n"
     "`msg trace` shows a message's full history.\n"
     "Exit code 3: nothing was found.\n"},
    {"msg", "get", "ID", 1, 1, TAKES(CLI_WATCH), CLI_QUEUE, cli_cmd_msg_get,
     "show a message's envelope, recipients and delivery attempts", NULL},
    {"msg", "why", "ID", 1, 1, TAKES(CLI_WATCH), CLI_QUEUE, cli_cmd_why, "say why a message waits, until when, and what to do", NULL},
    {"msg", "cat", "ID", 1, 1, NULL, CLI_QUEUE, cli_cmd_msg_cat, "print a message's content (postcat -q)",
     "After its delivery, it is there for as long as keep.mail says. Signatures and each reader's links are added when it leaves.\n"},
    {"msg", "resend", "ID", 1, 1, TAKES(CLI_TO, CLI_REASON), CLI_QUEUE, cli_cmd_msg_resend, "send a kept message again",
     "It goes to the same recipients, or to the one address in --to. It is a new message with its own Message-ID, and obeys\n"
     "today's suppressions, routes and limits. Exit code 3: it is not kept, 4: it is still queued, or may not be sent.\n"},
    {"msg", "trace", "ID", 1, 1, TAKES(CLI_WATCH), CLI_QUEUE, cli_cmd_msg_trace, "show a message's history, even after delivery",
     "The history comes from memory (admin.history) and from the event log, on every node that has led the message's shard.\n"
     "ID is a queue id, a Message-ID, or the text after `id` in the Received field that Postrider added. To search by\n"
     "recipient or sender, use `msg find`.\n"},
    {"msg", "retry", "[ID...]", 0, ANY_ARGS, TAKES(CHANGE), CLI_QUEUE, cli_cmd_msg_retry, "retry messages now (postqueue -i)",
     "Select messages by id, by any combination of --state, --domain, --destination, --sender, --recipient, --tenant,\n"
     "--campaign and --older-than, or with --all. --recipient, --domain and --destination leave a message's other\n"
     "recipients alone. A filter first shows how many messages and recipients it selects, and takes no others when you\n"
     "confirm. --dry-run only shows that; --yes takes what matches when the command starts.\n"},
    {"msg", "hold", "[ID...]", 0, ANY_ARGS, TAKES(CHANGE), CLI_QUEUE, cli_cmd_msg_hold, "put messages on hold (postsuper -h)", RECALLS SELECTOR},
    {"msg", "release", "[ID...]", 0, ANY_ARGS, TAKES(CHANGE), CLI_QUEUE, cli_cmd_msg_release, "release messages from hold (postsuper -H)",
     SELECTOR},
    {"msg", "delete", "[ID...]", 0, ANY_ARGS, TAKES(CHANGE), CLI_QUEUE, cli_cmd_msg_delete,
     "delete messages without notifying the sender (postsuper -d)",
     RECALLS "One whose SMTP transaction has begun may still arrive, but is not tried again.\n" SELECTOR},
    {"msg", "bounce", "[ID...]", 0, ANY_ARGS, TAKES(CHANGE), CLI_QUEUE, cli_cmd_msg_bounce, "bounce messages now",
     "The bounce contains the text of --reason. No bounce is sent to the null sender or if the sender asked for none\n"
     "(NOTIFY=NEVER). Messages in delivery are skipped: try again when the attempt has finished.\n"
     "\n" SELECTOR},
    {"msg", "redirect", "[ID...]", 0, ANY_ARGS, TAKES(CHANGE, CLI_TO), CLI_QUEUE, cli_cmd_msg_redirect,
     "replace the recipients of messages (--to)",
     "The comma-separated addresses in --to replace the selected recipients; a message's other recipients keep their mail.\n"
     "Ids and content are kept. The message's lifetime begins again, and the new recipients are not on hold.\n"
     "Messages in delivery are skipped: hold them first.\n"
     "\n" SELECTOR},
    {"msg", "requeue", "[ID...]", 0, ANY_ARGS, TAKES(CHANGE), CLI_QUEUE, cli_cmd_msg_requeue,
     "requeue messages: rewrite addresses, choose new sources (postsuper -r)",
     "Looks up the addresses again in the `rewrite` tables of the scheduler's current configuration and chooses new sources.\n"
     "Ids are kept. The lifetime and attempt count are reset, and any hold is released. Restrictions are not checked again,\n"
     "because they apply to clients. Messages in delivery are skipped: try again when the attempt has finished.\n"
     "\n" SELECTOR},
    {"dest", "list", "", 0, 0, TAKES(LISTING, SORTED), CLI_SHAPING, cli_cmd_dest_list,
     "list destinations with their queued mail, connections and delays", NULL},
    {"dest", "show", "DESTINATION", 1, 1, TAKES(CLI_WATCH, CLI_LIMIT), CLI_SHAPING, cli_cmd_dest_show,
     "show one destination, its learned limits and latest replies", "A destination is a domain, or a next hop as written in routes; see `dest list`.\n"},
    {"dest", "why", "DESTINATION", 1, 1, TAKES(CLI_WATCH), CLI_SHAPING, cli_cmd_why,
     "say why its mail waits, until when, and what to do", NULL},
    {"dest", "suspend", "DESTINATION", 1, 1, TAKES(SUSPEND), CLI_SHAPING, cli_cmd_suspend,
     "pause delivery to a destination (Postfix: defer_transports)",
     "Applies to the whole cluster until you resume it, or for the time of --for; `queue flush` does not end it.\n"
     "Deliveries in progress are completed. Other mail waits for up to 30 days. `'*'` means all destinations.\n"},
    {"dest", "resume", "DESTINATION", 1, 1, TAKES(WISHES), CLI_SHAPING, cli_cmd_resume, "resume delivery to a destination", NULL},
    {"dest", "set", "DESTINATION", 1, 1, TAKES(SET_LIMITS), CLI_SHAPING, cli_cmd_set_limits,
     "override a destination's limits temporarily (pmta set queue --mode=backoff)",
     "The new limits may be lower or higher than the configured ones. They apply to the whole cluster and survive leader\n"
     "changes. Other limits stay as configured. Each `set` replaces the previous one. Connections above a\n"
     "lowered limit close after their current message.\n"},
    {"dest", "unset", "DESTINATION", 1, 1, TAKES(WISHES), CLI_SHAPING, cli_cmd_unset_limits, "restore a destination's configured limits", NULL},
    {"provider", "suspend", "PROVIDER", 1, 1, TAKES(SUSPEND), CLI_SHAPING, cli_cmd_suspend, "pause delivery to all domains of a provider",
     "PROVIDER is a name under `providers` in the configuration. Otherwise works like `dest suspend`.\n"},
    {"provider", "resume", "PROVIDER", 1, 1, TAKES(WISHES), CLI_SHAPING, cli_cmd_resume, "resume delivery to a provider", NULL},
    {"provider", "set", "PROVIDER", 1, 1, TAKES(SET_LIMITS), CLI_SHAPING, cli_cmd_set_limits,
     "override the limits of each of a provider's destinations temporarily",
     "The limits apply to each of the provider's domains separately, not to their total. Limits from `dest set` take\n"
     "precedence. Otherwise works like `dest set`.\n"},
    {"provider", "unset", "PROVIDER", 1, 1, TAKES(WISHES), CLI_SHAPING, cli_cmd_unset_limits, "restore a provider's configured limits", NULL},
    {"tenant", "suspend", "TENANT", 1, 1, TAKES(SUSPEND, CLI_NEW_NAME), CLI_SHAPING, cli_cmd_suspend, "pause delivery of a tenant's mail",
     "Other tenants' mail to the same destinations is still sent, and new mail from this tenant is still accepted. Otherwise\n"
     "works like `dest suspend`.\n"},
    {"tenant", "resume", "TENANT", 1, 1, TAKES(WISHES, CLI_ORIGIN), CLI_SHAPING, cli_cmd_resume, "resume delivery of a tenant's mail",
     "Without --origin it ends the operator's suspension or, if there is none, the reputation guard's.\n"},
    {"campaign", "send", "CAMPAIGN READERS LETTER", 3, 3,
     TAKES(CLI_FROM, CLI_SUBJECT, CLI_REPLY_TO, CLI_TEXT_FILE, CLI_TEST, CLI_SEND_AT, CLI_DRY_RUN, CLI_YES, CLI_LIMIT,
           READS_LIST, CLI_SEND_IF, CLI_READ_AS, CLI_HOURS, CLI_TIME_ZONE, CLI_ATTACH, CLI_TRACK,
           CLI_TENANT, CLI_NEW_NAME, CLI_LIST, CLI_CLASS, CLI_ALLOW_DUPLICATES, CLI_INJECT_URL),
     CLI_SHAPING, cli_cmd_campaign_send, "send a letter to each reader in a list, once",
     "  postrider campaign send spring readers.csv letter.html --from news@example.com --subject 'Our sale'\n\n"
     "READERS is a CSV file, a list of addresses or JSON. LETTER is an HTML or text file, or template:LABEL for a stored\n"
     "template. Letter and subject are Handlebars templates: the column \"First Name\" is {{first_name}}.\n"
     "The command first counts the good, repeated, invalid and suppressed rows, and says when the mailing will be done.\n"
     "It shows which columns give the address and the consent. If the list is ambiguous, it stops with exit code 2.\n"
     "Run again within 90 days, with any list or letter, it skips those whose copy of CAMPAIGN is sent or queued.\n"
     "Exit code 7: some rows are invalid. 5: it was interrupted; run it again. 4: mail would expire, or the\n"
     "campaign is cancelled.\n"},
    {"campaign", "list", "[CAMPAIGN]", 0, 1, TAKES(LISTING, CLI_SORT_BY, CLI_TENANT, CLI_STATE), CLI_SHAPING, cli_cmd_campaign_list,
     "list campaigns with their state and progress",
     "A campaign is scheduled, sending, suspended, cancelled or done. The numbers are recipients. One that `campaign send`\n"
     "did not submit is done when its queue is empty and it has had no new mail for five minutes.\n"},
    {"campaign", "readers", "CAMPAIGN", 1, 1, TAKES(CLI_TENANT, CLI_CLICKED, CLI_MACHINES), CLI_SHAPING, cli_cmd_campaign_readers,
     "list who has opened or clicked, for `campaign send`",
     "  postrider campaign readers spring > active.csv\n\n"
     "The campaign must have been sent with --track. Exit code 7: the list may be incomplete.\n"},
    {"campaign", "hours", "CAMPAIGN HOURS", 2, 2, TAKES(WISHES, CLI_TIME_ZONE, CLI_TENANT, CLI_NEW_NAME), CLI_SHAPING, cli_cmd_campaign_hours,
     "set, change or remove the sending hours of a campaign",
     "  postrider campaign hours spring 08:00-20:00 --time-zone Europe/Berlin\n\n"
     "Outside HOURS, the campaign's queued and future mail waits, retries too. They may span midnight; `any` removes them.\n"
     "--tenant is needed if several tenants have a campaign of that name. Exit code 7: a shard has not confirmed it.\n"},
    {"campaign", "cancel", "CAMPAIGN", 1, 1, TAKES(WISHES, CLI_TENANT, CLI_YES, CLI_NEW_NAME), CLI_SHAPING, cli_cmd_campaign_cancel,
     "delete a campaign's mail, and refuse more of it",
     "Without --yes, it shows how many messages and recipients are queued, and asks. Nobody gets a bounce. A message whose\n"
     "delivery has begun may still arrive, but is not tried again. New mail is refused until `campaign resume`.\n"
     "--tenant is needed if several tenants have a campaign of that name. Exit code 7: a shard has not confirmed it.\n"},
    {"campaign", "suspend", "CAMPAIGN", 1, 1, TAKES(SUSPEND, CLI_TENANT, CLI_NEW_NAME), CLI_SHAPING, cli_cmd_suspend, "pause delivery of a campaign",
     "CAMPAIGN is the name that its messages were submitted with. With --tenant, only that tenant's campaign is paused;\n"
     "without it, campaigns of that name are paused for all tenants. Otherwise works like `dest suspend`.\n"},
    {"campaign", "resume", "CAMPAIGN", 1, 1, TAKES(WISHES, CLI_TENANT, CLI_ORIGIN), CLI_SHAPING, cli_cmd_campaign_resume,
     "end the suspension or cancellation of a campaign",
     "With --tenant, only that tenant's campaign is resumed, even if it was suspended for all tenants. After a cancellation,\n"
     "new mail is accepted again; the deleted mail does not come back.\n"},
    {"campaign", "why", "CAMPAIGN", 1, 1, TAKES(CLI_WATCH, CLI_TENANT), CLI_SHAPING, cli_cmd_why,
     "say why a campaign waits, until when, and what to do",
     "The time allows for warm-ups, rates, quotas, suspensions and the other mail in the queue.\n"},
    {"sources", NULL, "", 0, 0, TAKES(SORTED), CLI_SHAPING, cli_cmd_sources,
     "list source IPs and the deliverers that have them (smtp_bind_address)",
     "Exit code 5: a source has no deliverer, because none of the machines allowed to use it has its addresses.\n"},
    {"relay", "add", "SERVICE [NAME]", 1, 2, TAKES(CLI_PASSWORD_FILE, CLI_KEY_FILE, CLI_RELAY, CLI_RELAY_LOGIN, CLI_DAILY_CAP),
     CLI_SHAPING, cli_cmd_relay_add, "keep SendGrid or Mailgun as a relay during the warm-up",
     "SERVICE is sendgrid or mailgun, and the default NAME. The relay takes what the new addresses of its pool cannot send yet,\n"
     "and reports its bounces, complaints and unsubscribes. Without --key-file, it only prints what to enter at the service.\n"},
    {"relay", "list", "", 0, 0, TAKES(CLI_NO_HEADERS), CLI_SHAPING, cli_cmd_relay_list, "list the relays that report to us, with their URLs", NULL},
    {"relay", "remove", "NAME", 1, 1, NULL, CLI_SHAPING, cli_cmd_relay_remove, "remove a relay, its login and its webhook from the file",
     "Its mail moves to the rest of the pool. Suspend it a few days earlier, so that its last bounces still arrive.\n"},
    {"sources", "add", "ADDRESS [PRIVATE]", 1, 2, NULL, CLI_SHAPING, cli_cmd_sources_add, "add an IPv4 address to the file and the pool, to be warmed up from today",
     "Behind NAT, PRIVATE is the machine's own address. Run `postrider config apply` afterwards.\n"},
    {"sources", "suspend", "SOURCE", 1, 1, TAKES(SUSPEND), CLI_SHAPING, cli_cmd_suspend, "pause sending from a source IP",
     "Its mail uses the pool's other sources until the suspension ends. If the pool has no other source, the mail stays\n"
     "queued. Otherwise works like `dest suspend`.\n"},
    {"sources", "resume", "SOURCE", 1, 1, TAKES(WISHES), CLI_SHAPING, cli_cmd_resume, "resume sending from a source IP", NULL},
    {"suspensions", NULL, "", 0, 0, TAKES(TABLE), CLI_SHAPING, cli_cmd_suspensions, "list suspensions, with expiry, operator and reason", NULL},
    {"overrides", NULL, "", 0, 0, TAKES(TABLE), CLI_SHAPING, cli_cmd_overrides, "list limit overrides, with expiry, operator and reason", NULL},
    {"backoff", "list", "[DESTINATION]", 0, 1, TAKES(TABLE), CLI_SHAPING, cli_cmd_reply_heard, "list active back-offs, with reason and expiry",
     "A rejection that matches a reply rule can pause or throttle delivery for one source IP, sender domain, tenant or\n"
     "recipient, or for all mail to the destination. All deliverers obey it. Alerts raised by rules are listed too. Logs,\n"
     "metrics and the API call a back-off a silence.\n"},
    {"backoff", "clear", "DESTINATION [ABOUT [NAME]]", 1, 3, TAKES(WISHES), CLI_SHAPING, cli_cmd_reply_forget, "end a back-off now",
     "Clears all back-offs of the destination, or the one given by ABOUT and NAME as shown by `backoff list`. Mail that is\n"
     "due is sent again, starting with a single message; `queue flush` also retries deferred mail.\n"},
    {"reply", "list", "", 0, 0, TAKES(CLI_NO_HEADERS), CLI_SHAPING, cli_cmd_reply_list,
     "list the rules that classify remote rejections, in order", NULL},
    {"reply", "explain", "REPLY [HOST]", 1, 2, NULL, CLI_SHAPING, cli_cmd_reply_explain,
     "show which rule matches a remote rejection, and its effect",
     "REPLY is the rejection as it appears in the log, in quotes. HOST is the remote host's name, for rules that apply to\n"
     "one host only.\n"
     "Exit code 0: a rule matches, 3: no rule matches, so the reply code decides.\n"},
    {"reply", "replay", "", 0, 0, TAKES(CLI_LIMIT, CLI_SINCE, CLI_UNTIL, CLI_TENANT, CLI_PROVIDER,
     CLI_SOURCE), CLI_SHAPING, cli_cmd_reply_replay, "show which past rejections new rules would treat differently",
     "Compares the reply rules of the file given with -c with those of the running scheduler, on the rejections in the\n"
     "event log: by default those of the last 24 hours. The file is a whole configuration. Nothing is changed.\n"
     "Exit code 0: some would get another action or class, 3: none would.\n"},
    {"reply", "shipped", "", 0, 0, NULL, CLI_SHAPING, cli_cmd_reply_shipped, "print the built-in providers, limits and reply rules as YAML",
     "Copy what you want to change into the configuration, or save the whole output and name the file in provider_file.\n"},
#include "deploy/cli/customers/commands.inc"
    {"suppress", "list", "[TEXT]", 0, 1, TAKES(LISTING, OF_ENTRY, CLI_CAUSE), CLI_SUPPRESSION, cli_cmd_suppress_list,
     "list suppressed addresses",
     "TEXT is part of an address, like @example.com. With --tenant, entries that apply to all tenants are shown too.\n"},
    {"suppress", "show", "ADDRESS", 1, 1, TAKES(TABLE, CLI_TENANT), CLI_SUPPRESSION, cli_cmd_suppress_show,
     "show why an address is suppressed", "Exit code 3: the address is not on the suppression list.\n"},
    {"suppress", "add", "ADDRESS...", 1, ANY_ARGS, TAKES(NEW_ENTRY), CLI_SUPPRESSION, cli_cmd_suppress_add,
     "add addresses to the suppression list",
     "Without --tenant the entry applies to all tenants, and without --list to all their mail. Queued mail is dropped when\n"
     "it becomes due. The default cause is manual, which blocks all classes of mail, permanently unless you give --for.\n"},
    {"suppress", "rm", "ADDRESS...", 1, ANY_ARGS, TAKES(WISHES, OF_ENTRY, CLI_CAUSE, CLI_EXACT), CLI_SUPPRESSION,
     cli_cmd_suppress_rm,
     "remove addresses from the suppression list",
     "Removes the address's bounces and manual entries, or only those that match --cause, --tenant and --list. An\n"
     "unsubscribe or complaint goes only if you name its --cause, and its --tenant if several have one.\n"
     "Exit code 3: there was no such entry.\n"},
    {"suppress", "import", "FILE", 1, 1, TAKES(NEW_ENTRY, CLI_REPLACE, READS_LIST), CLI_SUPPRESSION, cli_cmd_suppress_import,
     "import addresses from a file into the suppression list",
     "FILE has one address per line, or is a CSV or JSON export from a mail service; - is standard input. Columns may be\n"
     "named address (or email, recipient), tenant, list, cause and reason. The options supply values that a line lacks, as\n"
     "in `suppress add`. Exports of Mailchimp, Mailgun, SendGrid, Postmark and Amazon SES give their own causes;\n"
     "soft bounces and blocks are left out. --cause overrides both. Prints the number of entries for each cause.\n"
     "Exit code 7: invalid or ambiguous lines were reported and skipped.\n"},
    {"erase", NULL, "ADDRESS", 1, 1, TAKES(WISHES, CLI_TENANT, CLI_NEW_NAME, CLI_YES, CLI_NO_WAIT), CLI_SUPPRESSION, cli_cmd_erase,
     "erase a person from waiting mail, events and history",
     "Without --tenant it applies to all tenants. Deletes waiting mail to and from the address, and masks it elsewhere. A\n"
     "suppression stays in force as a keyed hash. Waits until the address has left all records; the disks follow.\n"},
    {"erasure", "list", "", 0, 0, TAKES(TABLE, CLI_TENANT, CLI_TOP), CLI_SUPPRESSION, cli_cmd_erasure_list, "list erasures, newest first", NULL},
    {"erasure", "show", "ID", 1, 1, TAKES(TABLE), CLI_SUPPRESSION, cli_cmd_erasure_show, "show the progress of an erasure",
     "In the state purging the address has left all records, and in the state done also the files of all schedulers.\n"},
    {"events", "list", "", 0, 0, TAKES(CLI_LIMIT, CLI_EVENT, CLI_TENANT, CLI_CAMPAIGN,
     CLI_RECIPIENT, CLI_DOMAIN, CLI_SENDER, CLI_MESSAGE_ID, CLI_PROVIDER, CLI_SOURCE,
     CLI_SENDING_DOMAIN, CLI_CLASS, CLI_FAILURE, CLI_PATTERN, CLI_UNTIL, CLI_NEWEST_FIRST,
     CLI_POSITION, CLI_SINCE, CLI_FOLLOW, CLI_COUNTED), CLI_EVENTS, cli_cmd_events_list,
     "print the event log, oldest first",
     "Starts with the oldest retained event, or with --follow from now. Times are UTC. -o jsonl prints\n"
     "events as consumers receive them; -o json adds the position to resume from.\n"
     "--domain is the recipient's domain. --newest-first leaves out events that belong to no message.\n"
     "Exits with 7 if the list may not be whole: a shard does not answer, or the log has dropped a part of the period or\n"
     "campaign that you name. So does an empty list from a log that has dropped events.\n"},
    {"events", "tail", "", 0, 0, TAKES(CLI_LIMIT), CLI_EVENTS, cli_cmd_events_tail, "show live events of all messages",
     "Use -o jsonl for programs. Stops after --limit events, after --timeout, or on Ctrl-C.\n"},
    {"stats", NULL, "", 0, 0, TAKES(OF_STATS, CLI_DOMAIN, CLI_CLASS, CLI_BY, CLI_STEP, CLI_SORT_BY, CLI_MACHINES),
     CLI_MONITOR, cli_cmd_stats, "show delivery statistics by provider, tenant, campaign or source",
     "Covers the last 24 hours, or up to 13 months with --since. The sparkline shows delivered\n"
     "mail, or the figure given to --sort-by, like deferred or complained. P95 is the time to delivery. Groups beyond --limit\n"
     "are summed as (other). -o wide shows all figures; -o csv is for spreadsheets.\n"},
    {"stats", "refusals", "", 0, 0, TAKES(OF_STATS), CLI_MONITOR, cli_cmd_stats_refusals, "list the most frequent replies that deferred or bounced mail",
     "Grouping ignores addresses, hosts, ids and numbers. Covers the last 24 hours, or --since.\n"},
    {"consumers", NULL, "", 0, 0, TAKES(SORTED), CLI_EVENTS, cli_cmd_consumers, "list event consumers (files, webhooks, Kafka) and their lag",
     "BEHIND counts all events after the consumer's position, including those that it filters out. LAG is the age of the\n"
     "oldest of them. MISSED counts events that the log dropped before the consumer read them. -o wide adds where the events\n"
     "are sent.\n"},
    {"consumers", "move", "NAME PLACE", 2, 2, TAKES(WISHES), CLI_EVENTS, cli_cmd_consumers_move,
     "move a consumer's position to replay or skip events",
     "PLACE is oldest, now, an age such as 2h, or a position as shown by `postrider consumers`. The old position is printed\n"
     "so that you can return to it.\n"},
    {"audit", NULL, "", 0, 0, TAKES(LISTING), CLI_EVENTS, cli_cmd_audit, "show the recipient balance and recent changes by operators",
     "Shows `audit balance`, then the cluster's audit log: one line for each action, with who took\n"
     "it and why, newest first. Exits with 7 if lines may be missing, as while most schedulers are down.\n"},
    {"audit", "balance", "", 0, 0, TAKES(TABLE, CLI_TENANT), CLI_EVENTS, cli_cmd_audit_balance,
     "account for every accepted recipient, per tenant",
     "At any moment, accepted = delivered + bounced + expired + deleted + waiting.\n"
     "It counts the mail accepted since the event log began.\n"
     "Exit code 1: the figures do not balance.\n"},
    {"dkim", "new", "[FILE]", 0, 1, TAKES(CLI_DOMAIN, CLI_SELECTOR, CLI_TYPE, CLI_BITS,
     CLI_USER), CLI_SECURITY, cli_cmd_dkim_new, "generate a DKIM key and print its DNS record",
     "Writes SELECTOR.DOMAIN.pem (or FILE), readable only by its owner; when run as root, the owner is the daemons' user.\n"
     "Never overwrites a file: use `postrider dkim rotate` to replace a key.\n"
     "Every receiver can verify RSA. An additional Ed25519 key adds a second signature.\n"},
    {"dkim", "dns", "[FILE]", 0, 1, TAKES(CLI_DOMAIN, CLI_SELECTOR, CLI_PUBLISHED, CLI_DNS), CLI_SECURITY,
     cli_cmd_dkim_dns, "print the DNS records of the configured keys, or of a key file",
     "Prints zone file lines with strings of at most 255 bytes; --output json has each record in one piece. With FILE,\n"
     "--domain and --selector name the record; without it, they select among the configured keys. With --published, each\n"
     "record is looked up instead of printed.\n"
     "Exit code 0: all records are published with the right key, 1: one is not, 5: DNS is unavailable.\n"},
    {"dkim", "rotate", "[OLD-SELECTOR]", 0, 1, TAKES(CLI_DOMAIN, CLI_SELECTOR, CLI_TYPE, CLI_BITS,
     CLI_DNS, CLI_NO_WAIT, CLI_OLDER_THAN, CLI_YES), CLI_SECURITY, cli_cmd_dkim_rotate,
     "rotate a domain's DKIM key without breaking signatures",
     "Generates a new key next to the old one, prints its record, runs dkim.rotation.program, waits until the record is in\n"
     "DNS, then edits the configuration file and reloads. Run it again after dkim.rotation.keep to retire the old record. It\n"
     "is safe to interrupt; the next run continues.\n"
     "--selector names the new key (default: the date). If the domain has several keys, choose one with --type or\n"
     "OLD-SELECTOR. --older-than starts a rotation only if the key is at least that old. In a cluster, --yes confirms that\n"
     "all deliverers have the new key.\n"
     "Exit code 0: nothing more to do now, 7: waiting for DNS (--no-wait) or for you, 124: the record did not appear within\n"
     "--timeout (1h).\n"},
    {"dkim", "check", "FILE", 1, 1, TAKES(CLI_RECORDS, CLI_DNS, CLI_NO_HEADERS), CLI_SECURITY, cli_cmd_dkim_check,
     "verify a message's DKIM signatures (- is standard input)",
     "Fetches the keys from DNS, using the configured name servers, or reads them from --records. A signature whose l= tag\n"
     "leaves the end of the body unsigned is invalid, because anyone could have appended that part.\n"
     "Exit code 0: all signatures are valid, 7: some are, 1: none is, 3: the message is unsigned, 5: no key could be\n"
     "fetched.\n"},
    {"mailauth", NULL, "FILE", 1, 1, TAKES(CLI_CLIENT, CLI_HELO, CLI_FROM, CLI_DNS,
     CLI_NO_HEADERS), CLI_SECURITY, cli_cmd_mailauth, "check a message's SPF, DKIM, ARC and DMARC (- is standard input)",
     "Checks the message as the ingress does and prints the Authentication-Results field that it would add. SPF needs\n"
     "--client; --from is the envelope sender (default: the address in Return-Path).\n"
     "Exit code 0: DMARC passes, 1: it fails, 3: the From domain has no DMARC policy, 5: DNS is unavailable.\n"},
    {"tls", NULL, "DOMAIN", 1, 1, TAKES(CLI_NO_HEADERS), CLI_SECURITY, cli_cmd_tls,
     "test TLS, DANE and MTA-STS with a domain's mail servers",
     "Looks up TLSA records and the MTA-STS policy as a deliverer would, and connects to each host from this machine's own\n"
     "address. It sends no mail and does not log in. For TLS reports, see `postrider tls reports` and `postrider tls\n"
     "send-reports`.\n"
     "Exit code 0: mail would be sent, 5: it would be deferred, 4: it would bounce.\n"},
    {"tls", "reports", "[DOMAIN]", 0, 1, TAKES(SORTED, CLI_TOP), CLI_SECURITY, cli_cmd_tls_reports,
     "list session counts for TLS reports, by day and domain",
     "Needs delivery.tls_reports.from. With -o json, each row includes the report that would be sent now.\n"},
    {"tls", "send-reports", "[DOMAIN]", 0, 1, TAKES(WISHES), CLI_SECURITY, cli_cmd_tls_reports_send, "send TLS reports now",
     "Reports all sessions not yet reported, including today's. Later sessions go into another report.\n"
     "Exit code 3: there is nothing to report.\n"},
    {"passwd", "set", "LOGIN", 1, 1, TAKES(CLI_FILE, CLI_NO_SCRAM), CLI_CLIENTS, cli_cmd_passwd_set,
     "add an SMTP AUTH user, or change a password",
     "Prompts for the password on the terminal, or reads it from the first line of standard input. Stores a yescrypt hash\n"
     "and SCRAM-SHA-256 keys. A running ingress picks up the change. --file defaults to ingress.auth.users.\n"},
    {"passwd", "delete", "LOGIN", 1, 1, TAKES(CLI_FILE), CLI_CLIENTS, cli_cmd_passwd_delete, "remove an SMTP AUTH user", NULL},
    {"passwd", "verify", "LOGIN", 1, 1, TAKES(CLI_FILE), CLI_CLIENTS, cli_cmd_passwd_verify, "check a user's password",
     "Exit code 0: correct, 6: wrong, 3: unknown login.\n"},
    {"passwd", "list", "", 0, 0, TAKES(CLI_FILE), CLI_CLIENTS, cli_cmd_passwd_list, "list SMTP AUTH users", NULL},
    {"token", "new", "NAME [TENANT] [SETTING...] [SENDER...]", 1, ANY_ARGS, TAKES(CLI_FILE), CLI_CLIENTS, cli_cmd_token_new,
     "create an API token for sending over HTTP",
     "Prints the token, which is not stored, and appends a line with its name, tenant and hash to the file. SETTING is\n"
     "class=bulk, campaign=NAME, pool=NAME, or may_set=pool for what a request may choose. SENDER is an address that the\n"
     "token may send from, or @example.com. You can also add both to the line later.\n"
     "A running ingress picks up the change. --file defaults to ingress.http.tokens.\n"},
    {"token", "delete", "NAME", 1, 1, TAKES(CLI_FILE), CLI_CLIENTS, cli_cmd_token_delete, "revoke an API token for sending over HTTP",
     "Removes its line from the file. A running ingress picks up the change. --file defaults to ingress.http.tokens.\n"},
    {"token", "list", "", 0, 0, TAKES(CLI_FILE, CLI_NO_HEADERS), CLI_CLIENTS, cli_cmd_token_list,
     "list API tokens for sending over HTTP", NULL},
    {"rates", NULL, "[LIMIT [BY]]", 0, 2, TAKES(SORTED, CLI_TOP), CLI_CLIENTS, cli_cmd_rates,
     "list the counters closest to their limits in ingress.rates",
     "LIMIT is messages, recipients, connections or bytes; BY is client, sender, sender_domain, login or tenant.\n"},
    {"rates", "reset", "LIMIT BY WHO", 3, 3, TAKES(WISHES), CLI_CLIENTS, cli_cmd_rates_reset, "reset a rate limit counter",
     "Give the counter as `postrider rates` lists it: `postrider rates reset messages client 192.0.2.1`\n"},
    {"cache", NULL, "[PREFIX]", 0, 1, TAKES(SORTED, CLI_TOP), CLI_CLIENTS, cli_cmd_notes,
     "list the shared cache: greylist, pre-greeting tests, MTA-STS policies",
     "PREFIX selects the keys that start with it, like greylist/192.0.2., screen/ or mta-sts/. Logs, metrics and the API\n"
     "call cache entries notes.\n"},
    {"cache", "forget", "KEY", 1, 1, TAKES(WISHES), CLI_CLIENTS, cli_cmd_notes_forget, "remove an entry from the shared cache",
     "Give the key as `postrider cache` lists it, in quotes if it contains spaces. Ingress nodes may use the entry for\n"
     "another ten seconds.\n"},
    {"cluster", "status", "", 0, 0, TAKES(TABLE, CLI_HASH), CLI_CLUSTER, cli_cmd_cluster_status,
     "show the cluster's members and each shard's leader",
     "Queries every member. After a node's name, REPLICAS says if its copy is being added, going, behind or silent. Of more\n"
     "than 24 shards, only those that move or lack a leader or a copy are listed, unless you give -o wide.\n"
     "Exit code 5: something is not ready, 7: a node does not respond.\n"},
    {"cluster", "check", "[OLD]", 0, 1, NULL, CLI_CLUSTER, cli_cmd_cluster_check, "check that the configuration lists every cluster member",
     "Compares cluster.nodes with the members of the running cluster. OLD is the file about to be replaced: with it, the\n"
     "schedulers are queried only if the new configuration drops one of its nodes, and need not be running otherwise.\n"
     "A cluster configuration without cluster.nodes always passes, because it learns the members from the cluster.\n"
     "Exit code 4: a member is missing from the list (the output gives the command that removes it from the cluster), 5: no\n"
     "scheduler responds.\n"},
    {"join-token", "create", "", 0, 0, TAKES(CLI_ROLE, CLI_FOR, CLI_USES, CLI_ADDRESS, CLI_REASON),
     CLI_CLUSTER, cli_cmd_join_token_create, "create a join token for another machine",
     "Prints the command to run on the new machine. By default the token is for all three roles, one machine and one hour;\n"
     "it lasts seven days at most. On a single machine the first token needs --address: the machine then opens its ports and\n"
     "becomes a cluster, without a restart.\n"},
    {"join-token", "list", "", 0, 0, TAKES(CLI_NO_HEADERS), CLI_CLUSTER, cli_cmd_join_token_list, "list the join tokens that are still valid", NULL},
    {"join-token", "revoke", "ID", 1, 1, TAKES(CLI_REASON), CLI_CLUSTER, cli_cmd_join_token_revoke, "revoke a join token", NULL},
    {"join", NULL, "ADDRESS", 1, 1,
     TAKES(CLI_TOKEN, CLI_ROLE, CLI_NODE, CLI_ADDRESS, CLI_ZONE, CLI_USER), CLI_CLUSTER,
     cli_cmd_join, "join this machine to the cluster of the scheduler at ADDRESS",
     "Makes this machine's keys and stores them in <data_dir>/cluster, with what the daemons need to find the cluster. Then\n"
     "start Postrider: it runs the roles that have joined, and a scheduler becomes a member automatically. With the name of a\n"
     "member that is down, it replaces that member. The defaults are the token's roles, the machine's name, and the IP address\n"
     "from which it reaches ADDRESS. If the command is interrupted, repeat it with the same token.\n"
     "Exit code 4: this machine has a queue, 5: the cluster does not respond, 6: the token or the name is refused.\n"},
    {"member", "add", "NODE", 1, 1, TAKES(MEMBERS, CLI_LEARNER), CLI_CLUSTER, cli_cmd_member_add,
     "add a node; it becomes a voter once it has caught up",
     "For nodes in cluster.nodes; others use `postrider join`.\n"
     "Start the node first, listed in its own cluster.nodes. `cluster status` then shows that it is asking to join.\n"},
    {"member", "promote", "NODE", 1, 1, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_member_promote, "make a learner a voter once it has caught up",
     NULL},
    {"member", "demote", "NODE", 1, 1, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_member_demote, "make a voter a learner", NULL},
    {"member", "remove", "NODE", 1, 1, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_member_remove, "remove a node from the cluster",
     "Waits until its replicas have moved to other nodes, and shows how many are left; the move continues if you stop waiting.\n"
     "Refused (exit code 4) if the other nodes have no room for them, or the reachable ones would not be a majority.\n"},
    {"member", "replace", "NODE", 1, 1, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_member_replace,
     "replace a node that lost its disk, keeping its name",
     "Start the node with an empty data directory first. It gets a new id, and the old id can never vote again. With\n"
     "cluster.replace_after this happens automatically.\n"},
    {"leader", "transfer", "SHARD NODE", 2, 2, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_leader_transfer,
     "make a node the preferred leader of a shard", NULL},
    {"shard", "move", "SHARD NODE", 2, 2, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_leader_transfer, "move the leadership of a shard to a node",
     "The node must have a replica of the shard, so no data is copied.\n"},
    {"shard", "rebalance", "", 0, 0, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_shard_rebalance, "spread shard leadership evenly over the nodes",
     "Waits until a new node has the replicas that it will lead. For a large queue, raise --timeout or use --no-wait.\n"},
    {"shard", "recover", "SHARD|all", 1, 1, TAKES(MEMBERS, CLI_YES, CLI_ABANDON, CLI_RESET_QUOTAS), CLI_CLUSTER, cli_cmd_shard_recover,
     "rebuild a shard that has lost its majority for good",
     "The shard starts again from its best surviving replica while the others run. The command first says what may be lost or\n"
     "sent twice. If the missing nodes can come back with their disks, wait for them instead: that loses nothing.\n"
     "all: every shard without a leader, shard 0 first. Exit code 4: refused, for example because a majority answers.\n"},
    {"drain", NULL, "NODE", 1, 1, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_drain, "move all leadership off a node before you stop it", NULL},
    {"undrain", NULL, "NODE", 1, 1, TAKES(MEMBERS), CLI_CLUSTER, cli_cmd_undrain, "let a drained node lead its shards again", NULL},
    {"wait", NULL, "ready|quorum-plus-one|drained NODE|leaders", 1, 2, NULL, CLI_CLUSTER, cli_cmd_wait,
     "wait until the cluster is ready, can lose a node, or a node is drained",
     "ready: every member is serving, and the ingress and deliverer of this machine are connected.\n"
     "leaders: every shard has a leader, so mail flows, though a node may be down.\n"
     "quorum-plus-one: every shard has one more up-to-date voter than a majority needs; wait for this between the nodes of a\n"
     "rolling restart. drained NODE: other nodes lead every shard after `drain`, so you can stop this one.\n"
     "A silent member is not waited for once its replicas and its vote have moved to others.\n"
     "Exit code 124: not reached within --timeout (default 2m).\n"},
    {"keys", "new", "", 0, 0, TAKES(CLI_NODE, CLI_ROLE, CLI_DIR), CLI_CLUSTER, cli_cmd_keys_new,
     "generate this machine's bus key for ROLE",
     "Writes DIR/ROLE.key, which must never leave the machine, and prints a line with the public key. For a scheduler, the\n"
     "line's first word is the value of `cluster.nodes[].key`. For other roles, pass the line to `postrider keys allow` on\n"
     "each scheduler. An existing key is never overwritten: move it away first.\n"},
    {"keys", "show", "", 0, 0, TAKES(CLI_NO_HEADERS, CLI_DIR), CLI_CLUSTER, cli_cmd_keys_show,
     "print this machine's public bus keys", NULL},
    {"keys", "allow", "KEY ROLE NODE", 3, 3, TAKES(CLI_DIR), CLI_CLUSTER, cli_cmd_keys_allow,
     "allow the holder of KEY to connect as ROLE on NODE",
     "Takes effect when the schedulers on this machine reload (SIGHUP). A node may have two keys during a rotation.\n"},
    {"keys", "deny", "KEY", 1, 1, TAKES(CLI_DIR), CLI_CLUSTER, cli_cmd_keys_deny, "revoke a bus key",
     "After the next reload, messages from the holder of this key are ignored, even on open connections.\n"},
    {"keys", "list", "", 0, 0, TAKES(CLI_NO_HEADERS, CLI_DIR), CLI_CLUSTER, cli_cmd_keys_list,
     "list allowed bus keys, other than those in cluster.nodes", NULL},
    {"keys", "joined", "", 0, 0, TAKES(CLI_NO_HEADERS), CLI_CLUSTER, cli_cmd_keys_joined, "list the bus keys that have joined with a token",
     "The key of a scheduler is listed only until it has become a member.\n"},
    {"keys", "revoke", "KEY|NODE", 1, 1, TAKES(CLI_REASON), CLI_CLUSTER, cli_cmd_keys_revoke, "revoke a key that has joined, or all keys of a machine",
     "Takes effect on all schedulers at once, even on open connections. For a scheduler use `postrider member remove`.\n"},
    {"keys", "check", "", 0, 0, TAKES(CLI_DIR, CLI_USER), CLI_CLUSTER, cli_cmd_keys_check,
     "check the permissions and contents of the key directory",
     "As root, it checks with the permissions of the daemons' user: --user, else the owner of data_dir, else postrider.\n"},
    {"keys", "secret", "URL ENTRY...", 2, ANY_ARGS, TAKES(CLI_DIR), CLI_CLUSTER, cli_cmd_keys_secret,
     "give a Kubernetes Secret the random entries that it lacks",
     "The Helm chart runs this in a pod. URL is the Secret's in the Kubernetes API; it is created if necessary. No entry is\n"
     "ever replaced, and a Secret that a controller owns is left alone. --dir has the service account's token and ca.crt.\n"
     "The entry SECRET/ENTRY=TENANT/LABEL is a secret for that credential, in another Secret of the namespace.\n"},
    {"backup", "now", "", 0, 0, TAKES(CLI_RESCUE, CLI_CLAIM, CLI_NO_WAIT, CLI_REASON), CLI_BACKUP, cli_cmd_backup_now,
     "make an encrypted backup in backup.to, outside the schedule", "With --rescue, run it on a scheduler that still has its data.\n"},
    {"backup", "list", "", 0, 0, TAKES(CLI_SOURCE_PLACE, CLI_NO_HEADERS), CLI_BACKUP, cli_cmd_backup_list, "list the complete backups in backup.to", NULL},
    {"backup", "verify", "[NAME]", 0, 1, TAKES(CLI_SOURCE_PLACE), CLI_BACKUP, cli_cmd_backup_verify,
     "try to restore a backup, by default the newest, with its journal and keys",
     "It changes nothing. It needs room for one shard in $TMPDIR, and no running cluster. Exit code 1: a restore would\n"
     "fail, lack a master key, or have a gap in its journal.\n"},
    {"backup", "undo", "", 0, 0, TAKES(WISHES, CLI_SINCE, CLI_TENANT, CLI_CAMPAIGN), CLI_BACKUP, cli_cmd_backup_undo,
     "bring back mail, customers and suppressions that were deleted",
     "It adds to the running queue what was deleted or bounced after --since, and changes nothing else. The mail is on\n"
     "hold until `msg release`. Repeating the command brings nothing back twice.\n"
     "After --dry-run, `backup lost` lists the mail that cannot come back.\n"},
    {"backup", "repair", "", 0, 0, TAKES(CLI_REASON), CLI_BACKUP, cli_cmd_backup_repair,
     "apply the journal to a queue that was reverted to a snapshot",
     "The running queue keeps its mail, except what the journal shows as finished. A new backup follows. Delivery stays\n"
     "paused until `dest resume '*'`.\n"},
    {"backup", "undelete", "", 0, 0, TAKES(CLI_SOURCE_PLACE), CLI_BACKUP, cli_cmd_backup_undelete,
     "bring back deleted backups in a bucket with versioning",
     "It removes delete markers, except those of Postrider's own retention. It needs s3:ListBucketVersions and\n"
     "s3:DeleteObjectVersion, and no running cluster.\n"},
    {"backup", "lost", "", 0, 0, NULL, CLI_BACKUP, cli_cmd_backup_lost, "list the mail that the last restore, repair or undo lacks",
     "Prints a line of JSON for each recipient. Run it on the scheduler that did the work; after a repair, on each one.\n"},
    {"snapshot", "save", "DIR", 1, 1, TAKES(CLI_NODE, CLI_RESCUE, CLI_ROTATE, CLI_DAMAGED), CLI_BACKUP, cli_cmd_snapshot_save,
     "back up the running queue into a new directory",
     "Saves a consistent state of each shard, including all mail accepted before the command started. In a cluster each\n"
     "shard comes from one of its replicas, preferably from --node. A shard that cannot be reached fails the backup. With\n"
     "--rescue or --node a shard needs no leader, and with --allow-damage as well it may be missing. DIR must be empty or new. It\n"
     "contains mail, so only its owner can read it.\n"
     "Every message in the copy is verified. If one is damaged, the command fails and --rotate keeps the older backups.\n"},
    {"snapshot", "check", "DIR", 1, 1, NULL, CLI_BACKUP, cli_cmd_snapshot_check, "check that a backup is complete and undamaged", NULL},
    {"restore", NULL, "[DIR]", 0, 1,
     TAKES(CLI_NEW_CLUSTER, CLI_BACKUP_NAME, CLI_SOURCE_PLACE, CLI_ADDRESS, CLI_ZONE, CLI_IF_EMPTY, CLI_TOGETHER, CLI_DAMAGED, CLI_USER,
           CLI_UNTIL, CLI_DRY_RUN, CLI_TAKE_OVER),
     CLI_BACKUP, cli_cmd_restore, "start a new cluster from a backup in backup.to, or from DIR",
     "The daemons must be stopped, and data_dir must not contain a queue (exit code 4 if it does). This node becomes the\n"
     "only member. The others start empty, and come by `join` or `member add`; nodes of the old cluster cannot join.\n"
     "Delivery, webhooks and event consumers are paused until `dest resume '*'`.\n"
     "If the old cluster had spread its shards, no node needs room for all: run the command with --together on every node,\n"
     "with the same backup, cluster.nodes and NAME. Never reuse a NAME, even for one node that lost its disk.\n"
     "With --until, later deliveries, suppressions, erasures and revoked credentials still count.\n"
     "A restore lacks waiting mail that is newer than the backup: if the queue can be read, use `backup undo` or `backup repair`.\n"
     "If DIR holds several backups (`snapshot save --rotate`), the newest is used. It may also be the `queue` directory of a\n"
     "stopped scheduler, which is only read. When run as root, the files are owned by --user, by default postrider (or nobody).\n"},
    {"secrets", "status", "", 0, 0, TAKES(CLI_NO_HEADERS), CLI_BACKUP, cli_cmd_secrets_status,
     "list the master keys, and how many stored secrets each encrypts",
     "Master keys encrypt the DKIM keys and webhook secrets that the cluster stores. Exit code 1: one of them is missing.\n"},
    {"secrets", "export", "", 0, 0, NULL, CLI_BACKUP, cli_cmd_secrets_export, "print the master keys, which `snapshot save` leaves out",
     "Run it on a scheduler, as root or the daemons' user. Keep the output apart from the backups, and export again after\n"
     "each rotation.\n"},
    {"secrets", "import", "FILE", 1, 1, NULL, CLI_BACKUP, cli_cmd_secrets_import, "give exported master keys to a restored cluster",
     "Run it on one scheduler, which may be running; the others get the keys from it. With - it reads standard input.\n"},
    {"secrets", "rotate", "", 0, 0, TAKES(CLI_REASON, CLI_NO_WAIT), CLI_BACKUP, cli_cmd_secrets_rotate,
     "make a new master key and encrypt all stored secrets with it",
     "Waits until that is done; mail flows meanwhile. The old key stays until `secrets remove`.\n"},
    {"secrets", "remove", "ID", 1, 1, TAKES(CLI_REASON), CLI_BACKUP, cli_cmd_secrets_remove, "erase an old master key on all schedulers",
     "Refused while a stored secret needs the key, and for a minute after a rotation. Older backups still need it.\n"},
    {"dev", NULL, "", 0, 0, TAKES(CLI_ONCE, CLI_KEEP, CLI_NODES, CLI_BEHAVE, CLI_SMTP_PORT,
     CLI_SINK_PORT, CLI_DASHBOARD_PORT, CLI_SAMPLE_DATA), CLI_TESTING, cli_cmd_dev,
     "run a sandbox on loopback, with a sink that catches all mail",
     "Needs neither a configuration nor root. Data is kept in a temporary directory that is deleted on exit. Sends one\n"
     "message through all daemons and shows each step with its timing. With --once it then exits; exit code 0 means that the\n"
     "message arrived.\n"
     "--sample-data gives the dashboard's deliverability page and `postrider stats` something to show.\n"
     "--behave makes the sink imitate a difficult server; `sink behave` changes the mode while it runs.\n"},
    {"send", "test", "", 0, 0, TAKES(CLI_TO, CLI_FROM, CLI_SUBJECT, CLI_LISTEN, CLI_NO_WAIT),
     CLI_TESTING, cli_cmd_send_test, "send a test message and follow its delivery",
     "Prints the SMTP transcript and each step with its timing. Use --listen if the ingress is not the first listener in the\n"
     "configuration. The default sender is postmaster@HOSTNAME. If the message is not delivered, the diagnosis of `doctor`\n"
     "follows on standard error, unless delivery.rehearse_to is none.\n"},
    {"bench", NULL, "", 0, 0, TAKES(CLI_MESSAGES, CLI_CONNECTIONS, CLI_SIZE, CLI_TO,
     CLI_LISTEN, CLI_NO_WAIT, CLI_YES), CLI_TESTING, cli_cmd_bench,
     "load-test the sandbox and account for every message",
     "Needs a running `postrider dev`, whose sink counts the messages: accepted, delivered, returned, lost, duplicated. Any\n"
     "other ingress would really send the mail, so the command refuses it (exit code 4) unless you give one recipient for\n"
     "all messages with --to and confirm with --yes. It then counts only accepted messages.\n"
     "Exit code 1: a message was lost, 7: it was stopped before all messages had finished.\n"},
    {"sink", "behave", "[MODE]", 0, 1, TAKES(CLI_HTTP), CLI_TESTING, cli_cmd_sink_behave,
     "show or change how the sandbox's sink treats mail",
     "The modes are:\n"
     "  good         accepts everything at once\n"
     "  throttle     allows four connections; others get 421\n"
     "  greylist     accepts the second attempt\n"
     "  bounce       rejects one in a hundred recipients as unknown\n"
     "  full         reports one in ten mailboxes as full\n"
     "  slow         replies after 2 s\n"
     "  strict       replies after 0.5 s; connections beyond an unpublished limit for each IP get 421\n"
     "  busy         refuses four of five connections\n"
     "  broken-tls   offers STARTTLS and then disconnects\n"
     "  gmail, outlook, yahoo, apple, blocked\n"
     "               imitate a large provider, with an unannounced quota for each source IP\n"
     "`dest list`, `top` and the dashboard show the effect. Without MODE it also shows the number of rejections.\n"},
    {"chaos", "kill-leader", "", 0, 0, NULL, CLI_TESTING, cli_cmd_chaos_kill_leader,
     "kill -9 the sandbox's scheduler that leads the most shards",
     "Needs a running `postrider dev --nodes 3`. Reports the time until mail was accepted again, until every shard had a\n"
     "leader, and until the node was back. Run `postrider bench` in another terminal at the same time to see that nothing is\n"
     "lost.\n"},
    {"chaos", "kill", "PROCESS", 1, 1, NULL, CLI_TESTING, cli_cmd_chaos_kill, "kill -9 one process of the sandbox",
     "PROCESS is ingress, deliverer, sink, or a scheduler: node-1, node-2 ... `postrider dev` restarts it. A message may\n"
     "arrive twice if the killed deliverer had sent it but not yet received the reply.\n"},
#include "deploy/cli/migrate/commands.inc"
    {"migrate", "queue", "[DIR]", 0, 1, TAKES(CLI_DRY_RUN, CLI_LISTEN, CLI_CONNECTIONS, CLI_AGAIN), CLI_POSTFIX,
     cli_cmd_migrate_queue, "take over the mail in Postfix's queue",
     "Sends the mail in DIR (default /var/spool/postfix) to the listener of kind import, or to --listen, over 16 connections.\n"
     "It keeps arrival times, holds and DSN parameters, and skips finished recipients. The files move to DIR/postrider.\n"
     "After an interruption run it again: no mail is lost or duplicated. Messages that the cluster knows from an earlier\n"
     "import are set aside in DIR/postrider/known; --again imports those once more.\n"
     "Postfix must be stopped, except for --dry-run. Before you stop it, set defer_transports to all its transports, reload\n"
     "it and let running deliveries finish; a delivery that is cut off may be repeated.\n"
     "Exit code 4: Postfix is running, or there is no import listener, 5: Postrider took no mail for --timeout (default 1m),\n"
     "7: some files were left behind; each is listed with its reason.\n"},
    {"sendmail", NULL, "[RECIPIENT...]", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family, "send a message from standard input, like sendmail",
     "Run it through a symlink named sendmail, or as `postrider sendmail`. Its options are:\n"
     "  -t              take recipients from To, Cc and Bcc; Bcc is removed\n"
     "  -f ADDRESS      envelope sender (default: the calling user); -F NAME for the From field\n"
     "  -i, -oi         a line with a single dot does not end the message\n"
     "  -N never|success,failure,delay   -R full|hdrs   -V ID   DSN options (RFC 3461)\n"
     "  -bs             speak SMTP on standard input and output\n"
     "  -bv             verify the recipients and send nothing\n"
     "  -bp             list the queue (mailq)\n"
     "  -q              submit mail spooled while the ingress was down, and retry deferred mail; -q5s: submit every 5 s\n"
     "  -C FILE         configuration file\n"
     "  -v              show the SMTP transcript\n"
     "Exit codes follow sysexits.h: 0 the message is on disk, 64 usage, 65 bad message or address, 67 unknown user, 69\n"
     "rejected, 75 try again, 77 not permitted, 78 configuration.\n"},
    {"postconf", NULL, "[-dhHmnx] [NAME...]", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family, "print settings under Postfix's names",
     "-h prints only values, -H only names, -n only what is set, -d Postfix's defaults, -m the types of tables; -x expands\n"
     "$name. -c names the configuration, or a directory with a main.cf to read instead. It changes nothing.\n"},
    {"mailq", NULL, "", 0, 0, NULL, CLI_POSTFIX, cli_cmd_family, "list the queue in Postfix's format", NULL},
    {"postqueue", NULL, "-p|-j|-f|-i ID|-s SITE", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family,
     "list or flush the queue, like Postfix's postqueue",
     "-p lists the queue, -j lists it as JSON lines, -f retries all deferred mail, -i one message, -s one destination. -c\n"
     "FILE names the configuration.\n"},
    {"postmap", NULL, "[-q KEY|-s] [TYPE:]FILE...", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family, "check or query a table, like Postfix's postmap",
     "Without options it checks a text table, which the daemons read directly; for cdb: and lmdb: it also writes the indexed\n"
     "file. -q looks up a key, or with - the keys on standard input. -s lists all entries.\n"
     "Exit code 1: an error, or no key was found.\n"},
    {"postalias", NULL, "[-q KEY|-s] [TYPE:]FILE...", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family,
     "check or query an aliases file, like Postfix's postalias", "It has the options of `postmap`. `newaliases` does the same for the tables of rewrite.aliases.\n"},
    {"postcat", NULL, "[-beh] -q ID...|FILE...", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family, "print a queued message, like Postfix's postcat",
     "-e prints only the envelope, -h the header, -b the body. Without -q it reads Postfix queue files.\n"},
    {"qshape", NULL, "[QUEUE...]", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family, "count recipients by domain and age, like Postfix's qshape",
     "QUEUE is active (the default), deferred or hold. -s counts senders, -p adds parent domains with at least -m subdomains.\n"
     "-b sets the number of age columns, -t the minutes of the first, -l makes them linear, -w sets the width.\n"},
    {"postfix", NULL, "COMMAND", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family, "check, reload or flush, like the postfix command",
     "COMMAND is check, reload, flush or status.\n"
     "Runs `config check`, `config apply` or `queue flush`; main.cf is not read. With status the exit code is 0 if a daemon\n"
     "runs on this machine. -c FILE names the configuration.\n"},
    {"postsuper", NULL, "-d|-h|-H|-r ID...", 0, ANY_ARGS, NULL, CLI_POSTFIX, cli_cmd_family,
     "delete, hold, release or requeue messages, like Postfix's postsuper",
     "-d deletes, -h holds, -H releases, -r requeues. ID is a queue id, - for a list on standard input, or ALL for all\n"
     "messages. ALL may be followed by queue names: deferred, active, incoming, hold. -c FILE names the configuration.\n"},
    {"help", NULL, "[NOUN [VERB]]", 0, 2, TAKES(CLI_ALL), CLI_ABOUT, cli_cmd_help, "print help",
     "Without arguments it lists the most common commands. `postrider help --all` and `postrider --help` list all of them.\n"},
    {"completion", NULL, "bash|zsh|fish", 1, 1, NULL, CLI_ABOUT, cli_cmd_completion, "print a shell completion script",
     "Run `source <(postrider completion bash)`, or save the output where your shell looks for it. The package installs it\n"
     "there.\n"},
    {"version", NULL, "", 0, 0, NULL, CLI_ABOUT, cli_cmd_version, "print the version", NULL},
    {"help", "reference", "", 0, 0, NULL, CLI_UNLISTED, cli_cmd_help_reference, "print the reference of all commands as Markdown", NULL},
    {"man", NULL, "[PAGE]", 0, 1, NULL, CLI_UNLISTED, cli_cmd_man, "print a manual page in troff; without PAGE, list the pages", NULL},
    {"backup", "upload", "NAME DIR", 2, 2, TAKES(CLI_SOURCE_PLACE, CLI_RESCUE), CLI_UNLISTED, cli_cmd_backup_upload,
     "what the scheduler runs for each backup", NULL},
    {"sink", "run", "", 0, 0, TAKES(CLI_LISTEN, CLI_HTTP, CLI_BEHAVE), CLI_UNLISTED, cli_cmd_sink_run,
     "accept all mail by SMTP and keep the latest messages in memory", NULL},
    {"sink", "list", "", 0, 0, TAKES(LISTING, CLI_HTTP), CLI_UNLISTED, cli_cmd_sink_list, "list the messages in the sandbox's sink",
     NULL},
    {"sink", "cat", "N", 1, 1, TAKES(CLI_HTTP), CLI_UNLISTED, cli_cmd_sink_cat, "print a message from the sandbox's sink", NULL},
};
const size_t cli_n_commands = PR_ARRAY_LEN(cli_commands);
