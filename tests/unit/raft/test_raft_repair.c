/* Members whose store is damaged: who leads, and from whom they are rebuilt. */
#include "group_fixture.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>

#include "scheduler/storage/queue/queue_read.h"
#include "scheduler/storage/raft/raft_internal.h"

static enum kv_health health(const struct node *n) { return atomic_load(&n->kv->health); }

/* Flips a bit near the start of each such file of the database. */
static void flip(const struct node *n, const char *pattern, const char *family)
{
    char path[192], tail[8192];
    glob_t found;
    unsigned flipped = 0;
    (void)snprintf(path, sizeof path, "%s/db/db-*/%s", n->dir, pattern);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct stat st;
        char octet;
        int fd = open(found.gl_pathv[i], O_RDWR | O_CLOEXEC);
        assert_int_equal(fstat(fd, &st), 0);
        ssize_t len = pread(fd, tail, sizeof tail, PR_MAX(st.st_size - (off_t)sizeof tail, (off_t)0));
        off_t at = family == NULL ? 1000 : 20;
        if (family == NULL || memmem(tail, (size_t)len, family, strlen(family)) != NULL) {
            assert_int_equal(pread(fd, &octet, 1, at), 1);
            octet ^= 4;
            assert_int_equal(pwrite(fd, &octet, 1, at), 1);
            flipped++;
        }
        close(fd);
    }
    globfree(&found);
    assert_true(flipped > 0);
}

static void flip_body(const struct node *n) { flip(n, "*.blob", NULL); }

static void find_damage(struct node *n)
{
    struct kv_scrub at = {0};
    assert_int_equal(n->kv->ops->scrub(n->kv, &at, UINT32_MAX), PR_ECORRUPT);
    assert_int_equal(health(n), KV_DAMAGED);
    pr_buf_fini(&at.key);
}

static void write_files(struct group *g, struct node *n)
{
    char path[160];
    assert_true(group_run_until(g, is_settled, NULL));
    (void)snprintf(path, sizeof path, "%s/copy", n->dir);
    pr_raft_flush_whole(n->host);
    assert_int_equal(pr_fsm_spill(n->fsm), 0);
    int err = n->kv->ops->checkpoint(n->kv, path);
    assert_true(err == 0 || health(n) != KV_SOUND);
    assert_int_equal(pr_kv_remove_directory(path), 0);
}

static void begin(struct group *g, uint64_t seed)
{
    group_init(g, 3, seed);
    group_start(g);
    assert_true(group_run_until(g, has_leader, NULL));
    group_load(g, 30);
    for (size_t i = 0; i < g->n; i++)
        write_files(g, &g->nodes[i]);
}

static bool all_sound(struct group *g, void *load)
{
    if (load != NULL)
        (void)load_done(g, load);
    for (size_t i = 0; i < g->n; i++)
        if (g->nodes[i].up && health(&g->nodes[i]) != KV_SOUND)
            return false;
    return true;
}

static bool is_damaged(struct group *g, void *n)
{
    (void)g;
    return health(n) == KV_DAMAGED;
}

static bool has_refused_a_copy(struct group *g, void *n)
{
    (void)g;
    return node_stats(n).fetches_failed > 0;
}

static void test_leader_is_rebuilt_while_entries_come(void **state)
{
    struct group g;
    (void)state;
    begin(&g, 1);
    g.delay_ms = 3;
    struct node *n = group_leader(&g);
    flip_body(n);
    find_damage(n);
    assert_true(group_run_until(&g, has_other_leader, n));
    assert_true(group_run_until(&g, all_sound, &(struct load){g.acked + 300, 1}));
    assert_int_equal(node_stats(n).repairs, 1);
    group_load(&g, 10);
    group_check(&g);
    node_stop(n);
    assert_int_equal(node_start(n), 0);
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

static void on_acted(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    (void)index;
    (void)effects;
    ((struct group *)data)->changed = status;
}

static void act_on_message(struct group *g, enum cmd_type type, uint64_t id)
{
    struct cmd_batch batch = {0};
    assert_int_equal(pr_cmd_batch_add(&batch, &(struct cmd){.type = type, .admin.msg_id = id}), 0);
    struct pr_slice entry = pr_cmd_batch_finish(&batch, (pr_wall){1});
    do {
        assert_true(group_run_until(g, has_leader, NULL));
        g->changed = 1;
        if (propose_copy(group_leader(g)->host, entry, on_acted, g) == 0)
            assert_true(group_run_until(g, is_changed, NULL));
        else
            group_run_ms(g, 10);
    } while (g->changed != 0);
    pr_buf_fini(&batch.buf);
}

static bool is_lost(struct group *g, void *n)
{
    (void)g;
    return health(n) == KV_LOST;
}

/* The third member is away, so each commit needs the log of the member that cannot apply it. */
static void test_entry_that_cannot_be_applied(void **state)
{
    struct group g;
    (void)state;
    begin(&g, 2);
    node_stop(a_follower(&g));
    struct node *n = a_follower(&g);
    flip(n, "*.sst", "namemsg");
    g.bulk_loss = 100;
    act_on_message(&g, CMD_HOLD, 1);
    assert_true(group_run_until(&g, is_lost, n));
    group_load(&g, 150);
    assert_int_equal(health(n), KV_LOST);
    g.bulk_loss = 0;
    assert_true(group_run_until(&g, all_sound, &(struct load){g.acked + 300, 1}));
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

/* One member knows of its damage, another does not, and the only good copy is away. */
static void test_never_from_a_damaged_copy(void **state)
{
    struct group g;
    (void)state;
    begin(&g, 3);
    struct node *good = a_follower(&g);
    node_stop(good);
    struct node *knows = a_follower(&g), *unaware = group_leader(&g);
    flip_body(knows);
    flip_body(unaware);
    find_damage(knows);
    assert_true(group_run_until(&g, is_damaged, unaware));
    assert_true(group_run_until(&g, has_refused_a_copy, knows));
    group_load(&g, 10); /* a damaged leader is better than none */
    assert_int_equal(node_stats(knows).installs + node_stats(unaware).installs, 0);
    assert_int_equal(node_start(good), 0);
    assert_true(group_run_until(&g, all_sound, NULL));
    assert_int_equal(node_stats(good).installs, 0);
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

static bool is_rebuilt(struct group *g, void *n)
{
    (void)g;
    return node_stats(n).repairs == 1;
}

static void test_damage_found_by_a_compaction(void **state)
{
    struct group g;
    (void)state;
    begin(&g, 4);
    struct node *n = a_follower(&g);
    flip(n, "*.sst", "namebody");
    act_on_message(&g, CMD_DELETE, 10);
    g.ids[10].status = PR_EUNKNOWN; /* group_check must not miss it */
    write_files(&g, n);             /* a second table within the keys of the first starts a compaction */
    assert_true(group_run_until(&g, is_rebuilt, n));
    group_load(&g, 10);
    group_check(&g);
    group_fini(&g);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_leader_is_rebuilt_while_entries_come),
        cmocka_unit_test(test_entry_that_cannot_be_applied),
        cmocka_unit_test(test_never_from_a_damaged_copy),
        cmocka_unit_test(test_damage_found_by_a_compaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
