/* hop_tls.h - the part of an attempt that decides how TLS is used with each host, beyond the settings: the table of policies, DANE and
 * MTA-STS (published.h). It also counts the sessions for TLS reports. Where none applies it keeps no state and asks nothing.
 *
 * For each next hop: enter; when its addresses are known, discover; then for each target choose, and for each session begin, start,
 * handshake and ended. Thread: the worker's. */
#ifndef PR_DELIVERER_SHELL_HOP_TLS_H
#define PR_DELIVERER_SHELL_HOP_TLS_H

#include "common/net/stream.h"
#include "common/mail/client/client.h"
#include "deliverer/nexthop/lookup.h"

struct conn;
struct dlv_worker;
struct hop_tls;

/* With the worker's loop and settings; after each change of them; before its resolver closes; after its loop. */
void dlv_hop_tls_open(struct dlv_worker *w);
void dlv_hop_tls_configure(struct dlv_worker *w);
void dlv_hop_tls_stop(struct dlv_worker *w);
void dlv_hop_tls_close(struct dlv_worker *w);

/* Sets c->security and calls then, perhaps later. failure NULL: the hop may be tried. domain and hop are borrowed for the attempt. */
void dlv_hop_tls_enter(struct conn *c, struct pr_slice domain, const struct pr_conf_route *hop, void (*then)(struct conn *c, const char *failure));
/* The tables were replaced. */
void dlv_hop_tls_ask_again(struct conn *c);
/* Calls then, perhaps later. */
void dlv_hop_tls_discover(struct conn *c, const struct dlv_lookup *l, void (*then)(struct conn *c));
/* Sets c->security for c->target. False: the host must not be used; the verdict is borrowed until the next call. */
bool dlv_hop_tls_choose(struct conn *c, struct dlv_verdict *ret);
enum dlv_tls_mode dlv_hop_tls_mode(const struct conn *c, bool implicit);
/* again: in clear, after a session that has counted. */
void dlv_hop_tls_begin(struct conn *c, bool again);
void dlv_hop_tls_start(struct conn *c, const char *domain); /* domain: as in dlv_tls_expect */
void dlv_hop_tls_handshake(struct conn *c, const struct pr_stream *s, bool ok);
/* The session is ready for mail (failure NULL), or has failed at TLS. Returns the failure as the sender is to hear it, borrowed like that of choose. */
struct dlv_verdict dlv_hop_tls_ended(struct conn *c, const struct dlv_verdict *failure);
/* The next hop has failed with this verdict. True: that is due to the domain's own policy, and says nothing about others that use the hop. */
bool dlv_hop_tls_leave(struct conn *c, const struct dlv_verdict *v);
void dlv_hop_tls_free(struct conn *c);

/* --- also for tls_trial.c --- */
struct security;
struct dlv_published;
struct dlv_tls_choice;
struct dlv_tls_expect {
    struct pr_tls_to to; /* borrows from the rest, and from the arguments */
    char below[258], *names[3];
};
/* The server that a handshake expects. domain: the certificate must name it instead of the host, whose name comes from DNS; NULL: no such
 * need. p NULL: the settings alone decide. */
void dlv_tls_expect(struct dlv_tls_expect *e, const struct security *m, const struct pr_conf_route *hop, const char *host, const char *domain,
                    const struct dlv_published *p, size_t host_index, const struct dlv_tls_choice *choice);
enum dlv_tls_mode dlv_tls_mode_of(enum pr_tls_mode mode, bool implicit);

#endif
