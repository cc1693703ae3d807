#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "deploy/cli/commands/backup/suppliers.h"

static void add_node(struct cluster_view *v, const char *name, const char *cluster, int applied)
{
    json_t *answer = json_pack("{s:s, s:s, s:[{s:i, s:b, s:i}]}", "node", name, "cluster", cluster, "shards", "shard",
                               0, "local", true, "applied", applied);
    assert_int_equal(json_array_append_new(v->answers, answer), 0);
}

static const char *supplier(const struct cluster_view *v, const char *wanted)
{
    return cli_supplier_of(v, &(struct supplier_wish){.wanted = wanted, .rescue = true});
}

static void a_rescue_takes_the_newest_replica_of_the_cluster(void **state)
{
    struct cluster_view v = {.answers = json_array(), .newest = json_pack("{s:s}", "cluster", "a")};
    (void)state;
    add_node(&v, "empty", "a", 0);
    add_node(&v, "stranger", "b", 99);
    assert_null(supplier(&v, "empty"));
    add_node(&v, "behind", "a", 7);
    add_node(&v, "newest", "a", 9);
    add_node(&v, "equal", "a", 9);
    assert_string_equal(supplier(&v, NULL), "newest");
    assert_string_equal(supplier(&v, "behind"), "newest");
    assert_string_equal(supplier(&v, "equal"), "equal");
    assert_null(cli_supplier_of(&v, &(struct supplier_wish){0}));
    cli_cluster_view_fini(&v);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_rescue_takes_the_newest_replica_of_the_cluster)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
