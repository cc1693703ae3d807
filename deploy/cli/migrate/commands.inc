/* commands.inc - the rows of commands.c for moving in from another mail server. */
#define MIGRATE_OPTIONS CLI_INTO, CLI_DRY_RUN, CLI_DATA_DIR, CLI_USER
#define MIGRATE_DETAILS "Output, --dry-run and exit codes are as in `migrate postfix`.\n"
    {"migrate", "postfix", "[DIR]", 0, 1, TAKES(MIGRATE_OPTIONS), CLI_POSTFIX, cli_cmd_migrate_postfix,
     "convert Postfix's configuration",
     "Reads main.cf and master.cf in DIR (default /etc/postfix), and changes nothing there. Postfix "
     "need not be installed.\n"
     "Writes postrider.yaml and migration-report.txt, never over existing files, and checks the "
     "result without connecting to\n"
     "anything. The report lists each setting as carried over, not needed or not possible. "
     "--dry-run prints both and writes\n"
     "nothing. The exit code is 7 if something is not possible, and 1 if the check finds errors.\n"},
    {"migrate", "powermta", "[FILE]", 0, 1, TAKES(MIGRATE_OPTIONS), CLI_SETUP, cli_cmd_migrate_powermta,
     "convert PowerMTA's configuration",
     "Converts listeners, relay rights, logins, virtual MTAs, pools, limits, routes, DKIM keys and "
     "back-off patterns of FILE\n"
     "(default /etc/pmta/config) and the files that it includes.\n" MIGRATE_DETAILS},
    {"migrate", "kumomta", "[PATH...]", 0, ANY_ARGS, TAKES(MIGRATE_OPTIONS), CLI_SETUP, cli_cmd_migrate_kumomta,
     "convert KumoMTA's TOML files",
     "Converts sources, pools, queues, shaping, automation and DKIM keys. Each PATH is a TOML file "
     "or a directory of them\n"
     "(default /opt/kumomta/etc/policy); later files override earlier ones. Lua is not read.\n" MIGRATE_DETAILS},
