#include "scheduler/node/slow_watch.h"

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "scheduler/shard/shard_disk.h"

enum { DISK_FLOOR_MS = 150, STALL_FLOOR_MS = 50, HUNG_MS = 3000, PROBLEM_MS = 3000, NAMED_SILENT_MS = 10000 };

static void sample(struct slow_watch *w, struct node *n, pr_mono now)
{
    uint64_t passed_ms = w->looked.ms == 0 ? 0 : pr_mono_since(now, w->looked);
    uint64_t stall_ms = passed_ms - PR_MIN(passed_ms, (uint64_t)SLOW_WATCH_MS), write_ms = 0;
    REPLICAS_EACH (i, &n->replicas) {
        uint64_t ms = sched_shard_write_ms(n->replicas.of[i]);
        write_ms = PR_MAX(write_ms, ms);
    }
    w->looked = now;
    pr_delay_sample(&w->stalls, stall_ms, passed_ms);
    pr_delay_sample(&w->disk, write_ms - PR_MIN(write_ms, stall_ms), passed_ms - stall_ms);
}

static void judge(struct slow_watch *w, struct node *n, const struct wire_cluster *c, pr_mono now)
{
    uint32_t disks[WIRE_MEMBERS_MAX + 1] = {w->disk.peak_ms}, stalls[WIRE_MEMBERS_MAX + 1] = {w->stalls.peak_ms};
    size_t count = 1;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        const struct directory_node peer = sched_directory_node(n->directory, m->id, now);
        bool heard = peer.silent_ms <= DIRECTORY_FRESH_MS + (uint64_t)w->stalls.ms;
        if (m->id == n->identity.id || !heard || peer.delays.disk_ms == 0)
            continue;
        disks[count] = peer.delays.disk_ms;
        stalls[count++] = peer.delays.stall_ms;
    }
    if (pr_delay_judge(&w->stalls, STALL_FLOOR_MS, pr_delay_median(stalls, count), &w->probation, now))
        w->cause = WIRE_SLOW_STALLS;
    if (pr_delay_judge(&w->disk, DISK_FLOOR_MS, pr_delay_median(disks, count), &w->probation, now))
        w->cause = WIRE_SLOW_DISK;
    if (!pr_probation_lasts(&w->probation, now))
        w->cause = WIRE_SLOW_NO;
}

/* One node names them all, because a slow one may not answer the operator. */
static void name_slow_members(struct node *n, const struct wire_cluster *c, pr_mono now)
{
    static const char *const causes[WIRE_SLOW_NR] = {
        [WIRE_SLOW_DISK] = "its disk hangs, or writes much more slowly than the others. Check that disk",
        [WIRE_SLOW_STALLS] = "its process keeps stalling. Check its CPU limit, swapping and steal time",
    };
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        const struct directory_node peer = sched_directory_node(n->directory, m->id, now);
        if (peer.delays.slow != WIRE_SLOW_NO && peer.silent_ms < NAMED_SILENT_MS)
            pr_problem(n->log, PR_PROBLEM_SCHEDULER_SLOW, m->name, PROBLEM_MS,
                       "The scheduler %.*s is slow: %s. Where they can, the others lead its shards until it has "
                       "worked well for a while.",
                       PR_SLICE_ARG(m->name), causes[peer.delays.slow]);
    }
}

struct wire_node_delays sched_slow_watch_look(struct slow_watch *w, struct node *n, const struct wire_cluster *c,
                                              pr_mono now)
{
    unsigned ticket = sched_replicas_enter(&n->replicas);
    sample(w, n, now);
    judge(w, n, c, now);
    REPLICAS_EACH (i, &n->replicas)
        sched_shard_mute(n->replicas.of[i], w->cause != WIRE_SLOW_NO && w->disk.ms >= HUNG_MS);
    sched_replicas_leave(&n->replicas, ticket);
    uint64_t leader = sched_directory_leader(n->directory, 0, now);
    if (leader == 0 || leader == n->identity.id)
        name_slow_members(n, c, now);
    return (struct wire_node_delays){w->disk.peak_ms, w->stalls.peak_ms, w->cause};
}
