/* shard_damage.h - what a shard does when its store cannot be read. A failed read never means that a row is gone.
 *
 * If another replica can take over, this one stops leading and the Raft host rebuilds it (scheduler/storage/raft/raft_repair.c).
 * Otherwise, as on a single node, the shard does without the messages that it cannot read, and sends the others:
 *   - one whose content is unreadable is held, with a quarantine record, until the store is sound again;
 *   - one whose records are unreadable cannot even be held, so it is left out of the schedule in memory.
 *
 * Thread: the shard's, except where noted. */
#ifndef PR_SCHEDULER_SHARD_SHARD_DAMAGE_H
#define PR_SCHEDULER_SHARD_SHARD_DAMAGE_H

#include "scheduler/storage/store/kv_rocks.h"
#include "scheduler/shard/shard.h"

/* Opens store and state machine. In a cluster, an empty placeholder stands in for a database that is too damaged. */
PR_MUST_USE int sched_shard_open_state(struct shard *s, const char *dir, struct kv_rocks_settings *settings,
                                       struct pr_buf *reterr);
void sched_shard_damage_free(struct shard *s);
/* At the end of a turn, after the jobs. */
void sched_shard_damage_turn(struct shard *s);
void sched_shard_damage_second(struct shard *s);

/* Any thread. A lost replica shows an empty or outdated state. */
bool sched_shard_is_damaged(const struct shard *s);
bool sched_shard_is_lost(const struct shard *s);

/* A read has failed, and the shard cannot lead without its rows. */
void sched_shard_cannot_lead(struct shard *s, const char *text);
/* A read has failed, and the caller does without its rows. */
void sched_shard_read_failed(struct shard *s);
/* pr_qread_message into s->turn. Only PR_ENOTFOUND means that the message is gone. */
PR_MUST_USE int sched_shard_read_message(struct shard *s, uint64_t msg_id, struct qread_msg *ret);

/* False: the records of the message cannot be read, so no ISSUE may be proposed. The core is told later. */
PR_MUST_USE bool sched_shard_can_issue(struct shard *s, const struct sched_issue *issue);
/* The job could not be built, and was not sent. */
void sched_shard_job_unread(struct shard *s, const struct sched_issue *issue, int error);
/* A chunk that a deliverer wants could not be read. True: tell the deliverer to give up; false: it will ask again. */
PR_MUST_USE bool sched_shard_chunk_unread(struct shard *s, const struct wire_body_get *m, int error);

/* Is this the reason in the quarantine record of a damaged message? */
bool sched_is_damage_reason(struct pr_slice reason);

#endif
