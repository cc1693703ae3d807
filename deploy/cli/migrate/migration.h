/* migration.h - what the converters of other mail servers' configurations share: the new configuration, the files
 * beside it, the report, and the closing check, which asks no other host.
 *
 * Owns: all that is given to it; JSON values are stolen, strings copied. Thread: main. */
#ifndef PR_DEPLOY_CLI_MIGRATE_MIGRATION_H
#define PR_DEPLOY_CLI_MIGRATE_MIGRATION_H

#include <jansson.h>

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "deploy/cli/base/cli.h"

#define MIGRATION_MARK "NOT CONVERTED: see migration-report.txt"

enum migration_result { MIGRATION_CARRIED, MIGRATION_NOT_NEEDED, MIGRATION_NOT_POSSIBLE, MIGRATION_RESULT_NR };

struct migration {
    const struct cli *cli;
    const char *product, *source; /* "Postfix", "/etc/postfix" */
    const char *into;             /* the folder of the output, absolute */
    json_t *config;               /* as for cli_yaml_config */
    json_t *items, *steps, *files;
    unsigned counts[MIGRATION_RESULT_NR];
    bool holds_mail; /* all of it waits, until the operator has settled what is not possible */
    struct pr_arena arena;
};

void cli_migration_init(struct migration *m, const struct cli *c, const char *product, const char *source);
void cli_migration_fini(struct migration *m);
/* Writes the files, checks them and prints the report. CLI_PARTIAL: something is not possible; CLI_FAILED: the check
 * found errors; CLI_REFUSED: a file exists, and nothing was written. */
int cli_migration_finish(struct migration *m);

/* A string that lives as long as m. */
const char *cli_migration_format(struct migration *m, const char *fmt, ...) PR_PRINTF(2, 3);
/* json_string for any bytes: what is not UTF-8 becomes U+FFFD. */
json_t *cli_migration_string(const char *text);

/* path: keys with dots between them, below m->config or an entry of a list. comment may be NULL. */
void cli_migration_set(json_t *map, const char *path, json_t *value, const char *comment);
/* Adds to the list at the path, and returns the value, borrowed. */
json_t *cli_migration_append(json_t *map, const char *path, json_t *value, const char *comment);
/* Borrowed; NULL: not set. */
json_t *cli_migration_get(json_t *map, const char *path);

/* Adds the network to the list, less the exceptions. only_inner: those that contain it do not count. */
void cli_migration_add_network(json_t *list, struct pr_cidr net, const struct pr_cidr *exceptions, size_t n,
                               bool only_inner);

/* Adds a file beside the configuration, and returns its path. Only the daemons' user can read a secret one. */
const char *cli_migration_file(struct migration *m, const char *name, struct pr_slice content, bool secret);

/* A line of the report. where: "main.cf:12". The text names our setting, or gives the reason, or says what to do. */
void cli_migration_report(struct migration *m, enum migration_result result, const char *where, const char *name,
                          const char *fmt, ...) PR_PRINTF(5, 6);
/* Something that the operator must do before the start. Repeats are dropped. */
void cli_migration_step(struct migration *m, const char *fmt, ...) PR_PRINTF(2, 3);

/* report.c. False: without this setting the same mail reaches the same people. */
bool cli_migration_changes_mail(const char *name);
void cli_migration_report_text(const struct migration *m, struct pr_buf *out);

#endif
