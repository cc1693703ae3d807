/* A million destinations have mail. The metrics have no more series than before, a scrape reads none of the
 * destinations, and a request for them by name returns the largest without delaying the shard's loop. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <malloc.h>
#include <unistd.h>

#include "common/conf/load.h"
#include "common/net/client/call.h"
#include "common/daemon/daemon_metrics.h"
#include "tests/support/kv_mem.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/largest.h"
#include "scheduler/shard/admin/shard_admin.h"
#include "tests/unit/scheduler/sched_shell.h"

enum { MANY = 1000000, SERIES_MAX = 1500, LARGE = 3, CORE_BYTES = 1000 };

struct world {
    struct shell *shell;
    struct shard shard;
    struct node node;
    struct kv *kv;
    size_t turns;
    size_t core_bytes; /* what the core needs for all of them; 0: the allocator does not say */
    struct pr_http *http;
    char path[64]; /* its socket */
};

/* What the shard's own thread does with a request. */
static void on_post(struct pr_worker *w, void *item, void *data)
{
    struct world *x = data;
    struct sched_shard_post *p = item;
    (void)w;
    x->turns++;
    sched_shard_list(&x->shard, p->admin);
    sched_admin_request_unref(p->admin);
    sched_shard_post_free(p);
}

static int on_start(struct pr_worker *w, uv_loop_t *loop, void *data)
{
    (void)w;
    (void)loop;
    (void)data;
    return 0;
}

static void on_stop(struct pr_worker *w, void *data)
{
    (void)w;
    (void)data;
}

static void file(struct shell *sh, uint32_t flow, uint64_t msg)
{
    const struct sched_row row = {.flow = flow, .key = {.due_ms = sh->now.wall.ms + 3600000, .msg_id = msg}, .n_rcpts = 1};
    sched_row_filed(sh->sched, sh->now, &row);
}

static void fill(struct shell *sh)
{
    char name[32];
    for (uint32_t i = 1; i <= MANY; i++) {
        (void)snprintf(name, sizeof name, "d%u.example", i);
        const struct sched_flow_spec flow = {
            .flow = i, .tenant = pr_slice_str(i % 4 == 0 ? "a" : "b"), .class_ = MAIL_CLASS_NORMAL,
            .destination = pr_slice_str(name)};
        sched_flow_added(sh->sched, sh->now, &flow);
        file(sh, i, i);
    }
    for (uint64_t i = 0; i < LARGE; i++)
        for (uint64_t k = 0; k <= i; k++)
            file(sh, (uint32_t)(500000 + i), 2 * MANY + i * LARGE + k);
}

/* The allocators of sanitizers say nothing. */
static size_t allocated(void)
{
    struct mallinfo2 m = mallinfo2();
    return m.uordblks + m.hblkhd;
}

static int setup(void **state)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct world *w = pr_new(struct world);
    w->shell = shell_new(NULL);
    size_t before = allocated();
    fill(w->shell);
    w->core_bytes = allocated() - before;
    w->kv = pr_kv_mem_new();
    w->shard.sched = w->shell->sched;
    assert_int_equal(pr_stage_open(w->kv, &w->shard.stage), 0);
    (void)pthread_mutex_init(&w->shard.lock, NULL);
    w->shard.leading = w->shard.view.leader = true;
    sched_stats(w->shard.sched, &w->shard.view.sched);
    w->shard.view.counters.messages = w->shard.view.sched.rows;
    assert_int_equal(pr_worker_start(&ops, w, "shard", &w->shard.worker), 0);
    struct pr_conf_errors *errors = NULL;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: mx.example\n"), "t.yaml", &w->node.config, &errors), 0);
    pr_conf_errors_free(errors);
    w->node.node_id = pr_strdup("queue-1");
    w->node.first_config = w->node.config;
    w->node.metrics = sched_sm_metrics_new();
    sched_replicas_add(&w->node.replicas, 0, &w->shard);
    w->node.replicas.homes = w->node.replicas.end = w->node.shards_expected = 1;
    w->node.jobs_run = true;
    (void)pthread_mutex_init(&w->node.lock, NULL);
    (void)snprintf(w->path, sizeof w->path, "/tmp/test_million.%d", (int)getpid());
    char *error = NULL;
    const struct pr_http_options o = {.unix_path = w->path};
    if (pr_http_start(&o, sched_node_routes, sched_node_n_routes, &w->node, &w->http, &error) != 0)
        fail_msg("%s", error);
    *state = w;
    return 0;
}

/* The body, to be freed. */
static char *get(const struct world *w, const char *target, unsigned status)
{
    const struct pr_http_call call = {
        .to.path = w->path, .method = PR_SLICE_LIT("GET"), .target = pr_slice_str(target), .deadline_ms = UINT64_MAX};
    struct http_answer a;
    const char *why;
    assert_int_equal(pr_http_call(&call, &a, &why), 0);
    if (a.status != status)
        fail_msg("%s: %u %s", target, a.status, pr_buf_cstr(&a.body));
    return pr_buf_steal(&a.body, NULL);
}

static int teardown(void **state)
{
    struct world *w = *state;
    pr_http_stop(w->http);
    pr_worker_stop(w->shard.worker);
    pr_worker_join(w->shard.worker);
    pr_stage_free(w->shard.stage);
    kv_close(w->kv);
    pr_metrics_free(w->node.metrics);
    pr_config_unref(w->node.config);
    pr_free(w->node.node_id);
    shell_free(w->shell);
    pr_free(w);
    return 0;
}

static size_t count_series(const struct pr_metrics *m)
{
    struct pr_buf b = {0};
    size_t n = 0;
    pr_metrics_render(m, PR_METRICS_TEXT, &b);
    struct pr_slice rest = pr_buf_slice(&b);
    while (rest.len > 0)
        n += pr_slice_cut(rest, '\n', &rest).ptr[0] != '#';
    assert_true(pr_slice_find_slice(pr_buf_slice(&b), PR_SLICE_LIT("example")) == SIZE_MAX);
    pr_buf_fini(&b);
    return n;
}

static void test_memory(void **state)
{
    const struct world *w = *state;
    print_message("%zu octets for a destination with one message\n", w->core_bytes / MANY);
    assert_true(w->core_bytes / MANY <= CORE_BYTES);
}

static void test_series(void **state)
{
    struct world *w = *state;
    size_t before = w->turns;
    sched_node_collect_queue(&w->node);
    assert_int_equal(w->turns, before); /* no shard was asked */
    assert_int_equal(pr_metric_get(w->node.metrics, SM_QUEUE_MESSAGES, SM_STATE_SCHEDULED, 0, 0), MANY + 6);
    assert_in_range(count_series(w->node.metrics), 100, SERIES_MAX);
}

/* All that there can be: shards with all their members, sources, providers. What comes last finds no place. */
static void test_most_series(void **state)
{
    static const char name[] = "0123456789";
    struct world *w = *state;
    struct pr_metric_named *items = pr_calloc(2000, sizeof *items);
    char text[2 * PR_PROVIDER_LABELS][8];
    struct pr_slice providers[PR_ARRAY_LEN(text)];
    for (size_t i = 0; i < PR_ARRAY_LEN(text); i++) {
        (void)snprintf(text[i], sizeof text[i], "p%zu", i);
        providers[i] = pr_slice_str(text[i]);
    }
    for (size_t i = 0; i < 2000; i++)
        items[i] = (struct pr_metric_named){.names = {PR_SLICE_LIT("s"), pr_slice(name, i % 10)}, .value = 1};
    pr_metrics_show_these(w->node.metrics, "shard", &(struct pr_bits){{UINT64_MAX}});
    (void)pr_metrics_name(w->node.metrics, "provider", providers, PR_ARRAY_LEN(providers));
    assert_in_range(pr_metric_name(w->node.metrics, SM_RAFT_PEER_LAG, items, 2000), 2000 - SM_PEERS_MAX + 1, 1999);
    assert_in_range(pr_metric_name(w->node.metrics, SM_SOURCE_UP, items, 2000), 2000 - SM_SOURCES_MAX + 1, 1999);
    assert_in_range(count_series(w->node.metrics), PR_METRICS_SERIES_MAX - 10, SERIES_MAX);
    assert_int_equal(count_series(w->node.metrics), pr_metrics_series(w->node.metrics));
    pr_free(items);
}

static struct admin_request *list(struct world *w, enum admin_by by, size_t top)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
    r->listing.sum_by = by;
    r->listing.top = top;
    assert_int_equal(sched_admin_request_run(&w->shard, r, 300000), 0);
    return r;
}

static void test_largest(void **state)
{
    struct world *w = *state;
    size_t before = w->turns, found = 0;
    struct admin_request *r = list(w, ADMIN_BY_PATH, 10);
    assert_int_equal(r->listing.n_destinations, 10);
    for (size_t i = 0; i < 10; i++)
        found += r->listing.destinations[i].rows > 1;
    assert_int_equal(found, LARGE);
    assert_true(w->turns - before > 100); /* other work has its turn in between */
    sched_admin_request_unref(r);
}

/* Without copies of a million names. */
static void test_choose(void **state)
{
    struct world *w = *state;
    struct largest l;
    struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
    assert_true(sched_largest_pays(&w->node, 50) && !sched_largest_pays(&w->node, MANY));
    assert_int_equal(sched_largest_choose(&w->node, LARGE, &l), 0);
    assert_int_equal(l.n, LARGE);
    assert_true(sched_largest_has(&l, PR_SLICE_LIT("d500000.example")) && sched_largest_has(&l, PR_SLICE_LIT("d500002.example")));
    assert_false(sched_largest_has(&l, PR_SLICE_LIT("d1.example")));
    r->listing.only = l.hashes;
    r->listing.n_only = l.n;
    assert_int_equal(sched_admin_request_run(&w->shard, r, 300000), 0);
    assert_int_equal(r->listing.n_destinations, LARGE);
    for (size_t i = 0; i < LARGE; i++)
        assert_true(r->listing.destinations[i].rows > 1);
    sched_admin_request_unref(r);
}

static void test_tenants(void **state)
{
    struct admin_request *r = list(*state, ADMIN_BY_TENANT, 0);
    assert_int_equal(r->listing.n_destinations, 2);
    assert_int_equal(r->listing.destinations[0].rows + r->listing.destinations[1].rows, MANY + 6);
    sched_admin_request_unref(r);
    r = list(*state, ADMIN_BY_SOURCE, 0);
    assert_int_equal(r->listing.n_destinations, 1);
    assert_int_equal(r->listing.destinations[0].rows, MANY + 6);
    sched_admin_request_unref(r);
}

static void test_by_name(void **state)
{
    char *text = get(*state, "/metrics/detailed?by=destination&top=2", 200);
    assert_string_equal(text, "# HELP postrider_destination_messages Messages that wait for a destination; only the largest are listed.\n"
                              "# TYPE postrider_destination_messages gauge\n"
                              "postrider_destination_messages{destination=\"d500002.example\",state=\"ready\"} 0\n"
                              "postrider_destination_messages{destination=\"d500002.example\",state=\"scheduled\"} 4\n"
                              "postrider_destination_messages{destination=\"d500002.example\",state=\"inflight\"} 0\n"
                              "postrider_destination_messages{destination=\"d500002.example\",state=\"held\"} 0\n"
                              "postrider_destination_messages{destination=\"d500002.example\",state=\"suspended\"} 0\n"
                              "postrider_destination_messages{destination=\"d500001.example\",state=\"ready\"} 0\n"
                              "postrider_destination_messages{destination=\"d500001.example\",state=\"scheduled\"} 3\n"
                              "postrider_destination_messages{destination=\"d500001.example\",state=\"inflight\"} 0\n"
                              "postrider_destination_messages{destination=\"d500001.example\",state=\"held\"} 0\n"
                              "postrider_destination_messages{destination=\"d500001.example\",state=\"suspended\"} 0\n");
    pr_free(text);
}

/* The log has entries that the store lacks: how far it is, is said in percent. */
static void test_startup(void **state)
{
    struct world *w = *state;
    struct sched_shard_view *v = &w->shard.view;
    v->replay_from = 100;
    v->replay_until = v->raft.last_index = v->raft.group_commit = 3100;
    v->applied = 850;
    char *text = get(w, "/startupz", 503);
    assert_string_equal(text, "{\"reason\":\"replay\",\"percent\":25,\"shards_open\":1,\"shards\":1}\n");
    pr_free(text);
    text = get(w, "/readyz", 503);
    assert_string_equal(text, "{\"reason\":\"behind\",\"check\":\"raft-caught-up\","
                              "\"text\":\"0 of 1 shards have applied what is committed\"}\n");
    pr_free(text);
    w->node.shards_expected = 2; /* the other one is being opened */
    w->node.replicas.homes = 0;
    text = get(w, "/startupz?verbose", 503);
    assert_string_equal(text, "[-]log-replayed replay, 12 %, 1 of 2 shards open\n");
    pr_free(text);
    w->node.replicas.homes = w->node.shards_expected = 1;
    v->applied = 3100;
    text = get(w, "/startupz", 200);
    assert_string_equal(text, "ok\n");
    pr_free(text);
    pr_free(get(w, "/readyz", 200));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_memory),
        cmocka_unit_test(test_series),
        cmocka_unit_test(test_most_series),
        cmocka_unit_test(test_largest),
        cmocka_unit_test(test_choose),
        cmocka_unit_test(test_tenants),
        cmocka_unit_test(test_by_name),
        cmocka_unit_test(test_startup),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
