/* tls_library.h - an OpenSSL library context that offers only what a TLS client needs.
 *
 * For each certificate that a server sends, OpenSSL 3.0 and 3.1 go through all the algorithms and decoders that they
 * know, which costs more than the mathematics of the handshake. This context has the implementations of OpenSSL's
 * default provider, without the algorithms that TLS never uses and without decoders for anything but public keys.
 *
 * Owns: the context, which lives as long as the process. Thread: any. Errors: none. */
#ifndef PR_NET_TLS_LIBRARY_H
#define PR_NET_TLS_LIBRARY_H

#include <openssl/types.h>

/* For clients that load no files. NULL, which is OpenSSL's own context, if its configuration names other providers or
 * FIPS, or if its version has no need of this. */
OSSL_LIB_CTX *pr_tls_small_library(void);

#endif
