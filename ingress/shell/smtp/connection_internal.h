/* connection_internal.h - shared by connection.c, connection_accept.c and connection_auth.c. */
#ifndef PR_INGRESS_SHELL_CONNECTION_INTERNAL_H
#define PR_INGRESS_SHELL_CONNECTION_INTERNAL_H

#include "common/sys/in_hand.h"
#include "ingress/shell/auth/auth.h"
#include "ingress/shell/checks/checks.h"
#include "ingress/shell/checks/dead_end.h"
#include "ingress/shell/checks/exists.h"
#include "ingress/shell/checks/hosted.h"
#include "ingress/shell/checks/recipients.h"
#include "ingress/shell/checks/rewriting.h"
#include "ingress/shell/worker_internal.h"

struct connection {
    struct pr_list link, starved;
    struct pr_timer timer; /* of the session; before there is one, of the PROXY header */
    struct worker *worker;
    struct policy *policy;
    struct lookups *lookups; /* the tables of its policy's configuration */
    const struct policy_listener *listener;
    uint64_t id;
    struct pr_stream *stream;
    struct dialogue dialogue;
    struct ing_session *session; /* NULL: the PROXY header has not arrived yet */
    struct upload *upload;
    struct auth_request *auth; /* of an exchange under way */
    struct in6_addr addr;      /* the client's address, also behind a proxy */
    uint16_t port;
    bool has_addr, trusted;
    bool probe; /* a balancer's health check */
    char addr_text[INET6_ADDRSTRLEN];
    struct in6_addr local_addr;
    uint16_t local_port;
    bool has_local;
    struct pr_buf proxy;   /* the part of the header received so far */
    struct pr_slice early; /* bytes after the header, if they are the client's first TLS record */
    struct pr_buf tls_text;
    struct pr_buf tls_issuer; /* of a verified certificate of the client */
    const struct ing_question *question; /* the session's question under way */
    struct ing_verdict verdict;          /* the verdict of the checks asked so far */
    unsigned check;                      /* index of the check being asked */
    struct rewriting rewriting;
    struct known recipient;
    struct callout_ask callout; /* of a restriction, or of a recipient of ours */
    struct exists exists;
    struct hosted hosted;
    struct dead_end dead_end;
    struct in_hand_work work;            /* its transaction, once it has a recipient; see in_hand.h */
    struct ing_rate_ask *rate_ask;       /* NULL: no rate decision is pending */
    struct milters *milters;      /* NULL: none are asked about its mail */
    char auth_type[24];           /* mechanism of the last login */
    struct delegate *delegate;    /* NULL: no policy server is being asked */
    struct screen *screen;        /* NULL: no test of the client is left */
    bool talks_early;             /* it did not wait for the greeting, and may go on */
    struct greylist *greylist;    /* NULL: the greylist is not being asked */
    struct suppressed_rcpts *suppressed; /* NULL: the suppression list was not asked in this transaction */
    unsigned instance;            /* number of the message, for policy servers */
    char local_text[INET6_ADDRSTRLEN]; /* our address, for them and for milters */
    struct verify *verify; /* the check of the message under way, until the next one; NULL: not wanted */
    struct pr_access_run *access; /* run of the restriction lists for the last question */
    struct orders *orders;        /* NULL: they have ordered nothing */
    enum pr_access_stage access_stage; /* of the list asked last */
    uint64_t judged_by; /* revision of the lookups that let the client in */
    struct mail_address access_sender;
    struct mail_reply access_reply;
    char access_rule[PR_ACCESS_PLACE_MAX];
    struct sender_wait *sender_wait; /* NULL: no verdict on a domain is awaited */
    struct pr_buf sender_text;
    bool sender_is_own;    /* the login may use the sender that it gave */
    struct pr_buf signers; /* of the message under way */
    struct mail_reply sender_reply;
    char auth_login[64]; /* login of the last failed attempt, for the log; shortened */
    uint32_t held_up_ms; /* see drain.h */
    size_t reserved;
    bool core_pauses, output_full, closing;
    enum ing_close_reason reason;
    pr_mono since;
};

extern const struct ing_ops ing_connection_session_ops;
extern const struct pr_stream_ops ing_connection_stream_ops;
/* Not from inside a step. */
void ing_connection_step(struct connection *c, struct ing_event ev);
/* Call this when the session's deadline may have changed. */
void ing_connection_set_timer(struct connection *c);

/* For screen.c: the client gets its session. */
void ing_connection_screened(struct connection *c);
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

/* connection_auth.c */
void ing_connection_note_tls(struct connection *c, const struct pr_tls_info *info);
void ing_connection_note_auth(struct connection *c, const struct ing_note *n);
struct pr_slice ing_connection_auth_mechanisms(void *data);
void ing_connection_auth_start(void *data, struct pr_slice mechanism, struct pr_slice initial);
void ing_connection_auth_respond(void *data, struct pr_slice response);
void ing_connection_auth_abort(void *data);

#endif
