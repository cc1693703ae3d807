/* Actions of operators. Each message is changed by a command. At most a few hundred are open at a time, so that a
 * request for a million messages does not use too much memory or delay others in the log. The waiting thread is told
 * when all are committed. */
#include "common/base/alloc.h"
#include "common/wire/version.h"
#include "scheduler/state/readdress.h"
#include "scheduler/shard/shard_timing.h"
#include "scheduler/shard/reports/shard_tls_reports.h"
#include "scheduler/shard/admin/shard_routed.h"

enum { OPEN_MAX = 512, BOUNCES_OPEN_MAX = 32 };

struct admin_request *sched_admin_request_new(enum admin_action action)
{
    struct admin_request *r = pr_new(struct admin_request);
    pthread_condattr_t attr;
    r->action = action;
    r->refs = 1;
    pthread_mutex_init(&r->lock, NULL);
    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(&r->cond, &attr);
    pthread_condattr_destroy(&attr);
    return r;
}

struct admin_request *sched_admin_request_ref(struct admin_request *r)
{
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
    for (size_t i = 0; i < r->n_destinations; i++) {
        pr_free(r->destinations[i].destination);
        pr_free(r->destinations[i].source);
        pr_free(r->destinations[i].stopped_tenant);
        pr_free(r->destinations[i].limited_tenant);
    }
    pr_free(r->destinations);
    pr_free(r->sizes);
    pr_free(r->only);
    pr_free(r->where);
    pr_free(r->ids);
    pr_free(r->destination);
    pr_free(r->site);
    pr_free(r->path);
    pr_free(r->by);
    pr_free(r->reason);
    pr_free(r->limits);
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

struct way {
    const struct shard *s;
    bool under;
};

static bool on_group(void *data, const struct pr_qread_group *g)
{
    struct way *w = data;
    enum sched_where at = sched_where(w->s->sched, g->msg_id, g->group);
    /* The message has just been issued or given to a deliverer, so its server may have accepted it already. */
    w->under = g->leased || at == SCHED_ISSUING || at == SCHED_INFLIGHT || at == SCHED_HELD || at == SCHED_COMMITTING;
    return !w->under;
}

static bool is_under_way(struct shard *s, uint64_t msg_id)
{
    struct way w = {.s = s};
    return pr_qread_groups(s->stage, msg_id, on_group, &w) != 0 || w.under; /* unreadable: it may be */
}

/* While this is not 0, the waiter holds a reference to the request. */
static int propose(struct shard *s, struct waiter *w)
{
    static const enum cmd_type commands[] = {
        [ADMIN_RETRY] = CMD_RETRY,
        [ADMIN_HOLD] = CMD_HOLD,
        [ADMIN_RELEASE] = CMD_UNHOLD,
        [ADMIN_DELETE] = CMD_DELETE,
    };
    if (w->admin->action == ADMIN_BOUNCE)
        return sched_shard_return(s, w->msg_id, w);
    if (w->admin->action == ADMIN_REDIRECT || w->admin->action == ADMIN_REQUEUE)
        return sched_shard_replace(s, w->msg_id, w);
    if (w->admin->action == ADMIN_DELETE && is_under_way(s, w->msg_id))
        return PR_EAGAIN;
    if (w->admin->action == ADMIN_RELEASE)
        sched_shard_grant_try(s, w->msg_id);
    bool files = w->admin->action == ADMIN_RETRY || w->admin->action == ADMIN_RELEASE;
    struct cmd c = {.type = commands[w->admin->action],
                    .admin = {.msg_id = w->msg_id, .due_ms = files ? sched_shard_earliest(s, w->msg_id) : sched_shard_now(s).wall.ms}};
    return sched_shard_propose(s, &c, w);
}

static void go_on(struct shard *s, struct admin_request *r)
{
    /* The limit for bounces is lower, because each contains a copy of its message. */
    size_t open_max = r->action == ADMIN_BOUNCE ? BOUNCES_OPEN_MAX : OPEN_MAX;
    while (r->next < r->n_ids && r->open < open_max) {
        struct waiter w = {.kind = WAIT_ADMIN, .admin = sched_admin_request_ref(r), .msg_id = r->ids[r->next++]};
        int rc = propose(s, &w);
        r->open += rc == 0;
        r->busy += rc == PR_EAGAIN;
        if (rc != 0)
            sched_admin_request_unref(r); /* the message stays unchanged */
    }
    if (r->open == 0)
        sched_shard_admin_finish(r, 0);
}

void sched_shard_admin_done(struct shard *s, const struct waiter *w, enum fsm_status status)
{
    struct admin_request *r = w->admin;
    if (status == FSM_OK && w->more) {
        struct waiter rest = {.kind = WAIT_ADMIN, .admin = sched_admin_request_ref(r), .msg_id = w->msg_id};
        if (propose(s, &rest) == 0)
            return;
        sched_admin_request_unref(r);
    }
    r->open--;
    r->changed += status == FSM_OK;
    r->busy += status == FSM_LEASED;
    if (r->action == ADMIN_SUSPEND || r->action == ADMIN_RESUME)
        sched_shard_suspend_done(s, r);
    if (!r->done)
        go_on(s, r);
}

static void on_hashed(void *data, int status, uint64_t applied, uint64_t hash)
{
    struct admin_request *r = data;
    r->applied = applied;
    r->hash = hash;
    sched_shard_admin_finish(r, status);
    sched_admin_request_unref(r);
}

/* Computes a hash of the state, or makes a backup of it. Works on followers too. */
static void read_state(struct shard *s, struct admin_request *r)
{
    int rc = s->raft == NULL ? PR_ECLOSED : 0;
    (void)sched_admin_request_ref(r);
    if (rc == 0 && r->action == ADMIN_HASH)
        rc = pr_raft_host_hash(s->raft, on_hashed, r);
    else if (rc == 0)
        rc = pr_fsm_applied(s->fsm) < r->applied ? PR_EAGAIN : pr_raft_host_backup(s->raft, r->path, on_hashed, r);
    if (rc == 0)
        return;
    sched_admin_request_unref(r);
    sched_shard_admin_finish(r, rc);
}

static void flush(struct shard *s, struct admin_request *r)
{
    const struct site_domain *d = sched_shard_site_domain(s, pr_slice_str(r->destination));
    r->changed = sched_shard_routed_flush(s, r, d);
    if (d != NULL) {
        r->site = sched_shard_site_shared(d);
        r->changed += sched_shard_site_flush(s, d, r->dry_run);
        return;
    }
    r->changed += sched_waiting(s->sched, pr_slice_str(r->destination));
    if (!r->dry_run)
        sched_flush(s->sched, sched_shard_now(s), pr_slice_str(r->destination));
}

void sched_shard_on_admin(struct shard *s, struct admin_request *r)
{
    if (r->action == ADMIN_HASH || r->action == ADMIN_BACKUP) {
        read_state(s, r);
        return;
    }
    if (!s->leading) {
        sched_shard_admin_finish(r, PR_ENOTLEADER);
        return;
    }
    switch (r->action) {
    case ADMIN_RETRY:
    case ADMIN_HOLD:
    case ADMIN_RELEASE:
    case ADMIN_DELETE:
        go_on(s, r);
        return;
    case ADMIN_BOUNCE:
    case ADMIN_REDIRECT:
    case ADMIN_REQUEUE:
        if (sched_shard_may_use(s, WIRE_LEVEL_REPLACE))
            go_on(s, r);
        else
            sched_shard_admin_finish(r, PR_EVERSION);
        return;
    case ADMIN_FLUSH:
        flush(s, r);
        break;
    case ADMIN_SUSPEND:
    case ADMIN_RESUME:
        sched_shard_suspend_edit(s, r);
        return;
    case ADMIN_FORGET_NOTE:
        sched_shard_note_forget(s, r);
        break;
    case ADMIN_TLS_REPORTS:
        sched_shard_tls_reports_now(s, r);
        return;
    case ADMIN_FORGET:
        sched_shard_silences_forget(s, r);
        return;
    case ADMIN_DESTINATIONS:
        sched_shard_list(s, r);
        return;
    case ADMIN_WRITE:
        sched_shard_write(s, r);
        return;
    case ADMIN_WHERE:
        r->where = pr_calloc(r->n_ids, sizeof *r->where);
        for (size_t i = 0; i < r->n_ids; i++)
            r->where[i] = sched_where(s->sched, r->ids[i], 0);
        break;
    case ADMIN_WAYS:
        sched_shard_ways(s, r);
        return;
    case ADMIN_CLUSTER:
        sched_shard_cluster_edit(s, r);
        return;
    case ADMIN_HASH:
    case ADMIN_BACKUP:
        break; /* handled above */
    }
    sched_shard_admin_finish(r, 0);
}
