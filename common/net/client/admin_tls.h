/* admin_tls.h - how a scheduler's admin API must prove itself: with a pre-shared key (common/join/admin_psk.h), or with
 * the certificate of admin.tls.
 *
 * With admin.tls the server is accepted if it shows the very certificate that admin.tls.certificate names here. Any
 * other one must be signed by an authority of admin.tls.ca_file, or of the system, for admin.tls.server_name, or for
 * the host. The files are read for each connection, so renewed ones need no reload. Thread: any that may block. */
#ifndef PR_CLIENT_ADMIN_TLS_H
#define PR_CLIENT_ADMIN_TLS_H

#include <stdbool.h>
#include <stdint.h>

enum { PR_ADMIN_PSK_BYTES = 32, PR_ADMIN_IDENTITY_MAX = 64 };

/* What to say after a failed handshake. */
#define PR_ADMIN_TLS_HINT                                                                                              \
    "check its address, its key in cluster.nodes, and admin.tls. While a scheduler runs 0.6.0, keep written_for in "   \
    "the file"

struct pr_admin_tls {
    bool on;                                         /* admin.tls */
    const char *certificate, *ca_file, *server_name; /* NULL: not set */
    char identity[PR_ADMIN_IDENTITY_MAX + 1];        /* of the pre-shared key; empty: there is none */
    uint8_t psk[PR_ADMIN_PSK_BYTES];
    bool may_be_old; /* it may run 0.6.0, which knows no such key: after a failed handshake it is asked in clear */
};
static inline bool pr_admin_tls_is_used(const struct pr_admin_tls *t) { return t->on || t->identity[0] != '\0'; }
struct pr_config;
/* Has no pre-shared key. Borrows from the configuration. */
struct pr_admin_tls pr_admin_tls_of(const struct pr_config *c);

struct ssl_ctx_st;
/* Makes OpenSSL verify the server as above. server_name must be set. The context borrows `t`. False:
 * the context must not be used. */
bool pr_admin_tls_expect(struct pr_admin_tls *t, struct ssl_ctx_st *context);

#endif
