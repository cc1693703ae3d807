/* After a reload, settings that need a restart have the values that are in use, and all others those of the file. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/conf/parse/lost.h"
#include "common/conf/running.h"
#include "common/conf/schema/schema.h"
#include "tests/unit/conf/load_fixture.h"

#define NODE(name, port) "{name: " name ", address: \"tcp://127.0.0.1:" port "\"}"
#define LONE "hostname: a.example\n"
#define CLUSTER LONE "cluster: {node: q1, nodes: [" NODE("q1", "7100") "]}\n"
#define LIVE "events: {enabled: true}\n"

static int reload(const struct pr_conf_running *running, const char *yaml, struct pr_config **ret)
{
    char path[] = "/tmp/pr-running-XXXXXX";
    struct pr_config *written = NULL;
    int fd = mkstemp(path);
    assert_int_equal(write(fd, yaml, strlen(yaml)), strlen(yaml));
    assert_int_equal(close(fd), 0);
    assert_int_equal(pr_config_load(path, &written, NULL), 0);
    int rc = pr_config_until_restart(written, PR_CONF_BY_ALL, running, ret);
    pr_config_unref(written);
    assert_int_equal(unlink(path), 0);
    return rc;
}

/* Returns how many changes wait. The result must not need the configuration that it replaces. */
static size_t only_live_changes(const char *before, const char *after)
{
    struct pr_config *old = load(before), *now = NULL;
    assert_int_equal(reload(&(struct pr_conf_running){.config = old}, after, &now), 0);
    pr_config_unref(old);
    old = load(before);
    struct pr_conf_diff *used = pr_config_diff(old, now), *wanted = pr_config_diff(old, pr_config_written(now));
    size_t waiting = wanted->n_restart;
    assert_true(now->events.enabled);
    for (size_t i = 0; i < used->n; i++)
        assert_string_equal(used->items[i].path, "events.enabled");
    assert_string_equal(now->cluster.nodes[0].address, old->cluster.nodes[0].address);
    pr_conf_diff_free(used);
    pr_conf_diff_free(wanted);
    pr_config_unref(old);
    pr_config_unref(now);
    return waiting;
}

static void test_values_of_each_type_stay(void **state)
{
    (void)state;
    assert_true(only_live_changes(LONE "delivery: {dns: {servers: [127.0.0.1, 127.0.0.2]}}\n",
                                  LIVE "hostname: b.example\ndata_dir: /srv/mail\nmemory: 1GiB\nlog: {format: json}\n"
                                       "admin: {ingress: \"127.0.0.1:9\"}\nsendmail: {enabled: false}\n"
                                       "queue: {shards: 9}\ndelivery: {threads: 3}\n") >= 9);
    for (size_t i = 0; i < pr_conf_schema.n; i++) /* entries of lists could not keep theirs */
        assert_true(pr_conf_schema.items[i].reload == PR_CONF_LIVE || !strchr(pr_conf_schema.items[i].path, '['));
}

static void test_joining_and_leaving_a_cluster_wait(void **state)
{
    (void)state;
    assert_true(only_live_changes(LONE, LIVE CLUSTER) > 0);
    assert_true(only_live_changes(CLUSTER, LIVE LONE) > 0);
    assert_true(only_live_changes(CLUSTER, LIVE LONE "cluster: {node: q1, nodes: [" NODE("q1", "7200") "]}\n") > 0);
}

static void test_other_nodes_change_at_once(void **state)
{
    (void)state;
    struct pr_config *old = load(CLUSTER), *now = NULL;
    const char *grown =
        "hostname: b.example\ncluster: {node: q1, nodes: [" NODE("q0", "7000") "," NODE("q1", "7100") "]}";
    assert_int_equal(reload(&(struct pr_conf_running){.config = old}, grown, &now), 0);
    assert_int_equal(now->cluster.n_nodes, 2);
    assert_int_equal(now->cluster.self, 1);
    assert_string_equal(now->hostname, "a.example");
    pr_config_unref(old);
    pr_config_unref(now);
}

static bool is_threads(void *data, const char *path)
{
    (void)data;
    return strcmp(path, "ingress.threads") == 0;
}

static void test_unused_setting_changes(void **state)
{
    (void)state;
    struct pr_config *old = load(LONE), *now = NULL;
    const struct pr_conf_running running = {.config = old, .unused = is_threads};
    assert_int_equal(reload(&running, LONE "ingress: {threads: 3}\ndelivery: {threads: 3}\n", &now), 0);
    assert_int_equal(now->ingress.threads, 3);
    assert_int_equal(now->delivery.threads, 0);
    pr_config_unref(old);
    pr_config_unref(now);
}

/* The seeds stay until the restart, and must not lose their secrets. */
static void test_change_that_depends_on_a_restart(void **state)
{
    (void)state;
    struct pr_config *now = NULL;
    struct pr_config *old =
        load(LONE "cluster: {keys: /k, seeds: [\"tcp://127.0.0.1:7100\"],\n"
                  "  join_secrets: [{name: a, role: ingress, secret: 0123456789abcdef0123456789abcdef}]}\n");
    assert_int_equal(reload(&(struct pr_conf_running){.config = old}, LONE, &now), PR_EPARSE);
    pr_config_unref(old);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_values_of_each_type_stay),
        cmocka_unit_test(test_joining_and_leaving_a_cluster_wait),
        cmocka_unit_test(test_other_nodes_change_at_once),
        cmocka_unit_test(test_unused_setting_changes),
        cmocka_unit_test(test_change_that_depends_on_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
