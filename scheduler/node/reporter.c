#include "scheduler/node/reporter.h"

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/wire/version.h"
#include "scheduler/node/lease_watch.h"
#include "scheduler/state/leases.h"

enum { LOOK_MS = 200, TELL_MS = 900 };

struct reporter {
    struct node *n;
    struct pr_worker *worker;
    uv_timer_t timer;
    pr_mono told;
    unsigned looks;
    uint64_t digest; /* of what others should hear at once */
    struct wire_shard_report led[WIRE_SHARDS_MAX];
};

static uint64_t look_at_replicas(struct reporter *r, struct wire_node_report *report, pr_mono now)
{
    struct node *n = r->n;
    uint64_t digest = 0;
    unsigned ticket = sched_replicas_enter(&n->replicas);
    REPLICAS_EACH (shard, &n->replicas) {
        struct wire_shard_report *s = &r->led[report->n];
        uint64_t leader = sched_shard_report(n->replicas.of[shard], s);
        if (leader == n->identity.id) {
            const uint64_t facts[] = {shard, s->term, s->revision, s->n, s->changing};
            digest = pr_hash(pr_slice(facts, sizeof facts), digest);
            report->n++;
        } else if (leader != 0) {
            sched_directory_follow(n->directory, shard, leader, s->term, now);
        }
    }
    sched_replicas_leave(&n->replicas, ticket);
    return digest;
}

static void tell(struct node *n, struct wire_node_report *report)
{
    struct cluster_map *map = sched_join_known(n->join);
    struct pr_buf frame = {0};
    for (size_t i = 0; map != NULL && map->c.feature_level >= WIRE_LEVEL_PLACEMENT && i < map->c.n; i++) {
        uint64_t to = map->c.members[i].id;
        if (to == n->identity.id)
            continue;
        report->promise = sched_leases_promise(n->leases, to, pr_clock_now().mono);
        pr_buf_clear(&frame);
        pr_wire_node_report_encode(report, &frame);
        pr_peers_send(sched_peer_lanes_peers(n->peers), to, PR_PEER_RAFT, WIRE_TO_NODE, pr_buf_slice(&frame));
    }
    pr_buf_fini(&frame);
    sched_cluster_map_unref(map);
}

static void look(uv_timer_t *t)
{
    struct reporter *r = t->data;
    struct node *n = r->n;
    pr_mono now = pr_clock_now().mono;
    if (sched_lease_watch_look(n, now, ++r->looks % (1000 / LOOK_MS) == 0))
        r->told = (pr_mono){0};
    if (n->free_bytes == 0) /* not measured yet */
        return;
    struct pr_config *config = sched_node_config(n);
    struct wire_node_report report = {.free_bytes = n->free_bytes,
                                      .admission = n->admission,
                                      .nearly_full = n->free_bytes / 2 < config->queue.free_space_low,
                                      .led = r->led};
    pr_config_unref(config);
    uint64_t digest = look_at_replicas(r, &report, now);
    sched_directory_hear(n->directory, n->identity.id, &report, now);
    if (digest == r->digest && pr_mono_since(now, r->told) < TELL_MS)
        return;
    r->digest = digest;
    r->told = now;
    tell(n, &report);
}

void sched_reporter_hear(struct node *n, const struct pr_peer_frame *frame)
{
    struct pr_arena arena = {0};
    struct wire_node_report report;
    if (pr_wire_node_report_decode(frame->bytes, &arena, &report) == 0) {
        sched_directory_hear(n->directory, frame->from, &report, pr_clock_now().mono);
        sched_leases_hear(n->leases, frame->from, &report.promise, pr_clock_now().mono);
    }
    pr_arena_fini(&arena);
}

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    struct reporter *r = data;
    (void)w;
    (void)uv_timer_init(loop, &r->timer);
    r->timer.data = r;
    (void)uv_timer_start(&r->timer, look, 0, LOOK_MS);
    return 0;
}

static void on_stop(struct pr_worker *w, void *data)
{
    (void)w;
    uv_close((uv_handle_t *)&((struct reporter *)data)->timer, NULL);
}

int sched_reporter_start(struct node *n, struct reporter **ret)
{
    static const struct pr_worker_ops ops = {.start = on_start, .stop = on_stop};
    struct reporter *r = pr_new(struct reporter);
    r->n = n;
    int rc = pr_worker_start(&ops, r, "reporter", &r->worker);
    if (rc == 0)
        *ret = r;
    else
        pr_free(r);
    return rc;
}

void sched_reporter_stop(struct reporter *r)
{
    if (r == NULL)
        return;
    pr_worker_stop(r->worker);
    pr_worker_join(r->worker);
    pr_free(r);
}
