/* When a shard may be recovered, from which replica, and what keeps its old members apart. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/placement.h"
#include "scheduler/member/recovery.h"
#include "scheduler/member/restored.h"
#include "scheduler/storage/raft/raft_seed.h"

enum { NODES = 5, TERM = 7 };

/* Five members that have all shards. Member 1 has just reported that it leads them, and that only 5 is behind. */
struct world {
    struct pr_arena arena;
    struct wire_member members[NODES];
    struct wire_cluster c;
    struct directory *d;
    pr_mono now;
    struct directory_doubts doubts;
    struct remains remains;
    struct wire_recovery order;
};

static struct wire_shard_report group(uint32_t shard)
{
    struct wire_shard_report r = {.shard = shard, .term = TERM, .messages = 9, .n = NODES};
    for (size_t i = 0; i < NODES; i++)
        r.replicas[i] = (struct wire_replica_report){i + 1, true, true, i + 1 < NODES};
    return r;
}

static int begin(void **state)
{
    struct world *w = *state = pr_new(struct world);
    struct wire_shard_report led[] = {group(0), group(1)};
    for (size_t i = 0; i < NODES; i++)
        w->members[i] = (struct wire_member){.id = i + 1, .name = pr_slice(&"abcde"[i], 1), .voter = true};
    w->c = (struct wire_cluster){
        .cluster_id = 1, .revision = 10, .next_id = NODES + 1, .n_homes = 2, .members = w->members, .n = NODES};
    w->d = sched_directory_new();
    w->now.ms = 1000;
    sched_directory_hear(w->d, 1, &(struct wire_node_report){.led = led, .n = 2}, w->now);
    return 0;
}

static int end(void **state)
{
    struct world *w = *state;
    sched_directory_free(w->d);
    pr_arena_fini(&w->arena);
    pr_free(w);
    return 0;
}

/* Through the wire format. */
static void says(struct world *w, uint64_t member, uint64_t last_term, uint64_t last_index, bool damaged)
{
    struct wire_unled_report unled[] = {{group(0), member, last_term, last_index, damaged},
                                        {group(1), member, last_term, last_index, damaged}};
    struct wire_node_report r = {.unled = unled, .n_unled = 2};
    struct pr_buf frame = {0};
    pr_wire_node_report_encode(&r, &frame);
    assert_int_equal(pr_wire_node_report_decode(pr_buf_slice(&frame), &w->arena, &r), 0);
    sched_directory_hear(w->d, member, &r, w->now);
    pr_buf_fini(&frame);
}

static const char *order(struct world *w, uint32_t shard, struct recovery_wish wish)
{
    wish.now.ms = 5000;
    sched_recovery_survey(w->d, &w->c, shard, w->now, &w->remains);
    const char *why = sched_recovery_order(w->d, &w->c, &w->remains, &wish, w->now, &w->order);
    return why == NULL ? "" : why;
}

static void refused(struct world *w, uint32_t shard, bool abandon, const char *part)
{
    const char *why = order(w, shard, (struct recovery_wish){.abandon = abandon});
    if (strstr(why, part) == NULL)
        fail_msg("\"%s\" lacks \"%s\"", why, part);
}

static void test_refusals(void **state)
{
    struct world *w = *state;
    refused(w, 1, true, "has a leader");
    w->now.ms += DIRECTORY_FRESH_MS + 1;
    refused(w, 1, true, "last 10 seconds");
    w->now.ms += RECOVERY_SILENT_MS;
    refused(w, 1, false, "--abandon");
    refused(w, 0, true, "cannot start empty");
    for (uint64_t m = 3; m <= 5; m++)
        says(w, m, TERM, 50, false);
    refused(w, 1, true, "majority of its voters answers");
    assert_false(sched_recovery_is_down(&w->remains));
    says(w, 3, TERM, 50, true);
    assert_string_equal(order(w, 1, (struct recovery_wish){0}), "");
    assert_true(sched_recovery_is_down(&w->remains));
    assert_int_equal(w->order.member, 4);
}

static void test_the_later_term_wins_over_the_longer_log(void **state)
{
    struct world *w = *state;
    w->now.ms += RECOVERY_SILENT_MS;
    says(w, 5, TERM - 1, 90, false);
    assert_string_equal(order(w, 1, (struct recovery_wish){0}), "");
    assert_true(w->order.stale && w->order.spent_ms == 5000);
    assert_string_equal(order(w, 1, (struct recovery_wish){.reset_quotas = true}), "");
    assert_true(w->order.stale && w->order.spent_ms == 0);
    says(w, 4, TERM, 50, false);
    assert_string_equal(order(w, 1, (struct recovery_wish){0}), "");
    assert_true(w->order.member == 4 && !w->order.stale && w->order.spent_ms == 0);
    assert_int_equal(w->order.term, TERM + RAFT_SEED_TERMS);
    assert_int_equal(w->remains.n_silent, 3);
}

static void test_a_minority_is_one_until_half_of_the_members_run(void **state)
{
    struct world *w = *state;
    const char *why;
    w->now.ms += RECOVERY_SILENT_MS;
    says(w, 4, TERM, 50, false);
    assert_string_equal(order(w, 1, (struct recovery_wish){0}), "");
    assert_int_equal(sched_recovery_enter(&w->order, &w->c, &w->arena, &why), 0);
    says(w, 5, TERM, 50, false);
    assert_true(!sched_recovery_end_minority(w->d, &w->c, w->now, &w->arena) && pr_wire_is_minority(&w->c));
    says(w, 3, TERM, 50, false);
    assert_true(sched_recovery_end_minority(w->d, &w->c, w->now, &w->arena) && !pr_wire_is_minority(&w->c));
}

static void test_a_recovery_that_fails_is_repeated_from_another_replica(void **state)
{
    struct world *w = *state;
    const char *why = NULL;
    w->now.ms += RECOVERY_SILENT_MS;
    says(w, 4, TERM, 60, false);
    says(w, 5, TERM, 50, false);
    assert_string_equal(order(w, 0, (struct recovery_wish){0}), "");
    assert_int_equal(sched_recovery_of_zero(&w->order, &w->c, &w->remains, &w->arena, &w->c, &why), 0);
    struct cluster_map *map = sched_cluster_map_new(&w->c);
    uint64_t first = sched_cluster_replica_of(&map->c, 0, 4);
    assert_int_equal(first, pr_wire_replica_id(4, map->c.revision));
    assert_non_null(sched_recovery_due(&map->c, 0, 4, 4));
    assert_null(sched_recovery_due(&map->c, 0, 4, first));
    assert_null(sched_recovery_due(&map->c, 0, 5, 5));
    sched_cluster_map_unref(map);
    assert_int_equal(sched_recovery_enter(&w->order, &w->c, &w->arena, &why), PR_ECONFLICT);
    refused(w, 0, false, "being recovered");

    w->now.ms += RECOVERY_SILENT_MS;
    says(w, 5, TERM, 50, false);
    assert_string_equal(order(w, 0, (struct recovery_wish){0}), "");
    assert_true(w->order.member == 5 && w->order.term == TERM + 2 * RAFT_SEED_TERMS);
}

static void test_generations_outlast_the_first_places(void **state)
{
    struct world *w = *state;
    const char *why = NULL;
    assert_int_equal(sched_recovery_enter(&(struct wire_recovery){.shard = 1, .member = 2}, &w->c, &w->arena, &why), 0);
    w->c.revision++;
    struct plan *p = sched_plan_new(&w->c, &w->arena);
    sched_placement_begin(p);
    for (uint64_t m = 1; m <= NODES; m++)
        assert_int_equal(sched_cluster_replica_of(&p->c, 1, m), pr_wire_replica_id(m, w->c.revision));
    (void)sched_directory_fence(w->d, &w->c);
    assert_true(sched_directory_is_fenced(w->d, 1, 0));
    assert_false(sched_directory_is_fenced(w->d, 1, w->c.revision) || sched_directory_is_fenced(w->d, 0, 0));
}

static void test_a_restored_cluster_forgets_recoveries(void **state)
{
    struct world *w = *state;
    const char *why = NULL;
    const uint64_t bytes[WIRE_SHARDS_MAX] = {0};
    assert_int_equal(sched_recovery_enter(&(struct wire_recovery){.member = 2}, &w->c, &w->arena, &why), 0);
    const struct restore_wish wish = {.old = &w->c, .cluster_id = 2, .members = w->members, .n = 1, .bytes = bytes};
    const struct wire_cluster c = sched_restored_record(&wish, &w->arena);
    assert_int_equal(sched_cluster_replica_of(&c, 0, 1), 1);
}

static bool is_returning_after(struct world *w, uint64_t member, struct wire_node_report r)
{
    (void)sched_directory_contact(w->d, w->now);
    sched_directory_hear(w->d, member, &r, w->now);
    bool returning = sched_directory_return(w->d, &w->c, 1, w->doubts, w->now);
    assert_int_equal(sched_directory_contact(w->d, w->now), returning);
    return returning;
}

static void test_a_node_that_returns_listens_first(void **state)
{
    struct world *w = *state;
    const struct wire_node_report returning = {.returning = true}, stayed = {0};
    assert_true(is_returning_after(w, 2, returning));
    assert_false(is_returning_after(w, 3, stayed));

    w->now.ms += DIRECTORY_ALONE_MS;
    for (uint64_t m = 2; m <= NODES; m++)
        assert_int_equal(is_returning_after(w, m, returning), m < NODES);

    w->now.ms += DIRECTORY_ALONE_MS;
    w->doubts.roster = NODES + 1;
    for (uint64_t m = 2; m <= NODES; m++)
        assert_true(is_returning_after(w, m, returning));
    w->doubts = (struct directory_doubts){.refused = true};
    assert_true(is_returning_after(w, 2, returning));
    w->doubts.refused = false;

    w->now.ms += DIRECTORY_ALONE_MS;
    assert_true(is_returning_after(w, 2, returning));
    w->now.ms += DIRECTORY_RETURN_MS;
    assert_true(is_returning_after(w, 3, (struct wire_node_report){.recovered = 11}));
    w->now.ms += DIRECTORY_FRESH_MS + 1;
    w->doubts.refused = true;
    assert_true(is_returning_after(w, 2, returning));
    w->doubts.refused = false;
    assert_false(is_returning_after(w, 2, returning));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_refusals, begin, end),
        cmocka_unit_test_setup_teardown(test_a_minority_is_one_until_half_of_the_members_run, begin, end),
        cmocka_unit_test_setup_teardown(test_the_later_term_wins_over_the_longer_log, begin, end),
        cmocka_unit_test_setup_teardown(test_a_recovery_that_fails_is_repeated_from_another_replica, begin, end),
        cmocka_unit_test_setup_teardown(test_generations_outlast_the_first_places, begin, end),
        cmocka_unit_test_setup_teardown(test_a_restored_cluster_forgets_recoveries, begin, end),
        cmocka_unit_test_setup_teardown(test_a_node_that_returns_listens_first, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
