/* shard_quarantine.h - quarantine for mail that makes the process fail, so that the shard can go on. It applies after the
 * process has ended IN_HAND_ENDS times while it handled the same message (common/sys/in_hand.h).
 *
 * Such a message is held, and a row in the gate's column family gives the reason. All replicas have that row. The
 * quarantine ends when an operator releases or deletes the message. A message that makes the process fail before it is
 * stored is refused. A command in the log that makes it fail is skipped; each replica decides that by itself. The
 * command's octets are saved in a file, and the message it concerns goes into quarantine. If only one replica skips a
 * command, for instance because its version has another fault, it logs that, and its state hash differs from the
 * others: replace that member. */
#ifndef PR_SCHEDULER_SHARD_SHARD_QUARANTINE_H
#define PR_SCHEDULER_SHARD_SHARD_QUARANTINE_H

#include "scheduler/shard/shard.h"

#define SHARD_DAMAGE_REASON "its content cannot be read: a file of the queue is damaged"

/* Call this before the log is applied. */
void sched_shard_aside_watch(struct shard *s);
/* Holds the message and records the reason. */
void sched_shard_quarantine(struct shard *s, uint64_t msg_id, uint32_t losses, const char *reason);
/* An action of the core; data is the shard. */
void sched_shard_quarantine_lost(void *data, const struct sched_row *row, uint32_t losses);

/* Call these before and after work on one message. False: the message must not be handled. */
PR_MUST_USE bool sched_shard_begin_message(struct shard *s, uint64_t msg_id);
PR_MUST_USE bool sched_shard_begin_enqueue(struct shard *s, const struct wire_token *token);
PR_MUST_USE bool sched_shard_begin_result(struct shard *s, uint64_t msg_id);
void sched_shard_end_work(struct shard *s);

/* Appends the reason; PR_ENOTFOUND: not in quarantine. Any thread. */
PR_MUST_USE int sched_quarantine_reason(struct stage *stage, uint64_t msg_id, struct pr_buf *out);
/* Number of messages in quarantine. Any thread. */
size_t sched_quarantine_count(struct stage *stage);
typedef void (*quarantine_fn)(void *data, uint64_t msg_id, struct pr_slice reason);
void sched_quarantine_each(struct stage *stage, quarantine_fn fn, void *data);

#endif
