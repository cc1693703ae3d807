/* fuzz_ingress_proxy.c - PROXY headers: bounded, the same verdict however the bytes come, and no verdict that more bytes
 * change. */
#include <stdint.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "ingress/protocol/proxy.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int parse(const uint8_t *data, size_t size, struct ing_proxy *p, size_t *used)
{
    char *copy = pr_memdup(data, size); /* a read behind the end is seen */
    int rc = ing_proxy_parse(pr_slice(copy, size), p, used);
    pr_free(copy);
    return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct ing_proxy whole, part;
    size_t used = 0, part_used = 0;
    int rc = parse(data, size, &whole, &used);
    int first = PR_EAGAIN;
    for (size_t n = 0; n <= size && first == PR_EAGAIN; n++)
        first = parse(data, n, &part, &part_used);
    if (first != rc || (rc == PR_EAGAIN && size >= ING_PROXY_MAX))
        abort();
    if (rc == 0 && (used != part_used || used > ING_PROXY_MAX || used > size || whole.has_client != part.has_client))
        abort();
    return 0;
}
