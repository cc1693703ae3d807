/* standing.h - how a shard and its replicas are, as far as this node knows: from the cluster's record, and from its own
 * replica or the report of the shard's leader.
 *
 * Thread: a reader of the node's replicas. Errors: none. */
#ifndef PR_SCHEDULER_API_STANDING_H
#define PR_SCHEDULER_API_STANDING_H

#include "scheduler/api/context.h"

enum copy_state {
    COPY_UNKNOWN, /* there is no report of a leader */
    COPY_CURRENT,
    COPY_BEHIND,
    COPY_SILENT,
    COPY_ADDING, /* it has no vote yet */
    COPY_GOING,
    COPY_STATE_NR,
};
extern const char *const sched_copy_state_names[COPY_STATE_NR];

struct standing {
    enum wire_shard_life life;
    uint64_t leader;                 /* a member; 0: none */
    bool reported;                   /* otherwise `report` is zero, and `current` unknown */
    struct wire_shard_report report; /* of its leader */
    struct standing_copy {
        uint64_t member;
        enum copy_state state;
    } copies[WIRE_REPLICAS_MAX]; /* those of its place; the voters of shard 0, and in a record without places */
    size_t n;
    unsigned wanted, current; /* voters; one that is going counts as current while it is */
    bool moving;
};

void sched_standing_of(struct node *n, const struct wire_cluster *c, uint32_t shard, struct standing *ret);
static inline bool sched_standing_is_short(const struct standing *s) { return s->reported && s->current < s->wanted; }

/* For the node itself the facts are fresh. */
struct directory_node sched_standing_of_member(struct node *n, const struct wire_member *m);

bool sched_standing_is_silent(struct node *n, const struct wire_member *m);
/* The shards whose leaders still have to change after that revision of the record. */
struct pr_bits sched_standing_leaders_moving(struct node *n, uint64_t revision);

/* Sets the metrics of placement. c: NULL on a single machine, and while the node has no record. */
void sched_standing_metrics(struct node *n, const struct wire_cluster *c);

#endif
