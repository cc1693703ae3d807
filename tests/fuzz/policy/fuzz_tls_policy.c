/* What domains publish about TLS, and the notes made of it: a policy is the same after the cluster has kept it, and no control
 * character reaches a note, an address or a report. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/delivery/tls_policy/sts.h"
#include "common/delivery/tls_policy/tls_report.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assert_text(struct pr_buf *b)
{
    for (size_t i = 0; i < b->len; i++)
        pr_assert(!pr_is_ctl(b->ptr[i]));
    pr_buf_clear(b);
}

static void policy(struct pr_slice in, struct pr_buf *out)
{
    struct pr_sts_policy p = {.id = "1"}, again = {.id = ""};
    if (pr_sts_parse(in, &p) == NULL) {
        pr_sts_note_value(&p, out);
        pr_assert(pr_sts_note_parse(pr_buf_slice(out), &again) && again.mode == p.mode && again.max_age_s == p.max_age_s);
        pr_assert(pr_slice_eq(pr_buf_slice(&again.hosts), pr_buf_slice(&p.hosts)) && !pr_sts_allows(&p, PR_SLICE_LIT("")));
        pr_sts_lines(&p, '|', out);
        assert_text(out);
    }
    pr_sts_policy_fini(&p);
    pr_sts_policy_fini(&again);
    if (pr_sts_note_parse(in, &p))
        (void)pr_sts_allows(&p, in);
    (void)pr_sts_record(&in, 1, p.id);
    pr_sts_policy_fini(&p);
}

static void reports(struct pr_slice in, struct pr_buf *out)
{
    struct pr_tlsrpt_tally *t = pr_new(struct pr_tlsrpt_tally);
    struct pr_slice uri;
    bool https;
    (void)pr_tlsrpt_record(&in, 1, out);
    pr_assert(out->len <= PR_TLSRPT_URIS_MAX * (PR_TLSRPT_URI_MAX + 1));
    for (struct pr_slice rest = pr_slice_from(pr_buf_slice(out), out->len > 0); rest.len > 0;) {
        struct pr_buf target = {0};
        pr_assert(pr_tlsrpt_uri(pr_slice_cut(rest, '|', &rest), &https, &target));
        assert_text(&target);
        pr_buf_fini(&target);
    }
    assert_text(out);
    pr_tlsrpt_session_text(&(struct pr_tlsrpt_session){PR_TLSRPT_NO_POLICY, PR_TLSRPT_STS_WEBPKI_INVALID, in, in, in, in, {NULL, 0}}, out);
    pr_assert(out->len <= PR_TLSRPT_VALUE_MAX);
    assert_text(out);
    pr_assert(pr_tlsrpt_tally_add(t, PR_SLICE_LIT("tlsrpt/20270104/a.example/1/1"), in));
    (void)pr_tlsrpt_tally_add(t, PR_SLICE_LIT("tlsrpt/20270104/a.example/to"), in);
    (void)pr_tlsrpt_tally_add(t, in, in);
    pr_tlsrpt_tally_end(t);
    pr_tlsrpt_json(t, (pr_wall){0}, &(struct pr_tlsrpt_sender){.from = PR_SLICE_LIT("a@b.example")}, out);
    (void)pr_tlsrpt_post_parse(in, &uri, out);
    pr_tlsrpt_tally_fini(t);
    pr_free(t);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_buf out = {0};
    policy(pr_slice(data, size), &out);
    reports(pr_slice(data, size), &out);
    pr_buf_fini(&out);
    return 0;
}
