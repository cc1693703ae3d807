/* Each member knows which list of members is committed, whenever it restarts or takes a snapshot. */
#include "group_fixture.h"

enum { NEW_ID = 7 };

static bool has_all(struct group *g, void *node)
{
    const struct raft *r = &((struct node *)node)->host->raft;
    return group_leader(g) != NULL && r->last_applied == node_stats(group_leader(g)).last_index;
}

static bool has_snapshot(struct group *g, void *node) { return has_all(g, node) && node_stats(node).snapshots > 0; }

static struct node *begin(struct group *g)
{
    group_init(g, 3, 1);
    group_start(g);
    assert_true(group_run_until(g, has_leader, NULL));
    group_load(g, 5);
    return a_follower(g);
}

static void restart(struct node *n)
{
    node_stop(n);
    assert_int_equal(node_start(n), 0);
}

/* As after a flush, but not before more than the log's first entry is committed. */
static void want_snapshot(struct node *n)
{
    n->host->snapshot_wanted = true;
    raft_set_snapshot_threshold(&n->host->raft, 2);
}

static void check_members(const struct node *n, size_t count)
{
    const struct raft *r = &n->host->raft;
    assert_int_equal(r->configuration_uncommitted_index, 0);
    assert_int_equal(r->configuration.n, count);
    assert_int_equal(r->configuration_committed.n, count);
}

/* After a restart, one message commits several changes at once. */
static void test_a_snapshot_has_the_members_of_its_index(void **state)
{
    struct group g;
    struct node *n = begin(&g);
    (void)state;
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, NEW_ID, NULL), 0);
    assert_int_equal(group_change(&g, RAFT_CHANGE_REMOVE, NEW_ID, NULL), 0);
    assert_true(group_run_until(&g, has_all, n));
    restart(n);
    want_snapshot(n);
    assert_true(group_run_until(&g, has_snapshot, n));
    uint64_t changed_at = n->host->raft.configuration_committed_index;
    restart(n);
    assert_int_equal(n->host->raft.configuration_last_snapshot_index, changed_at);
    check_members(n, 3);
    group_fini(&g);
}

/* Released versions have written such snapshots. */
static void test_the_log_corrects_a_snapshot_with_earlier_members(void **state)
{
    struct group g;
    struct node *n = begin(&g);
    (void)state;
    assert_int_equal(group_change(&g, RAFT_CHANGE_ADD, NEW_ID, NULL), 0);
    assert_true(group_run_until(&g, has_all, n));
    n->host->raft.configuration_committed_index = 1;
    n->host->raft.configuration_committed.n--;
    want_snapshot(n);
    assert_true(group_run_until(&g, has_snapshot, n));
    n->host->raft.configuration_committed.n++;
    restart(n);
    check_members(n, 4);
    group_fini(&g);
}

static bool has_second_change(struct group *g, void *node)
{
    const struct raft_configuration *members = &((struct node *)node)->host->raft.configuration;
    (void)g;
    return members->n == 4 && members->servers[3].role == RAFT_STANDBY;
}

/* If the second change were lost with its leader, the follower would return to the committed list. */
static void test_a_change_commits_the_one_before(void **state)
{
    struct group g;
    struct node *n = begin(&g);
    (void)state;
    assert_int_equal(pr_raft_host_change(group_leader(&g)->host, RAFT_CHANGE_ADD, NEW_ID, on_group_changed, &g), 0);
    assert_true(group_run_until(&g, has_second_change, n));
    assert_int_equal(n->host->raft.configuration_committed.n, 4);
    group_fini(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_snapshot_has_the_members_of_its_index),
        cmocka_unit_test(test_the_log_corrects_a_snapshot_with_earlier_members),
        cmocka_unit_test(test_a_change_commits_the_one_before),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
