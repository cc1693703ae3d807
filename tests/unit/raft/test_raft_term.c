/* Power goes while a new term is being taken over: the disk must not be left with something of that term and without the term
 * itself, because such a log is refused at the next start.
 *
 * Term and vote are stored in one write (raft_hooks.c), so a term that was told to the disk waits for its vote. libraft 0.22.1 tells the vote
 * next, always; this test is libraft where it does something else first. The loop does not turn meanwhile, and the files are copied as
 * soon as what was asked for is written: each write is synced, so the copy is what a power cut would leave. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "scheduler/storage/raft/raft_internal.h"
#include "scheduler/storage/raftlog/seglog.h"
#include "tests/unit/raft/host_fixture.h"

enum { NEW_TERM = 9, NEW_INDEX = 1000 };

static void begin(struct shard *s)
{
    shard_init(s);
    assert_int_equal(shard_start(s), 0);
    assert_true(shard_run_until(s, shard_leads, s));
    assert_true(raft_current_term(&s->host->raft) < NEW_TERM);
    assert_int_equal(s->host->io.set_term(&s->host->io, NEW_TERM), 0);
}

static void wait_while(bool (*missing)(const struct shard *s, uint64_t writes), const struct shard *s, uint64_t writes)
{
    uint64_t deadline = uv_hrtime() + 60ULL * 1000000000;
    while (missing(s, writes)) {
        assert_true(uv_hrtime() < deadline);
        (void)usleep(1000);
    }
}

/* What the next start would read. */
static void check_cut(const struct shard *s)
{
    char cmd[512], dir[128];
    struct seglog log;
    struct pr_buf error = {0};
    (void)snprintf(dir, sizeof dir, "%s/cut", s->dir);
    /* A segment that is being prepared may get its name meanwhile. */
    (void)snprintf(cmd, sizeof cmd, "for i in 1 2 3 4 5; do cp -r %s/raft %s 2>/dev/null && exit; rm -r %s; done; exit 1", s->dir, dir, dir);
    assert_int_equal(system(cmd), 0);
    if (pr_seglog_read(dir, 0, 0, NULL, &log, &error) != 0)
        fail_msg("%s", pr_buf_cstr(&error));
    assert_int_equal(log.last_term, NEW_TERM);
    assert_int_equal(log.term.term, NEW_TERM);
    pr_seglog_fini(&log);
}

static void end(struct shard *s)
{
    shard_stop(s);
    shard_remove(s);
}

/* ---- the snapshot of a new leader */

static bool lacks_manifest(const struct shard *s, uint64_t writes)
{
    char path[128];
    (void)writes;
    (void)snprintf(path, sizeof path, "%s/raft/snapshot-%d-%020d", s->dir, NEW_TERM, NEW_INDEX);
    return access(path, F_OK) != 0;
}

static void on_put(struct raft_io_snapshot_put *req, int status)
{
    (void)req;
    (void)status;
}

static void test_snapshot(void **state)
{
    struct shard s;
    struct raft_io_snapshot_put req = {0};
    char text[] = "manifest";
    struct raft_buffer manifest = {.base = text, .len = sizeof text};
    struct raft_snapshot snapshot = {
        .index = NEW_INDEX, .term = NEW_TERM, .configuration_index = 1, .bufs = &manifest, .n_bufs = 1};
    (void)state;
    begin(&s);
    raft_configuration_init(&snapshot.configuration);
    assert_int_equal(raft_configuration_add(&snapshot.configuration, 1, "1", RAFT_VOTER), 0);
    assert_int_equal(s.host->io.snapshot_put(&s.host->io, 0, &req, &snapshot, on_put), 0);
    raft_configuration_close(&snapshot.configuration);
    wait_while(lacks_manifest, &s, 0);
    check_cut(&s);
    end(&s);
}

/* ---- its entries */

static bool lacks_write(const struct shard *s, uint64_t writes)
{
    struct pr_raft_host_stats stats;
    pr_raft_host_stats(s->host, &stats);
    return stats.log_writes == writes;
}

static void on_append(struct raft_io_append *req, int status)
{
    (void)req;
    (void)status;
}

static void test_entries(void **state)
{
    struct shard s;
    struct raft_io_append req = {0};
    uint64_t nothing = 0;
    struct raft_entry entry = {.term = NEW_TERM, .type = RAFT_BARRIER, .buf = {.base = &nothing, .len = sizeof nothing}};
    struct pr_raft_host_stats stats;
    (void)state;
    begin(&s);
    pr_raft_host_stats(s.host, &stats);
    assert_int_equal(s.host->io.append(&s.host->io, &req, &entry, 1, on_append), 0);
    wait_while(lacks_write, &s, stats.log_writes);
    check_cut(&s);
    end(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_snapshot), cmocka_unit_test(test_entries)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
