#include "scheduler/state/bypasses.h"

#include "common/base/alloc.h"

struct people {
    uint64_t hashes[BYPASSES_MANY];
    size_t n;
};

void sched_bypasses_fini(struct bypasses *b) { pr_map_fini_all(&b->tenants); }

bool sched_bypasses_add(struct bypasses *b, struct pr_slice tenant, struct pr_slice address, pr_mono now)
{
    if (now.ms >= b->until.ms) {
        sched_bypasses_fini(b);
        *b = (struct bypasses){.until = pr_mono_add(now, BYPASSES_PERIOD_MS)};
    }
    struct people *p = pr_map_get_str(&b->tenants, tenant);
    if (p == NULL) {
        p = pr_new(struct people);
        (void)pr_map_put_str(&b->tenants, tenant, p);
    }
    if (p->n == BYPASSES_MANY)
        return false;
    uint64_t hash = pr_hash(address, 0);
    for (size_t i = 0; i < p->n; i++)
        if (p->hashes[i] == hash)
            return false;
    p->hashes[p->n++] = hash;
    return p->n == BYPASSES_MANY;
}
