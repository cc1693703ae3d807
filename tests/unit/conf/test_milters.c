/* Milters: their addresses in the forms that people bring, and whose mail each one is asked about. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"

/* error: a part of what is said; NULL: it is good. */
static const struct row {
    const char *address, *host, *path;
    unsigned port;
    const char *error;
} rows[] = {
    {"inet:127.0.0.1:11332", "127.0.0.1", NULL, 11332, NULL},
    {"inet:localhost:8891", "localhost", NULL, 8891, NULL},
    {"INET:localhost:8891", "localhost", NULL, 8891, NULL},
    {"localhost:8891", "localhost", NULL, 8891, NULL},
    {"inet:8891@localhost", "localhost", NULL, 8891, NULL},
    {"inet:[::1]:8891", "::1", NULL, 8891, NULL},
    {"inet6:8891@::1", "::1", NULL, 8891, NULL},
    {"unix:/nonexistent/a.sock", NULL, "/nonexistent/a.sock", 0, NULL},
    {"local:/nonexistent/a.sock", NULL, "/nonexistent/a.sock", 0, NULL},
    {"/nonexistent/a.sock", NULL, "/nonexistent/a.sock", 0, NULL},
    {"unix:opendkim/opendkim.sock", NULL, NULL, 0, "\"opendkim/opendkim.sock\" is not an absolute path"},
    {"unix:/etc/passwd", NULL, "/etc/passwd", 0, "/etc/passwd is not a socket"},
    {"inet:localhost", NULL, NULL, 0, "\"inet:localhost\" is not an address to connect to"},
    {"inet:localhost:0", NULL, NULL, 0, "is not an address to connect to"},
    {"inet:localhost:99999", NULL, NULL, 0, "is not an address to connect to"},
    {"8891", NULL, NULL, 0, "is not an address to connect to"},
};

static struct pr_config *load(const char *milter, struct pr_buf *said)
{
    struct pr_config *c = NULL;
    struct pr_conf_errors *e = NULL;
    struct pr_buf yaml = {0};
    pr_buf_printf(&yaml, "hostname: mx.example\ningress: {listeners: [{name: in, address: \"127.0.0.1:2525\"}], milters: [{name: m, %s}]}\n", milter);
    int rc = pr_config_parse(pr_buf_slice(&yaml), "t.yaml", &c, &e);
    pr_buf_clear(said);
    pr_conf_errors_render(e, said);
    pr_conf_errors_free(e);
    pr_buf_fini(&yaml);
    assert_true(rc == PR_OK || c == NULL);
    return c;
}

static void addresses(void **state)
{
    (void)state;
    struct pr_buf said = {0}, milter = {0};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const struct row *r = &rows[i];
        pr_buf_clear(&milter);
        pr_buf_printf(&milter, "address: \"%s\"", r->address);
        struct pr_config *c = load(pr_buf_cstr(&milter), &said);
        if (r->error != NULL) {
            if (pr_slice_find_slice(pr_buf_slice(&said), pr_slice_str(r->error)) == SIZE_MAX)
                fail_msg("%s: %s", r->address, pr_buf_cstr(&said));
            assert_null(c);
            continue;
        }
        assert_non_null(c);
        const struct pr_hostport *at = &c->ingress.milters[0].at;
        assert_string_equal(at->host == NULL ? "" : at->host, r->host == NULL ? "" : r->host);
        assert_string_equal(at->unix_path == NULL ? "" : at->unix_path, r->path == NULL ? "" : r->path);
        assert_int_equal(at->port, r->port);
        pr_config_unref(c);
    }
    pr_buf_fini(&said);
    pr_buf_fini(&milter);
}

static void listeners(void **state)
{
    (void)state;
    struct pr_buf said = {0};
    struct pr_config *c = load("address: \"localhost:1\"", &said);
    assert_true(pr_conf_milter_applies(&c->ingress.milters[0], "in") && pr_conf_milter_applies(&c->ingress.milters[0], "http"));
    pr_config_unref(c);
    c = load("address: \"localhost:1\", listeners: [sendmail]", &said);
    assert_true(pr_conf_milter_applies(&c->ingress.milters[0], "sendmail"));
    assert_false(pr_conf_milter_applies(&c->ingress.milters[0], "in") || pr_conf_milter_applies(&c->ingress.milters[0], "http"));
    pr_config_unref(c);
    assert_null(load("address: \"localhost:1\", listeners: [inn]", &said));
    assert_non_null(strstr(pr_buf_cstr(&said), "there is no listener \"inn\""));
    pr_buf_fini(&said);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(addresses), cmocka_unit_test(listeners)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
