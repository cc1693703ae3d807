/* All that postrider-local parses as root: an order, a line of a .forward file, a text with macros. */
#include "common/base/assert.h"
#include "common/conf/delivery/local.h"
#include "common/mail/rewrite/alias_list.h"
#include "deliverer/agent/order.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct pr_slice in = pr_slice(data, size);
    const struct pr_macros macros = {.of = {[PR_MACRO_USER] = PR_SLICE_LIT("$user")}};
    struct agent_order order;
    struct pr_buf out = {0};
    if (dlv_order_decode(in, &order) == 0) {
        dlv_order_encode(order, &out);
        pr_assert(pr_slice_eq(in, pr_buf_slice(&out)));
        pr_assert(pr_slice_find(order.d.sender, '\n') == SIZE_MAX);
    }
    size_t left = size;
    for (struct pr_slice rest = in, member; (member = pr_mail_alias_next(&rest)).len > 0; left = rest.len) {
        pr_buf_clear(&out);
        pr_mail_alias_target(member, &out);
        pr_assert(rest.len < left && out.len <= member.len);
    }
    pr_buf_clear(&out);
    (void)pr_macros_expand(&macros, in, &out);
    pr_assert(out.len <= size);
    pr_buf_fini(&out);
    return 0;
}
