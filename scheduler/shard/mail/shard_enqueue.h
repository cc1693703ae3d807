/* shard_enqueue.h - mail from ingress nodes. */
#ifndef PR_SCHEDULER_SHARD_SHARD_ENQUEUE_H
#define PR_SCHEDULER_SHARD_SHARD_ENQUEUE_H

#include "scheduler/shard/shard_internal.h"

/* large: the payload if it is the content of one message or a part; else NULL. */
void sched_shard_on_enqueue(struct shard *s, const struct peer *from, const struct wire_enqueue *m,
                            struct pr_shared *large);
void sched_shard_on_part(struct shard *s, const struct peer *from, const struct wire_part *m, struct pr_shared *large);

/* Who waits for the answer to one item of an ENQUEUE. */
struct shard_asker {
    struct peer peer;
    struct wire_token token;
    uint64_t size_bytes; /* counts against its window */
};
/* The answer leaves at the end of the turn. */
void sched_shard_acknowledge(struct shard *s, const struct shard_asker *to, enum wire_ack_status status,
                             uint64_t msg_id);
/* The answer for a command that failed with this error. */
enum wire_ack_status sched_shard_ack_of_error(int error);

#endif
