/* The members of the group, and its leader.
 *
 * The cluster's record says who the members should be. Shard 0 has the original, under the key "cluster" in its gate
 * column family. The leader of every other shard copies it when shard 0 on its own node knows a newer one, and uses
 * only this copy. So a group never goes back to an older record, whoever leads it. Once a second the leader takes the
 * next step towards the record. When all steps are done and another member should lead, it hands over the leadership. */
#include "scheduler/shard/cluster/shard_cluster.h"

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/wire/version.h"
#include "scheduler/member/fitness.h"
#include "scheduler/shard/cluster/shard_planner.h"
#include "scheduler/shard/limits/shard_walls.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_parts.h"

enum {
    CHANGE_GAP_MS = 1000,
    CHANGE_GAP_MAX_MS = 60000,
    LED_MIN_MS = 5000,
    EDIT_WAIT_MS = 3000,
    LOST_GAP_MS = 10000,
    SILENT_MS = 10000, /* longer than a restart takes */
    STUCK_MS = 20000,
    PROBLEM_MS = 3000,
};

struct shard_cluster {
    bool map_open;              /* a newer record has been proposed */
    bool changing;              /* a change of members, or a transfer, is under way */
    bool leaving;
    pr_mono change_next;        /* earliest time of the next change */
    uint64_t change_wait_ms;
    struct admin_request *edit; /* an edit that removes a voter: waits until the remaining ones have answered; a reference, or NULL */
    pr_mono edit_asked;
};

static bool lone(const struct shard *s) { return s->o.to_peer == NULL; }

/* Reads the newest record that this replica has applied. */
static void read_record(struct shard *s)
{
    struct pr_row row = {.kind = ROW_CLUSTER};
    struct cluster_map *m = NULL;
    if (pr_row_read(s->stage, &row, &s->turn) == 0 && sched_cluster_map_decode(row.bytes, &m) != 0)
        sched_shard_fatal(s, "the record of the cluster's members is damaged; restore this node, or replace it");
    if (m == NULL || (s->map != NULL && m->c.revision <= s->map->c.revision)) {
        sched_cluster_map_unref(m);
        return;
    }
    if (m->c.feature_level > WIRE_FEATURE_LEVEL)
        sched_shard_fatal(
            s, "this version is older than what the members of its cluster already use; install the newer one");
    sched_cluster_map_unref(s->map);
    s->map = m;
    if (s->o.id == 0)
        s->o.on_cluster(s->o.data, sched_cluster_map_ref(m));
}

static void record_ended(struct shard *s, void *data, int error)
{
    struct admin_request *r = *(struct admin_request **)data;
    s->cluster->map_open = false;
    if (error == 0)
        read_record(s);
    if (r != NULL)
        sched_shard_admin_finish(r, error);
    sched_admin_request_unref(r);
}

/* r: the request that waits for it, or NULL. */
static void propose_record(struct shard *s, const struct wire_cluster *c, struct admin_request *r)
{
    static const struct waiter_ops ops = {.size = sizeof(struct admin_request *), .ended = record_ended};
    struct pr_buf value = {0};
    pr_wire_cluster_encode(c, &value);
    r = sched_admin_request_ref(r);
    s->cluster->map_open = true;
    if (sched_shard_put(s, &(struct pr_row){ROW_CLUSTER, .bytes = pr_buf_slice(&value)}, &ops, &r) != 0)
        record_ended(s, &r, PR_EUNAVAIL);
    pr_buf_fini(&value);
}

static void copy_record(struct shard *s, const struct wire_cluster *c)
{
    if (s->cluster->map_open || (s->map != NULL && s->map->c.revision >= c->revision))
        return;
    propose_record(s, c, NULL);
}

/* Shard 0: allows the features that all members support. An older record rises without waiting for a member that is
 * down, because the shards write at WIRE_LEVEL_OLDEST anyway. */
static void raise_level(struct shard *s)
{
    uint32_t levels[WIRE_MEMBERS_MAX];
    if (s->map == NULL || s->cluster->map_open)
        return;
    struct wire_cluster next = s->map->c;
    for (size_t i = 0; i < next.n; i++)
        levels[i] = s->o.level(s->o.data, next.members[i].id);
    next.feature_level = pr_wire_cluster_level(PR_MAX(next.feature_level, (uint32_t)WIRE_LEVEL_OLDEST), levels, next.n);
    if (next.feature_level == s->map->c.feature_level)
        return;
    next.revision++;
    propose_record(s, &next, NULL);
    pr_info(s->o.log, "cluster_level", PR_U("level", next.feature_level));
}

static bool counts_on(void *data, uint64_t member)
{
    struct shard *s = data;
    struct raft_members group;
    pr_raft_host_members(s->raft, &group);
    if (s->map->c.n_places == 0)
        return sched_cluster_counts_on(&group, member) || s->o.counts_on(s->o.data, member, s->map->c.revision);
    for (uint32_t shard = 1; shard < s->map->c.n_places; shard++)
        if (sched_cluster_replica_of(&s->map->c, shard, member) != 0)
            return true;
    return sched_cluster_counts_on(&group, member);
}

/* Shard 0: forgets removed members when every group has applied the change, so that they can no longer connect. */
static void forget_removed(struct shard *s)
{
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster next;
    if (s->map != NULL && !s->cluster->map_open && !s->cluster->changing &&
        sched_cluster_forget(&s->map->c, counts_on, s, members, &next))
        propose_record(s, &next, NULL);
}

/* Shard 0. Edits go first, because the planner may have work for minutes. */
static void plan(struct shard *s)
{
    if (s->map == NULL || s->cluster->map_open || s->cluster->edit != NULL)
        return;
    const struct wire_cluster *next = sched_shard_planner_next(s);
    if (next != NULL)
        propose_record(s, next, NULL);
}

/* ---- steps ---- */

static void on_changed(void *data, int status)
{
    struct shard *s = data;
    s->cluster->changing = false;
    s->cluster->change_wait_ms = status == 0 ? CHANGE_GAP_MS : PR_MIN(s->cluster->change_wait_ms * 2, (uint64_t)CHANGE_GAP_MAX_MS);
    s->cluster->change_next = pr_mono_add(pr_clock_now().mono, s->cluster->change_wait_ms);
    if (status != 0 && status != PR_ECLOSED)
        pr_info(s->o.log, "shard_change_undone", PR_U("shard", s->o.id), PR_S("reason", pr_strerror(status)));
}

static void change(struct shard *s, const struct cluster_step *step)
{
    static const char *const names[] = {[RAFT_CHANGE_ADD] = "add",
                                        [RAFT_CHANGE_PROMOTE] = "promote",
                                        [RAFT_CHANGE_DEMOTE] = "demote",
                                        [RAFT_CHANGE_REMOVE] = "remove"};
    s->cluster->changing = true;
    pr_info(s->o.log, "shard_change", PR_U("shard", s->o.id), PR_S("op", names[step->op]), PR_U("member", pr_wire_member_of(step->id)));
    int rc = pr_raft_host_change(s->raft, step->op, step->id, on_changed, s);
    if (rc != 0)
        on_changed(s, rc);
}

/* False: that member does not answer. */
static bool transfer(struct shard *s, uint64_t to)
{
    int rc = pr_raft_host_transfer(s->raft, to, on_changed, s);
    s->cluster->changing = rc == 0;
    if (rc == 0)
        pr_info(s->o.log, "shard_transfer", PR_U("shard", s->o.id), PR_U("member", pr_wire_member_of(to)));
    else if (rc != PR_EUNAVAIL)
        on_changed(s, rc);
    return rc != PR_EUNAVAIL;
}

static bool is_slow(const struct shard *s, uint64_t member)
{
    const struct directory_node node = sched_directory_node(s->o.directory, member, pr_clock_now().mono);
    return node.delays.slow != WIRE_SLOW_NO && node.silent_ms < SILENT_MS;
}

/* Every change of leader that is not an election. must: this node stops, or leaves the group, so any voter is better. */
static void hand_over(struct shard *s, const struct wire_cluster *goal, const struct raft_members *group, bool must)
{
    struct wire_peer_clock states[RAFT_MEMBERS_MAX];
    struct pr_raft_host_stats stats;
    bool slow[RAFT_MEMBERS_MAX], unfit[RAFT_MEMBERS_MAX];
    pr_raft_host_stats(s->raft, &stats);
    for (size_t i = 0; i < group->n; i++) {
        slow[i] = is_slow(s, pr_wire_member_of(group->items[i].node));
        states[i] = sched_shard_walls_of(s, pr_wire_member_of(group->items[i].node));
    }
    bool yields = sched_fitness_judge(goal, group, states, slow, must, unfit);
    if (!yields && pr_mono_since(pr_clock_now().mono, s->led_since) < LED_MIN_MS)
        return;
    for (size_t tries = 0; tries < group->n; tries++) {
        uint64_t to = sched_cluster_successor(goal, s->o.id, group, unfit, stats.last_index);
        if (to == 0)
            break;
        if (transfer(s, to))
            return;
        for (size_t i = 0; i < group->n; i++)
            unfit[i] = unfit[i] || group->items[i].node == to;
    }
    if (must)
        (void)transfer(s, 0);
}

static void try_edit(struct shard *s);

static void take_step(struct shard *s)
{
    pr_mono now = pr_clock_now().mono;
    struct raft_members group;
    if (s->map == NULL || s->cluster->changing || s->cluster->leaving || s->cluster->map_open || now.ms < s->cluster->change_next.ms)
        return;
    pr_raft_host_members(s->raft, &group);
    struct wire_cluster goal = sched_cluster_goal(&s->map->c, s->o.id, &s->turn);
    if (goal.n == 0) /* retired */
        return;
    struct cluster_step step = sched_cluster_next_step(&goal, &group);
    if (step.type == CLUSTER_STEP_CHANGE)
        change(s, &step);
    else
        hand_over(s, &goal, &group, step.type == CLUSTER_STEP_TRANSFER);
}

static void take_over(struct shard *s)
{
    s->cluster->changing = s->cluster->map_open = false;
    s->cluster->change_wait_ms = CHANGE_GAP_MS;
    s->cluster->change_next = (pr_mono){0};
    if (!lone(s))
        read_record(s);
}

static uint64_t silence_ms(const struct raft_members *group, uint64_t id)
{
    for (size_t i = 0; i < group->n; i++)
        if (pr_wire_member_of(group->items[i].node) == id)
            return group->items[i].is_self ? 0 : group->items[i].contact_ms;
    return 0;
}

/* Finds a node that has come back without its disk, while the member of the same name has been silent for long enough.
 * The node must have asked for a place for the same time, because after an outage its disk may be mounted only a little
 * later. */
static const struct wire_member *find_lost(struct shard *s, struct pr_arena *arena)
{
    uint64_t after = s->config->cluster.replace_after_ms;
    struct raft_members group;
    struct wire_member *asking = pr_arena_alloc(arena, WIRE_MEMBERS_MAX * sizeof *asking);
    size_t n = s->o.asking(s->o.data, after, arena, asking, WIRE_MEMBERS_MAX);
    pr_raft_host_members(s->raft, &group);
    for (size_t i = 0; i < n; i++) {
        const struct wire_member *m = sched_cluster_by_name(&s->map->c, asking[i].name);
        if (m != NULL && !m->leaving && silence_ms(&group, m->id) >= after)
            return &asking[i];
    }
    return NULL;
}

/* Shard 0: replaces a lost member automatically, by the same rules as for an operator's request. A new leader must wait
 * first, because it has heard from nobody yet. */
static void replace_lost(struct shard *s)
{
    pr_mono now = pr_clock_now().mono;
    uint64_t after = s->config->cluster.replace_after_ms;
    if (after == 0 || pr_mono_since(now, s->led_since) < after || pr_mono_since(now, s->cluster->edit_asked) < LOST_GAP_MS ||
        s->map == NULL || s->cluster->map_open || s->cluster->changing || s->cluster->edit != NULL)
        return;
    struct admin_request *r = sched_admin_request_new(ADMIN_CLUSTER);
    const struct wire_member *lost = find_lost(s, &r->edit_arena);
    if (lost != NULL) {
        r->cluster.edit = (struct cluster_edit){.op = CLUSTER_REPLACE, .name = lost->name, .joining = *lost};
        r->cluster.by_itself = true;
        sched_shard_cluster_edit(s, r);
    }
    sched_admin_request_unref(r);
}

static void name_silent_members(struct shard *s)
{
    struct raft_members group;
    if (s->map == NULL || pr_mono_since(pr_clock_now().mono, s->led_since) < SILENT_MS)
        return;
    pr_raft_host_members(s->raft, &group);
    for (size_t i = 0; i < group.n; i++) {
        const struct raft_member *m = &group.items[i];
        const struct wire_member *listed = sched_cluster_by_id(&s->map->c, pr_wire_member_of(m->node));
        if (m->is_self || m->role == RAFT_MEMBER_SPARE || listed == NULL || listed->leaving || listed->drained ||
            is_slow(s, listed->id))
            continue;
        if (m->contact_ms < SILENT_MS) {
            if (m->stuck_ms >= STUCK_MS && m->role == RAFT_MEMBER_VOTER && !m->fetching)
                pr_problem(s->o.log, PR_PROBLEM_LINK_DOWN, listed->name, PROBLEM_MS,
                           "The scheduler %.*s answers, but stores nothing that this one sends, so new mail has one copy fewer. "
                           "Check its disk, and whether the link passes large packets (MTU).",
                           PR_SLICE_ARG(listed->name));
            continue;
        }
        if (s->map->c.n_places > 0 && sched_directory_node(s->o.directory, listed->id, pr_clock_now().mono).silent_ms < SILENT_MS)
            continue; /* its new replica has not started yet */
        pr_problem(s->o.log, PR_PROBLEM_LINK_DOWN, listed->name, PROBLEM_MS,
                   "This scheduler cannot reach the scheduler %.*s: that node or the link to it is down. Shards that still have a majority "
                   "work with one copy fewer.",
                   PR_SLICE_ARG(listed->name));
    }
}

static void watch(struct shard *s)
{
    if (lone(s))
        return;
    read_record(s);
    if (!s->leading)
        return;
    if (s->cluster->leaving) {
        sched_shard_leave(s); /* try again, in case the last attempt failed */
        return;
    }
    if (s->o.id == 0) {
        copy_record(s, &s->o.founding->c);
        raise_level(s);
        forget_removed(s);
        replace_lost(s);
    } else if (!s->cluster->changing) { /* take a new record only when no change from the previous one is under way */
        struct cluster_map *map = s->o.cluster(s->o.data);
        copy_record(s, &map->c);
        sched_cluster_map_unref(map);
    }
    if (s->cluster->edit != NULL)
        try_edit(s);
    name_silent_members(s);
    take_step(s);
    if (s->o.id == 0)
        plan(s);
}

void sched_shard_leave(struct shard *s)
{
    struct raft_members group;
    struct wire_cluster goal = {0};
    s->cluster->leaving = true;
    if (lone(s) || !s->leading || s->raft == NULL || s->cluster->changing)
        return;
    if (s->map != NULL)
        goal = sched_cluster_goal(&s->map->c, s->o.id, &s->turn);
    pr_raft_host_members(s->raft, &group);
    hand_over(s, &goal, &group, true);
}

/* ---- edits ---- */

/* True if the edit takes a voter away. A drained node counts, because it will be stopped soon. */
static bool takes_a_voter(enum cluster_edit_op op)
{
    return op == CLUSTER_DEMOTE || op == CLUSTER_REMOVE || op == CLUSTER_REPLACE || op == CLUSTER_DRAIN;
}

static void commit_edit(struct shard *s, struct admin_request *r, const struct wire_cluster *next)
{
    r->cluster.revision = r->dry_run ? s->map->c.revision : next->revision;
    if (r->dry_run)
        sched_shard_admin_finish(r, 0);
    else
        propose_record(s, next, r);
}

/* The members of the group with what they have sent since the edit was requested. The member named in the edit keeps
 * its older contact time, because it may be replaced only if it is silent. */
static void group_since(struct shard *s, const struct admin_request *r, uint64_t waited_ms, struct raft_members *ret)
{
    const struct wire_member *named = sched_cluster_by_name(&s->map->c, r->cluster.edit.name);
    pr_raft_host_members(s->raft, ret);
    for (size_t i = 0; i < ret->n; i++) {
        struct raft_member *m = &ret->items[i];
        if (!m->is_self && m->contact_ms > waited_ms && (named == NULL || pr_wire_member_of(m->node) != named->id))
            m->contact_ms = UINT64_MAX;
    }
}

static void note_replace(struct shard *s, const struct admin_request *r, int rc)
{
    if (rc == 0)
        pr_info(s->o.log, "member_replace", PR_SL("node", r->cluster.edit.name), PR_S("why", "its disk is new, and the old one silent"));
    else
        pr_warn(s->o.log, "member_not_replaced", PR_SL("node", r->cluster.edit.name), PR_S("reason", r->cluster.refusal));
}

/* Decides about an edit after the members had time to answer. Otherwise a node that died a moment ago would still be
 * counted, and the last working voter might be removed. */
static void try_edit(struct shard *s)
{
    struct admin_request *r = s->cluster->edit;
    struct raft_members group;
    struct wire_cluster next;
    uint64_t waited_ms = pr_mono_since(pr_clock_now().mono, s->cluster->edit_asked);
    if (s->map == NULL || s->cluster->map_open)
        return;
    group_since(s, r, waited_ms, &group);
    const struct wire_member *named = sched_cluster_by_name(&s->map->c, r->cluster.edit.name);
    bool replace = r->cluster.edit.op == CLUSTER_REPLACE;
    r->cluster.edit.unled = replace && named != NULL && s->map->c.n_places == 0 && !s->o.all_led(s->o.data, named->id);
    int rc = sched_cluster_edit_apply(&s->map->c, &r->cluster.edit, &group, &s->turn, &next, &r->cluster.refusal);
    if (rc == 0 && (r->cluster.refusal = sched_shard_planner_refusal(s, &r->cluster.edit)) != NULL)
        rc = replace || r->cluster.edit.op == CLUSTER_DRAIN ? PR_EUNAVAIL : PR_ENOSPC;
    /* A member that died a moment ago still counts as running, and a group that has just lost its majority needs a
     * moment to notice that it has no leader. */
    bool may_be_dead = rc == PR_ECONFLICT && named != NULL && silence_ms(&group, named->id) > waited_ms;
    if ((rc == PR_EUNAVAIL || (replace && (rc == 0 || may_be_dead))) && waited_ms < EDIT_WAIT_MS)
        return;
    s->cluster->edit = NULL;
    if (r->cluster.by_itself)
        note_replace(s, r, rc);
    if (rc == 0)
        commit_edit(s, r, &next);
    else
        sched_shard_admin_finish(r, rc);
    sched_admin_request_unref(r);
}

void sched_shard_cluster_edit(struct shard *s, struct admin_request *r)
{
    struct raft_members group;
    struct wire_cluster next;
    if (lone(s) || s->cluster->edit != NULL) {
        sched_shard_admin_finish(r, PR_EAGAIN);
        return;
    }
    if (takes_a_voter(r->cluster.edit.op) || s->map == NULL || s->cluster->map_open) {
        s->cluster->edit = sched_admin_request_ref(r);
        s->cluster->edit_asked = pr_clock_now().mono;
        return;
    }
    pr_raft_host_members(s->raft, &group);
    int rc = sched_cluster_edit_apply(&s->map->c, &r->cluster.edit, &group, &s->turn, &next, &r->cluster.refusal);
    if (rc == 0)
        commit_edit(s, r, &next);
    else
        sched_shard_admin_finish(r, rc);
}

static void step_down(struct shard *s)
{
    if (s->cluster->edit == NULL)
        return;
    sched_shard_admin_finish(s->cluster->edit, PR_ENOTLEADER);
    sched_admin_request_unref(s->cluster->edit);
    s->cluster->edit = NULL;
}

const struct shard_part sched_shard_cluster_part = {
    SHARD_STATE(cluster),
    .fini = step_down,
    .watch = watch,
    .take_over = take_over,
    .step_down = step_down,
};
