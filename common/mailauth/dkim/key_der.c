#include "common/mailauth/dkim/key_der.h"

#include <openssl/core_names.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "common/base/alloc.h"

/* RFC 8017 A.1.2, after the version. */
static const char *const rsa_numbers[] = {
    OSSL_PKEY_PARAM_RSA_N,         OSSL_PKEY_PARAM_RSA_E,
    OSSL_PKEY_PARAM_RSA_D,         OSSL_PKEY_PARAM_RSA_FACTOR1,
    OSSL_PKEY_PARAM_RSA_FACTOR2,   OSSL_PKEY_PARAM_RSA_EXPONENT1,
    OSSL_PKEY_PARAM_RSA_EXPONENT2, OSSL_PKEY_PARAM_RSA_COEFFICIENT1,
};
enum { RSA_NUMBERS = PR_ARRAY_LEN(rsa_numbers), ED25519_LEN = 32 };

static EVP_PKEY *rsa_of_numbers(BIGNUM *const numbers[RSA_NUMBERS])
{
    EVP_PKEY *key = NULL;
    OSSL_PARAM_BLD *build = OSSL_PARAM_BLD_new();
    bool fine = build != NULL;
    for (size_t i = 0; fine && i < RSA_NUMBERS; i++)
        fine = numbers[i] != NULL && OSSL_PARAM_BLD_push_BN(build, rsa_numbers[i], numbers[i]) == 1;
    OSSL_PARAM *params = fine ? OSSL_PARAM_BLD_to_param(build) : NULL;
    EVP_PKEY_CTX *ctx = params == NULL ? NULL : EVP_PKEY_CTX_new_from_name(NULL, "RSA", NULL);
    if (ctx != NULL && EVP_PKEY_fromdata_init(ctx) == 1)
        (void)EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_KEYPAIR, params);
    for (OSSL_PARAM *p = params; p != NULL && p->key != NULL; p++)
        OPENSSL_cleanse(p->data, p->data_size);
    EVP_PKEY_CTX_free(ctx);
    OSSL_PARAM_free(params);
    OSSL_PARAM_BLD_free(build);
    return key;
}

static void wipe_member(ASN1_TYPE *member)
{
    if (ASN1_TYPE_get(member) == V_ASN1_INTEGER)
        OPENSSL_cleanse(member->value.integer->data, (size_t)member->value.integer->length);
    ASN1_TYPE_free(member);
}

static EVP_PKEY *rsa_of(const unsigned char *der, long len)
{
    BIGNUM *numbers[RSA_NUMBERS] = {0};
    ASN1_SEQUENCE_ANY *members = d2i_ASN1_SEQUENCE_ANY(NULL, &der, len);
    for (int i = 0; i < RSA_NUMBERS && sk_ASN1_TYPE_num(members) == 1 + RSA_NUMBERS; i++) {
        const ASN1_TYPE *member = sk_ASN1_TYPE_value(members, 1 + i);
        if (ASN1_TYPE_get(member) == V_ASN1_INTEGER && ASN1_STRING_type(member->value.integer) == V_ASN1_INTEGER)
            numbers[i] = ASN1_INTEGER_to_BN(member->value.integer, NULL);
    }
    EVP_PKEY *key = rsa_of_numbers(numbers);
    for (size_t i = 0; i < RSA_NUMBERS; i++)
        BN_clear_free(numbers[i]);
    sk_ASN1_TYPE_pop_free(members, wipe_member);
    return key;
}

static EVP_PKEY *pkcs8_of(const unsigned char *der, long len)
{
    const ASN1_OBJECT *algorithm = NULL;
    const unsigned char *inner = NULL;
    int n = 0;
    EVP_PKEY *key = NULL;
    PKCS8_PRIV_KEY_INFO *info = d2i_PKCS8_PRIV_KEY_INFO(NULL, &der, len);
    int nid = info != NULL && PKCS8_pkey_get0(&algorithm, &inner, &n, NULL, info) == 1 ? OBJ_obj2nid(algorithm) : 0;
    if (nid == NID_rsaEncryption)
        key = rsa_of(inner, n);
    /* RFC 8410 7: an octet string. */
    if (nid == NID_ED25519 && n == 2 + ED25519_LEN && inner[0] == V_ASN1_OCTET_STRING && inner[1] == ED25519_LEN)
        key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, inner + 2, ED25519_LEN);
    PKCS8_PRIV_KEY_INFO_free(info);
    return key;
}

EVP_PKEY *pr_dkim_der_private(struct pr_slice pem)
{
    char *name = NULL, *header = NULL;
    unsigned char *der = NULL;
    long len = 0;
    EVP_PKEY *key = NULL;
    BIO *bio = BIO_new_mem_buf(pem.ptr, (int)pem.len);
    bool plain = bio != NULL &&
                 PEM_read_bio_ex(bio, &name, &header, &der, &len, PEM_FLAG_SECURE | PEM_FLAG_EAY_COMPATIBLE) == 1 &&
                 header[0] == '\0';
    if (plain && strcmp(name, PEM_STRING_PKCS8INF) == 0)
        key = pkcs8_of(der, len);
    else if (plain && strcmp(name, PEM_STRING_RSA) == 0)
        key = rsa_of(der, len);
    OPENSSL_secure_free(name);
    OPENSSL_secure_free(header);
    OPENSSL_secure_clear_free(der, (size_t)len);
    BIO_free(bio);
    return key;
}

static bool is_rsa_encryption(const ASN1_TYPE *member)
{
    if (ASN1_TYPE_get(member) != V_ASN1_SEQUENCE)
        return false;
    const unsigned char *der = member->value.sequence->data;
    X509_ALGOR *algorithm = d2i_X509_ALGOR(NULL, &der, member->value.sequence->length);
    bool is = algorithm != NULL && OBJ_obj2nid(algorithm->algorithm) == NID_rsaEncryption;
    X509_ALGOR_free(algorithm);
    return is;
}

EVP_PKEY *pr_dkim_der_read_rsa_public(struct pr_slice der)
{
    const unsigned char *at = (const unsigned char *)der.ptr;
    ASN1_SEQUENCE_ANY *info = d2i_ASN1_SEQUENCE_ANY(NULL, &at, (long)der.len);
    if (sk_ASN1_TYPE_num(info) == 2 && is_rsa_encryption(sk_ASN1_TYPE_value(info, 0)) &&
        ASN1_TYPE_get(sk_ASN1_TYPE_value(info, 1)) == V_ASN1_BIT_STRING) {
        const ASN1_BIT_STRING *bits = sk_ASN1_TYPE_value(info, 1)->value.bit_string;
        der = pr_slice(bits->data, (size_t)bits->length);
    }
    at = (const unsigned char *)der.ptr;
    EVP_PKEY *key = der.len == 0 ? NULL : d2i_PublicKey(EVP_PKEY_RSA, NULL, &at, (long)der.len);
    sk_ASN1_TYPE_pop_free(info, ASN1_TYPE_free);
    return key;
}

static bool push_number(ASN1_SEQUENCE_ANY *members, const EVP_PKEY *key, const char *name)
{
    BIGNUM *number = NULL;
    ASN1_INTEGER *integer = EVP_PKEY_get_bn_param(key, name, &number) == 1 ? BN_to_ASN1_INTEGER(number, NULL) : NULL;
    ASN1_TYPE *member = ASN1_TYPE_new();
    bool fine = integer != NULL && member != NULL && ASN1_TYPE_set1(member, V_ASN1_INTEGER, integer) == 1 &&
                sk_ASN1_TYPE_push(members, member) > 0;
    if (!fine)
        ASN1_TYPE_free(member);
    ASN1_INTEGER_free(integer);
    BN_free(number);
    return fine;
}

int pr_dkim_der_rsa_public(const EVP_PKEY *key, struct pr_buf *out)
{
    unsigned char *inner = NULL, *der = NULL;
    ASN1_SEQUENCE_ANY *members = sk_ASN1_TYPE_new_null();
    X509_PUBKEY *info = X509_PUBKEY_new();
    bool fine = members != NULL && info != NULL && push_number(members, key, OSSL_PKEY_PARAM_RSA_N) &&
                push_number(members, key, OSSL_PKEY_PARAM_RSA_E);
    int n = fine ? i2d_ASN1_SEQUENCE_ANY(members, &inner) : 0;
    fine = n > 0 && X509_PUBKEY_set0_param(info, OBJ_nid2obj(NID_rsaEncryption), V_ASN1_NULL, NULL, inner, n) == 1;
    if (!fine)
        OPENSSL_free(inner);
    n = fine ? i2d_X509_PUBKEY(info, &der) : 0;
    if (n > 0)
        pr_buf_append(out, der, (size_t)n);
    OPENSSL_free(der);
    X509_PUBKEY_free(info);
    sk_ASN1_TYPE_pop_free(members, ASN1_TYPE_free);
    return n > 0 ? 0 : PR_EIO;
}
