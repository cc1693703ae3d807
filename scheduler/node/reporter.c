#include "scheduler/node/reporter.h"

#include "common/base/alloc.h"
#include "common/net/bus/bus_roster.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/member/recovery.h"
#include "scheduler/node/lease_watch.h"
#include "scheduler/node/recovery.h"
#include "scheduler/node/replica_start.h"
#include "scheduler/node/slow_watch.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/state/leases.h"

enum { LOOK_MS = SLOW_WATCH_MS, TELL_MS = 900, REFUSED_MS = 5000 /* several attempts to connect */ };

struct reporter {
    struct node *n;
    struct pr_worker *worker;
    uv_timer_t timer;
    pr_mono told;
    unsigned looks;
    struct slow_watch slow;
    uint64_t refusals;
    pr_mono refused_until, admitted;
    uint64_t digest; /* of what others should hear at once */
    struct wire_shard_report led[WIRE_SHARDS_MAX];
    struct wire_unled_report unled[WIRE_SHARDS_MAX];
};

static struct wire_unled_report unled_report(struct node *n, uint32_t shard, const struct sched_shard_view *v)
{
    struct wire_unled_report u = {.shard = {.shard = shard, .term = v->term, .messages = v->counters.messages},
                                  .replica = pr_wire_replica_id(n->identity.id, n->replicas.generation[shard]),
                                  .last_term = v->raft.last_term,
                                  .last_index = PR_MAX(v->raft.last_index, v->applied),
                                  .damaged = sched_shard_is_lost(n->replicas.of[shard])};
    for (size_t i = 0; i < v->members.n && u.shard.n < WIRE_REPLICAS_MAX; i++)
        if (v->members.items[i].role == RAFT_MEMBER_VOTER)
            u.shard.replicas[u.shard.n++] = (struct wire_replica_report){.id = v->members.items[i].node, .votes = true};
    return u;
}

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
            continue;
        }
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[shard], &v);
        /* A learner never stands for election, so it would remember a dead leader for ever. */
        if (leader != 0 && v.raft.unled_ms < DIRECTORY_FRESH_MS)
            sched_directory_follow(n->directory, shard, leader, s->term, now);
        else
            r->unled[report->n_unled++] = unled_report(n, shard, &v);
    }
    sched_replicas_leave(&n->replicas, ticket);
    return digest;
}

/* A member that has missed a recovery gets the record too, because shard 0 cannot bring it. */
static void tell(struct node *n, const struct wire_cluster *c, struct wire_node_report report, pr_mono now)
{
    struct pr_buf record = {0}, frame = {0};
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        if (m->id == n->identity.id)
            continue;
        bool missed = sched_directory_recovered(n->directory, m->id) < report.recovered &&
                      sched_directory_node(n->directory, m->id, now).silent_ms <= DIRECTORY_FRESH_MS;
        if (missed && record.len == 0)
            pr_wire_cluster_encode(c, &record);
        report.record = missed ? pr_buf_slice(&record) : (struct pr_slice){0};
        report.promise = sched_leases_promise(n->leases, m->id, pr_clock_now().mono);
        pr_buf_clear(&frame);
        pr_wire_node_report_encode(&report, &frame);
        pr_peers_send(sched_peer_lanes_peers(n->peers), m->id, PR_PEER_RAFT, WIRE_TO_NODE, pr_buf_slice(&frame));
    }
    pr_buf_fini(&record);
    pr_buf_fini(&frame);
}

/* That is all that a removed member hears of its cluster. */
static bool is_refused(struct reporter *r, pr_mono now)
{
    uint64_t refusals = pr_bus_ctx_denied(r->n->bus_ctx);
    if (refusals != r->refusals)
        r->refused_until = pr_mono_add(now, REFUSED_MS);
    r->refusals = refusals;
    return now.ms < r->refused_until.ms || sched_join_is_gone(r->n->join);
}

/* Notes the recoveries first, so that no frame of an old group passes once the node has returned. */
static void take_stock(struct reporter *r, const struct wire_cluster *c, pr_mono now, struct wire_node_report *ret)
{
    struct node *n = r->n;
    struct pr_roster *roster = pr_bus_roster(n->bus_ctx);
    bool refused = is_refused(r, now);
    const struct directory_doubts doubts = {refused, roster == NULL ? 0 : roster->n};
    pr_roster_unref(roster);
    ret->recovered = sched_directory_fence(n->directory, c);
    ret->returning = sched_directory_return(n->directory, c, n->identity.id, doubts, now);
    n->shut_out = (refused && ret->returning) || sched_join_is_fenced(n->join) || sched_join_meets_old_member(n->join);
    if (!refused || !ret->returning || PR_MAX(c->n, doubts.roster) < 2)
        r->admitted = now;
    else if (pr_mono_since(now, r->admitted) >= RECOVERY_SILENT_MS)
        pr_problem(n->log, PR_PROBLEM_NODE_FENCED, PR_SLICE_LIT("refused"), REFUSED_MS,
                   "Another scheduler refuses this one, which therefore takes no part in elections. If it was removed "
                   "or replaced, stop it. Otherwise correct the keys, or stop the scheduler that refuses it.");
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
                                      .led = r->led,
                                      .unled = r->unled};
    pr_config_unref(config);
    struct cluster_map *map = sched_join_known(n->join);
    take_stock(r, &map->c, now, &report);
    report.delays = sched_slow_watch_look(&r->slow, n, &map->c, now);
    uint64_t digest = look_at_replicas(r, &report, now) + report.recovered * 2 + report.returning;
    digest = digest * WIRE_SLOW_NR + report.delays.slow;
    sched_directory_hear(n->directory, n->identity.id, &report, now);
    /* After a cold start all are returning, and the first elections wait for their reports. */
    bool due = digest != r->digest || report.returning || pr_mono_since(now, r->told) >= TELL_MS;
    if (due) {
        r->digest = digest;
        r->told = now;
        tell(n, &map->c, report, now);
        sched_node_name_lost_shards(n, &map->c, now);
    }
    sched_cluster_map_unref(map);
}

static void take_record(struct node *n, struct pr_slice record)
{
    struct cluster_map *map = NULL;
    if (sched_cluster_map_decode(record, &map) != 0)
        return;
    if (map->c.cluster_id == n->identity.cluster_id && sched_cluster_by_id(&map->c, n->identity.id) != NULL)
        sched_node_take_record(n, sched_cluster_map_ref(map));
    sched_cluster_map_unref(map);
}

void sched_reporter_hear(struct node *n, const struct pr_peer_frame *frame)
{
    struct pr_arena arena = {0};
    struct wire_node_report report;
    pr_mono now = pr_clock_now().mono;
    (void)sched_directory_contact(n->directory, now);
    if (pr_wire_node_report_decode(frame->bytes, &arena, &report) == 0) {
        if (report.record.len > 0 && n->join != NULL)
            take_record(n, report.record);
        sched_directory_hear(n->directory, frame->from, &report, now);
        sched_leases_hear(n->leases, frame->from, &report.promise, now);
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
    r->admitted = pr_clock_now().mono;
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
