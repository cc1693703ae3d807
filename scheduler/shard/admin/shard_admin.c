/* Actions of operators. Each message is changed by a command. At most a few hundred are open at a time, so that a
 * request for a million messages does not use too much memory or delay others in the log. The waiting thread is told
 * when all are committed. */
#include "scheduler/shard/admin/shard_admin.h"

#include "common/base/alloc.h"
#include "common/mail/routing_key.h"
#include "common/wire/version.h"
#include "scheduler/shard/cluster/shard_cluster.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_quota.h"
#include "scheduler/shard/limits/shard_silence.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/reports/shard_reports.h"
#include "scheduler/shard/reports/shard_tls_reports.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_notes.h"
#include "scheduler/shard/shard_timing.h"
#include "scheduler/shard/shard_writes.h"

enum { OPEN_MAX = 512, BOUNCES_OPEN_MAX = 32 };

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

struct admin_wait {
    struct admin_request *request; /* a reference */
    uint64_t msg_id;
    enum sm_end end; /* how the message ends, if this ends it */
    bool more;       /* it has more recipients than fit in one command */
};

static int propose(struct shard *s, struct admin_request *r, uint64_t msg_id);

static void go_on(struct shard *s, struct admin_request *r)
{
    /* The limit for bounces is lower, because each contains a copy of its message. */
    size_t open_max = r->action == ADMIN_BOUNCE ? BOUNCES_OPEN_MAX : OPEN_MAX;
    while (r->next < r->n_ids && r->open < open_max) {
        int rc = propose(s, r, r->ids[r->next++]); /* after an error the message stays unchanged */
        r->open += rc == 0;
        r->busy += rc == PR_EAGAIN;
    }
    if (r->open == 0)
        sched_shard_admin_finish(r, 0);
}

static void applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct admin_wait *w = data;
    struct admin_request *r = w->request;
    if (f->status == FSM_OK)
        sched_shard_note_act(s, r, w->msg_id);
    if (f->status == FSM_OK && w->more && propose(s, r, w->msg_id) == 0)
        return;
    r->open--;
    r->changed += f->status == FSM_OK;
    r->busy += f->status == FSM_LEASED;
    if (!r->done)
        go_on(s, r);
}

static void caused(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct admin_wait *w = data;
    sched_shard_note_effect(s, f, w->msg_id, w->end, true);
}

static void ended(struct shard *s, void *data, int error)
{
    const struct admin_wait *w = data;
    (void)s;
    if (error != 0)
        sched_shard_admin_finish(w->request, error);
    sched_admin_request_unref(w->request);
}

static const struct waiter_ops ops = {.size = sizeof(struct admin_wait), .applied = applied, .caused = caused, .ended = ended};

static int propose_return(struct shard *s, struct admin_wait *w)
{
    struct shard_return x;
    PR_TRY(sched_shard_return(s, w->msg_id, pr_slice_str(w->request->reason), &x));
    w->end = x.unreported ? SM_END_DISCARDED : SM_END_BOUNCED;
    w->more = x.more;
    PR_TRY(sched_shard_propose(s, &x.command, &ops, w));
    if (x.command.report.dsn != NULL)
        pr_metric_inc1(s->o.metrics, SM_DSN, 0);
    return 0;
}

static int propose_change(struct shard *s, const struct admin_wait *w)
{
    static const enum cmd_type commands[] = {
        [ADMIN_RETRY] = CMD_RETRY,
        [ADMIN_HOLD] = CMD_HOLD,
        [ADMIN_RELEASE] = CMD_UNHOLD,
        [ADMIN_DELETE] = CMD_DELETE,
    };
    enum admin_action action = w->request->action;
    if (action == ADMIN_DELETE && is_under_way(s, w->msg_id))
        return PR_EAGAIN;
    if (action == ADMIN_RELEASE)
        sched_shard_grant_try(s, w->msg_id);
    bool files = action == ADMIN_RETRY || action == ADMIN_RELEASE;
    struct cmd c = {.type = commands[action],
                    .admin = {.msg_id = w->msg_id, .due_ms = files ? sched_shard_earliest(s, w->msg_id) : sched_shard_now(s).wall.ms}};
    return sched_shard_propose(s, &c, &ops, w);
}

static int propose(struct shard *s, struct admin_request *r, uint64_t msg_id)
{
    struct admin_wait w = {.request = r, .msg_id = msg_id, .end = SM_END_DELETED};
    bool replaces = r->action == ADMIN_REDIRECT || r->action == ADMIN_REQUEUE;
    PR_TRY(replaces ? sched_shard_replace(s, r, msg_id, &ops, &w) : r->action == ADMIN_BOUNCE ? propose_return(s, &w) : propose_change(s, &w));
    (void)sched_admin_request_ref(r);
    return 0;
}

static void on_hashed(void *data, int status, uint64_t applied, uint64_t hash)
{
    struct admin_request *r = data;
    r->snapshot.applied = applied;
    r->snapshot.hash = hash;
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
        rc = pr_raft_host_reached(s->raft, r->snapshot.applied) ? pr_raft_host_backup(s->raft, r->snapshot.path, on_hashed, r) : PR_EAGAIN;
    if (rc == 0)
        return;
    sched_admin_request_unref(r);
    sched_shard_admin_finish(r, rc);
}

/* Once for each flow. */
static void list_destination(const struct shard *s, struct admin_request *r, struct pr_slice destination)
{
    if (r->sites == NULL)
        r->sites = pr_arena_alloc(&r->edit_arena, pr_map_count(&s->flow_ids) * sizeof *r->sites);
    r->sites[r->n_sites++] =
        (struct admin_site){pr_slice_str(r->destination), pr_arena_dup(&r->edit_arena, destination)};
}

/* Flushes the mail for r->destination that a route or a transport takes to other destinations, and lists those in r->sites.
 * site: what the caller flushes itself, or NULL. Returns the number of messages. */
static uint64_t flush_routed(struct shard *s, struct admin_request *r, const struct site_domain *site)
{
    struct pr_slice domain = pr_slice_str(r->destination);
    uint64_t n = 0;
    size_t it = 0;
    for (const struct flow_entry *f; domain.len > 0 && (f = pr_map_next(&s->flow_ids, &it, NULL)) != NULL;) {
        if (!pr_slice_eq(pr_mail_key_domain(f->domain), domain) || (site != NULL ? f->home == site : pr_slice_eq_str(domain, f->destination)))
            continue;
        n += sched_flow_waiting(s->sched, f->flow_id);
        list_destination(s, r, pr_slice_str(f->destination));
        if (!r->dry_run)
            sched_flush_flow(s->sched, sched_shard_now(s), f->flow_id);
    }
    return n;
}

static void flush(struct shard *s, struct admin_request *r)
{
    const struct site_domain *d = sched_shard_site_domain(s, pr_slice_str(r->destination));
    r->changed = flush_routed(s, r, d);
    if (d != NULL) {
        r->site = sched_shard_site_shared(d);
        r->changed += sched_shard_site_flush(s, d, r->dry_run);
    } else {
        r->changed += sched_waiting(s->sched, pr_slice_str(r->destination));
        if (!r->dry_run)
            sched_flush(s->sched, sched_shard_now(s), pr_slice_str(r->destination));
    }
    sched_shard_admin_finish(r, 0);
}

static void read_quotas(struct shard *s, struct admin_request *r)
{
    const struct quota_keeper *k = s->quotas == NULL ? NULL : sched_shard_keeper(s);
    r->ids = pr_calloc(r->n_to, sizeof *r->ids);
    for (size_t i = 0; k != NULL && i < r->n_to; i++)
        r->ids[i] = sched_quota_keeper_used(k, sched_shard_now(s), r->to[i]);
    sched_shard_admin_finish(r, k == NULL ? PR_EIO : 0);
}

static void find_where(struct shard *s, struct admin_request *r)
{
    r->where = pr_calloc(r->n_ids, sizeof *r->where);
    for (size_t i = 0; i < r->n_ids; i++)
        r->where[i] = sched_where(s->sched, r->ids[i], 0);
    sched_shard_admin_finish(r, 0);
}

static const struct {
    void (*start)(struct shard *s, struct admin_request *r); /* finishes the request, now or later */
    uint32_t level;                                          /* that all members must have; 0: none */
    bool on_followers;
} actions[ADMIN_ACTION_NR] = {
    [ADMIN_RETRY] = {.start = go_on},
    [ADMIN_HOLD] = {.start = go_on},
    [ADMIN_RELEASE] = {.start = go_on},
    [ADMIN_DELETE] = {.start = go_on},
    [ADMIN_BOUNCE] = {.start = go_on, .level = WIRE_LEVEL_REPLACE},
    [ADMIN_REDIRECT] = {.start = go_on, .level = WIRE_LEVEL_REPLACE},
    [ADMIN_REQUEUE] = {.start = go_on, .level = WIRE_LEVEL_REPLACE},
    [ADMIN_FLUSH] = {.start = flush},
    [ADMIN_SUSPEND] = {.start = sched_shard_suspend_edit},
    [ADMIN_RESUME] = {.start = sched_shard_suspend_edit},
    [ADMIN_FORGET] = {.start = sched_shard_silences_forget},
    [ADMIN_FORGET_NOTE] = {.start = sched_shard_note_forget},
    [ADMIN_TLS_REPORTS] = {.start = sched_shard_tls_reports_now},
    [ADMIN_DESTINATIONS] = {.start = sched_shard_list},
    [ADMIN_WRITE] = {.start = sched_shard_write},
    [ADMIN_WHERE] = {.start = find_where},
    [ADMIN_QUOTAS] = {.start = read_quotas},
    [ADMIN_WAYS] = {.start = sched_shard_ways},
    [ADMIN_CLUSTER] = {.start = sched_shard_cluster_edit},
    [ADMIN_HASH] = {.start = read_state, .on_followers = true},
    [ADMIN_BACKUP] = {.start = read_state, .on_followers = true},
};

void sched_shard_on_admin(struct shard *s, struct admin_request *r)
{
    if (!s->leading && !actions[r->action].on_followers)
        sched_shard_admin_finish(r, PR_ENOTLEADER);
    else if (actions[r->action].level != 0 && !sched_shard_may_use(s, actions[r->action].level))
        sched_shard_admin_finish(r, PR_EVERSION);
    else
        actions[r->action].start(s, r);
}
