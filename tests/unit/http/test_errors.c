#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/http/errors.h"

struct lines {
    struct pr_log log;
    struct pr_buf text;
};

static void keep(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    pr_buf_printf(&((struct lines *)log)->text, "%s %s%.*s\n", pr_log_level_names[level], event, PR_SLICE_ARG(fields));
}

static void PR_PRINTF(2, 3) library_says(struct http_errors *e, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    pr_http_errors_of_library(e, fmt, ap);
    va_end(ap);
}

static void each_kind_once_and_no_url(void **state)
{
    (void)state;
    struct lines l = {.log = {.level = PR_LOG_INFO, .emit = keep}};
    struct http_errors *e = pr_http_errors_new(&l.log, "web");
    for (int i = 0; i < 100; i++) {
        library_says(e, "No reply to request `%s'. Error: %s\n", "/secret", "reset");
        library_says(e, "No thread: %s\n", "no memory");
        pr_http_errors_full(e, 4);
    }
    assert_string_equal(pr_buf_cstr(&l.text), "info http_error listener=web error=\"No reply to request\" count=1\n"
                                              "warn http_error listener=web error=\"No thread: no memory\" count=1\n"
                                              "warn http_connections_full listener=web limit=4\n");
    pr_http_errors_free(e);
    pr_buf_fini(&l.text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(each_kind_once_and_no_url)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
