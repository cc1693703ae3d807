/* In every state of a shard, the disruption budget of the chart allows no eviction that takes its majority. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include "scheduler/member/eviction.h"

#include <cmocka.h>

enum { MEMBERS = 6, COPIES = 3 };
enum role { NONE, SERVES, SILENT, BUILDS, ROLE_NR };

struct world {
    struct wire_member members[MEMBERS];
    struct wire_replica replicas[MEMBERS];
    struct wire_place places[2];
    struct wire_cluster c;
    struct wire_shard_report report;
    enum role roles[MEMBERS];
    unsigned voters, heard;
};

/* state: the members' roles, as digits. */
static void make(struct world *w, unsigned state)
{
    static const char *const names[] = {"q-0", "q-1", "q-2", "q-3", "q-4", "q-5"};
    *w = (struct world){.places[1].replicas = w->replicas, .report.shard = 1};
    w->c = (struct wire_cluster){.members = w->members, .n = MEMBERS, .places = w->places, .n_places = 2};
    for (size_t i = 0; i < MEMBERS; i++, state /= ROLE_NR) {
        enum role role = w->roles[i] = (enum role)(state % ROLE_NR);
        w->members[i] = (struct wire_member){.id = i + 1, .name = pr_slice_str(names[i])};
        if (role == NONE)
            continue;
        uint64_t id = pr_wire_replica_id(i + 1, 7);
        w->replicas[w->places[1].n++] = (struct wire_replica){.id = id};
        w->report.replicas[w->report.n++] = (struct wire_replica_report){id, role != BUILDS, role != SILENT, true};
        w->voters += role != BUILDS;
        w->heard += role == SERVES;
    }
}

static bool is_ready(const struct world *w, size_t i, uint32_t pods)
{
    return w->roles[i] != SILENT &&
           sched_eviction_verdict(&w->c, &w->members[i], pods, &w->report) == EVICTION_HARMLESS;
}

static bool may_evict(const struct world *w, size_t pod, uint32_t pods)
{
    for (size_t i = 0; i < pods; i++)
        if (i != pod && !is_ready(w, i, pods))
            return false;
    return true;
}

static void check(const struct world *w, uint32_t pods)
{
    bool spare = w->heard - 1 > w->voters / 2, whole = w->heard == w->report.n && w->heard >= COPIES;
    for (size_t i = 0; i < pods; i++) {
        if (w->roles[i] == SERVES && !spare)
            assert_false(may_evict(w, i, pods));
        if (whole)
            assert_true(may_evict(w, i, pods));
    }
}

static void no_eviction_takes_a_majority(void **state)
{
    struct world w;
    (void)state;
    for (unsigned roles = 0; roles < 1U << 2 * MEMBERS; roles++) {
        make(&w, roles);
        for (uint32_t pods = COPIES; pods <= MEMBERS && w.heard > w.voters / 2; pods++)
            check(&w, pods);
    }
}

/* Otherwise the admin API would be out of reach whenever a pod restarts. */
static void a_pod_that_is_down_leaves_the_others_ready(void **state)
{
    struct world w;
    (void)state;
    make(&w, SERVES + SERVES * ROLE_NR + SILENT * ROLE_NR * ROLE_NR);
    assert_true(is_ready(&w, 0, COPIES) && is_ready(&w, 1, COPIES));
}

static void ordinals(void **state)
{
    const struct pr_slice own = PR_SLICE_LIT("mail-scheduler-2");
    (void)state;
    assert_int_equal(sched_pod_ordinal(own, PR_SLICE_LIT("mail-scheduler-17")), 17);
    assert_int_equal(sched_pod_ordinal(own, PR_SLICE_LIT("post-scheduler-1")), UINT32_MAX);
    assert_int_equal(sched_pod_ordinal(own, PR_SLICE_LIT("mail-scheduler-b-1")), UINT32_MAX);
    assert_int_equal(sched_pod_ordinal(PR_SLICE_LIT("mail"), PR_SLICE_LIT("mail")), UINT32_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(no_eviction_takes_a_majority),
                                       cmocka_unit_test(a_pod_that_is_down_leaves_the_others_ready),
                                       cmocka_unit_test(ordinals)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
