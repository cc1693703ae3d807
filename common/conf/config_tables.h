/* config_tables.h - lookup tables. A part of config.h. */
#ifndef PR_CONF_CONFIG_TABLES_H
#define PR_CONF_CONFIG_TABLES_H

#include "common/conf/config_values.h"

enum pr_table_type {
    PR_TABLE_INLINE, /* entries of the configuration */
    PR_TABLE_TEXT,
    PR_TABLE_CIDR,
    PR_TABLE_PCRE,
    PR_TABLE_SQLITE,
    PR_TABLE_CDB,
    PR_TABLE_LMDB,
    PR_TABLE_PASSWD,
    PR_TABLE_MYSQL,
    PR_TABLE_PGSQL,
    PR_TABLE_LDAP,
    PR_TABLE_REDIS,
    PR_TABLE_HTTP,
    PR_TABLE_SOCKETMAP,
    PR_TABLE_TCP,
    PR_TABLE_REGEXP,
    PR_TABLE_STATIC,
    PR_TABLE_RANDOM,
    /* These ask other tables. */
    PR_TABLE_FIRST,
    PR_TABLE_UNION,
    PR_TABLE_PIPE,
    /* These check logins. */
    PR_TABLE_SASLAUTHD,
    PR_TABLE_LDAP_LOGIN,
    PR_TABLE_OAUTH,
    PR_TABLE_TYPE_NR,
};
enum pr_table_tls { PR_TABLE_TLS_AUTO, PR_TABLE_TLS_REQUIRED, PR_TABLE_TLS_VERIFIED, PR_TABLE_TLS_NONE };
enum pr_table_scope { PR_TABLE_SCOPE_SUB, PR_TABLE_SCOPE_ONE, PR_TABLE_SCOPE_BASE };

/* A lookup table; common/table performs the look-ups. */
struct pr_conf_table {
    char *name;
    enum pr_table_type type;
    char **entries; /* lines as in a text file */
    size_t n_entries;
    char *file;  /* NULL with entries */
    char *query;
    char **tables; /* names of the tables that it combines; all are listed before it */
    size_t n_tables;
    bool whole_keys_set;
    /* It is not asked for parts of a key: by restrictions and routing; by rewriting. Set during the load. */
    bool whole_keys, whole_addresses;
    /* Tables on other servers (common/table/remote.h). */
    char **servers;
    size_t n_servers;
    char *user, *password, *database, *result_format, *tls_ca;
    char **domains; /* only addresses in them are looked up */
    size_t n_domains;
    enum pr_table_tls tls;
    unsigned expansion_limit, connections; /* expansion_limit 0: none */
    struct {
        char *base;
        enum pr_table_scope scope;
        char **attributes, **members;
        size_t n_attributes, n_members;
    } ldap;
    struct {
        char **claims; /* the first one that a token has is the login */
        size_t n_claims;
        char *issuer, *audience, *scope, *discovery;
    } oauth;
    struct pr_conf_shared *shared; /* of tables on other servers (shared.h); or NULL */
    uint64_t timeout_ms;
    uint64_t cache_ttl_ms, cache_negative_ttl_ms; /* for look-ups that do not run on the loop */
    unsigned cache_entries;
};

static inline bool pr_conf_table_has_patterns(const struct pr_conf_table *t) { return t->type == PR_TABLE_PCRE || t->type == PR_TABLE_REGEXP; }

#endif
