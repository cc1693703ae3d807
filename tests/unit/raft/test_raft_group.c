/* Several hosts of one group: elections, loss, partitions, restarts, transfer, refusals. */
#include "group_fixture.h"

#include "scheduler/storage/raft/raft_codec.h"
#include "scheduler/storage/raft/raft_internal.h"

static void test_three_agree(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 1);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    g.body_len = 2 * (size_t)PR_SHARED_MIN;
    g.body = pr_realloc(g.body, g.body_len);
    pr_rng_fill(&g.rng, g.body, g.body_len);
    group_load(&g, 100);
    group_check(&g);
    assert_true(g.shared_again > 0);
    struct node *leader = group_leader(&g);
    uint64_t term;
    for (size_t i = 0; i < g.n; i++) {
        struct raft_members m;
        assert_int_equal(pr_raft_host_leader(g.nodes[i].host, &term), leader->id);
        assert_int_equal(term, leader->led_term);
        pr_raft_host_members(g.nodes[i].host, &m);
        assert_int_equal(m.n, 3);
        assert_int_equal(m.items[i].role, RAFT_MEMBER_VOTER);
        assert_true(m.items[i].is_self);
    }
    struct raft_members m;
    pr_raft_host_members(leader->host, &m);
    for (size_t i = 0; i < m.n; i++)
        assert_true(m.items[i].match_index > 0 && m.items[i].contact_ms < 10000);
    group_fini(&g);
}

static void test_a_backup_need_not_wait_behind_a_change_of_members(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 1);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 5);
    assert_int_equal(group_change(&g, RAFT_CHANGE_DEMOTE, a_follower(&g)->id, NULL), 0);
    struct node *leader = group_leader(&g);
    uint64_t commit = node_stats(leader).commit_index;
    assert_true(node_stats(leader).applied_index < commit);
    assert_true(pr_raft_host_reached(leader->host, commit));
    assert_false(pr_raft_host_reached(leader->host, commit + 1));
    group_fini(&g);
}

/* One after the other is stopped and started again under load. */
static void test_restarts_under_load(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 2);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    for (size_t round = 0; round < 6; round++) {
        group_load(&g, 30);
        struct node *victim = round % 2 == 0 ? group_leader(&g) : &g.nodes[round % 3];
        while (victim == NULL) {
            assert_true(group_run_until(&g, has_leader, NULL));
            victim = group_leader(&g);
        }
        node_stop(victim);
        assert_true(group_run_until(&g, has_leader, NULL));
        group_load(&g, 30);
        assert_int_equal(node_start(victim), 0);
    }
    group_check(&g);
    group_fini(&g);
}

/* Loss, repetition, delay and one-way cuts at once. */
static void test_bad_network(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 3);
    g.loss = 5;
    g.repeat = 5;
    g.delay_ms = 15;
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    for (size_t round = 0; round < 8; round++) {
        size_t a = (size_t)pr_rng_below(&g.rng, 3), b = (a + 1) % 3;
        g.cut[a][b] = true; /* one way only */
        group_load(&g, 40);
        g.cut[a][b] = false;
        group_load(&g, 10);
    }
    g.loss = g.repeat = 0;
    group_check(&g);
    group_fini(&g);
}

/* Pretends that `from` has rejected the entry at `index`. */
static void reject(struct node *leader, const struct node *from, uint64_t index)
{
    struct pr_buf frame = {0};
    pr_raft_codec_encode(
        &(struct raft_message){
            .type = RAFT_APPEND_ENTRIES_RESULT,
            .server_id = leader->id,
            .append_entries_result = {.term = leader->led_term, .rejected = index, .last_log_index = index - 1}},
        &frame);
    pr_raft_host_receive(leader->host, from->id, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
}

/* Late rejections: the first makes the leader probe, the second is about an entry that the follower has confirmed. It
 * must still get new entries. */
static void test_late_rejections(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 5);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 10);
    group_check(&g);
    struct node *leader = group_leader(&g), *follower = a_follower(&g);
    uint64_t last = node_stats(leader).last_index;
    reject(leader, follower, last + 1);
    reject(leader, follower, last);
    group_load(&g, 10);
    group_check(&g);
    assert_ptr_equal(group_leader(&g), leader);
    group_fini(&g);
}

/* A member that was away learns from the leader's first message how far behind it is, before it has any of the missing entries. */
static void test_knows_what_it_lacks(void **state)
{
    enum { MORE = 5000 };
    struct group g;
    struct pr_buf frame = {0};
    (void)state;
    group_init(&g, 3, 6);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 10);
    group_check(&g);
    struct node *leader = group_leader(&g), *follower = a_follower(&g);
    struct pr_raft_host_stats before = node_stats(follower);
    assert_int_equal(before.group_commit, before.commit_index);
    pr_raft_codec_encode(&(struct raft_message){.type = RAFT_APPEND_ENTRIES,
                                                .server_id = follower->id,
                                                .append_entries = {.term = leader->led_term,
                                                                   .prev_log_index = before.last_index + MORE,
                                                                   .prev_log_term = leader->led_term,
                                                                   .leader_commit = before.last_index + MORE}},
                         &frame);
    pr_raft_host_receive(follower->host, leader->id, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
    struct pr_raft_host_stats after = node_stats(follower);
    assert_int_equal(after.commit_index, before.commit_index);
    assert_int_equal(after.group_commit, before.last_index + MORE);
    group_fini(&g);
}

static bool lost_leadership(struct group *g, void *data)
{
    (void)g;
    return ((struct node *)data)->led_term == 0;
}

/* A leader without a majority acknowledges nothing, and its entries are overwritten. */
static void test_isolated_leader(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 4);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 20);
    for (size_t round = 0; round < 3; round++) {
        assert_true(group_run_until(&g, is_settled, NULL)); /* what others have already may be committed alone */
        struct node *old = group_leader(&g);
        uint64_t acked = g.acked;
        group_isolate(&g, old->place, true);
        for (size_t i = 0; i < 4; i++)
            assert_true(group_propose_to(&g, old));
        assert_true(group_run_until(&g, has_other_leader, old));
        assert_int_equal(g.acked, acked);
        assert_true(group_run_until(&g, lost_leadership, old));
        assert_false(group_propose_to(&g, old));
        group_load(&g, 20);
        group_isolate(&g, old->place, false);
        group_load(&g, 20);
        group_check(&g);
    }
    assert_true(g.unknown >= 4);
    group_fini(&g);
}

struct asking {
    struct node *from, *to;
    uint64_t term, index;
    bool granted; /* what is waited for */
};

/* Checks whether `from` would get the vote of `to`. */
static bool is_answered(struct group *g, void *data)
{
    const struct asking *a = data;
    struct pr_buf frame = {0};
    struct raft_message m;
    pr_raft_codec_encode(&(struct raft_message){.type = RAFT_REQUEST_VOTE,
                                                .server_id = a->to->id,
                                                .request_vote = {.version = 2,
                                                                 .term = a->term + 1,
                                                                 .candidate_id = a->from->id,
                                                                 .last_log_index = a->index,
                                                                 .last_log_term = a->term,
                                                                 .pre_vote = true}},
                         &frame);
    size_t before = g->n_flights;
    pr_raft_host_receive(a->to->host, a->from->id, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
    if (g->n_flights == before)
        return false;
    const struct flight *f = &g->flights[g->n_flights - 1];
    assert_int_equal(pr_raft_codec_decode(pr_slice(f->bytes, f->len), a->to->id, 32, &m), 0);
    assert_int_equal(m.type, RAFT_REQUEST_VOTE_RESULT);
    return m.request_vote_result.vote_granted == a->granted;
}

/* A member that hears from a leader votes for nobody. One election timeout after the leader's last message it votes for
 * the first candidate, even if its own random timeout has not passed yet. */
static void test_silence_frees_the_vote(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 6);
    for (size_t i = 0; i < g.n; i++)
        g.nodes[i].settings.election_timeout_ms = 1000;
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 10);
    group_check(&g);
    struct node *leader = group_leader(&g), *voter = a_follower(&g);
    struct asking a = {&g.nodes[6 - leader->id - voter->id - 1], voter, leader->led_term, node_stats(leader).last_index, false};
    assert_true(group_run_until(&g, is_answered, &a));
    node_stop(leader);
    g.cut[a.from->place][voter->place] = true; /* nobody shall be elected */
    group_run_ms(&g, 1000);
    a.granted = true;
    assert_true(is_answered(&g, &a));
    g.cut[a.from->place][voter->place] = false;
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

/* Of the two members that run, one has the longer log, and the other a much higher term. */
static void test_election_across_terms(void **state)
{
    struct group g;
    struct pr_buf frame = {0};
    (void)state;
    group_init(&g, 3, 8);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    struct node *behind = a_follower(&g);
    group_isolate(&g, behind->place, true);
    group_load(&g, 10);
    struct node *ahead = &g.nodes[(behind->place + 1) % 3], *gone = &g.nodes[(behind->place + 2) % 3];
    const struct raft_request_vote ask = {
        .version = 2, .term = ahead->host->raft.current_term + 5, .candidate_id = gone->id, .disrupt_leader = true};
    node_stop(gone);
    node_stop(ahead);
    pr_raft_codec_encode(&(struct raft_message){.type = RAFT_REQUEST_VOTE, .request_vote = ask}, &frame);
    pr_raft_host_receive(behind->host, gone->id, pr_buf_slice(&frame));
    pr_buf_fini(&frame);
    assert_int_equal(behind->host->raft.current_term, ask.term);
    assert_int_equal(node_start(ahead), 0);
    group_isolate(&g, behind->place, false);
    assert_true(group_run_until(&g, has_leader, NULL));
    assert_int_equal(node_start(gone), 0);
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

static bool has_spoken(struct group *g, void *data)
{
    const struct asking *a = data;
    (void)g;
    return node_stats(a->from).frames_sent > a->index;
}

/* It owes no answer for a write, and is not recovering from a pause that the machine has made by itself. */
static bool is_at_rest(struct group *g, void *data)
{
    const struct raft_host *h = ((const struct node *)data)->host;
    (void)g;
    return h->raft.state != RAFT_LEADER && h->appends == 0 && !h->reading;
}

static bool is_about_to_stand(struct group *g, void *data)
{
    return is_at_rest(g, data) && uv_is_active((const uv_handle_t *)&((const struct node *)data)->host->election);
}

/* After a pause of the machine, messages that the leader has sent meanwhile are read before an election starts. If
 * there are none, the election starts. The second pause begins when the timer for the election is running already. */
static void test_pause_begins_no_election(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 7);
    for (size_t i = 0; i < g.n; i++) {
        g.nodes[i].settings.election_timeout_ms = 600;
        g.nodes[i].settings.heartbeat_ms = 300;
    }
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 10);
    group_check(&g);
    struct node *follower = a_follower(&g);
    group_isolate(&g, follower->place, true);
    for (int pause = 0; pause < 2; pause++) {
        assert_true(group_run_until(&g, pause == 0 ? is_at_rest : is_about_to_stand, follower));
        struct asking a = {.from = follower, .index = node_stats(follower).frames_sent};
        loop_clock_advance(2 * 600);
        uv_run(&g.loop, UV_RUN_NOWAIT); /* its time to wait for the leader is over */
        assert_false(has_spoken(&g, &a));
        assert_true(group_run_until(&g, has_spoken, &a));
    }
    group_isolate(&g, follower->place, false);
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

/* All share one loop, which runs on. So a busy member has its link only for its signs of life. */
static void work_for_long(struct group *g, struct node *busy)
{
    const uint64_t beat_ms = busy->settings.heartbeat_ms;
    for (uint64_t ms = 0; ms < 5 * busy->settings.election_timeout_ms; ms += beat_ms) {
        pr_raft_host_connect(busy->host, &busy->link, &busy->bulk);
        loop_clock_advance(beat_ms / 2 + 1);
        pr_raft_host_keep_alive(busy->host);
        pr_raft_host_connect(busy->host, NULL, &busy->bulk);
        group_run_ms(g, beat_ms / 2);
    }
    pr_raft_host_connect(busy->host, &busy->link, &busy->bulk);
}

static void test_long_work_begins_no_election(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 9);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 10);
    struct node *leader = group_leader(&g), *away = a_follower(&g);
    struct node *needed = &g.nodes[3 - leader->place - away->place];
    const uint64_t term = node_stats(leader).term;
    work_for_long(&g, leader);
    group_isolate(&g, away->place, true);
    work_for_long(&g, needed);
    group_isolate(&g, away->place, false);
    group_load(&g, 10);
    group_check(&g);
    assert_ptr_equal(group_leader(&g), leader);
    assert_int_equal(node_stats(leader).term, term);
    group_fini(&g);
}

/* Changes that would leave no reachable majority. */
static void test_unsafe_changes_are_refused(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 8);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 10);
    struct node *leader = group_leader(&g), *down = a_follower(&g);
    uint64_t up_id = 6 - leader->id - down->id;
    node_stop(down);
    group_run_ms(&g, 1000);
    assert_ptr_equal(group_leader(&g), leader);
    assert_int_equal(group_change(&g, RAFT_CHANGE_REMOVE, up_id, NULL), PR_EUNAVAIL);
    assert_int_equal(group_transfer(&g, down->id, NULL), PR_EUNAVAIL);
    assert_int_equal(group_transfer(&g, leader->id, NULL), PR_ECONFLICT);
    assert_int_equal(group_transfer(&g, 9, NULL), PR_ENOTFOUND);
    assert_int_equal(group_change(&g, RAFT_CHANGE_REMOVE, down->id, NULL), 0);
    assert_int_equal(pr_raft_host_change(g.nodes[up_id - 1].host, RAFT_CHANGE_ADD, 7, on_group_changed, &g),
                     PR_ENOTLEADER);
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

static void test_a_transfer_is_not_an_election(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 10);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 5);
    group_check(&g);
    for (size_t round = 0; round < 4; round++) {
        struct node *old = group_leader(&g);
        assert_int_equal(group_transfer(&g, a_follower(&g)->id, NULL), 0);
        assert_true(group_run_until(&g, has_other_leader, old));
        group_check(&g);
    }
    struct node *lost = group_leader(&g);
    for (size_t i = 0; i < g.n; i++)
        assert_int_equal(node_stats(&g.nodes[i]).elections, 0);
    group_isolate(&g, lost->place, true);
    assert_true(group_run_until(&g, has_other_leader, lost));
    group_isolate(&g, lost->place, false);
    group_load(&g, 5);
    group_check(&g);
    for (size_t i = 0; i < g.n; i++)
        assert_int_equal(node_stats(&g.nodes[i]).elections, 1);
    group_fini(&g);
}

static void test_transfer_under_load(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 9);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 20);
    for (size_t round = 0; round < 6; round++) {
        struct node *old = group_leader(&g);
        struct load busy = {UINT64_MAX, 8};
        uint64_t unknown = g.unknown;
        int rv = group_transfer(&g, 0, &busy);
        assert_int_equal(rv, 0);
        assert_int_equal(g.unknown, unknown); /* nothing was under way */
        assert_true(group_run_until(&g, has_other_leader, old));
        group_load(&g, 20);
    }
    group_check(&g);
    group_fini(&g);
}

/* If the log is missing, or ends far before the state, the node must not go on as the same member. If it ends only a
 * little before, that may come from a crash, and the missing entries arrive again. */
static void test_lost_log_is_refused(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 10);
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    group_load(&g, 20);
    group_check(&g);
    struct node *n = a_follower(&g);
    node_stop(n);
    shell("cp -r %s/raft %s/old", n->dir, n->dir);
    assert_int_equal(node_start(n), 0);
    group_load(&g, 10);
    group_check(&g);
    assert_int_equal(pr_fsm_spill(n->fsm), 0);
    node_stop(n);
    shell("rm -rf %s/raft && cp -r %s/old %s/raft", n->dir, n->dir, n->dir);
    assert_int_equal(node_start(n), 0);
    group_load(&g, 100);
    group_check(&g);
    assert_int_equal(pr_fsm_spill(n->fsm), 0);
    node_stop(n);
    shell("rm -rf %s/raft && cp -r %s/old %s/raft", n->dir, n->dir, n->dir);
    want_refused(n, "join again");
    shell("rm -rf %s/raft", n->dir);
    want_refused(n, "join again");
    group_fini(&g);
}

/* While its flush cannot begin, a member takes no more than its share into memory, and afterwards it catches up. */
static void test_slow_flush_bounds_the_log(void **state)
{
    struct group g;
    (void)state;
    group_init(&g, 3, 12);
    for (size_t i = 0; i < g.n; i++)
        g.nodes[i].settings.unflushed_bytes = MB;
    group_start(&g);
    assert_true(group_run_until(&g, has_leader, NULL));
    struct raft_host *slow = a_follower(&g)->host;
    pr_fsm_hold_spill(slow->fsm, true);
    group_load(&g, 300);
    assert_in_range(slow->log.bytes, 1, 2 * MB);
    pr_fsm_hold_spill(slow->fsm, false);
    group_check(&g);

    assert_true(group_run_until(&g, has_leader, NULL));
    struct node *leader = group_leader(&g);
    pr_fsm_hold_spill(leader->host->fsm, true);
    struct load more = {g.acked + 400, 32}; /* a shard bounds what is under way too, and all of that gets applied */
    for (int i = 0; i < 250 && group_leader(&g) == leader && !load_done(&g, &more); i++)
        group_run_ms(&g, 2);
    assert_in_range(leader->host->applied_bytes, 0, 2 * MB);
    pr_fsm_hold_spill(leader->host->fsm, false);
    group_load(&g, 400);
    group_check(&g);
    group_fini(&g);
}

static void test_a_silent_member_gets_entries_once(void **state)
{
    enum { MESSAGES = 16 };
    struct group g;
    (void)state;
    group_init(&g, 3, 1);
    group_start(&g);
    assert_true(group_run_until(&g, is_settled, NULL));
    struct node *silent = &g.nodes[(group_leader(&g)->place + 1) % 3];
    uint64_t first_term = group_leader(&g)->led_term, before = silent->received_bytes;
    for (size_t i = 0; i < g.n; i++)
        g.cut[silent->place][i] = true;
    group_load(&g, MESSAGES);
    group_run_ms(&g, 5 * silent->settings.election_timeout_ms);
    assert_true(group_run_until(&g, has_leader, NULL));
    uint64_t terms = group_leader(&g)->led_term - first_term + 1;
    assert_in_range(silent->received_bytes - before, 1, terms * 2 * g.next_id * g.body_len);
    group_isolate(&g, silent->place, false);
    group_check(&g);
    group_fini(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_three_agree),
        cmocka_unit_test(test_a_backup_need_not_wait_behind_a_change_of_members),
        cmocka_unit_test(test_restarts_under_load),
        cmocka_unit_test(test_bad_network),
        cmocka_unit_test(test_a_silent_member_gets_entries_once),
        cmocka_unit_test(test_late_rejections),
        cmocka_unit_test(test_knows_what_it_lacks),
        cmocka_unit_test(test_isolated_leader),
        cmocka_unit_test(test_silence_frees_the_vote),
        cmocka_unit_test(test_election_across_terms),
        cmocka_unit_test(test_pause_begins_no_election),
        cmocka_unit_test(test_long_work_begins_no_election),
        cmocka_unit_test(test_unsafe_changes_are_refused),
        cmocka_unit_test(test_a_transfer_is_not_an_election),
        cmocka_unit_test(test_transfer_under_load),
        cmocka_unit_test(test_lost_log_is_refused),
        cmocka_unit_test(test_slow_flush_bounds_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
