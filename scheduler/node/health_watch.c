#include "scheduler/node/health_watch.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/net/problems.h"
#include "common/net/start_note.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/objective/objective.h"
#include "scheduler/core/message_times.h"
#include "scheduler/state/stop_book.h"

enum { PROBLEM_MS = 3000, TOLERANT_MEMBERS = 3 };

static void watch_start(const struct node *n, const char *role)
{
    struct pr_buf note = {0};
    if (pr_start_note_read(n->config->runtime_dir, role, &note))
        pr_problem(n->log, PR_PROBLEM_START_FAILED, pr_slice_str(role), 0, "%s", pr_buf_cstr(&note));
    else
        pr_problem_end(n->log, PR_PROBLEM_START_FAILED, pr_slice_str(role));
    pr_buf_fini(&note);
}

static void watch_consumer(void *log, const struct consumer_status *s)
{
    if (s->here && s->failing)
        pr_problem(log, PR_PROBLEM_SERVER_FAILING, pr_slice_str(s->name), PROBLEM_MS,
                   "Events wait for the consumer %s (%s): %s", s->name, s->target, s->error);
}

static void watch_pool(const struct node *n, const struct pr_conf_pool *pool, bool should_tolerate_loss)
{
    const pr_mono now = pr_clock_now().mono;
    struct pr_map deliverers;
    pr_map_init(&deliverers, 0);
    for (size_t i = 0; i < pool->n_members; i++) {
        const struct pr_conf_source *s = pool->members[i].source;
        const struct pr_slice name = pr_slice_str(s->name);
        if (s->nobody || sched_stop_book_names(n->stops, SUSPENSION_SOURCE, name))
            continue;
        if (!sched_source_book_has(n->sources, name, now))
            pr_problem(n->log, PR_PROBLEM_LISTEN_FAILED, name, PROBLEM_MS,
                       "No deliverer can send from the source %s. Check that a machine has its address, or reaches its "
                       "proxy. Its mail uses other sources of the pool, or waits.",
                       s->name);
        should_tolerate_loss = should_tolerate_loss && pr_source_has_address(s) && s->n_deliverers == 0;
        sched_source_book_collect(n->sources, name, now, &deliverers);
    }
    if (should_tolerate_loss && pr_map_count(&deliverers) == 1)
        pr_problem(n->log, PR_PROBLEM_SINGLE_SENDER, pr_slice_str(pool->name), PROBLEM_MS,
                   "Only one machine has a source address of the pool %s, so its mail waits if that machine fails. Add "
                   "a source on another machine.",
                   pool->name);
    pr_map_fini(&deliverers);
}

/* The guard's suspensions, and that of all mail, are reported when they begin. */
static void watch_suspensions(struct node *n)
{
    struct suspensions l = {.only_of_gate = true, .now_ms = pr_clock_now().wall.ms};
    const uint64_t now_ms = sched_shard_stored_now_ms(n->replicas.of[0]);
    (void)!sched_api_known_suspensions(n, &l, &(uint64_t){0});
    l.only_of_gate = false; /* the others may be many, and each shard has a copy */
    (void)!sched_api_suspensions_add(n, 0, &l);
    const struct suspension *newest = NULL;
    size_t count = 0;
    for (size_t i = 0; i < l.n; i++) {
        const struct suspension *x = l.items[i];
        if (x->until_ms != UINT64_MAX || x->since_ms + SCHED_DAY_MS > now_ms || sched_suspension_cancels(x->limits) ||
            sched_suspension_origin(x) == SUSPENSION_BY_GUARD || sched_suspension_is_all(x->scope, x->name))
            continue;
        newest = newest == NULL || x->since_ms > newest->since_ms ? x : newest;
        count++;
    }
    struct pr_buf name = {0};
    if (newest != NULL) {
        sched_suspension_say(newest->scope, newest->name, &name);
        if (count > 1)
            pr_buf_printf(&name, " (and %zu more)", count - 1);
        pr_problem(
            n->log, PR_PROBLEM_STILL_SUSPENDED, PR_SLICE_LIT("suspensions"), PROBLEM_MS,
            "The %s %s has been suspended for over a day. Its mail waits, and bounces after %d days or a "
            "lifetime that you have set. See `postrider suspensions`, and resume it or give it an end with --for.",
            sched_suspension_scopes[newest->scope], pr_buf_cstr(&name), SCHED_AGE_MAX_DAYS);
    }
    pr_buf_fini(&name);
    sched_suspensions_fini(&l);
}

void sched_health_watch(struct node *n)
{
    struct pr_buf note = {0};
    if (pr_start_note_read(n->config->runtime_dir, "scheduler", &note)) /* a second one was started by mistake */
        pr_start_note_write(n->config->runtime_dir, "scheduler", NULL);
    pr_buf_fini(&note);
    watch_start(n, "ingress");
    watch_start(n, "deliverer");
    sched_consumers_each(n->consumers, watch_consumer, n->log);
    sched_objective_watch(n);
    struct cluster_map *map = sched_node_cluster(n);
    bool should_tolerate_loss =
        map != NULL && map->c.n >= TOLERANT_MEMBERS && pr_clock_now().wall.ms >= n->started_ms + SOURCE_LEARN_MS;
    sched_cluster_map_unref(map);
    for (size_t i = 0; i < n->config->n_pools && sched_replicas_leads(&n->replicas, 0); i++)
        watch_pool(n, &n->config->pools[i], should_tolerate_loss);
    if (sched_replicas_leads(&n->replicas, 0))
        watch_suspensions(n);
}
