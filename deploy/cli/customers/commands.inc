/* commands.inc - the rows of commands.c for tenants, sending domains, credentials, webhooks and templates. */
#define OF_TENANT LISTING, CLI_TENANT
#define TENANT_FIELDS \
    "The fields are connections=5, rate=100/min, quota=50000/d, quota_reserve=10%, " \
    "lifetimes.CLASS=2h and pools.CLASS=NAME,\n" \
    "where CLASS is transactional, normal or bulk. Submission is limited by intake_rate=1000/h, " \
    "monthly_quota=100000,\n" \
    "queue_messages=50000 and queue_size=1GiB, where 0 means no limit. track=true tracks opens and clicks,\n" \
    "and link_host=links.example.com names its own host for that. An empty value resets a field.\n"
#define CREDENTIAL_FIELDS \
    "The fields are may_send=false, may_manage=false, class=bulk, classes=normal,bulk, may_set=class,campaign and\n" \
    "protections=unsubscribe_link,all_lists,bounces,suppressions. The last two may be none. An " \
    "empty value resets a field.\n" \
    "Only a credential with may_send=false can read the subjects and content of its tenant's mail.\n"
#define WEBHOOK_FIELDS \
    "The fields are url=URL, kinds=bounced,complained, paused=true, format=postrider|mailgun|sendgrid|listmonk,\n" \
    "batch_events=100, and basic_auth=@FILE (with USER:PASSWORD) or token=@FILE. An empty value " \
    "resets a field. --file\n" \
    "supplies your own secret; - is standard input.\n"
#define TEMPLATE_FIELDS \
    "The fields are subject=TEXT, html=@FILE and text=@FILE, each in Handlebars. An empty value resets a field.\n"
#define LIST_FIELDS \
    "The fields are title=TEXT, description=TEXT and public=true, which shows it to readers of other lists too.\n" \
    "The list `all` is the tenant's page: its title names the sender, and it has logo=@FILE, colour=#1a6b54 and\n" \
    "done_url=URL, where readers go after they have left. An empty value resets a field.\n"
    {"app", "add", "KIND [NAME]", 1, 2,
     TAKES(CLI_DOMAIN, CLI_HOSTNAME, CLI_TLS_CERT, CLI_TLS_KEY, CLI_HTTP_API, CLI_SUBMISSION, CLI_UNSUBSCRIBE,
           CLI_LISTEN, CLI_DATA_DIR, CLI_USER, CLI_WARM_UP),
     CLI_CUSTOMERS, cli_cmd_app_add, "set up your own application, and print the lines for its configuration",
     "KIND is ghost, listmonk, discourse, django, symfony, laravel or rails; or mailgun or sendgrid "
     "for other clients.\n"
     "Enables its dialect, and adds the tenant NAME (default KIND) with --domain, a transactional credential and a\n"
     "bulk one. Both have full rights, so the application keeps its own unsubscribe links. "
     "Customers need `tenant add`.\n"
     "Your applications share one suppression list and may share a domain.\n"
     "If there is no configuration yet, it first runs `init --service --yes` with the other options. Otherwise\n"
     "Postrider must be running: --http-api, --tls-cert and --tls-key then set up or change the HTTP API, and any\n"
     "other option that differs from the configuration is refused.\n"},
    {"tenant", "list", "[PREFIX]", 0, 1, TAKES(LISTING, CLI_STATE), CLI_CUSTOMERS, cli_cmd_customer_list,
     "list tenants",
     "Configured tenants come first and are read-only. --state deleted shows the progress of removals.\n"},
    {"tenant", "show", "TENANT", 1, 1, NULL, CLI_CUSTOMERS, cli_cmd_customer_show,
     "show a tenant's ID, state, limits, lifetimes and pools", NULL},
    {"tenant", "add", "NAME [FIELD=VALUE...]", 1, ANY_ARGS, TAKES(WISHES, CLI_DOMAIN, CLI_CREDENTIAL, CLI_WEBHOOK),
     CLI_CUSTOMERS, cli_cmd_customer_add, "create a tenant, with its domains, a credential and a webhook",
     "Creates everything or nothing. Prints the DNS records to publish, and the secrets, which cannot be read again.\n"
     "--domain takes several names, separated by commas.\n" TENANT_FIELDS},
    {"tenant", "usage", "[TENANT]", 0, 1, TAKES(LISTING, CLI_MONTH), CLI_CUSTOMERS, cli_cmd_usage,
     "show tenants' monthly totals, and their usage of each limit",
     "Totals count recipients. -o csv prints those of all tenants, for billing.\n"},
    {"tenant", "set", "TENANT FIELD=VALUE...", 2, ANY_ARGS, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_set,
     "change a tenant's limits, lifetimes or pools", TENANT_FIELDS},
    {"tenant", "delete", "TENANT", 1, 1, TAKES(WISHES, CLI_CASCADE, CLI_MAIL, CLI_YES), CLI_CUSTOMERS,
     cli_cmd_customer_delete,
     "delete a tenant and its data",
     "Its queued mail, events, statistics and suppressions are removed in the background; then the "
     "name can be used again.\n"
     "Without --mail, the mail bounces.\n"
     "--dry-run counts the mail. A tenant that is also in the configuration keeps its mail and data.\n"
     "Exit code 4: it still has domains, credentials, webhooks, templates or lists, and --cascade is not given.\n"},
    {"domain", "list", "[PREFIX]", 0, 1, TAKES(OF_TENANT), CLI_CUSTOMERS, cli_cmd_customer_list,
     "list sending domains and their states", NULL},
    {"domain", "show", "SENDING-DOMAIN", 1, 1, TAKES(CLI_WATCH, CLI_TENANT), CLI_CUSTOMERS, cli_cmd_customer_show,
     "show a sending domain's keys and DNS records",
     "Each record is printed in zone file format, below its last check result.\n"},
    {"domain", "add", "NAME [return_path=LABEL] [claim=true]", 1, 3, TAKES(WISHES, CLI_TENANT, CLI_SELECTOR, CLI_FILE),
     CLI_CUSTOMERS,
     cli_cmd_customer_add, "give a tenant a sending domain, and print its DNS records",
     "Generates a DKIM key, unless --file supplies a private key (PEM) published under --selector.\n"
     "If another tenant has verified the domain, claim=true adds a claim, which takes the domain "
     "over once it is proved.\n"},
    {"domain", "move", "SENDING-DOMAIN TENANT", 2, 2, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_move,
     "move a sending domain to another tenant",
     "Its keys and DNS records stay. The former tenant's queued mail is deferred until it expires.\n"},
    {"domain", "verify", "SENDING-DOMAIN", 1, 1, TAKES(CLI_TENANT), CLI_CUSTOMERS, cli_cmd_customer_verify,
     "check a sending domain's DNS records now",
     "Exit code 0: the domain is verified, 1: it is not.\n"},
    {"domain", "rotate", "SENDING-DOMAIN", 1, 1, TAKES(CLI_REASON, CLI_TENANT), CLI_CUSTOMERS, cli_cmd_customer_rotate,
     "generate a sending domain's next DKIM key now", "The current key signs until the new record is published.\n"},
    {"domain", "delete", "SENDING-DOMAIN", 1, 1, TAKES(WISHES, CLI_YES, CLI_TENANT), CLI_CUSTOMERS,
     cli_cmd_customer_delete,
     "delete a sending domain and its keys", NULL},
    {"credential", "list", "", 0, 0, TAKES(OF_TENANT), CLI_CUSTOMERS, cli_cmd_customer_list,
     "list tenants' credentials", NULL},
    {"credential", "show", "CREDENTIAL", 1, 1, NULL, CLI_CUSTOMERS, cli_cmd_customer_show,
     "show a credential, without its secret",
     "CREDENTIAL is TENANT/LABEL, the ID, or the secret.\n"},
    {"credential", "add", "TENANT[/LABEL] [FIELD=VALUE...]", 1, ANY_ARGS, TAKES(WISHES), CLI_CUSTOMERS,
     cli_cmd_customer_add,
     "create a credential: an HTTP token that is also an SMTP password",
     "Prints the secret, which is not stored. The login for SMTP is the ID, or the tenant's name.\n" CREDENTIAL_FIELDS},
    {"credential", "set", "CREDENTIAL FIELD=VALUE...", 2, ANY_ARGS, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_set,
     "change what a credential may do", CREDENTIAL_FIELDS},
    {"credential", "rotate", "CREDENTIAL", 1, 1, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_rotate,
     "replace a credential's secret",
     "The old secret stops working at once. To change over without a gap, add a second credential instead.\n"},
    {"credential", "delete", "CREDENTIAL", 1, 1, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_delete,
     "revoke a credential",
     "CREDENTIAL is TENANT/LABEL, the ID, or the secret.\n"},
    {"webhook", "list", "[PREFIX]", 0, 1, TAKES(OF_TENANT), CLI_CUSTOMERS, cli_cmd_customer_list,
     "list tenants' webhooks", NULL},
    {"webhook", "show", "WEBHOOK", 1, 1, NULL, CLI_CUSTOMERS, cli_cmd_customer_show,
     "show a webhook, without its secret",
     "WEBHOOK is TENANT/LABEL.\n"},
    {"webhook", "add", "TENANT[/LABEL] url=URL [FIELD=VALUE...]", 2, ANY_ARGS, TAKES(WISHES, CLI_FILE), CLI_CUSTOMERS,
     cli_cmd_customer_add,
     "send a tenant's events to a URL",
     "Prints the secret that signs the requests, if it has generated one.\n" WEBHOOK_FIELDS},
    {"webhook", "set", "WEBHOOK [FIELD=VALUE...]", 1, ANY_ARGS, TAKES(WISHES, CLI_FILE), CLI_CUSTOMERS,
     cli_cmd_customer_set,
     "change or pause a webhook", WEBHOOK_FIELDS},
    {"webhook", "status", "WEBHOOK", 1, 1, NULL, CLI_CUSTOMERS, cli_cmd_webhook_status,
     "show a webhook's lag, and the events that it refused", NULL},
    {"webhook", "resend", "WEBHOOK", 1, 1, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_webhook_resend,
     "send the events that a webhook refused again", NULL},
    {"webhook", "rotate", "WEBHOOK", 1, 1, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_rotate,
     "replace a webhook's secret",
     "Requests are signed with both secrets until `postrider webhook set WEBHOOK previous_secret=`.\n"},
    {"webhook", "delete", "WEBHOOK", 1, 1, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_delete, "delete a webhook",
     NULL},
    {"template", "list", "[PREFIX]", 0, 1, TAKES(OF_TENANT), CLI_CUSTOMERS, cli_cmd_customer_list,
     "list stored templates", "-o json and -o yaml include their texts.\n"},
    {"template", "show", "TEMPLATE", 1, 1, NULL, CLI_CUSTOMERS, cli_cmd_customer_show, "show a stored template",
     "TEMPLATE is TENANT/LABEL. -o json and -o yaml include its texts.\n"},
    {"template", "add", "TENANT/LABEL FIELD=VALUE...", 2, ANY_ARGS, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_add,
     "store a template for the HTTP API",
     "Requests name it by its label. Mail without a tenant uses those of the tenant `default`.\n" TEMPLATE_FIELDS},
    {"template", "set", "TEMPLATE FIELD=VALUE...", 2, ANY_ARGS, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_set,
     "change a stored template", "Queued mail stays as it is.\n" TEMPLATE_FIELDS},
    {"template", "delete", "TEMPLATE", 1, 1, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_delete,
     "delete a stored template", NULL},
    {"list", "list", "[PREFIX]", 0, 1, TAKES(OF_TENANT), CLI_CUSTOMERS, cli_cmd_customer_list, "list mailing lists", NULL},
    {"list", "show", "LIST", 1, 1, NULL, CLI_CUSTOMERS, cli_cmd_customer_show, "show a mailing list",
     "LIST is TENANT/LABEL. `postrider suppress list --list LABEL` shows who has left it.\n"},
    {"list", "add", "TENANT/LABEL FIELD=VALUE...", 2, ANY_ARGS, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_add,
     "name a mailing list for the reader's page",
     "The label is what mail has in List-Id or --list; SendGrid's group 7 is asm-7. Mail without a tenant uses `default`.\n"
     LIST_FIELDS},
    {"list", "set", "LIST FIELD=VALUE...", 2, ANY_ARGS, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_set,
     "change a mailing list", LIST_FIELDS},
    {"list", "delete", "LIST", 1, 1, TAKES(WISHES), CLI_CUSTOMERS, cli_cmd_customer_delete,
     "delete a mailing list's name", "Those who have left it stay out.\n"},
    {"apply", NULL, "", 0, 0, TAKES(WISHES, CLI_FILE, CLI_YES, CLI_KEEP, CLI_PRUNE, CLI_TAKE_OVER), CLI_CUSTOMERS,
     cli_cmd_apply, "make tenants and their objects match a file (-f FILE)",
     "The file is YAML or JSON with `set` (a unique name) and `tenants`, each with its fields, "
     "domains, credentials, webhooks,\n"
     "templates and lists; - is standard input. The whole file is checked before anything changes. Objects "
     "that this set created and the\n"
     "file no longer names are deleted, after confirmation or with --yes. --dry-run shows the difference.\n"
     "Exit code 2: errors in the file, 4: it conflicts with the cluster, 7: it stopped midway, so run it again.\n"},
