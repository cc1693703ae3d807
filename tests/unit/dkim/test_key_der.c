/* Public RSA keys, intact and damaged, against OpenSSL's own decoder. */
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/x509.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "common/base/rng.h"
#include "common/mailauth/dkim/key_der.h"

#include <cmocka.h>

enum { ROUNDS = 1000, HEAD_BYTES = 32 /* they hold the structure; the modulus follows */ };

static EVP_PKEY *decoded(struct pr_slice der)
{
    const unsigned char *at = (const unsigned char *)der.ptr;
    EVP_PKEY *key = d2i_PUBKEY(NULL, &at, (long)der.len);
    at = (const unsigned char *)der.ptr;
    if (key == NULL)
        return d2i_PublicKey(EVP_PKEY_RSA, NULL, &at, (long)der.len);
    if (EVP_PKEY_get_base_id(key) == EVP_PKEY_RSA)
        return key;
    EVP_PKEY_free(key);
    return NULL;
}

static void keys_are_read_as_openssl_reads_them(void **state)
{
    EVP_PKEY *pair = EVP_PKEY_Q_keygen(NULL, NULL, "RSA", (size_t)1024);
    struct pr_rng rng;
    unsigned accepted = 0;
    (void)state;
    pr_rng_init(&rng, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        unsigned char *bytes = NULL;
        size_t len = (size_t)(round % 2 == 0 ? i2d_PUBKEY(pair, &bytes) : i2d_PublicKey(pair, &bytes));
        for (uint64_t flips = pr_rng_below(&rng, 3); flips > 0; flips--)
            bytes[pr_rng_below(&rng, HEAD_BYTES)] ^= (unsigned char)(1U << pr_rng_below(&rng, 8));
        const struct pr_slice der = pr_slice(bytes, pr_rng_below(&rng, 8) == 0 ? pr_rng_below(&rng, len) : len);
        EVP_PKEY *wanted = decoded(der), *ours = pr_dkim_der_read_rsa_public(der);
        if ((ours == NULL) != (wanted == NULL) || (ours != NULL && EVP_PKEY_eq(ours, wanted) != 1))
            fail_msg("round %u: we read %s, OpenSSL %s", round, ours ? "a key" : "none", wanted ? "a key" : "none");
        accepted += ours != NULL;
        EVP_PKEY_free(wanted);
        EVP_PKEY_free(ours);
        OPENSSL_free(bytes);
        ERR_clear_error();
    }
    EVP_PKEY_free(pair);
    assert_in_range(accepted, ROUNDS / 4, ROUNDS * 3 / 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(keys_are_read_as_openssl_reads_them)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
