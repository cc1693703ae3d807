/* attempt.h - from a destination to a connection that is ready for mail. */
#ifndef PR_DELIVERER_SHELL_ATTEMPT_H
#define PR_DELIVERER_SHELL_ATTEMPT_H

#include "deliverer/core/tunnel.h"
#include "deliverer/shell/connect/conn.h"

void dlv_conn_open(struct dlv_worker *w, struct dlv_dest *dest);
/* A client is ready: keeps only what is still needed of the attempt. */
void dlv_attempt_done(struct conn *c);
/* The connection has no host any more: looks for another one of this domain. */
void dlv_attempt_again(struct conn *c, struct pr_slice domain, const struct pr_conf_route *hop);
/* The session has ended before it took any mail: tries the next address, or gives up. */
void dlv_attempt_session_failed(struct conn *c, enum dlv_close_reason reason, const struct dlv_verdict *v);
void dlv_attempt_free(struct conn *c);
/* The domain that the certificate must name although its mail exchangers are used; NULL: the host's name is enough. */
const char *dlv_attempt_host(const struct conn *c);
/* Goes on once the next hop's access token is there. */
void dlv_attempt_get_token(struct conn *c);
/* The table of logins was replaced: repeats the look-ups under way. */
void dlv_attempts_ask_again(struct dlv_worker *w);
void dlv_conn_on_connect(struct pr_stream *s, int status);
/* The target may be tried now, or another connection has found it silent. */
void dlv_attempt_waited(struct conn *c, bool may_try);
void dlv_attempt_timeout(struct conn *c);
/* The connection to the remote host is up. */
void dlv_attempt_connected(struct conn *c);
/* Goes on after a step of the dialogue with the proxy. */
void dlv_attempt_tunnel(struct conn *c, enum dlv_tunnel_status status);
/* The proxy reported a failure or closed the connection: tries the next address, or ends. */
void dlv_attempt_tunnel_failed(struct conn *c, const char *reason);

#endif
