/* led_logs.h - keeps a consumer's place in the logs of the shards that this node leads in step with their rows
 * (shard_position.h). Private to consumer.c.
 *
 * Thread: the consumer's, between enter and leave of the replicas. */
#ifndef PR_SCHEDULER_EVENTS_LED_LOGS_H
#define PR_SCHEDULER_EVENTS_LED_LOGS_H

#include "scheduler/events/shard_position.h"

struct led_logs {
    struct replicas *shards;
    const char *name;
    uint64_t timeout_ms; /* of a commit */
    struct led_log {
        struct shard_position row;
        uint64_t tried; /* a commit that timed out may have worked */
    } of[WIRE_SHARDS_MAX];
};

/* Sets *at to 0 for the shards that are not read here. It goes on from the row of a shard that is new here, or that an
 * order or another leader has moved. An error is that of one shard, which is left out. */
PR_MUST_USE int sched_led_logs_follow(struct led_logs *l, const struct consumer_order *order,
                                      struct event_position *at);
/* A failed commit costs only repeats, and the next one makes up for it. *missed is set to 0 once a row has it. */
void sched_led_logs_commit(struct led_logs *l, const struct event_position *at, uint64_t *missed);

#endif
