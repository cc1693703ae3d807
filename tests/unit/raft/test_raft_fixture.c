/* libraft as packaged, in its own simulated cluster: what must hold of any version we use, and that our state machine
 * is the same on all members whatever happens between them. Run before an upgrade of libraft is trusted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>
#include <raft.h>
#include <raft/fixture.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/storage/queue/fsm.h"
#include "tests/support/kv_mem.h"

enum { SERVERS_MAX = 5, NEVER = 1 << 30 };

struct member {
    struct raft_fixture *fixture;
    unsigned i;
    struct kv *kv;
    struct fsm *fsm;
    struct raft_fsm machine;
};

struct cluster {
    struct raft_fixture fixture;
    struct member members[SERVERS_MAX];
    unsigned n;
    uint64_t next_id, acked;
};

/* ----------------------------------------------------------------------------------------------------- state machine
 */

static int on_apply(struct raft_fsm *machine, const struct raft_buffer *buf, void **result)
{
    struct member *m = machine->data;
    struct raft *r = raft_fixture_get(m->fixture, m->i);
    *result = NULL;
    assert_int_equal(pr_fsm_apply(m->fsm, raft_last_applied(r) + 1, 1, pr_slice(buf->base, buf->len), NULL), 0);
    return 0;
}

static int on_snapshot(struct raft_fsm *machine, struct raft_buffer *bufs[], unsigned *n_bufs)
{
    (void)machine;
    (void)bufs;
    (void)n_bufs;
    return RAFT_BUSY;
}

static int on_restore(struct raft_fsm *machine, struct raft_buffer *buf)
{
    (void)machine;
    (void)buf;
    return RAFT_INVALID; /* none is ever taken */
}

static void cluster_init(struct cluster *c, unsigned n)
{
    struct raft_configuration conf;
    struct pr_buf text = {0};
    memset(c, 0, sizeof *c);
    c->n = n;
    c->next_id = 1;
    assert_int_equal(raft_fixture_init(&c->fixture), 0);
    for (unsigned i = 0; i < n; i++) {
        struct member *m = &c->members[i];
        *m = (struct member){.fixture = &c->fixture, .i = i, .kv = pr_kv_mem_new()};
        assert_int_equal(pr_fsm_open(m->kv, &m->fsm, &text), 0);
        m->machine = (struct raft_fsm){
            .version = 1, .data = m, .apply = on_apply, .snapshot = on_snapshot, .restore = on_restore};
        assert_int_equal(raft_fixture_grow(&c->fixture, &m->machine), 0);
        raft_set_snapshot_threshold(raft_fixture_get(&c->fixture, i), NEVER);
        raft_set_pre_vote(raft_fixture_get(&c->fixture, i), true);
    }
    assert_int_equal(raft_fixture_configuration(&c->fixture, n, &conf), 0);
    assert_int_equal(raft_fixture_bootstrap(&c->fixture, &conf), 0);
    raft_configuration_close(&conf);
}

static void cluster_fini(struct cluster *c)
{
    raft_fixture_close(&c->fixture);
    for (unsigned i = 0; i < c->n; i++) {
        pr_fsm_free(c->members[i].fsm);
        kv_close(c->members[i].kv);
    }
}

static void want_equal(struct cluster *c)
{
    uint64_t want, hash;
    assert_int_equal(pr_fsm_hash(c->members[0].fsm, &want), 0);
    for (unsigned i = 1; i < c->n; i++) {
        assert_int_equal(pr_fsm_hash(c->members[i].fsm, &hash), 0);
        assert_true(hash == want);
        assert_int_equal(pr_fsm_applied(c->members[i].fsm), pr_fsm_applied(c->members[0].fsm));
    }
}

/* A message, as an entry. */
static struct raft_buffer make_entry(uint64_t id)
{
    struct cmd_batch b = {0};
    struct cmd_group group = {
        .domain = PR_SLICE_LIT("example.com"), .encoded = PR_SLICE_LIT("group"), .n_rcpts = 1, .due_ms = 1};
    struct cmd cmd = {.type = CMD_ENQUEUE,
                      .enqueue = {.msg_id = id,
                                  .received_ms = 1,
                                  .expiry_ms = 1000000000,
                                  .check_ms = 500000000,
                                  .tenant = PR_SLICE_LIT("default"),
                                  .pool = PR_SLICE_LIT("default"),
                                  .envelope = PR_SLICE_LIT("envelope"),
                                  .size_bytes = 4,
                                  .body = PR_SLICE_LIT("body"),
                                  .groups = &group,
                                  .n_groups = 1}};
    assert_int_equal(pr_cmd_batch_add(&b, &cmd), 0);
    struct pr_slice entry = pr_cmd_batch_finish(&b, (pr_wall){1});
    struct raft_buffer buf = {.base = raft_malloc(entry.len), .len = entry.len};
    memcpy(buf.base, entry.ptr, entry.len);
    pr_buf_fini(&b.buf);
    return buf;
}

/* ------------------------------------------------------------------------------------------------------------ tests */

static void add_entry(struct cluster *c, unsigned i, raft_term term, uint64_t id)
{
    struct raft_entry e = {.term = term, .type = RAFT_COMMAND, .buf = make_entry(id)};
    e.batch = e.buf.base;
    raft_fixture_add_entry(&c->fixture, i, &e);
}

static void isolate(struct cluster *c, unsigned i, bool cut)
{
    for (unsigned k = 0; k < c->n; k++) {
        if (k == i)
            continue;
        if (cut) {
            raft_fixture_disconnect(&c->fixture, i, k);
            raft_fixture_disconnect(&c->fixture, k, i);
        } else {
            raft_fixture_reconnect(&c->fixture, i, k);
            raft_fixture_reconnect(&c->fixture, k, i);
        }
    }
}

static bool all_applied(struct raft_fixture *f, void *data)
{
    struct cluster *c = data;
    if (f->leader_id == 0)
        return false;
    raft_index last = raft_last_index(raft_fixture_get(f, (unsigned)f->leader_id - 1));
    for (unsigned i = 0; i < c->n; i++)
        if (raft_last_applied(raft_fixture_get(f, i)) < last)
            return false;
    return true;
}

/* The Raft paper's figure 8: an entry of an old term that lies on a majority is not committed by that; another leader
 * may still overwrite it. Only an entry of the leader's own term, once committed, commits what is before it. libraft
 * 0.15 counts replicas. */
static void test_old_terms_do_not_commit_by_count(void **state)
{
    struct cluster c;
    (void)state;
    cluster_init(&c, 5);
    struct raft_fixture *f = &c.fixture;
    add_entry(&c, 0, 2, 1);
    add_entry(&c, 1, 2, 1);
    add_entry(&c, 4, 3, 2); /* that other leader's, of term 3 */
    for (unsigned i = 0; i < 5; i++)
        raft_fixture_set_term(f, i, 3);
    assert_int_equal(raft_fixture_start(f), 0);
    isolate(&c, 3, true);
    isolate(&c, 4, true);
    raft_fixture_set_disk_latency(f, 0, 5000); /* the leader's own entry does not count for itself yet */
    raft_fixture_start_elect(f, 0);
    struct raft *leader = raft_fixture_get(f, 0);
    while (raft_fixture_time(f) < 3000)
        (void)raft_fixture_step(f);
    assert_int_equal(raft_state(leader), RAFT_LEADER);
    assert_int_equal(raft_current_term(leader), 4);
    raft_index match;
    for (raft_id id = 2; id <= 3; id++) {
        assert_int_equal(raft_match_index(leader, id, &match), 0);
        assert_true(match >= 2); /* so it lies on three of five */
    }
    assert_int_equal(raft_commit_index(leader), 1);
    isolate(&c, 3, false);
    isolate(&c, 4, false);
    assert_true(raft_fixture_step_until(f, all_applied, &c, 60 * 1000));
    want_equal(&c);
    cluster_fini(&c);
}

struct request {
    struct raft_apply req;
    struct cluster *cluster;
};

static void on_applied(struct raft_apply *req, int status, void *result)
{
    struct request *q = req->data;
    (void)result;
    q->cluster->acked += status == 0;
    raft_free(q);
}

static void propose(struct cluster *c)
{
    struct raft_fixture *f = &c->fixture;
    if (f->leader_id == 0 || !raft_fixture_alive(f, (unsigned)f->leader_id - 1))
        return;
    struct request *q = raft_malloc(sizeof *q);
    struct raft_buffer buf = make_entry(c->next_id++);
    q->cluster = c;
    q->req.data = q;
    if (raft_apply(raft_fixture_get(f, (unsigned)f->leader_id - 1), &q->req, &buf, 1, on_applied) != 0) {
        raft_free(buf.base);
        raft_free(q);
    }
}

static void trouble(struct cluster *c, struct pr_rng *r)
{
    struct raft_fixture *f = &c->fixture;
    unsigned i = (unsigned)pr_rng_below(r, c->n), k = (i + 1 + (unsigned)pr_rng_below(r, c->n - 1)) % c->n;
    switch (pr_rng_below(r, 8)) {
    case 0:
        raft_fixture_kill(f, i);
        break;
    case 1:
    case 2:
        raft_fixture_revive(f, i);
        break;
    case 3:
        raft_fixture_disconnect(f, i, k); /* one way */
        break;
    case 4:
    case 5:
        raft_fixture_reconnect(f, i, k);
        break;
    case 6:
        raft_fixture_set_network_latency(f, i, 1 + (unsigned)pr_rng_below(r, 300));
        break;
    default:
        raft_fixture_set_disk_latency(f, i, 1 + (unsigned)pr_rng_below(r, 200));
        break;
    }
}

static void heal(struct cluster *c)
{
    for (unsigned i = 0; i < c->n; i++) {
        raft_fixture_revive(&c->fixture, i);
        raft_fixture_set_network_latency(&c->fixture, i, 5);
        raft_fixture_set_disk_latency(&c->fixture, i, 5);
        isolate(c, i, false);
    }
}

static void test_members_stay_equal(void **state)
{
    (void)state;
    uint64_t acked = 0;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct cluster c;
        struct pr_rng r;
        pr_rng_init(&r, seed);
        cluster_init(&c, 3 + 2 * (unsigned)pr_rng_below(&r, 2));
        assert_int_equal(raft_fixture_start(&c.fixture), 0);
        for (unsigned step = 0; step < 1500; step++) {
            (void)raft_fixture_step(&c.fixture);
            if (pr_rng_below(&r, 4) == 0)
                propose(&c);
            if (pr_rng_below(&r, 50) == 0)
                trouble(&c, &r);
        }
        heal(&c);
        assert_true(raft_fixture_step_until(&c.fixture, all_applied, &c, 600 * 1000));
        want_equal(&c);
        assert_true(pr_fsm_counters(c.members[0].fsm)->messages >= c.acked);
        acked += c.acked;
        cluster_fini(&c);
    }
    assert_true(acked > 500);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_old_terms_do_not_commit_by_count),
        cmocka_unit_test(test_members_stay_equal),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
