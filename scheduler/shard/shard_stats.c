#include "scheduler/shard/shard_stats.h"

#include "common/daemon/daemon_metrics.h"
#include "common/sys/clock.h"
#include "scheduler/shard/cluster/shard_life.h"
#include "scheduler/shard/cluster/shard_planner.h"
#include "scheduler/shard/reports/shard_objective.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/source_book.h"
#include "scheduler/state/stop_book.h"
#include "scheduler/storage/queue/dictionary_rows.h"

enum { BACKLOG_LOOKS = 4096, HEARD_MS = 2000, BEHIND_MAX = 1000, STUCK_MS = 5000 };

struct backlogs {
    uint64_t due_ms, unthrottled_due_ms;
    int64_t wanted[PR_POOL_LABELS + 1]; /* destinations without a deliverer, by pool label */
};

struct shard_stats {
    uint64_t told_released, told_written, told_prepared, told_snapshots[4]; /* values already added to the metrics */
    uint64_t told_rows_read;
    int64_t told_providers[PR_PROVIDER_LABELS + 1][2];                 /* the same for ready and scheduled */
    uint64_t by_age[SM_AGES], ready_age_ms, replay_from, replay_until; /* for the view */
    uint64_t unthrottled_age_ms;
    int64_t told_wanted[PR_POOL_LABELS + 1];
    struct backlogs round; /* of the destinations before the cursor */
    uint32_t cursor;
};

void sched_shard_note_replay(struct shard *s, uint64_t stored)
{
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(s->raft, &stats);
    s->stats->replay_from = stored;
    s->stats->replay_until = stats.last_index;
}

static void count_raft(struct shard *s, const struct sched_shard_view *v)
{
    const struct pr_raft_host_stats *r = &v->raft;
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 0, 0, r->snapshots, &s->stats->told_snapshots[0]);
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 0, 1, r->snapshots_failed, &s->stats->told_snapshots[1]);
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 1, 0, r->installs, &s->stats->told_snapshots[2]);
    sched_shard_add_growth(s, SM_RAFT_SNAPSHOTS, 1, 1, r->fetches_failed, &s->stats->told_snapshots[3]);
    sched_shard_add_growth(s, SM_RAFT_LOG_WRITTEN, 0, 0, r->log_written_bytes, &s->stats->told_written);
    sched_shard_add_growth(s, SM_RAFT_LOG_WRITTEN, 1, 0, r->log_prepared_bytes, &s->stats->told_prepared);
}

void sched_shard_update_view(struct shard *s)
{
    struct sched_shard_view v = {
        .id = s->o.id,
        .leader = s->leading,
        .term = s->term,
        .applied = pr_fsm_applied(s->fsm),
        .revision = s->map == NULL ? 0 : s->map->c.revision,
        .balanced = sched_shard_planner_balanced(s),
        .counters = *pr_fsm_counters(s->fsm),
    };
    if (s->raft != NULL) {
        v.leader_id = pr_wire_member_of(pr_raft_host_leader(s->raft, &v.term));
        v.leader = v.leader && v.term == s->term; /* the shard hears of its successor a turn later than Raft */
        pr_raft_host_stats(s->raft, &v.raft);
        pr_raft_host_members(s->raft, &v.members);
    }
    if (s->leading) {
        sched_stats(s->sched, &v.sched);
        sched_shard_objective_view(s, &v);
        sched_shard_add_growth(s, SM_DISPATCHES, SM_DISPATCH_RELEASED, 0, v.sched.released, &s->stats->told_released);
    }
    count_raft(s, &v);
    v.replay_from = s->stats->replay_from;
    v.replay_until = s->stats->replay_until;
    memcpy(v.by_age, s->stats->by_age, sizeof v.by_age);
    v.ready_age_ms = s->leading ? s->stats->ready_age_ms : 0;
    v.unthrottled_age_ms = s->leading ? s->stats->unthrottled_age_ms : 0;
    pthread_mutex_lock(&s->lock);
    s->view = v;
    pthread_mutex_unlock(&s->lock);
    pr_metric_set(s->o.metrics, SM_RAFT_APPLIED, s->o.id, 0, 0, (int64_t)v.applied);
}

static void make_report(struct shard *s)
{
    const struct sched_shard_view *v = &s->view;
    struct wire_shard_report r = {.shard = v->id,
                                  .term = v->term,
                                  .revision = v->revision,
                                  .messages = v->counters.messages,
                                  .bytes = fsm_stored_bytes(&v->counters) + v->counters.upload_bytes +
                                           v->counters.kept.bytes +
                                           v->counters.packing.dictionary_bytes * DICTIONARY_COPIES,
                                  .changing = v->members.changing};
    for (size_t i = 0; i < v->members.n && r.n < WIRE_REPLICAS_MAX; i++) {
        const struct raft_member *m = &v->members.items[i];
        bool current = !m->fetching && m->match_index > 0 && m->match_index + BEHIND_MAX >= v->raft.commit_index &&
                       m->stuck_ms < STUCK_MS;
        if (v->id != 0 || m->role == RAFT_MEMBER_VOTER)
            r.replicas[r.n++] = (struct wire_replica_report){
                m->node, m->role == RAFT_MEMBER_VOTER, m->is_self || m->contact_ms <= HEARD_MS, m->is_self || current};
    }
    r.timeliness = sched_shard_timeliness(s);
    sched_shard_life_report(s, &r);
    r.changing = r.changing || (v->id != 0 && v->members.n > r.n);
    pthread_mutex_lock(&s->lock);
    s->report = r;
    pthread_mutex_unlock(&s->lock);
}

uint64_t sched_shard_report(struct shard *s, struct wire_shard_report *ret)
{
    pthread_mutex_lock(&s->lock);
    uint64_t leader = s->view.leader_id, term = s->view.term;
    if (leader == pr_wire_member_of(s->o.raft_id) && (!s->view.leader || s->report.term != term))
        leader = 0; /* it is still taking over */
    *ret = s->report;
    ret->term = term;
    pthread_mutex_unlock(&s->lock);
    return leader;
}

static void taken_over(struct shard *s)
{
    sched_shard_update_view(s);
    make_report(s);
}

static bool lacks_deliverer(const struct shard *s, struct pr_slice source_name)
{
    const struct pr_conf_source *source = pr_config_source_named(s->config, source_name);
    if (source != NULL && source->nobody)
        return false;
    return sched_shard_next_deliverer(s, &(size_t){0}) == NULL ||
           (source != NULL && s->o.sources != NULL &&
            !sched_source_book_has(s->o.sources, source_name, pr_clock_now().mono));
}

static void add_backlog(void *data, const struct sched_backlog *b)
{
    const struct shard *s = data;
    struct backlogs *sum = &s->stats->round;
    bool unserved = lacks_deliverer(s, b->dest->pool);
    if (!unserved && b->due_ms >= sum->due_ms && b->unthrottled_due_ms >= sum->unthrottled_due_ms)
        return;
    if (sched_stop_book_has(s->o.stops, s->config, b->dest->destination, b->dest->pool))
        return;
    sum->due_ms = PR_MIN(sum->due_ms, b->due_ms);
    sum->unthrottled_due_ms = PR_MIN(sum->unthrottled_due_ms, b->unthrottled_due_ms);
    if (unserved)
        sum->wanted[pr_pool_label(s->config, s->o.metrics, b->dest->pool)]++;
}

/* The gates count the connections that deliverers ask for, so they miss the mail that has no deliverer. */
static void tell_wanted(struct shard *s, const struct backlogs *sum)
{
    for (unsigned i = 0; i <= PR_POOL_LABELS; i++) {
        pr_metric_add(s->o.metrics, SM_WANTED_CONNECTIONS, i, 0, 0, sum->wanted[i] - s->stats->told_wanted[i]);
        s->stats->told_wanted[i] = sum->wanted[i];
    }
}

/* Checks some thousand destinations a second, so with more of them the result is older. */
static void look_at_backlogs(struct shard *s)
{
    struct shard_stats *x = s->stats;
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    if (x->cursor == 0)
        x->round = (struct backlogs){.due_ms = UINT64_MAX, .unthrottled_due_ms = UINT64_MAX};
    sched_backlogs_each(s->sched, &x->cursor, BACKLOG_LOOKS, add_backlog, s);
    if (x->cursor != 0)
        return;
    x->ready_age_ms = now_ms - PR_MIN(x->round.due_ms, now_ms);
    x->unthrottled_age_ms = now_ms - PR_MIN(x->round.unthrottled_due_ms, now_ms);
    tell_wanted(s, &x->round);
}

static void on_credit(struct shard *s, const struct peer *from, const struct wire_credit *m)
{
    (void)from;
    for (size_t i = 0; i < m->n; i++)
        if (m->items[i].has_rate)
            sched_dest_has_rate(s->sched, sched_shard_now(s), m->items[i].destination, m->items[i].pool);
}

_Static_assert((int)PR_PROVIDER_LABELS < (int)SCHED_GROUPS_MAX, "a group for each label");

unsigned sched_shard_provider_of(void *data, struct pr_slice destination)
{
    const struct shard *s = data;
    return pr_provider_label(s->config, s->o.metrics, destination);
}

static void tell(struct shard *s, unsigned provider, unsigned state, uint64_t now, int64_t *told)
{
    if ((int64_t)now != *told)
        pr_metric_add(s->o.metrics, SM_QUEUE_BY_PROVIDER, provider, state, 0, (int64_t)now - *told);
    *told = (int64_t)now;
}

/* The core keeps the sums of its shard. Their changes are added to the metrics, which hold the total of all shards of
 * the process. */
static void tell_providers(struct shard *s)
{
    for (unsigned i = 0; i <= PR_PROVIDER_LABELS; i++) {
        struct sched_group_info g = {0};
        if (s->leading)
            g = sched_group_rows(s->sched, i);
        tell(s, i, 0, g.ready, &s->stats->told_providers[i][0]);
        tell(s, i, 1, g.scheduled, &s->stats->told_providers[i][1]);
    }
}

static void watch(struct shard *s)
{
    pr_fsm_by_age(s->fsm, sched_shard_now(s).wall.ms, sched_sm_age_below_ms, SM_AGES - 1, s->stats->by_age);
    if (s->leading)
        look_at_backlogs(s);
    sched_shard_update_view(s);
    if (s->leading)
        make_report(s);
    sched_shard_tell_bus_state(s);
    tell_providers(s);
    sched_shard_add_growth(s, SM_STORAGE_ROWS_READ, 0, 0, pr_stage_rows_read(s->stage), &s->stats->told_rows_read);
}

static void step_down(struct shard *s)
{
    tell_providers(s);
    tell_wanted(s, &(struct backlogs){0});
    s->stats->cursor = 0;
}

const struct shard_part sched_shard_stats_part = {SHARD_STATE(stats), .watch = watch, .taken_over = taken_over,
                                                  .step_down = step_down, .credit = on_credit};
