/* pick.h - which shard takes a new message: the less loaded of two chosen at random. Pure.
 *
 * Load is the length of its queue, and what this process has on the way to it. The first is up to a second old, so where much is on the way
 * it counts only if it is far apart. The random choice keeps all ingress nodes from choosing the same seemingly empty shard at once. */
#ifndef PR_INGRESS_CORE_PICK_H
#define PR_INGRESS_CORE_PICK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/rng.h"

/* Admission levels of the bus (wire_shard_state). */
enum { ING_ADMISSION_REFUSE = 3, ING_ADMISSION_DISK_FULL = 4 };

struct ing_shard_view {
    bool leader;          /* the shard has a leader that can be reached */
    unsigned admission;   /* 0 accept ... 4 disk full */
    uint64_t queued;      /* messages in the shard's queue */
    uint64_t window_left; /* octets that may be sent now */
    uint64_t waiting;     /* octets from this process that wait to be sent or acknowledged */
    bool stalled;         /* it has not answered for long and may be about to lose its leader */
};

/* Returns an index into v, or SIZE_MAX: no shard takes mail. Takes a shard that is stalled or has no window only when
 * all are so. */
size_t ing_pick_shard(const struct ing_shard_view *v, size_t n, uint64_t bytes, struct pr_rng *rng);

enum ing_intake { ING_INTAKE_OPEN, ING_INTAKE_NO_LEADER, ING_INTAKE_REFUSED, ING_INTAKE_DISK_FULL };
/* What would happen to a new message. */
enum ing_intake ing_intake(const struct ing_shard_view *v, size_t n);

#endif
