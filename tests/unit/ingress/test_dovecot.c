/* Lines of Dovecot's authentication protocol. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "ingress/protocol/dovecot.h"

static void read_lines(void **state)
{
    (void)state;
    static const struct {
        const char *line;
        enum ing_dovecot_kind kind;
        uint32_t number; /* id or major */
        const char *user, *data, *mechanism;
        bool has_data, temporary;
    } rows[] = {
        {"VERSION\t1\t2", ING_DOVECOT_VERSION, 1, "", "", "", false, false},
        {"VERSION\t2\t0", ING_DOVECOT_VERSION, 2, "", "", "", false, false},
        {"MECH\tPLAIN\tplaintext", ING_DOVECOT_MECH, 0, "", "", "PLAIN", false, false},
        {"MECH\tSCRAM-SHA-256", ING_DOVECOT_MECH, 0, "", "", "SCRAM-SHA-256", false, false},
        {"SPID\t12", ING_DOVECOT_OTHER, 0, "", "", "", false, false},
        {"COOKIE\tdeadbeef", ING_DOVECOT_OTHER, 0, "", "", "", false, false},
        {"NOVELTY", ING_DOVECOT_OTHER, 0, "", "", "", false, false},
        {"DONE", ING_DOVECOT_DONE, 0, "", "", "", false, false},
        {"OK\t7\tuser=alice", ING_DOVECOT_OK, 7, "alice", "", "", false, false},
        {"OK\t7", ING_DOVECOT_OK, 7, "", "", "", false, false},
        {"OK\t7\tx=y\tuser=a\001tb\t\tz\tresp=dj0=", ING_DOVECOT_OK, 7, "a\tb", "v=", "", true, false},
        {"OK\t7\tuser=a\001\061\001n", ING_DOVECOT_OK, 7, "a\001\n", "", "", false, false},
        {"FAIL\t4294967295\tuser=bob\treason=no", ING_DOVECOT_FAIL, 4294967295u, "bob", "", "", false, false},
        {"FAIL\t3\ttemp", ING_DOVECOT_FAIL, 3, "", "", "", false, true},
        {"FAIL\t3\tcode=temp_fail\tuser=x", ING_DOVECOT_FAIL, 3, "x", "", "", false, true},
        {"FAIL\t3\tcode=user_disabled", ING_DOVECOT_FAIL, 3, "", "", "", false, false},
        {"FAIL\t3\tresp=dj0=", ING_DOVECOT_FAIL, 3, "", "", "", false, false},
        {"CONT\t9\tVXNlcm5hbWU6", ING_DOVECOT_CONT, 9, "", "Username:", "", true, false},
        {"CONT\t9\t", ING_DOVECOT_CONT, 9, "", "", "", true, false},
        {"CONT\t9", ING_DOVECOT_CONT, 9, "", "", "", true, false},
    };
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct ing_dovecot_line l;
        if (ing_dovecot_parse(pr_slice_str(rows[i].line), &l) != 0)
            fail_msg("refused: %s", rows[i].line);
        assert_int_equal(l.kind, rows[i].kind);
        assert_int_equal(l.kind == ING_DOVECOT_VERSION ? l.major : l.id, rows[i].number);
        assert_true(pr_slice_eq_str(pr_buf_slice(&l.user), rows[i].user));
        assert_true(pr_slice_eq_str(pr_buf_slice(&l.data), rows[i].data));
        assert_true(pr_slice_eq_str(l.mechanism, rows[i].mechanism));
        assert_int_equal(l.has_data, rows[i].has_data);
        assert_int_equal(l.temporary, rows[i].temporary);
        ing_dovecot_line_fini(&l);
    }
}

static void refused(void **state)
{
    (void)state;
    static const char *const rows[] = {"", "VERSION", "VERSION\tx\t1", "VERSION\t1", "MECH", "MECH\tA B", "MECH\tABCDEFGHIJKLMNOPQRSTU",
                                       "OK", "OK\t", "OK\t0\tuser=x", "OK\t4294967296", "OK\t-1", "OK\t1\tuser=a\001", "OK\t1\tuser=a\001x",
                                       "OK\t1\tresp=!", "CONT\t1\tabc", "CONT\tx\tYQ==", "FAIL\t", "FAIL\tx"};
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct ing_dovecot_line l;
        if (ing_dovecot_parse(pr_slice_str(rows[i]), &l) != PR_EPARSE)
            fail_msg("taken: %s", rows[i]);
    }
}

static void written(void **state)
{
    (void)state;
    struct pr_buf b = {NULL, 0, 0};
    struct ing_dovecot_request r = {
        .id = 5, .mechanism = PR_SLICE_LIT("plain"), .secured = true, .local_address = PR_SLICE_LIT("192.0.2.1"),
        .client_address = PR_SLICE_LIT("2001:db8::1"), .local_port = 587, .client_port = 4711,
        .initial = PR_SLICE_LIT("\0u\0p"),
    };
    ing_dovecot_hello(77, &b);
    ing_dovecot_auth(&r, &b);
    r = (struct ing_dovecot_request){.id = 6, .mechanism = PR_SLICE_LIT("LOGIN")};
    ing_dovecot_auth(&r, &b);
    ing_dovecot_cont(6, PR_SLICE_LIT("u"), &b);
    ing_dovecot_cont(6, PR_SLICE_LIT(""), &b);
    ing_dovecot_cancel(6, &b);
    assert_string_equal(pr_buf_cstr(&b),
                        "VERSION\t1\t2\nCPID\t77\n"
                        "AUTH\t5\tPLAIN\tservice=smtp\tnologin\tlip=192.0.2.1\trip=2001:db8::1\tlport=587\trport=4711\tsecured\tresp=AHUAcA==\n"
                        "AUTH\t6\tLOGIN\tservice=smtp\tnologin\n"
                        "CONT\t6\tdQ==\nCONT\t6\t\nCANCEL\t6\n");
    pr_buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(read_lines), cmocka_unit_test(refused), cmocka_unit_test(written)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
