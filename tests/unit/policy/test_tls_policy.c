/* MTA-STS records and policies (RFC 8461); records and counts of TLS reports (RFC 8460). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/delivery/tls_policy/sts.h"
#include "common/delivery/tls_policy/tls_report.h"

static void sts_records(void **state)
{
    static const struct {
        const char *first, *second, *id;
    } rows[] = {
        {"v=STSv1; id=20270104;", "v=spf1 -all", "20270104"},
        {"v=STSv1 ;x=y;\tid=A1", "", "A1"},
        {"v=STSv1; id=1; id=2", "", "1"},
        {"v=STSv1; id=1", "v=STSv1; id=2", NULL},
        {"id=1; v=STSv1", "", NULL},
        {"v=STSv10; id=1", "", NULL},
        {"v=stsv1; id=1", "", NULL},
        {"v=STSv1;", "", NULL},
        {"v=STSv1; id=2027-01-04", "", NULL},
        {"v=STSv1; id=123456789012345678901234567890123", "", NULL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        const struct pr_slice texts[] = {pr_slice_str(rows[i].first), pr_slice_str(rows[i].second)};
        char id[PR_STS_ID_MAX + 1];
        bool found = pr_sts_record(texts, 2, id);
        if (found != (rows[i].id != NULL) || (found && strcmp(id, rows[i].id) != 0))
            fail_msg("%s", rows[i].first);
    }
}

static void sts_policies(void **state)
{
    static const struct {
        const char *file, *note;
    } rows[] = {
        {"version: STSv1\r\nmode: enforce\r\nmx: A.example.\r\nmx:*.b.example \r\nmax_age: 60\r\n", "1 enforce 60 a.example *.b.example"},
        {"\xef\xbb\xbfmax_age:9999999999\nx: y\nmode: testing\nmode: none\nmx: a b\nmx: c.example\nversion: STSv1", "1 testing 31557600 c.example"},
        {"version: STSv1\nmode: none\nmax_age: 0\n", "1 none 0"},
        {"version: STSv1\nmode: enforce\nmax_age: 60\n", NULL},
        {"version: STSv1\nmode: enforce\nmax_age: 60\nmx: *\n", NULL},
        {"version: STSv2\nmode: enforce\nmax_age: 60\nmx: a.example\n", NULL},
        {"version: STSv1\nmode: Enforce\nmax_age: 60\nmx: a.example\n", NULL},
        {"version: STSv1\nmode: enforce\nmax_age: -1\nmx: a.example\n", NULL},
        {"version: STSv1\nmode: enforce\nmx: a.example\n", NULL},
        {"", NULL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_sts_policy p = {.id = "1"};
        struct pr_buf note = {0};
        if ((pr_sts_parse(pr_slice_str(rows[i].file), &p) == NULL) != (rows[i].note != NULL))
            fail_msg("%s", rows[i].file);
        pr_sts_note_value(&p, &note);
        if (rows[i].note != NULL)
            assert_string_equal(pr_buf_cstr(&note), rows[i].note);
        pr_buf_fini(&note);
        pr_sts_policy_fini(&p);
    }
}

static void a_star_is_one_label(void **state)
{
    static const char *const refused[] = {"b.example", "y.x.b.example", "xb.example", ".b.example", "x.a.example", "a.example.org", ""};
    struct pr_sts_policy p = {.id = ""};
    (void)state;
    assert_true(pr_sts_note_parse(PR_SLICE_LIT("1 enforce 60 a.example *.b.example"), &p));
    assert_true(pr_sts_allows(&p, PR_SLICE_LIT("A.example")) && pr_sts_allows(&p, PR_SLICE_LIT("x.b.example")));
    for (size_t i = 0; i < PR_ARRAY_LEN(refused); i++)
        assert_false(pr_sts_allows(&p, pr_slice_str(refused[i])));
    pr_sts_policy_fini(&p);
}

static void report_records(void **state)
{
    static const char *const rows[][2] = {
        {"v=TLSRPTv1; rua=mailto:a@b.example", "|mailto:a@b.example"},
        {"v=TLSRPTv1;x=y;rua=https://b.example:8443/a?b , mailto:a@b.example,mailto:a@b.example;", "|https://b.example:8443/a?b|mailto:a@b.example"},
        {"v=TLSRPTv1; rua=mailto:1@b.example,mailto:2@b.example,mailto:3@b.example,mailto:4@b.example", "|mailto:1@b.example|mailto:2@b.example|mailto:3@b.example"},
        {"v=TLSRPTv1; rua=mailto:a%0D%0ABcc:x@b.example", ""},
        {"v=TLSRPTv1; rua=http://b.example/,https://u@b.example/,https://b.example:x@c.example/,https://b.example\\@c.example/,https://[::1]/", ""},
        {"v=TLSRPTv1; rua=mailto:postmaster", ""},
        {"rua=mailto:a@b.example", ""},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice text = pr_slice_str(rows[i][0]);
        struct pr_buf out = {0};
        assert_int_equal(pr_tlsrpt_record(&text, 1, &out), rows[i][1][0] != '\0');
        assert_string_equal(pr_buf_cstr(&out), rows[i][1]);
        pr_buf_fini(&out);
    }
}

#define GROUP "tlsrpt/19700103/a.example/"
static bool add(struct pr_tlsrpt_tally *t, const char *key, const char *value) { return pr_tlsrpt_tally_add(t, pr_slice_str(key), pr_slice_str(value)); }

static void writers_add_up_and_sent_ones_are_left_out(void **state)
{
    struct pr_tlsrpt_tally t = {.n_rows = 0};
    struct pr_buf json = {0};
    (void)state;
    assert_true(add(&t, GROUP "1/a", "3|sts|success|||||mx: m") && add(&t, GROUP "1/b", "4|sts|success|||||mx: m") && add(&t, GROUP "1/sent", "2"));
    assert_true(add(&t, GROUP "2/a", "1|sts|certificate-expired|m||||mx: m") && add(&t, GROUP "2/sent", "1"));
    assert_true(add(&t, GROUP "3/a", "6|sts|validation-failure|m|||\"x|mx: m") && add(&t, GROUP "to", "a.example|mailto:r@a.example"));
    assert_false(add(&t, "tlsrpt/19700103/a.example.org/1/a", "1|sts|success"));
    pr_tlsrpt_tally_end(&t);
    assert_true(t.successes == 7 && t.failures == 7 && t.reported == 3 && t.n_rows == 2 && !t.more);
    pr_tlsrpt_json(&t, (pr_wall){2 * PR_TLSRPT_DAY_MS}, &(struct pr_tlsrpt_sender){.from = PR_SLICE_LIT("t@us.example")}, &json);
    assert_string_equal(pr_buf_cstr(&json),
                        "{\"organization-name\":\"us.example\",\"date-range\":{\"start-datetime\":\"1970-01-03T00:00:00Z\",\"end-datetime\":"
                        "\"1970-01-03T23:59:59Z\"},\"contact-info\":\"t@us.example\",\"report-id\":\"19700103.3.a.example@us.example\",\"policies\":"
                        "[{\"policy\":{\"policy-type\":\"sts\",\"policy-string\":[\"mx: m\"],\"policy-domain\":\"a.example\",\"mx-host\":[\"m\"]},"
                        "\"failure-details\":[{\"result-type\":\"validation-failure\",\"receiving-mx-hostname\":\"m\",\"failure-reason-code\":"
                        "\"\\\"x\",\"failed-session-count\":6}],\"summary\":{\"total-successful-session-count\":5,\"total-failure-session-count\":6}}]}");
    pr_buf_fini(&json);
    pr_tlsrpt_tally_fini(&t);
}

static void too_many_rows_wait_for_another_report(void **state)
{
    struct pr_tlsrpt_tally t = {.n_rows = 0};
    char key[64];
    (void)state;
    for (unsigned i = 0; i < 10 * PR_TLSRPT_ROWS_MAX; i++) {
        (void)snprintf(key, sizeof key, GROUP "%04u/a", i);
        assert_true(add(&t, key, "1|sts|validation-failure"));
    }
    pr_tlsrpt_tally_end(&t);
    assert_true(t.more && t.n_rows == PR_TLSRPT_ROWS_MAX && t.failures == 10 * PR_TLSRPT_ROWS_MAX);
    pr_tlsrpt_tally_fini(&t);
}

static void due_after_the_day(void **state)
{
    const uint64_t day_ms = PR_TLSRPT_DAY_MS;
    pr_wall day, due;
    (void)state;
    assert_true(pr_tlsrpt_due(PR_SLICE_LIT(GROUP), (pr_wall){2 * day_ms + 5}, 1000, &day, &due));
    assert_int_equal(day.ms, 2 * day_ms);
    assert_in_range(due.ms, 3 * day_ms + 100, 3 * day_ms + 1000);
    assert_false(pr_tlsrpt_due(PR_SLICE_LIT(GROUP), (pr_wall){20 * day_ms}, 1000, &day, &due));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sts_records),    cmocka_unit_test(sts_policies),
        cmocka_unit_test(a_star_is_one_label), cmocka_unit_test(report_records),
        cmocka_unit_test(writers_add_up_and_sent_ones_are_left_out), cmocka_unit_test(too_many_rows_wait_for_another_report),
        cmocka_unit_test(due_after_the_day),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
