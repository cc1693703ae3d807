/* A message with its signatures and key records, as a verifier meets them. The first two octets choose how the body is
 * cut. Properties: canonical forms and hashes do not depend on the cuts, canonicalization is idempotent, author and tag
 * parsers stay within their input, what we sign ourselves verifies. Behind an octet 0x1e stands a key record. */
#include <assert.h>
#include <stdint.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/mailauth/dkim/author.h"
#include "common/mailauth/dkim/sign.h"
#include "common/mailauth/dkim/tags.h"
#include "common/mailauth/dkim/verify.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void collect(void *data, const void *bytes, size_t n) { pr_buf_append(data, bytes, n); }

static void canonical(enum dkim_canon canon, struct pr_slice body, size_t step, struct pr_buf *out)
{
    struct dkim_body_canon c;
    pr_dkim_body_canon_init(&c, canon, collect, out);
    for (size_t at = 0; at < body.len; at += step)
        pr_dkim_body_canon_feed(&c, pr_slice_head(pr_slice_from(body, at), step));
    pr_dkim_body_canon_finish(&c);
}

static void check_body(struct pr_slice body, size_t step)
{
    for (unsigned i = 0; i < DKIM_CANON_NR; i++) {
        struct pr_buf whole = {0}, cut = {0}, again = {0};
        canonical((enum dkim_canon)i, body, SIZE_MAX / 2, &whole);
        canonical((enum dkim_canon)i, body, step, &cut);
        assert(pr_slice_eq(pr_buf_slice(&whole), pr_buf_slice(&cut)));
        canonical((enum dkim_canon)i, pr_buf_slice(&whole), step, &again);
        assert(pr_slice_eq(pr_buf_slice(&whole), pr_buf_slice(&again)));
        assert(whole.len <= body.len + 2);
        pr_buf_fini(&whole);
        pr_buf_fini(&cut);
        pr_buf_fini(&again);
    }
}

static void check_signature(const struct dkim_field *f, const struct dkim_header *h, struct pr_slice body,
                            struct pr_slice record)
{
    struct dkim_signature s;
    struct dkim_record *r = NULL;
    struct dkim_verdict v = {DKIM_RESULT_NR, NULL};
    uint8_t hash[DKIM_HASH_LEN];
    if (pr_dkim_signature_parse(f, &s, &v)) {
        assert(s.octets.len > 0 && s.domain.len > 0 && s.selector.len > 0);
        if (pr_dkim_record_parse(record, &s, &r, &v) && pr_dkim_hash_of_body(s.body, body, hash) == 0) {
            memcpy(s.body_hash, hash, sizeof hash); /* so that the header is looked at too */
            v = pr_dkim_verify(&s, r, h, hash, body.len, 1);
        }
    }
    assert(v.result < DKIM_RESULT_NR && v.why != NULL);
    pr_dkim_record_free(r);
    pr_dkim_signature_fini(&s);
}

/* RFC 8032 7.1, test 1 */
static const char pem[] = "-----BEGIN PRIVATE KEY-----\n"
                          "MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g\n"
                          "-----END PRIVATE KEY-----\n";
static const char pem_record[] = "k=ed25519; p=11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=";

static void check_own(const struct dkim_header *h, struct pr_slice header, struct pr_slice body, unsigned mode)
{
    static const char *const names[] = {"Subject", "To"}, *const over[] = {"Date", "to"};
    struct dkim_key *key = NULL;
    struct dkim_plan p;
    struct pr_buf out = {0};
    uint8_t hash[DKIM_HASH_LEN];
    const char *text;
    if (pr_dkim_key_parse(PR_SLICE_LIT(pem), &key, &text) != 0)
        abort();
    pr_dkim_plan_init(&p, names, 2, over, 2);
    p.header = (mode & 1) != 0 ? DKIM_RELAXED : DKIM_SIMPLE;
    p.body = (mode & 2) != 0 ? DKIM_RELAXED : DKIM_SIMPLE;
    struct dkim_signer signer = {key, PR_SLICE_LIT("example.com"), PR_SLICE_LIT("s")};
    if (pr_dkim_hash_of_body(p.body, body, hash) == 0 && pr_dkim_sign(&p, p.body, hash, h, &signer, 1, &out) == 0) {
        struct dkim_header again;
        struct dkim_signature s;
        struct dkim_record *r;
        struct dkim_verdict v;
        pr_buf_add(&out, header);
        if (pr_dkim_header_split(pr_buf_slice(&out), &again) == 0) {
            assert(pr_dkim_signature_parse(&again.fields[0], &s, &v));
            assert(pr_dkim_record_parse(PR_SLICE_LIT(pem_record), &s, &r, &v));
            v = pr_dkim_verify(&s, r, &again, hash, body.len, 1);
            assert(v.result == DKIM_PASS);
            pr_dkim_record_free(r);
            pr_dkim_signature_fini(&s);
            pr_dkim_header_fini(&again);
        }
    }
    pr_dkim_plan_fini(&p);
    pr_dkim_key_free(key);
    pr_buf_fini(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dkim_header h;
    struct pr_buf domain = {0};
    if (size < 2)
        return 0;
    struct pr_slice in = pr_slice(data + 2, size - 2), record;
    in = pr_slice_cut(in, '\x1e', &record);
    size_t end = pr_dkim_header_end(in);
    struct pr_slice header = pr_slice_head(in, end),
                    body = end == SIZE_MAX ? pr_slice(NULL, 0) : pr_slice_from(in, end);
    check_body(body, (size_t)data[0] + 1);
    if (pr_dkim_header_split(header, &h) != 0)
        return 0;
    size_t signatures = 0;
    for (size_t i = 0; i < h.n; i++) {
        assert(h.fields[i].name.len > 0 && h.fields[i].raw.len > h.fields[i].name.len);
        if (pr_slice_ieq_str(h.fields[i].name, "DKIM-Signature") && signatures++ < DKIM_VERIFY_MAX)
            check_signature(&h.fields[i], &h, body, record);
    }
    if (pr_dkim_author_domain(&h, &domain) == 0)
        assert(domain.len > 0 && domain.len <= 255);
    check_own(&h, header, body, data[1]);
    pr_buf_fini(&domain);
    pr_dkim_header_fini(&h);
    return 0;
}
