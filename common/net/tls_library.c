#include "common/net/tls_library.h"

#include <openssl/core_dispatch.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>

#include "common/base/alloc.h"

enum { WORDS_MAX = 10 };

/* Of these operations only the algorithms are offered that have one of the words in their names or properties. */
static const struct selection {
    int operation;
    const char *words[WORDS_MAX];
} selections[] = {
    {OSSL_OP_CIPHER,
     {"128-GCM", "256-GCM", "128-CCM", "256-CCM", "128-CBC", "256-CBC", "ChaCha20-Poly1305", "DES-EDE3-CBC"}},
    {OSSL_OP_DIGEST, {"SHA1", "SHA2-", "MD5"}},
    {OSSL_OP_MAC, {"HMAC"}},
    {OSSL_OP_KDF, {"TLS", "HKDF"}},
    {OSSL_OP_DECODER, {"structure=SubjectPublicKeyInfo"}},
};

/* OpenSSL calls a provider without data of ours, so this cannot be a parameter. Written once. */
static struct {
    pthread_once_t once;
    OSSL_PROVIDER *whole;
    OSSL_ALGORITHM *selected[PR_ARRAY_LEN(selections)];
    OSSL_LIB_CTX *context;
} small_library = {.once = PTHREAD_ONCE_INIT};

static bool is_selected(const struct selection *s, const OSSL_ALGORITHM *a)
{
    for (size_t i = 0; i < WORDS_MAX && s->words[i] != NULL; i++)
        if (strstr(a->algorithm_names, s->words[i]) != NULL || strstr(a->property_definition, s->words[i]) != NULL)
            return true;
    return false;
}

static OSSL_ALGORITHM *select_algorithms(const struct selection *s)
{
    int no_cache;
    size_t n = 0;
    const OSSL_ALGORITHM *all = OSSL_PROVIDER_query_operation(small_library.whole, s->operation, &no_cache);
    while (all != NULL && all[n].algorithm_names != NULL)
        n++;
    OSSL_ALGORITHM *some = pr_calloc(n + 1, sizeof *some);
    for (size_t i = 0, kept = 0; i < n; i++)
        if (is_selected(s, &all[i]))
            some[kept++] = all[i];
    return some;
}

static const OSSL_ALGORITHM *on_query(void *provider, int operation, int *ret_no_cache)
{
    (void)provider;
    *ret_no_cache = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(selections); i++)
        if (selections[i].operation == operation)
            return small_library.selected[i];
    return OSSL_PROVIDER_query_operation(small_library.whole, operation, ret_no_cache);
}

static int on_capabilities(void *provider, const char *capability, OSSL_CALLBACK *callback, void *data)
{
    (void)provider;
    return OSSL_PROVIDER_get_capabilities(small_library.whole, capability, callback, data);
}

static int on_init(const OSSL_CORE_HANDLE *core, const OSSL_DISPATCH *in, const OSSL_DISPATCH **ret_functions,
                   void **ret_provider)
{
    static const OSSL_DISPATCH functions[] = {
        {OSSL_FUNC_PROVIDER_QUERY_OPERATION, (void (*)(void))on_query},
        {OSSL_FUNC_PROVIDER_GET_CAPABILITIES, (void (*)(void))on_capabilities},
        {0, NULL},
    };
    (void)core;
    (void)in;
    *ret_functions = functions;
    *ret_provider = OSSL_PROVIDER_get0_provider_ctx(small_library.whole);
    return 1;
}

/* Ends the walk with a failure at any provider but the default one. */
static int on_provider(OSSL_PROVIDER *provider, void *data)
{
    (void)data;
    small_library.whole = provider;
    return strcmp(OSSL_PROVIDER_get0_name(provider), "default") == 0;
}

static void make_library(void)
{
    bool caches_decoders = OPENSSL_version_major() > 3 || OPENSSL_version_minor() >= 2;
    if (caches_decoders || OPENSSL_init_crypto(OPENSSL_INIT_LOAD_CONFIG, NULL) != 1 ||
        EVP_default_properties_is_fips_enabled(NULL) == 1 || OSSL_PROVIDER_do_all(NULL, on_provider, NULL) != 1 ||
        small_library.whole == NULL)
        return;
    for (size_t i = 0; i < PR_ARRAY_LEN(selections); i++)
        small_library.selected[i] = select_algorithms(&selections[i]);
    OSSL_LIB_CTX *context = OSSL_LIB_CTX_new();
    if (context != NULL && OSSL_PROVIDER_add_builtin(context, "small", on_init) == 1 &&
        OSSL_PROVIDER_load(context, "small") != NULL)
        small_library.context = context;
    else
        OSSL_LIB_CTX_free(context);
}

OSSL_LIB_CTX *pr_tls_small_library(void)
{
    (void)pthread_once(&small_library.once, make_library);
    ERR_clear_error();
    return small_library.context;
}
