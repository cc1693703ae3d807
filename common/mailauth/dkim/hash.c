#include "common/mailauth/dkim/hash.h"

#include <openssl/evp.h>
#include <pthread.h>

#include "common/base/alloc.h"
#include "common/mailauth/dkim/record.h"

struct dkim_hash {
    struct dkim_body_canon canon;
    EVP_MD_CTX *md;
    uint64_t limit, octets;
    unsigned matched; /* how many octets of the CR LF CR LF that ends the header were seen; 4: in the body */
    bool failed;
};

/* Written once. With EVP_sha256(), OpenSSL would look for the implementation for each digest. */
static struct {
    pthread_once_t once;
    EVP_MD *md;
} sha256 = {.once = PTHREAD_ONCE_INIT};

static void fetch_sha256(void) { sha256.md = EVP_MD_fetch(NULL, "SHA2-256", NULL); }

EVP_MD_CTX *pr_dkim_digest_begin(void)
{
    (void)pthread_once(&sha256.once, fetch_sha256);
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    if (md != NULL && EVP_DigestInit_ex(md, sha256.md != NULL ? sha256.md : EVP_sha256(), NULL) == 1)
        return md;
    EVP_MD_CTX_free(md);
    return NULL;
}

static void digest(void *data, const void *bytes, size_t n)
{
    struct dkim_hash *h = data;
    uint64_t left = h->limit > h->octets ? h->limit - h->octets : 0;
    h->octets += n;
    if (EVP_DigestUpdate(h->md, bytes, (size_t)PR_MIN((uint64_t)n, left)) != 1)
        h->failed = true;
}

int pr_dkim_hash_new(enum dkim_canon canon, uint64_t limit, struct dkim_hash **ret)
{
    struct dkim_hash *h = pr_new(struct dkim_hash);
    pr_dkim_body_canon_init(&h->canon, canon, digest, h);
    h->limit = limit;
    h->matched = 2; /* a message that begins with CRLF has an empty header */
    h->md = pr_dkim_digest_begin();
    if (h->md == NULL) {
        pr_dkim_hash_free(h);
        return PR_ENOMEM;
    }
    *ret = h;
    return 0;
}

void pr_dkim_hash_free(struct dkim_hash *h)
{
    if (h == NULL)
        return;
    EVP_MD_CTX_free(h->md);
    pr_free(h);
}

enum dkim_canon pr_dkim_hash_canon(const struct dkim_hash *h) { return h->canon.canon; }

void pr_dkim_hash_message(struct dkim_hash *h, struct pr_slice in)
{
    static const char end[] = "\r\n\r\n";
    size_t at = 0;
    while (h->matched < 4 && at < in.len) {
        char c = in.ptr[at++];
        if (c == end[h->matched])
            h->matched++;
        else
            h->matched = c == '\r' ? 1 : 0;
    }
    if (at < in.len)
        pr_dkim_hash_body(h, pr_slice_from(in, at));
}

void pr_dkim_hash_body(struct dkim_hash *h, struct pr_slice in)
{
    h->matched = 4;
    pr_dkim_body_canon_feed(&h->canon, in);
}

int pr_dkim_hash_finish(struct dkim_hash *h, uint8_t ret_hash[DKIM_HASH_LEN], uint64_t *ret_octets)
{
    unsigned len = 0;
    pr_dkim_body_canon_finish(&h->canon);
    if (ret_octets != NULL)
        *ret_octets = h->octets;
    if (h->failed || EVP_DigestFinal_ex(h->md, ret_hash, &len) != 1 || len != DKIM_HASH_LEN)
        return PR_ENOMEM;
    return 0;
}

int pr_dkim_hash_of_body(enum dkim_canon canon, struct pr_slice body, uint8_t ret_hash[DKIM_HASH_LEN])
{
    struct dkim_hash *h;
    int rc = pr_dkim_hash_new(canon, DKIM_NO_LIMIT, &h);
    if (rc != 0)
        return rc;
    pr_dkim_hash_body(h, body);
    rc = pr_dkim_hash_finish(h, ret_hash, NULL);
    pr_dkim_hash_free(h);
    return rc;
}
