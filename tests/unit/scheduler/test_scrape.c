/* The cost of a scrape does not depend on the size of the queue: it reads a few rows of the store, asks no shard's
 * thread, and its text is limited. The test counts reads, because times depend on the machine. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/conf/load.h"
#include "common/daemon/daemon_metrics.h"
#include "scheduler/api/api.h"
#include "scheduler/state/metrics.h"
#include "scheduler/shard/shard_internal.h"
#include "tests/unit/queue/fsm_fixture.h"

enum { READS_MAX = 8, TEXT_MAX = 200000, SERIES_MAX = 1500 };

/* The memory twin, which counts what is read. */
struct counter {
    struct kv_ops ops;
    const struct kv_ops *real;
    size_t reads;
} counter;

static int counted_get(struct kv *kv, enum kv_cf cf, struct pr_slice key, struct pr_buf *out)
{
    counter.reads++;
    return counter.real->get(kv, cf, key, out);
}

static struct kv_iter *counted_iter(struct kv *kv, enum kv_cf cf, struct pr_slice lower, struct pr_slice upper)
{
    counter.reads++;
    return counter.real->iter_new(kv, cf, lower, upper);
}

static void counted_next(struct kv_iter *it)
{
    counter.reads++;
    counter.real->iter_next(it);
}

static void count_reads(struct kv *kv)
{
    counter.real = kv->ops;
    counter.ops = *kv->ops;
    counter.ops.get = counted_get;
    counter.ops.iter_new = counted_iter;
    counter.ops.iter_next = counted_next;
    kv->ops = &counter.ops;
}

static void fill(struct world *w, struct shard *s, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        w->now++;
        (void)put_mail(w, 1, 1);
    }
    assert_int_equal(pr_fsm_spill(w->fsm), 0);
    s->view.counters = *pr_fsm_counters(w->fsm);
}

static size_t scrape(struct node *n, int64_t messages)
{
    struct pr_buf text = {0};
    counter.reads = 0;
    sched_node_collect_queue(n);
    pr_metrics_render(n->metrics, PR_METRICS_OPEN, &text);
    assert_int_equal(pr_metric_get(n->metrics, SM_QUEUE_MESSAGES, SM_STATE_SCHEDULED, 0, 0), messages);
    assert_true(pr_metric_get(n->metrics, SM_QUEUE_OLDEST_AGE, SM_OLDEST_ANY, 0, 0) > 0);
    assert_in_range(text.len, 10000, TEXT_MAX);
    assert_in_range(pr_metrics_series(n->metrics), 100, SERIES_MAX);
    pr_buf_fini(&text);
    return counter.reads;
}

static void test_reads(void **state)
{
    struct world *w = world_new(false);
    struct shard *s = pr_new(struct shard);
    struct node *n = pr_new(struct node);
    struct pr_conf_errors *errors = NULL;
    (void)state;
    assert_int_equal(pr_config_parse(PR_SLICE_LIT("hostname: m.example\n"), "t.yaml", &n->config, &errors), 0);
    pr_conf_errors_free(errors);
    count_reads(w->kv);
    s->stage = pr_fsm_stage(w->fsm);
    (void)pthread_mutex_init(&s->lock, NULL);
    s->view.leader = true;
    s->boot_to_queue_ms = pr_clock_now().wall.ms - pr_clock_boot().ms;
    n->metrics = sched_sm_metrics_new();
    n->node_id = pr_strdup("queue-1");
    sched_replicas_add(&n->replicas, 0, s); /* without a thread: asking it would never end */
    n->replicas.homes = n->replicas.end = 1;
    w->now = 1700000000000;
    fill(w, s, 100);
    size_t few = scrape(n, 100);
    assert_in_range(few, 1, READS_MAX);
    fill(w, s, 20000);
    assert_int_equal(scrape(n, 20100), few);
    pr_config_unref(n->config);
    pr_metrics_free(n->metrics);
    pr_free(n->node_id);
    pr_free(n);
    pr_free(s);
    w->kv->ops = counter.real;
    world_free(w);
}

/* As many providers and pools as a configuration may have, and more: what has no place counts as "other". */
static void test_names(void **state)
{
    struct pr_buf yaml = {0};
    struct pr_config *c;
    struct pr_conf_errors *errors = NULL;
    (void)state;
    pr_buf_str(&yaml, "hostname: m.example\nprovider_file: none\nproviders:\n");
    for (int i = 0; i < PR_PROVIDER_LABELS; i++)
        pr_buf_printf(&yaml, "  - {name: p%d, domains: [p%d.example]}\n", i, i);
    pr_buf_str(&yaml, "sources:\n  - {name: s0, ipv4: 127.0.0.1}\n  - {name: s1, ipv4: 127.0.0.2}\npools:\n");
    for (int i = 0; i < 2 * PR_POOL_LABELS; i++)
        pr_buf_printf(&yaml, "  - {name: o%d, sources: [s%d]}\n", i, i > 0);
    if (pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &errors) != 0)
        fail_msg("this is a good configuration");
    pr_conf_errors_free(errors);
    struct pr_metrics *m = sched_sm_metrics_new();
    pr_daemon_label_metrics(c, m, SM_SERIES_DROPPED, SM_FOLDED_PROVIDER);
    assert_int_equal(pr_metric_get(m, SM_SERIES_DROPPED, SM_FOLDED_POOL, 0, 0), PR_POOL_LABELS + 1);
    assert_in_range(pr_metrics_series(m), 100, PR_METRICS_SERIES_MAX);
    assert_int_equal(pr_provider_label(c, m, PR_SLICE_LIT("p3.example")), pr_metric_label(m, "provider", PR_SLICE_LIT("p3")));
    assert_int_equal(pr_provider_label(c, m, PR_SLICE_LIT("else.example")), 0);
    assert_int_equal(pr_pool_label(c, m, PR_SLICE_LIT("s1")), pr_metric_label(m, "source_pool", PR_SLICE_LIT("o1")));
    assert_int_equal(pr_pool_label(c, m, PR_SLICE_LIT("")), pr_metric_label(m, "source_pool", PR_SLICE_LIT("default")));
    pr_metrics_free(m);
    pr_config_unref(c);
    pr_buf_fini(&yaml);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reads),
        cmocka_unit_test(test_names),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
