/* check_files.h - checks the tables, users and tokens files that a configuration names: finds wrong lines, and values
 * that do not fit the settings. Used by `config check`, `config apply` and `table check`. Reads the files. */
#ifndef PR_DEPLOY_CLI_CHECK_FILES_H
#define PR_DEPLOY_CLI_CHECK_FILES_H

#include "common/conf/load.h"

/* One finding. text: "FILE:LINE: what"; for entries in the configuration LINE is theirs. Borrowed until return. */
typedef void (*cli_finding_fn)(void *data, enum pr_conf_severity severity, const char *text);
void cli_check_table(const struct pr_config *c, const struct pr_conf_table *t, cli_finding_fn fn, void *data);

enum cli_check_scope {
    CLI_CHECK_INLINE,  /* only entries in the configuration itself */
    CLI_CHECK_OFFLINE, /* also files, but nothing that needs a socket */
    CLI_CHECK_ERRORS,  /* all, except the expansion of each alias, which is slow and only warns */
    CLI_CHECK_ALL,
};
/* Adds findings to the messages of a load. */
void cli_check_files(const struct pr_config *c, enum cli_check_scope scope, struct pr_conf_errors *e);

/* Adds a finding at the place where the file has the setting. element: the entry of a list that contains it, or NULL. */
void cli_finding_at(const struct pr_config *c, const char *setting, const void *element, enum pr_conf_severity severity,
                    struct pr_conf_errors *e, const char *fmt, ...) PR_PRINTF(6, 7);
/* Checks the files of users and tokens, and settings for logins that nobody has. */
void cli_check_logins(const struct pr_config *c, struct pr_conf_errors *e);
/* Reports settings that have no effect beside the others, and those with which no mail comes in or goes out. */
void cli_check_effects(const struct pr_config *c, struct pr_conf_errors *e);
/* The same for filters, milters, the screen, classes, and tables of a type that does not fit their use. */
void cli_check_neighbours(const struct pr_config *c, struct pr_conf_errors *e);
/* Reports what the daemons would lack on this machine. */
void cli_check_machine(const struct pr_config *c, bool offline, struct pr_conf_errors *e);
/* Reports certificates that do not work with their keys. Files that cannot be read are reported by the load. */
void cli_check_certificates(const struct pr_config *c, struct pr_conf_errors *e);
/* Reports lines of delivery.tls_table that make mail wait, and what MTA-STS and TLS reports lack. */
void cli_check_tls(const struct pr_config *c, struct pr_conf_errors *e);
/* Reports lines of routing tables that fail or are never used, and notices and URLs that mail does not reach. */
void cli_check_routing(const struct pr_config *c, struct pr_conf_errors *e);
/* Reports mail that goes straight to mail exchangers without limits for sites, or unsigned. */
void cli_check_sending(const struct pr_config *c, struct pr_conf_errors *e);
/* Reports what consumers of events would lack on this machine: folders, libraries, valid properties. */
void cli_check_consumers(const struct pr_config *c, struct pr_conf_errors *e);

#endif
