/* Header fields that name marks: taken out of a header that comes in any pieces; their values as people read them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/mail/mime/header.h"
#include "common/mail/mime/word_decode.h"
#include "tests/unit/mail/exact.h"

static void make_fields(struct mail_mark_fields *f)
{
    *f = (struct mail_mark_fields){.n = 0};
    pr_mail_mark_fields_add(f, MAIL_MARK_TENANT, PR_SLICE_LIT("X-Tenant"));
    pr_mail_mark_fields_add(f, MAIL_MARK_CAMPAIGN, PR_SLICE_LIT("X-Campaign"));
    pr_mail_mark_fields_add(f, MAIL_MARK_CAMPAIGN, PR_SLICE_LIT("Job"));
    pr_mail_mark_fields_add(f, MAIL_MARK_POOL, PR_SLICE_LIT("an-name-of-more-than-31-characters"));
}

/* As a session does it when its spool takes the first `cut` octets while the header is not complete. */
static void take(struct pr_slice in, size_t cut, struct pr_arena *arena, struct pr_buf *out, struct mail_marks *ret)
{
    struct mail_mark_fields fields;
    struct mail_marks_taker t = {.fields = &fields, .arena = arena};
    struct pr_mail_header_scan scan;
    make_fields(&fields);
    pr_mail_header_scan_init(&scan);
    scan.marks = &fields;
    size_t at = 0;
    while (at < in.len) {
        size_t end = at < cut ? PR_MIN(cut, in.len) : in.len;
        pr_mail_header_scan(&scan, pr_slice(in.ptr + scan.header_bytes, end - scan.header_bytes));
        size_t behind = scan.done || end == in.len ? 0 : pr_mail_header_undecided(&scan);
        struct pr_slice piece = exact(pr_slice(in.ptr + at, end - behind - at));
        pr_buf_append(out, piece.ptr, pr_mail_marks_take(&t, (char *)(uintptr_t)piece.ptr, piece.len));
        exact_free(piece);
        at = end - behind;
        cut = cut < end ? 0 : end == cut ? 0 : cut;
    }
    pr_mail_marks_end(&t);
    *ret = t.said;
}

static void test_take(void **state)
{
    static const struct {
        const char *in, *out, *tenant, *campaign;
    } rows[] = {
        {"X-Tenant: acme\r\nSubject: x\r\n\r\nX-Tenant: body\r\n", "Subject: x\r\n\r\nX-Tenant: body\r\n", "acme", ""},
        {"Subject: x\r\n X-Tenant: a\r\nx-TENANT\t :\r\n  acme\r\n\tinc\r\n\r\n", "Subject: x\r\n X-Tenant: a\r\n\r\n", "acme inc", ""},
        {"X-Tenant:\r\nX-Tenant: \r\n \r\nX-Tenant: a\r\nX-Tenant: b\r\n\r\n", "\r\n", "a", ""},
        {"Job: 1\r\nX-Campaign: 2\r\nJobs: 3\r\n\r\n", "Jobs: 3\r\n\r\n", "", "1"},
        {"X-Tenant: a\nFrom: b\n\nJob: c\n", "From: b\n\nJob: c\n", "a", ""},
        {"X-Tenant: a", "", "a", ""},
        {"X-Tenant: a\r\n", "", "a", ""},
        {"no field\r\nX-Tenant\r\n: a\r\nJob: 1\r\n", "no field\r\nX-Tenant\r\n: a\r\n", "", "1"},
        {"\r\nX-Tenant: a\r\n", "\r\nX-Tenant: a\r\n", "", ""},
        {"\rX-Tenant: a\r\nJob: 1\r\n\r\n", "\rX-Tenant: a\r\n\r\n", "", "1"},
        {"", "", "", ""},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++)
        for (size_t cut = 0; cut <= strlen(rows[i].in); cut++) {
            struct pr_buf out = {0};
            struct pr_arena arena = {0};
            struct mail_marks said;
            take(pr_slice_str(rows[i].in), cut, &arena, &out, &said);
            assert_slice_str(pr_buf_slice(&out), rows[i].out);
            assert_slice_str(said.of[MAIL_MARK_TENANT], rows[i].tenant);
            assert_slice_str(said.of[MAIL_MARK_CAMPAIGN], rows[i].campaign);
            pr_arena_fini(&arena);
            pr_buf_fini(&out);
        }
}

static void test_seen(void **state)
{
    static const struct {
        const char *in;
        bool seen;
    } rows[] = {{"X-Tenant: a\r\n\r\n", true}, {"x-job: a\r\nJOB :b\r\n\r\n", true}, {"X-Tenants: a\r\nXTenant: b\r\n\r\nJob: c", false}};
    struct mail_mark_fields fields;
    (void)state;
    make_fields(&fields);
    assert_int_equal(fields.n, 3);
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_mail_header_scan scan;
        pr_mail_header_scan_init(&scan);
        scan.marks = &fields;
        pr_mail_header_scan(&scan, pr_slice_str(rows[i].in));
        assert_int_equal((scan.seen & MAIL_HEADER_MARK) != 0, rows[i].seen);
    }
}

/* A thousand fields, and values of any size. */
static void test_many(void **state)
{
    struct pr_buf in = {0}, out = {0};
    struct pr_arena arena = {0};
    struct mail_marks said;
    (void)state;
    for (unsigned i = 0; i < 1000; i++)
        pr_buf_printf(&in, "X-Tenant: t%u\r\n", i);
    pr_buf_str(&in, "Job: ");
    for (unsigned i = 0; i < 10000; i++)
        pr_buf_char(&in, 'j');
    pr_buf_str(&in, "\r\n\r\nbody");
    take(pr_buf_slice(&in), 0, &arena, &out, &said);
    assert_slice_str(pr_buf_slice(&out), "\r\nbody");
    assert_slice_str(said.of[MAIL_MARK_TENANT], "t0");
    assert_true(said.of[MAIL_MARK_CAMPAIGN].len > pr_mail_mark_max[MAIL_MARK_CAMPAIGN]);
    pr_arena_fini(&arena);
    pr_buf_fini(&in);
    pr_buf_fini(&out);
}

static void test_words(void **state)
{
    static const char *const rows[][2] = {
        {" a b\r\n\tc ", "a b c"},
        {"=?utf-8?q?caf=C3=A9_x?=", "café x"},
        {"=?UTF-8?B?w6Q=?= =?utf-8?b?w7Y=?= z", "äö z"},
        {"a =?utf-8?q?b?=\r\n =?us-ascii?q?c?= d", "a bc d"},
        {"=?iso-8859-1*de?Q?=FCber?=", "über"},
        {"=?utf-8?q?=C3?= =?utf-8?q?=A9?=", "é"},
        {"=?utf-8?q?a=0D=0Ab=00?=", "a??b?"},
        {"\x01\x7f\x1f", "???"},
        {"caf\xe9", "caf?"},
        {"=?koi8-r?q?x?= =?utf-8?x?y?= =?utf-8?b?*?= =?utf-8?q?a =?", "=?koi8-r?q?x?= =?utf-8?x?y?= =?utf-8?b?*?= =?utf-8?q?a =?"},
        {"=?", "=?"},
        {"=?utf-8?q?\?=", ""},
        {"", ""},
        {" \r\n ", ""},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice in = exact(pr_slice_str(rows[i][0]));
        struct pr_buf out = {0};
        pr_mail_words_decode(in, &out);
        assert_slice_str(pr_buf_slice(&out), rows[i][1]);
        pr_buf_fini(&out);
        exact_free(in);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_take), cmocka_unit_test(test_seen), cmocka_unit_test(test_many),
                                       cmocka_unit_test(test_words)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
