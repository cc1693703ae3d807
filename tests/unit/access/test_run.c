/* Runs that need no name server; those with one are tests/e2e/receiving/test_restrictions.py. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/filter/access/access.h"
#include "common/base/alloc.h"
#include "common/conf/load.h"

static void never(void *data)
{
    (void)data;
    fail_msg("there is nothing to wait for");
}

/* Checks the verdict of the list of `stage` for a client; sets facts.stage and facts.listener. */
static void judge(const char *yaml, struct pr_access_facts facts, enum pr_access_then wanted)
{
    static const struct pr_access_ops ops = {.done = never};
    static const struct pr_conf_listener listener = {.name = (char *)(uintptr_t) "sendmail", .kind = PR_LISTENER_PRIVATE};
    uv_loop_t loop;
    struct pr_config *config;
    char *error = NULL;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(pr_config_parse(pr_slice_str(yaml), NULL, &config, NULL), 0);
    struct pr_tables *tables = pr_tables_new(&loop, config);
    struct pr_access *a = pr_access_new(&loop, config, tables, &error);
    assert_null(error);
    facts.listener = &listener;
    struct pr_access_run *r = pr_access_run_new(a, &facts, &ops, NULL);
    assert_true(pr_access_run_start(r));
    assert_int_equal(pr_access_result(r)->then, wanted);
    pr_access_run_free(r);
    pr_access_close(a, NULL, NULL);
    pr_tables_close(tables, NULL, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&loop), 0);
    pr_config_unref(config);
}

/* The sendmail command connects by a unix socket. There is no address, so the missing name must not be held against it. */
static void test_no_address(void **state)
{
    (void)state;
    struct pr_access_facts local = {.stage = PR_ACCESS_CONNECT, .trusted = true};
    judge("ingress: {restrictions: {connect: [{if: no_reverse_client}, {if: unknown_client}]}}", local, PR_THEN_AUTO);
    judge("ingress: {restrictions: {connect: [{if: no_reverse_client}, {if: trusted_network}]}}", local, PR_THEN_PERMIT);
}

static void test_names_in_ehlo(void **state)
{
    static const struct {
        const char *helo;
        bool full;
    } rows[] = {{"mx.example.org", true}, {"mx.example.org.", true}, {"[192.0.2.1]", true}, {"[IPv6:::1]", true}, {"my_pc.lan", true},
                {"localhost", false}, {"192.0.2.1", false}, {"[::1]", false}, {"a(b.example.org", false}, {"-a.example.org", false},
                {"a..b", false}};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_access_facts f = {.stage = PR_ACCESS_HELO, .helo = pr_slice_str(rows[i].helo)};
        judge("ingress: {restrictions: {helo: [{if: non_fqdn_helo}]}}", f, rows[i].full ? PR_THEN_AUTO : PR_THEN_REJECT);
    }
}

/* The rules of a class come in the place of the rule, or of the value in a table, that names it. */
static void test_classes(void **state)
{
    static const struct {
        const char *helo, *list;
        bool trusted;
        enum pr_access_then then;
    } rows[] = {
        {"pc", "{if: class, class: strict}", false, PR_THEN_REJECT},
        {"pc", "{if: class, class: strict}", true, PR_THEN_PERMIT},
        {"mx.example", "{if: class, class: strict}", false, PR_THEN_AUTO},
        {"mx.example", "{if: class, class: strict}, {if: any, then: defer}", false, PR_THEN_DEFER},
        {"mx.example", "{if: class, class: both}, {if: any, then: permit}", false, PR_THEN_DEFER},
        {"mx.example", "{if: class, class: empty-handed}, {if: any, then: permit}", false, PR_THEN_PERMIT},
        {"late.example", "{if: helo_table, table: t}", false, PR_THEN_DEFER},
        {"pc", "{if: helo_table, table: t}", false, PR_THEN_REJECT},
        {"pc", "{if: helo_table, table: t, then: permit}", false, PR_THEN_PERMIT},
        {"pc", "{if: class, class: round}, {if: any, then: permit}", false, PR_THEN_DEFER},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_access_facts f = {.stage = PR_ACCESS_HELO, .helo = pr_slice_str(rows[i].helo), .trusted = rows[i].trusted};
        struct pr_buf yaml = {0};
        pr_buf_printf(&yaml, "tables: [{name: t, entries: [\"pc  strict\", \"late.example both\"]}]\n"
                             "ingress:\n  restrictions:\n    classes:\n"
                             "      - {name: strict, if: trusted_network}\n"
                             "      - {name: both, if: class, class: strict}\n"
                             "      - {name: strict, if: non_fqdn_helo}\n"
                             "      - {name: both, if: any, then: defer}\n"
                             "      - {name: empty-handed, if: authenticated}\n"
                             "      - {name: round, if: class, class: round}\n"
                             "    helo: [%s]\n", rows[i].list);
        judge(pr_buf_cstr(&yaml), f, rows[i].then);
        pr_buf_fini(&yaml);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_no_address), cmocka_unit_test(test_names_in_ehlo), cmocka_unit_test(test_classes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
