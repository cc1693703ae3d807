/* Whatever a sender or another host writes, an event is one line with as many cells as the header, and none is a formula. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/events/event_csv.h"

/* Reads a cell as RFC 4180 has it, and what ends it. */
static char next_cell(struct pr_slice *in, struct pr_buf *cell)
{
    bool quoted = in->ptr[0] == '"';
    size_t i = quoted;
    pr_buf_clear(cell);
    for (;; i++) {
        assert_true(i + 1 < in->len);
        if (quoted ? in->ptr[i] == '"' && in->ptr[++i] != '"' : in->ptr[i] == ',' || in->ptr[i] == '\r')
            break;
        assert_false(pr_is_ctl(in->ptr[i]) || (!quoted && in->ptr[i] == '"'));
        pr_buf_char(cell, in->ptr[i]);
    }
    char end = in->ptr[i];
    assert_true(end == ',' || end == '\r');
    *in = pr_slice_from(*in, i + 1);
    return end;
}

/* Returns the cell of that column in `ret`. */
static void check_line(const struct event *e, const char *column, struct pr_buf *ret)
{
    struct pr_buf line = {0}, name = {0}, cell = {0};
    sched_event_csv(NULL, 3, e, &line);
    struct pr_slice header = pr_slice_str(sched_event_csv_header), rest = pr_buf_slice(&line);
    assert_true(pr_utf8_valid(rest));
    pr_buf_clear(ret);
    for (char end = ','; end == ',';) {
        end = next_cell(&header, &name);
        assert_int_equal(next_cell(&rest, &cell), end);
        struct pr_slice text = pr_slice_trim(pr_buf_slice(&cell));
        assert_true(text.len == 0 || strchr("=+-@", text.ptr[0]) == NULL);
        if (strcmp(pr_buf_cstr(&name), column) == 0)
            pr_buf_add(ret, pr_buf_slice(&cell));
    }
    assert_true(pr_slice_eq_str(rest, "\n"));
    pr_buf_fini(&line);
    pr_buf_fini(&name);
    pr_buf_fini(&cell);
}

static void check_text(enum mail_event kind, struct pr_slice s, struct pr_buf *ret_rcpt)
{
    const struct mail_envelope v = {.sender = s, .envid = s, .tenant = s, .campaign = s, .pool = s, .helo = s, .client_address = s, .protocol = s, .message_id = s,
                                    .data = {.metadata = s, .tags = s}};
    const struct event e = {.number = 1, .time_ms = 1, .kind = kind, .msg_id = s.len % 2, .envelope = &v, .recipient = s, .orcpt = s,
                            .code = s.len % 2 == 0 ? 550 : 0, .enhanced = s, .diagnostic = s, .remote = s, .reason = s,
                            .source = s, .local = s};
    check_line(&e, "rcpt", ret_rcpt);
}

static void test_texts(void **state)
{
    static const char *const cases[][2] = {
        {"a@b.example", "a@b.example"},   {"\"a,b\"@c", "\"a,b\"@c"}, {"=1+1", "'=1+1"},       {"\t@x", " '@x"}, {"a\r\nd,b", "a  d,b"},
        {"a; -1", "a; '-1"},              {"j\xc3\xb6rg", "j\xc3\xb6rg"}, {"a\xe2\x80\xa8z", "a z"}, {"\xff", "\xef\xbf\xbd"}, {"", ""},
    };
    struct pr_buf cell = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++)
        for (unsigned kind = 0; kind < MAIL_EVENT_NR; kind++) {
            check_text((enum mail_event)kind, pr_slice_str(cases[i][0]), &cell);
            assert_string_equal(pr_buf_cstr(&cell), cases[i][1]);
        }
    pr_buf_fini(&cell);
}

static void test_all_short_texts(void **state)
{
    static const char signs[] = "a=@\",; \r\n\0[]\xc2\x85";
    const size_t n = sizeof signs - 1;
    struct pr_buf cell = {0};
    (void)state;
    for (size_t i = 0; i < n * n * n; i++) {
        const char text[] = {signs[i % n], signs[i / n % n], signs[i / n / n]};
        check_text(MAIL_EVENT_BOUNCED, pr_slice(text, sizeof text), &cell);
    }
    pr_buf_fini(&cell);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_texts), cmocka_unit_test(test_all_short_texts)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
