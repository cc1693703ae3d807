/* Sending hours as an operator writes them. What is understood can be written and read again, and opens within a day.
 */
#include "common/base/assert.h"
#include "scheduler/core/hours/hours.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int32_t offset_s(void *zone, uint64_t at_ms)
{
    (void)at_ms;
    return *(const int32_t *)zone;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int32_t zone = ((int32_t)(size % 105) - 48) * 15 * 60;
    struct sched_hours h = {.zone = &zone, .offset_s = offset_s}, again;
    struct pr_buf text = {0};
    if (sched_hours_parse(pr_slice((const char *)data, size), &h) != NULL)
        return 0;
    sched_hours_write(&h, &text);
    pr_assert(sched_hours_parse(pr_buf_slice(&text), &again) == NULL && again.from == h.from && again.to == h.to);
    uint64_t opening_ms = sched_hours_after(&h, 0, 0);
    pr_assert(opening_ms < (uint64_t)HOURS_DAY_MINUTES * HOURS_MINUTE_MS && sched_hours_are_open(&h, opening_ms));
    pr_buf_fini(&text);
    return 0;
}
