/* The journal in a directory, applied to a real database. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/sys/file.h"
#include "scheduler/journal/prune.h"
#include "scheduler/journal/restore.h"
#include "scheduler/storage/queue/erasure_rows.h"
#include "scheduler/storage/store/kv_rocks.h"
#include "tests/unit/journal/journal_fixture.h"

enum { CLUSTER = 0xc1, HOUR_MS = 3600 * 1000 };

struct rig {
    struct pr_arena arena;
    char *dir, *db;
    struct pr_storage *storage;
    struct world *zero;
    uint32_t n_shards;
    const char *report, *lost;
};

static struct world *new_shard(void)
{
    struct world *w = world_new(false);
    const struct cmd on = journal_on(1 << 20);
    world_do(w, &on);
    return w;
}

/* The backup has shard 0 as new_shard makes it. */
static void save(struct rig *r)
{
    struct kv_rocks_settings settings;
    struct pr_buf why = {0};
    struct world w = {.now = NOW0};
    const struct cmd on = journal_on(1 << 20);
    (void)pr_file_remove_tree(r->db);
    pr_kv_rocks_settings_default(&settings);
    assert_int_equal(pr_kv_rocks_open(r->db, &settings, &w.kv, &why), 0);
    world_open(&w);
    world_do(&w, &on);
    assert_int_equal(pr_fsm_spill(w.fsm), 0);
    pr_fsm_free(w.fsm);
    kv_close(w.kv);
    pr_fsm_effects_fini(&w.effects);
    pr_buf_fini(&w.batch.buf);
}

static int set_up(void **state)
{
    struct rig *r = *state = pr_new(struct rig);
    struct pr_buf why = {0};
    r->dir = mkdtemp(pr_arena_printf(&r->arena, "/tmp/journal-XXXXXX"));
    r->db = pr_arena_printf(&r->arena, "%s/db", r->dir);
    const struct pr_conf_backup c = {.to = pr_arena_printf(&r->arena, "%s/to", r->dir),
                                     .key_file = pr_arena_printf(&r->arena, "%s/key", r->dir)};
    assert_int_equal(mkdir(c.to, 0700), 0);
    assert_int_equal(pr_file_replace(r->dir, "key", 0600, PR_SLICE_LIT("0123456789abcdefghijklmnopqrstuvwxyz")), 0);
    assert_int_equal(pr_storage_open(&c, NULL, &r->storage, &why), 0);
    r->zero = new_shard();
    r->n_shards = 1;
    return 0;
}

static int tear_down(void **state)
{
    struct rig *r = *state;
    int err = pr_file_remove_tree(r->dir);
    world_free(r->zero);
    pr_storage_close(r->storage);
    pr_arena_fini(&r->arena);
    pr_free(r);
    return err;
}

/* Returns the path of the object. */
static const char *upload(struct rig *r, struct world *w, uint64_t cluster_id, uint32_t shard)
{
    struct segment s = {0};
    struct pr_buf name = {0}, bytes = {0};
    assert_int_equal(sched_segment_take(pr_fsm_stage(w->fsm), w->now += 1000, &s), 0);
    s.n_shards = r->n_shards;
    const struct segment_name n = sched_segment_name(&s, cluster_id, shard, w->now);
    sched_segment_encode(&s, &bytes);
    assert_int_equal(pr_storage_put(r->storage, sched_segment_name_format(&n, &name), pr_buf_slice(&bytes), &name), 0);
    const struct cmd drop = sched_segment_drop(&s);
    world_do(w, &drop);
    pr_buf_fini(&s.rows);
    pr_buf_fini(&bytes);
    return pr_arena_printf(&r->arena, "%s/to/%s", r->dir, pr_arena_take_cstr(&r->arena, &name));
}

static void accept_mail(struct rig *r, struct world *w, const char *tenant, const char *name)
{
    struct mail m;
    mail_init(&m, w, 1, 2);
    mail_name(&m, tenant, name, &r->arena);
    world_do(w, &m.cmd);
}

/* False: there is a gap. */
static bool restore(struct rig *r)
{
    const char *path = pr_arena_printf(&r->arena, "%s/lost", r->dir);
    const struct journal_source source = {r->storage, CLUSTER, NOW0,
                                          .lost_fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600)};
    struct journal_restore *j = NULL;
    struct pr_buf text = {0};
    save(r);
    assert_int_equal(sched_journal_restore_open(&source, &j, &text), 0);
    assert_int_equal(sched_journal_restore_shard(j, 0, r->db, true, &text), 0);
    assert_int_equal(sched_journal_restore_added(j, 1, &text), 0);
    bool whole = sched_journal_restore_report(j, &text);
    sched_journal_restore_free(j);
    assert_int_equal(close(source.lost_fd), 0);
    r->report = pr_arena_take_cstr(&r->arena, &text);
    assert_int_equal(pr_file_read(path, 1 << 20, &text), 0);
    r->lost = pr_arena_take_cstr(&r->arena, &text);
    return whole;
}

static void edit(struct rig *r, struct wire_edit e)
{
    const struct cmd c = pr_erasure_command(&e, &r->arena);
    world_do(r->zero, &c);
}

static void order(struct rig *r, const char *name, struct wire_erasure e)
{
    e.until_ms = r->zero->now;
    edit(r, (struct wire_edit){ERASE_ORDER, pr_slice_str(name),
                               .value = pr_wire_row_encode(&pr_wire_row_erasure, &e, &r->arena)});
}

static void test_erased_people_are_not_listed(void **state)
{
    struct rig *r = *state;
    struct world *added = new_shard();
    struct pr_buf subject = {0};
    const struct pr_slice key = PR_SLICE_LIT("0123456789abcdef0123456789abcdef");
    accept_mail(r, r->zero, "shop", "ann");
    accept_mail(r, added, "shop", "ANN");
    accept_mail(r, added, "gone", "bob");
    edit(r, (struct wire_edit){ERASE_HASH_KEY, .value = key});
    order(r, "/1",
          (struct wire_erasure){.subject = pr_erasure_subject(key, PR_SLICE_LIT("ann.0@d0.example"), &subject)});
    order(r, "gone/2", (struct wire_erasure){.tenant = PR_SLICE_LIT("gone"), .flags = ERASURE_OF_TENANT});
    (void)upload(r, r->zero, CLUSTER, 0);
    (void)upload(r, added, CLUSTER, 1);
    assert_true(restore(r));
    assert_true(strstr(r->lost, "\"ann.1@d0.example\"") != NULL && strstr(r->lost, "\"ANN.1@d0.example\"") != NULL);
    assert_true(strcasestr(r->lost, "ann.0") == NULL && strstr(r->lost, "bob") == NULL);
    assert_non_null(strstr(r->report, " 2 recipients were accepted"));
    pr_buf_fini(&subject);
    world_free(added);
}

/* The rows that name an erased person outlast the purge, so the files are purged again once they have gone. */
static void test_an_erasure_reaches_rows_that_wait(void **state)
{
    struct rig *r = *state;
    struct stage *stage = pr_fsm_stage(r->zero->fsm);
    accept_mail(r, r->zero, "shop", "ann");
    edit(r, (struct wire_edit){.op = ERASE_PURGE});
    uint64_t mark = pr_erasure_mark(stage, ERASURE_PURGE);
    for (unsigned i = 0; i < 2; i++) {
        (void)upload(r, r->zero, CLUSTER, 0);
        assert_int_equal(pr_erasure_mark(stage, ERASURE_PURGE), mark + 1);
        accept_mail(r, r->zero, "shop", "bob");
    }
}

static void test_gaps_are_reported(void **state)
{
    struct rig *r = *state;
    const char *paths[3];
    for (size_t i = 0; i < PR_ARRAY_LEN(paths); i++) {
        accept_mail(r, r->zero, "shop", pr_arena_printf(&r->arena, "m%zu", i));
        paths[i] = upload(r, r->zero, CLUSTER, 0);
    }
    (void)upload(r, r->zero, CLUSTER, 0);
    assert_true(restore(r));
    assert_non_null(strstr(r->report, "it ends at 2027-01-15T08:00:04"));
    assert_true(truncate(paths[0], 70) == 0 && unlink(paths[2]) == 0);
    assert_false(restore(r));
    assert_non_null(strstr(r->report, "T08:00:00.000Z to 2027-01-15T08:00:01.000Z: an object is damaged"));
    assert_non_null(strstr(r->report, "T08:00:02.000Z to 2027-01-15T08:00:04.000Z: objects are missing"));
    assert_true(strstr(r->lost, "m1.0") != NULL && strstr(r->lost, "m0.0") == NULL);
}

static void test_a_shard_without_a_journal_and_another_cluster(void **state)
{
    struct rig *r = *state;
    struct world *other = new_shard();
    accept_mail(r, other, "shop", "eve");
    (void)upload(r, other, CLUSTER + 1, 0);
    r->n_shards = 2;
    (void)upload(r, r->zero, CLUSTER, 0);
    assert_false(restore(r));
    assert_non_null(strstr(r->report, "GAP in shard 1"));
    assert_non_null(strstr(r->report, "another cluster, 00000000000000c2"));
    assert_string_equal(r->lost, "");
    world_free(other);
}

static void test_pruning(void **state)
{
    struct rig *r = *state;
    struct pr_buf why = {0};
    const char *paths[4];
    for (unsigned i = 0; i < 2; i++) {
        accept_mail(r, r->zero, "shop", "ann");
        paths[i] = upload(r, r->zero, CLUSTER + i, 0);
        paths[i + 2] = upload(r, r->zero, CLUSTER + i, 0);
        r->zero->now += 2 * HOUR_MS;
    }
    struct storage_names expired = {0};
    assert_int_equal(sched_journal_list_expired(r->storage, NOW0 + 2 * HOUR_MS + HOUR_MS / 2, &expired, &why), 0);
    assert_int_equal(pr_storage_delete_all(r->storage, &expired, &why), 0);
    pr_storage_names_fini(&expired);
    for (unsigned i = 0; i < PR_ARRAY_LEN(paths); i++)
        assert_int_equal(access(paths[i], F_OK) == 0, i % 2 == 1);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_erased_people_are_not_listed),
        TEST(test_an_erasure_reaches_rows_that_wait),
        TEST(test_gaps_are_reported),
        TEST(test_a_shard_without_a_journal_and_another_cluster),
        TEST(test_pruning),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
