/* shard_position.h - a consumer's position in a cluster where no node need have all shards.
 *
 * Each shard stores the consumer's place in its own log, in the row "position/NAME/own". Where it begins, and where an
 * operator has moved it, are orders in shard 0, which every node has: "position/NAME/start" and "position/NAME/move".
 * A shard follows each order once, whenever it next has a leader.
 *
 * Thread: any. Errors: PR_EIO, PR_ECORRUPT from the store. */
#ifndef PR_SCHEDULER_EVENTS_SHARD_POSITION_H
#define PR_SCHEDULER_EVENTS_SHARD_POSITION_H

#include "scheduler/events/position.h"

enum { ORDER_NONE, ORDER_START }; /* the serial numbers of moves are higher, and grow */

struct consumer_order {
    uint64_t serial;
    struct event_position to;
};

/* The latest one. After an error it is ORDER_NONE. */
PR_MUST_USE int sched_order_read(struct stage *shard_0, const char *name, struct consumer_order *ret);
/* The command that stores it in shard 0. It borrows from the arena. */
struct cmd sched_order_command(const char *name, const struct consumer_order *order, struct pr_arena *arena);

struct shard_position {
    uint64_t next;
    uint64_t serial; /* of the last order that it has followed */
    uint64_t missed;
    bool stored; /* false: it follows from an order, and the row does not say so yet */
};

/* PR_ENOTFOUND: the consumer has not begun. */
PR_MUST_USE int sched_shard_position_read(struct shard_log log, const char *name, const struct consumer_order *order,
                                          struct shard_position *ret);
struct cmd sched_shard_position_command(const char *name, const struct shard_position *p, struct pr_arena *arena);

#endif
