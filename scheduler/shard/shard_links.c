#include "scheduler/shard/shard_links.h"

#include "common/net/problems.h"
#include "scheduler/shard/shard_internal.h"

enum {
    SILENT_MS = 10000, /* longer than a restart takes */
    PROBLEM_MS = 3000,
};

void sched_shard_links_second(struct shard *s)
{
    struct raft_members group;
    if (s->map == NULL || pr_mono_since(pr_clock_now().mono, s->led_since) < SILENT_MS)
        return;
    pr_raft_host_members(s->raft, &group);
    for (size_t i = 0; i < group.n; i++) {
        const struct raft_member *m = &group.items[i];
        const struct wire_member *listed = sched_cluster_by_id(&s->map->c, m->node);
        if (m->is_self || m->role == RAFT_MEMBER_SPARE || m->contact_ms < SILENT_MS || listed == NULL ||
            listed->leaving || listed->drained)
            continue;
        pr_problem(s->o.log, PR_PROBLEM_LINK_DOWN, listed->name, PROBLEM_MS,
                   "This scheduler hears nothing from the scheduler %.*s: that node is down, or the link to it. "
                   "Mail moves, but with one copy fewer.",
                   PR_SLICE_ARG(listed->name));
    }
}
