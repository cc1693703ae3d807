/* Any bytes as JSON: the result or the error is the one that jansson gives. */
#include "common/base/assert.h"
#include "tests/support/json_oracle.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    pr_assert(reads_like_jansson(pr_slice(data, size), JSON_REJECT_DUPLICATES | JSON_DECODE_ANY));
    pr_assert(reads_like_jansson(pr_slice(data, size), JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK));
    return 0;
}
