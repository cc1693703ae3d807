/* Any bytes as a list of addresses: records come in order, and a good one has an address whose one spelling is stable.
 * Each line of CSV is a row or is counted as another kind. */
#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/mail/suppression.h"
#include "deploy/cli/lists/entry.h"
#include "tests/support/wrap.h"

/* Its messages would fill the fuzzer's log. */
WRAP(int, cli_fail, int code, const char *fmt, ...)
{
    (void)fmt;
    return code;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct cli_list list;
    struct cli_entry l = {0};
    const struct cli c = {.values[CLI_ENCODING] = size % 5 == 0 ? "windows-1250" : NULL};
    size_t counted = 0, lines = 0;
    int code = cli_list_init(&list, &c, "bounces", CLI_LIST_TO_SUPPRESS, pr_slice(data, size));
    for (size_t line = 0; code == CLI_OK && cli_entry_next(&l, &list); line = list.rows.line, counted++) {
        struct pr_buf once = {0}, twice = {0};
        pr_assert(list.rows.line >= line && list.rows.line > 0 && list.rows.line <= size);
        if (l.fault != NULL)
            continue;
        pr_assert(pr_utf8_valid(l.of[CLI_COLUMN_ADDRESS]) && pr_slice_find(l.of[CLI_COLUMN_ADDRESS], '@') != SIZE_MAX);
        pr_mail_suppression_address(l.of[CLI_COLUMN_ADDRESS], &once);
        pr_mail_suppression_address(pr_buf_slice(&once), &twice);
        pr_assert(pr_slice_eq(pr_buf_slice(&once), pr_buf_slice(&twice)));
        pr_buf_fini(&once);
        pr_buf_fini(&twice);
    }
    for (struct pr_slice text = list.rows.text, line; pr_text_line(&text, &line);)
        lines++;
    for (unsigned i = 0; i < CLI_LINE_NR; i++)
        counted += list.rows.other_lines[i];
    pr_assert(code != CLI_OK || list.rows.layout.form != CLI_LIST_CSV || counted == lines);
    pr_buf_fini(&l.reason);
    cli_list_fini(&list);
    return 0;
}
