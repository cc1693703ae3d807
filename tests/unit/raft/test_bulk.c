/* Transfers a checkpoint from one member to another, without Raft: files of many sizes over a link in memory that
 * loses, repeats, reorders and damages frames. */
#include <dirent.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/base/rng.h"
#include "scheduler/storage/raft/raft_bulk_internal.h"
#include "loop_clock.h"

enum { SERVER = 1, CLIENT = 2, FLIGHT_MAX = 4096, INDEX = 1000, SMALL_MAX = 20000 };

struct flight {
    uint64_t to;
    char *bytes;
    size_t len;
};

struct wire {
    uv_loop_t loop;
    uv_timer_t net;
    uv_prepare_t disk;
    uint64_t disk_idle_ms;
    struct pr_rng rng;
    unsigned loss, repeat, damage; /* percent */
    struct flight flights[FLIGHT_MAX];
    size_t n;
    struct bulk_budget *budget;
    struct bulk_limits limits;
    struct bulk_serve *serve;
    struct bulk_fetch *fetch;
    char dir[64];
    unsigned n_files, made, refused;
    uint64_t applied;
    bool fails; /* the checkpoint cannot be made */
    bool deaf;  /* nothing reaches the server */
    bool old;   /* the server is of a version that knows no CHECK */
    unsigned fresh; /* so many files, the last ones, are others in each checkpoint */
    int status; /* of the fetch; 1: not ended */
    uint64_t index;
    bool stopped;
};

/* ------------------------------------------------------------------------------------------------------------ link */

static void send_from(struct wire *w, uint64_t to, struct pr_slice frame)
{
    if (pr_rng_below(&w->rng, 100) < w->loss || w->n == FLIGHT_MAX || (to == SERVER && w->deaf))
        return;
    w->flights[w->n++] = (struct flight){to, pr_memdup(frame.ptr, frame.len), frame.len};
    /* The file bytes begin here. The link damages only these, because nothing else protects them. */
    enum { HEADER = 40 };
    if (frame.ptr[1] == BULK_DATA && pr_rng_below(&w->rng, 100) < w->damage)
        w->flights[w->n - 1].bytes[HEADER + pr_rng_below(&w->rng, frame.len - HEADER)] ^= 1;
}

static void on_send(void *data, uint64_t to, struct pr_slice frame)
{
    struct wire *w = data;
    send_from(w, to, frame);
    if (pr_rng_below(&w->rng, 100) < w->repeat)
        send_from(w, to, frame);
}

static void on_net(uv_timer_t *t)
{
    struct wire *w = t->data;
    for (size_t left = w->n; left > 0; left--) { /* in any order */
        size_t i = (size_t)pr_rng_below(&w->rng, w->n);
        struct flight f = w->flights[i];
        struct bulk_frame frame;
        w->flights[i] = w->flights[--w->n];
        if (pr_bulk_frame_decode(pr_slice(f.bytes, f.len), &frame) == 0) {
            if (f.to == SERVER && w->old && frame.type == BULK_CHECK)
                w->refused++;
            else if (f.to == SERVER && w->serve != NULL)
                pr_bulk_serve_receive(w->serve, CLIENT, &frame);
            else if (f.to == CLIENT && w->fetch != NULL)
                pr_bulk_fetch_receive(w->fetch, SERVER, &frame);
        }
        pr_free(f.bytes);
    }
}

/* ------------------------------------------------------------------------------------------------------------- wire */

static void make_file(struct wire *w, const char *dir, unsigned i)
{
    char path[160];
    struct pr_rng rng;
    pr_rng_init(&rng, i + (i + w->fresh >= w->n_files ? 1000 * w->made : 0));
    size_t size = i == 0   ? 0
                  : i == 1 ? 3 * BULK_PIECE + 17
                  : i == 2 ? 2 * BULK_PIECE
                           : (size_t)pr_rng_below(&rng, SMALL_MAX);
    (void)snprintf(path, sizeof path, "%s/%06u.sst", dir, i);
    char *bytes = pr_malloc(size + 1);
    pr_rng_fill(&rng, bytes, size);
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(fwrite(bytes, 1, size, f), size);
    fclose(f);
    pr_free(bytes);
}

static void make_files(struct wire *w, const char *dir)
{
    assert_int_equal(mkdir(dir, 0700), 0);
    for (unsigned i = 0; i < w->n_files; i++)
        make_file(w, dir, i);
}

/* The server removes its files when nobody fetches them any more: what they were stays in `copy`. */
static void on_make(void *data)
{
    struct wire *w = data;
    char dir[128];
    (void)snprintf(dir, sizeof dir, "%s/serve-%u", w->dir, ++w->made);
    if (w->fails) {
        pr_bulk_serve_made(w->serve, NULL, 0);
        return;
    }
    make_files(w, dir);
    char copy[128], cmd[160];
    (void)snprintf(copy, sizeof copy, "%s/copy", w->dir);
    (void)snprintf(cmd, sizeof cmd, "rm -rf %s", copy);
    assert_int_equal(system(cmd), 0);
    make_files(w, copy);
    pr_bulk_serve_made(w->serve, dir, w->applied);
}

static uint64_t on_applied(void *data) { return ((struct wire *)data)->applied; }

static uint64_t on_match(void *data, uint64_t node)
{
    (void)data;
    (void)node;
    return 0;
}

static void on_stopped(void *data)
{
    struct wire *w = data;
    w->serve = NULL;
    w->stopped = true;
}

static void on_end(void *data, int status, uint64_t index, const char *text)
{
    struct wire *w = data;
    assert_non_null(text);
    w->fetch = NULL;
    w->status = status;
    w->index = index;
}

/* The clock waits for a disk that stalls. */
static void on_disk(uv_prepare_t *p)
{
    struct wire *w = p->data;
    if (w->loop.active_reqs.count == 0)
        w->disk_idle_ms = uv_now(&w->loop);
    loop_clock.held = uv_now(&w->loop) - w->disk_idle_ms > CLOCK_WRITE_MS;
}

static void wire_init(struct wire *w, uint64_t seed, unsigned n_files)
{
    memset(w, 0, sizeof *w);
    (void)snprintf(w->dir, sizeof w->dir, "/tmp/bulk-XXXXXX");
    assert_non_null(mkdtemp(w->dir));
    pr_rng_init(&w->rng, seed);
    w->n_files = n_files;
    w->applied = INDEX;
    pr_bulk_limits_default(&w->limits);
    w->limits.disk_reserve = 0;
    w->limits.bytes_per_s = 1ULL << 40;
    w->budget = pr_bulk_budget_new(&w->limits);
    loop_clock.on = true;
    uv_loop_init(&w->loop);
    uv_prepare_init(&w->loop, &w->disk);
    w->disk.data = w;
    uv_prepare_start(&w->disk, on_disk);
    uv_timer_init(&w->loop, &w->net);
    w->net.data = w;
    uv_timer_start(&w->net, on_net, 1, 1);
    w->serve = pr_bulk_serve_new(&(struct bulk_serve_config){.loop = &w->loop,
                                                             .budget = w->budget,
                                                             .data = w,
                                                             .send = on_send,
                                                             .applied = on_applied,
                                                             .match = on_match,
                                                             .make = on_make,
                                                             .on_stopped = on_stopped});
}

static void wire_fetch(struct wire *w, uint64_t min_index)
{
    char dir[128];
    (void)snprintf(dir, sizeof dir, "%s/fetched", w->dir);
    w->status = 1;
    w->fetch = pr_bulk_fetch_new(&(struct bulk_fetch_config){
        .loop = &w->loop,
        .budget = w->budget,
        .dir = dir,
        .from_node = SERVER,
        .min_index = min_index,
        .nonce = pr_rng_next(&w->rng),
        /* Where frames get lost, a piece may be asked for several times, at growing intervals. */
        .stall_ms = w->loss > 0 ? 40000 : 3000,
        .data = w,
        .send = on_send,
        .on_end = on_end});
}

/* Turns the loop until the fetch has ended. */
static int wire_wait(struct wire *w)
{
    uint64_t deadline = uv_hrtime() + 60ULL * 1000000000;
    while (w->status == 1) {
        assert_true(uv_hrtime() < deadline);
        uv_run(&w->loop, UV_RUN_ONCE);
    }
    return w->status;
}

static void wire_fini(struct wire *w)
{
    char cmd[128];
    if (w->fetch != NULL) {
        pr_bulk_fetch_stop(w->fetch);
        assert_int_equal(wire_wait(w), PR_ECLOSED);
    }
    pr_bulk_serve_stop(w->serve);
    while (!w->stopped)
        uv_run(&w->loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&w->net, NULL);
    uv_close((uv_handle_t *)&w->disk, NULL);
    uv_run(&w->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&w->loop), 0);
    for (size_t i = 0; i < w->n; i++)
        pr_free(w->flights[i].bytes);
    pr_bulk_budget_free(w->budget);
    (void)snprintf(cmd, sizeof cmd, "rm -rf %s", w->dir);
    assert_int_equal(system(cmd), 0);
}

static bool has_fetched(const struct wire *w)
{
    char path[128];
    (void)snprintf(path, sizeof path, "%s/fetched", w->dir);
    return access(path, F_OK) == 0;
}

/* ----------------------------------------------------------------------------------------------------------- tests */

static void want_fetched(const struct wire *w)
{
    char cmd[256];
    (void)snprintf(cmd, sizeof cmd, "diff -r -x complete %s/copy %s/fetched", w->dir, w->dir);
    assert_int_equal(system(cmd), 0);
}

static void fetch_through(uint64_t seed, unsigned loss, unsigned repeat, unsigned damage)
{
    struct wire w;
    char path[128];
    wire_init(&w, seed, 30);
    w.loss = loss;
    w.repeat = repeat;
    w.damage = damage;
    wire_fetch(&w, INDEX);
    assert_int_equal(wire_wait(&w), 0);
    assert_int_equal(w.index, INDEX);
    want_fetched(&w);
    struct bulk_mark mark;
    (void)snprintf(path, sizeof path, "%s/fetched", w.dir);
    assert_int_equal(pr_bulk_mark_read(path, &mark), 0);
    assert_int_equal(mark.index, INDEX);
    wire_fini(&w);
}

static void test_fetch(void **state)
{
    (void)state;
    fetch_through(1, 0, 0, 0);
}

static void test_bad_link(void **state)
{
    (void)state;
    for (uint64_t seed = 2; seed < 5; seed++)
        fetch_through(seed, 5, 10, 3);
}

/* The link is cut in the middle, for longer than the interval of repeated requests: the fetch continues where it stopped. */
static void test_goes_on(void **state)
{
    struct wire w;
    (void)state;
    wire_init(&w, 6, 60);
    wire_fetch(&w, INDEX);
    while (!has_fetched(&w))
        uv_run(&w.loop, UV_RUN_ONCE);
    w.deaf = true;
    uint64_t until = uv_hrtime() + 1200ULL * 1000000;
    while (uv_hrtime() < until)
        uv_run(&w.loop, UV_RUN_ONCE);
    assert_int_equal(w.status, 1);
    w.deaf = false;
    assert_int_equal(wire_wait(&w), 0);
    assert_int_equal(w.made, 1); /* of the same checkpoint */
    wire_fini(&w);
}

/* Either side was restarted: pieces that are already there are not sent again. */
static void go_on_after_stop(bool old_server)
{
    struct wire w;
    char path[128];
    struct stat st = {.st_size = 0};
    wire_init(&w, 20, 30);
    wire_fetch(&w, INDEX);
    (void)snprintf(path, sizeof path, "%s/fetched/000001.sst", w.dir);
    /* Not its size: a later piece may be written first. What is begun is written to its end. */
    while (stat(path, &st) != 0 || st.st_blocks * 512 < 2 * BULK_PIECE)
        uv_run(&w.loop, UV_RUN_ONCE);
    pr_bulk_fetch_stop(w.fetch);
    assert_int_equal(wire_wait(&w), PR_ECLOSED);
    assert_true(has_fetched(&w));
    uint64_t before = pr_bulk_serve_bytes(w.serve);
    w.old = old_server;
    wire_fetch(&w, INDEX);
    assert_int_equal(wire_wait(&w), 0);
    want_fetched(&w);
    uint64_t sent = pr_bulk_serve_bytes(w.serve) - before, whole = 0;
    for (unsigned i = 0; i < w.n_files; i++) {
        (void)snprintf(path, sizeof path, "%s/copy/%06u.sst", w.dir, i);
        assert_int_equal(stat(path, &st), 0);
        whole += (uint64_t)st.st_size;
    }
    if (old_server)
        assert_true(w.refused > 0 && sent >= whole);
    else
        assert_true(sent + BULK_PIECE <= whole);
    wire_fini(&w);
}

static void test_goes_on_after_stop(void **state)
{
    (void)state;
    go_on_after_stop(false);
    go_on_after_stop(true);
}

/* The checkpoint has become too old while it was fetched: the next one costs only what is new in it. */
static void test_next_checkpoint(void **state)
{
    struct wire w;
    char path[128];
    struct bulk_mark mark;
    (void)state;
    wire_init(&w, 21, 30);
    w.fresh = 3;
    wire_fetch(&w, INDEX);
    assert_int_equal(wire_wait(&w), 0);
    (void)snprintf(path, sizeof path, "%s/fetched/000099.sst", w.dir); /* that the next one has not */
    assert_int_equal(close(open(path, O_CREAT | O_WRONLY, 0600)), 0);
    uint64_t before = pr_bulk_serve_bytes(w.serve);
    w.applied = INDEX + 10;
    w.loss = w.repeat = 5;
    wire_fetch(&w, INDEX + 1);
    assert_int_equal(wire_wait(&w), 0);
    want_fetched(&w);
    (void)snprintf(path, sizeof path, "%s/fetched", w.dir);
    assert_int_equal(pr_bulk_mark_read(path, &mark), 0);
    assert_int_equal(mark.index, INDEX + 10);
    assert_true(pr_bulk_serve_bytes(w.serve) - before < BULK_PIECE); /* some may be sent twice */
    wire_fini(&w);
}

static void test_failures(void **state)
{
    struct wire w;
    (void)state;
    wire_init(&w, 7, 5);
    wire_fetch(&w, INDEX + 1); /* not there either */
    assert_int_equal(wire_wait(&w), PR_EUNAVAIL);
    w.fails = true;
    wire_fetch(&w, INDEX);
    assert_int_equal(wire_wait(&w), PR_EUNAVAIL);
    w.fails = false;
    w.deaf = true;
    wire_fetch(&w, INDEX);
    assert_int_equal(wire_wait(&w), PR_ETIMEOUT);
    w.deaf = false;
    assert_false(has_fetched(&w));
    wire_fetch(&w, INDEX); /* and after all that */
    assert_int_equal(wire_wait(&w), 0);
    assert_true(has_fetched(&w));
    wire_fini(&w);
}

static void test_no_room(void **state)
{
    struct wire w;
    (void)state;
    wire_init(&w, 8, 5);
    pr_bulk_budget_free(w.budget);
    w.limits.disk_reserve = 1ULL << 60;
    struct bulk_budget *tight = pr_bulk_budget_new(&w.limits);
    w.limits.disk_reserve = 0;
    w.budget = pr_bulk_budget_new(&w.limits);
    pr_bulk_serve_stop(w.serve);
    while (!w.stopped)
        uv_run(&w.loop, UV_RUN_ONCE);
    w.stopped = false;
    struct bulk_budget *roomy = w.budget;
    w.serve = pr_bulk_serve_new(&(struct bulk_serve_config){.loop = &w.loop,
                                                            .budget = roomy,
                                                            .data = &w,
                                                            .send = on_send,
                                                            .applied = on_applied,
                                                            .match = on_match,
                                                            .make = on_make,
                                                            .on_stopped = on_stopped});
    w.budget = tight;
    wire_fetch(&w, INDEX);
    assert_int_equal(wire_wait(&w), PR_ENOSPC);
    assert_false(has_fetched(&w));
    w.budget = roomy;
    wire_fini(&w);
    pr_bulk_budget_free(tight);
}

/* A piece that is damaged where it is stored, between arriving and being complete, is noticed. */
static void test_damage_on_disk(void **state)
{
    struct wire w;
    (void)state;
    bool seen = false;
    for (uint64_t seed = 0; seed < 50 && !seen; seed++) {
        wire_init(&w, 100 + seed, 3);
        wire_fetch(&w, INDEX);
        char path[128];
        (void)snprintf(path, sizeof path, "%s/fetched/000001.sst", w.dir);
        /* The large file: its first piece is there, its last is not. */
        struct stat st;
        bool hit = false;
        while (w.status == 1) {
            uv_run(&w.loop, UV_RUN_ONCE);
            if (!hit && stat(path, &st) == 0 && st.st_size > 0 && st.st_size < 3 * BULK_PIECE) {
                int fd = open(path, O_WRONLY);
                hit = pwrite(fd, "\xff\xff\xff\xff\xff\xff\xff\xff", 8, st.st_size - 8) == 8;
                close(fd);
            }
        }
        seen = hit && w.status == PR_ECORRUPT;
        assert_true(!seen || !has_fetched(&w));
        wire_fini(&w);
    }
    assert_true(seen);
}

static void test_budget(void **state)
{
    (void)state;
    struct bulk_limits limits = {.fetches = 2, .serves = 1, .bytes_per_s = 1000 * 1000};
    struct bulk_budget *b = pr_bulk_budget_new(&limits);
    assert_true(pr_bulk_budget_enter(b, BULK_FETCH) && pr_bulk_budget_enter(b, BULK_FETCH));
    assert_false(pr_bulk_budget_enter(b, BULK_FETCH));
    assert_true(pr_bulk_budget_enter(b, BULK_SERVE));
    pr_bulk_budget_leave(b, BULK_FETCH);
    assert_true(pr_bulk_budget_enter(b, BULK_FETCH));
    /* Ten seconds of asking for pieces of 64 KB every ms: a million bytes a second, and a little at the beginning. */
    uint64_t taken = 0, now = 5000;
    for (uint64_t i = 0; i < 10000; i++)
        if (pr_bulk_budget_take(b, BULK_FETCH, 65536, now + i) == 0)
            taken += 65536;
    assert_in_range(taken, 9900000, 10400000);
    uint64_t wait = pr_bulk_budget_take(b, BULK_FETCH, 1, now + 9999);
    assert_in_range(wait, 1, 100);
    assert_int_equal(pr_bulk_budget_take(b, BULK_FETCH, 1, now + 9999 + wait), 0);
    assert_int_equal(pr_bulk_budget_take(b, BULK_SERVE, 1, now + 9999), 0); /* by itself */
    pr_bulk_budget_free(b);
}

static void test_names(void **state)
{
    (void)state;
    static const char *const good[] = {"000012.sst", "CURRENT", "MANIFEST-000005", "OPTIONS-7", "a_b"};
    static const char *const bad[] = {"", ".", "..", "../x", "a/b", ".hidden", "complete", "a b", "\xc3\xa4"};
    for (size_t i = 0; i < PR_ARRAY_LEN(good); i++)
        assert_true(pr_bulk_name_ok(pr_slice_str(good[i])));
    for (size_t i = 0; i < PR_ARRAY_LEN(bad); i++)
        assert_false(pr_bulk_name_ok(pr_slice_str(bad[i])));
    char text[BULK_NAME_MAX + 2];
    memset(text, 'a', sizeof text);
    assert_true(pr_bulk_name_ok(pr_slice(text, BULK_NAME_MAX)));
    assert_false(pr_bulk_name_ok(pr_slice(text, BULK_NAME_MAX + 1)));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fetch),    cmocka_unit_test(test_bad_link), cmocka_unit_test(test_goes_on),
        cmocka_unit_test(test_failures), cmocka_unit_test(test_no_room),  cmocka_unit_test(test_damage_on_disk),
        cmocka_unit_test(test_budget),   cmocka_unit_test(test_names),    cmocka_unit_test(test_goes_on_after_stop),
        cmocka_unit_test(test_next_checkpoint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
