/* source.h - the interface of a table type; inside common/table only.
 *
 * A source is one version of a table's content: it is opened, queried and closed, and never changes. One thread at a
 * time uses it. */
#ifndef PR_TABLE_SOURCE_H
#define PR_TABLE_SOURCE_H

#include "common/base/buf.h"
#include "common/table/table.h"

struct table_ask {
    struct pr_slice key;  /* in lower case if the type ignores case */
    struct pr_slice secret; /* for types that check logins: the password or token */
    uint64_t deadline_ms; /* monotonic: after this time the look-up must fail */
};

struct remote_type;
struct table_ops {
    const struct remote_type *remote; /* set: on another server; there is nothing else then but folds */
    bool on_loop; /* find takes microseconds and reads no file */
    bool logins;  /* checks them: the value found is the login */
    bool folds;   /* keys are in lower case */
    bool as_spelled; /* find knows one spelling of a domain, so it is called for each */
    /* Runs in the pool, except for entries in the configuration. notes: empty at the start. PR_E*: the table cannot be
     * used at all, and notes say why. */
    int (*open)(const struct pr_conf_table *conf, void **ret, struct pr_table_notes *notes);
    /* *ret_value points into the source or into scratch (empty at the start); on failure it is the reason. */
    enum pr_table_status (*find)(void *source, const struct table_ask *ask, struct pr_buf *scratch,
                                 struct pr_slice *ret_value);
    void (*close)(void *source);
};

extern const struct table_ops pr_table_text_ops, pr_table_cidr_ops, pr_table_pcre_ops, pr_table_sqlite_ops,
    pr_table_cdb_ops, pr_table_lmdb_ops, pr_table_mysql_ops, pr_table_pgsql_ops, pr_table_ldap_ops,
    pr_table_redis_ops, pr_table_http_ops, pr_table_socketmap_ops, pr_table_saslauthd_ops, pr_table_ldap_login_ops,
    pr_table_introspection_ops, pr_table_jwks_ops, pr_table_tcp_ops, pr_table_static_ops, pr_table_combined_ops,
    pr_table_sqlite_file_ops, pr_table_pcre_on_loop_ops;
extern const struct table_ops pr_table_passwd_ops;

/* A table of lines has one spelling for a domain, so that mail to xn--bcher-kva.example finds a line that has
 * bücher.example, and the other way round. Returns the key, or its other spelling in `room` (empty at the start). */
struct pr_slice pr_table_text_key(struct pr_slice key, struct pr_buf *room);

/* The ways to spell the domain in a key: first the key as it is. Free it with pr_table_spellings_fini. */
enum { TABLE_SPELLINGS_MAX = 3 };
struct table_spellings {
    struct pr_slice keys[TABLE_SPELLINGS_MAX]; /* borrowed from the key and from rooms */
    unsigned n;
    struct pr_buf rooms[TABLE_SPELLINGS_MAX - 1];
};
void pr_table_spellings_init(struct table_spellings *s, struct pr_slice key);
void pr_table_spellings_fini(struct table_spellings *s);
/* Calls find for the key and, if nothing is found and the type needs it, for its other spellings. */
enum pr_table_status pr_table_find_spelled(const struct table_ops *ops, void *source, const struct table_ask *ask,
                                           struct pr_buf *scratch, struct pr_slice *ret_value);

/* For find: writes the reason to scratch and returns PR_TABLE_FAILED. */
enum pr_table_status pr_table_failed(struct pr_buf *scratch, struct pr_slice *ret_value, const char *fmt, ...)
    PR_PRINTF(3, 4);

#endif
