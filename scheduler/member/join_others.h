/* join_others.h - private to join.c: its connections to the other schedulers, what they last said, and the founding
 * record that follows from that.
 *
 * Owns: the sockets. Thread: that of join. Errors: logged. */
#ifndef PR_SCHEDULER_MEMBER_JOIN_OTHERS_H
#define PR_SCHEDULER_MEMBER_JOIN_OTHERS_H

#include "common/net/bus/bus_roster.h"
#include "scheduler/member/join.h"

enum { JOIN_FRESH_MS = 3000 };

struct other {
    struct join *join;
    struct pr_arena arena;
    struct pr_conf_node node; /* in arena */
    struct pr_bus *bus;
    uint64_t revision; /* of its record */
    bool testified;    /* it knows us as a member, and has said what it has seen of us */
    /* From its last answer, if that was FORMING; otherwise incarnation is 0. */
    uint64_t incarnation, list_hash;
    pr_mono heard;
    uint32_t level;
    char zone[WIRE_ZONE_MAX + 1];
};

/* Set the members up to `on_message`, whose data is a struct other. */
struct others {
    struct join *join;
    const struct join_options *o;
    uv_loop_t *loop;
    pr_bus_recv_fn on_message;

    struct other *items[PR_SCHEDULERS_MAX];
    size_t n;
    unsigned roster_changes;
};

/* Connects to the listed nodes and those of the roster, except self, and drops the others. */
void sched_others_set(struct others *s, const struct pr_config *c, const char *self);
void sched_others_close(struct others *s);

/* Of the founders' names and the number of shards: only nodes that agree on it found a cluster. */
uint64_t sched_founders_hash(const struct pr_config *c, uint32_t n_shards);
/* Why these founders cannot found a cluster yet, and *ret_who because of whom; NULL: they can. */
const char *sched_founders_missing(const struct others *s, const struct pr_config *c, const char *self, pr_mono now,
                                   const char **ret_who);
/* The position of the name among the founders; SIZE_MAX: it is none of them. */
size_t sched_founders_index(const struct pr_config *c, const char *name);
/* The first record, in the arena. No founder is missing, and self is the first. */
struct wire_cluster sched_founders_record(const struct others *s, const struct pr_config *c,
                                          const struct wire_member *self, struct pr_arena *arena);

#endif
