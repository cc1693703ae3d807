#include "scheduler/gate/monthly.h"

#include "common/base/alloc.h"

enum { AHEAD_PART = 64, WAIT_MS = 1000 };

static void settle(struct monthly_account *a, pr_mono now, uint64_t back)
{
    uint64_t period = now.ms / MONTHLY_SETTLE_MS;
    if (period != a->period) {
        a->granted_before = period == a->period + 1 ? a->granted : 0;
        a->granted = 0;
        a->period = period;
    }
    a->used -= PR_MIN(a->used, back);
    a->used = PR_MIN(a->used, a->stored + a->granted + a->granted_before);
    a->used = PR_MAX(a->used, a->stored);
}

struct tally_answer sched_monthly_take(struct monthly_account *a, pr_mono now, const struct tally_item *item)
{
    settle(a, now, item->back);
    uint64_t room = item->limit.burst - PR_MIN(item->limit.burst, a->used), n = PR_MIN(item->all, room);
    if (item->first > room)
        return (struct tally_answer){0, WAIT_MS, a->used};
    n += PR_MIN(item->ahead, (room - n) / AHEAD_PART);
    a->used += n;
    a->granted += n;
    return (struct tally_answer){n, 0, a->used};
}
