#include "scheduler/member/cluster_map.h"

#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/member/access.h"
#include "scheduler/member/placement.h"
#include "scheduler/member/recovery.h"

enum { HEARD_MS = 3000, ALIVE_MS = 1500 /* several heartbeats */ };

static struct cluster_map *map_new(void)
{
    struct cluster_map *m = pr_new(struct cluster_map);
    atomic_init(&m->refs, 1);
    pr_arena_init(&m->arena);
    return m;
}

int sched_cluster_map_decode(struct pr_slice record, struct cluster_map **ret)
{
    struct cluster_map *m = map_new();
    /* Decoded slices borrow from the bytes, so decode a copy in the arena. */
    int rc = pr_wire_cluster_decode(pr_arena_dup(&m->arena, record), &m->arena, &m->c);
    if (rc != 0)
        sched_cluster_map_unref(m);
    else
        *ret = m;
    return rc;
}

struct cluster_map *sched_cluster_map_new(const struct wire_cluster *c)
{
    struct pr_buf record = {0};
    struct cluster_map *m = NULL;
    pr_wire_cluster_encode(c, &record);
    int rc = sched_cluster_map_decode(pr_buf_slice(&record), &m);
    pr_assert(rc == 0);
    pr_buf_fini(&record);
    return m;
}

struct cluster_map *sched_cluster_map_ref(struct cluster_map *m)
{
    atomic_fetch_add_explicit(&m->refs, 1, memory_order_relaxed);
    return m;
}

void sched_cluster_map_unref(struct cluster_map *m)
{
    if (m == NULL || atomic_fetch_sub_explicit(&m->refs, 1, memory_order_acq_rel) != 1)
        return;
    pr_arena_fini(&m->arena);
    pr_free(m);
}

const struct wire_member *sched_cluster_by_id(const struct wire_cluster *c, uint64_t id)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].id == id)
            return &c->members[i];
    return NULL;
}

const struct wire_member *sched_cluster_by_name(const struct wire_cluster *c, struct pr_slice name)
{
    for (size_t i = 0; i < c->n; i++)
        if (pr_slice_eq(c->members[i].name, name))
            return &c->members[i];
    return NULL;
}

/* The k-th of the members that may lead, ordered by id. With ret_n it only counts them. */
static uint64_t nth_leader(const struct wire_cluster *c, bool drained_too, size_t k, size_t *ret_n)
{
    uint64_t last = 0;
    size_t n = 0;
    for (;;) {
        uint64_t least = 0;
        for (size_t i = 0; i < c->n; i++) {
            const struct wire_member *m = &c->members[i];
            if (m->voter && (drained_too || !m->drained) && m->id > last && (least == 0 || m->id < least))
                least = m->id;
        }
        if (least == 0)
            break;
        last = least;
        if (ret_n == NULL && n == k)
            return last;
        n++;
    }
    if (ret_n != NULL)
        *ret_n = n;
    return 0;
}

static bool has_place(const struct wire_cluster *c, uint32_t shard) { return shard != 0 && shard < c->n_places; }

uint64_t sched_cluster_replica_of(const struct wire_cluster *c, uint32_t shard, uint64_t member)
{
    if (!has_place(c, shard)) {
        const struct wire_recovery *r = pr_wire_recovery_of(c, shard);
        return shard < c->n_homes && member != 0 ? pr_wire_replica_id(member, r == NULL ? 0 : r->generation) : 0;
    }
    const struct wire_replica *r = sched_place_of(&c->places[shard], member);
    return r == NULL ? 0 : r->id;
}

/* A recovered shard that lives on all members: their ids get its generation. */
static struct wire_cluster recovered_goal(const struct wire_cluster *c, uint32_t shard, struct pr_arena *arena)
{
    struct wire_cluster goal = {.members = pr_arena_alloc(arena, c->n * sizeof *goal.members),
                                .n = c->n,
                                .preferred = pr_arena_zalloc(arena, (shard + 1) * sizeof *goal.preferred),
                                .n_preferred = shard + 1};
    goal.preferred[shard] = sched_cluster_replica_of(c, shard, sched_cluster_leader_for(c, shard));
    for (size_t i = 0; i < c->n; i++) {
        goal.members[i] = c->members[i];
        goal.members[i].id = sched_cluster_replica_of(c, shard, c->members[i].id);
    }
    return goal;
}

struct wire_cluster sched_cluster_goal(const struct wire_cluster *c, uint32_t shard, struct pr_arena *arena)
{
    if (!has_place(c, shard))
        return pr_wire_recovery_of(c, shard) == NULL ? *c : recovered_goal(c, shard, arena);
    const struct wire_place *place = &c->places[shard];
    struct wire_cluster goal = {.members = pr_arena_alloc(arena, place->n * sizeof *goal.members),
                                .preferred = pr_arena_zalloc(arena, (shard + 1) * sizeof *goal.preferred),
                                .n_preferred = shard + 1};
    goal.preferred[shard] = sched_cluster_replica_of(c, shard, place->leader);
    for (size_t i = 0; i < place->n; i++) {
        const struct wire_member *m = sched_cluster_by_id(c, pr_wire_member_of(place->replicas[i].id));
        if (m != NULL && !place->replicas[i].going)
            goal.members[goal.n++] = (struct wire_member){.id = place->replicas[i].id, .voter = true, .drained = m->drained};
    }
    return goal;
}

uint64_t sched_cluster_leader_for(const struct wire_cluster *c, uint32_t shard)
{
    if (has_place(c, shard))
        return c->places[shard].leader;
    uint64_t preferred = shard < c->n_preferred ? c->preferred[shard] : 0;
    const struct wire_member *m = sched_cluster_by_id(c, preferred);
    bool drained_too = false;
    size_t n;
    if (m != NULL && m->voter && !m->drained)
        return m->id;
    (void)nth_leader(c, false, 0, &n);
    if (n == 0) {
        drained_too = true;
        (void)nth_leader(c, true, 0, &n);
    }
    return n == 0 ? 0 : nth_leader(c, drained_too, shard % n, NULL);
}

static const struct raft_member *in_group(const struct raft_members *group, uint64_t id)
{
    for (size_t i = 0; i < group->n; i++)
        if (group->items[i].node == id)
            return &group->items[i];
    return NULL;
}

/* In a group that has at most one replica on each member, as those without a place do. */
static const struct raft_member *on_member(const struct raft_members *group, uint64_t member)
{
    for (size_t i = 0; i < group->n; i++)
        if (pr_wire_member_of(group->items[i].node) == member)
            return &group->items[i];
    return NULL;
}

static struct cluster_step change(enum raft_change_op op, uint64_t id)
{
    return (struct cluster_step){CLUSTER_STEP_CHANGE, op, id};
}

static bool is_heard(const struct raft_member *m) { return m->is_self || m->contact_ms <= HEARD_MS; }

/* A member that has no log yet, or fetches a checkpoint, would need long to catch up, and the attempt would block all
 * other changes of the group. */
static bool promotable(const struct raft_member *m)
{
    return m->role != RAFT_MEMBER_VOTER && is_heard(m) && !m->fetching && m->match_index > 0;
}

/* A replica that is going may only be restarting, and its successor may need long for its copy. With an odd number of
 * voters the majority is the same without it, so nothing is gained by dropping it before the successor can vote. */
static bool awaits_copy(const struct wire_cluster *c, const struct raft_members *group)
{
    size_t voters = 0;
    bool awaits = false;
    for (size_t i = 0; i < group->n; i++) {
        const struct raft_member *m = &group->items[i];
        voters += m->role == RAFT_MEMBER_VOTER;
        if (m->role == RAFT_MEMBER_VOTER || pr_wire_generation_of(m->node) == 0 || sched_cluster_by_id(c, m->node) == NULL)
            continue;
        if (promotable(m))
            return false;
        awaits = true;
    }
    return awaits && voters % 2 == 1;
}

/* Removes or demotes group members that are only in the way: those that are no longer in the record, and silent voters
 * that should not vote. */
static struct cluster_step clear(const struct wire_cluster *c, const struct raft_members *group)
{
    for (size_t i = 0; i < group->n; i++) {
        const struct raft_member *m = &group->items[i];
        const struct wire_member *wanted = sched_cluster_by_id(c, m->node);
        bool votes = m->role == RAFT_MEMBER_VOTER;
        if (wanted == NULL && !m->is_self && (!votes || (!is_heard(m) && !awaits_copy(c, group))))
            return change(RAFT_CHANGE_REMOVE, m->node);
        if (wanted != NULL && !wanted->voter && votes && !is_heard(m))
            return change(RAFT_CHANGE_DEMOTE, m->node);
    }
    return (struct cluster_step){0};
}

/* Removes or demotes working voters that should not vote. */
static struct cluster_step dismiss(const struct wire_cluster *c, const struct raft_members *group, bool waiting)
{
    bool goes = false; /* the leader goes last; two that are going could hand over to each other for ever */
    for (size_t i = 0; i < group->n; i++) {
        const struct raft_member *m = &group->items[i];
        const struct wire_member *wanted = sched_cluster_by_id(c, m->node);
        if (wanted == NULL && !waiting && !m->is_self)
            return change(RAFT_CHANGE_REMOVE, m->node);
        goes = goes || (wanted == NULL && !waiting);
        if (wanted != NULL && !wanted->voter && m->role == RAFT_MEMBER_VOTER)
            return m->is_self ? (struct cluster_step){.type = CLUSTER_STEP_TRANSFER}
                              : change(RAFT_CHANGE_DEMOTE, m->node);
    }
    return (struct cluster_step){.type = goes ? CLUSTER_STEP_TRANSFER : CLUSTER_STEP_NONE};
}

struct cluster_step sched_cluster_next_step(const struct wire_cluster *c, const struct raft_members *group)
{
    bool waiting = false; /* an added member is not reachable yet */
    bool coming = false;  /* an added member is reachable and will get its vote */
    if (group->changing || group->n == 0)
        return (struct cluster_step){0};
    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = in_group(group, c->members[i].id);
        bool absent = m == NULL || m->role == RAFT_MEMBER_SPARE; /* an ADD has two steps, and may end after the first */
        if (absent && c->members[i].leaving)
            continue;
        if (absent)
            return change(RAFT_CHANGE_ADD, c->members[i].id);
        bool missing = m->role != RAFT_MEMBER_VOTER && c->members[i].voter;
        waiting = waiting || (missing && !is_heard(m));
        coming = coming || (missing && is_heard(m));
    }
    struct cluster_step step = clear(c, group);
    for (size_t i = 0; i < c->n && step.type == CLUSTER_STEP_NONE; i++) {
        const struct raft_member *m = in_group(group, c->members[i].id);
        if (m != NULL && c->members[i].voter && promotable(m))
            step = change(RAFT_CHANGE_PROMOTE, m->node);
    }
    return step.type != CLUSTER_STEP_NONE || coming ? step : dismiss(c, group, waiting);
}

bool sched_cluster_counts_on(const struct raft_members *group, uint64_t id)
{
    const struct raft_member *m = on_member(group, id);
    return group->n == 0 || group->changing || (m != NULL && m->role == RAFT_MEMBER_VOTER);
}

bool sched_cluster_forget(const struct wire_cluster *c, bool (*counts)(void *data, uint64_t id), void *data,
                          struct wire_member *members, struct wire_cluster *ret)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++)
        if (!c->members[i].leaving || counts(data, c->members[i].id))
            members[n++] = c->members[i];
    if (n == c->n)
        return false;
    *ret = *c;
    ret->members = members;
    ret->n = n;
    ret->revision++;
    return true;
}

/* ---- edits ---- */

const char *const sched_cluster_edit_names[CLUSTER_EDIT_NR] = {
    [CLUSTER_ADD] = "add",         [CLUSTER_PROMOTE] = "promote", [CLUSTER_DEMOTE] = "demote",
    [CLUSTER_REMOVE] = "remove",   [CLUSTER_REPLACE] = "replace", [CLUSTER_DRAIN] = "drain",
    [CLUSTER_UNDRAIN] = "undrain", [CLUSTER_PREFER] = "prefer",   [CLUSTER_REBALANCE] = "rebalance",
};

struct editing {
    const struct cluster_edit *e;
    const struct raft_members *group;
    struct wire_cluster *c; /* the record to change */
    struct wire_member *m;  /* the member named in the edit, or NULL */
    const char **refusal;
};

static int cluster_map_refuse(struct editing *x, int rc, const char *why)
{
    *x->refusal = why;
    return rc;
}

static bool is_alive(const struct raft_members *group, uint64_t id)
{
    const struct raft_member *m = on_member(group, id);
    return m != NULL && (m->is_self || m->contact_ms <= ALIVE_MS);
}

/* Are the reachable voters of the record, without `but`, a majority of `n_voters`? A member that has not got its vote
 * yet does not count. */
static bool has_quorum(const struct editing *x, uint64_t but, size_t n_voters)
{
    size_t alive = 0;
    for (size_t i = 0; i < x->c->n; i++) {
        uint64_t id = x->c->members[i].id;
        const struct raft_member *m = on_member(x->group, id);
        alive += x->c->members[i].voter && id != but && is_alive(x->group, id) && m->role == RAFT_MEMBER_VOTER;
    }
    return n_voters > 0 && alive > n_voters / 2;
}

/* Would the group's other reachable voters be a majority without this member? */
static bool goes_on(const struct raft_members *group, uint64_t without)
{
    size_t n = 0, alive = 0;
    for (size_t i = 0; i < group->n; i++) {
        uint64_t member = pr_wire_member_of(group->items[i].node);
        n += group->items[i].role == RAFT_MEMBER_VOTER;
        alive += group->items[i].role == RAFT_MEMBER_VOTER && member != without && is_alive(group, member);
    }
    return alive > n / 2;
}

static size_t n_voters(const struct wire_cluster *c)
{
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++)
        n += c->members[i].voter;
    return n;
}

/* Gives the member a vote in the record; the groups follow when it has caught up. It counts as reachable: it has just
 * asked to join, or is in the group. */
static int want_vote(struct editing *x, struct wire_member *m)
{
    size_t n = n_voters(x->c), alive = 1;
    bool waits = m->standby;
    m->standby = false;
    if (x->c->n_places > 0 && waits) /* the planner gives the votes */
        return 0;
    if (n == CLUSTER_VOTERS_MAX && x->c->copies > 0 && waits)
        return 0;
    if (n == CLUSTER_VOTERS_MAX)
        return cluster_map_refuse(x, PR_ETOOBIG, "there are five voters already; more would only be slower");
    for (size_t i = 0; i < x->c->n; i++)
        alive += x->c->members[i].voter && is_alive(x->group, x->c->members[i].id);
    m->voter = true;
    return alive > (n + 1) / 2 ? 0 : cluster_map_refuse(x, PR_EUNAVAIL, "too few voters are reachable");
}

static int edit_add(struct editing *x)
{
    if (x->m != NULL && x->m->leaving)
        return cluster_map_refuse(x, PR_EEXIST, "a member with this name is still being removed: add it after that");
    if (x->m != NULL)
        return cluster_map_refuse(x, PR_EEXIST, "there is a member with this name; if it is lost, use `postrider member replace`");
    if (x->e->joining.incarnation == 0)
        return cluster_map_refuse(x, PR_ENOTFOUND, "no node with this name asks to join: start it first");
    if (x->c->n == WIRE_MEMBERS_MAX)
        return cluster_map_refuse(x, PR_ETOOBIG, "too many members");
    struct wire_member *m = &x->c->members[x->c->n++];
    *m = x->e->joining;
    m->id = x->c->next_id++;
    m->voter = m->drained = m->founder = false;
    m->standby = true;
    return x->e->vote ? want_vote(x, m) : 0;
}

static int edit_promote(struct editing *x)
{
    if (x->m->voter || (x->c->n_places > 0 && !x->m->standby))
        return cluster_map_refuse(x, PR_EEXIST, "it votes already");
    if (!is_alive(x->group, x->m->id))
        return cluster_map_refuse(x, PR_EUNAVAIL, "the member is not reachable");
    return want_vote(x, x->m);
}

/* It is silent, and has had no vote since shard 0 was recovered. */
static bool is_given_up(const struct editing *x, uint64_t id)
{
    const struct raft_member *m = on_member(x->group, id);
    return pr_wire_recovery_of(x->c, 0) != NULL && !is_alive(x->group, id) && (m == NULL || m->role != RAFT_MEMBER_VOTER);
}

/* Removing a member begins with this, too. */
static int edit_demote(struct editing *x)
{
    size_t n = n_voters(x->c);
    x->m->standby = true;
    if (!x->m->voter)
        return 0;
    if (n == 1)
        return cluster_map_refuse(x, PR_EUNAVAIL, "it is the last voter");
    if (!is_given_up(x, x->m->id) && !has_quorum(x, x->m->id, n - 1))
        return cluster_map_refuse(x, PR_EUNAVAIL, "the reachable voters that remain would not be a majority");
    x->m->voter = false;
    return 0;
}

/* The member stays in the record without a vote until the groups have followed. If it were dropped at once, it would be
 * disconnected, and a group that still counts its vote would stop at the next failure. sched_cluster_forget removes it from
 * the record. */
static int edit_remove(struct editing *x)
{
    int rc = edit_demote(x);
    if (rc == 0)
        x->m->leaving = true;
    return rc;
}

/* Makes member `id` the preferred leader of all shards that preferred `old`. */
static void prefer_instead(struct wire_cluster *c, uint64_t old, uint64_t id, struct pr_arena *arena)
{
    uint64_t *preferred = pr_arena_alloc(arena, (c->n_preferred + 1) * sizeof *preferred);
    for (size_t i = 0; i < c->n_preferred; i++)
        preferred[i] = c->preferred[i] == old ? id : c->preferred[i];
    c->preferred = preferred;
}

static int edit_replace(struct editing *x, struct pr_arena *arena)
{
    const struct wire_member *j = &x->e->joining;
    if (j->incarnation == 0)
        return cluster_map_refuse(x, PR_ENOTFOUND, "no node with this name and a new data directory asks to join: start it first");
    if (is_alive(x->group, x->m->id))
        return cluster_map_refuse(x, PR_ECONFLICT, "the member with this name is still running");
    if (!goes_on(x->group, x->m->id))
        return cluster_map_refuse(x, PR_EUNAVAIL, "the reachable voters are not a majority");
    /* A replaced member is refused for ever, even if its disk is found again. If a group needed that disk, it could never work again. */
    if (x->e->unled)
        return cluster_map_refuse(x, PR_EUNAVAIL, "a shard has no leader: it needs the disk of this member, or of another missing one; if those are lost, run `postrider shard recover all`");
    const struct wire_member old = *x->m;
    *x->m = *j;
    x->m->id = x->c->next_id++;
    x->m->voter = old.voter;
    x->m->drained = old.drained;
    x->m->standby = old.standby;
    x->m->founder = false;
    prefer_instead(x->c, old.id, x->m->id, arena);
    return 0;
}

static int edit_drain(struct editing *x)
{
    bool other = false;
    for (size_t i = 0; i < x->c->n; i++) {
        const struct wire_member *m = &x->c->members[i];
        other = other || (m != x->m && m->voter && !m->drained && is_alive(x->group, m->id));
    }
    if (!other)
        return cluster_map_refuse(x, PR_EUNAVAIL, "no other reachable voter could lead");
    if (!goes_on(x->group, x->m->id))
        return cluster_map_refuse(x, PR_EUNAVAIL, "a majority needs it: without it the reachable voters are too few");
    x->m->drained = true;
    return 0;
}

static int edit_prefer(struct editing *x, struct pr_arena *arena)
{
    uint32_t shard = x->e->shard, end = pr_wire_shards_end(x->c);
    bool placed = has_place(x->c, shard);
    if (shard >= end || (placed && x->c->places[shard].life == WIRE_SHARD_RETIRED))
        return cluster_map_refuse(x, PR_ENOTFOUND, "no such shard");
    if (x->m != NULL && placed && sched_cluster_replica_of(x->c, shard, x->m->id) == 0)
        return cluster_map_refuse(x, PR_ECONFLICT, "it has no replica of that shard");
    if (x->m != NULL && ((!placed && !x->m->voter) || x->m->drained || !is_alive(x->group, x->m->id)))
        return cluster_map_refuse(x, PR_EUNAVAIL, "it is not a voter, is drained, or is not reachable");
    uint64_t *preferred = pr_arena_zalloc(arena, end * sizeof *preferred);
    if (x->c->n_preferred > 0)
        memcpy(preferred, x->c->preferred, PR_MIN(x->c->n_preferred, (size_t)end) * sizeof *preferred);
    preferred[shard] = x->m == NULL ? 0 : x->m->id;
    x->c->preferred = preferred;
    x->c->n_preferred = end;
    return 0;
}

static int edit(struct editing *x, struct pr_arena *arena)
{
    bool anybody =
        x->e->op == CLUSTER_ADD || x->e->op == CLUSTER_REBALANCE || (x->e->op == CLUSTER_PREFER && x->e->name.len == 0);
    if (x->m == NULL && !anybody)
        return cluster_map_refuse(x, PR_ENOTFOUND, "there is no member with this name");
    if (x->m != NULL && x->m->leaving && x->e->op != CLUSTER_ADD && x->e->op != CLUSTER_REMOVE)
        return cluster_map_refuse(x, PR_ECONFLICT, "it is being removed");
    switch (x->e->op) {
    case CLUSTER_ADD:
        return edit_add(x);
    case CLUSTER_PROMOTE:
        return edit_promote(x);
    case CLUSTER_DEMOTE:
        return edit_demote(x);
    case CLUSTER_REMOVE:
        return edit_remove(x);
    case CLUSTER_REPLACE:
        return edit_replace(x, arena);
    case CLUSTER_DRAIN:
        return edit_drain(x);
    case CLUSTER_UNDRAIN:
        x->m->drained = false;
        return 0;
    case CLUSTER_PREFER:
        return edit_prefer(x, arena);
    case CLUSTER_REBALANCE:
        x->c->n_preferred = 0;
        return 0;
    case CLUSTER_EDIT_NR:
        break;
    }
    pr_unreachable();
}

/* A member beyond the number of copies must not fetch every shard first, so the places begin before it is listed. */
static struct wire_cluster ready_for(const struct wire_cluster *c, const struct cluster_edit *e, struct pr_arena *arena)
{
    if (e->op != CLUSTER_ADD || !e->vote || c->copies == 0 || c->n_places > 0 || sched_plan_holders(c) < c->copies)
        return *c;
    struct plan *p = sched_plan_new(c, arena);
    sched_placement_begin(p);
    p->c.revision = c->revision;
    return p->c;
}

int sched_cluster_edit_apply(const struct wire_cluster *c, const struct cluster_edit *e,
                             const struct raft_members *group, struct pr_arena *arena, struct wire_cluster *ret,
                             const char **ret_refusal)
{
    struct wire_cluster next = ready_for(c, e, arena);
    struct editing x = {.e = e, .group = group, .c = &next, .refusal = ret_refusal};
    *ret_refusal = NULL;
    next.members = pr_arena_alloc(arena, WIRE_MEMBERS_MAX * sizeof *next.members);
    memcpy(next.members, c->members, c->n * sizeof *next.members);
    for (size_t i = 0; i < next.n; i++)
        if (pr_slice_eq(next.members[i].name, e->name))
            x.m = &next.members[i];
    int rc = e->access != NULL         ? sched_access_apply(e->access, &next, arena, ret_refusal)
             : e->recovery.member != 0 ? sched_recovery_enter(&e->recovery, &next, arena, ret_refusal)
                                       : edit(&x, arena);
    sched_access_tidy(&next, arena);
    next.revision++;
    if (rc == 0)
        *ret = next;
    return rc;
}

enum { LEAD_HEARD_MS = 2000, LEAD_LAG_MAX = 32 };

static bool is_near(const struct raft_member *m)
{
    return m->is_self || (m->contact_ms <= LEAD_HEARD_MS && m->stuck_ms < LEAD_HEARD_MS && !m->fetching);
}

static bool could_lead(const struct raft_member *m, uint64_t last_index)
{
    return !m->is_self && m->role == RAFT_MEMBER_VOTER && is_near(m) && m->match_index + LEAD_LAG_MAX >= last_index;
}

/* A member that can lead instead of the preferred one. A drained node does not wait until that one is back, and chooses
 * different members for different shards. */
static uint64_t stand_in(const struct wire_cluster *c, uint32_t shard, const struct raft_members *group, const bool *unfit,
                         uint64_t last_index)
{
    uint64_t able[RAFT_MEMBERS_MAX];
    size_t n = 0;
    bool yields = false;
    for (size_t i = 0; i < group->n; i++) {
        const struct wire_member *m = sched_cluster_by_id(c, group->items[i].node);
        if (group->items[i].is_self)
            yields = unfit[i] || m == NULL || m->drained;
        else if (m != NULL && m->voter && !m->drained && could_lead(&group->items[i], last_index) && !unfit[i])
            able[n++] = m->id;
    }
    return yields && n > 0 ? able[shard % n] : 0;
}

uint64_t sched_cluster_successor(const struct wire_cluster *c, uint32_t shard, const struct raft_members *group,
                                 const bool *unfit, uint64_t last_index)
{
    uint64_t want = sched_cluster_leader_for(c, shard);
    for (size_t i = 0; i < group->n; i++)
        if (group->items[i].node == want && is_near(&group->items[i]) && !unfit[i])
            return could_lead(&group->items[i], last_index) ? want : 0;
    return stand_in(c, shard, group, unfit, last_index);
}
