/* Any bytes as a letter: each link, fault and declared encoding is a part of it. */
#include "common/base/assert.h"
#include "deploy/cli/commands/campaign/letter_faults.h"
#include "deploy/cli/commands/campaign/letter_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void on_fault(void *data, struct pr_slice found, const char *problem)
{
    const struct pr_slice *letter = data;
    pr_assert(problem != NULL && found.ptr >= letter->ptr && found.ptr + found.len <= letter->ptr + letter->len);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice letter = pr_slice(data, size), charset = cli_letter_charset(letter);
    const struct cli_faults faults = {on_fault, &letter};
    json_t *columns = json_pack("{s:i}", "name", 0);
    if (charset.len > 0)
        on_fault(&letter, charset, "");
    (void)cli_letter_other_format(letter, size % 2 == 0);
    cli_faults_of_links(&faults, letter, size % 2 == 0);
    cli_faults_of_brackets(&faults, letter, true, columns);
    if (size % 16 == 0) /* compiling the patterns takes most of the time */
        cli_faults_of_tags(&faults, letter, true);
    json_decref(columns);
    return 0;
}
