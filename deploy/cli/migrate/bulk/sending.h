/* sending.h - builds sources, pools, limits, keys and reply rules for both converters. Each value is checked as the
 * configuration would check it. One that does not fit is left out, and its directive `d` is reported as not possible.
 *
 * Owns: the migration and the tree. Thread: main. */
#ifndef PR_DEPLOY_CLI_MIGRATE_BULK_SENDING_H
#define PR_DEPLOY_CLI_MIGRATE_BULK_SENDING_H

#include "deploy/cli/migrate/bulk/directive.h"

struct sending {
    struct migration m;
    struct directive root;
    json_t *entries; /* of the configuration's lists, by "LIST NAME" */
    struct pr_replies *shipped;
};

#define CARRIED(s, d, ...) cli_directive_settle(&(s)->m, d, MIGRATION_CARRIED, __VA_ARGS__)
#define NOT_NEEDED(s, d, ...) cli_directive_settle(&(s)->m, d, MIGRATION_NOT_NEEDED, __VA_ARGS__)
#define NOT_POSSIBLE(s, d, ...) cli_directive_settle(&(s)->m, d, MIGRATION_NOT_POSSIBLE, __VA_ARGS__)
#define TEXT(s, ...) cli_migration_format(&(s)->m, __VA_ARGS__)
#define TEXT_OF(s, slice) pr_arena_cstr(&(s)->m.arena, slice)
#define STRINGS_EACH(text, i, list)                                                                                    \
    for (size_t i = 0; ((text) = json_string_value(json_array_get(list, i))) != NULL; (i)++)

/* ---- sending.c ---- */

void cli_sending_init(struct sending *s, const struct cli *c, const char *product, const char *source);
void cli_sending_fini(struct sending *s);
/* As cli_migration_finish. */
int cli_sending_finish(struct sending *s, const struct advice *advice);

/* The other product's value as the setting ("limits[].rate") writes it, or NULL. */
const char *cli_sending_value(struct sending *s, struct directive *d, const char *setting, const char *value);
/* Sets it, or adds it to a list of values. entry: of the setting's list, if it is in one. */
bool cli_sending_set(struct sending *s, struct directive *d, json_t *entry, const char *setting, const char *value);
/* The entry of a list that has this value in the setting ("pools[].name"). With d, it is added if it is missing and can
 * be. */
json_t *cli_sending_entry(struct sending *s, struct directive *d, const char *setting, const char *name);
/* "3 days", "4d12h"; 0: it is none. */
uint64_t cli_sending_duration_ms(const char *text);

/* NULL: the address is none. */
json_t *cli_sending_source(struct sending *s, struct directive *d, const char *name, const char *address);
/* The pool that d names, or NULL. */
json_t *cli_sending_pool(struct sending *s, struct directive *d);
void cli_sending_default_pool(struct sending *s, struct directive *d);
/* Copies the key beside the configuration. Returns its entry, or NULL. */
json_t *cli_sending_key(struct sending *s, struct directive *d, const char *domain, const char *selector,
                        const char *path);

/* ---- destinations.c ---- */

/* What a block of settings is about. */
struct scope {
    json_t *destinations; /* as in `limits` */
    json_t *domains;      /* as in `providers`, or "*" */
};
bool cli_scope_is_all(const struct scope *scope);
void cli_scope_fini(struct scope *scope);

/* With d and a member, that is added. NULL: the provider has no members. */
json_t *cli_sending_provider(struct sending *s, struct directive *d, const char *name, const char *member);
struct limit_name {
    const char *theirs, *ours; /* NULL ends a table */
};
/* Does nothing unless the table has d's name. Sources must have been added, and "*" comes first. Of two limits, the
 * lower one stays. */
void cli_sending_limit(struct sending *s, struct directive *d, const struct scope *scope,
                       const struct limit_name *names);
/* intervals: with commas between them. */
void cli_sending_retry(struct sending *s, struct directive *d, const struct scope *scope, const char *intervals);
void cli_sending_lifetime(struct sending *s, struct directive *d, const struct scope *scope);
/* As cli_sending_entry: the entry for the domain, or else for the narrowest pattern that covers it. */
json_t *cli_sending_covering(struct sending *s, const char *setting, const char *domain);
const char *cli_sending_tls_of(struct sending *s, const char *domain);
/* Wider patterns come first. */
void cli_sending_tls(struct sending *s, struct directive *d, const char *domain, const char *mode);
void cli_sending_count_by_site(struct sending *s);
void cli_sending_complete_limits(struct sending *s);

/* ---- rules.c, sample.c ---- */

struct reaction {
    const char *about, *then;                /* about NULL: the source, or without sources the site */
    const char *duration, *rate, *threshold; /* checked already; or NULL */
};
/* False: no rule can be made for this scope. */
bool cli_sending_knows_hosts(struct sending *s, struct directive *d, const struct scope *scope);
void cli_sending_rule(struct sending *s, struct directive *d, const struct scope *scope, const char *pattern,
                      struct reaction r);
/* Makes up a refusal that the pattern matches. */
bool cli_sample_reply(const char *pattern, struct pr_buf *out);

/* ---- the products ---- */

void cli_kumomta_shaping(struct sending *s);

#endif
