/* shard_acks.h - answers to the ingress nodes, one message per lane and turn. */
#ifndef PR_SCHEDULER_SHARD_MAIL_SHARD_ACKS_H
#define PR_SCHEDULER_SHARD_MAIL_SHARD_ACKS_H

#include "scheduler/shard/shard_internal.h"

/* Who waits for the answer to one item of an ENQUEUE. */
struct shard_asker {
    struct peer peer;
    struct wire_token token;
    uint64_t size_bytes; /* counts against its window */
    bool repeats;        /* its token was known */
};
/* The answer leaves at the end of the turn. */
void sched_shard_acknowledge(struct shard *s, const struct shard_asker *to, enum wire_ack_status status,
                             uint64_t msg_id);
/* For an answer that borrows memory. */
void sched_shard_acknowledge_now(struct shard *s, const struct peer *to, struct wire_enqueue_ack_item *ack);
/* The answer for a command that failed with this error. */
enum wire_ack_status sched_shard_ack_of_error(int error);

#endif
