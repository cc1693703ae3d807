#include "common/auth/jwks.h"

#include <jansson.h>
#include <openssl/core_names.h>
#include <openssl/ecdsa.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <openssl/rsa.h>

#include "common/base/alloc.h"
#include "common/base/base64.h"
#include "common/json/read.h"

enum { KEYS_MAX = 100, RSA_BITS_MIN = 2048 };

struct key {
    char *id, *algorithm; /* NULL: none given */
    EVP_PKEY *pkey;
};

struct pr_jwks {
    struct key keys[KEYS_MAX];
    size_t n;
};

/* ---- keys ---- */

static BIGNUM *number(const json_t *key, const char *name)
{
    struct pr_buf bytes = {0};
    const char *text = json_string_value(json_object_get(key, name));
    BIGNUM *n = NULL;
    if (text != NULL && pr_base64url_decode(pr_slice_str(text), &bytes) && bytes.len > 0 && bytes.len <= 2048)
        n = BN_bin2bn((const unsigned char *)bytes.ptr, (int)bytes.len, NULL);
    pr_buf_fini(&bytes);
    return n;
}

static EVP_PKEY *build(const char *type, OSSL_PARAM_BLD *b)
{
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(b);
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    EVP_PKEY *pkey = NULL;
    if (params == NULL || ctx == NULL || EVP_PKEY_fromdata_init(ctx) != 1 || EVP_PKEY_fromdata(ctx, &pkey, EVP_PKEY_PUBLIC_KEY, params) != 1)
        pkey = NULL;
    EVP_PKEY_CTX_free(ctx);
    OSSL_PARAM_free(params);
    return pkey;
}

static EVP_PKEY *rsa_key(const json_t *key)
{
    BIGNUM *n = number(key, "n"), *e = number(key, "e");
    OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    EVP_PKEY *pkey = NULL;
    if (n != NULL && e != NULL && BN_num_bits(n) >= RSA_BITS_MIN && OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_N, n) == 1 &&
        OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_E, e) == 1)
        pkey = build("RSA", b);
    OSSL_PARAM_BLD_free(b);
    BN_free(n);
    BN_free(e);
    return pkey;
}

static const struct curve {
    const char *name, *group;
    size_t bytes;
} curves[] = {{"P-256", "prime256v1", 32}, {"P-384", "secp384r1", 48}, {"P-521", "secp521r1", 66}};

static EVP_PKEY *ec_key(const json_t *key)
{
    const char *name = json_string_value(json_object_get(key, "crv")), *x = json_string_value(json_object_get(key, "x")),
               *y = json_string_value(json_object_get(key, "y"));
    struct pr_buf point = {0};
    const struct curve *c = NULL;
    EVP_PKEY *pkey = NULL;
    for (size_t i = 0; i < PR_ARRAY_LEN(curves) && name != NULL; i++)
        if (strcmp(name, curves[i].name) == 0)
            c = &curves[i];
    pr_buf_char(&point, '\4'); /* uncompressed */
    if (c != NULL && x != NULL && y != NULL && pr_base64url_decode(pr_slice_str(x), &point) && point.len == 1 + c->bytes &&
        pr_base64url_decode(pr_slice_str(y), &point) && point.len == 1 + 2 * c->bytes) {
        OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
        if (OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, c->group, 0) == 1 &&
            OSSL_PARAM_BLD_push_octet_string(b, OSSL_PKEY_PARAM_PUB_KEY, point.ptr, point.len) == 1)
            pkey = build("EC", b);
        OSSL_PARAM_BLD_free(b);
    }
    pr_buf_fini(&point);
    return pkey;
}

static EVP_PKEY *ed_key(const json_t *key)
{
    const char *name = json_string_value(json_object_get(key, "crv")), *x = json_string_value(json_object_get(key, "x"));
    struct pr_buf bytes = {0};
    EVP_PKEY *pkey = NULL;
    if (name != NULL && strcmp(name, "Ed25519") == 0 && x != NULL && pr_base64url_decode(pr_slice_str(x), &bytes) && bytes.len == 32)
        pkey = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, (const unsigned char *)bytes.ptr, bytes.len);
    pr_buf_fini(&bytes);
    return pkey;
}

static char *copy(const json_t *text) { return json_string_value(text) == NULL ? NULL : pr_strdup(json_string_value(text)); }

static void add_key(struct pr_jwks *k, const json_t *key)
{
    const char *type = json_string_value(json_object_get(key, "kty")), *use = json_string_value(json_object_get(key, "use"));
    if (k->n == KEYS_MAX || type == NULL || (use != NULL && strcmp(use, "sig") != 0))
        return;
    EVP_PKEY *pkey = strcmp(type, "RSA") == 0 ? rsa_key(key) : strcmp(type, "EC") == 0 ? ec_key(key) : strcmp(type, "OKP") == 0 ? ed_key(key) : NULL;
    if (pkey != NULL)
        k->keys[k->n++] = (struct key){copy(json_object_get(key, "kid")), copy(json_object_get(key, "alg")), pkey};
}

int pr_jwks_parse(struct pr_slice json, struct pr_jwks **ret, const char **reterr_text)
{
    json_t *root = pr_tree_read(json, JSON_REJECT_DUPLICATES, NULL), *list = json_object_get(root, "keys");
    struct pr_jwks *k = pr_new(struct pr_jwks);
    for (size_t i = 0; i < json_array_size(list); i++)
        add_key(k, json_array_get(list, i));
    *reterr_text = root == NULL ? "not JSON" : list == NULL ? "no JWKS: there is no list of keys" : "no signing key of a supported type";
    json_decref(root);
    if (k->n > 0) {
        *ret = k;
        return 0;
    }
    pr_jwks_free(k);
    return PR_EPARSE;
}

void pr_jwks_free(struct pr_jwks *k)
{
    if (k == NULL)
        return;
    for (size_t i = 0; i < k->n; i++) {
        pr_free(k->keys[i].id);
        pr_free(k->keys[i].algorithm);
        EVP_PKEY_free(k->keys[i].pkey);
    }
    pr_free(k);
}

/* ---- tokens ---- */

static const struct algorithm {
    const char *name;
    int type; /* of the key */
    const char *digest;
    bool pss;
    size_t half; /* octets of r and of s in the signature (RFC 7518 3.4) */
} algorithms[] = {
    {"RS256", EVP_PKEY_RSA, "SHA256", false, 0}, {"RS384", EVP_PKEY_RSA, "SHA384", false, 0}, {"RS512", EVP_PKEY_RSA, "SHA512", false, 0},
    {"PS256", EVP_PKEY_RSA, "SHA256", true, 0},  {"PS384", EVP_PKEY_RSA, "SHA384", true, 0},  {"PS512", EVP_PKEY_RSA, "SHA512", true, 0},
    {"ES256", EVP_PKEY_EC, "SHA256", false, 32}, {"ES384", EVP_PKEY_EC, "SHA384", false, 48}, {"ES512", EVP_PKEY_EC, "SHA512", false, 66},
    {"EdDSA", EVP_PKEY_ED25519, NULL, false, 0},
};

/* r and s as OpenSSL wants them. */
static bool to_der(struct pr_slice raw, size_t half, struct pr_buf *out)
{
    ECDSA_SIG *sig = ECDSA_SIG_new();
    unsigned char *der = NULL;
    const unsigned char *p = (const unsigned char *)raw.ptr;
    bool ok = raw.len == 2 * half && ECDSA_SIG_set0(sig, BN_bin2bn(p, (int)half, NULL), BN_bin2bn(p + half, (int)half, NULL)) == 1;
    int n = ok ? i2d_ECDSA_SIG(sig, &der) : 0;
    if (n > 0)
        pr_buf_append(out, der, (size_t)n);
    OPENSSL_free(der);
    ECDSA_SIG_free(sig);
    return n > 0;
}

static bool fits(const struct key *k, const struct algorithm *a, const char *id)
{
    return EVP_PKEY_get_base_id(k->pkey) == a->type && (k->algorithm == NULL || strcmp(k->algorithm, a->name) == 0) &&
           (id == NULL || k->id == NULL || strcmp(id, k->id) == 0) && (a->half == 0 || ((size_t)EVP_PKEY_get_bits(k->pkey) + 7) / 8 == a->half);
}

static bool verify(const struct key *k, const struct algorithm *a, struct pr_slice text, struct pr_slice signature)
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    EVP_PKEY_CTX *options;
    bool ok = EVP_DigestVerifyInit_ex(ctx, &options, a->digest, NULL, NULL, k->pkey, NULL) == 1;
    if (ok && a->pss)
        ok = EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) == 1 &&
             EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) == 1;
    ok = ok && EVP_DigestVerify(ctx, (const unsigned char *)signature.ptr, signature.len, (const unsigned char *)text.ptr, text.len) == 1;
    EVP_MD_CTX_free(ctx);
    return ok;
}

static const char *check(const struct pr_jwks *k, const json_t *header, struct pr_slice text, struct pr_slice signature)
{
    const char *name = json_string_value(json_object_get(header, "alg")), *id = json_string_value(json_object_get(header, "kid"));
    const struct algorithm *a = NULL;
    struct pr_buf der = {0};
    const char *why = "no key matches the token";
    for (size_t i = 0; i < PR_ARRAY_LEN(algorithms) && name != NULL; i++)
        if (strcmp(name, algorithms[i].name) == 0)
            a = &algorithms[i];
    if (a == NULL || json_object_get(header, "crit") != NULL) /* RFC 7515 4.1.11 */
        return "the token's signature algorithm is not accepted";
    if (a->half > 0 && !to_der(signature, a->half, &der))
        why = "the signature is malformed";
    else if (a->half > 0)
        signature = pr_buf_slice(&der);
    for (size_t i = 0; i < k->n && why != NULL; i++)
        if (fits(&k->keys[i], a, id))
            why = verify(&k->keys[i], a, text, signature) ? NULL : "the signature is wrong";
    pr_buf_fini(&der);
    return why;
}

const char *pr_jwks_open(const struct pr_jwks *k, struct pr_slice token, struct pr_buf *ret_claims)
{
    struct pr_slice rest, coded_signature;
    struct pr_slice coded_header = pr_slice_cut(token, '.', &rest), coded_claims = pr_slice_cut(rest, '.', &coded_signature);
    struct pr_buf header = {0}, claims = {0}, signature = {0};
    const char *why = "not a signed token (JWT)";
    if (rest.ptr != NULL && coded_signature.ptr != NULL && pr_base64url_decode(coded_header, &header) && pr_base64url_decode(coded_claims, &claims) &&
        pr_base64url_decode(coded_signature, &signature) && signature.len > 0) {
        json_t *h = pr_tree_read(pr_buf_slice(&header), JSON_REJECT_DUPLICATES, NULL);
        why = check(k, h, pr_slice(token.ptr, coded_header.len + 1 + coded_claims.len), pr_buf_slice(&signature));
        json_decref(h);
    }
    if (why == NULL)
        pr_buf_add(ret_claims, pr_buf_slice(&claims));
    pr_buf_fini(&header);
    pr_buf_fini(&claims);
    pr_buf_fini(&signature);
    return why;
}
