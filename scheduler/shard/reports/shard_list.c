#include "scheduler/shard/reports/shard_list.h"

#include "common/conf/suppression.h"
#include "common/wire/version.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/suppress_read.h"

enum { LED_MS = 1000, MISSED_MS = 1000 };

struct shard_list {
    struct freshness freshness;
    /* Changed under the shard's lock. */
    struct list_facts facts;
    struct suppress_news news;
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
    f.shared = f.shared || sched_shard_may_use(s, WIRE_LEVEL_PLACEMENT);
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
    if (s->o.id == 0 || s->o.replicas == NULL || !pr_conf_suppression_on(s->config) ||
        !sched_shard_may_use(s, WIRE_LEVEL_PLACEMENT))
        return false;
    const struct list_facts f = sched_list_facts(s->o.replicas);
    return !sched_list_usable(&f) && pr_mono_since(pr_clock_now().mono, f.usable_at) >= MISSED_MS;
}

const struct shard_part sched_shard_list_part = {SHARD_STATE(list), .flush = publish};
