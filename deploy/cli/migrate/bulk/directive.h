/* directive.h - a configuration of PowerMTA or KumoMTA as a tree. Each directive carries its line of the report, so
 * none can be forgotten.
 *
 * Owns: nothing; all lives in the migration's arena. Thread: main. Errors: what cannot be read becomes a directive that
 * is not possible. */
#ifndef PR_DEPLOY_CLI_MIGRATE_BULK_DIRECTIVE_H
#define PR_DEPLOY_CLI_MIGRATE_BULK_DIRECTIVE_H

#include "deploy/cli/migrate/migration.h"

enum { DIRECTIVE_DEPTH_MAX = 12 };

struct directive {
    const char *name, *value,
        *where; /* never NULL. In TOML, only scalars have a value, and the members of a list no name */
    enum { DIRECTIVE_SCALAR, DIRECTIVE_BLOCK, DIRECTIVE_LIST } kind;
    bool whole; /* one line of the report covers all below it */
    unsigned depth;
    struct directive *parent, *first, *last, *next;
    enum migration_result result;
    const char *text; /* NULL: not decided yet */
};

struct directive *cli_directive_add(struct migration *m, struct directive *parent, struct pr_slice name,
                                    const char *where);
/* The first of that name from d on; NULL matches all that could be read. */
struct directive *cli_directive_next(struct directive *d, const char *name);
/* These three take a parent that is NULL. */
struct directive *cli_directive_find(const struct directive *parent, const char *name);
const char *cli_directive_value(const struct directive *parent, const char *name, const char *otherwise);
#define DIRECTIVES_EACH(d, parent, name)                                                                               \
    for (struct directive *d = cli_directive_find(parent, name); (d) != NULL;                                          \
         (d) = cli_directive_next((d)->next, name)) /* NOLINT(bugprone-macro-parentheses) */
bool cli_directive_is_true(const struct directive *d);

/* "Not possible" replaces "carried", and both replace "not needed"; otherwise the first one stays. d may be NULL. */
void cli_directive_settle(struct migration *m, struct directive *d, enum migration_result result, const char *fmt, ...)
    PR_PRINTF(4, 5);
/* Adds a line that cannot be read. */
void cli_directive_fault(struct migration *m, struct directive *parent, const char *where, const char *text);

/* For what no converter has decided. It holds for all inside a block of such a name, too. */
struct advice {
    const char *names; /* with blanks between them, as for fnmatch; NULL ends a table */
    enum migration_result result;
    const char *text;
};
void cli_directives_report(struct migration *m, const struct directive *root, const struct advice *advice);

/* Returns NULL, or why it cannot be read. */
const char *cli_directives_read_file(struct migration *m, const char *path, struct pr_slice *ret_text);
/* Adds to the root. A value of a later file replaces an earlier one. */
void cli_toml_parse(struct migration *m, struct directive *root, const char *path, struct pr_slice text);
/* Adds to the block; `include` stays a directive. */
void cli_powermta_parse(struct migration *m, struct directive *block, const char *path, struct pr_slice text);
/* Puts the content of the files behind each `include`. Relative names begin in `dir`. */
void cli_powermta_include(struct migration *m, struct directive *root, const char *dir);

#endif
