/* steps.h - private to this folder. Thread: the remover's.
 *
 * A step does a bounded part of its work. 0: it is done. PR_EAGAIN, or any other error: call it again. */
#ifndef PR_SCHEDULER_REMOVAL_STEPS_H
#define PR_SCHEDULER_REMOVAL_STEPS_H

#include "scheduler/events/event_node.h"
#include "scheduler/stats/merger.h"
#include "scheduler/storage/queue/tombstone.h"

enum { REMOVAL_COMMIT_MS = 5000 };

/* One tenant, for one turn. */
struct removal {
    const struct event_node *node;
    const struct pr_config *config;
    const struct cluster_map *map; /* NULL: no cluster */
    struct shard *zero;
    struct pr_slice tenant;
    struct wire_tombstone tombstone;
    struct pr_arena arena;
    bool more; /* a step can go on at once */
};

/* What one leader remembers of one step. All zero at its start. */
struct removal_progress {
    bool done;
    uint64_t cursor;  /* in the tenant's messages */
    bool pass_again;  /* this pass over them cannot be the last */
    size_t notices;   /* messages that have been returned with a bounce message */
    uint64_t log_end; /* when the step began */
    pr_mono began;
    struct stats_removal stats;
};

PR_MUST_USE int sched_removal_shard_step(struct removal *r, uint32_t shard, struct removal_progress *p);
PR_MUST_USE int sched_removal_cluster_step(struct removal *r, struct removal_progress *p);
/* r has no tenant. */
PR_MUST_USE int sched_removal_note_former_names(struct removal *r);

/* Only in a shard that this node still leads. */
static inline int removal_put(struct removal *r, struct shard *s, struct pr_row row)
{
    const struct cmd c = pr_row_command(&row, &r->arena);
    return sched_events_write(s, &c, REMOVAL_COMMIT_MS);
}

static inline struct pr_row removal_done_row(struct removal *r, uint32_t shard)
{
    return (struct pr_row){ROW_STEP_DONE, pr_arena_format(&r->arena, "%.*s/%u", PR_SLICE_ARG(r->tenant), shard),
                           .mark = {r->tombstone.step_ms}};
}

#endif
