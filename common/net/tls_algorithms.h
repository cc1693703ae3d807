/* tls_algorithms.h - the operator's choice of ciphers, curves and versions; inside common/net only. */
#ifndef PR_NET_TLS_ALGORITHMS_H
#define PR_NET_TLS_ALGORITHMS_H

#include <openssl/ssl.h>

#include "common/net/tls.h"

/* Returns NULL, or what is wrong (static). */
const char *pr_tls_algorithms_use(SSL_CTX *ctx, const struct pr_tls_algorithms *a);

#endif
