#include "scheduler/storage/raftlog/disk_writes.h"

#include <stdatomic.h>
#include <uv.h>

#include "scheduler/storage/raftlog/disk_format.h"

_Static_assert(DISK_WRITES_MAX == DISK_AT_ONCE + 1, "a slot for each writer, and one for term and vote");

unsigned pr_disk_writes_begin(struct disk_writes *w)
{
    for (unsigned slot = 0;; slot = (slot + 1) % DISK_WRITES_MAX) {
        uint64_t unused = 0;
        if (w == NULL || atomic_compare_exchange_strong(&w->began_ns[slot], &unused, uv_hrtime()))
            return slot;
    }
}

void pr_disk_writes_end(struct disk_writes *w, unsigned slot)
{
    if (w != NULL)
        w->began_ns[slot] = 0;
}

uint64_t pr_disk_writes_oldest_ms(const struct disk_writes *w)
{
    uint64_t now = uv_hrtime(), oldest = now;
    for (unsigned slot = 0; slot < DISK_WRITES_MAX; slot++) {
        uint64_t began = w->began_ns[slot];
        if (began != 0 && began < oldest)
            oldest = began;
    }
    return (now - oldest) / 1000000;
}
