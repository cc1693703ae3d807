/* Choice of a shard, and what a new message would meet. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/cluster/pick.h"

enum { WINDOW = 1000, ROUNDS = 4000 };

static const struct ing_shard_view good = {.leader = true, .window_left = WINDOW};

static size_t pick(struct ing_picker *p, const struct ing_shard_view *v, size_t n, uint64_t bytes, uint64_t ms)
{
    pr_mono now = {1000 + ms};
    if (p->favourite != SIZE_MAX && ing_pick_again(p, &v[p->favourite], bytes, now))
        return p->favourite;
    return ing_pick_shard(p, v, n, bytes, now);
}

static void count(const struct ing_shard_view *v, size_t n, uint64_t bytes, unsigned *ret_counts)
{
    struct ing_picker p;
    ing_picker_init(&p, 42);
    for (unsigned i = 0; i < ROUNDS; i++) {
        size_t s = pick(&p, v, n, bytes, (uint64_t)i * ING_RUN_MS);
        assert_true(s < n);
        ret_counts[s]++;
    }
}

static void equal_ones_share(void **state)
{
    (void)state;
    struct ing_shard_view v[4] = {good, good, good, good};
    unsigned n[4] = {0};
    count(v, 4, 10, n);
    for (int i = 0; i < 4; i++)
        assert_in_range(n[i], ROUNDS / 4 - 200, ROUNDS / 4 + 200);
}

static void short_queue_fills_up(void **state)
{
    (void)state;
    struct ing_shard_view v[4] = {good, good, good, good};
    unsigned n[4] = {0};
    for (unsigned i = 1; i < 4; i++)
        v[i].queued = 1000 + i;
    count(v, 4, 10, n);
    assert_in_range(n[0], ROUNDS / 3 - 200, ROUNDS / 3 + 200);
    assert_in_range(n[3], n[1] - 2, n[1] + 2);
}

/* The lengths of queues are old. Large mail must not all go to the one that was a little shorter, while it waits there. */
static void large_mail_uses_both(void **state)
{
    (void)state;
    enum { MB = 1 << 20, SIZE = 75000 };
    struct ing_shard_view v[2] = {good, good};
    struct ing_picker p;
    ing_picker_init(&p, 42);
    v[0].window_left = v[1].window_left = 64 * MB;
    v[1].queued = 50;
    v[0].n_waiting = v[1].n_waiting = 1;
    for (unsigned i = 0; i < 100; i++)
        v[pick(&p, v, 2, SIZE, 0)].waiting += SIZE;
    assert_in_range(v[1].waiting, 3 * MB, 4 * MB + MB / 2);
    v[1].queued = 100000; /* that much is no matter of the last second */
    assert_int_equal(pick(&p, v, 2, SIZE, ING_RUN_MS), 0);
}

enum { NODES = 9, SHARDS = 2 * NODES };

static void nine_nodes(struct ing_shard_view v[SHARDS], struct ing_picker *p)
{
    ing_picker_init(p, 7);
    for (uint32_t s = 0; s < SHARDS; s++)
        v[s] = (struct ing_shard_view){.leader = true, .node = s % NODES, .window_left = 1 << 24};
}

/* 1,000 messages a second for ten minutes. */
static void one_lane_uses_few_shards_at_a_time_and_all_in_the_end(void **state)
{
    (void)state;
    enum { SECONDS = 600, EVEN = SECONDS * 1000 / SHARDS };
    struct ing_shard_view v[SHARDS];
    struct ing_picker p;
    unsigned n[SHARDS] = {0}, changes = 0, used = 0;
    size_t last = 0;
    nine_nodes(v, &p);
    for (unsigned second = 0; second < SECONDS; second++) {
        bool seen[SHARDS] = {false};
        for (unsigned ms = 0; ms < 1000; ms++) {
            size_t s = pick(&p, v, SHARDS, 2000, second * 1000 + ms);
            changes += s != last;
            used += !seen[s];
            seen[s] = true;
            v[last].n_waiting = 0;
            v[s].n_waiting = 1;
            n[last = s]++;
        }
    }
    assert_in_range(changes, 1, SECONDS * 1000 / ING_RUN_MS);
    assert_in_range(used, 3 * SECONDS, 4 * SECONDS);
    for (unsigned s = 0; s < SHARDS; s++)
        assert_in_range(n[s], EVEN / 2, EVEN * 3 / 2);
}

static void more_mail_under_way_goes_to_more_leaders(void **state)
{
    (void)state;
    for (unsigned leaders = ING_FEW_LEADERS; leaders <= NODES; leaders++) {
        struct ing_shard_view v[SHARDS];
        struct ing_picker p;
        unsigned used = 0;
        nine_nodes(v, &p);
        for (unsigned i = 0; i < leaders * ING_PER_LEADER; i++)
            v[pick(&p, v, SHARDS, 100, 0)].n_waiting++;
        for (unsigned node = 0; node < NODES; node++)
            used += v[node].n_waiting + v[NODES + node].n_waiting > 0;
        assert_int_equal(used, leaders);
    }
}

/* All nodes but one answer at once, and the senders have 90 messages under way. */
static void a_node_that_pauses_holds_its_share_at_most(void **state)
{
    (void)state;
    struct ing_shard_view v[SHARDS];
    struct ing_picker p;
    nine_nodes(v, &p);
    size_t paused = pick(&p, v, SHARDS, 100, 0) % NODES;
    for (unsigned round = 0; round < 20; round++) {
        for (unsigned i = v[paused].n_waiting + v[NODES + paused].n_waiting; i < 90; i++)
            v[pick(&p, v, SHARDS, 100, round)].n_waiting++;
        for (unsigned s = 0; s < SHARDS; s++)
            v[s].n_waiting = v[s].node == paused ? v[s].n_waiting : 0;
    }
    assert_in_range(v[paused].n_waiting + v[NODES + paused].n_waiting, 1, 30);
}

static void the_favourite_is_left_at_once(void **state)
{
    (void)state;
    for (unsigned trouble = 0; trouble < 5; trouble++) {
        struct ing_shard_view v[SHARDS];
        struct ing_picker p;
        nine_nodes(v, &p);
        size_t s = pick(&p, v, SHARDS, 100, 0);
        v[s].n_waiting = 1;
        assert_int_equal(pick(&p, v, SHARDS, 100, 0), s);
        v[s].leader = trouble != 0;
        v[s].closed = trouble == 1;
        v[s].admission = trouble == 2;
        v[s].silent_ms = trouble == 3 ? ING_SLOW_MS + 1 : 0;
        v[s].waiting = trouble == 4 ? v[s].window_left : 0;
        assert_int_not_equal(pick(&p, v, SHARDS, 100, 0), s);
    }
}

static void own_zone_first(void **state)
{
    (void)state;
    struct ing_shard_view v[3] = {good, good, good};
    unsigned near[3] = {0}, longer[3] = {0}, slow[3] = {0};
    v[1].far = v[2].far = true;
    count(v, 3, 10, near);
    assert_int_equal(near[0], ROUNDS);
    v[0].queued = 1000;
    count(v, 3, 10, longer);
    assert_int_equal(longer[0], 0);
    v[0].queued = 0;
    v[0].silent_ms = ING_SLOW_MS + 1;
    count(v, 3, 10, slow);
    assert_int_equal(slow[0], 0);
}

static void only_those_that_admit(void **state)
{
    (void)state;
    struct ing_shard_view v[5] = {good, good, good, good, good};
    unsigned n[5] = {0};
    v[0].leader = false;
    v[1].admission = 3;
    v[2].admission = 4;
    v[3].waiting = WINDOW;
    count(v, 5, 10, n);
    assert_int_equal(n[4], ROUNDS);
    /* Nobody has window left: any that admits will do. */
    v[4].waiting = WINDOW - 5;
    unsigned m[5] = {0};
    count(v, 5, 10, m);
    assert_int_equal(m[0] + m[1] + m[2], 0);
    v[3].leader = v[4].leader = false;
    struct ing_picker p;
    ing_picker_init(&p, 1);
    assert_true(pick(&p, v, 5, 1, 0) == SIZE_MAX);
    assert_true(pick(&p, v, 0, 1, 0) == SIZE_MAX);
}

static void intake(void **state)
{
    (void)state;
    struct ing_shard_view v[2] = {good, good};
    assert_int_equal(ing_intake(v, 2), ING_INTAKE_OPEN);
    v[0].admission = 4;
    v[1].admission = 2;
    assert_int_equal(ing_intake(v, 2), ING_INTAKE_OPEN);
    v[1].admission = 3;
    assert_int_equal(ing_intake(v, 2), ING_INTAKE_REFUSED);
    v[1].admission = 4;
    assert_int_equal(ing_intake(v, 2), ING_INTAKE_DISK_FULL);
    v[1].leader = false;
    assert_int_equal(ing_intake(v, 2), ING_INTAKE_DISK_FULL);
    v[0].leader = false;
    assert_int_equal(ing_intake(v, 2), ING_INTAKE_NO_LEADER);
    assert_int_equal(ing_intake(v, 0), ING_INTAKE_NO_LEADER);
}

/* A shard that does not answer is avoided unless there is no other. */
static void not_the_stalled(void **state)
{
    (void)state;
    struct ing_shard_view v[3] = {good, good, good};
    unsigned n[3] = {0}, all[3] = {0};
    v[1].silent_ms = ING_STALLED_MS + 1;
    v[0].queued = v[2].queued = 1000;
    count(v, 3, 10, n);
    assert_int_equal(n[1], 0);
    v[0].silent_ms = v[2].silent_ms = ING_STALLED_MS + 1;
    count(v, 3, 10, all);
    assert_true(all[1] > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(not_the_stalled),
        cmocka_unit_test(equal_ones_share),
        cmocka_unit_test(short_queue_fills_up),
        cmocka_unit_test(one_lane_uses_few_shards_at_a_time_and_all_in_the_end),
        cmocka_unit_test(more_mail_under_way_goes_to_more_leaders),
        cmocka_unit_test(a_node_that_pauses_holds_its_share_at_most),
        cmocka_unit_test(the_favourite_is_left_at_once),
        cmocka_unit_test(own_zone_first),
        cmocka_unit_test(large_mail_uses_both),
        cmocka_unit_test(only_those_that_admit),
        cmocka_unit_test(intake),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
