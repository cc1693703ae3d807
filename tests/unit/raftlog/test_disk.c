/* The disk below libraft against a model: everything that was acknowledged is there after a restart at any point. */
#include <glob.h>
#include "disk_fixture.h"

static void any_step(struct rig *r)
{
    uint64_t have = r->next - r->first;
    switch (pr_rng_below(&r->rng, 12)) {
    case 0:
        rig_term(r);
        break;
    case 1:
        if (have > 3 && r->next > r->snapshot + 4) {
            rig_term(r);
            rig_truncate(r, r->next - pr_rng_below(&r->rng, 3));
            rig_append(r, 1, 0); /* whose answer says that both are there */
        }
        break;
    case 2: {
        rig_wait(r);
        uint64_t index = r->next - 1;
        if (have > 10 && index > r->snapshot)
            rig_put(r, index, r->model[index].term, 1 + (unsigned)pr_rng_below(&r->rng, have));
        break;
    }
    case 3:
        if (pr_rng_below(&r->rng, 4) == 0)
            rig_put(r, r->next + pr_rng_below(&r->rng, 20), r->term, 0);
        break;
    case 4:
        rig_wait(r);
        rig_restart(r);
        break;
    default:
        rig_append(r, 1 + (unsigned)pr_rng_below(&r->rng, 5), 0);
    }
}

static void test_any_history(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 1500; i++)
        any_step(r);
    rig_wait(r);
    struct pr_disk_stats s;
    pr_disk_stats(r->d, &s);
    rig_restart(r);
    assert_int_equal(r->failures, 0);
    assert_true(s.written_bytes >= s.entry_bytes);
}

/* The files of left segments are used again, and none is left over. */
static void test_files_are_used_again(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 60; i++) {
        for (int k = 0; k < 10; k++)
            rig_append(r, 1, 60000);
        rig_wait(r);
        rig_put(r, r->next - 1, r->term, 5);
        rig_wait(r);
    }
    struct pr_disk_stats s;
    pr_disk_stats(r->d, &s);
    assert_true(s.segments > 15 && s.reused > 5);
    rig_restart(r);
    char cmd[256];
    (void)snprintf(cmd, sizeof cmd, "test $(ls %s | grep -c snapshot-) = 2 && test $(ls %s | wc -l) -lt 12", r->dir, r->dir);
    assert_int_equal(system(cmd), 0);
}

static size_t count_files(const struct rig *r, const char *prefix)
{
    char pattern[160];
    glob_t found;
    (void)snprintf(pattern, sizeof pattern, "%s/%s-*", r->dir, prefix);
    size_t n = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
    globfree(&found);
    return n;
}

static void wait_for_files(const struct rig *r, const char *prefix, size_t most)
{
    for (int i = 0; count_files(r, prefix) > most; i++) {
        assert_true(i < 6000);
        uv_sleep(10);
    }
}

/* A late snapshot frees many files at once. A busy log would only have to make them anew; one that rests gives the space back. */
static void test_a_busy_log_keeps_its_files(void **state)
{
    enum { RESTING = 8, ROUNDS = 3 /* on a busy machine the log may seem to rest in between */ };
    struct rig *r = *state;
    for (int round = 0; count_files(r, "spare") <= RESTING; round++) {
        assert_true(round < ROUNDS);
        while (count_files(r, "log") < 2 * RESTING + 2) {
            rig_append(r, 8, 60000);
            rig_wait(r);
        }
        rig_put(r, r->next - 1, r->term, 1);
        rig_wait(r);
        wait_for_files(r, "log", 4);
    }
    wait_for_files(r, "spare", RESTING);
    rig_restart(r);
}

/* All waiting appends go into one write, with little overhead. */
static void test_few_and_small_writes(void **state)
{
    struct rig *r = *state;
    struct pr_disk_stats before, after;
    rig_append(r, 1, 24);
    rig_wait(r);
    pr_disk_stats(r->d, &before);
    rig_append(r, 100, 10240);
    rig_wait(r);
    pr_disk_stats(r->d, &after);
    assert_int_equal(after.writes - before.writes, 1);
    assert_int_equal(after.entry_bytes - before.entry_bytes, 100 * 10240);
    assert_true(after.written_bytes - before.written_bytes < 100 * 10240 * 103 / 100);
    rig_append(r, 7, 64 * 1024);
    rig_wait(r);
    before = after;
    pr_disk_stats(r->d, &after);
    assert_true(after.written_bytes - before.written_bytes < 7 * 64 * 1024 * 103 / 100);
    for (int i = 0; i < 10; i++) { /* alone, a small one takes a block */
        rig_append(r, 1, 2048);
        rig_wait(r);
    }
    before = after;
    pr_disk_stats(r->d, &after);
    assert_int_equal(after.writes - before.writes, 10);
    assert_int_equal(after.written_bytes - before.written_bytes, 10 * DISK_BLOCK);
    assert_true(r->io.capacity > 0);
    rig_restart(r);
}

/* Requests that come while the first writes run do not wait for them, and are answered in order (on_appended). */
static void test_several_writes(void **state)
{
    struct rig *r = *state;
    struct pr_disk_stats s;
    r->always_ahead = true;
    rig_restart(r);
    for (int round = 0; round < 20; round++) {
        for (unsigned i = 0; i < 200; i++)
            rig_append(r, 1 + i % 3, i % 7 == 0 ? 60000 : 200);
        rig_wait(r);
    }
    pr_disk_stats(r->d, &s);
    assert_true(s.segments > 20);
    rig_restart(r);
    assert_int_equal(r->failures, 0);
}

static void test_bootstrap_and_recover(void **state)
{
    struct rig *r = *state;
    char cmd[128];
    rig_close(r);
    (void)snprintf(cmd, sizeof cmd, "rm -r %s/*", r->dir);
    assert_int_equal(system(cmd), 0);
    assert_int_equal(rig_open(r, 0), 0);
    rig_bootstrap(r);
    raft_term term;
    raft_id vote;
    struct raft_snapshot *snapshot;
    raft_index start;
    struct raft_entry *e;
    size_t n;
    for (size_t want = 1; want <= 2; want++) {
        assert_int_equal(r->io.load(&r->io, &term, &vote, &snapshot, &start, &e, &n), 0);
        assert_true(term == 1 && vote == 0 && snapshot == NULL && start == 1 && n == want);
        assert_true(e[n - 1].type == RAFT_CHANGE && e[n - 1].term == 1);
        free_entries(e, n);
        rig_close(r);
        assert_int_equal(rig_open(r, n), 0);
        assert_false(r->report.empty);
        if (want == 2)
            break;
        struct raft_configuration c;
        raft_configuration_init(&c);
        assert_int_equal(raft_configuration_add(&c, 2, "2", RAFT_VOTER), 0);
        assert_int_equal(r->io.recover(&r->io, &c), 0);
        raft_configuration_close(&c);
    }
}

static void on_get(struct raft_io_snapshot_get *req, struct raft_snapshot *s, int status)
{
    assert_int_equal(status, 0);
    assert_true(s->index == 2 && s->term == 1 && s->configuration.n == 1 && s->n_bufs == 1);
    assert_memory_equal(s->bufs[0].base, "manifest", 8);
    free_snapshot(s);
    *(bool *)req->data = true;
}

static void test_snapshot_get(void **state)
{
    struct rig *r = *state;
    bool got = false;
    struct raft_io_snapshot_get req = {.data = &got};
    assert_int_equal(r->io.snapshot_get(&r->io, &req, on_get), RAFT_NOTFOUND);
    rig_append(r, 3, 100 / 8 * 8);
    rig_put(r, 2, 1, 2);
    rig_wait(r);
    assert_int_equal(r->io.snapshot_get(&r->io, &req, on_get), 0);
    rig_restart(r);
    got = false;
    assert_int_equal(r->io.snapshot_get(&r->io, &req, on_get), 0);
    assert_true(got);
}

static void test_a_snapshot_waits_for_its_entries(void **state)
{
    enum { ENTRIES = 50, BYTES = 200000 }; /* more than the segments that are ready */
    struct rig *r = *state;
    struct pr_disk_stats stats;
    rig_append(r, ENTRIES, BYTES);
    rig_put(r, ENTRIES, 1, 2);
    for (int ms = 0; ms < 30000 && count_files(r, "snapshot") == 0; ms++)
        uv_sleep(1);
    pr_disk_stats(r->d, &stats);
    rig_wait(r);
    assert_int_equal(stats.entry_bytes, ENTRIES * BYTES);
}

/* Answered RAFT_CANCELED or done: what is done is there. */
static void test_close_with_appends_open(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 20; i++)
        rig_append(r, 1, 30000);
    rig_close(r);
    assert_int_equal(r->open, 0);
    assert_int_equal(rig_open(r, 0), 0);
    assert_true(r->report.last_index <= 20);
    r->next = r->report.last_index + 1;
    rig_load(r);
}

/* --------------------------------------------------------------------------------------------------------- a full disk */

/* A small volume: appends wait when it is full, and go on when there is room. */
static void test_full_disk(void **state)
{
    struct rig *r = *state;
    char volume[128], ballast[160], old[96];
    rig_close(r);
    (void)snprintf(volume, sizeof volume, "%s/volume", r->dir);
    assert_int_equal(mkdir(volume, 0700), 0);
    if (unshare(CLONE_NEWNS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("tmpfs", volume, "tmpfs", 0, "size=16m") != 0) {
        print_message("skipped: a small volume can be mounted by root only\n");
        return;
    }
    (void)snprintf(old, sizeof old, "%s", r->dir);
    (void)snprintf(r->dir, sizeof r->dir, "%.90s", volume);
    (void)snprintf(ballast, sizeof ballast, "%s/ballast", volume);
    int fd = open(ballast, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(posix_fallocate(fd, 0, 7 * MB), 0);
    close(fd);
    r->first = r->next = 1;
    r->term = r->vote = 0;
    assert_int_equal(rig_open(r, 0), 0);
    rig_load(r);
    rig_term(r);
    for (int i = 0; i < 100; i++)
        rig_append(r, 1, 100000);
    struct pr_disk_stats s = {0};
    uint64_t deadline = uv_hrtime() + 30 * 1000000000ULL;
    while ((!s.no_space || r->io.capacity > 4096) && uv_hrtime() < deadline) {
        uv_run(&r->loop, UV_RUN_NOWAIT);
        pr_disk_stats(r->d, &s);
    }
    assert_true(s.no_space && r->open > 0 && r->failures == 0);
    assert_int_equal(unlink(ballast), 0); /* and what is answered becomes free too */
    unsigned before = r->open;
    while (r->open == before && uv_hrtime() < deadline)
        uv_run(&r->loop, UV_RUN_ONCE);
    if (r->open == before)
        fail_msg("%u appends wait, %s", before, r->failures == 0 ? "no error" : r->error);
    unsigned waiting = r->open;
    rig_close(r);
    assert_int_equal(rig_open(r, 100 - waiting), 0); /* what was answered is there */
    rig_close(r);
    assert_int_equal(umount(volume), 0);
    (void)snprintf(r->dir, sizeof r->dir, "%s", old);
}

/* How many files of the log are open for writing; each write to them must be on the disk when it returns. No kill shows whether it
 * is, and a cut of the file system's power does not either: direct writes have passed it. */
static unsigned check_synced(const struct rig *r)
{
    char link[64], path[256];
    unsigned n = 0;
    for (int fd = 0; fd < 1024; fd++) {
        (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
        ssize_t len = readlink(link, path, sizeof path - 1);
        path[len < 0 ? 0 : len] = '\0';
        if (strstr(path, r->dir) == NULL || strstr(path, "/log-") == NULL)
            continue;
        assert_int_equal(fcntl(fd, F_GETFL) & O_DSYNC, O_DSYNC);
        n++;
    }
    return n;
}

static void test_writes_are_synced(void **state)
{
    struct rig *r = *state;
    struct pr_disk_stats stats;
    for (unsigned i = 0; i < 200; i++) { /* through files that are made, and some that are used again */
        rig_append(r, 1, 64000);
        rig_wait(r);
        pr_disk_stats(r->d, &stats);
        assert_true(stats.written_bytes >= (i + 1) * 64000ULL); /* answered: the write has returned */
        assert_true(check_synced(r) > 0);
        if (i % 40 == 39) {
            rig_put(r, r->next - 1, r->term, 1);
            rig_wait(r);
        }
    }
    assert_true(stats.reused > 0);
    rig_restart(r); /* and those that the run before has made ready */
    rig_append(r, 1, 64);
    rig_wait(r);
    assert_true(check_synced(r) > 0);
}

static void append_and_cut(struct rig *r, unsigned n, size_t len)
{
    rig_append(r, n, len);
    rig_wait(r);
    rig_put(r, r->next - 1, r->term, 1);
    rig_wait(r);
}

/* Spare and prepared files have the entries of their earlier use, too. */
static void test_a_purge_leaves_no_old_bytes(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < 2; i++)
        append_and_cut(r, 12, 600000);
    pr_disk_purge(r->d);
    int rounds = 0;
    for (; pr_disk_purge_state(r->d) != DISK_PURGE_REMOVED; rounds++) {
        assert_true(rounds < 1000);
        append_and_cut(r, 1, 8);
        uv_sleep(20);
    }
    char cmd[256];
    (void)snprintf(cmd, sizeof cmd, "test $(cat %s/* | tr -d '\\0' | wc -c) -lt %d", r->dir, 10000 + rounds * 300);
    assert_int_equal(system(cmd), 0);
    rig_restart(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(test_any_history),
        CASE(test_files_are_used_again),
        CASE(test_a_purge_leaves_no_old_bytes),
        CASE(test_a_busy_log_keeps_its_files),
        CASE(test_few_and_small_writes),
        CASE(test_several_writes),
        CASE(test_bootstrap_and_recover),
        CASE(test_snapshot_get),
        CASE(test_a_snapshot_waits_for_its_entries),
        CASE(test_close_with_appends_open),
        CASE(test_full_disk),
        CASE(test_writes_are_synced),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
