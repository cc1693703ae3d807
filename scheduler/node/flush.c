#include "scheduler/node/flush.h"

#include "common/base/alloc.h"
#include "scheduler/api/context.h"
#include "scheduler/shard/customers.h"
#include "scheduler/shard/shard_batch.h"

/* The bus comes last, because shards post to it. */
void sched_node_await_threads(void *node, struct pr_wait *wait)
{
    struct node *n = node;
    unsigned ticket = sched_replicas_enter(&n->replicas);
    REPLICAS_EACH (i, &n->replicas)
        pr_worker_await(sched_shard_worker(n->replicas.of[i]), wait);
    sched_replicas_leave(&n->replicas, ticket);
    pr_worker_await(sched_bus_server_worker(n->bus), wait);
}

static uint64_t flush_shard(struct replicas *all, uint32_t id, struct pr_wait *wait)
{
    struct shard *s = all->of[id];
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_HURRY;
    if (sched_replicas_post(all, id, item) != 0)
        sched_shard_post_free(item);
    pr_worker_await(sched_shard_worker(s), wait);
    uint64_t begun = sched_shard_entries_begun(s);
    while (sched_shard_leads(s) && sched_shard_entries_ended(s) < begun)
        if (!pr_wait_for(wait, "shard %u", id))
            break;
    return begun;
}

/* Follows a result: from the lanes to the log, and on to its readers. A lane's answer comes after its earlier frames.
 */
uint64_t sched_node_flush(void *node, struct pr_wait *wait)
{
    struct node *n = node;
    uint64_t entries = 0;
    if (wait->until.ms > wait->began.ms)
        sched_bus_server_await_lanes(n->bus, false, wait);
    unsigned ticket = sched_replicas_enter(&n->replicas);
    REPLICAS_EACH (i, &n->replicas)
        if (sched_replicas_leads(&n->replicas, i))
            entries += flush_shard(&n->replicas, i, wait);
    sched_replicas_leave(&n->replicas, ticket);
    if (sched_customers_are_fresh(n->customers)) /* it writes to shard 0 */
        sched_suppressor_await(n->suppressor, wait);
    return entries;
}
