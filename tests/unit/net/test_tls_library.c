/* The small library context: a client loses no cipher suite and no type of certificate by it. */
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "common/net/tls_library.h"

#include "peer.h"

#include "certs.h"

static SSL_CTX *client_in(OSSL_LIB_CTX *library)
{
    SSL_CTX *ctx = SSL_CTX_new_ex(library, NULL, TLS_client_method());
    assert_non_null(ctx);
    assert_int_equal(SSL_CTX_set_cipher_list(ctx, "DEFAULT@SECLEVEL=1"), 1);
    return ctx;
}

static void test_it_is_smaller(void **state)
{
    (void)state;
    if (OPENSSL_version_major() > 3 || OPENSSL_version_minor() >= 2)
        skip();
    assert_non_null(pr_tls_small_library());
    assert_null(EVP_CIPHER_fetch(pr_tls_small_library(), "AES-128-ECB", NULL));
    ERR_clear_error();
}

static void test_same_cipher_suites(void **state)
{
    (void)state;
    SSL_CTX *whole = client_in(NULL);
    SSL_CTX *small = client_in(pr_tls_small_library());
    const STACK_OF(SSL_CIPHER) *expected = SSL_CTX_get_ciphers(whole);
    const STACK_OF(SSL_CIPHER) *found = SSL_CTX_get_ciphers(small);
    assert_int_equal(sk_SSL_CIPHER_num(found), sk_SSL_CIPHER_num(expected));
    for (int i = 0; i < sk_SSL_CIPHER_num(expected); i++)
        assert_ptr_equal(sk_SSL_CIPHER_value(found, i), sk_SSL_CIPHER_value(expected, i));
    SSL_CTX_free(whole);
    SSL_CTX_free(small);
}

static EVP_PKEY *key_of(const char *type)
{
    EVP_PKEY *key = NULL;
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    assert_int_equal(EVP_PKEY_keygen_init(ctx), 1);
    if (strcmp(type, "EC") == 0)
        assert_int_equal(EVP_PKEY_CTX_set_group_name(ctx, "P-384"), 1);
    assert_int_equal(EVP_PKEY_generate(ctx, &key), 1);
    EVP_PKEY_CTX_free(ctx);
    return key;
}

static SSL_CTX *server_with(const char *type)
{
    struct cert ca;
    struct cert leaf;
    EVP_PKEY *key = key_of(type);
    SSL_CTX *ctx = SSL_CTX_new(TLS_server_method());
    cert_make(&ca, "ca", NULL, NULL, 1);
    cert_make(&leaf, "mx.example", NULL, &ca, 2);
    assert_int_equal(X509_set_pubkey(leaf.x509, key), 1);
    assert_true(X509_sign(leaf.x509, ca.key, EVP_sha256()) > 0);
    assert_int_equal(SSL_CTX_use_cert_and_key(ctx, leaf.x509, key, NULL, 1), 1);
    assert_int_equal(SSL_CTX_add1_chain_cert(ctx, ca.x509), 1);
    assert_int_equal(SSL_CTX_set_dh_auto(ctx, 1), 1);
    EVP_PKEY_free(key);
    cert_free(&leaf);
    cert_free(&ca);
    return ctx;
}

/* suite NULL: TLS 1.3. */
static bool talks(SSL_CTX *client_ctx, SSL_CTX *server_ctx, const char *suite, const char *group)
{
    enum { FLIGHTS = 3 };
    SSL *client = SSL_new(client_ctx);
    SSL *server = SSL_new(server_ctx);
    BIO *near;
    BIO *far;
    char got = 0;
    assert_int_equal(BIO_new_bio_pair(&near, 0, &far, 0), 1);
    SSL_set_bio(client, near, near);
    SSL_set_bio(server, far, far);
    assert_int_equal(SSL_set1_groups_list(client, "X25519:P-256:P-384"), 1);
    assert_int_equal(SSL_set1_groups_list(server, group), 1);
    bool exists = suite == NULL ||
                  (SSL_set_max_proto_version(server, TLS1_2_VERSION) == 1 && SSL_set_cipher_list(server, suite) == 1);
    for (int i = 0; exists && i < FLIGHTS; i++) {
        (void)SSL_connect(client);
        (void)SSL_accept(server);
    }
    bool ok = exists && SSL_write(client, "x", 1) == 1 && SSL_read(server, &got, 1) == 1 && got == 'x';
    SSL_free(client);
    SSL_free(server);
    return ok;
}

/* The configuration of the system may forbid some of them. */
static void test_handshakes(void **state)
{
    static const struct {
        const char *key, *suite, *group;
    } rows[] = {
        {"RSA", NULL, "X25519"},
        {"RSA", NULL, "P-256"},
        {"RSA", "AES128-SHA", "P-256"},
        {"RSA", "DHE-RSA-AES256-GCM-SHA384", "P-256"},
        {"RSA", "ECDHE-RSA-AES128-SHA256", "P-256"},
        {"RSA-PSS", NULL, "X25519"},
        {"EC", NULL, "X25519"},
        {"EC", "ECDHE-ECDSA-CHACHA20-POLY1305", "P-384"},
        {"ED25519", NULL, "X25519"},
        {"ED448", NULL, "X25519"},
    };
    (void)state;
    SSL_CTX *whole = client_in(NULL);
    SSL_CTX *small = client_in(pr_tls_small_library());
    SSL_CTX *server = NULL;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        if (i == 0 || strcmp(rows[i].key, rows[i - 1].key) != 0) {
            SSL_CTX_free(server);
            server = server_with(rows[i].key);
        }
        bool expected = i == 0 || talks(whole, server, rows[i].suite, rows[i].group);
        if (talks(small, server, rows[i].suite, rows[i].group) != expected)
            fail_msg("row %zu: expected %d", i, expected);
    }
    SSL_CTX_free(server);
    SSL_CTX_free(whole);
    SSL_CTX_free(small);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_is_smaller),
        cmocka_unit_test(test_same_cipher_suites),
        cmocka_unit_test(test_handshakes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
