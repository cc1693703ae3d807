/* The phases of a job. READY jobs wait in their destination's queue; STARTED and DOT ones are on a connection; DONE ones
 * are results of their shard. */
#include "common/base/assert.h"
#include "deliverer/core/lane_internal.h"

enum { URGENT_LATELY_MS = 10 * 60 * 1000, SLOW_TURN_MS = 150 };

static void leave_ready(struct dlv_lane *l, struct dlv_job *job)
{
    dlv_way_remove_job(job);
    l->n_ready--;
}

static void leave_running(struct dlv_lane *l, struct dlv_job *job)
{
    job->dest->n_running--;
    l->n_running--;
    job->account->stranded -= job->stranded;
    job->stranded = false;
    if (job->conn != NULL)
        job->conn->jobs--;
    job->conn = NULL;
}

/* The job no longer counts for its account. */
static void leave_account(struct dlv_lane *l, struct dlv_job *job)
{
    dlv_line_remove(l, job);
    job->account->in_hand--;
    job->account->urgent_in_hand -= job->urgent;
    dlv_dest_touch(l, job->dest);
    job->account = NULL;
    job->dest = NULL;
}

enum dlv_admit dlv_lane_add(struct dlv_lane *l, struct dlv_job *job, struct pr_slice destination, struct pr_slice pool,
                            pr_mono now)
{
    struct dlv_shard *s = dlv_shard_get(l, job->shard);
    if (s == NULL || job->term < s->term)
        return DLV_ADMIT_STALE;
    if (dlv_lane_find(l, job->shard, &job->ref) != NULL)
        return DLV_ADMIT_DUPLICATE;
    /* The job's term may be newer than any heard of: refuse older terms from now on. The leader's HELLO_OK follows. */
    dlv_shard_seen(l, s, job->term);
    s->contact = now;
    s->silent = false;
    struct dlv_dest *d = dlv_dest_get(l, destination, pool);
    struct dlv_account *a = dlv_account_get(d, s);
    d->received++;
    a->received++;
    a->asked = now;
    a->served += 1000 / PR_MAX(a->weight, 1u);
    dlv_dest_touch(l, d);
    if (l->drained || l->full || l->n_jobs >= l->o.jobs_max)
        return DLV_ADMIT_REFUSED;
    job->phase = DLV_PHASE_READY;
    job->sessions = job->spared = job->refusals.n = job->overtaken = 0;
    job->refusals.unexplained = job->refusals.counted = false;
    if (job->urgent)
        l->urgent_until = pr_mono_add(now, URGENT_LATELY_MS);
    l->shared = job->shared;
    job->lacking = job->cancelled = job->stranded = false;
    job->dest = d;
    job->account = a;
    job->conn = NULL;
    job->received = now;
    pr_list_init(&job->link);
    pr_list_init(&job->of_shard);
    job->way = l->way_of == NULL ? 0 : l->way_of(l->way_of_data, job);
    dlv_line_add(s, job);
    pr_list_push_back(&s->jobs, &job->of_shard);
    dlv_index_put(l, job);
    a->in_hand++;
    a->urgent_in_hand += job->urgent;
    l->jobless_ticks = 0;
    l->n_ready++;
    l->n_jobs++;
    return DLV_ADMIT_OK;
}

void dlv_lane_add_done(struct dlv_lane *l, struct dlv_job *job)
{
    struct dlv_shard *s = dlv_shard_get(l, job->shard);
    pr_assert(s != NULL);
    job->phase = DLV_PHASE_DONE;
    job->dest = NULL;
    job->account = NULL;
    job->conn = NULL;
    pr_list_init(&job->link);
    pr_list_init(&job->of_shard);
    pr_list_push_back(&s->jobs, &job->of_shard);
    dlv_index_put(l, job);
    dlv_shard_result(l, job);
    l->n_done++;
    l->n_jobs++;
}

void dlv_job_return(struct dlv_lane *l, struct dlv_job *job, enum dlv_return_reason reason)
{
    pr_assert(job->phase == DLV_PHASE_READY);
    leave_ready(l, job);
    dlv_index_del(l, job);
    pr_list_remove(&job->of_shard);
    job->account->force = true;
    leave_account(l, job);
    l->n_jobs--;
    job->reason = reason;
    pr_list_push_back(&l->returns, &job->link);
}

void dlv_dest_return_ready(struct dlv_lane *l, struct dlv_dest *d, enum dlv_return_reason reason)
{
    struct pr_list *it, *tmp;
    while (!pr_list_empty(&d->held))
        dlv_job_return(l, pr_list_entry(d->held.next, struct dlv_job, link), reason);
    pr_list_foreach(it, tmp, &d->ways)
    {
        struct dlv_way *w = pr_list_entry(it, struct dlv_way, of_dest);
        /* The way is freed with its last job, unless it has connections. */
        for (uint32_t n = w->n_ready; n > 0; n--)
            dlv_job_return(l, pr_list_entry(w->ready.next, struct dlv_job, link), reason);
    }
}

struct dlv_job *dlv_lane_next_return(struct dlv_lane *l)
{
    struct pr_list *node = pr_list_pop_front(&l->returns);
    return node == NULL ? NULL : pr_list_entry(node, struct dlv_job, link);
}

void dlv_lane_give_back(struct dlv_lane *l, struct dlv_job *job)
{
    dlv_job_return(l, job, DLV_RETURN_NO_SLOT);
}

bool dlv_lane_cancel(struct dlv_lane *l, struct dlv_job *job)
{
    job->cancelled = true;
    if (job->phase == DLV_PHASE_READY)
        dlv_job_return(l, job, DLV_RETURN_CANCELLED);
    return job->phase == DLV_PHASE_STARTED;
}

void dlv_lane_lacks(struct dlv_job *job)
{
    job->lacking = true;
    job->ask_again = (pr_mono){0};
}

void dlv_lane_has(struct dlv_lane *l, struct dlv_job *job)
{
    job->lacking = false;
    dlv_dest_touch(l, job->dest);
}

void dlv_lane_begin(struct dlv_lane *l, struct dlv_job *job)
{
    pr_assert(job->phase == DLV_PHASE_READY);
    leave_ready(l, job);
    job->phase = DLV_PHASE_STARTED;
    job->sessions++;
    job->dest->n_running++;
    l->n_running++;
}

static struct dlv_job *start_head(struct dlv_lane *l, struct dlv_way *w)
{
    struct pr_list *node = pr_list_first(&w->ready);
    if (node == NULL)
        return NULL;
    struct dlv_job *job = pr_list_entry(node, struct dlv_job, link);
    dlv_lane_begin(l, job);
    return job;
}

/* False: the next job may not be taken ahead, behind the one whose reply is due. That saves a round trip, but the job can no longer be
 * overtaken: too high a price where a connection seldom becomes free and login codes come. */
static bool may_join(const struct dlv_conn *conn, pr_mono now)
{
    const struct dlv_dest *d = conn->dest;
    bool keeps_free = now.ms < d->lane->urgent_until.ms && d->pushback.message_ms > (uint64_t)SLOW_TURN_MS * d->busy;
    return conn->jobs == 0 || !(conn->alone || keeps_free || pr_list_entry(conn->way->ready.next, const struct dlv_job, link)->alone);
}

struct dlv_job *dlv_lane_take(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now)
{
    struct dlv_dest *d = conn->dest;
    if (conn->way->n_ready == 0 || conn->draining || !conn->placed || conn->state == DLV_CONN_CLOSING || !may_join(conn, now) ||
        dlv_way_lacking(conn->way) != NULL || !dest_fresh(d, now) || dlv_conn_is_over(d, conn, now))
        return NULL;
    if (now.ms < d->pushback.paused_until.ms || !dlv_gcra_take(&d->rate, now)) {
        dlv_dest_touch(l, d);
        return NULL;
    }
    struct dlv_job *job = start_head(l, conn->way);
    job->conn = conn;
    conn->alone = job->alone;
    d->last_take = now;
    if (conn->jobs++ == 0)
        conn->use.began = now;
    dlv_conn_move(d, conn, DLV_CONN_BUSY, now);
    dlv_dest_touch(l, d);
    return job;
}

struct dlv_job *dlv_lane_failed(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now)
{
    (void)now;
    dlv_dest_touch(l, conn->dest);
    return start_head(l, conn->way);
}

void dlv_lane_dot(struct dlv_lane *l, struct dlv_job *job)
{
    (void)l;
    pr_assert(job->phase == DLV_PHASE_STARTED || job->phase == DLV_PHASE_DOT);
    job->phase = DLV_PHASE_DOT;
    job->conn->dot = true;
}

void dlv_lane_no_dot(struct dlv_lane *l, struct dlv_job *job)
{
    (void)l;
    if (job->phase == DLV_PHASE_DOT && job->conn != NULL)
        job->conn->dot = false;
    job->phase = DLV_PHASE_STARTED;
}

void dlv_lane_done(struct dlv_lane *l, struct dlv_job *job, enum dlv_site site, struct pr_slice error)
{
    struct dlv_dest *d = job->dest;
    pr_assert(job->phase == DLV_PHASE_STARTED || job->phase == DLV_PHASE_DOT);
    if (job->phase == DLV_PHASE_DOT && job->conn != NULL)
        job->conn->dot = false;
    leave_running(l, job);
    dlv_admission_started(l, d);
    if (site == DLV_SITE_OK) {
        d->ok++;
        d->taken++;
        d->reach.moved = true;
        d->streak = 0;
    } else if (site == DLV_SITE_FAILED) {
        d->failures++;
        d->streak++;
        dlv_dest_error(d, error);
    }
    leave_account(l, job);
    job->phase = DLV_PHASE_DONE;
    l->n_done++;
    dlv_shard_result(l, job);
}

static bool is_spared(const struct dlv_job *job, bool free) { return free && job->spared < DLV_SPARED_MAX; }

bool dlv_lane_may_requeue(const struct dlv_job *job, bool free) { return job->sessions - is_spared(job, free) < DLV_SESSIONS_MAX; }

bool dlv_lane_requeue(struct dlv_lane *l, struct dlv_job *job, bool free, pr_mono now)
{
    struct dlv_dest *d = job->dest;
    struct dlv_shard *s = l->shards[job->shard];
    pr_assert(job->phase == DLV_PHASE_STARTED || job->phase == DLV_PHASE_DOT);
    if (job->phase == DLV_PHASE_DOT && job->conn != NULL)
        job->conn->dot = false;
    job->phase = DLV_PHASE_STARTED;
    if (!dlv_lane_may_requeue(job, free))
        return false;
    if (is_spared(job, free)) {
        job->sessions--;
        job->spared++;
    }
    leave_running(l, job);
    job->phase = DLV_PHASE_READY;
    dlv_way_add_job(job, true);
    l->n_ready++;
    if (l->drained)
        dlv_job_return(l, job, DLV_RETURN_DRAINING);
    else if (job->cancelled || pr_mono_since(now, s->contact) >= l->o.self_ms)
        dlv_job_return(l, job, DLV_RETURN_NO_SLOT);
    dlv_dest_touch(l, d);
    return true;
}
