/* tables.c - checks `tables`. `postrider table check` (common/table) checks the contents of files. */
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/validate/check.h"
#include "common/conf/shared.h"
#include "common/conf/receiving/virtual.h"

static const struct {
    bool entries, file, query, tables;
    bool remote; /* on another server; a file describes it, as with Postfix, instead of the settings here */
    const char *example; /* of a query that is required */
} takes[PR_TABLE_TYPE_NR] = {
    [PR_TABLE_INLINE] = {.entries = true},
    [PR_TABLE_TEXT] = {.file = true},
    [PR_TABLE_CIDR] = {.entries = true, .file = true},
    [PR_TABLE_PCRE] = {.entries = true, .file = true},
    [PR_TABLE_SQLITE] = {.file = true, .query = true},
    [PR_TABLE_CDB] = {.file = true},
    [PR_TABLE_LMDB] = {.file = true},
    [PR_TABLE_MYSQL] = {.file = true, .query = true, .remote = true, .example = "query: SELECT target FROM aliases WHERE address = '%s'"},
    [PR_TABLE_PGSQL] = {.file = true, .query = true, .remote = true, .example = "query: SELECT target FROM aliases WHERE address = '%s'"},
    [PR_TABLE_LDAP] = {.file = true, .query = true, .remote = true, .example = "query: (mail=%s)"},
    [PR_TABLE_REDIS] = {.query = true, .remote = true, .example = "query: GET alias:%s"},
    [PR_TABLE_HTTP] = {.remote = true},
    [PR_TABLE_SOCKETMAP] = {.query = true, .remote = true, .example = "query: the name of the map"},
    [PR_TABLE_TCP] = {.remote = true},
    [PR_TABLE_REGEXP] = {.entries = true, .file = true},
    [PR_TABLE_STATIC] = {.entries = true},
    [PR_TABLE_RANDOM] = {.entries = true},
    [PR_TABLE_FIRST] = {.tables = true},
    [PR_TABLE_UNION] = {.tables = true},
    [PR_TABLE_PIPE] = {.tables = true},
    [PR_TABLE_SASLAUTHD] = {.query = true, .remote = true},
    [PR_TABLE_LDAP_LOGIN] = {.file = true, .query = true, .remote = true, .example = "query: (mail=%s)"},
    [PR_TABLE_OAUTH] = {.file = true, .remote = true},
};

/* As in Postfix, a combined table gets the keys that its first table would get. */
static void choose_keys(const struct pr_config *c, struct pr_conf_table *t)
{
    const struct pr_conf_table *first = t->n_tables == 0 ? NULL : pr_config_table(c, pr_slice_str(t->tables[0]));
    t->whole_addresses = t->whole_keys_set || t->type == PR_TABLE_REGEXP || t->type == PR_TABLE_TCP || (first != NULL && first->whole_keys);
    t->whole_keys = t->whole_addresses || t->type == PR_TABLE_PCRE;
}

void pr_conf_tables_share(struct pr_config *c)
{
    for (size_t i = 0; i < c->n_tables; i++) {
        struct pr_conf_table *t = &c->tables[i];
        choose_keys(c, t);
        if (takes[t->type].remote || t->type == PR_TABLE_TEXT || (t->type == PR_TABLE_SQLITE && t->query == NULL)) {
            t->shared = pr_arena_zalloc(&conf_impl(c)->arena, sizeof *t->shared);
            (void)pthread_mutex_init(&t->shared->lock, NULL);
        }
    }
}

static void check_members(const struct conf_check *k, const struct pr_conf_table *t)
{
    if (takes[t->type].tables && t->n_tables == 0)
        conf_error(k->report, place(k, "tables", t), "tables: [one, other]", "table %s has no tables to combine", t->name);
    if (!takes[t->type].tables && t->n_tables > 0)
        conf_error(k->report, place(k, "tables[].tables", t), "type: first, union or pipe", "this type does not combine tables");
    for (size_t i = 0; i < t->n_tables; i++) {
        const struct pr_conf_table *member = pr_config_table(k->c, pr_slice_str(t->tables[i]));
        if (t->tables[i] != NULL && (member == NULL || member >= t))
            conf_error(k->report, place(k, "tables[].tables", t), "list it earlier in `tables`", "there is no table \"%s\" before %s", t->tables[i], t->name);
    }
}

static void check_remote(const struct conf_check *k, const struct pr_conf_table *t)
{
    bool remote = takes[t->type].remote;
    const struct {
        const char *path;
        bool given;
    } only[] = {
        {"tables[].servers", t->n_servers > 0},        {"tables[].user", t->user != NULL},
        {"tables[].password", t->password != NULL},    {"tables[].database", t->database != NULL},
        {"tables[].domains", t->n_domains > 0},        {"tables[].result_format", t->result_format != NULL},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(only); i++)
        if (only[i].given && (!remote || t->file != NULL))
            conf_error(k->report, place(k, only[i].path, t), remote ? "one of them" : "type: mysql, or another type of database",
                       remote ? "table %s has a file, which says the same" : "table %s is not on a server", t->name);
    if (t->type == PR_TABLE_OAUTH && t->file != NULL && (t->oauth.issuer == NULL || t->oauth.audience == NULL))
        conf_error(k->report, place(k, "tables", t), "oauth: {issuer: https://login.example.com, audience: mail}",
                   "table %s would accept tokens that are not meant for it", t->name);
    else if (t->type == PR_TABLE_OAUTH && t->oauth.audience == NULL && t->user == NULL)
        conf_error(k->report, place(k, "tables", t), "oauth: {audience: mail}",
                   "table %s would accept tokens that are not meant for it", t->name);
    if (remote && t->file == NULL && t->n_servers == 0)
        conf_error(k->report, place(k, "tables", t), "servers: [db.example.com], or the file that Postfix has for it", "table %s has no servers",
                   t->name);
}

static void check_effects(const struct conf_check *k, const struct pr_conf_table *t)
{
    bool ldap = t->type == PR_TABLE_LDAP || t->type == PR_TABLE_LDAP_LOGIN, described = takes[t->type].remote && t->file != NULL;
    bool verifies = t->tls == PR_TABLE_TLS_VERIFIED || (t->tls == PR_TABLE_TLS_AUTO && (t->password != NULL || t->type != PR_TABLE_LDAP));
    const struct {
        const char *path;
        bool idle;
        const char *why;
    } rows[] = {
        {"tables[].tls", t->tls != PR_TABLE_TLS_AUTO && !takes[t->type].remote, "the table is not on a server"},
        {"tables[].tls_ca", t->tls_ca != NULL && (ldap || t->type == PR_TABLE_MYSQL) && !described && !verifies,
         "certificates are checked only with tls: verified"},
        {"tables[].password", ldap && t->password != NULL && t->user == NULL, "without a user the search is anonymous"},
        {"tables[].query", described && t->query != NULL, "the file of the table decides"},
        {"tables[].expansion_limit", described && t->expansion_limit > 0, "the file of the table decides"},
        {"tables[].ldap.base", described && t->ldap.base != NULL, "the file of the table decides"},
        {"tables[].ldap.attributes", described && t->ldap.n_attributes > 0, "the file of the table decides"},
        {"tables[].ldap.members", described && t->ldap.n_members > 0, "the file of the table decides"},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        if (rows[i].idle && place(k, rows[i].path, t).line > 0)
            conf_warning(k->report, place(k, rows[i].path, t), NULL, "%s has no effect: %s", strchr(rows[i].path, '.') + 1, rows[i].why);
}

static void check_table(const struct conf_check *k, const struct pr_conf_table *t)
{
    struct conf_mark at = place(k, "tables", t);
    if (!pr_is_alnum(t->name[0]) || !pr_conf_is_name(t->name))
        conf_error(k->report, place(k, "tables[].name", t), "letters, digits, and - _ . between them", "\"%s\" is not a valid name for a table", t->name);
    if (t->file != NULL && !takes[t->type].file)
        conf_error(k->report, place(k, "tables[].file", t), "type: text, for a file of lines",
                   "entries of this type are written in the configuration");
    if (t->n_entries > 0 && !takes[t->type].entries)
        conf_error(k->report, place(k, "tables[].entries", t), "type: inline, for entries here",
                   "entries of this type are in a file");
    if (t->query != NULL && !takes[t->type].query)
        conf_error(k->report, place(k, "tables[].query", t), "type: sqlite, or another type of database", "only databases have a query");
    check_remote(k, t);
    check_effects(k, t);
    check_members(k, t);
    if (t->query == NULL && takes[t->type].example != NULL && (t->file == NULL || !takes[t->type].remote))
        conf_error(k->report, at, takes[t->type].example, "table %s has no query", t->name);
    if (t->file != NULL && t->n_entries > 0)
        conf_error(k->report, place(k, "tables[].entries", t), "one of them", "table %s has a file and entries", t->name);
    if (t->file == NULL && takes[t->type].file && !takes[t->type].entries && !takes[t->type].remote)
        conf_error(k->report, at, "file: /etc/postrider/NAME", "table %s has no file", t->name);
    pr_conf_check_readable(k, "tables[].file", t, t->file);
}

bool pr_conf_table_named(const struct pr_config *c, const char *name)
{
    return pr_config_table(c, pr_slice_str(name)) != NULL;
}

static void check_maps(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    for (unsigned m = 0; m < MAIL_MAP_NR; m++) {
        struct pr_buf path = {0};
        pr_buf_printf(&path, "rewrite.%s", pr_mail_map_names[m]);
        for (size_t i = 0; i < c->rewrite.maps[m].n; i++)
            if (!pr_conf_table_named(c, c->rewrite.maps[m].tables[i]))
                conf_error(k->report, place(k, pr_buf_cstr(&path), NULL), "name one of `tables`", "there is no table \"%s\"",
                           c->rewrite.maps[m].tables[i]);
        pr_buf_fini(&path);
    }
}

/* The deliverer cannot wait for slow tables, so rewrite.generic allows only tables in memory. */
static void check_generic(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    for (size_t i = 0; i < c->rewrite.maps[MAIL_MAP_GENERIC].n; i++)
        for (size_t j = 0; j < c->n_tables; j++)
            if (c->tables[j].name != NULL && !takes[c->tables[j].type].entries && c->tables[j].type != PR_TABLE_TEXT &&
                strcmp(c->tables[j].name, c->rewrite.maps[MAIL_MAP_GENERIC].tables[i]) == 0)
                conf_error(k->report, place(k, "rewrite.generic", NULL), "a table of type inline, text, static, pcre or regexp",
                           "table %s is too slow for this", c->tables[j].name);
}

/* Mail for names without a domain would be sent to this domain's server. */
static void check_origin(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    if (c->rewrite.origin != NULL && c->ingress.n_own_domains > 0 && !pr_conf_owns(c, pr_slice_str(c->rewrite.origin)))
        conf_warning(k->report, place(k, "rewrite.origin", NULL), "one of ingress.own_domains, or leave it out",
                     "%s is not one of our domains: mail for names without a domain is sent there", c->rewrite.origin);
}

static void check_rewrite(const struct conf_check *k)
{
    const struct pr_config *c = k->c;
    struct conf_mark at = place(k, "rewrite.virtual_domains", NULL);
    check_maps(k);
    check_generic(k);
    check_origin(k);
    if (c->rewrite.n_virtual_domains > 0 && c->rewrite.maps[MAIL_MAP_VIRTUAL_ALIASES].n == 0)
        conf_error(k->report, at, "virtual_aliases: [aliases], and a table of that name",
                   "virtual_domains without virtual_aliases: no address exists there");
    for (size_t i = 0; i < c->rewrite.n_virtual_domains; i++)
        for (size_t j = 0; j < c->ingress.n_own_domains; j++)
            if (strcmp(c->rewrite.virtual_domains[i], c->ingress.own_domains[j]) == 0)
                conf_error(k->report, at, "keep it in own_domains when it has mailboxes too, else here",
                           "%s is one of ingress.own_domains as well", c->rewrite.virtual_domains[i]);
}

void pr_conf_tables_check(const struct conf_check *k)
{
    for (size_t i = 0; i < k->c->n_tables; i++)
        if (k->c->tables[i].name != NULL)
            check_table(k, &k->c->tables[i]);
    check_rewrite(k);
}
