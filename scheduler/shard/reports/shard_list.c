#include "scheduler/shard/reports/shard_list.h"

#include "common/conf/suppression.h"
#include "common/net/problems.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/bypasses.h"
#include "scheduler/storage/queue/suppress_read.h"

enum { LED_MS = 1000, MISSED_MS = 1000, BYPASS_PROBLEM_MS = 24 * 3600 * 1000 };

struct shard_list {
    struct freshness freshness;
    /* Changed under the shard's lock. */
    struct list_facts facts;
    struct suppress_news news;
    struct bypasses bypasses;
};

static enum freshness_state freshness_of(struct shard *s)
{
    struct pr_raft_host_stats raft;
    pr_raft_host_stats(s->raft, &raft);
    const struct freshness_facts f = {.empty = sched_shard_is_lost(s) || raft.applied_index == 0,
                                      .led = raft.unled_ms < LED_MS,
                                      .in_term = pr_fsm_applied_term(s->fsm) == raft.term,
                                      .commit = raft.commit_index,
                                      .group_commit = raft.group_commit};
    return sched_freshness_update(&s->list->freshness, &f, pr_clock_now().mono);
}

static void publish(struct shard *s)
{
    if (s->o.id != 0 || s->raft == NULL || s->failed)
        return;
    const struct suppress_news *news = pr_fsm_suppress_news(s->fsm);
    struct list_facts f = s->list->facts;
    bool changed = news->version != f.version;
    f.state = freshness_of(s);
    f.applied = pr_fsm_applied(s->fsm);
    if (changed && pr_suppress_read_counts(s->stage, &f.counts) != 0)
        f.state = FRESHNESS_EMPTY;
    else
        f.version = news->version;
    if (sched_list_usable(&f))
        f.usable_at = pr_clock_now().mono;
    (void)pthread_mutex_lock(&s->lock);
    s->list->facts = f;
    if (changed)
        s->list->news = *news;
    (void)pthread_mutex_unlock(&s->lock);
}

enum freshness_state sched_shard_list_freshness(const struct shard *s) { return s->list->facts.state; }

static void look(struct replicas *r, struct list_facts *ret_facts, struct suppress_news *ret_news)
{
    unsigned ticket = sched_replicas_enter(r);
    if (sched_replicas_has(r, 0)) {
        struct shard *s = r->of[0];
        (void)pthread_mutex_lock(&s->lock);
        *ret_facts = s->list->facts;
        if (ret_news != NULL)
            *ret_news = s->list->news;
        (void)pthread_mutex_unlock(&s->lock);
    }
    sched_replicas_leave(r, ticket);
}

struct list_facts sched_list_facts(struct replicas *r)
{
    struct list_facts f = {.state = FRESHNESS_EMPTY};
    look(r, &f, NULL);
    return f;
}

void sched_list_news(struct replicas *r, struct suppress_news *ret)
{
    struct list_facts f;
    *ret = (struct suppress_news){0};
    look(r, &f, ret);
}

bool sched_shard_misses_list(const struct shard *s)
{
    if (s->o.id == 0 || s->o.replicas == NULL || !pr_conf_suppression_on(s->config))
        return false;
    const struct list_facts f = sched_list_facts(s->o.replicas);
    return !sched_list_usable(&f) && pr_mono_since(pr_clock_now().mono, f.usable_at) >= MISSED_MS;
}

void sched_shard_list_bypassed(struct shard *s, struct pr_slice tenant, struct pr_slice address)
{
    struct replicas *r = s->o.replicas;
    if (r == NULL)
        return;
    unsigned ticket = sched_replicas_enter(r);
    struct shard *keeper = sched_replicas_has(r, 0) ? r->of[0] : s;
    (void)pthread_mutex_lock(&keeper->lock);
    bool many = sched_bypasses_add(&keeper->list->bypasses, tenant, address, pr_clock_now().mono);
    (void)pthread_mutex_unlock(&keeper->lock);
    sched_replicas_leave(r, ticket);
    if (many)
        pr_problem(s->o.log, PR_PROBLEM_OPT_OUTS_BYPASSED, tenant, BYPASS_PROBLEM_MS,
                   "Within an hour, mail of the tenant %.*s went to at least %d people who have unsubscribed or "
                   "complained. It names no class and does not look like list mail. If it is a newsletter, give it "
                   "the header field X-Class: bulk; otherwise X-Class: transactional.",
                   PR_SLICE_ARG(tenant), BYPASSES_MANY);
}

static void fini(struct shard *s) { sched_bypasses_fini(&s->list->bypasses); }

const struct shard_part sched_shard_list_part = {SHARD_STATE(list), .fini = fini, .flush = publish};
