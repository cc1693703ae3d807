/* remote.h - tables on other servers (databases, directories, HTTP); inside common/table only.
 *
 * Client libraries wait for their server, so each of these tables has threads of its own, one per connection, up to
 * `connections`. They are shared by all loop threads of a process, and end when nobody asks. A server that hangs therefore holds
 * nothing but its own table. Libraries are loaded when the first table of their type is opened (library.h).
 *
 * Several servers: the first one that works is used. One that fails is left alone for RETRY_MS, then one thread tries it again.
 * Every look-up has its deadline; within it, a look-up that lost its connection is repeated, so nobody notices the restart of a
 * server. After an error that a server answers with, the look-up goes to each of the others once. */
#ifndef PR_TABLE_REMOTE_H
#define PR_TABLE_REMOTE_H

#include "common/auth/claims.h"
#include "common/base/arena.h"
#include "common/table/inbox.h"
#include "common/table/source.h"

struct remote_server {
    const char *text; /* as written, without a password; for messages */
    const char *host; /* NULL: path */
    const char *path; /* of a unix socket */
    uint16_t port;    /* 0: the type's default */
    enum pr_table_tls tls; /* AUTO: no demands; never NONE */
    bool raised;           /* to VERIFIED, because it gets a password or token */
};

struct remote_list {
    const char **items;
    size_t n;
};

/* What a table needs to know, from the configuration or from a file of Postfix. Immutable once it is opened. NULL: not given. */
struct remote_settings {
    const char *name; /* of the table */
    struct remote_server *servers;
    size_t n_servers;
    const char *user, *password, *database, *query, *result_format;
    struct remote_list domains;
    uint64_t expansion_limit; /* 0: none */
    enum pr_table_tls tls; /* as written, but never NONE; each server has the one that counts */
    bool in_clear;         /* tls: none */
    const char *tls_ca;
    uint64_t timeout_ms;
    unsigned connections;
    const char *table, *select_field, *where_field, *conditions; /* Postfix's older way to write a query */
    const char *option_file, *option_group;                      /* MySQL */
    /* LDAP */
    const char *base;
    enum pr_table_scope scope;
    struct remote_list attributes, members, leaf_attributes, terminal_attributes;
    uint64_t dereference, size_limit, recursion_limit; /* 0: not set */
    bool referrals;
    /* OAuth */
    struct remote_list claims;
    const char *issuer, *audience, *scope_word;
};

/* One connection; belongs to a thread. */
struct remote_link {
    const struct remote_settings *set;
    const void *prepared;
    size_t server;
    void *handle;         /* NULL: not connected */
    uint64_t deadline_ms; /* of the present step */
    bool lost;            /* set by find: the connection cannot be used any more */
    bool refused;         /* set by connect: the server works, but does not let us in, so there is no use in waiting for it */
};

struct remote_type {
    /* Loads the library and examines the settings. *ret: for the links; or NULL. PR_E*, with the reason. */
    int (*prepare)(const struct remote_settings *s, void **ret, struct pr_buf *reterr_why);
    void (*release)(void *prepared);
    /* Sets l->handle, or writes the reason. */
    bool (*connect)(struct remote_link *l, struct pr_buf *reterr_why);
    enum pr_table_status (*find)(struct remote_link *l, const struct table_ask *ask, struct pr_buf *scratch,
                                 struct pr_slice *ret_value);
    void (*disconnect)(struct remote_link *l);
    void (*thread_end)(const void *prepared); /* or NULL */
};
/* remote_settings.c. Returns PR_E* with the reason; notes get warnings. */
int pr_remote_settings(const struct pr_conf_table *conf, struct pr_arena *arena, struct remote_settings *ret,
                       struct pr_table_notes *notes);
struct pr_claims_rules pr_remote_claims(const struct remote_settings *s);
uint64_t pr_remote_mark(const struct remote_settings *s);

/* Collects values for find. Adds one after result_format, with a comma before it if it is not the first. False: too many of them,
 * or too long; the look-up has failed. */
struct remote_values {
    const struct remote_settings *set;
    struct pr_slice key;
    struct pr_buf *out;
    uint64_t n;
};
bool pr_remote_value(struct remote_values *v, struct pr_slice value);
enum pr_table_status pr_remote_found(const struct remote_values *v, struct pr_slice *ret_value);
/* The answer when pr_remote_value was false. */
enum pr_table_status pr_remote_too_many(struct remote_values *v, struct pr_slice *ret_value);
uint64_t pr_remote_left_ms(uint64_t deadline_ms);
/* remote_tls.c. Sets to->tls. Returns why the server must not be used, or NULL. */
const char *pr_remote_secure(const struct pr_conf_table *conf, const struct remote_settings *s, struct remote_server *to);
/* The file of trusted authorities: tls_ca, or for a verified server the system's, which the client libraries do not use by themselves; or NULL. */
const char *pr_remote_authorities(const struct remote_link *l);

/* ---- for tables.c ---- */

struct remote;
int pr_remote_open(const struct pr_conf_table *conf, const struct remote_type *type, struct remote **ret, struct pr_table_notes *notes);
void pr_remote_close(struct remote *r);
/* Copies key and secret. The answer comes to the inbox, unless the deadline has passed before. */
void pr_remote_ask(struct remote *r, struct remote_inbox *b, uint64_t id, struct pr_slice key, struct pr_slice secret,
                   uint64_t deadline_ms);
/* Writes why a look-up has had no answer by its deadline. */
void pr_remote_why_late(struct remote *r, struct pr_buf *out);
/* Asks each server once and notes what is wrong. */
void pr_remote_try(struct remote *r, struct pr_table_notes *notes);

/* Connects to a server of a type whose protocol we speak ourselves. port: the type's default. */
bool pr_remote_dial(const struct remote_link *l, const struct remote_server *to, uint16_t port, int *ret_fd, struct pr_buf *reterr_why);
/* For types without a default port. */
bool pr_remote_has_ports(const struct remote_settings *s, struct pr_buf *reterr_why);
/* For struct remote_type, if the handle is only a pointer to the descriptor. */
bool pr_remote_socket_connect(struct remote_link *l, struct pr_buf *reterr_why);
void pr_remote_socket_disconnect(struct remote_link *l);

#endif
