/* A backup that was taken from a running host becomes the state of another group: it is complete, and the group works. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <signal.h>
#include <sys/resource.h>

#include "common/base/alloc.h"
#include "scheduler/storage/queue/event_jump.h"
#include "scheduler/storage/raft/raft_seed.h"
#include "tests/unit/raft/host_fixture.h"

enum { FIRST = 5, LATE = 2 };

struct wait {
    bool done;
    int status;
    uint64_t applied;
};

static bool is_done(void *data) { return ((struct wait *)data)->done; }

static void on_stored(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    (void)index;
    (void)effects;
    *(struct wait *)data = (struct wait){.done = true, .status = status};
}

static void on_backup(void *data, int status, uint64_t applied, uint64_t hash)
{
    (void)hash;
    *(struct wait *)data = (struct wait){.done = true, .status = status, .applied = applied};
}

static void add(struct shard *s, uint64_t first_id, unsigned n)
{
    struct cmd_batch b = {0};
    struct wait w = {0};
    for (unsigned i = 0; i < n; i++)
        assert_int_equal(shard_enqueue(&b, first_id + i, PR_SLICE_LIT("a body")), 0);
    struct pr_slice entry = pr_cmd_batch_finish(&b, (pr_wall){1000 + first_id});
    assert_int_equal(propose_copy(s->host, entry, on_stored, &w), 0);
    assert_true(shard_run_until(s, is_done, &w));
    assert_int_equal(w.status, 0);
    pr_buf_fini(&b.buf);
}

static void start(struct shard *s)
{
    if (shard_start(s) != 0)
        fail_msg("%s", s->error);
    assert_true(shard_run_until(s, shard_leads, s));
}

static int amend_nothing(void *data, struct stage *state, struct cmd_batch *batch)
{
    (void)data, (void)state, (void)batch;
    return 0;
}

static void adopt(const struct raft_seed *seed)
{
    struct pr_buf error = {0};
    uint64_t next_event;
    if (pr_raft_seed_adopt(seed, &next_event, NULL, &error) != 0)
        fail_msg("%s", pr_buf_cstr(&error));
    assert_int_equal(next_event, 1);
}

static void test_backup_and_restore(void **state)
{
    (void)state;
    struct shard old, new;
    struct wait w = {0}, never = {0};
    struct raft_seed_result r;
    struct pr_buf backup = {0}, db = {0}, log = {0}, error = {0};
    shard_init(&old);
    shard_init(&new);
    start(&old);
    add(&old, 100, FIRST);
    /* In the new one's directory: the test's is one filesystem. */
    pr_buf_printf(&backup, "%s/copy", new.dir);
    assert_int_equal(pr_raft_host_backup(old.host, pr_buf_cstr(&backup), on_backup, &w), 0);
    assert_int_equal(pr_raft_host_backup(old.host, pr_buf_cstr(&backup), on_backup, &never), PR_EAGAIN);
    add(&old, 200, LATE); /* goes on meanwhile */
    assert_true(shard_run_until(&old, is_done, &w));
    assert_int_equal(w.status, 0);
    uint64_t term = old.led_term;
    shard_stop(&old);

    pr_buf_printf(&db, "%s/db", new.dir);
    pr_buf_printf(&log, "%s/raft", new.dir);
    const struct raft_seed seed = {pr_buf_cstr(&db), pr_buf_cstr(&log), pr_buf_cstr(&backup), 1, 5000,
                                   .amend = amend_nothing};
    adopt(&seed);
    if (pr_raft_seed_restore(&seed, &r, &error) != 0)
        fail_msg("%s", pr_buf_cstr(&error));
    assert_true(r.messages >= FIRST && r.messages <= FIRST + LATE);
    start(&new);
    assert_true(new.led_term > term + RAFT_SEED_TERMS);
    assert_int_equal(pr_fsm_counters(new.fsm)->messages, r.messages);
    assert_true(pr_fsm_time(new.fsm) >= 1100); /* the mail's time goes on */
    add(&new, 300, 1);
    shard_stop(&new);
    start(&new);
    assert_int_equal(pr_fsm_counters(new.fsm)->messages, r.messages + 1);
    shard_stop(&new);

    shard_remove(&old);
    shard_remove(&new);
    pr_buf_fini(&backup);
    pr_buf_fini(&db);
    pr_buf_fini(&log);
    pr_buf_fini(&error);
}

/* The database is small, the log's files are not. */
static void test_failing_disk(void **state)
{
    (void)state;
    struct shard s;
    struct wait w = {0};
    struct raft_seed_result r;
    struct pr_buf backup = {0}, db = {0}, log = {0}, error = {0};
    struct rlimit before, limit;
    shard_init(&s);
    start(&s);
    add(&s, 100, FIRST);
    pr_buf_printf(&backup, "%s/copy", s.dir);
    assert_int_equal(pr_raft_host_backup(s.host, pr_buf_cstr(&backup), on_backup, &w), 0);
    assert_true(shard_run_until(&s, is_done, &w));
    shard_stop(&s);

    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    limit = (struct rlimit){600000, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    pr_buf_printf(&db, "%s/db2", s.dir);
    pr_buf_printf(&log, "%s/raft2", s.dir);
    const struct raft_seed seed = {pr_buf_cstr(&db), pr_buf_cstr(&log), pr_buf_cstr(&backup), 1, 5000,
                                   .amend = amend_nothing};
    adopt(&seed);
    int rc = pr_raft_seed_restore(&seed, &r, &error);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(rc, PR_EIO);
    assert_non_null(strstr(pr_buf_cstr(&error), pr_buf_cstr(&log)));
    shard_remove(&s);
    pr_buf_fini(&backup);
    pr_buf_fini(&db);
    pr_buf_fini(&log);
    pr_buf_fini(&error);
}

static int amend_events(void *data, struct stage *state, struct cmd_batch *batch)
{
    (void)data;
    return pr_events_jump(state, 5000, batch);
}

static uint64_t stored_index(const struct raft_seed *seed)
{
    struct kv_rocks_settings settings;
    struct pr_buf error = {0};
    struct kv *kv = NULL;
    struct fsm *f = NULL;
    pr_kv_rocks_settings_default(&settings);
    assert_int_equal(pr_kv_rocks_open(seed->db, &settings, &kv, &error), 0);
    assert_int_equal(pr_fsm_open(kv, &f, &error), 0);
    uint64_t index = pr_fsm_applied(f);
    pr_fsm_free(f);
    kv_close(kv);
    return index;
}

static void run(const char *verb, const char *from, const char *to)
{
    char line[256];
    (void)snprintf(line, sizeof line, "%s %s %s", verb, from, to);
    assert_int_equal(system(line), 0);
}

/* The mail is only in the log. The work is done again after a crash before the log was replaced, and after one behind it. */
static void test_recovery_applies_the_log_and_can_be_repeated(void **state)
{
    (void)state;
    struct shard s;
    struct raft_seed_result r;
    struct pr_buf error = {0};
    shard_init(&s);
    char *db = pr_strdup_printf("%s/db", s.dir), *log = pr_strdup_printf("%s/raft", s.dir), *old = pr_strdup_printf("%s/old", s.dir);
    start(&s);
    add(&s, 100, FIRST);
    shard_stop(&s);
    run("rm -r", db, "");
    run("cp -a", log, old);

    const struct raft_seed seed = {.db = db, .log = log, .node = 1ULL << 32 | 1, .now_ms = 5000, .amend = amend_events};
    assert_int_equal(stored_index(&seed), 0);
    for (unsigned i = 0; i < 3; i++) {
        if (pr_raft_seed_recover(&seed, RAFT_SEED_TERMS, &r, &error) != 0)
            fail_msg("%s", pr_buf_cstr(&error));
        assert_int_equal(r.messages, FIRST);
        if (i == 0) {
            run("rm -r", log, "");
            run("mv", old, log);
        }
    }
    s.settings.node_id = seed.node;
    start(&s);
    assert_true(s.led_term > RAFT_SEED_TERMS && pr_fsm_applied(s.fsm) > UINT32_MAX);
    add(&s, 200, LATE);
    assert_int_equal(pr_fsm_counters(s.fsm)->messages, FIRST + LATE);
    shard_stop(&s);
    shard_remove(&s);
    pr_free(db);
    pr_free(log);
    pr_free(old);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_backup_and_restore), cmocka_unit_test(test_failing_disk),
                                       cmocka_unit_test(test_recovery_applies_the_log_and_can_be_repeated)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
