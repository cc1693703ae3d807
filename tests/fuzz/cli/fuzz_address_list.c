/* Any bytes as a list of addresses: records come in order, and a good one has an address whose one spelling is stable. */
#include "common/base/assert.h"
#include "common/mail/suppression.h"
#include "deploy/cli/commands/suppress/address_list.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cli_address_list l;
    cli_address_list_init(&l, pr_slice(data, size));
    for (size_t line = 0; cli_address_list_next(&l); line = l.line) {
        struct pr_buf once = {0}, twice = {0};
        pr_assert(l.line >= line && l.line > 0 && l.line <= size);
        if (l.fault != NULL)
            continue;
        pr_assert(pr_utf8_valid(l.of[CLI_COLUMN_ADDRESS]) && pr_slice_find(l.of[CLI_COLUMN_ADDRESS], '@') != SIZE_MAX);
        pr_mail_suppression_address(l.of[CLI_COLUMN_ADDRESS], &once);
        pr_mail_suppression_address(pr_buf_slice(&once), &twice);
        pr_assert(pr_slice_eq(pr_buf_slice(&once), pr_buf_slice(&twice)));
        pr_buf_fini(&once);
        pr_buf_fini(&twice);
    }
    cli_address_list_fini(&l);
    return 0;
}
