#include "scheduler/member/eviction.h"

#include "common/base/scan.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/placement.h"

enum { VOTERS_TO_SPARE_ONE = 3 };

uint32_t sched_pod_ordinal(struct pr_slice own, struct pr_slice name)
{
    size_t hyphen = pr_slice_rfind(own, '-');
    uint32_t ordinal = 0;
    if (hyphen == SIZE_MAX || !pr_slice_starts(name, pr_slice_head(own, hyphen + 1)) ||
        pr_parse_u32(pr_slice_from(name, hyphen + 1), UINT32_MAX, &ordinal) != 0)
        return UINT32_MAX;
    return ordinal;
}

static bool has_spare_voter(const struct wire_shard_report *r)
{
    size_t voters = 0, heard = 0;
    for (size_t i = 0; i < r->n; i++) {
        voters += r->replicas[i].votes;
        heard += r->replicas[i].votes && r->replicas[i].heard;
    }
    return heard > voters / 2 + 1;
}

static bool serves(const struct wire_shard_report *r, uint64_t member)
{
    for (size_t i = 0; i < r->n; i++)
        if (pr_wire_member_of(r->replicas[i].id) == member && r->replicas[i].votes && r->replicas[i].heard)
            return true;
    return false;
}

static bool should_vote(const struct wire_cluster *c, uint32_t shard, const struct wire_member *m)
{
    if (shard == 0 || shard >= c->n_places)
        return m->voter;
    const struct wire_replica *replica = sched_place_of(&c->places[shard], m->id);
    return replica != NULL && !replica->going;
}

enum eviction_verdict sched_eviction_verdict(const struct wire_cluster *c, const struct wire_member *self,
                                             uint32_t pods, const struct wire_shard_report *r)
{
    size_t serving = 0, awaited = 0;
    if (has_spare_voter(r))
        return EVICTION_HARMLESS;
    if (should_vote(c, r->shard, self) && !serves(r, self->id))
        return EVICTION_AWAITED;
    for (const struct wire_member *m = c->members; m < c->members + c->n; m++) {
        if (sched_pod_ordinal(self->name, m->name) >= pods)
            continue;
        serving += serves(r, m->id);
        awaited += should_vote(c, r->shard, m) && !serves(r, m->id);
    }
    if (awaited > 0 || pods < VOTERS_TO_SPARE_ONE || sched_plan_holders(c) < VOTERS_TO_SPARE_ONE)
        return EVICTION_HARMLESS;
    return serves(r, self->id) || serving < 2 ? EVICTION_NEEDED : EVICTION_HARMLESS;
}
