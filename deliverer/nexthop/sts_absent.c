#include "deliverer/nexthop/sts_absent.h"

#include <stdatomic.h>

#include "common/base/alloc.h"
#include "common/base/map.h"
#include "common/sys/clock.h"

enum { SLOTS = 1 << 17 };

struct dlv_sts_absent {
    uint64_t seed;                 /* secret, so that nobody can choose a name that passes for another */
    _Atomic uint64_t slots[SLOTS]; /* the upper half of the name's hash, and the second in which the entry ends */
};

static uint32_t now_s(void) { return (uint32_t)(pr_clock_now().mono.ms / 1000); }

struct dlv_sts_absent *dlv_sts_absent_new(void)
{
    struct dlv_sts_absent *t = pr_new(struct dlv_sts_absent);
    t->seed = pr_random_seed();
    return t;
}

void dlv_sts_absent_put(struct dlv_sts_absent *t, struct pr_slice domain, uint32_t for_s)
{
    if (t == NULL)
        return;
    uint64_t hash = pr_hash(domain, t->seed);
    t->slots[hash % SLOTS] = hash >> 32 << 32 | (now_s() + for_s);
}

void dlv_sts_absent_forget(struct dlv_sts_absent *t, struct pr_slice domain)
{
    if (t != NULL)
        t->slots[pr_hash(domain, t->seed) % SLOTS] = 0;
}

bool dlv_sts_absent_has(const struct dlv_sts_absent *t, struct pr_slice domain, uint32_t grace_s)
{
    if (t == NULL)
        return false;
    uint64_t hash = pr_hash(domain, t->seed), slot = t->slots[hash % SLOTS];
    return slot >> 32 == hash >> 32 && now_s() < (uint32_t)slot + grace_s;
}
