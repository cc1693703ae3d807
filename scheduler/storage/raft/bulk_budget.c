/* bulk_budget.c - limits how many checkpoints are transferred at once, and how fast; shared by the threads of a process. */
#include <pthread.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raft/raft_bulk_internal.h"

#define MB (1024ULL * 1024)

struct bulk_budget {
    pthread_mutex_t lock;
    struct bulk_limits limits;
    struct bulk_lane {
        uint32_t open;
        double credit;    /* bytes that may be sent now; a negative value is a debt */
        uint64_t last_ms; /* time of the last refill */
    } lanes[BULK_LANE_NR];
};

void pr_bulk_limits_default(struct bulk_limits *l)
{
    *l = (struct bulk_limits){.fetches = 2, .serves = 2, .bytes_per_s = 64 * MB, .disk_reserve = 512 * MB};
}

struct bulk_budget *pr_bulk_budget_new(const struct bulk_limits *limits)
{
    struct bulk_budget *b = pr_new(struct bulk_budget);
    pthread_mutex_init(&b->lock, NULL);
    b->limits = *limits;
    return b;
}

void pr_bulk_budget_free(struct bulk_budget *b)
{
    if (b == NULL)
        return;
    pthread_mutex_destroy(&b->lock);
    pr_free(b);
}

bool pr_bulk_budget_enter(struct bulk_budget *b, enum bulk_lane_kind kind)
{
    pthread_mutex_lock(&b->lock);
    struct bulk_lane *l = &b->lanes[kind];
    bool ok = l->open < (kind == BULK_SERVE ? b->limits.serves : b->limits.fetches);
    l->open += ok;
    pthread_mutex_unlock(&b->lock);
    return ok;
}

void pr_bulk_budget_leave(struct bulk_budget *b, enum bulk_lane_kind kind)
{
    pthread_mutex_lock(&b->lock);
    pr_assert(b->lanes[kind].open > 0);
    b->lanes[kind].open--;
    pthread_mutex_unlock(&b->lock);
}

uint64_t pr_bulk_budget_take(struct bulk_budget *b, enum bulk_lane_kind kind, uint64_t bytes, uint64_t now_ms)
{
    enum { BURST_MS = 100 };
    pthread_mutex_lock(&b->lock);
    struct bulk_lane *l = &b->lanes[kind];
    double rate = (double)b->limits.bytes_per_s / 1000;
    if (now_ms > l->last_ms) {
        l->credit += (double)(now_ms - l->last_ms) * rate;
        l->last_ms = now_ms;
    }
    l->credit = PR_MIN(l->credit, rate * (double)BURST_MS);
    uint64_t wait = 0;
    if (l->credit > 0)
        l->credit -= (double)bytes;
    else
        wait = 1 + (uint64_t)(-l->credit / rate);
    pthread_mutex_unlock(&b->lock);
    return wait;
}

uint64_t pr_bulk_budget_reserve(const struct bulk_budget *b) { return b->limits.disk_reserve; }
