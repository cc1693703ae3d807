/* tls.h - TLS contexts (OpenSSL 3): TLS >= 1.2, no compression, no renegotiation.
 *
 * Owns: the SSL_CTX. Shared by reference between streams and threads; replaced as a whole on reload.
 * Errors: PR_EIO / PR_EPARSE with a text in *reterr_text (caller frees with pr_free). */
#ifndef PR_NET_TLS_H
#define PR_NET_TLS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/slice.h"

struct pr_tls_ctx;

/* Each is PEM text, or the name of a file. */
struct pr_tls_identity {
    const char *certificate_pem; /* the certificate, then the intermediate ones */
    const char *key_pem;
};
/* NULL and false: the defaults. */
struct pr_tls_algorithms {
    const char *ciphers, *curves; /* lists in OpenSSL's syntax */
    bool tls_1_2;                 /* at most, unless TLS 1.3 is demanded */
    bool client_order;
};
/* NULL, or why they cannot be used (static). */
const char *pr_tls_algorithms_fault(const struct pr_tls_algorithms *a);

struct pr_tls_server_options {
    const struct pr_tls_identity *identities; /* the first is used if none matches the server name (RFC 6066 3) */
    size_t n_identities;
    bool ask_client;           /* for a certificate, also without client_ca_pem */
    bool require_client;       /* the handshake fails without a certificate that a client CA has signed */
    const char *client_ca_pem; /* asks clients for a certificate, but also accepts none or an invalid one; NULL: does not ask */
    bool tls_1_3;              /* TLS 1.3 only */
    bool no_tickets;
    const char *client_ca_dir; /* like client_ca_pem, a directory with hashed names */
    struct pr_tls_algorithms algorithms;
};
/* Sessions resume only within this context, because it has its own ticket keys. */
PR_MUST_USE int pr_tls_server_make(const struct pr_tls_server_options *o, struct pr_tls_ctx **ret, char **reterr_text);
/* The same with one identity. */
PR_MUST_USE int pr_tls_server_new(const char *certificate_pem, const char *key_pem, struct pr_tls_ctx **ret, char **reterr_text);
/* Expiry time of the i-th identity's certificate, in seconds since 1970; 0 if there is no such identity. */
int64_t pr_tls_not_after(const struct pr_tls_ctx *c, size_t i);
struct pr_tls_client_options {
    bool verify;         /* checks chain and name; otherwise accepts any certificate (opportunistic, RFC 7435) */
    const char *ca_file; /* trusted CAs; NULL: the system's store */
    bool trusts_nobody;  /* checks, and accepts only what TLSA records vouch for; also in place of a context whose files cannot be used */
    bool tls_1_3;        /* TLS 1.3 only */
    const char *ca_dir;  /* more trusted CAs, also in place of the system's store; or NULL */
    struct pr_tls_algorithms algorithms;
    struct pr_tls_identity identity; /* shown to servers that ask; NULLs: none */
    size_t sessions;     /* number of sessions kept for resumption; 0: none. With sessions, only one thread may use the context. */
};
PR_MUST_USE int pr_tls_client_make(const struct pr_tls_client_options *o, struct pr_tls_ctx **ret, char **reterr_text);
/* The same with only verify and ca_file. */
PR_MUST_USE int pr_tls_client_new(bool verify, const char *ca_file, struct pr_tls_ctx **ret, char **reterr_text);
/* The server that a client expects. All borrowed until return. */
struct pr_tls_to {
    const char *server_name;  /* sent as SNI unless it is an address; NULL: none */
    char *const *names;       /* the certificate must have one of these; ".example.com" is any name below it; none: server_name */
    size_t n_names;
    struct pr_slice resume;   /* key under which sessions are kept, see tls_sessions.h. Empty: no resumption */
    /* The rest is for contexts that verify. */
    const struct pr_slice *tlsa; /* data of TLSA records for server_name, with trusts_nobody: one must match (RFC 7671) */
    size_t n_tlsa;
    bool lenient; /* a bad certificate does not end the handshake; see pr_stream_tls_fault */
};
/* Can SMTP use this TLSA record? DANE-TA and DANE-EE, with known parameters and well-formed data (RFC 7672 3.1). */
bool pr_tls_tlsa_usable(struct pr_slice record);

enum pr_tls_fault { PR_TLS_FAULT_NONE, PR_TLS_FAULT_NAME, PR_TLS_FAULT_EXPIRED, PR_TLS_FAULT_UNTRUSTED, PR_TLS_FAULT_TLSA };
struct pr_stream;
/* Inside on_tls of a client: what is wrong with the server's certificate, if it was checked. *ret_text is static. */
enum pr_tls_fault pr_stream_tls_fault(const struct pr_stream *s, const char **ret_text);

struct pr_tls_ctx *pr_tls_ref(struct pr_tls_ctx *c);
void pr_tls_unref(struct pr_tls_ctx *c);

#endif
