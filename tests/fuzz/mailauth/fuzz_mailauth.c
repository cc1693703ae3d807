/* A header as a stranger may send it, and TXT records as he may publish them: behind an octet 0x1e stands the text that
 * every name has. Evaluation ends, the field that we add is one field with our name, and nobody can write such a one.
 */
#include <stddef.h>
#include <stdint.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/mail/mime/header_rewrite.h"
#include "common/mailauth/authres.h"
#include "common/mailauth/mailauth.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct world {
    struct pr_slice text, host;
    struct in6_addr addr;
    struct policy_answer answers[POLICY_TYPE_NR];
};

static const struct policy_answer *ask(void *data, enum policy_type type, struct pr_slice name)
{
    struct world *w = data;
    pr_assert(name.len > 0 && name.len <= 253 + sizeof "_dmarc");
    return &w->answers[type];
}

static void check_remove(struct pr_slice header)
{
    struct pr_buf copy = {0}, id = {0};
    pr_buf_add(&copy, header);
    if (copy.len > 0)
        copy.len = pr_authres_remove(copy.ptr, copy.len, PR_SLICE_LIT("mx.test"));
    pr_assert(copy.len <= header.len);
    struct pr_slice rest = pr_buf_slice(&copy), value;
    for (size_t n; (n = pr_mail_field_len(rest)) > 0; rest = pr_slice_from(rest, n)) {
        struct pr_slice name = pr_slice_trim(pr_slice_cut(pr_slice_head(rest, n), ':', &value));
        pr_buf_clear(&id);
        if (pr_slice_ieq_str(name, "Authentication-Results"))
            pr_assert(pr_authres_id(value, &id) == 0 && !pr_slice_ieq_str(pr_buf_slice(&id), "mx.test"));
    }
    pr_buf_fini(&copy);
    pr_buf_fini(&id);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct world w = {.host = PR_SLICE_LIT("mx.test")};
    struct pr_slice header = pr_slice_cut(pr_slice(data, size), '\x1e', &w.text);
    struct pr_buf field = {0}, id = {0};
    for (int t = 0; t < POLICY_TYPE_NR; t++)
        w.answers[t] = (struct policy_answer){.status = POLICY_ANSWERED, .n = 1, .texts = t == POLICY_TXT ? &w.text : &w.host, .addrs = &w.addr};
    struct mailauth_envelope e = {.has_client = true,
                                  .client = {.s6_addr = {[10] = 0xff, [11] = 0xff, 192, 0, 2, 1}},
                                  .sender = header,
                                  .helo = w.text};
    struct mailauth *m = pr_mailauth_new(&e);
    pr_mailauth_header(m, header);
    pr_mailauth_body(m, w.text);
    pr_assert(pr_mailauth_judge(m, ask, &w));
    pr_mailauth_field(pr_mailauth_results(m), PR_SLICE_LIT("mx.test"), &field);
    pr_assert(pr_mail_field_len(pr_buf_slice(&field)) == field.len);
    pr_assert(pr_authres_id(pr_slice_from(pr_buf_slice(&field), sizeof "Authentication-Results:" - 1), &id) == 0);
    pr_assert(pr_slice_eq_str(pr_buf_slice(&id), "mx.test"));
    const char *const sealers[] = {"test"};
    pr_assert(!pr_mailauth_vouched(pr_mailauth_results(m), sealers, 1) ||
              pr_mailauth_results(m)->arc.result == ARC_PASS);
    pr_mailauth_free(m);
    check_remove(header);
    pr_buf_fini(&field);
    pr_buf_fini(&id);
    return 0;
}
