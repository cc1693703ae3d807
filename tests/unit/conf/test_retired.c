/* Settings that have no effect any more. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/conf/schema/retired.h"
#include "load_fixture.h"

static void add_setting(const char *path, const char *value, struct pr_buf *out)
{
    int indent = 0;
    for (struct pr_slice rest = pr_slice_str(path); rest.len > 0; indent += 2) {
        struct pr_slice key = pr_slice_cut(rest, '.', &rest);
        pr_buf_printf(out, "\n%*s%.*s:", indent, "", PR_SLICE_ARG(key));
    }
    pr_buf_printf(out, " %s\n", value);
}

static void expect_no_effect(const struct pr_config *plain, const char *path, const char *value)
{
    struct pr_buf text = {0};
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    pr_buf_str(&text, "hostname: mx.example.com");
    add_setting(path, value, &text);
    assert_int_equal(pr_config_parse(pr_buf_slice(&text), "t.yaml", &c, &e), PR_OK);
    assert_int_equal(e->n, 1);
    assert_int_equal(e->items[0].severity, PR_CONF_WARNING);
    pr_buf_clear(&text);
    pr_buf_printf(&text, "%s is retired, and has no effect", path);
    assert_string_equal(e->items[0].message, pr_buf_cstr(&text));
    struct pr_conf_diff *diff = pr_config_diff(plain, c);
    assert_int_equal(diff->n, 0);
    pr_conf_diff_free(diff);
    pr_conf_errors_free(e);
    pr_config_unref(c);
    pr_buf_fini(&text);
}

static void test_each_gets_one_warning_and_changes_nothing(void **state)
{
    struct pr_config *plain = load("hostname: mx.example.com");
    (void)state;
    for (size_t i = 0; i < pr_conf_n_retired; i++) {
        expect_no_effect(plain, pr_conf_retired[i], "false");
        expect_no_effect(plain, pr_conf_retired[i], "true");
    }
    expect_no_effect(plain, "written_for", "0.1.0");
    expect_no_effect(plain, "customers.purge_deleted", "never");
    pr_config_unref(plain);
}

static void test_the_settings_beside_it_apply(void **state)
{
    struct pr_config *c = load("suppression: {null_sender: false, enabled: false}\nfair_shares:\n");
    (void)state;
    assert_false(c->suppression.enabled);
    pr_config_unref(c);
}

static void test_mistakes_stay_errors(void **state)
{
    static const char *const files[] = {"fair_shares: {male: true}", "fair_share: {mail: true}", "written: 0.6.0",
                                        "queue: {written_for: 0.6.0}", "rollback_to: 0.5.0"};
    (void)state;
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        struct pr_config *c = NULL;
        struct pr_conf_errors *e = NULL;
        assert_int_not_equal(pr_config_parse(pr_slice_str(files[i]), "t.yaml", &c, &e), PR_OK);
        assert_int_equal(e->n_errors, 1);
        pr_conf_errors_free(e);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_gets_one_warning_and_changes_nothing),
        cmocka_unit_test(test_the_settings_beside_it_apply),
        cmocka_unit_test(test_mistakes_stay_errors),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
