/* Content filters among the routes: how they are named, and what becomes of their mail when the route is gone. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "common/conf/receiving/marks.h"

static struct pr_config *load(const char *yaml)
{
    char path[] = "/tmp/pr-filters-XXXXXX";
    struct pr_conf_errors *errors = NULL;
    struct pr_config *c = NULL;
    int fd = mkstemp(path);
    assert_int_equal(write(fd, yaml, strlen(yaml)), strlen(yaml));
    (void)close(fd);
    int rc = pr_config_load(path, &c, &errors);
    (void)unlink(path);
    pr_conf_errors_free(errors);
    assert_int_equal(rc, 0);
    return c;
}

static void test_names(void **state)
{
    static const struct {
        const char *text, *filter;
    } rows[] = {
        {"amavis", "filter:amavis"}, {"filter:amavis", "filter:amavis"}, {"smtp-amavis:[127.0.0.1]:10024", "filter:amavis"},
        {"smtp:[127.0.0.1]:10025", NULL}, {"smtp:", NULL}, {"spamassassin:dummy", NULL}, {"other", "filter:other"}, {"", NULL},
    };
    (void)state;
    struct pr_config *c = load("hostname: mx.example.com\nroutes: [{domain: \"filter:amavis\", via: \"[127.0.0.1]:10024\"}, {domain: \"filter:other\", "
                               "via: \"lmtp:unix:/run/other\"}, {domain: \"*\", via: \"[relay.example]\"}]\n");
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const char *found = pr_config_filter(c, pr_slice_str(rows[i].text));
        if (rows[i].filter == NULL)
            assert_null(found);
        else
            assert_string_equal(found, rows[i].filter);
    }
    assert_string_equal(pr_config_route(c, PR_SLICE_LIT("filter:amavis"))->text, "[127.0.0.1]:10024");
    /* Neither delivered without the filter nor returned. */
    const struct pr_conf_route *lost = pr_config_route(c, PR_SLICE_LIT("filter:gone"));
    assert_true(lost->kind == PR_ROUTE_HOST && strstr(lost->text, ".invalid") != NULL);
    pr_config_unref(c);
}

static void test_marks(void **state)
{
    (void)state;
    struct pr_config *c = load("hostname: mx.example.com\n");
    struct mail_envelope e = {.tenant = PR_SLICE_LIT("shop"), .class_ = MAIL_CLASS_BULK, .campaign = PR_SLICE_LIT("may"), .pool = PR_SLICE_LIT("default"), .submitted = true};
    struct pr_buf out = {0};
    pr_conf_marks_header(c, &e, false, &out);
    assert_string_equal(pr_buf_cstr(&out), "X-Tenant: shop\r\nX-Class: bulk\r\nX-Campaign: may\r\n");
    pr_buf_clear(&out);
    e.submitted = false; /* mail of others has none */
    pr_conf_marks_header(c, &e, false, &out);
    assert_int_equal(out.len, 0);
    pr_buf_fini(&out);
    pr_config_unref(c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_names), cmocka_unit_test(test_marks)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
