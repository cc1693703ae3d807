/* position.h - how far a reader has come in the event logs of all shards, and the rows in which such positions last.
 *
 * A consumer's row is "position/NAME" in its home shard, until shard_position.h takes over. The feed of the suppression list has one in each shard, named
 * POSITION_OF_SUPPRESSION, which no consumer can be called. Thread: any. */
#ifndef PR_SCHEDULER_EVENTS_POSITION_H
#define PR_SCHEDULER_EVENTS_POSITION_H

#include "scheduler/storage/queue/rows.h"
#include "scheduler/events/say.h"

#define POSITION_OF_SUPPRESSION "/suppression"

struct event_position {
    uint32_t n;
    uint64_t next[WIRE_SHARDS_MAX]; /* the number of the first event that it has not had */
};

/* Where a shard could not be asked for a number, a position may have one of these in its place. A missing number is POSITION_OLDEST. */
#define POSITION_OLDEST UINT64_C(0)
#define POSITION_SINCE (UINT64_C(1) << 62) /* plus a wall time: the first event from then on */

struct shard_log {
    uint32_t shard;
    struct stage *stage;
    int64_t ahead_ms;
};
struct shard_log sched_shard_log(struct replicas *shards, uint32_t shard);
/* The number that it stands for. */
PR_MUST_USE int sched_position_resolve(struct shard_log log, uint64_t next, uint64_t *ret);
struct event_position sched_position_all(uint32_t n_shards, uint64_t next);
struct event_position sched_position_ago(uint32_t n_shards, uint64_t ago_ms);

void sched_position_encode(const struct event_position *p, struct pr_buf *out);
PR_MUST_USE int sched_position_decode(struct pr_slice in, struct event_position *ret);

uint32_t sched_position_home(const char *name, uint32_t n_shards);
/* The oldest events that are kept, or those that come next. Both leave 0, "from the oldest", for a shard without a replica here. */
PR_MUST_USE int sched_position_edge(struct replicas *shards, bool oldest, struct event_position *ret);
/* As this node's replica has it. PR_ENOTFOUND. */
PR_MUST_USE int sched_position_read(struct shard *home, const char *name, struct event_position *ret);
/* p NULL removes the row. Errors as in say.h. */
PR_MUST_USE int sched_position_commit(struct shard *home, const char *name, const struct event_position *p, uint64_t timeout_ms);
/* Adds commands that move each position in this store back to `end`, where it is beyond. */
PR_MUST_USE int sched_positions_limit(struct stage *s, const struct event_position *end, struct cmd_batch *batch);

/* For people and URLs: "17.1.204.9". */
void sched_position_format(const struct event_position *p, struct pr_buf *out);
/* It has from `least` to `most` numbers. */
PR_MUST_USE int sched_position_parse(struct pr_slice text, uint32_t least, uint32_t most, struct event_position *ret);

#endif
