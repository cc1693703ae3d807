#include "scheduler/events/indexer.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/storage/event_index/event_index.h"

enum { PAUSE_MS = 250, RETRY_MS = 60000 };

struct indexer {
    struct event_node node;
    struct follower follower;
    pr_mono retry[WIRE_SHARDS_MAX];
};

static bool extend(struct indexer *x, uint32_t shard)
{
    pr_mono now = pr_clock_now().mono;
    bool more = false;
    if (x->follower.stopping || now.ms < x->retry[shard].ms)
        return false;
    int err = pr_event_index_extend(sched_shard_event_index(x->node.shards->of[shard]), &more);
    if (err != 0) {
        x->retry[shard] = pr_mono_add(now, RETRY_MS);
        pr_warn(x->node.log, "event_index_failed", PR_U("shard", shard), PR_S("error", strerrordesc_np(err)),
                PR_S("hint", "searches are complete but slower; check the volume of data_dir"));
    }
    return more;
}

static uint64_t extend_all(void *data)
{
    struct indexer *x = data;
    bool more = false;
    REPLICAS_EACH (i, x->node.shards)
        more = extend(x, i) || more;
    return more ? 0 : PAUSE_MS;
}

static bool has_work(struct replicas *shards)
{
    struct event_head head;
    REPLICAS_EACH (i, shards)
        if (pr_events_head(sched_shard_stage(shards->of[i]), &head) == 0 && head.next >= INDEX_RUN)
            return true;
    return false;
}

void sched_indexer_tend(struct indexer **x, struct event_node node)
{
    static const struct follower_ops ops = {.thread_name = "event-index", .read = extend_all};
    if (*x == NULL && node.shards->homes > 0 && has_work(node.shards)) {
        *x = pr_new(struct indexer);
        (*x)->node = node;
        sched_follower_init(&(*x)->follower, &ops, *x, node.shards);
    }
    if (*x != NULL)
        (void)sched_follower_tend(&(*x)->follower, NULL, true);
}

void sched_indexer_stop(struct indexer *x)
{
    if (x == NULL)
        return;
    sched_follower_fini(&x->follower);
    pr_free(x);
}
