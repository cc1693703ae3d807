/* shard_elsewhere.h - mail that belongs in another shard: this one is closed, or does not own the message's idempotency
 * key (common/wire/key_owners.h). For the leader. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ELSEWHERE_H
#define PR_SCHEDULER_SHARD_SHARD_ELSEWHERE_H

#include "scheduler/shard/mail/shard_acks.h"

bool sched_shard_takes(const struct shard *s, const struct wire_enqueue_item *it);
bool sched_shard_takes_part(const struct shard *s, const struct wire_part *part);
/* If the token comes from a key, no other shard takes it. */
bool sched_shard_owns_key(const struct shard *s, const struct wire_token *token);
/* The answer for an item that it does not take, unless its token was stored earlier. */
enum wire_ack_status sched_shard_why_not(const struct shard *s, const struct wire_enqueue_item *it);
/* By what has been applied so far. *ret_msg_id is set if the token is known. */
enum wire_ack_status sched_shard_answer_for_token(struct shard *s, const struct wire_enqueue_item *it,
                                                  enum wire_ack_status if_unknown, uint64_t *ret_msg_id);
/* Likewise for an item that asks about several. */
void sched_shard_answer_for_tokens(struct shard *s, const struct peer *from, const struct wire_enqueue_item *it);
/* Looks the token up, and answers. */
void sched_shard_turn_away(struct shard *s, const struct shard_asker *asker, const struct wire_enqueue_item *it);

#endif
