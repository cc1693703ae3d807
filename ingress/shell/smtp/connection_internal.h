/* connection_internal.h - shared by the files that make up a connection: connection*.c, stress.c and drain.c. */
#ifndef PR_INGRESS_SHELL_CONNECTION_INTERNAL_H
#define PR_INGRESS_SHELL_CONNECTION_INTERNAL_H

#include "ingress/shell/auth/auth.h"
#include "ingress/shell/checks/checks.h"
#include "ingress/shell/shares/shares.h"
#include "ingress/shell/smtp/tally.h"
#include "ingress/shell/worker_internal.h"

struct connection_requests {
    struct application login;
    bool uncounted; /* the present transaction has a result so far, which the next two describe */
    enum application_result result;
    struct pr_buf text;
};

struct connection {
    struct pr_list link, starved, paced;
    struct pr_timer timer; /* of the session; before there is one, of the PROXY header */
    struct worker *worker;
    struct policy *policy;
    struct lookups *lookups; /* the tables of its policy's configuration */
    const struct policy_listener *listener;
    struct client client;
    struct pr_stream *stream;
    struct dialogue dialogue;
    struct tally tally;
    struct connection_requests requests;
    struct ing_session *session; /* NULL: the PROXY header has not arrived yet, or the screen is testing the client */
    struct upload *upload;
    struct checks checks;  /* their context has copies of the pointers above */
    struct pr_buf proxy;   /* the part of the header received so far */
    struct pr_slice early; /* bytes after the header, if they are the client's first TLS record */
    struct pr_buf signers; /* of the message under way */
    struct auth_request *auth; /* of an exchange under way */
    char auth_login[64]; /* login of the last failed attempt, for the log; shortened */
    unsigned auth_limited; /* passwords that were refused because the network is locked out */
    uint32_t held_up_ms; /* see ing_drain_tick */
    struct share_use use; /* from AUTH on */
    size_t reserved;
    bool core_pauses, output_full, closing;
    enum ing_close_reason reason;
};

extern const struct ing_ops ing_connection_session_ops;
extern const struct pr_stream_ops ing_connection_stream_ops;
/* Not from inside a step. */
void ing_connection_step(struct connection *c, struct ing_event ev);
/* Call this when the session's deadline may have changed. */
void ing_connection_set_timer(struct connection *c);

/* Call this when a reason to pause has come or gone. */
void ing_connection_set_reading(struct connection *c);

/* Takes references to the worker's present policy and tables. */
void ing_connection_use(struct connection *c, const struct policy_listener *listener);
/* Bytes of a client with a session. */
void ing_connection_hear(struct connection *c, struct pr_slice bytes);

/* connection_renew.c: gives a session that rests the worker's present policy. False: it must end instead. */
bool ing_connection_renew(struct connection *c);

/* connection_accept.c */
void ing_connection_proxy_bytes(struct connection *c, struct pr_slice bytes);
void ing_connection_proxy_failed(struct connection *c, const char *why);
/* For the session: XCLIENT. */
bool ing_connection_stand_in(void *data, const struct mail_forwarded *client, struct ing_peer *ret);
/* The peer closed the connection before the header was complete. */
void ing_connection_proxy_ended(struct connection *c);

/* connection_requests.c */
void ing_connection_note_login(struct connection *c, const struct auth_answer *a);
void ing_connection_note_request(struct connection *c, const struct ing_note *n);
void ing_connection_end_request(struct connection *c);

/* connection_shares.c */
/* Its client has logged in. False: the tenant has too many connections, and this one is closed. */
bool ing_connection_join(struct connection *c, struct pr_slice tenant);
/* May its session reserve so much? */
bool ing_connection_may_reserve(struct connection *c, size_t bytes);
/* ing_connection_hear, at the expense of its tenant. */
void ing_connection_hear_paced(struct connection *c, struct pr_slice bytes);
/* Call this several times a second. */
void ing_connections_pace(struct worker *w);

/* connection_auth.c */
void ing_connection_note_tls(struct connection *c, const struct pr_tls_info *info);
void ing_connection_note_auth(struct connection *c, const struct ing_note *n);
struct pr_slice ing_connection_auth_mechanisms(void *data);
void ing_connection_auth_start(void *data, struct pr_slice mechanism, struct pr_slice initial);
void ing_connection_auth_respond(void *data, struct pr_slice response);
void ing_connection_auth_abort(void *data);

/* A listener that is nearly full gives its clients less time and fewer errors, so that idle clients make
 * room (Postfix: stress-adaptive behaviour). Clients in trusted networks keep the normal limits. Thread: the worker's. */

/* The options that apply to the connection now. */
const struct ing_options *ing_stress_options(const struct connection *c);
/* Call this several times a second. */
void ing_stress_tick(struct worker *w);

#endif
