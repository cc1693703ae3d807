#include "common/net/tls_algorithms.h"

#include <openssl/err.h>

#include "common/base/assert.h"
#include "common/base/buf.h"

/* With an anonymous cipher a server would pass without a certificate, whatever the policy demands. */
static bool use_ciphers(SSL_CTX *ctx, const char *list)
{
    struct pr_buf safe = {0};
    pr_buf_printf(&safe, "%s:!aNULL:!eNULL", list);
    bool ok = SSL_CTX_set_cipher_list(ctx, pr_buf_cstr(&safe)) == 1;
    pr_buf_fini(&safe);
    return ok;
}

const char *pr_tls_algorithms_use(SSL_CTX *ctx, const struct pr_tls_algorithms *a)
{
    if (a->tls_1_2 && SSL_CTX_get_min_proto_version(ctx) < TLS1_3_VERSION)
        SSL_CTX_set_max_proto_version(ctx, TLS1_2_VERSION);
    if (a->client_order)
        SSL_CTX_clear_options(ctx, SSL_OP_CIPHER_SERVER_PREFERENCE);
    if (a->ciphers != NULL && !use_ciphers(ctx, a->ciphers))
        return "the list selects no usable cipher for TLS 1.2: try it with `openssl ciphers -v`";
    if (a->curves != NULL && SSL_CTX_set1_groups_list(ctx, (char *)(uintptr_t)a->curves) != 1)
        return "a curve is unknown or listed twice: write names between colons, like X25519:prime256v1";
    return NULL;
}

const char *pr_tls_algorithms_fault(const struct pr_tls_algorithms *a)
{
    SSL_CTX *ctx = SSL_CTX_new(TLS_method());
    pr_assert(ctx != NULL);
    const char *why = pr_tls_algorithms_use(ctx, a);
    SSL_CTX_free(ctx);
    ERR_clear_error();
    return why;
}
