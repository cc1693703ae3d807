/* admin_tls.h - TLS to a scheduler's admin API, on a socket of socket.h.
 *
 * The server is accepted if it shows the very certificate that admin.tls.certificate names here. Any other one must
 * be signed by an authority of admin.tls.ca_file, or of the system, for admin.tls.server_name, or for the host.
 * The files are read for each connection, so renewed ones need no reload.
 *
 * Owns: the session, not the descriptor. Thread: any that may block; the process ignores SIGPIPE. Errors: those of
 * socket.h, and PR_EINVAL: the handshake failed. */
#ifndef PR_CLIENT_ADMIN_TLS_H
#define PR_CLIENT_ADMIN_TLS_H

#include "common/base/buf.h"

struct pr_admin_tls {
    bool on;
    const char *certificate, *ca_file, *server_name; /* NULL: not set */
};
struct pr_config;
/* Borrows from the configuration. */
struct pr_admin_tls pr_admin_tls_of(const struct pr_config *c);

struct admin_session;
PR_MUST_USE int pr_admin_tls_connect(const struct pr_admin_tls *t, const char *host, int fd, uint64_t deadline_ms,
                                     struct admin_session **ret, const char **reterr_text);
PR_MUST_USE int pr_admin_tls_send(struct admin_session *s, struct pr_slice bytes, const char **reterr_text);
PR_MUST_USE int pr_admin_tls_receive(struct admin_session *s, struct pr_buf *out, const char **reterr_text);
void pr_admin_tls_free(struct admin_session *s); /* NULL is a no-op */

#endif
