/* shard_damage.h - what a shard does when its store cannot be read. A failed read never means that a row is gone.
 *
 * If another replica can take over, this one stops leading and the Raft host rebuilds it
 * (scheduler/storage/raft/raft_repair.c). Otherwise, as on a single node, the shard does without the messages that it
 * cannot read, and sends the others (shard_unread.h).
 *
 * Thread: the shard's, except where noted. */
#ifndef PR_SCHEDULER_SHARD_SHARD_DAMAGE_H
#define PR_SCHEDULER_SHARD_SHARD_DAMAGE_H

#include "scheduler/shard/shard.h"
#include "scheduler/storage/store/kv_rocks.h"

/* Opens store and state machine. In a cluster, an empty placeholder stands in for a database that is too damaged. */
PR_MUST_USE int sched_shard_open_state(struct shard *s, const char *dir, struct kv_rocks_settings *settings,
                                       struct pr_buf *reterr);

/* Any thread. A lost replica shows an empty or outdated state. */
bool sched_shard_is_damaged(const struct shard *s);
bool sched_shard_is_lost(const struct shard *s);

/* Call it after a failed read. True: another replica takes over, or this one does not lead anyway. */
bool sched_shard_leaves_it_to_others(struct shard *s);
/* A read has failed, and the shard cannot lead without its rows. */
void sched_shard_cannot_lead(struct shard *s, const char *text);
/* A read has failed, and the caller does without its rows. */
void sched_shard_read_failed(struct shard *s);
/* pr_qread_message into s->turn. Only PR_ENOTFOUND means that the message is gone. */
PR_MUST_USE int sched_shard_read_message(struct shard *s, uint64_t msg_id, struct qread_msg *ret);

#endif
