/* quota_bounds.h - upper bounds of the tickets that one shard may have, which the keeper stores before it lends them.
 *
 * The table has a fixed size, whatever mail is sent: quotas whose names hash to one place share the higher bound.
 * Bounds rise in steps and fall only after minutes, so steady mail writes nothing.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_SCHEDULER_CORE_QUOTA_BOUNDS_H
#define PR_SCHEDULER_CORE_QUOTA_BOUNDS_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/slice.h"

enum { QUOTA_PLACES = 512 };

/* All zero: nothing is stored. */
struct quota_bounds {
    uint8_t stored[QUOTA_PLACES];  /* the store has at least this, whatever becomes of the open write */
    uint8_t writing[QUOTA_PLACES]; /* the open write */
    uint8_t needed[QUOTA_PLACES];  /* the next write */
    uint8_t peak[QUOTA_PLACES];    /* since they were last lowered */
    bool known, changed, busy;
};

/* A row of another format is ignored. */
void sched_bounds_load(struct quota_bounds *b, struct pr_slice row);
/* UINT32_MAX: nothing is stored, so it may be any number. */
uint64_t sched_bounds_get(const struct quota_bounds *b, uint64_t hash);
/* True: they are stored, and all are 0. */
bool sched_bounds_none(const struct quota_bounds *b);
/* The shard has, or is about to get, n tickets. True: the stored bound covers that. */
bool sched_bounds_cover(struct quota_bounds *b, uint64_t hash, uint64_t n);
/* Lowers them to what was covered since the last call. Cover again what the shard has now. */
void sched_bounds_lower(struct quota_bounds *b);
/* True: store *ret, then call sched_bounds_written. */
bool sched_bounds_write(struct quota_bounds *b, struct pr_slice *ret);
void sched_bounds_written(struct quota_bounds *b, bool ok);

#endif
