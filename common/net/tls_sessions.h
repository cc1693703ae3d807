/* tls_sessions.h - keeps the sessions of TLS clients for resumption (RFC 5077, RFC 8446 2.2), under a key that the caller chooses.
 *
 * A resumed session is as good as the certificate check in its first handshake. So the key must contain everything that
 * the check depended on (the host, the expected names), and each context has its own book. Owns: the sessions. Thread:
 * that of the streams. Limits their number; the oldest is dropped first. */
#ifndef PR_NET_TLS_SESSIONS_H
#define PR_NET_TLS_SESSIONS_H

#include <openssl/ssl.h>

#include "common/base/slice.h"

struct tls_sessions;
struct tls_sessions *pr_tls_sessions_new(SSL_CTX *ctx, size_t max);
void pr_tls_sessions_free(struct tls_sessions *t);
/* Offers the session with this key, if there is one, and stores the sessions that the server sends under it. */
void pr_tls_sessions_use(struct tls_sessions *t, SSL *ssl, struct pr_slice key);
/* Call it before SSL_free, for any connection. */
void pr_tls_sessions_done(SSL *ssl);

#endif
