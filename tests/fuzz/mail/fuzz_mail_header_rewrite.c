/* Any bytes as a header: when each address stands for itself, nothing changes; and each is a mailbox of the input. Without Bcc it has
 * none, and what is left is as it was. Addresses without a domain get one, once. */
#include <stdint.h>

#include "common/base/assert.h"
#include "common/mail/address.h"
#include "common/mail/mime/header_rewrite.h"

static void same(void *data, struct pr_slice address, struct pr_buf *out)
{
    const struct pr_slice *in = data;
    struct mail_address a;
    struct pr_slice rest;
    pr_assert(address.ptr >= in->ptr && address.ptr + address.len <= in->ptr + in->len);
    pr_assert(pr_mail_address_parse(address, MAIL_ADDRESS_BARE | MAIL_ADDRESS_ALLOW_UTF8, &a, &rest) == 0);
    pr_buf_add(out, address);
}

/* What gets a domain has one then; nothing is taken away, and what is no address field stays. */
static void check_origin(struct pr_slice in)
{
    struct pr_buf out = {0}, again = {0};
    int rc = pr_mail_header_add_origin(in, PR_SLICE_LIT("o.test"), 70, &out);
    pr_assert(rc == 0 || out.len == 0);
    if (rc == 0) {
        pr_assert(out.len > in.len && out.len <= in.len + 70 && (out.len - in.len) % 7 == 0);
        pr_assert(pr_mail_header_add_origin(pr_buf_slice(&out), PR_SLICE_LIT("o.test"), 70, &again) == PR_ENOTFOUND);
    }
    pr_buf_fini(&out);
    pr_buf_fini(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = size == 0 ? pr_slice("", 0) : pr_slice(data, size);
    struct pr_buf out = {0};
    pr_mail_header_rewrite(in, same, &in, &out);
    pr_assert(pr_slice_eq(pr_buf_slice(&out), in));
    if (out.len > 0) {
        size_t n = pr_mail_header_drop_bcc(out.ptr, out.len);
        pr_assert(n <= out.len && pr_mail_header_drop_bcc(out.ptr, n) == n);
        pr_assert(n < in.len || memcmp(out.ptr, in.ptr, n) == 0);
    }
    pr_buf_fini(&out);
    check_origin(in);
    return 0;
}
