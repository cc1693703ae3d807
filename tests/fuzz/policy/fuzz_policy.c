/* What domains publish about their mail: the input is one TXT record, which every name has. Evaluation ends within the
 * limits of RFC 7208, and gives the same result when each answer comes late. In the
 * record that is proposed instead the address passes. */
#include <stddef.h>
#include <stdint.h>

#include "common/base/assert.h"
#include "common/base/buf.h"
#include "common/mailauth/policy/dmarc.h"
#include "common/mailauth/policy/spf.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct world {
    struct pr_slice text, host;
    struct in6_addr addr;
    struct policy_answer answers[POLICY_TYPE_NR];
    size_t known, asked; /* how many questions have an answer; questions of this evaluation */
};

static const struct policy_answer *ask(void *data, enum policy_type type, struct pr_slice name)
{
    struct world *w = data;
    pr_assert(name.len > 0 && name.len <= 253 + sizeof "_dmarc");
    return w->asked++ < w->known ? &w->answers[type] : NULL;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct world w = {.text = pr_slice(data, size), .host = PR_SLICE_LIT("mx.example.test"), .known = SIZE_MAX};
    for (int t = 0; t < POLICY_TYPE_NR; t++)
        w.answers[t] = (struct policy_answer){.status = POLICY_ANSWERED, .n = 1, .texts = t == POLICY_TXT ? &w.text : &w.host, .addrs = &w.addr};
    struct spf_question q = {.client = {.s6_addr = {[10] = 0xff, [11] = 0xff, 192, 0, 2, 1}},
                             .domain = PR_SLICE_LIT("www.example.test"),
                             .helo = w.host,
                             .ask = ask,
                             .data = &w};
    struct spf_answer whole, first, later;
    q.explain = true;
    struct dmarc_found found;
    pr_spf_check(&q, &first);
    pr_assert(first.result != SPF_PENDING && first.lookups <= SPF_LOOKUPS_MAX + 1);
    size_t questions = w.asked;
    for (w.known = 0; w.known <= questions; w.known++) {
        w.asked = 0;
        pr_spf_check(&q, &later);
        pr_assert((later.result == SPF_PENDING) == (w.known < questions));
    }
    pr_assert(later.result == first.result && later.lookups == first.lookups);
    w.known = SIZE_MAX;
    w.asked = 0;
    q.whole = true;
    pr_spf_check(&q, &whole);
    pr_assert(whole.result != SPF_PENDING && whole.lookups <= 61);
    struct pr_buf record = {0};
    (void)pr_spf_mend(&w.text, pr_spf_is_record(w.text), &q.client, 1, pr_slice_str(whole.wrong), &record);
    w.text = pr_buf_slice(&record);
    q.whole = false;
    pr_spf_check(&q, &later);
    pr_assert(later.result == SPF_PASS);
    w.text = pr_slice(data, size);
    pr_buf_fini(&record);
    w.asked = 0;
    pr_dmarc_find(q.domain, ask, &w, &found);
    pr_assert(w.asked <= 9 && found.organization.len > 0);
    return 0;
}
