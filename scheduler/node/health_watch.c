#include "scheduler/node/health_watch.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/net/problems.h"
#include "common/net/start_note.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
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

void sched_health_watch(struct node *n)
{
    struct pr_buf note = {0};
    if (pr_start_note_read(n->config->runtime_dir, "scheduler", &note)) /* a second one was started by mistake */
        pr_start_note_write(n->config->runtime_dir, "scheduler", NULL);
    pr_buf_fini(&note);
    watch_start(n, "ingress");
    watch_start(n, "deliverer");
    sched_consumers_each(n->consumers, watch_consumer, n->log);
    struct cluster_map *map = sched_node_cluster(n);
    bool should_tolerate_loss =
        map != NULL && map->c.n >= TOLERANT_MEMBERS && pr_clock_now().wall.ms >= n->started_ms + SOURCE_LEARN_MS;
    sched_cluster_map_unref(map);
    for (size_t i = 0; i < n->config->n_pools && sched_replicas_leads(&n->replicas, 0); i++)
        watch_pool(n, &n->config->pools[i], should_tolerate_loss);
}
