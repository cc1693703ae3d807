#include "scheduler/storage/queue/event.h"

#include "common/base/alloc.h"

uint64_t pr_events_between(const struct event_head *h, uint64_t from, uint64_t to)
{
    from = PR_MAX(from, UINT64_C(1));
    uint64_t n = to - PR_MIN(from, to);
    for (const struct event_jump *j = h->jumps; j < h->jumps + h->n_jumps; j++) {
        uint64_t low = PR_MAX(from, j->from), high = PR_MIN(to, j->to);
        n -= high - PR_MIN(low, high);
    }
    return n;
}

uint64_t pr_events_from(const struct event_head *h, uint64_t from)
{
    for (const struct event_jump *j = h->jumps; j < h->jumps + h->n_jumps; j++)
        if (from >= j->from && from < j->to)
            from = j->to;
    return from;
}

uint64_t pr_events_until(const struct event_head *h, uint64_t until)
{
    for (uint32_t i = h->n_jumps; i-- > 0;)
        if (until > h->jumps[i].from && until <= h->jumps[i].to)
            until = h->jumps[i].from;
    return until;
}
