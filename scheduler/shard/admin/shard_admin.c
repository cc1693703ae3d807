#include "scheduler/shard/admin/shard_admin.h"

#include "common/base/alloc.h"
#include "common/mail/routing_key.h"
#include "scheduler/shard/admin/shard_actions.h"
#include "scheduler/shard/cluster/shard_cluster.h"
#include "scheduler/shard/kept/shard_kept.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_quota.h"
#include "scheduler/shard/limits/shard_silence.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/reports/shard_tls_reports.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_notes.h"
#include "scheduler/shard/shard_writes.h"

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
    bool on_followers;
} actions[ADMIN_ACTION_NR] = {
    [ADMIN_RETRY] = {.start = sched_shard_act},
    [ADMIN_HOLD] = {.start = sched_shard_act},
    [ADMIN_RELEASE] = {.start = sched_shard_act},
    [ADMIN_DELETE] = {.start = sched_shard_act},
    [ADMIN_BOUNCE] = {.start = sched_shard_act},
    [ADMIN_REDIRECT] = {.start = sched_shard_act},
    [ADMIN_REQUEUE] = {.start = sched_shard_act},
    [ADMIN_RESEND] = {.start = sched_shard_resend},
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
    else
        actions[r->action].start(s, r);
}
