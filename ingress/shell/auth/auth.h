/* auth.h - AUTH exchanges of one loop thread: with the file of users (hashing on libuv's pool, a few at a time), with tables, or
 * with Dovecot's auth server (one connection, requests told apart by ids).
 *
 * Owns: its requests; a request belongs to the caller from auth_start to the answer that ends it, or to auth_abort.
 * Thread: the loop's. Reentrancy: answers come from auth_flush alone, never from inside a call. Errors: none; a login
 * that cannot be checked is answered UNAVAILABLE. */
#ifndef PR_INGRESS_SHELL_AUTH_H
#define PR_INGRESS_SHELL_AUTH_H

#include <uv.h>

#include "common/base/log.h"
#include "ingress/shell/policy.h"

struct auth_answer {
    enum ing_auth_status status;
    struct pr_slice challenge; /* CHALLENGE */
    struct pr_slice login;     /* the login (OK), or the one claimed (otherwise; may be empty) */
    const struct principal *holder; /* OK: the login is this credential's ID; NULL: that of a user */
    uint64_t said;             /* hash of what the client sent; 0: it cannot be compared with other attempts */
};

struct auth;
struct auth_request;
/* answer: borrowed until return. Any status but CHALLENGE ends the request; the callback must not use it any more. */
struct auth *ing_auth_new(uv_loop_t *loop, struct pr_log *log, uint64_t seed, void (*answer)(void *owner, const struct auth_answer *a));
/* Switches to the auth server of this policy. Its mechanisms are known at once. */
void ing_auth_set_policy(struct auth *a, struct policy *policy);
/* Call this several times a second: deadlines, reconnecting. */
void ing_auth_tick(struct auth *a);
/* Passes on the answers that are due; call it before the loop sleeps. */
void ing_auth_flush(struct auth *a);
/* No request may be left. Calls on_closed when the threads and the connection have ended. */
void ing_auth_close(struct auth *a, void (*on_closed)(void *data), void *data);

/* The mechanisms usable now, as EHLO lists them; borrowed until the policy changes or the loop turns. bound: the
 * connection has a channel binding. */
struct pr_slice ing_auth_mechanisms(const struct auth *a, const struct policy *policy, bool bound);

struct lookups;
struct pr_customers;
struct auth_client {
    struct policy *policy;
    const struct lookups *lookups; /* of the same configuration; stays until the request has ended or is aborted */
    struct pr_customers *customers;
    struct pr_slice mechanism;
    bool secured, limited;   /* TLS is on; the client's network is locked out */
    bool exhausted;          /* limited, and this connection has used up its tries of a generated secret */
    struct pr_slice binding; /* tls-exporter, or empty */
    struct pr_slice local_address, client_address;
    uint16_t local_port, client_port;
};
/* initial.ptr NULL: none. Copies what it keeps. */
struct auth_request *ing_auth_start(struct auth *a, const struct auth_client *c, struct pr_slice initial, void *owner);
void ing_auth_respond(struct auth_request *r, struct pr_slice response);
void ing_auth_abort(struct auth_request *r);

#endif
