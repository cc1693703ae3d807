/* conn.h - a connection and its SMTP client. */
#ifndef PR_DELIVERER_SHELL_CONN_H
#define PR_DELIVERER_SHELL_CONN_H

#include "common/daemon/dialogue.h"
#include "common/delivery/tls_policy/tls_report.h"
#include "common/net/stream.h"
#include "common/sys/in_hand.h"
#include "deliverer/shell/connect/next_hop.h"
#include "deliverer/shell/connect/sources.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/message/body.h"

enum { DEAD_HOST_MS = 60000, OUTPUT_MAX = 512 * 1024, NAME_MAX_LEN = 256 };

enum conn_phase { CONN_RESOLVING, CONN_AWAITING_TOKEN, CONN_CONNECTING, CONN_TALKING, CONN_OVER };

struct conn {
    struct dlv_conn core;     /* first */
    struct in_hand_work work; /* the message that it was given last; see in_hand.h */
    struct dlv_worker *w;
    struct pr_list link; /* in worker->conns, then in worker->graves */
    struct settings *set;
    const struct source *source; /* NULL: the system chooses */
    enum conn_phase phase;
    struct attempt *attempt; /* until a client is ready */
    struct dlv_client *client;
    struct pr_stream *stream;
    struct dialogue dialogue;
    unsigned streams; /* streams not closed yet, including abandoned ones */
    struct pr_timer timer;
    bool lmtp;
    bool used;          /* it has been given a job */
    bool proven;        /* the session has outlived a job */
    bool for_retry;     /* it was opened for mail that had been deferred */
    bool downgraded;    /* the session is in cleartext because TLS has failed */
    enum dlv_wish wish; /* of all its mail */
    struct security security;
    struct hop_tls *hop_tls;      /* during the attempt; NULL: the settings alone decide */
    enum pr_tlsrpt_policy tls_by; /* what was published for its host */
    struct pr_login *login;       /* login from the table, or with an access token; owned */
    struct pr_buf sender;         /* of all its mail, if the login depends on that */
    struct dlv_auth auth;
    struct pr_exchange *exchange;   /* the AUTH exchange under way */
    char remote[NAME_MAX_LEN + 64]; /* "mx.example [192.0.2.1]" */
    char host[NAME_MAX_LEN];        /* for SNI; empty for none */
    struct dlv_target target;
    bool has_target;
    struct dlv_visit visit;          /* of a target that was silent lately */
    bool others;                     /* the domain has other hosts */
    bool other_family;               /* and an address of the other family that is worth trying */
    struct pr_buf named;             /* the domain that the last refusal names */
    const struct pr_conf_route *hop; /* the next hop that is being tried or used; never NULL */
    struct other_host *other_host; /* set while the connection carries a mail from one host of the domain to another */
    struct dlv_tunnel *tunnel;     /* set during the dialogue with the proxy */
    bool proxy_failed;             /* the failure was the proxy's and says nothing about the destination */
    char local[INET6_ADDRSTRLEN];  /* the address that the proxy connects from */
    char left_from[INET6_ADDRSTRLEN]; /* without a proxy; empty until it is asked for */
    char tls[16];                     /* version; empty: no TLS */
    char cipher[40];
    bool verified, resumed;
    struct fetch fetch;
};

static inline bool dlv_conn_learns(const struct conn *c)
{
    return !c->lmtp && pr_config_limit(c->set->config, dlv_dest_name(c->core.dest))->learning;
}

extern const struct pr_stream_ops dlv_conn_stream_ops;
void dlv_conn_talk(struct conn *c);
void dlv_conn_give(struct conn *c, struct job *job);
void dlv_conn_quit(struct conn *c);
void dlv_conn_abort(struct conn *c);
void dlv_conn_event(struct conn *c, const struct dlv_client_event *ev);
void dlv_conn_timer(struct conn *c, pr_mono now);
/* Ends the connection; it is freed when its streams are closed. */
void dlv_conn_over(struct conn *c);
void dlv_conns_bury(struct dlv_worker *w);
void dlv_conn_arm(struct conn *c, pr_mono due);

#endif
