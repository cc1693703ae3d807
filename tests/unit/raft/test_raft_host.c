/* The Raft host with one voter on a real directory: proposals, restarts, flushes, big bodies, damaged files. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "scheduler/storage/raft/raft_internal.h"
#include "tests/unit/raft/host_fixture.h"

struct client {
    struct shard *shard;
    struct cmd_batch batch;
    char *body;
    size_t body_len;
    uint64_t next_id, total, proposed, done, failed;
    uint64_t last_index;
    int status;
    bool chain; /* propose the next from inside the callback */
};

static void client_init(struct client *c, struct shard *s, size_t body_len)
{
    memset(c, 0, sizeof *c);
    c->shard = s;
    c->body = pr_malloc(body_len);
    c->body_len = body_len;
    struct pr_rng rng;
    pr_rng_init(&rng, body_len);
    pr_rng_fill(&rng, c->body, body_len);
}

static void client_fini(struct client *c)
{
    pr_free(c->body);
    pr_buf_fini(&c->batch.buf);
}

static void propose_next(struct client *c);

static void on_done(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    struct client *c = data;
    c->done++;
    c->status = status;
    if (status != 0) {
        c->failed++;
        assert_null(effects);
        return;
    }
    assert_true(index > c->last_index);
    c->last_index = index;
    assert_true(effects->n > 0 && effects->items[effects->n - 1].status == FSM_OK);
    if (c->chain && c->proposed < c->total)
        propose_next(c);
}

static void propose_next(struct client *c)
{
    c->next_id = PR_MAX(c->next_id, pr_fsm_last_id(c->shard->fsm)) + 1;
    assert_int_equal(shard_enqueue(&c->batch, c->next_id, pr_slice(c->body, c->body_len)), 0);
    struct pr_slice entry = pr_cmd_batch_finish(&c->batch, (pr_wall){1});
    assert_int_equal(propose_copy(c->shard->host, entry, on_done, c), 0);
    pr_cmd_batch_clear(&c->batch);
    c->proposed++;
}

static bool all_done(void *data)
{
    const struct client *c = data;
    return c->done == c->total;
}

/* n messages, at most four entries at a time. */
static void enqueue_many(struct client *c, uint64_t n)
{
    c->chain = true;
    c->total = c->proposed + n;
    for (int i = 0; i < 4 && c->proposed < c->total; i++)
        propose_next(c);
    assert_true(shard_run_until(c->shard, all_done, c));
    assert_int_equal(c->failed, 0);
}

static void start(struct shard *s)
{
    if (shard_start(s) != 0)
        fail_msg("%s", s->error);
    assert_true(shard_run_until(s, shard_leads, s));
}

static int setup(void **state)
{
    struct shard *s = pr_new(struct shard);
    shard_init(s);
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    shard_remove(*state);
    pr_free(*state);
    return 0;
}

/* ---------------------------------------------------------------------------------------------------------- basics */

static void test_propose_and_restart(void **state)
{
    struct shard *s = *state;
    struct client c;
    start(s);
    uint64_t term = s->led_term;
    struct pr_raft_host_stats led;
    pr_raft_host_stats(s->host, &led);
    assert_int_equal(led.term, term);
    client_init(&c, s, 1000);
    enqueue_many(&c, 50);
    assert_true(pr_fsm_counters(s->fsm)->messages == 50);
    uint64_t applied = pr_fsm_applied(s->fsm), hash, again;
    assert_int_equal(pr_fsm_hash(s->fsm, &hash), 0);
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(s->host, &stats);
    assert_true(stats.last_index == applied && stats.commit_index == applied && stats.log_bytes > 50 * 1000);
    shard_stop(s);
    start(s);
    assert_true(s->led_term > term);
    assert_true(pr_fsm_counters(s->fsm)->messages == 50);
    assert_true(pr_fsm_applied(s->fsm) == applied); /* a barrier moves libraft's index, not ours */
    assert_int_equal(pr_fsm_hash(s->fsm, &again), 0);
    assert_true(again == hash);
    enqueue_many(&c, 5);
    assert_true(pr_fsm_counters(s->fsm)->messages == 55 && pr_fsm_applied(s->fsm) > applied + 5);
    shard_stop(s);
    client_fini(&c);
}

static void test_refused_proposals(void **state)
{
    struct shard *s = *state;
    struct client c;
    assert_int_equal(shard_start(s), 0);
    client_init(&c, s, 8);
    assert_int_equal(shard_enqueue(&c.batch, 1, pr_slice(c.body, 8)), 0);
    struct pr_slice entry = pr_cmd_batch_finish(&c.batch, (pr_wall){1});
    assert_int_equal(propose_copy(s->host, entry, on_done, &c), PR_ENOTLEADER); /* before the barrier */
    assert_true(shard_run_until(s, shard_leads, s));
    assert_int_equal(propose_copy(s->host, pr_slice_head(entry, entry.len - 1), on_done, &c), PR_ETOOBIG);
    assert_int_equal(propose_copy(s->host, PR_SLICE_LIT(""), on_done, &c), PR_ETOOBIG);
    assert_int_equal(pr_raft_host_inflight(s->host), 0);
    assert_int_equal(c.done, 0);
    shard_stop(s);
    client_fini(&c);
}

/* Each open proposal is answered exactly once, and what was answered "unknown" may be there after the restart. */
static void test_stop_with_proposals_open(void **state)
{
    struct shard *s = *state;
    struct client c;
    start(s);
    client_init(&c, s, 20000);
    for (int i = 0; i < 20; i++)
        propose_next(&c);
    assert_int_equal(pr_raft_host_inflight(s->host), 20);
    pr_raft_host_stop(s->host, on_shard_stopped, s);
    assert_int_equal(propose_copy(s->host, PR_SLICE_LIT("12345678"), on_done, &c), PR_ECLOSED);
    while (!s->stopped)
        uv_run(&s->loop, UV_RUN_ONCE);
    assert_int_equal(c.done, 20);
    assert_int_equal(uv_loop_close(&s->loop), 0);
    shard_close_store(s);
    uint64_t answered = c.done - c.failed;
    start(s);
    assert_true(pr_fsm_counters(s->fsm)->messages >= answered && pr_fsm_counters(s->fsm)->messages <= 20);
    shard_stop(s);
    client_fini(&c);
}

static void stop_at_once(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    struct client *c = data;
    (void)index;
    (void)effects;
    assert_int_equal(status, 0);
    c->done++;
    pr_raft_host_stop(c->shard->host, on_shard_stopped, c->shard);
}

static void test_stop_inside_a_callback(void **state)
{
    struct shard *s = *state;
    struct client c;
    start(s);
    client_init(&c, s, 100);
    assert_int_equal(shard_enqueue(&c.batch, 1, pr_slice(c.body, 100)), 0);
    assert_int_equal(propose_copy(s->host, pr_cmd_batch_finish(&c.batch, (pr_wall){1}), stop_at_once, &c), 0);
    while (!s->stopped)
        uv_run(&s->loop, UV_RUN_ONCE);
    assert_int_equal(c.done, 1);
    assert_int_equal(uv_loop_close(&s->loop), 0);
    shard_close_store(s);
    client_fini(&c);
}

/* -------------------------------------------------------------------------------------------- log and flush bounds */

static uint64_t log_directory_bytes(const struct shard *s)
{
    char path[512];
    (void)snprintf(path, sizeof path, "%s/raft", s->dir);
    DIR *d = opendir(path);
    assert_non_null(d);
    uint64_t sum = 0;
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        struct stat st;
        (void)snprintf(path, sizeof path, "%s/raft/%s", s->dir, e->d_name);
        if (stat(path, &st) == 0 && S_ISREG(st.st_mode))
            sum += (uint64_t)st.st_size;
    }
    closedir(d);
    return sum;
}

/* The log may have the trailing entries and one flush in memory, and on disk also prepared and spare files. */
static bool log_is_small(void *data)
{
    struct shard *s = data;
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(s->host, &stats);
    return stats.flushes > 0 && stats.snapshots > 0 && stats.durable_index > 0 && stats.log_bytes < 3 * MB &&
           log_directory_bytes(s) < 26 * MB; /* with files kept for reuse */
}

static bool all_durable(void *data)
{
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(((struct shard *)data)->host, &stats);
    return stats.durable_index == stats.applied_index;
}

static void test_log_stays_bounded(void **state)
{
    struct shard *s = *state;
    struct client c;
    start(s);
    client_init(&c, s, 100000);
    uint64_t sent = 0;
    for (int round = 0; round < 3; round++) {
        enqueue_many(&c, 100); /* ten times the trailing */
        uint64_t deadline = uv_hrtime() + 60 * 1000000000ULL;
        for (; !log_is_small(s); sent++) {
            assert_true(uv_hrtime() < deadline);
            pr_raft_host_flush(s->host);
            assert_true(shard_run_until(s, all_durable, s));
            enqueue_many(&c, 1); /* the snapshot waits for an entry behind the last one */
        }
        sent += 100;
        shard_stop(s);
        start(s);
        assert_true(pr_fsm_counters(s->fsm)->messages == sent);
    }
    struct pr_buf body = {0};
    assert_int_equal(pr_qread_body(pr_fsm_stage(s->fsm), c.next_id, 0, &body), 0);
    assert_true(pr_slice_eq(pr_buf_slice(&body), pr_slice(c.body, c.body_len)));
    pr_buf_fini(&body);
    shard_stop(s);
    client_fini(&c);
}

static bool flushed(void *data)
{
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(((struct shard *)data)->host, &stats);
    return stats.flushes > 0 && stats.snapshots > 0;
}

static void test_flush_on_demand(void **state)
{
    struct shard *s = *state;
    struct client c;
    start(s);
    client_init(&c, s, 1000);
    enqueue_many(&c, 5);
    pr_raft_host_flush(s->host);
    assert_true(shard_run_until(s, flushed, s));
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(s->host, &stats);
    assert_true(stats.durable_index == pr_fsm_applied(s->fsm));
    shard_stop(s);
    client_fini(&c);
}

/* A message of 50 MB by parts: the stage spills, the log is cut, the body comes back whole. */
struct upload {
    struct client c;
    uint64_t body_id;
    uint32_t seq, n_parts;
};

static void send_part(struct upload *u);

static void on_part(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    struct upload *u = data;
    (void)index;
    assert_int_equal(status, 0);
    assert_int_equal(effects->items[0].status, FSM_OK);
    u->c.done++;
    send_part(u);
}

static void send_part(struct upload *u)
{
    if (u->seq == u->n_parts)
        return;
    struct cmd cmd = {.type = CMD_PART,
                      .part = {.body_id = u->body_id,
                               .seq = u->seq,
                               .reap_ms = 1000000,
                               .bytes = pr_slice(u->c.body + u->seq * 1000, CMD_BODY_CHUNK_MAX)}};
    u->seq++;
    assert_int_equal(pr_cmd_batch_add(&u->c.batch, &cmd), 0);
    struct pr_slice entry = pr_cmd_batch_finish(&u->c.batch, (pr_wall){1});
    assert_int_equal(propose_copy(u->c.shard->host, entry, on_part, u), 0);
    pr_cmd_batch_clear(&u->c.batch);
}

static void test_fifty_megabytes(void **state)
{
    struct shard *s = *state;
    struct upload u = {.body_id = 1000, .n_parts = 200};
    s->spill_bytes = 2 * MB;
    s->settings.segment_bytes = 4 * MB;
    start(s);
    client_init(&u.c, s, CMD_BODY_CHUNK_MAX + 2 * u.n_parts * 1000);
    u.c.total = u.n_parts;
    send_part(&u);
    send_part(&u);
    assert_true(shard_run_until(s, all_done, &u.c));
    while (pr_stage_bytes(pr_fsm_stage(s->fsm)) >= 3 * MB) { /* a flush has held it back: at the next entry, then */
        assert_true(u.n_parts < 400);
        u.c.total = ++u.n_parts;
        send_part(&u);
        assert_true(shard_run_until(s, all_done, &u.c));
    }
    uint64_t size = (uint64_t)u.n_parts * CMD_BODY_CHUNK_MAX;
    shard_stop(s);
    start(s);
    assert_true(pr_fsm_counters(s->fsm)->uploads == 1 && pr_fsm_counters(s->fsm)->upload_bytes == size);
    struct cmd_group group = {.domain = PR_SLICE_LIT("example.com"), .n_rcpts = 1};
    struct cmd cmd = {.type = CMD_ENQUEUE,
                      .enqueue = {.msg_id = 2000,
                                  .body_id = u.body_id,
                                  .n_chunks = u.n_parts,
                                  .size_bytes = size,
                                  .groups = &group,
                                  .n_groups = 1}};
    assert_int_equal(pr_cmd_batch_add(&u.c.batch, &cmd), 0);
    u.c.total = u.c.done + 1;
    assert_int_equal(propose_copy(s->host, pr_cmd_batch_finish(&u.c.batch, (pr_wall){2}), on_done, &u.c), 0);
    assert_true(shard_run_until(s, all_done, &u.c));
    assert_int_equal(u.c.status, 0);
    for (uint32_t i = 0; i < u.n_parts; i++) {
        struct pr_buf chunk = {0};
        assert_int_equal(pr_qread_body(pr_fsm_stage(s->fsm), u.body_id, i, &chunk), 0);
        assert_true(pr_slice_eq(pr_buf_slice(&chunk), pr_slice(u.c.body + i * 1000, CMD_BODY_CHUNK_MAX)));
        pr_buf_fini(&chunk);
    }
    shard_stop(s);
    client_fini(&u.c);
}

/* ------------------------------------------------------------------------------------------- writes while a flush begins */

/* A layer between the host and RocksDB. Each flush waits until some entries were applied meanwhile, and records whether
 * any of them was written to the store in that time. */
static struct {
    const struct kv_ops *real;
    struct kv_ops ops;
    atomic_bool begins, sending;
    atomic_uint applied, flushes, compactions, torn;
} overlap;

static void wait_for_entries(void)
{
    enum { ENTRIES = 30, TURN_US = 1000, TURNS = 60000 };
    unsigned until = atomic_load(&overlap.applied) + ENTRIES;
    atomic_store(&overlap.begins, true);
    for (int i = 0; i < TURNS && atomic_load(&overlap.sending) && atomic_load(&overlap.applied) < until; i++)
        (void)usleep(TURN_US);
    atomic_store(&overlap.begins, false);
}

static int slow_checkpoint(struct kv *kv, const char *path)
{
    wait_for_entries();
    atomic_fetch_add(&overlap.flushes, 1);
    return overlap.real->checkpoint(kv, path);
}

static int slow_compaction(struct kv *kv, uint64_t live_bytes, uint64_t room_bytes)
{
    wait_for_entries();
    atomic_fetch_add(&overlap.compactions, 1);
    return overlap.real->compact_bodies(kv, live_bytes, room_bytes);
}

static int noted_write(struct kv *kv, struct kv_batch *b)
{
    atomic_fetch_add(&overlap.torn, atomic_load(&overlap.begins));
    return overlap.real->write(kv, b);
}

static void on_noted(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    atomic_fetch_add(&overlap.applied, 1);
    on_done(data, status, index, effects);
}

static void on_backup(void *data, int status, uint64_t applied, uint64_t hash)
{
    (void)applied;
    (void)hash;
    assert_int_equal(status, 0);
    *(bool *)data = true;
}

/* Entries until so many have begun. */
static void enqueue_during(struct client *c, atomic_uint *begun, unsigned n)
{
    atomic_store(&overlap.sending, true);
    while (atomic_load(begun) < n) {
        c->total = c->done + 1;
        assert_int_equal(shard_enqueue(&c->batch, ++c->next_id, pr_slice(c->body, c->body_len)), 0);
        assert_int_equal(propose_copy(c->shard->host, pr_cmd_batch_finish(&c->batch, (pr_wall){1}), on_noted, c), 0);
        pr_cmd_batch_clear(&c->batch);
        assert_true(shard_run_until(c->shard, all_done, c));
    }
    atomic_store(&overlap.sending, false);
}

static bool is_true(void *data) { return *(bool *)data; }

static bool has_flushed(void *data)
{
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(((struct shard *)data)->host, &stats);
    return stats.flushes > 0;
}

static void watch_store(struct shard *s)
{
    overlap.real = s->kv->ops;
    overlap.ops = *s->kv->ops;
    overlap.ops.checkpoint = slow_checkpoint;
    overlap.ops.compact_bodies = slow_compaction;
    overlap.ops.write = noted_write;
    s->kv->ops = &overlap.ops;
}

/* ----------------------------------------------------------------------------------------------------- dead bodies */

/* Deletes finished mail: its bodies must leave the disk without a request. */
static void delete_all(struct client *c, uint64_t first, uint64_t last)
{
    c->total = c->done + 1;
    for (uint64_t id = first; id <= last; id++) {
        struct cmd cmd = {.type = CMD_DELETE, .admin = {.msg_id = id, .due_ms = 0}};
        assert_int_equal(pr_cmd_batch_add(&c->batch, &cmd), 0);
    }
    struct pr_slice entry = pr_cmd_batch_finish(&c->batch, (pr_wall){1});
    assert_int_equal(propose_copy(c->shard->host, entry, on_done, c), 0);
    pr_cmd_batch_clear(&c->batch);
    assert_true(shard_run_until(c->shard, all_done, c));
}

static bool disk_is_small(void *data)
{
    struct shard *s = data;
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(s->host, &stats);
    return stats.compactions > 0 && s->kv->ops->property(s->kv, KV_PROP_DISK_BYTES) < 4 * MB;
}

static void test_bodies_leave_the_disk(void **state)
{
    struct shard *s = *state;
    struct client c;
    s->settings.dead_bytes = MB;
    s->settings.left_least = MB; /* all are written to the store */
    s->spill_bytes = 100000;
    start(s);
    client_init(&c, s, 50000);
    enqueue_many(&c, 300);
    pr_raft_host_flush(s->host);
    assert_true(shard_run_until(s, all_durable, s));
    shard_stop(s);
    start(s);
    c.chain = false;
    assert_true(s->kv->ops->property(s->kv, KV_PROP_DISK_BYTES) > 10 * MB);
    delete_all(&c, 1, 300);
    assert_int_equal(pr_fsm_counters(s->fsm)->messages, 0);
    pr_raft_host_flush(s->host);
    assert_true(shard_run_until(s, flushed, s));
    shard_stop(s); /* a start looks at once */
    start(s);
    watch_store(s);
    atomic_store(&overlap.sending, true);
    c.body_len = 1; /* however many come, they stay far smaller than the removed ones */
    enqueue_during(&c, &overlap.compactions, 1); /* it flushes first */
    assert_true(shard_run_until(s, disk_is_small, s));
    assert_int_equal(atomic_load(&overlap.torn), 0);
    shard_stop(s);
    client_fini(&c);
}

/* Flushed while the log has the bodies, and stopped like a process that is killed: the next one has all of them. */
static bool store_is_whole(void *data)
{
    const struct shard *s = data;
    return pr_stage_needs(pr_fsm_stage(s->fsm)) == UINT64_MAX;
}

struct snapshots {
    struct shard *s;
    uint64_t before;
};

static bool has_shortened(void *data)
{
    const struct snapshots *x = data;
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(x->s->host, &stats);
    return stats.snapshots > x->before;
}

static void test_bodies_return_from_the_log(void **state)
{
    enum { N = 240, LEN = 50000 };
    struct pr_raft_host_stats stats;
    struct shard *s = *state;
    struct client c;
    s->settings.flush_bytes = 64 * MB; /* only when asked */
    start(s);
    client_init(&c, s, LEN);
    enqueue_many(&c, N);
    pr_raft_host_flush(s->host);
    assert_true(shard_run_until(s, all_durable, s));
    assert_true(shard_run_until(s, flushed, s));
    assert_true(s->kv->ops->property(s->kv, KV_PROP_DISK_BYTES) < N * LEN);
    assert_true(pr_stage_needs(pr_fsm_stage(s->fsm)) != UINT64_MAX);
    pr_raft_host_flush(s->host); /* without new entries it writes the rest */
    assert_true(shard_run_until(s, store_is_whole, s));
    enqueue_many(&c, N - 1);
    pr_raft_host_flush(s->host);
    assert_true(shard_run_until(s, all_durable, s));
    pr_raft_host_stats(s->host, &stats);
    struct snapshots x = {s, stats.snapshots};
    enqueue_many(&c, 1); /* libraft shortens the log now */
    assert_true(shard_run_until(s, has_shortened, &x));
    pr_raft_host_stats(s->host, &stats);
    assert_true(stats.log_bytes >= (uint64_t)N * LEN);
    for (int i = 0; i < 2; i++) {
        shard_stop(s);
        start(s);
        for (uint64_t id = 1; id <= 2 * N; id++) {
            struct pr_buf body = {0};
            assert_int_equal(pr_qread_body(pr_fsm_stage(s->fsm), id, 0, &body), 0);
            assert_true(pr_slice_eq(pr_buf_slice(&body), pr_slice(c.body, LEN)));
            pr_buf_fini(&body);
        }
    }
    shard_stop(s);
    client_fini(&c);
}

static bool log_is_short(void *data)
{
    const struct log_ring *log = &((struct shard *)data)->host->log;
    return log->next - log->first < 3 * MB / 4096;
}

static void test_tiny_entries_count_as_blocks(void **state)
{
    struct shard *s = *state;
    struct client c;
    start(s);
    client_init(&c, s, 32);
    enqueue_many(&c, 1000);
    assert_true(shard_run_until(s, log_is_short, s));
    shard_stop(s);
    client_fini(&c);
}

static bool was_flushed_once(void *data)
{
    return ((struct shard *)data)->host->stats.flushes > 0;
}

static void test_a_quiet_log_is_flushed_after_an_hour(void **state)
{
    struct shard *s = *state;
    struct client c;
    start(s);
    client_init(&c, s, 32);
    enqueue_many(&c, 150);
    assert_false(was_flushed_once(s));
    s->host->flushed_ms = uv_now(s->host->loop) - 3601 * 1000;
    assert_true(shard_run_until(s, was_flushed_once, s));
    shard_stop(s);
    client_fini(&c);
}

static void test_waiting_packed_mail_shortens_the_log(void **state)
{
    enum { N = 100, LEN = 3000 };
    struct shard *s = *state;
    struct client c;
    struct cmd_group group = {.domain = PR_SLICE_LIT("example.com"), .encoded = PR_SLICE_LIT("group"), .n_rcpts = 1};
    const struct pr_slice id = PR_SLICE_LIT("0123456789abcdef");
    s->settings.flush_bytes = 3 * N * LEN;
    start(s);
    client_init(&c, s, LEN);
    enqueue_many(&c, N);
    assert_false(has_flushed(s));
    struct cmd cmd = {.type = CMD_DICTIONARY, .dictionary = {id, id, ++c.next_id}};
    for (int i = 0; i <= N; i++) {
        assert_int_equal(pr_cmd_batch_add(&c.batch, &cmd), 0);
        cmd = (struct cmd){.type = CMD_ENQUEUE,
                           .enqueue = {.msg_id = ++c.next_id, .size_bytes = 20 * LEN, .body = pr_slice(c.body, LEN), .packed_with = id,
                                       .groups = &group, .n_groups = 1}};
    }
    assert_int_equal(propose_copy(s->host, pr_cmd_batch_finish(&c.batch, (pr_wall){1}), on_done, &c), 0);
    assert_true(shard_run_until(s, has_flushed, s));
    shard_stop(s);
    client_fini(&c);
}

static void test_nothing_is_written_while_a_flush_begins(void **state)
{
    struct shard *s = *state;
    struct client c;
    char path[128];
    bool backed_up = false;
    s->spill_bytes = 1; /* each entry, if it may */
    start(s);
    watch_store(s);
    client_init(&c, s, 5000);
    atomic_store(&overlap.sending, true);
    pr_raft_host_flush(s->host);
    enqueue_during(&c, &overlap.flushes, 1);
    assert_true(shard_run_until(s, has_flushed, s));
    (void)snprintf(path, sizeof path, "%s/backup", s->dir);
    atomic_store(&overlap.sending, true);
    assert_int_equal(pr_raft_host_backup(s->host, path, on_backup, &backed_up), 0);
    pr_raft_host_flush(s->host); /* waits for it */
    enqueue_during(&c, &overlap.flushes, 3);
    assert_true(shard_run_until(s, is_true, &backed_up));
    assert_int_equal(atomic_load(&overlap.torn), 0);
    shard_stop(s);
    client_fini(&c);
}

/* ---------------------------------------------------------------------------------------------------------- damage */

/* Path of the last file of the log that was written to; made ready ones follow it, which hold zeros. */
static void find_segment(const struct shard *s, char path[512])
{
    char dir[128], best[256] = "";
    (void)snprintf(dir, sizeof dir, "%s/raft", s->dir);
    DIR *d = opendir(dir);
    assert_non_null(d);
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        char first = 0;
        (void)snprintf(path, 512, "%s/%s", dir, e->d_name);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (strncmp(e->d_name, "log-", 4) == 0 && pread(fd, &first, 1, 4096) == 1 && first != 0 &&
            strcmp(e->d_name, best) > 0)
            (void)snprintf(best, sizeof best, "%s", e->d_name);
        close(fd);
    }
    closedir(d);
    assert_true(best[0] != '\0');
    (void)snprintf(path, 512, "%s/%s", dir, best);
}

static void flip_bit(const char *path, long at)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    char c;
    assert_true(fd >= 0);
    assert_int_equal(pread(fd, &c, 1, at), 1);
    c ^= 4;
    assert_int_equal(pwrite(fd, &c, 1, at), 1);
    close(fd);
}

static void fill_and_stop(struct shard *s, uint64_t n)
{
    struct client c;
    start(s);
    client_init(&c, s, 5000);
    enqueue_many(&c, n);
    shard_stop(s);
    client_fini(&c);
}

static void refused(struct shard *s, const char *word)
{
    assert_int_not_equal(shard_start(s), 0);
    if (strstr(s->error, word) == NULL)
        fail_msg("unexpected text: %s", s->error);
}

static void test_flipped_bit_is_refused(void **state)
{
    struct shard *s = *state;
    char path[512];
    fill_and_stop(s, 20);
    find_segment(s, path);
    flip_bit(path, 5 * 4096 + 300);
    refused(s, "a sector is damaged");
    assert_non_null(strstr(s->error, "last good index"));
    flip_bit(path, 5 * 4096 + 300); /* nothing was changed: put right, it starts again */
    start(s);
    assert_true(pr_fsm_counters(s->fsm)->messages == 20);
    shard_stop(s);
}

static void test_cut_file_is_refused(void **state)
{
    struct shard *s = *state;
    char path[512];
    struct stat st;
    fill_and_stop(s, 20);
    find_segment(s, path);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(truncate(path, st.st_size - 100), 0);
    refused(s, "cut off");
}

static void test_missing_log_is_refused(void **state)
{
    struct shard *s = *state;
    char cmd[160];
    struct client c;
    start(s);
    client_init(&c, s, 5000);
    enqueue_many(&c, 20);
    pr_raft_host_flush(s->host); /* the database knows of it */
    assert_true(shard_run_until(s, flushed, s));
    shard_stop(s);
    client_fini(&c);
    (void)snprintf(cmd, sizeof cmd, "rm -r %s/raft", s->dir);
    assert_int_equal(system(cmd), 0);
    refused(s, "the log is lost");
}

static bool first_file_is_gone(const struct shard *s)
{
    char path[160];
    (void)snprintf(path, sizeof path, "%s/raft/log-%020d", s->dir, 2); /* 1 is the bootstrap's */
    return access(path, F_OK) != 0;
}

static void test_missing_database_is_refused(void **state)
{
    struct shard *s = *state;
    char cmd[160];
    struct client c;
    start(s);
    client_init(&c, s, 50000);
    enqueue_many(&c, 60);
    uint64_t deadline = uv_hrtime() + 60 * 1000000000ULL;
    while (!first_file_is_gone(s)) { /* and with it the first entries */
        assert_true(uv_hrtime() < deadline);
        pr_raft_host_flush(s->host);
        assert_true(shard_run_until(s, all_durable, s));
        enqueue_many(&c, 1);
    }
    shard_stop(s);
    client_fini(&c);
    (void)snprintf(cmd, sizeof cmd, "rm -r %s/db", s->dir);
    assert_int_equal(system(cmd), 0);
    refused(s, "database is older than the log");
}

static void test_lost_database_is_rebuilt_from_a_whole_log(void **state)
{
    struct shard *s = *state;
    char cmd[160];
    fill_and_stop(s, 20); /* no flush yet: all is in the log */
    (void)snprintf(cmd, sizeof cmd, "rm -r %s/db", s->dir);
    assert_int_equal(system(cmd), 0);
    start(s);
    assert_true(pr_fsm_counters(s->fsm)->messages == 20);
    shard_stop(s);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_propose_and_restart),
        CASE(test_refused_proposals),
        CASE(test_stop_with_proposals_open),
        CASE(test_stop_inside_a_callback),
        CASE(test_log_stays_bounded),
        CASE(test_flush_on_demand),
        CASE(test_fifty_megabytes),
        CASE(test_bodies_return_from_the_log),
        CASE(test_tiny_entries_count_as_blocks),
        CASE(test_a_quiet_log_is_flushed_after_an_hour),
        CASE(test_waiting_packed_mail_shortens_the_log),
        CASE(test_bodies_leave_the_disk),
        CASE(test_nothing_is_written_while_a_flush_begins),
        CASE(test_flipped_bit_is_refused),
        CASE(test_cut_file_is_refused),
        CASE(test_missing_log_is_refused),
        CASE(test_missing_database_is_refused),
        CASE(test_lost_database_is_rebuilt_from_a_whole_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
