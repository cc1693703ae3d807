/* Attributes of XFORWARD and XCLIENT: whatever is read is written so that it reads the same. */
#include "common/base/assert.h"
#include "common/mail/smtp/forward.h"

static void run(struct pr_slice in, unsigned allowed)
{
    struct pr_arena arena = {0};
    struct mail_forwarded a = {0}, b = {0};
    struct pr_buf out = {0};
    if (pr_mail_forward_parse(in, allowed, &arena, &a) == 0 && a.said != 0) {
        pr_assert((a.said & ~allowed) == 0);
        pr_mail_forward_write(&a, a.said, &out);
        int rc = pr_mail_forward_parse(pr_buf_slice(&out), allowed, &arena, &b);
        pr_assert(rc == 0 && a.said == b.said);
        for (unsigned i = 0; i < MAIL_FORWARD_NR; i++)
            pr_assert(pr_slice_eq(a.of[i], b.of[i]));
    }
    (void)pr_mail_forward_offered(in);
    pr_buf_fini(&out);
    pr_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = size == 0 ? pr_slice("", 0) : pr_slice(data, size);
    run(in, MAIL_XFORWARD);
    run(in, MAIL_XCLIENT);
    return 0;
}
