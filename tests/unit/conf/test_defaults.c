/* Every row of the defaults that written_for chooses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/conf/schema/defaults.h"
#include "load_fixture.h"

/* A row about the entries of a list needs one here. */
static struct pr_config *load_for(enum pr_release release)
{
    struct pr_buf text = {0};
    pr_buf_printf(&text, "limits: [{destination: '*'}]\nwritten_for: %.*s\n",
                  PR_SLICE_ARG(pr_conf_release_name(release)));
    struct pr_config *c = load(pr_buf_cstr(&text));
    pr_buf_fini(&text);
    return c;
}

static void test_each_row_changes_its_setting_in_its_release(void **state)
{
    (void)state;
    for (const struct pr_conf_default *d = pr_conf_defaults; d < pr_conf_defaults + pr_conf_n_defaults; d++) {
        const struct conf_item *item = pr_conf_schema_find(&pr_conf_schema, d->path);
        assert_true(item != NULL && (item->flags & CONF_F_RARE) == 0); /* `config show` would leave its old value out */
        assert_true(d == pr_conf_defaults || d[-1].since <= d->since);
        struct pr_config *before = load_for(d->since - 1), *after = load_for(d->since);
        struct pr_conf_diff *diff = pr_config_diff(before, after);
        bool named = false;
        for (const struct pr_conf_change *x = diff->items; x < diff->items + diff->n; x++)
            named |= x->new_value != NULL && pr_conf_consequence(x->path, x->new_value) == d->consequence;
        if (!named)
            fail_msg("%s does not become %s", d->path, d->value);
        pr_conf_diff_free(diff);
        pr_config_unref(before);
        pr_config_unref(after);
    }
}

static void test_the_file_overrules_the_release(void **state)
{
    struct pr_config *c = load("fair_shares: {mail: false}\nprovider_file: none\nwritten_for: 0.5.0\n");
    (void)state;
    assert_int_equal(c->n_providers, 0);
    assert_false(c->fair_shares.mail);
    assert_true(c->fair_shares.admin_api);
    pr_config_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_row_changes_its_setting_in_its_release),
        cmocka_unit_test(test_the_file_overrules_the_release),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
