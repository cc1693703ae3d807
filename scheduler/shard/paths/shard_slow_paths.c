/* A path is slow when a deliverer's result says so, or when a flow's due mail has not left for a while, whatever the
 * cause (core/progress.h). Transactional flows then prefer the other sources of their pool (shard_flows.c), and jobs
 * that wait at a deliverer are taken back. Each leader finds this out for itself, and stores nothing. */
#include "scheduler/shard/paths/shard_slow_paths.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/net/failures.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_stops.h"
#include "scheduler/shard/paths/path_table.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"

enum { PATHS_MAX = 10000, FLOWS_PER_SECOND = 20000, RECALL_MS = 3000 };

static const char *own_destination(const struct flow_entry *f)
{
    return f->refusing != NULL ? f->refusing : f->destination;
}

static void tell(struct shard *s, const char *destination, const struct pr_conf_source *source, bool stalled)
{
    bool relay = pr_source_is_relay(source);
    pr_warn(s->o.log, "source_slow", PR_S("source", source->name), PR_S("dest", relay ? source->via.text : destination),
            PR_S("reason", stalled ? "no progress" : "deferrals"));
    if (relay && stalled)
        pr_problem(s->o.log, PR_PROBLEM_SERVER_FAILING, pr_slice_str(source->name), SLOW_PATH_AVOIDED_MS,
                   "Transactional mail makes no progress at the relay %s, and prefers the other sources of its pool.",
                   source->via.text);
}

static void found(struct shard *s, struct flow_entry *f, const struct pr_conf_source *source, bool stalled)
{
    struct shard_slow_paths *x = s->slow_paths;
    struct slow_path *p = sched_shard_slow_path(s, own_destination(f), source);
    if (source == NULL || source->nobody || (p == NULL && pr_map_count(&x->paths) >= PATHS_MAX))
        return;
    if (p == NULL) {
        p = pr_new(struct slow_path);
        (void)pr_map_put(&x->paths, sched_shard_path_key(own_destination(f), source), p);
        tell(s, own_destination(f), source, stalled);
    }
    x->found = sched_shard_now(s).mono;
    sched_slow_path_found(p, stalled, x->found);
    (void)sched_shard_flow_arrange(s, f);
    sched_shard_blocked_arrange(s);
}

/* NULL: it is not watched. */
static struct flow_entry *watched_flow_of(struct shard *s, const struct sched_ref *job)
{
    bool suspended;
    if (pr_list_empty(&s->slow_paths->watched))
        return NULL;
    struct flow_entry *f = pr_map_get(&s->flow_ids, sched_flow_at_lane(s->sched, job, &suspended));
    return f != NULL && sched_shard_flow_is_watched(f) ? f : NULL;
}

void sched_shard_slow_paths_job_ends(struct shard *s, const struct sched_ref *job, const struct wire_result *r)
{
    struct flow_entry *f = watched_flow_of(s, job);
    if (f == NULL)
        return;
    struct pr_slice source = sched_attempt_source(s->sched, job);
    if (r != NULL && r->source_slow)
        found(s, f, pr_config_source_named(s->config, source), false);
    if (pr_slice_eq_str(source, f->source))
        f->progress.ended += r != NULL;
    else
        f->left_behind -= f->left_behind > 0;
}

enum take_back_cause sched_shard_slow_paths_recall(struct shard *s, const struct sched_ref *ref)
{
    const struct flow_entry *f = watched_flow_of(s, ref);
    if (f == NULL)
        return TAKE_BACK_NONE;
    struct pr_slice name = sched_attempt_source(s->sched, ref);
    const struct slow_path *p = sched_shard_slow_path(s, own_destination(f), pr_config_source_named(s->config, name));
    if (p == NULL || pr_slice_eq_str(name, f->source) || pr_mono_since(sched_shard_now(s).mono, p->found) > RECALL_MS)
        return TAKE_BACK_NONE;
    return p->stalled ? TAKE_BACK_STALLED : TAKE_BACK_STOPPED;
}

/* Mail that we hold back ourselves says nothing about its path. */
static uint64_t count_due(struct shard *s, struct flow_entry *f)
{
    size_t it = 0;
    const struct sched_dest_ref dest = {.destination = pr_slice_str(f->destination), .pool = pr_slice_str(f->source)};
    if (sched_flow_rows(s->sched, f->flow_id) == 0 || sched_shard_next_deliverer(s, &it) == NULL ||
        sched_shard_is_suspended(s, &dest))
        return 0;
    const struct sched_flow_info info = sched_flow_info(s->sched, f->flow_id);
    uint64_t waiting = info.limited || !info.counted ? 0 : sched_flow_waiting(s->sched, f->flow_id);
    f->left_behind = PR_MIN(f->left_behind, info.issued);
    return info.issued - f->left_behind + waiting - PR_MIN(info.later, waiting);
}

static void watch_flow(struct shard *s, struct flow_entry *f, pr_mono now)
{
    uint64_t due = count_due(s, f);
    const struct pr_conf_source *source = due == 0 ? NULL : pr_config_source_named(s->config, pr_slice_str(f->source));
    if (sched_progress_stalls(&f->progress, due,
                              sched_slow_path_patience_ms(sched_shard_slow_path(s, own_destination(f), source)), now))
        found(s, f, source, true);
}

static void forget_old(struct shard *s, pr_mono now)
{
    struct pr_map *paths = &s->slow_paths->paths;
    SHARD_ARRAY(uint64_t) over = {0};
    size_t it = 0;
    uint64_t key;
    for (const struct slow_path *p; (p = pr_map_next(paths, &it, &key)) != NULL;)
        if (sched_slow_path_is_over(p, now))
            *SHARD_APPEND(over) = key;
    for (size_t i = 0; i < over.n; i++)
        pr_free(pr_map_del(paths, over.items[i]));
    if (over.n > 0)
        sched_shard_blocked_arrange(s);
    pr_free(over.items);
}

static void second(struct shard *s)
{
    struct shard_slow_paths *x = s->slow_paths;
    const struct pr_list *last = x->watched.prev;
    pr_mono now = sched_shard_now(s).mono;
    for (unsigned i = 0; i < FLOWS_PER_SECOND && !pr_list_empty(&x->watched); i++) {
        struct pr_list *node = pr_list_pop_front(&x->watched);
        pr_list_push_back(&x->watched, node);
        watch_flow(s, pr_list_entry(node, struct flow_entry, of_watched), now);
        if (node == last)
            break;
    }
    forget_old(s, now);
    if (x->found.ms != 0 && pr_mono_since(now, x->found) <= RECALL_MS)
        sched_take_back_stopped(s);
}

static void init(struct shard *s) { pr_list_init(&s->slow_paths->watched); }
static void forget(struct shard *s) { pr_map_fini_all(&s->slow_paths->paths); }

const struct shard_part sched_shard_slow_paths_part = {
    SHARD_STATE(slow_paths), .init = init, .fini = forget, .step_down = forget, .second = second,
};
