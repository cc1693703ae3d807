#include "common/base/tick/tick.h"

uint64_t pr_tick_in(uint64_t now_ms, uint64_t period_ms)
{
    if (period_ms == 0 || period_ms > PR_TICK_SECOND_MS)
        return period_ms;
    uint64_t per_second = PR_TICK_SECOND_MS / period_ms, into = now_ms % PR_TICK_SECOND_MS;
    uint64_t earliest = into + period_ms / 10 + 1;
    uint64_t number = (earliest * per_second + PR_TICK_SECOND_MS - 1) / PR_TICK_SECOND_MS;
    return number * PR_TICK_SECOND_MS / per_second - into;
}
