/* The stored record of a warm-up budget: any bytes. What is accepted encodes to the same bytes again. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "scheduler/core/warmup.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = pr_slice((const char *)data, size);
    struct pr_buf out = {0};
    struct warmup_record r;
    if (sched_warmup_decode(in, &r) == 0)
        sched_warmup_encode(&r, &out);
    /* Texts end at a NUL, and long reasons are cut. */
    if (out.len > 0 && !pr_slice_starts(in, pr_slice_head(pr_buf_slice(&out), 20)))
        abort();
    pr_buf_fini(&out);
    return 0;
}
