#include "scheduler/events/indexer.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/thread.h"
#include "scheduler/storage/event_index/event_index.h"

enum { PAUSE_MS = 250, RETRY_MS = 60000 };

struct indexer {
    struct event_node node;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    atomic_bool stopping;
    pr_mono retry[WIRE_SHARDS_MAX];
};

static bool extend(struct indexer *x, uint32_t shard)
{
    pr_mono now = pr_clock_now().mono;
    bool more = false;
    if (x->stopping || now.ms < x->retry[shard].ms)
        return false;
    int err = pr_event_index_extend(sched_shard_event_index(x->node.shards->of[shard]), &more);
    if (err != 0) {
        x->retry[shard] = pr_mono_add(now, RETRY_MS);
        pr_warn(x->node.log, "event_index_failed", PR_U("shard", shard), PR_S("error", strerrordesc_np(err)),
                PR_S("hint", "searches are complete but slower; check the volume of data_dir"));
    }
    return more;
}

static void *run(void *data)
{
    struct indexer *x = data;
    while (!x->stopping) {
        bool more = false;
        unsigned ticket = sched_replicas_enter(x->node.shards);
        REPLICAS_EACH (i, x->node.shards)
            more = extend(x, i) || more;
        sched_replicas_leave(x->node.shards, ticket);
        struct timespec until = pr_cond_deadline(PAUSE_MS);
        pthread_mutex_lock(&x->lock);
        if (!more && !x->stopping)
            (void)pthread_cond_timedwait(&x->wake, &x->lock, &until);
        pthread_mutex_unlock(&x->lock);
    }
    return NULL;
}

static bool has_work(struct replicas *shards)
{
    struct event_head head;
    REPLICAS_EACH (i, shards)
        if (pr_events_head(sched_shard_stage(shards->of[i]), &head) == 0 && head.next >= INDEX_RUN)
            return true;
    return false;
}

static void indexer_free(struct indexer *x)
{
    pthread_cond_destroy(&x->wake);
    pthread_mutex_destroy(&x->lock);
    pr_free(x);
}

void sched_indexer_tend(struct indexer **x, struct event_node node)
{
    if (*x != NULL || node.shards->homes == 0 || !has_work(node.shards))
        return;
    struct indexer *fresh = pr_new(struct indexer);
    fresh->node = node;
    pthread_mutex_init(&fresh->lock, NULL);
    pr_cond_init(&fresh->wake);
    if (pr_thread_start(&fresh->thread, NULL, run, fresh) != 0) {
        indexer_free(fresh);
        return;
    }
    (void)pthread_setname_np(fresh->thread, "event-index");
    *x = fresh;
}

void sched_indexer_stop(struct indexer *x)
{
    if (x == NULL)
        return;
    pthread_mutex_lock(&x->lock);
    x->stopping = true;
    pthread_cond_signal(&x->wake);
    pthread_mutex_unlock(&x->lock);
    pthread_join(x->thread, NULL);
    indexer_free(x);
}
