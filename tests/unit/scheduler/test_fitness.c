/* Who gets the leadership of a group of three. Member 2 leads shard 0, which is member 1's by rule. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "scheduler/member/fitness.h"

#include <cmocka.h>

struct trio {
    struct wire_member members[3];
    struct wire_peer_clock states[3];
    bool slow[3], silent[3];
};

static struct trio healthy(void)
{
    struct trio t = {0};
    for (unsigned i = 0; i < 3; i++) {
        t.members[i] = (struct wire_member){.id = i + 1, .voter = true};
        t.states[i] = (struct wire_peer_clock){.counts_lanes = true, .lanes = 4};
    }
    return t;
}

static uint64_t next_leader(struct trio *t, bool goes)
{
    const struct wire_cluster c = {.n_homes = 1, .members = t->members, .n = 3};
    struct raft_members g = {.n = 3};
    bool unfit[3];
    for (unsigned i = 0; i < 3; i++)
        g.items[i] = (struct raft_member){
            .node = i + 1, .role = RAFT_MEMBER_VOTER, .is_self = i == 1, .contact_ms = t->silent[i] ? UINT64_MAX : 0};
    (void)sched_fitness_judge(&c, &g, t->states, t->slow, goes, unfit);
    return sched_cluster_successor(&c, 0, &g, unfit, 0);
}

static void test_lanes(void **state)
{
    struct trio t = healthy();
    (void)state;
    assert_int_equal(next_leader(&t, false), 1);
    t.states[0].lanes = 3;
    assert_int_equal(next_leader(&t, false), 0);
    assert_int_equal(next_leader(&t, true), 3);
    t.states[2].lanes = 2;
    assert_int_equal(next_leader(&t, true), 1);
    t.members[1].drained = true;
    assert_int_equal(next_leader(&t, false), 1);
    t.states[0].lanes = t.states[2].lanes = 0;
    assert_int_equal(next_leader(&t, false), 0);
    t.states[0].counts_lanes = false; /* not heard yet */
    assert_int_equal(next_leader(&t, false), 1);
}

static void test_disks(void **state)
{
    struct trio t = healthy();
    (void)state;
    t.states[0].disk_full = true;
    assert_int_equal(next_leader(&t, false), 0);
    t.states[1].disk_full = true;
    assert_int_equal(next_leader(&t, false), 3);
    t.states[2].disk_full = true; /* then it makes no difference */
    assert_int_equal(next_leader(&t, false), 1);
}

static void test_slow(void **state)
{
    struct trio t = healthy();
    (void)state;
    t.slow[0] = true;
    assert_int_equal(next_leader(&t, false), 0);
    assert_int_equal(next_leader(&t, true), 3);
    t.members[2].drained = true; /* a slow leader is better than none */
    assert_int_equal(next_leader(&t, true), 1);
    t = healthy();
    t.members[0].drained = t.slow[1] = true;
    assert_int_equal(next_leader(&t, false), 3);
    t = healthy();
    t.silent[0] = t.slow[1] = true;
    assert_int_equal(next_leader(&t, false), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_lanes), cmocka_unit_test(test_disks),
                                       cmocka_unit_test(test_slow)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
