/* sim_frames: counts the frames of clusters of 3 to 100 machines, idle and for each message. Each machine has a
 * scheduler, an ingress and a deliverer, and takes its share of a billion messages a day on 100.
 *
 * The placement, the ingresses' choice of shards and the intervals are the program's own. The frames that a commit, a
 * job and a heartbeat cause are a model; tests/bench/costs.py measures real processes. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/wire/detour.h"
#include "common/wire/version.h"
#include "ingress/cluster/pick.h"
#include "scheduler/member/planner.h"
#include "scheduler/storage/raft/raft_host.h"

enum { INGRESS_LANES = 4, DELIVERER_LANES = 12, PER_SECOND = 116, WARM_MS = 10000, RUN_MS = 20000, COMMIT_MS = 2 };
enum { JOB_FRAMES = 3 /* job, result, acknowledgement */, ENQUEUE_FRAMES = 2, PINGS_PER_5_S = 2 };

struct lane {
    struct ing_picker picker;
    uint64_t used_ms[ING_NODES_MAX];
};

struct world {
    struct wire_cluster c;
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct ing_shard_view views[ING_SHARDS_MAX];
    uint64_t commit_ends_ms[ING_SHARDS_MAX];
    struct lane lanes[WIRE_MEMBERS_MAX * INGRESS_LANES];
    struct pr_arena arena;
    struct pr_rng rng;
};

static struct world *found(size_t n)
{
    struct world *w = pr_new(struct world);
    w->c = (struct wire_cluster){.cluster_id = 1,
                                 .revision = 1,
                                 .next_id = n + 1,
                                 .n_homes = 12,
                                 .feature_level = WIRE_FEATURE_LEVEL,
                                 .members = w->members,
                                 .n = n};
    for (size_t i = 0; i < n; i++)
        w->members[i] = (struct wire_member){.id = i + 1, .voter = i < 5};
    sched_planner_found(&w->c, 3, &w->arena);
    for (uint32_t s = 0; s < pr_wire_shards_end(&w->c); s++) {
        bool placed = w->c.n_places > 0, open = !placed || w->c.places[s].life == WIRE_SHARD_OPEN;
        w->views[s] = (struct ing_shard_view){
            .leader = true,
            .closed = !open,
            .node = (uint32_t)(placed && open ? w->c.places[s].leader - 1 : s % ING_FEW_LEADERS),
            .window_left = UINT32_MAX};
    }
    for (size_t i = 0; i < n * INGRESS_LANES; i++)
        ing_picker_init(&w->lanes[i].picker, i);
    pr_rng_init(&w->rng, n);
    return w;
}

static size_t followers(const struct world *w, uint32_t shard)
{
    return (shard == 0 || w->c.n_places == 0 ? w->c.n : w->c.places[shard].n) - 1;
}

/* A second of a link that is not idle: the node's beats, and the lane's heartbeat and HELLO with its answer. */
static double link_frames(void) { return 1000.0 / (double)WIRE_CLUSTER_BEAT_MS + 3; }

static double idle_frames(const struct world *w)
{
    struct raft_host_settings raft;
    double n = (double)w->c.n, raft_frames = 0;
    pr_raft_host_settings_default(&raft);
    for (uint32_t s = 0; s < pr_wire_shards_end(&w->c); s++)
        raft_frames += 2.0 * (double)followers(w, s) * 1000 / raft.heartbeat_ms;
    double reports = n * (n - 1), first_lanes = 2 * n * n * link_frames();
    double connections = 2 * n * n * (INGRESS_LANES + DELIVERER_LANES) + 3 * n * (n - 1);
    return raft_frames + reports + first_lanes + connections * (double)PINGS_PER_5_S / 5;
}

static double send_one(struct world *w, uint64_t ms)
{
    size_t i = pr_rng_below(&w->rng, w->c.n * INGRESS_LANES);
    struct lane *l = &w->lanes[i];
    size_t s = ing_pick_shard(&l->picker, w->views, pr_wire_shards_end(&w->c), 10000, (pr_mono){ms});
    uint64_t *used_ms = &l->used_ms[w->views[s].node], awake_ms = PR_MIN(ms - *used_ms, (uint64_t)WIRE_IDLE_AFTER_MS);
    double frames =
        ENQUEUE_FRAMES + JOB_FRAMES + (i % INGRESS_LANES == 0 ? 0 : link_frames() * (double)awake_ms / 1000);
    *used_ms = ms;
    if (ms >= w->commit_ends_ms[s]) { /* otherwise it shares the next entry */
        frames += 2.0 * (double)followers(w, (uint32_t)s);
        w->commit_ends_ms[s] = ms + COMMIT_MS;
    }
    return frames;
}

static double message_frames(struct world *w)
{
    double frames = 0;
    uint64_t sent = 0, counted = 0;
    for (uint64_t ms = 1; ms <= RUN_MS; ms++)
        for (; sent < ms * PER_SECOND * w->c.n / 1000; sent++) {
            double own = send_one(w, ms);
            frames += ms > WARM_MS ? own : 0;
            counted += ms > WARM_MS;
        }
    return frames / (double)counted;
}

int main(void)
{
    static const size_t sizes[] = {3, 9, 18, 48, 100};
    double first = 0, last = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(sizes); i++) {
        struct world *w = found(sizes[i]);
        last = message_frames(w);
        first = i == 0 ? last : first;
        printf("%zu machines: %.0f frames a second for each when idle, and %.1f more for a message\n", sizes[i],
               idle_frames(w) / (double)sizes[i], last);
        pr_arena_fini(&w->arena);
        pr_free(w);
    }
    if (last <= 1.1 * first)
        return 0;
    (void)fputs("a message causes more frames in a large cluster\n", stderr);
    return 1;
}
