#include "scheduler/shard/admin/admin_request.h"

#include "common/sys/thread.h"
#include "scheduler/shard/shard.h"
#include "scheduler/state/readdress.h"

struct admin_request *sched_admin_request_new(enum admin_action action)
{
    struct admin_request *r = pr_new(struct admin_request);
    r->action = action;
    r->refs = 1;
    pthread_mutex_init(&r->lock, NULL);
    pr_cond_init(&r->cond);
    return r;
}

struct admin_request *sched_admin_request_ref(struct admin_request *r)
{
    if (r == NULL)
        return NULL;
    pthread_mutex_lock(&r->lock);
    r->refs++;
    pthread_mutex_unlock(&r->lock);
    return r;
}

void sched_admin_request_unref(struct admin_request *r)
{
    if (r == NULL)
        return;
    pthread_mutex_lock(&r->lock);
    bool last = --r->refs == 0;
    pthread_mutex_unlock(&r->lock);
    if (!last)
        return;
    for (size_t i = 0; i < r->listing.n_destinations; i++) {
        pr_free(r->listing.destinations[i].destination);
        pr_free(r->listing.destinations[i].source);
        pr_free(r->listing.destinations[i].stopped_tenant);
        pr_free(r->listing.destinations[i].limited_tenant);
    }
    if (r->listing.visitor.free != NULL)
        r->listing.visitor.free(r->listing.visitor.data);
    if (r->selection.release != NULL)
        r->selection.release(r->selection.filter);
    pr_free(r->listing.destinations);
    pr_free(r->listing.sizes);
    pr_free(r->listing.only);
    pr_free(r->where);
    pr_free(r->ids);
    pr_free(r->destination);
    pr_free(r->site);
    pr_free(r->snapshot.path);
    pr_free(r->by);
    pr_free(r->reason);
    pr_free(r->suspension.limits);
    pr_free(r->silence);
    sched_readdress_free(r->readdress);
    pr_arena_fini(&r->edit_arena);
    pthread_cond_destroy(&r->cond);
    pthread_mutex_destroy(&r->lock);
    pr_free(r);
}

int sched_admin_request_start(struct shard *s, struct admin_request *r)
{
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_ADMIN;
    item->admin = sched_admin_request_ref(r);
    int rc = sched_shard_post(s, item);
    if (rc != 0) {
        sched_admin_request_unref(r);
        sched_shard_post_free(item);
    }
    return rc;
}

int sched_admin_request_wait(struct admin_request *r, uint64_t timeout_ms)
{
    struct timespec until;
    int rc = 0;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (time_t)(timeout_ms / 1000);
    pthread_mutex_lock(&r->lock);
    while (!r->done && rc == 0)
        if (pthread_cond_timedwait(&r->cond, &r->lock, &until) != 0)
            rc = PR_ETIMEOUT;
    if (r->done)
        rc = r->status;
    pthread_mutex_unlock(&r->lock);
    return rc;
}

int sched_admin_request_run(struct shard *s, struct admin_request *r, uint64_t timeout_ms)
{
    int rc = sched_admin_request_start(s, r);
    return rc != 0 ? rc : sched_admin_request_wait(r, timeout_ms);
}

void sched_shard_admin_finish(struct admin_request *r, int status)
{
    pthread_mutex_lock(&r->lock);
    if (!r->done) {
        r->status = status;
        r->done = true;
        pthread_cond_broadcast(&r->cond);
    }
    pthread_mutex_unlock(&r->lock);
}

void sched_shard_admin_ended(struct shard *s, void *data, int error)
{
    struct admin_request *r = *(struct admin_request **)data;
    (void)s;
    sched_shard_admin_finish(r, error);
    sched_admin_request_unref(r);
}
