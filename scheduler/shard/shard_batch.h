/* shard_batch.h - proposes commands to the log, and tells those who wait for them what became of them. */
#ifndef PR_SCHEDULER_SHARD_SHARD_BATCH_H
#define PR_SCHEDULER_SHARD_SHARD_BATCH_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/rows.h"

/* What to do about a command. `data` belongs to the file that has proposed it. Any function may be NULL. */
struct waiter_ops {
    size_t size;          /* of the data; at most WAITER_DATA_MAX */
    bool patient;         /* the command may wait a moment for others to share the write */
    unsigned patience_ms; /* if so, for how long; 0: as results do */
    /* The command is committed, and this is the answer of the state machine, which may be a refusal. */
    void (*applied)(struct shard *s, void *data, const struct fsm_effect *answer);
    /* Each other effect of the command, in the order of the state machine: before or after the answer. */
    void (*caused)(struct shard *s, void *data, const struct fsm_effect *effect);
    /* Instead of `applied`: it will never be applied. Or, with PR_EUNKNOWN, there is no answer and its fate is unknown.
     */
    void (*failed)(struct shard *s, void *data, int error);
    /* Last, in either case. error: 0 if it was applied. */
    void (*ended)(struct shard *s, void *data, int error);
};
enum { WAITER_DATA_MAX = 160 };

/* Adds a command to the next entry, with a copy of the data. ops NULL: nobody waits. PR_ETOOBIG: it fits no entry, and
 * none of the operations is called. */
PR_MUST_USE int sched_shard_propose(struct shard *s, const struct cmd *c, const struct waiter_ops *ops,
                                    const void *data);
/* The same for a row. */
PR_MUST_USE int sched_shard_put(struct shard *s, const struct pr_row *row, const struct waiter_ops *ops,
                                const void *data);
/* While this is on, commands go into the same entry as the one before. */
void sched_shard_batch_join(struct shard *s, bool on);
/* The command that was proposed last ends with these octets. Takes a reference of its own; NULL is a no-op. */
void sched_shard_batch_twin(struct shard *s, struct pr_shared *body);
/* An id for a new message or body. */
uint64_t sched_shard_next_id(struct shard *s, pr_wall now);
/* The size of the commands that have not gone to the log yet. */
size_t sched_shard_batch_bytes(const struct shard *s);

/* For a new leader. on_effect gets every effect that is not an answer. */
void sched_shard_batch_lead(struct shard *s, void (*on_effect)(struct shard *s, const struct fsm_effect *f));
/* A callback of the Raft host, before it applies the entry. */
void sched_shard_batch_offer(void *entry, struct pr_slice bytes);
void sched_shard_batch_flush(struct shard *s);
void sched_shard_batch_drop_all(struct shard *s, int status);

/* Counts of log entries, for any thread. One ends when it is applied or has failed. */
uint64_t sched_shard_entries_begun(const struct shard *s);
uint64_t sched_shard_entries_ended(const struct shard *s);

#endif
