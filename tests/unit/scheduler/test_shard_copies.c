/* Real shards on one node without a bus: writes to any of them, and the suspensions that they copy from shard 0. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/writes.h"

enum { HOMES = 2, NEW_SHARD = 2, WAIT_MS = 60000, LOOK_US = 10000 };

#define EVENTUALLY(condition)                                                                                          \
    for (unsigned looks = 0; !(condition); looks++, (void)usleep(LOOK_US))                                             \
    assert_in_range(looks, 0, WAIT_MS * 1000 / LOOK_US)

struct node {
    char dir[32];
    struct pr_config *config;
    struct pr_log log;
    struct pr_metrics *metrics;
    struct replicas replicas;
    struct writes *writes;
    _Atomic uint64_t made_at; /* the revision of the record that made the new shard; shard 0 stays at 0 */
    struct pr_buf frame;      /* the last write */
};

static void emit(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log;
    (void)level;
    (void)event;
    (void)fields;
}

static void to_bus(void *data, struct bus_post *post)
{
    (void)data;
    sched_bus_post_free(post);
}

static int to_shard(void *data, uint32_t shard, struct sched_shard_post *item)
{
    return sched_replicas_post(&((struct node *)data)->replicas, shard, item);
}

static int keep_frame(void *data, uint32_t shard, struct sched_shard_post *item)
{
    struct node *n = data;
    pr_buf_clear(&n->frame);
    pr_buf_add(&n->frame, pr_buf_slice(&item->quota));
    return to_shard(data, shard, item);
}

static struct cluster_map *no_cluster(void *data)
{
    (void)data;
    return NULL;
}

static struct cluster_map *cluster(void *data)
{
    struct wire_place places[NEW_SHARD + 1] = {[NEW_SHARD] = {.since = ((struct node *)data)->made_at}};
    return sched_cluster_map_new(&(struct wire_cluster){
        .cluster_id = 1, .revision = 1, .n_homes = HOMES, .places = places, .n_places = PR_ARRAY_LEN(places)});
}

static void on_fatal(void *data, const char *text)
{
    (void)data;
    (void)fprintf(stderr, "%s\n", text);
    abort();
}

static void start_shard(struct node *n, uint32_t id)
{
    struct pr_buf text = {0};
    struct shard *s = NULL;
    char dir[64];
    (void)snprintf(dir, sizeof dir, "%s/%u", n->dir, id);
    const struct shard_options o = {.id = id,
                                    .n_homes = HOMES,
                                    .n_local = HOMES + 1,
                                    .config = n->config,
                                    .log = &n->log,
                                    .metrics = n->metrics,
                                    .writes = n->writes,
                                    .replicas = &n->replicas,
                                    .node_id = PR_SLICE_LIT("node"),
                                    .dir = dir,
                                    .raft_id = 1,
                                    .to_bus = to_bus,
                                    .to_shard = to_shard,
                                    .cluster = cluster,
                                    .on_fatal = on_fatal,
                                    .data = n};
    assert_int_equal(sched_shard_start(&o, &s, &text), 0);
    sched_replicas_add(&n->replicas, id, s);
    EVENTUALLY(sched_shard_leads(s));
}

static int start(void **state)
{
    struct node *n = *state = pr_new(struct node);
    (void)snprintf(n->dir, sizeof n->dir, "/tmp/copies-XXXXXX");
    assert_non_null(mkdtemp(n->dir));
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: mx.example.com\n"), "t.yaml", &n->config, NULL), 0);
    n->log = (struct pr_log){.level = PR_LOG_ERROR, .emit = emit};
    n->metrics = sched_sm_metrics_new();
    n->writes = sched_writes_new(
        &(struct writes_options){.member = 1, .to_shard = keep_frame, .cluster = no_cluster, .data = n});
    for (uint32_t id = 0; id < HOMES; id++)
        start_shard(n, id);
    return 0;
}

static int stop(void **state)
{
    struct node *n = *state;
    for (uint32_t id = NEW_SHARD + 1; id-- > 0;) {
        if (!sched_replicas_has(&n->replicas, id))
            continue;
        sched_replicas_withdraw(&n->replicas, id);
        sched_shard_stop(n->replicas.of[id]);
        sched_shard_join(n->replicas.of[id]);
    }
    int rc = pr_file_remove_tree(n->dir);
    sched_writes_free(n->writes);
    pr_metrics_free(n->metrics);
    pr_config_unref(n->config);
    pr_buf_fini(&n->frame);
    pr_free(n);
    return rc;
}

static bool has_row(struct node *n, uint32_t shard, const char *key, const char *value)
{
    struct pr_buf stored = {0};
    bool has = pr_qread_gate(sched_shard_stage(n->replicas.of[shard]), pr_slice_str(key), &stored) == 0 &&
               (value == NULL || pr_slice_eq_str(pr_buf_slice(&stored), value));
    pr_buf_fini(&stored);
    return has;
}

static uint64_t put(struct node *n, uint32_t shard, const char *key, const char *value)
{
    uint64_t index = 0;
    const struct cmd c = {.type = CMD_GATE_PUT, .gate = {pr_slice_str(key), pr_slice_str(value)}};
    assert_int_equal(sched_write(n->writes, shard, &c, WAIT_MS, &index), 0);
    return index;
}

static void test_writes(void **state)
{
    struct node *n = *state;
    struct sched_shard_post *late = pr_new(struct sched_shard_post);
    uint64_t first = put(n, 1, "x", "old");
    late->kind = SHARD_POST_QUOTA;
    pr_buf_add(&late->quota, pr_buf_slice(&n->frame));
    assert_true(put(n, 1, "x", "new") > first);
    assert_int_equal(to_shard(n, 1, late), 0);
    (void)put(n, 1, "y", "");
    assert_true(has_row(n, 1, "x", "new"));

    const struct pr_row of_zero = {ROW_GUARD, .name = PR_SLICE_LIT("t")};
    assert_int_equal(sched_write_row(n->writes, 0, &of_zero, WAIT_MS), 0);
    assert_int_equal(sched_write_row(n->writes, 1, &of_zero, WAIT_MS), PR_EPARSE);

    assert_int_equal(sched_write(n->writes, 1, &(struct cmd){.type = CMD_FLOW_DROP, .flow_id = 1}, WAIT_MS, NULL),
                     PR_EPARSE);
    assert_int_equal(
        sched_write(n->writes, 99, &(struct cmd){.type = CMD_GATE_DEL, .gate.key = PR_SLICE_LIT("x")}, 1, NULL),
        PR_ETIMEOUT);
}

/* index: as in admin_suspension. */
static void edit(struct node *n, uint32_t shard, enum admin_action action, const char *tenant, uint64_t index)
{
    struct admin_request *r = sched_admin_request_new(action);
    r->suspension = (struct admin_suspension){.scope = SUSPENSION_TENANT, .for_ms = UINT64_MAX, .index = index};
    r->destination = pr_strdup(tenant);
    assert_int_equal(sched_admin_request_run(n->replicas.of[shard], r, WAIT_MS), 0);
    sched_admin_request_unref(r);
}

static void test_only_changes_of_shard_0_are_followed(void **state)
{
    struct node *n = *state;
    edit(n, 1, ADMIN_SUSPEND, "older", 0);
    edit(n, 0, ADMIN_SUSPEND, "brief", 0);
    EVENTUALLY(has_row(n, 1, "suspend-tenant/brief", NULL));
    edit(n, 0, ADMIN_RESUME, "brief", 0);
    EVENTUALLY(!has_row(n, 1, "suspend-tenant/brief", NULL));
    assert_true(has_row(n, 1, "suspend-tenant/older", NULL));
}

static void enqueue(struct node *n, uint64_t id, const char *tenant)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_WRITE);
    uint64_t now_ms = pr_clock_now().wall.ms;
    struct cmd_group group = {
        .domain = PR_SLICE_LIT("a.example"), .encoded = PR_SLICE_LIT("x"), .n_rcpts = 1, .due_ms = now_ms};
    const struct cmd c = {.type = CMD_ENQUEUE,
                          .enqueue = {.msg_id = id,
                                      .received_ms = now_ms,
                                      .expiry_ms = 2 * now_ms,
                                      .check_ms = 2 * now_ms,
                                      .tenant = pr_slice_str(tenant),
                                      .envelope = PR_SLICE_LIT("x"),
                                      .size_bytes = 1,
                                      .body = PR_SLICE_LIT("x"),
                                      .groups = &group,
                                      .n_groups = 1}};
    r->command = &c;
    assert_int_equal(sched_admin_request_run(n->replicas.of[NEW_SHARD], r, WAIT_MS), 0);
    sched_admin_request_unref(r);
}

static uint64_t stopped_mail(struct node *n)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
    assert_int_equal(sched_admin_request_run(n->replicas.of[NEW_SHARD], r, WAIT_MS), 0);
    uint64_t stopped = r->listing.n_destinations == 0 ? 0 : r->listing.destinations[0].stopped;
    sched_admin_request_unref(r);
    return stopped;
}

static void test_a_new_shard_sends_nothing_before_it_has_them(void **state)
{
    struct node *n = *state;
    edit(n, 0, ADMIN_SUSPEND, "acme", 0);
    n->made_at = 1;
    start_shard(n, NEW_SHARD);
    enqueue(n, 1, "acme");
    enqueue(n, 2, "free");
    assert_int_equal(stopped_mail(n), 2);
    n->made_at = 0;
    EVENTUALLY(stopped_mail(n) != 2);
    assert_int_equal(stopped_mail(n), 1);
}

/* The new shard shows when shard 1 has had its turn too. */
static void test_a_replica_that_lags_undoes_nothing(void **state)
{
    struct node *n = *state;
    edit(n, 1, ADMIN_SUSPEND, "newer", 1000000);
    for (int i = 0; i < 2; i++) {
        edit(n, 0, i == 0 ? ADMIN_SUSPEND : ADMIN_RESUME, "brief", 0);
        EVENTUALLY(has_row(n, NEW_SHARD, "suspend-tenant/brief", NULL) == (i == 0));
    }
    assert_true(has_row(n, 1, "suspend-tenant/newer", NULL));
}

static int suspend(struct node *n, enum suspension_scope scope, const char *name)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_SUSPEND);
    r->suspension = (struct admin_suspension){.scope = scope, .for_ms = UINT64_MAX};
    r->destination = pr_strdup(name);
    int rc = sched_admin_request_run(n->replicas.of[0], r, WAIT_MS);
    sched_admin_request_unref(r);
    return rc;
}

static void test_the_limit_spares_tenants_and_the_emergency_stop(void **state)
{
    struct node *n = *state;
    char name[32];
    assert_int_equal(suspend(n, SUSPENSION_TENANT, "first"), 0);
    for (unsigned i = 0; i <= SUSPENSIONS_MAX; i++) {
        (void)snprintf(name, sizeof name, "d%u.example", i);
        assert_int_equal(suspend(n, SUSPENSION_DESTINATION, name), i < SUSPENSIONS_MAX ? 0 : PR_ETOOBIG);
    }
    assert_int_equal(suspend(n, SUSPENSION_DESTINATION, "d0.example"), 0);
    assert_int_equal(suspend(n, SUSPENSION_DESTINATION, "*"), 0);
    assert_int_equal(suspend(n, SUSPENSION_TENANT, "spammer"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_writes),
        cmocka_unit_test(test_only_changes_of_shard_0_are_followed),
        cmocka_unit_test(test_a_new_shard_sends_nothing_before_it_has_them),
        cmocka_unit_test(test_a_replica_that_lags_undoes_nothing),
        cmocka_unit_test(test_the_limit_spares_tenants_and_the_emergency_stop),
    };
    return cmocka_run_group_tests(tests, start, stop);
}
