/* shard_list.h - the suppression list of this node, which is in its replica of shard 0, as other threads see it.
 *
 * Thread: any. The functions enter and leave the replicas by themselves. */
#ifndef PR_SCHEDULER_SHARD_SHARD_LIST_H
#define PR_SCHEDULER_SHARD_SHARD_LIST_H

#include "scheduler/shard/replicas.h"
#include "scheduler/state/freshness.h"
#include "scheduler/storage/queue/suppress_news.h"
#include "scheduler/storage/queue/suppress_row.h"

struct list_facts {
    enum freshness_state state;
    pr_mono usable_at; /* when it last was; 0: never */
    uint64_t applied;  /* by the replica */
    uint64_t version;  /* as in suppress_news */
    struct suppress_counts counts;
};

/* As of the end of the replica's last turn. */
struct list_facts sched_list_facts(struct replicas *r);
void sched_list_news(struct replicas *r, struct suppress_news *ret);

/* On the shard's thread. True if mail would wait for the list here, so that another node should lead. */
bool sched_shard_misses_list(const struct shard *s);
/* Likewise. Mail without a class goes to somebody who has opted out; the node's shards count such people together. */
void sched_shard_list_bypassed(struct shard *s, struct pr_slice tenant, struct pr_slice address);

/* On the thread of shard 0. */
enum freshness_state sched_shard_list_freshness(const struct shard *s);

static inline bool sched_list_usable(const struct list_facts *f)
{
    return f->state == FRESHNESS_CURRENT || f->state == FRESHNESS_UNLED;
}

#endif
