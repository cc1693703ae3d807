/* auth_internal.h - shared by auth.c (requests and their answers) and the backends: auth_file.c, auth_tables.c and auth_dovecot.c. */
#ifndef PR_INGRESS_SHELL_AUTH_INTERNAL_H
#define PR_INGRESS_SHELL_AUTH_INTERNAL_H

#include "common/auth/sasl.h"
#include "common/base/list.h"
#include "common/base/map.h"
#include "common/table/table.h"
#include "ingress/shell/auth/auth.h"

struct auth_backend {
    void (*start)(struct auth_request *r, const struct auth_client *c, struct pr_slice initial);
    void (*respond)(struct auth_request *r, struct pr_slice response);
    /* True: the request can be freed now; false: the backend frees it later. */
    bool (*abort)(struct auth_request *r);
};
extern const struct auth_backend ing_auth_file_backend, ing_auth_tables_backend, ing_auth_dovecot_backend;

struct auth_request {
    struct pr_list link; /* ready, or in a list of the backend */
    struct auth *auth;
    void *owner; /* NULL: the request was aborted */
    const struct auth_backend *backend;
    enum ing_auth_status status; /* of the answer that is due */
    struct pr_buf challenge, login;
    bool repeatable; /* the client's data can be compared with other attempts */
    uint64_t said;
    struct auth_credential *credential; /* NULL: it cannot be one */
    const struct principal *holder;        /* it is one, and good */
    /* file */
    struct pr_sasl *sasl;
    uv_work_t work;
    enum pr_sasl_result verdict;
    /* tables; also uses the fields of file */
    const struct lookups *lookups; /* of the connection, which outlives the request */
    size_t table;                  /* of ingress.auth.tables, the one that is asked */
    uint64_t lookup;               /* 0: none is under way */
    bool asking, answered;         /* inside pr_table_find; the answer is in the next two */
    enum pr_table_status found;
    struct pr_buf value;
    struct pr_slice bearer; /* name of a mechanism with tokens; empty: another one */
    struct pr_buf token;
    bool refused; /* the client has been told why, and only has to confirm it */
    /* Dovecot */
    uint32_t id;       /* on the present connection; 0: not sent */
    struct pr_buf hello; /* the AUTH line after its id, while there is no connection */
    bool accepted;     /* the server has sent OK with data that the client must get first */
    pr_mono since;     /* start of the step under way */
};

enum { AUTH_RECENT = 64 };
struct dovecot;
struct auth {
    uv_loop_t *loop;
    struct pr_log *log;
    uint64_t seed;
    void (*answer)(void *owner, const struct auth_answer *a);
    struct policy *policy;
    struct pr_list ready;
    /* file */
    struct pr_list waiting; /* requests that wait for a thread */
    size_t n_waiting, n_running;
    /* tables: logins seen lately, so that a password that was right need not be hashed again while its hash in the table stays */
    struct {
        struct pr_buf line;
        struct pr_users *users;
    } recent[AUTH_RECENT];
    struct pr_users *nobody;
    struct dovecot *dovecot; /* NULL: not in use */
    unsigned n_closing;      /* connections to former servers that are still closing */
    void (*on_closed)(void *data);
    void *on_closed_data;
};

/* Sets the answer of this step; a challenge is in r->challenge. */
void ing_auth_ready(struct auth_request *r, enum ing_auth_status status);
void ing_auth_request_free(struct auth_request *r);
void ing_auth_maybe_closed(struct auth *a);

/* auth_file.c. begin: sets r->sasl. go_on: handles a step of it; VERIFY compares the password in the pool. */
void ing_auth_file_begin(struct auth_request *r, const struct auth_client *c, struct pr_users *users);
void ing_auth_file_go_on(struct auth_request *r, enum pr_sasl_result result);
bool ing_auth_file_abort(struct auth_request *r);
/* auth_credential.c. True: it has taken the request over, and the backend must not get this step. */
bool ing_auth_credential_start(struct auth_request *r, const struct auth_client *client, struct pr_slice initial);
bool ing_auth_credential_respond(struct auth_request *r, struct pr_slice response);
void ing_auth_credential_free(struct auth_credential *c);
/* auth_tables.c */
/* A file without users. */
struct pr_users *ing_auth_nobody(struct auth *a);
void ing_auth_tables_fini(struct auth *a);

/* auth_dovecot.c */
struct dovecot *ing_dovecot_new(struct auth *a, const struct pr_hostport *at, uint64_t timeout_ms);
bool ing_dovecot_is_at(const struct dovecot *d, const struct pr_hostport *at, uint64_t timeout_ms);
/* Answers its requests UNAVAILABLE; calls auth_maybe_closed when the connection is closed. */
void ing_dovecot_close(struct dovecot *d);
void ing_dovecot_tick(struct dovecot *d);
/* Works out the mechanisms to offer: those that both the policy and the server have. */
void ing_dovecot_set_policy(struct dovecot *d, const struct policy *policy);
struct pr_slice ing_dovecot_mechanisms(const struct dovecot *d);

#endif
