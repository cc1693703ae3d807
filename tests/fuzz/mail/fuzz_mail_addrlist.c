/* Address lists: every step moves on, and nothing is made up. */
#include <stddef.h>
#include <stdint.h>

#include "common/base/assert.h"
#include "common/mail/mime/addrlist.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = pr_slice(data, size);
    struct pr_buf address = {NULL, 0, 0}, name = {NULL, 0, 0};
    size_t left = in.len, total = 0;
    int rc;
    while ((rc = pr_mail_addrlist_next(&in, &address, &name)) == PR_OK) {
        pr_assert(in.len < left);
        left = in.len;
        total += address.len + name.len;
    }
    pr_assert(rc == PR_ENOTFOUND || rc == PR_EPARSE);
    pr_assert(total <= 2 * size);
    pr_buf_fini(&address);
    pr_buf_fini(&name);
    return 0;
}
