/* Members join, leave, crash and lose their disks in any order, while operators change the record. In the end each
 * group must match the record, and no step may remove a member that the group needs. A simulated group consists only of
 * its members and how much of the queue each has; all decisions are made by the program's own code. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/member/cluster_map.h"

#include <cmocka.h>

enum { GROUPS = 3, NODES = 7, IDS = 400, SILENT = 60000, FAR = 5, EVENTS = 400, HEAL = 600, HISTORIES = 500 };

struct group {
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster record; /* its copy */
    struct raft_members in;
    uint64_t leader; /* 0: none */
};

enum state { ABSENT, ASKING, UP, DOWN, LOST /* its disk */ };

struct sim {
    struct pr_rng rng;
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster record;
    struct group groups[GROUPS];
    enum state nodes[NODES]; /* by name */
    uint64_t ids[NODES];
    bool up[IDS];
    unsigned behind[GROUPS][IDS];
    uint64_t incarnation;
};

static const char *const names[NODES] = {"a", "b", "c", "d", "e", "f", "g"};

static unsigned draw(struct sim *s, unsigned n) { return (unsigned)(pr_rng_next(&s->rng) % n); }

static void take_record(struct wire_cluster *to, struct wire_member *members, const struct wire_cluster *from)
{
    memmove(members, from->members, from->n * sizeof *members);
    *to = *from;
    to->members = members;
}

static void begin(struct sim *s, uint64_t seed)
{
    *s = (struct sim){.incarnation = 100};
    pr_rng_init(&s->rng, seed);
    s->record = (struct wire_cluster){.cluster_id = 1, .revision = 1, .next_id = 4, .n_homes = GROUPS, .members = s->members, .n = 3};
    for (unsigned i = 0; i < 3; i++) {
        s->members[i] = (struct wire_member){.id = i + 1, .name = pr_slice_str(names[i]), .voter = true, .founder = true, .incarnation = i + 1};
        s->nodes[i] = UP;
        s->ids[i] = i + 1;
        s->up[i + 1] = true;
    }
    for (unsigned g = 0; g < GROUPS; g++) {
        take_record(&s->groups[g].record, s->groups[g].members, &s->record);
        for (unsigned i = 0; i < 3; i++)
            s->groups[g].in.items[s->groups[g].in.n++] = (struct raft_member){.node = i + 1, .role = RAFT_MEMBER_VOTER};
    }
}

/* ---- groups ---- */

/* Those that vote and are up are a majority; with: as if it voted, without: as if it was not there. */
static bool has_majority(const struct sim *s, const struct group *g, uint64_t with, uint64_t without)
{
    unsigned n = 0, up = 0;
    for (size_t i = 0; i < g->in.n; i++) {
        const struct raft_member *m = &g->in.items[i];
        if ((m->role != RAFT_MEMBER_VOTER && m->node != with) || m->node == without)
            continue;
        n++;
        up += s->up[m->node];
    }
    return up > n / 2;
}

static void elect(struct sim *s, struct group *g, uint64_t but)
{
    g->leader = 0;
    for (size_t i = 0; i < g->in.n && has_majority(s, g, 0, 0); i++)
        if (g->in.items[i].role == RAFT_MEMBER_VOTER && s->up[g->in.items[i].node] && g->in.items[i].node != but)
            g->leader = g->in.items[i].node;
}

/* As its leader sees it. */
static void look(const struct sim *s, unsigned at, struct raft_members *ret)
{
    *ret = s->groups[at].in;
    for (size_t i = 0; i < ret->n; i++) {
        struct raft_member *m = &ret->items[i];
        m->is_self = m->node == s->groups[at].leader;
        m->contact_ms = s->up[m->node] ? 0 : SILENT;
        m->fetching = s->behind[at][m->node] > FAR;
        m->match_index = m->fetching ? 0 : 9;
    }
}

/* No working member may be removed while another one that is to vote, and works, has no vote yet. */
static void check_dismissal(const struct sim *s, const struct group *g, uint64_t id)
{
    for (size_t i = 0; i < g->in.n; i++) {
        const struct raft_member *m = &g->in.items[i];
        const struct wire_member *wanted = sched_cluster_by_id(&g->record, m->node);
        if (s->up[id] && s->up[m->node] && m->role != RAFT_MEMBER_VOTER && wanted != NULL && wanted->voter)
            fail_msg("member %u loses its vote before member %u has one", (unsigned)id, (unsigned)m->node);
    }
}

/* What raft_members.c does, and refuses. */
static void change(struct sim *s, unsigned at, const struct cluster_step *step)
{
    struct group *g = &s->groups[at];
    size_t i = 0;
    while (i < g->in.n && g->in.items[i].node != step->id)
        i++;
    if (step->op == RAFT_CHANGE_ADD) {
        assert_true(i == g->in.n && g->in.n < RAFT_MEMBERS_MAX);
        g->in.items[g->in.n++] = (struct raft_member){.node = step->id, .role = RAFT_MEMBER_LEARNER};
        s->behind[at][step->id] = draw(s, 30);
        return;
    }
    assert_true(i < g->in.n);
    struct raft_member *m = &g->in.items[i];
    bool votes = m->role == RAFT_MEMBER_VOTER;
    if (step->op == RAFT_CHANGE_PROMOTE) {
        if (s->up[m->node] && s->behind[at][m->node] == 0 && has_majority(s, g, m->node, 0))
            m->role = RAFT_MEMBER_VOTER;
        return;
    }
    assert_true(m->node != g->leader);
    if (votes && !has_majority(s, g, 0, m->node))
        return;
    if (votes)
        check_dismissal(s, g, m->node);
    if (step->op == RAFT_CHANGE_DEMOTE)
        m->role = RAFT_MEMBER_LEARNER;
    else
        *m = g->in.items[--g->in.n];
}

static void group_turn(struct sim *s, unsigned at)
{
    struct group *g = &s->groups[at];
    struct raft_members seen;
    if (g->leader == 0 || !s->up[g->leader] || !has_majority(s, g, 0, 0))
        elect(s, g, 0);
    for (size_t i = 0; i < g->in.n; i++)
        if (s->up[g->in.items[i].node] && s->behind[at][g->in.items[i].node] > 0 && g->leader != 0)
            s->behind[at][g->in.items[i].node]--;
    if (g->leader == 0)
        return;
    if (s->record.revision > g->record.revision && draw(s, 2) == 0)
        take_record(&g->record, g->members, &s->record);
    look(s, at, &seen);
    struct cluster_step step = sched_cluster_next_step(&g->record, &seen);
    if (step.type == CLUSTER_STEP_TRANSFER)
        elect(s, g, g->leader);
    else if (step.type == CLUSTER_STEP_CHANGE)
        change(s, at, &step);
}

/* ---- the record ---- */

static bool counts(void *data, uint64_t id)
{
    const struct sim *s = data;
    struct raft_members seen;
    for (unsigned g = 0; g < GROUPS; g++) {
        look(s, g, &seen);
        if (s->groups[g].record.revision < s->record.revision || sched_cluster_counts_on(&seen, id))
            return true;
    }
    return false;
}

static void forget(struct sim *s)
{
    struct wire_member members[WIRE_MEMBERS_MAX];
    struct wire_cluster next;
    if (s->groups[0].leader != 0 && sched_cluster_forget(&s->record, counts, s, members, &next))
        take_record(&s->record, s->members, &next);
    for (unsigned i = 0; i < NODES; i++)
        if (s->nodes[i] >= UP && sched_cluster_by_id(&s->record, s->ids[i]) == NULL) {
            s->nodes[i] = ABSENT; /* it is told so, and ends */
            s->up[s->ids[i]] = false;
        }
}

static bool all_led(const struct sim *s)
{
    bool led = true;
    for (unsigned g = 0; g < GROUPS; g++)
        led = led && s->groups[g].leader != 0;
    return led;
}

static bool edit(struct sim *s, enum cluster_edit_op op, unsigned node, bool vote)
{
    struct cluster_edit e = {.op = op, .name = pr_slice_str(names[node]), .vote = vote, .unled = !all_led(s)};
    struct raft_members seen;
    struct wire_cluster next;
    struct pr_arena arena;
    const char *refusal;
    if (s->groups[0].leader == 0 || s->record.next_id >= IDS)
        return false;
    if (s->nodes[node] == ASKING || (op == CLUSTER_REPLACE && s->nodes[node] == LOST))
        e.joining = (struct wire_member){.name = e.name, .incarnation = ++s->incarnation};
    pr_arena_init(&arena);
    look(s, 0, &seen);
    bool done = sched_cluster_edit_apply(&s->record, &e, &seen, &arena, &next, &refusal) == 0;
    if (done)
        take_record(&s->record, s->members, &next);
    pr_arena_fini(&arena);
    if (done && e.joining.incarnation != 0) {
        s->nodes[node] = UP;
        s->ids[node] = s->record.next_id - 1;
        s->up[s->ids[node]] = true;
    }
    return done;
}

/* One more node may fail only if the groups can work without it: operators wait for that. */
static void fail_one(struct sim *s, unsigned node)
{
    for (unsigned g = 0; g < GROUPS; g++) {
        struct group *x = &s->groups[g];
        s->up[s->ids[node]] = false;
        bool ok = has_majority(s, x, 0, 0);
        s->up[s->ids[node]] = true;
        if (!ok)
            return;
    }
    s->nodes[node] = draw(s, 3) == 0 ? LOST : DOWN;
    s->up[s->ids[node]] = false;
}

static void come_back(struct sim *s, unsigned node)
{
    s->nodes[node] = UP;
    s->up[s->ids[node]] = true;
}

static void event(struct sim *s)
{
    static const enum cluster_edit_op ops[] = {CLUSTER_PROMOTE, CLUSTER_DEMOTE, CLUSTER_REMOVE, CLUSTER_REMOVE, CLUSTER_DRAIN, CLUSTER_UNDRAIN};
    unsigned node = draw(s, NODES), what = draw(s, 8);
    enum state state = s->nodes[node];
    if (state == ABSENT && what < 4)
        s->nodes[node] = ASKING;
    else if (state == ASKING)
        (void)edit(s, CLUSTER_ADD, node, what < 6);
    else if (state == LOST)
        (void)edit(s, CLUSTER_REPLACE, node, false);
    else if (state == DOWN && what < 4)
        come_back(s, node);
    else if (state == UP && what < 3)
        fail_one(s, node);
    else if (state != ABSENT)
        (void)edit(s, ops[draw(s, (unsigned)PR_ARRAY_LEN(ops))], node, false);
}

static bool has_followed(const struct sim *s, const struct group *g)
{
    if (g->leader == 0 || g->in.n != s->record.n)
        return false;
    for (size_t i = 0; i < g->in.n; i++) {
        const struct wire_member *wanted = sched_cluster_by_id(&s->record, g->in.items[i].node);
        if (wanted == NULL || wanted->leaving || wanted->voter != (g->in.items[i].role == RAFT_MEMBER_VOTER))
            return false;
    }
    return true;
}

static void test_groups_follow(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= HISTORIES; seed++) {
        struct sim s;
        begin(&s, seed);
        for (unsigned t = 0; t < EVENTS + HEAL; t++) {
            if (t < EVENTS && draw(&s, 3) == 0)
                event(&s);
            for (unsigned i = 0; i < NODES && t >= EVENTS; i++) {
                if (s.nodes[i] == DOWN)
                    come_back(&s, i);
                else if (s.nodes[i] == LOST)
                    (void)edit(&s, CLUSTER_REPLACE, i, false);
            }
            for (unsigned g = 0; g < GROUPS; g++)
                group_turn(&s, g);
            forget(&s);
        }
        for (unsigned g = 0; g < GROUPS; g++)
            if (!has_followed(&s, &s.groups[g]))
                fail_msg("seed %u: group %u, with %zu members and the leader %u, has not followed the record of %zu", (unsigned)seed, g,
                         s.groups[g].in.n, (unsigned)s.groups[g].leader, s.record.n);
    }
}

/* Member 2 leads shard 0, which is member 1's by rule. */
static void test_successor(void **state)
{
    struct wire_member members[] = {{.id = 1, .voter = true}, {.id = 2, .voter = true}, {.id = 3, .voter = true}};
    const struct wire_cluster c = {.n_homes = 1, .members = members, .n = 3};
    struct raft_members g = {.n = 3};
    bool unfit[3] = {false};
    (void)state;
    for (unsigned i = 0; i < 3; i++)
        g.items[i] = (struct raft_member){.node = i + 1, .role = RAFT_MEMBER_VOTER, .is_self = i == 1, .match_index = 100};
    assert_int_equal(sched_cluster_successor(&c, 0, &g, unfit, 100), 1);
    assert_int_equal(sched_cluster_successor(&c, 0, &g, unfit, 200), 0); /* not before it has caught up */
    g.items[0].contact_ms = SILENT;
    assert_int_equal(sched_cluster_successor(&c, 0, &g, unfit, 100), 0);
    members[1].drained = true;
    assert_int_equal(sched_cluster_successor(&c, 0, &g, unfit, 100), 3); /* a drained leader does not wait for it */
    members[1].drained = false;
    g.items[0].contact_ms = 0;
    unfit[0] = unfit[1] = true;
    assert_int_equal(sched_cluster_successor(&c, 0, &g, unfit, 100), 3);
    unfit[2] = true;
    assert_int_equal(sched_cluster_successor(&c, 0, &g, unfit, 100), 0);
}

/* A move from members 1 and 2 to members 4 and 5. Member 1 leads. */
struct move {
    struct wire_member members[3];
    struct wire_cluster goal;
    struct raft_members g;
};

static void begin_move(struct move *m)
{
    const uint64_t ids[] = {1, 2, 3, pr_wire_replica_id(4, 7), pr_wire_replica_id(5, 8)};
    *m = (struct move){.goal = {.members = m->members, .n = 3}, .g.n = 5};
    for (unsigned i = 0; i < 5; i++)
        m->g.items[i] = (struct raft_member){
            .node = ids[i], .role = i < 3 ? RAFT_MEMBER_VOTER : RAFT_MEMBER_LEARNER, .is_self = i == 0, .match_index = 9};
    for (unsigned i = 0; i < 3; i++)
        m->members[i] = (struct wire_member){.id = ids[i + 2], .voter = true};
}

static void assert_change(const struct move *m, enum raft_change_op op, size_t at)
{
    struct cluster_step step = sched_cluster_next_step(&m->goal, &m->g);
    assert_int_equal(step.type, CLUSTER_STEP_CHANGE);
    assert_int_equal(step.op, op);
    assert_int_equal(step.id, m->g.items[at].node);
}

static void test_a_going_leader_goes_last(void **state)
{
    struct move m;
    (void)state;
    begin_move(&m);
    for (size_t at = 3; at < 5; at++) {
        assert_change(&m, RAFT_CHANGE_PROMOTE, at);
        m.g.items[at].role = RAFT_MEMBER_VOTER;
    }
    assert_change(&m, RAFT_CHANGE_REMOVE, 1);
    m.g.items[1] = m.g.items[--m.g.n];
    assert_int_equal(sched_cluster_next_step(&m.goal, &m.g).type, CLUSTER_STEP_TRANSFER);
}

static void test_a_going_voter_may_restart(void **state)
{
    struct move m;
    (void)state;
    begin_move(&m);
    m.g.items[1].contact_ms = SILENT;
    m.g.items[3].fetching = m.g.items[4].fetching = true;
    assert_int_equal(sched_cluster_next_step(&m.goal, &m.g).type, CLUSTER_STEP_NONE);
    m.g.items[3].fetching = false;
    assert_change(&m, RAFT_CHANGE_REMOVE, 1);
    m.g.items[3].role = RAFT_MEMBER_VOTER; /* three of four are needed, but two of three */
    assert_change(&m, RAFT_CHANGE_REMOVE, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_groups_follow),
        cmocka_unit_test(test_successor),
        cmocka_unit_test(test_a_going_leader_goes_last),
        cmocka_unit_test(test_a_going_voter_may_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
