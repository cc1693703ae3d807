/* commands.inc - the rows of commands.c for moving in from another mail server. */
#define MIGRATE_OPTIONS (CLI_HAS(CLI_INTO) | CLI_HAS(CLI_DRY_RUN) | CLI_HAS(CLI_DATA_DIR) | CLI_HAS(CLI_USER))
#define MIGRATE_DETAILS \
    "Writes postrider.yaml and migration-report.txt, never over existing files, and checks the result without connecting to\n" \
    "anything. The report lists each setting as carried over, not needed or not possible. --dry-run prints both and writes\n" \
    "nothing. The exit code is 7 if something is not possible, and 1 if the check finds errors.\n"
    {"migrate", "postfix", "[DIR]", 0, 1, MIGRATE_OPTIONS, CLI_POSTFIX, cli_cmd_migrate_postfix, "convert Postfix's configuration",
     "Reads main.cf and master.cf in DIR (default /etc/postfix), and changes nothing there. Postfix need not be installed.\n" MIGRATE_DETAILS},
