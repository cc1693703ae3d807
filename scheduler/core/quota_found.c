/* quota_found.c - counts the leases that a new leader finds in the quotas of their real destination.
 *
 * A domain's site is known in memory only, so at first its leases belong to a destination with the domain's name. A
 * listing without them would free their tickets at the keeper. It therefore waits for the sites, but only briefly: all
 * the shard's mail under quotas waits with it. */
#include "scheduler/core/quota_purse.h"

#include "common/base/array.h"

enum { SITES_MS = 1000 };

struct found_leases {
    struct sched_ref *refs;
    size_t n, cap;
};

void sched_found_add(struct sched *s, const struct job *j)
{
    struct found_leases *f = pr_map_get(&s->quotas->found, j->flow->id);
    if (f == NULL) {
        f = pr_new(struct found_leases);
        (void)pr_map_put(&s->quotas->found, j->flow->id, f);
    }
    PR_ARRAY_GROW(f->refs, f->n, f->cap, 1);
    f->refs[f->n++] = (struct sched_ref){j->key.msg_id, j->key.group, j->attempt_id};
    s->quotas->found_until = pr_mono_add(s->now.mono, SITES_MS);
}

bool sched_found_awaits_sites(const struct sched *s)
{
    return pr_map_count(&s->quotas->found) > 0 && s->now.mono.ms < s->quotas->found_until.ms;
}

static void leases_free(struct found_leases *f)
{
    pr_free(f->refs);
    pr_free(f);
}

static bool still_counts(const struct sched *s, const struct job *j)
{
    return j->state == SCHED_INFLIGHT ||
           (j->state == SCHED_HELD && j->lane != NULL && s->now.mono.ms < j->lane->tickets_until.ms);
}

void sched_flow_site_known(struct sched *s, struct pr_now now, uint32_t flow)
{
    struct found_leases *f = pr_map_del(&s->quotas->found, flow);
    if (f == NULL)
        return;
    sched_step_begin(s, now);
    for (const struct sched_ref *ref = f->refs; ref < f->refs + f->n; ref++) {
        struct job *j = sched_job_find(s, ref->msg_id, ref->group);
        if (j != NULL && j->attempt_id == ref->attempt_id && still_counts(s, j))
            sched_job_follow_flow(s, j);
    }
    leases_free(f);
    sched_step_end(s);
}

void sched_found_fini(struct sched *s)
{
    size_t it = 0;
    for (struct found_leases *f; (f = pr_map_next(&s->quotas->found, &it, NULL)) != NULL;)
        leases_free(f);
    pr_map_fini(&s->quotas->found);
}
