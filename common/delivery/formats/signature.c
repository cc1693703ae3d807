#include "common/delivery/formats/signature.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/x509.h>

#include "common/base/base64.h"
#include "common/base/hex.h"

enum { MAC_LEN = 32, DER_MAX = 128 };

static bool mac(struct pr_slice secret, struct pr_slice text, unsigned char ret[MAC_LEN])
{
    return HMAC(EVP_sha256(), secret.ptr, (int)secret.len, (const unsigned char *)text.ptr, text.len, ret, NULL) !=
           NULL;
}

bool pr_mailgun_sign(struct pr_slice secret, struct pr_slice text, struct pr_buf *out)
{
    unsigned char value[MAC_LEN];
    if (!mac(secret, text, value))
        return false;
    pr_hex_encode(pr_slice(value, sizeof value), out);
    return true;
}

/* An ECPrivateKey (RFC 5915) without its public key, which OpenSSL then computes. */
static EVP_PKEY *derive_key(struct pr_slice secret)
{
    static const unsigned char before[] = {0x30, 0x31, 0x02, 0x01, 0x01, 0x04, MAC_LEN};
    static const unsigned char curve[] = {0xa0, 0x0a, 0x06, 0x08, 0x2a, 0x86, 0x48, 0xce, 0x3d, 0x03, 0x01, 0x07};
    unsigned char der[sizeof before + MAC_LEN + sizeof curve];
    const unsigned char *at = der;
    memcpy(der, before, sizeof before);
    memcpy(der + sizeof before + MAC_LEN, curve, sizeof curve);
    if (!mac(secret, PR_SLICE_LIT("postrider-webhook-key-P-256"), der + sizeof before))
        return NULL;
    der[sizeof before] &= 0x7f; /* below the order of the group */
    EVP_PKEY *key = d2i_PrivateKey(EVP_PKEY_EC, NULL, &at, sizeof der);
    pr_wipe(der, sizeof der);
    return key;
}

bool pr_sendgrid_sign(struct pr_slice secret, struct pr_slice text, struct pr_buf *out)
{
    unsigned char der[DER_MAX];
    size_t len = sizeof der;
    EVP_PKEY *key = derive_key(secret);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool ok = key != NULL && context != NULL && EVP_DigestSignInit(context, NULL, EVP_sha256(), NULL, key) == 1 &&
              EVP_DigestSign(context, der, &len, (const unsigned char *)text.ptr, text.len) == 1;
    if (ok)
        pr_mail_base64_encode(pr_slice(der, len), out);
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    return ok;
}

bool pr_sendgrid_public_key(struct pr_slice secret, struct pr_buf *out)
{
    unsigned char *der = NULL;
    EVP_PKEY *key = derive_key(secret);
    int len = key == NULL ? 0 : i2d_PUBKEY(key, &der);
    if (len > 0)
        pr_mail_base64_encode(pr_slice(der, (size_t)len), out);
    OPENSSL_free(der);
    EVP_PKEY_free(key);
    return len > 0;
}

bool pr_mailgun_verify(struct pr_slice key, struct pr_slice text, struct pr_slice signature)
{
    unsigned char ours[MAC_LEN], theirs[MAC_LEN];
    return key.len > 0 && signature.len == 2 * sizeof theirs && pr_hex_read(signature, sizeof theirs, theirs) &&
           mac(key, text, ours) && CRYPTO_memcmp(ours, theirs, sizeof ours) == 0;
}

static EVP_PKEY *read_key(struct pr_slice text)
{
    struct pr_buf der = {0};
    bool decoded = pr_mail_base64_decode(text, &der) == 0 && der.len > 0;
    const unsigned char *at = (const unsigned char *)der.ptr;
    EVP_PKEY *key = decoded ? d2i_PUBKEY(NULL, &at, (long)der.len) : NULL;
    pr_buf_fini(&der);
    return key;
}

bool pr_sendgrid_is_key(struct pr_slice key)
{
    EVP_PKEY *parsed = read_key(key);
    bool is_key = parsed != NULL;
    EVP_PKEY_free(parsed);
    return is_key;
}

bool pr_sendgrid_verify(struct pr_slice key, struct pr_slice text, struct pr_slice signature)
{
    struct pr_buf der = {0};
    EVP_PKEY *parsed = read_key(key);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool ok = parsed != NULL && context != NULL && pr_mail_base64_decode(signature, &der) == 0 && der.len > 0 &&
              EVP_DigestVerifyInit(context, NULL, EVP_sha256(), NULL, parsed) == 1 &&
              EVP_DigestVerify(context, (const unsigned char *)der.ptr, der.len, (const unsigned char *)text.ptr,
                               text.len) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(parsed);
    pr_buf_fini(&der);
    return ok;
}
