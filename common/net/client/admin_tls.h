/* admin_tls.h - which certificate a scheduler's admin API must show.
 *
 * The server is accepted if it shows the very certificate that admin.tls.certificate names here. Any other one must
 * be signed by an authority of admin.tls.ca_file, or of the system, for admin.tls.server_name, or for the host.
 * The files are read for each connection, so renewed ones need no reload. Thread: any that may block. */
#ifndef PR_CLIENT_ADMIN_TLS_H
#define PR_CLIENT_ADMIN_TLS_H

#include <stdbool.h>

struct pr_admin_tls {
    bool on;
    const char *certificate, *ca_file, *server_name; /* NULL: not set */
};
struct pr_config;
/* Borrows from the configuration. */
struct pr_admin_tls pr_admin_tls_of(const struct pr_config *c);

struct ssl_ctx_st;
/* Makes OpenSSL verify the server as above. server_name must be set. The context borrows `t`. */
void pr_admin_tls_expect(struct pr_admin_tls *t, struct ssl_ctx_st *context);

#endif
