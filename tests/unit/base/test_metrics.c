/* Metrics: every combination exists as 0 from the start; the text is what Prometheus reads. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>

#include "common/base/bits.h"
#include "common/base/alloc.h"
#include "common/base/metrics.h"

static const char *const listeners[] = {"main", "sub\"mission", NULL};
static const char *const results[] = {"accepted", "limit", NULL};
static const double seconds[] = {0.0005, 0.1, 2.5};
static const double bytes[] = {1024, 1048576, 67108864};

enum { CONNECTIONS, OPEN, DURATION, SIZE, UPTIME, METRIC_NR };
static const struct pr_metric_def defs[METRIC_NR] = {
    [CONNECTIONS] = {.name = "t_connections_total", .help = "Connections.", .type = PR_METRIC_COUNTER,
                     .labels = {{.name = "listener", .values = listeners}, {.name = "result", .values = results}}},
    [OPEN] = {.name = "t_open", .help = "Open now.", .type = PR_METRIC_GAUGE},
    [DURATION] = {.name = "t_duration_seconds", .help = "Time.", .type = PR_METRIC_HISTOGRAM,
                  .labels = {{.name = "result", .values = results}},
                  .buckets = seconds, .n_buckets = PR_ARRAY_LEN(seconds), .scale = 1e-6, .exemplar = "message_id"},
    [SIZE] = {.name = "t_size_bytes", .help = "Size.", .type = PR_METRIC_HISTOGRAM, .buckets = bytes,
              .n_buckets = PR_ARRAY_LEN(bytes)},
    [UPTIME] = {.name = "t_start_time_seconds", .help = "Start.", .type = PR_METRIC_GAUGE, .scale = 1e-3},
};

static void starts_complete(void **state)
{
    (void)state;
    struct pr_metrics *m = pr_metrics_new(defs, METRIC_NR);
    struct pr_buf b = {0};
    pr_metrics_render(m, PR_METRICS_TEXT, &b);
    assert_string_equal(pr_buf_cstr(&b), "# HELP t_connections_total Connections.\n"
                                         "# TYPE t_connections_total counter\n"
                                         "t_connections_total{listener=\"main\",result=\"accepted\"} 0\n"
                                         "t_connections_total{listener=\"main\",result=\"limit\"} 0\n"
                                         "t_connections_total{listener=\"sub\\\"mission\",result=\"accepted\"} 0\n"
                                         "t_connections_total{listener=\"sub\\\"mission\",result=\"limit\"} 0\n"
                                         "# HELP t_open Open now.\n"
                                         "# TYPE t_open gauge\n"
                                         "t_open 0\n"
                                         "# HELP t_duration_seconds Time.\n"
                                         "# TYPE t_duration_seconds histogram\n"
                                         "t_duration_seconds_bucket{result=\"accepted\",le=\"0.0005\"} 0\n"
                                         "t_duration_seconds_bucket{result=\"accepted\",le=\"0.1\"} 0\n"
                                         "t_duration_seconds_bucket{result=\"accepted\",le=\"2.5\"} 0\n"
                                         "t_duration_seconds_bucket{result=\"accepted\",le=\"+Inf\"} 0\n"
                                         "t_duration_seconds_sum{result=\"accepted\"} 0\n"
                                         "t_duration_seconds_count{result=\"accepted\"} 0\n"
                                         "t_duration_seconds_bucket{result=\"limit\",le=\"0.0005\"} 0\n"
                                         "t_duration_seconds_bucket{result=\"limit\",le=\"0.1\"} 0\n"
                                         "t_duration_seconds_bucket{result=\"limit\",le=\"2.5\"} 0\n"
                                         "t_duration_seconds_bucket{result=\"limit\",le=\"+Inf\"} 0\n"
                                         "t_duration_seconds_sum{result=\"limit\"} 0\n"
                                         "t_duration_seconds_count{result=\"limit\"} 0\n"
                                         "# HELP t_size_bytes Size.\n"
                                         "# TYPE t_size_bytes histogram\n"
                                         "t_size_bytes_bucket{le=\"1024\"} 0\n"
                                         "t_size_bytes_bucket{le=\"1048576\"} 0\n"
                                         "t_size_bytes_bucket{le=\"67108864\"} 0\n"
                                         "t_size_bytes_bucket{le=\"+Inf\"} 0\n"
                                         "t_size_bytes_sum 0\n"
                                         "t_size_bytes_count 0\n"
                                         "# HELP t_start_time_seconds Start.\n"
                                         "# TYPE t_start_time_seconds gauge\n"
                                         "t_start_time_seconds 0\n");
    pr_buf_fini(&b);
    pr_metrics_free(m);
    pr_metrics_free(NULL);
}

static void has(struct pr_metrics *m, const char *line)
{
    struct pr_buf b = {0};
    pr_metrics_render(m, PR_METRICS_TEXT, &b);
    if (pr_slice_find_slice(pr_buf_slice(&b), pr_slice_str(line)) == SIZE_MAX)
        fail_msg("no '%s' in\n%s", line, pr_buf_cstr(&b));
    pr_buf_fini(&b);
}

static void values(void **state)
{
    (void)state;
    struct pr_metrics *m = pr_metrics_new(defs, METRIC_NR);
    pr_metric_inc2(m, CONNECTIONS, 1, 0);
    pr_metric_add(m, CONNECTIONS, 1, 0, 0, 41);
    assert_int_equal(pr_metric_get(m, CONNECTIONS, 1, 0, 0), 42);
    assert_int_equal(pr_metric_get(m, CONNECTIONS, 0, 1, 0), 0);
    has(m, "t_connections_total{listener=\"sub\\\"mission\",result=\"accepted\"} 42\n");
    pr_metric_set(m, OPEN, 0, 0, 0, -3);
    has(m, "\nt_open -3\n");
    pr_metric_set(m, UPTIME, 0, 0, 0, 1795000000123);
    has(m, "\nt_start_time_seconds 1795000000.123\n");

    /* 500 us and 100 ms lie on a bound, which belongs to its bucket. */
    static const uint64_t us[] = {0, 500, 501, 100000, 2500000, 2500001, 90000000};
    for (size_t i = 0; i < PR_ARRAY_LEN(us); i++)
        pr_metric_observe(m, DURATION, 1, 0, 0, us[i]);
    has(m, "t_duration_seconds_bucket{result=\"limit\",le=\"0.0005\"} 2\n"
           "t_duration_seconds_bucket{result=\"limit\",le=\"0.1\"} 4\n"
           "t_duration_seconds_bucket{result=\"limit\",le=\"2.5\"} 5\n"
           "t_duration_seconds_bucket{result=\"limit\",le=\"+Inf\"} 7\n"
           "t_duration_seconds_sum{result=\"limit\"} 95.101002\n"
           "t_duration_seconds_count{result=\"limit\"} 7\n");
    has(m, "t_duration_seconds_count{result=\"accepted\"} 0\n");
    pr_metrics_free(m);
}

static void quantile(void **state)
{
    static const struct pr_metric_def one = {.name = "t_seconds", .help = "Time.", .type = PR_METRIC_HISTOGRAM, .buckets = seconds,
                                             .n_buckets = PR_ARRAY_LEN(seconds), .scale = 1e-6};
    int64_t seen[PR_ARRAY_LEN(seconds) + 1] = {0};
    (void)state;
    struct pr_metrics *m = pr_metrics_new(&one, 1);
    assert_int_equal(pr_metric_quantile(m, 0, 0.99, seen), 0);
    for (int i = 0; i < 100; i++)
        pr_metric_observe(m, 0, 0, 0, 0, i < 50 ? 100 : 50000);
    assert_int_equal(pr_metric_quantile(m, 0, 0.25, seen), 250); /* the middle of the first bucket */
    assert_int_equal(pr_metric_quantile(m, 0, 0.25, seen), 0);   /* nothing came since */
    pr_metric_observe(m, 0, 0, 0, 0, 90000000);
    assert_int_equal(pr_metric_quantile(m, 0, 0.99, seen), 2500000);
    pr_metrics_free(m);
}

/* The text of one format, to be freed. */
static char *render(const struct pr_metrics *m, enum pr_metrics_format format)
{
    struct pr_buf b = {0};
    pr_metrics_render(m, format, &b);
    return pr_buf_steal(&b, NULL);
}

#define HAS(text, part)                                                     \
    do {                                                                    \
        if (strstr(text, part) == NULL)                                     \
            fail_msg("no '%s' in\n%s", part, text);                         \
    } while (0)

static void open_metrics(void **state)
{
    (void)state;
    struct pr_metrics *m = pr_metrics_new(defs, METRIC_NR);
    pr_metric_observe_for(m, DURATION, 1, 0, 0, 40000, "000PGZTRDHKM0000", 1795000000123);
    pr_metric_observe_for(m, DURATION, 1, 0, 0, 50000, "000PGZTRDHKM0001", 1795000000999); /* within the second */
    pr_metric_observe_for(m, DURATION, 1, 0, 0, 300000, "000PGZTRDHKM0002", 1795000000999);
    char *text = render(m, PR_METRICS_OPEN);
    /* A family has its name without _total, its samples with it. */
    HAS(text, "# TYPE t_connections counter\n");
    HAS(text, "\nt_connections_total{listener=\"main\",result=\"limit\"} 0\n");
    HAS(text, "{result=\"limit\",le=\"0.1\"} 2 # {message_id=\"000PGZTRDHKM0000\"} 0.04 1795000000.123\n");
    HAS(text, "{result=\"limit\",le=\"2.5\"} 3 # {message_id=\"000PGZTRDHKM0002\"} 0.3 1795000000.999\n");
    HAS(text, "le=\"1024.0\"");
    HAS(text, "le=\"1.048576e+06\"");
    pr_free(text);
    pr_metric_observe_for(m, DURATION, 1, 0, 0, 60000, "000PGZTRDHKM0003", 1795000001123);
    text = render(m, PR_METRICS_OPEN);
    HAS(text, "message_id=\"000PGZTRDHKM0003\"} 0.06 1795000001.123\n");
    pr_free(text);
    text = render(m, PR_METRICS_TEXT);
    assert_null(strstr(text, "message_id"));
    pr_free(text);
    pr_metrics_free(m);
}

/* A gauge has the name of a counter's family: OpenMetrics knows only one of a name. */
static void clashing_names(void **state)
{
    static const struct pr_metric_def two[] = {
        {.name = "t_open_total", .help = "Opened.", .type = PR_METRIC_COUNTER},
        {.name = "t_open", .help = "Open now.", .type = PR_METRIC_GAUGE},
    };
    (void)state;
    struct pr_metrics *m = pr_metrics_new(two, PR_ARRAY_LEN(two));
    char *text = render(m, PR_METRICS_OPEN);
    assert_string_equal(text, "# HELP t_open_total Opened.\n# TYPE t_open_total unknown\nt_open_total 0\n"
                              "# HELP t_open Open now.\n# TYPE t_open gauge\nt_open 0\n");
    pr_free(text);
    pr_metrics_free(m);
}

static void names(void **state)
{
    static const struct pr_metric_def def = {.name = "t_up", .help = "Up.", .type = PR_METRIC_GAUGE, .names_max = 3,
                                             .labels = {{.name = "source"}, {.name = "node"}}};
    (void)state;
    struct pr_metrics *m = pr_metrics_new(&def, 1);
    char *text = render(m, PR_METRICS_TEXT);
    assert_string_equal(text, "# HELP t_up Up.\n# TYPE t_up gauge\n");
    pr_free(text);
    const struct pr_metric_named items[] = {
        {{PR_SLICE_LIT("a"), PR_SLICE_LIT("n\"1")}, 1}, {{PR_SLICE_LIT("b"), PR_SLICE_LIT("n1")}, 0},
        {{PR_SLICE_LIT("c"), PR_SLICE_LIT("n1")}, 7},    {{PR_SLICE_LIT("d"), PR_SLICE_LIT("n1")}, 5},
        {{PR_SLICE_LIT("e"), PR_SLICE_LIT("n1")}, 9},
    };
    assert_int_equal(pr_metric_name(m, 0, items, 3), 0);
    text = render(m, PR_METRICS_TEXT);
    HAS(text, "t_up{source=\"a\",node=\"n\\\"1\"} 1\nt_up{source=\"b\",node=\"n1\"} 0\nt_up{source=\"c\",node=\"n1\"} 7\n");
    pr_free(text);
    /* Items beyond the bound become one series with the least value, and are counted once. */
    assert_int_equal(pr_metric_name(m, 0, items, 5), 3);
    assert_int_equal(pr_metric_name(m, 0, items, 5), 0);
    text = render(m, PR_METRICS_TEXT);
    HAS(text, "t_up{source=\"b\",node=\"n1\"} 0\nt_up{source=\"other\",node=\"other\"} 5\n");
    assert_null(strstr(text, "\"c\""));
    pr_free(text);
    assert_int_equal(pr_metric_name(m, 0, NULL, 0), 0);
    text = render(m, PR_METRICS_TEXT);
    assert_string_equal(text, "# HELP t_up Up.\n# TYPE t_up gauge\n");
    pr_free(text);
    pr_metrics_free(m);
}

static void shows_what_there_is(void **state)
{
    (void)state;
    struct pr_metrics *m = pr_metrics_new(defs, METRIC_NR);
    pr_metric_inc2(m, CONNECTIONS, 1, 0);
    pr_metrics_show(m, "listener", 1);
    char *text = render(m, PR_METRICS_TEXT);
    HAS(text, "t_connections_total{listener=\"main\",result=\"limit\"} 0\n");
    assert_null(strstr(text, "mission"));
    pr_free(text);
    size_t series = pr_metrics_series(m);
    pr_metrics_show_these(m, "listener", &(struct pr_bits){{2}});
    text = render(m, PR_METRICS_TEXT);
    HAS(text, "t_connections_total{listener=\"sub\\\"mission\",result=\"accepted\"} 1\n");
    assert_null(strstr(text, "listener=\"main\""));
    assert_int_equal(pr_metrics_series(m), series);
    pr_free(text);
    pr_metrics_show_these(m, "listener", &(struct pr_bits){{3}});
    pr_metrics_show(m, "listener", 64);
    text = render(m, PR_METRICS_TEXT);
    HAS(text, "t_connections_total{listener=\"sub\\\"mission\",result=\"accepted\"} 1\n");
    pr_free(text);
    pr_metrics_free(m);
}

/* Names that are added later become values of the label: all their series exist from then on, and stay. */
static void names_of_a_label(void **state)
{
    static const struct pr_metric_def two[] = {
        {.name = "t_sent_total", .help = "Sent.", .type = PR_METRIC_COUNTER,
         .labels = {{.name = "provider", .names_max = 2}, {.name = "result", .values = results}}},
        {.name = "t_wait_seconds", .help = "Wait.", .type = PR_METRIC_HISTOGRAM, .labels = {{.name = "provider", .names_max = 2}},
         .buckets = seconds, .n_buckets = PR_ARRAY_LEN(seconds), .scale = 1e-6},
    };
    static const struct pr_slice told[] = {{"other", 5}, {"go\"ogle", 7}, {"corp", 4}, {"late", 4}};
    (void)state;
    struct pr_metrics *m = pr_metrics_new(two, PR_ARRAY_LEN(two));
    char *text = render(m, PR_METRICS_TEXT);
    HAS(text, "# TYPE t_sent_total counter\nt_sent_total{provider=\"other\",result=\"accepted\"} 0\n"
              "t_sent_total{provider=\"other\",result=\"limit\"} 0\n# HELP");
    pr_free(text);
    assert_int_equal(pr_metric_label(m, "provider", told[1]), 0);
    assert_int_equal(pr_metrics_name(m, "provider", told, 3), 0);
    assert_int_equal(pr_metric_label(m, "provider", told[2]), 2);
    assert_int_equal(pr_metrics_series(m), 3 * 2 + 3 * 6);
    pr_metric_inc2(m, 0, pr_metric_label(m, "provider", told[1]), 1);
    text = render(m, PR_METRICS_TEXT);
    HAS(text, "t_sent_total{provider=\"go\\\"ogle\",result=\"limit\"} 1\nt_sent_total{provider=\"corp\",result=\"accepted\"} 0\n");
    HAS(text, "t_wait_seconds_count{provider=\"corp\"} 0\n");
    pr_free(text);
    /* With another configuration there is no room for one more name, which is counted once. */
    assert_int_equal(pr_metrics_name(m, "provider", told + 3, 1), 1);
    assert_int_equal(pr_metrics_name(m, "provider", told + 2, 2), 0);
    assert_int_equal(pr_metric_label(m, "provider", told[3]), 0);
    assert_int_equal(pr_metric_label(m, "provider", told[1]), 1);
    pr_metrics_free(m);
}

/* Each of the two labels keeps its bound, but together they would allow more series than a table may have. */
static void never_too_many(void **state)
{
    static const struct pr_metric_def two[] = {
        {.name = "t_sent_total", .help = "Sent.", .type = PR_METRIC_COUNTER,
         .labels = {{.name = "provider", .names_max = 64}, {.name = "pool", .names_max = 64}}},
        {.name = "t_up", .help = "Up.", .type = PR_METRIC_GAUGE, .names_max = 256, .labels = {{.name = "source"}}},
    };
    struct pr_slice told[256];
    struct pr_metric_named up[256] = {{.value = 0}};
    char text[256][8];
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(told); i++) {
        (void)snprintf(text[i], sizeof text[i], "n%zu", i);
        told[i] = up[i].names[0] = pr_slice_str(text[i]);
    }
    struct pr_metrics *m = pr_metrics_new(two, PR_ARRAY_LEN(two));
    assert_int_equal(pr_metrics_name(m, "pool", told, 64), 0);
    assert_int_equal(pr_metrics_name(m, "provider", told, 64), 64 - (PR_METRICS_SERIES_MAX / 65 - 1));
    assert_int_equal(pr_metric_name(m, 1, up, 256), 256 - (PR_METRICS_SERIES_MAX % 65) + 1);
    assert_int_equal(pr_metrics_series(m), PR_METRICS_SERIES_MAX);
    pr_metrics_free(m);
}

static void *hammer(void *metrics)
{
    for (int i = 0; i < 100000; i++) {
        pr_metric_inc2(metrics, CONNECTIONS, 0, 1);
        pr_metric_observe_for(metrics, DURATION, 0, 0, 0, 7, "an-id-that-is-longer-than-it-may-be", (uint64_t)i * 1000);
        pr_metric_observe(metrics, SIZE, 0, 0, 0, 2000);
    }
    return NULL;
}

static void threads_lose_nothing(void **state)
{
    (void)state;
    struct pr_metrics *m = pr_metrics_new(defs, METRIC_NR);
    pthread_t t[4];
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_create(&t[i], NULL, hammer, m), 0);
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_join(t[i], NULL), 0);
    assert_int_equal(pr_metric_get(m, CONNECTIONS, 0, 1, 0), 400000);
    has(m, "t_size_bytes_bucket{le=\"1024\"} 0\nt_size_bytes_bucket{le=\"1048576\"} 400000\n");
    has(m, "t_size_bytes_sum 800000000\nt_size_bytes_count 400000\n");
    has(m, "t_duration_seconds_count{result=\"accepted\"} 400000\n");
    pr_metrics_free(m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(starts_complete),
        cmocka_unit_test(values),
        cmocka_unit_test(quantile),
        cmocka_unit_test(open_metrics),
        cmocka_unit_test(clashing_names),
        cmocka_unit_test(names),
        cmocka_unit_test(names_of_a_label),
        cmocka_unit_test(never_too_many),
        cmocka_unit_test(shows_what_there_is),
        cmocka_unit_test(threads_lose_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
