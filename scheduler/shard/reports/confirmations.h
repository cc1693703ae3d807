/* confirmations.h - asks the leaders of all shards to confirm that they honour the suppression list up to an index of
 * the log of shard 0. The question is a write of ROW_CONFIRMED, which a leader answers only when that is true
 * (shard_confirm.c). One write to each shard is under way at a time, so changes share them under load.
 * ROW_IN_FORCE is the same question about suspensions, overrides and silences (scheduler/api/in_force.h).
 *
 * Owns: its writes. Thread: one at a time. Errors: none. */
#ifndef PR_SCHEDULER_SHARD_CONFIRMATIONS_H
#define PR_SCHEDULER_SHARD_CONFIRMATIONS_H

#include "common/base/bits.h"
#include "scheduler/shard/writes.h"
#include "scheduler/state/published.h"

enum { CONFIRM_MS = 5000 };

struct confirmations;
/* wake: as in write_wish. */
struct confirmations *sched_confirmations_new(struct writes *writes, const struct shard *wake);
void sched_confirmations_free(struct confirmations *c); /* NULL is a no-op */

struct confirm_wish {
    uint64_t index;
    struct pr_bits shards;
    struct directory *directory; /* may be NULL */
};
/* Takes answers and sends questions; call it at least once a second. Returns the index that all have confirmed, except
 * shards that have not answered for CONFIRM_MS and have no leader. */
uint64_t sched_confirmations_poll(struct confirmations *c, const struct confirm_wish *wish);

#endif
