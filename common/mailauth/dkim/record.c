/* record.c - key records: RFC 6376 3.6.1, 6.1.2; RFC 8301 3.2; RFC 8463 4. */
#include "common/mailauth/dkim/record.h"

#include <openssl/err.h>
#include <openssl/evp.h>

#include "common/base/alloc.h"
#include "common/mailauth/dkim/key_der.h"
#include "common/mailauth/dkim/tags.h"

enum { ED25519_KEY_LEN = 32 };

static bool check_tags(const struct dkim_tags *t, const struct dkim_signature *s, struct dkim_verdict *v)
{
    const struct dkim_tag *version = pr_dkim_tags_find(t, "v"), *key = pr_dkim_tags_find(t, "k"),
                          *hash = pr_dkim_tags_find(t, "h");
    const struct dkim_tag *service = pr_dkim_tags_find(t, "s"), *flags = pr_dkim_tags_find(t, "t");
    const char *type = pr_dkim_key_types[s->algorithm];
    if (version != NULL && (version != &t->items[0] || !pr_slice_eq_str(version->value, "DKIM1")))
        return dkim_refuse("the record is not of version DKIM1", v);
    if (key == NULL ? s->algorithm != DKIM_RSA_SHA256 : !pr_slice_eq_str(key->value, type))
        return dkim_refuse("the record's key is of another type than the signature", v);
    if (hash != NULL && !pr_dkim_colon_has(hash->value, "sha256"))
        return dkim_refuse("the record does not allow SHA-256", v);
    if (service != NULL && !pr_dkim_colon_has(service->value, "*") && !pr_dkim_colon_has(service->value, "email"))
        return dkim_refuse("the record is not for mail", v);
    if (flags != NULL && pr_dkim_colon_has(flags->value, "s") && s->identity.len > 0 &&
        !pr_slice_ieq(s->identity, s->domain))
        return dkim_refuse("the record does not allow subdomains in i=", v);
    return true;
}

static EVP_PKEY *read_key(enum dkim_algorithm algorithm, const struct pr_buf *octets)
{
    const unsigned char *p = (const unsigned char *)octets->ptr;
    EVP_PKEY *key = NULL;
    if (algorithm == DKIM_ED25519_SHA256) {
        if (octets->len == ED25519_KEY_LEN)
            key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, p, octets->len);
    } else {
        /* RFC 6376 specifies RSAPublicKey, but its examples and all signers use SubjectPublicKeyInfo (erratum 3017): accept both. */
        key = pr_dkim_der_read_rsa_public(pr_buf_slice(octets));
    }
    ERR_clear_error();
    return key;
}

bool pr_dkim_record_parse(struct pr_slice text, const struct dkim_signature *s, struct dkim_record **ret,
                          struct dkim_verdict *ret_verdict)
{
    struct dkim_tags t;
    struct pr_buf octets = {0};
    if (text.len > DKIM_RECORD_MAX || pr_dkim_tags_parse(text, &t) != 0)
        return dkim_refuse("malformed key record", ret_verdict);
    if (!check_tags(&t, s, ret_verdict))
        return false;
    const struct dkim_tag *p = pr_dkim_tags_find(&t, "p"), *flags = pr_dkim_tags_find(&t, "t");
    if (p == NULL)
        return dkim_refuse("the record has no key", ret_verdict);
    if (p->value.len == 0)
        return dkim_refuse("the key was revoked", ret_verdict);
    EVP_PKEY *key = pr_dkim_base64_decode(p->value, &octets) == 0 ? read_key(s->algorithm, &octets) : NULL;
    pr_buf_fini(&octets);
    if (key == NULL)
        return dkim_refuse("the record's key does not parse", ret_verdict);
    if (s->algorithm == DKIM_RSA_SHA256 && EVP_PKEY_get_bits(key) < DKIM_RSA_VERIFY_BITS_MIN) {
        EVP_PKEY_free(key);
        return dkim_refuse("an RSA key of fewer than 1024 bits (RFC 8301)", ret_verdict);
    }
    struct dkim_record *r = pr_new(struct dkim_record);
    r->key = key;
    r->testing = flags != NULL && pr_dkim_colon_has(flags->value, "y");
    *ret = r;
    return true;
}

void pr_dkim_record_free(struct dkim_record *r)
{
    if (r == NULL)
        return;
    EVP_PKEY_free(r->key);
    pr_free(r);
}

bool pr_dkim_record_testing(const struct dkim_record *r) { return r->testing; }

bool pr_dkim_record_same_key(const struct dkim_record *a, const struct dkim_record *b) { return EVP_PKEY_eq(a->key, b->key) == 1; }

unsigned pr_dkim_record_bits(const struct dkim_record *r) { return (unsigned)EVP_PKEY_get_bits(r->key); }
