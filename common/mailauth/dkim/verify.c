#include "common/mailauth/dkim/verify.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/rsa.h>

#include "common/mailauth/dkim/record.h"
#include "common/mailauth/dkim/tags.h"

const char *const pr_dkim_result_names[DKIM_RESULT_NR] = {"pass", "fail", "policy", "permerror", "temperror"};

static struct dkim_verdict verdict(enum dkim_result result, const char *why)
{
    return (struct dkim_verdict){result, why};
}

/* Hashes the signature's own field without the value of b=, as the signer did (RFC 6376 3.5). */
static void digest_own(EVP_MD_CTX *md, const struct dkim_signature *s)
{
    struct pr_buf bare = {0}, canonical = {0};
    const struct dkim_field *f = s->field;
    size_t from = (size_t)(s->signature.ptr - f->raw.ptr), to = from + s->signature.len;
    /* White space around the value is removed with it. */
    while (from > 0 && pr_is_space(f->raw.ptr[from - 1]))
        from--;
    while (to < f->raw.len && pr_is_space(f->raw.ptr[to]))
        to++;
    pr_buf_append(&bare, f->raw.ptr, from);
    pr_buf_append(&bare, f->raw.ptr + to, f->raw.len - to);
    struct dkim_field own = {.name = f->name, .raw = pr_buf_slice(&bare)};
    own.value = pr_slice_from(own.raw, (size_t)(f->value.ptr - f->raw.ptr));
    pr_dkim_canon_field(s->header, &own, &canonical);
    (void)EVP_DigestUpdate(md, canonical.ptr, canonical.len);
    pr_buf_fini(&bare);
    pr_buf_fini(&canonical);
}

/* How often the name occurs in h= before this place. */
static size_t named_before(struct pr_slice names, struct pr_slice name, struct pr_slice rest)
{
    size_t n = 0;
    while (names.ptr != NULL) {
        struct pr_slice other = pr_dkim_colon_next(&names);
        if (names.ptr == rest.ptr && names.len == rest.len)
            break;
        n += pr_slice_ieq(other, name);
    }
    return n;
}

static void digest_field(EVP_MD_CTX *md, enum dkim_canon canon, const struct dkim_field *f)
{
    struct pr_buf text = {0};
    pr_dkim_canon_field(canon, f, &text);
    pr_buf_append(&text, "\r\n", 2);
    (void)EVP_DigestUpdate(md, text.ptr, text.len);
    pr_buf_fini(&text);
}

static void digest_named(EVP_MD_CTX *md, const struct dkim_signature *s, const struct dkim_header *h)
{
    struct pr_slice rest = s->names;
    while (rest.ptr != NULL) {
        struct pr_slice name = pr_dkim_colon_next(&rest);
        const struct dkim_field *f = pr_dkim_header_from_bottom(h, name, named_before(s->names, name, rest));
        if (f != NULL)
            digest_field(md, s->header, f);
    }
}

static bool verify_rsa(EVP_PKEY *key, const struct dkim_signature *s, const uint8_t digest[DKIM_HASH_LEN])
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new(key, NULL);
    bool fine = ctx != NULL && EVP_PKEY_verify_init(ctx) == 1 &&
                EVP_PKEY_CTX_set_rsa_padding(ctx, RSA_PKCS1_PADDING) == 1 &&
                EVP_PKEY_CTX_set_signature_md(ctx, EVP_sha256()) == 1 &&
                EVP_PKEY_verify(ctx, (const unsigned char *)s->octets.ptr, s->octets.len, digest, DKIM_HASH_LEN) == 1;
    EVP_PKEY_CTX_free(ctx);
    return fine;
}

static bool verify_ed25519(EVP_PKEY *key, const struct dkim_signature *s, const uint8_t digest[DKIM_HASH_LEN])
{
    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    bool fine = ctx != NULL && EVP_DigestVerifyInit(ctx, NULL, NULL, NULL, key) == 1 &&
                EVP_DigestVerify(ctx, (const unsigned char *)s->octets.ptr, s->octets.len, digest, DKIM_HASH_LEN) == 1;
    EVP_MD_CTX_free(ctx);
    return fine;
}

/* Ends the digest with the signature's own field, and compares. */
static struct dkim_verdict finish(EVP_MD_CTX *md, const struct dkim_signature *s, const struct dkim_record *r)
{
    uint8_t digest[DKIM_HASH_LEN];
    digest_own(md, s);
    if (EVP_DigestFinal_ex(md, digest, NULL) != 1)
        return verdict(DKIM_TEMPERROR, "no digest could be made");
    bool fine = s->algorithm == DKIM_RSA_SHA256 ? verify_rsa(r->key, s, digest) : verify_ed25519(r->key, s, digest);
    ERR_clear_error();
    return fine ? verdict(DKIM_PASS, "")
                : verdict(DKIM_FAIL, "the signature does not match: the header was changed, or another key signed");
}

struct dkim_verdict pr_dkim_verify_seal(const struct dkim_signature *s, const struct dkim_record *r,
                                        const struct dkim_field *const *fields, size_t n)
{
    EVP_MD_CTX *md = pr_dkim_digest_begin();
    if (md == NULL)
        return verdict(DKIM_TEMPERROR, "no digest could be made");
    for (size_t i = 0; i < n; i++)
        digest_field(md, s->header, fields[i]);
    struct dkim_verdict v = finish(md, s, r);
    EVP_MD_CTX_free(md);
    return v;
}

/* RFC 6376 8.15: readers see the first From field, a signature covers the last ones. */
static bool has_unsigned_from(const struct dkim_signature *s, const struct dkim_header *h)
{
    struct pr_slice rest = s->names;
    size_t signed_ = 0;
    while (rest.ptr != NULL)
        signed_ += pr_slice_ieq_str(pr_dkim_colon_next(&rest), "From");
    return pr_dkim_header_count(h, PR_SLICE_LIT("From")) > signed_;
}

struct dkim_verdict pr_dkim_verify(const struct dkim_signature *s, const struct dkim_record *r,
                                   const struct dkim_header *h, const uint8_t body[DKIM_HASH_LEN], uint64_t octets,
                                   uint64_t now_s)
{
    if (s->has_expiry && now_s > s->expiry_s)
        return verdict(DKIM_FAIL, "the signature has expired");
    if (s->has_limit && s->limit > octets)
        return verdict(DKIM_PERMERROR, "the length in l= is beyond the end of the body");
    if (CRYPTO_memcmp(body, s->body_hash, DKIM_HASH_LEN) != 0)
        return verdict(DKIM_FAIL, "the body hash differs: the body was changed");
    EVP_MD_CTX *md = pr_dkim_digest_begin();
    if (md == NULL)
        return verdict(DKIM_TEMPERROR, "no digest could be made");
    digest_named(md, s, h);
    struct dkim_verdict v = finish(md, s, r);
    EVP_MD_CTX_free(md);
    if (v.result == DKIM_PASS && has_unsigned_from(s, h))
        return verdict(DKIM_POLICY, "there is another From field, which is not signed");
    /* RFC 6376 8.2: anyone can append text after the limit. */
    if (v.result == DKIM_PASS && s->has_limit && s->limit < octets)
        return verdict(DKIM_POLICY, "l= leaves the end of the body unsigned");
    return v;
}
