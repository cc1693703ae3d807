/* led_shards.h - gives the core the logs of the shards that this node leads, and stores its rows in them.
 *
 * Owns: the writes under way. Thread: that of the webhooks, between enter and leave of the replicas. Errors: none; a
 * shard reports its own troubles, and what has failed is tried again. */
#ifndef PR_SCHEDULER_EVENTS_WEBHOOKS_LED_SHARDS_H
#define PR_SCHEDULER_EVENTS_WEBHOOKS_LED_SHARDS_H

#include "scheduler/events/event_node.h"
#include "scheduler/events/webhooks/fanout.h"

struct pr_replies;

struct led_shard {
    uint64_t term; /* 0: the core does not lead it */
    bool more;     /* it has new events that are not read yet */
    uint64_t horizon;
    pr_mono next_horizon, next_write;
    struct pr_buf rows; /* of the round that is being stored */
    struct admin_request **writes;
    size_t n_writes, cap_writes;
};

struct led_shards {
    const struct event_node *node;
    struct fanout *core;
    const struct pr_config *config;
    const struct pr_replies *rules;
    struct led_shard of[WIRE_SHARDS_MAX];
};

/* Call it first in each turn: the others rely on the replicas that it has found. */
void sched_led_shards_check(struct led_shards *l);
void sched_led_shards_resign(struct led_shards *l);
/* look: also for new shards and new events. True: there is more to do at once. */
bool sched_led_shards_work(struct led_shards *l, bool look);

/* For fanout_ops. */
void sched_led_shards_read(const struct led_shards *l, struct fanout_scan *scan);
uint64_t sched_led_shards_number_at(const struct led_shards *l, uint32_t shard, pr_wall time);

/* For retention, on any thread: the first event that webhooks still need; UINT64_MAX if there are no webhooks. */
uint64_t sched_webhooks_needed(const struct event_node *n, uint32_t shard);

#endif
