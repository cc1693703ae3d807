/* Tables of lines: inline, text, cidr; what is read again when a file changes. */
#include "tests/unit/table/fixture.h"

static void test_inline(void **state)
{
    (void)state;
    struct world w;
    world_dir(&w);
    world_start(&w, "  - name: a\n    entries:\n      - Postmaster@Example.com  alice@example.com, bob@example.com\n"
                    "      - '\"two words\"  yes'\n      - 'root: admin'\n      - '\"x y\"@example.com z'\n");
    assert_string_equal(look(&w, "a", "postMASTER@example.com"), "alice@example.com, bob@example.com");
    assert_string_equal(look(&w, "a", "two words"), "yes");
    assert_string_equal(look(&w, "a", "root"), "admin");
    assert_string_equal(look(&w, "a", "\"x y\"@example.com"), "z");
    assert_string_equal(look(&w, "a", "other"), "-");
    assert_string_equal(look(&w, "a", ""), "-");
    assert_string_equal(look(&w, "b", "root"), "!there is no such table");
    assert_int_equal(w.failures, 0);
    world_end(&w);
}

/* One domain, however it is written in the table and in the mail. */
static void test_domains(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"info@b\xc3\xbc" "cher.example", "one"}, {"info@xn--bcher-kva.example", "one"},
        {"x@m\xc3\xbcnchen.example", "two"},    {"x@XN--MNCHEN-3YA.example", "two"},
        {"@b\xc3\xbc" "cher.example", "three"},   {"@xn--bcher-kva.example", "three"},
        {".b\xc3\xbc" "cher.example", "four"},    {".xn--bcher-kva.example", "four"},
        {"j\xc3\xb6rg", "five"},                {"j\xc3\xb6rg.s", "six"},
        {"xn--jrg-sna", "-"},                   {"x@dot.example", "seven"},
        {"info@xn--bcher-kva.example.", "one"},
    };
    struct world w;
    world_dir(&w);
    world_start(&w, "  - name: a\n    entries: ['info@B\xc3\xbc" "cher.example one', 'x@xn--mnchen-3ya.example two', '@b\xc3\xbc"
                    "cher.example three', '.b\xc3\xbc" "cher.example four', 'j\xc3\xb6rg five', 'j\xc3\xb6rg.s six', 'x@Dot.example. seven']\n");
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++)
        assert_string_equal(look(&w, "a", rows[i][0]), rows[i][1]);
    assert_int_equal(w.failures, 0);
    world_end(&w);
}

static void test_text_and_its_changes(void **state)
{
    (void)state;
    struct world w;
    world_dir(&w);
    world_write(&w, "t", "# people\n\na  one,\n # between\n   two\r\nB\tthree\n");
    world_start(&w, "  - {name: t, type: text, file: %s/t}\n");
    assert_string_equal(look(&w, "t", "a"), "one, two");
    assert_string_equal(look(&w, "t", "b"), "three");
    world_write(&w, "t", "a  other\n");
    RUN_UNTIL(&w.loop, w.news == 1);
    assert_string_equal(look(&w, "t", "a"), "other");
    assert_string_equal(look(&w, "t", "b"), "-");
    /* A wrong line is ignored; the others count. */
    world_write(&w, "t", "a  good\nno-value\n\xff x\n");
    RUN_UNTIL(&w.loop, w.failures == 2);
    assert_non_null(strstr(w.report, "/t:2: warning: a key without a value"));
    assert_string_equal(look(&w, "t", "a"), "good");
    assert_string_equal(look(&w, "t", "no-value"), ""); /* the key exists without a value, because the line may have
                                                         * been meant as a refusal */
    assert_int_equal(pr_tables_wrong(w.tables, 0), 1);
    world_write(&w, "t", "\xff\xfe\x3d\xd8 a");
    RUN_UNTIL(&w.loop, strstr(w.report, "the last good version stays") != NULL);
    assert_string_equal(look(&w, "t", "a"), "good");
    world_write(&w, "t", "a  again\n");
    RUN_UNTIL(&w.loop, w.news == 3);
    assert_string_equal(look(&w, "t", "a"), "again");
    world_end(&w);
}

static void test_broken_from_the_start(void **state)
{
    (void)state;
    struct world w;
    world_dir(&w);
    world_start(&w, "  - {name: t, type: text, file: %s/none}\n  - {name: i, entries: [alone]}\n");
    assert_non_null(strstr(look(&w, "t", "a"), "!/tmp/pr-table-"));
    assert_string_equal(look(&w, "i", "alone"), "");
    assert_true(w.failures >= 2);
    world_write(&w, "none", "a b\n");
    RUN_UNTIL(&w.loop, w.news == 1);
    assert_string_equal(look(&w, "t", "a"), "b");
    world_end(&w);
}

static void test_cidr(void **state)
{
    (void)state;
    struct world w;
    world_dir(&w);
    world_start(&w, "  - name: net\n    type: cidr\n    entries: [192.0.2.7 one, 192.0.2.0/24 net, '2001:db8::/32 "
                    "six', '[2001:db9::1] host', '2001:dba:: zero', "
                    "0.0.0.0/0 rest]\n  - {name: x, type: cidr, entries: ['!10.0.0.0/8 outside']}\n");
    assert_string_equal(look(&w, "net", "192.0.2.7"), "one");
    assert_string_equal(look(&w, "net", "192.0.2.8"), "net");
    assert_string_equal(look(&w, "net", "198.51.100.1"), "rest");
    assert_string_equal(look(&w, "net", "2001:DB8:1::1"), "six");
    assert_string_equal(look(&w, "net", "2001:db9::1"), "host");
    assert_string_equal(look(&w, "net", "2001:db9::2"), "-");
    assert_string_equal(look(&w, "net", "2001:dba::"), "zero");
    assert_string_equal(look(&w, "net", "example.com"), "-");
    assert_string_equal(look(&w, "x", "10.1.1.1"), "-");
    assert_string_equal(look(&w, "x", "192.0.2.1"), "outside");
    assert_string_equal(look(&w, "x", "::1"), "-");
    world_end(&w);
}

/* The second line is noted and left out, or counts in part; the first and third are good. */
static void notes(enum pr_table_type type, const char *line, const char *why)
{
    char *entries[] = {(char *)(uintptr_t) "# first", (char *)(uintptr_t)line, (char *)(uintptr_t) "# last"};
    struct pr_conf_table t = {.name = (char *)(uintptr_t) "t", .type = type, .entries = entries, .n_entries = 3};
    struct pr_table_notes n = {0};
    int rc = pr_table_check(&t, &n);
    if (rc != 0 || n.wrong + n.warnings != 1 || strstr(pr_buf_cstr(&n.text), why) == NULL)
        fail_msg("%s: %d %u %s", line, rc, n.wrong, pr_buf_cstr(&n.text));
    assert_non_null(strstr(pr_buf_cstr(&n.text), "tables[t].entries:2: "));
    pr_table_notes_fini(&n);
}

static void test_wrong_lines(void **state)
{
    (void)state;
    notes(PR_TABLE_INLINE, " a b", "white space at the start");
    notes(PR_TABLE_INLINE, "\"a b", "a quote is not closed");
    notes(PR_TABLE_INLINE, "\"\" b", "no key");
    notes(PR_TABLE_INLINE, "a", "a key without a value");
    notes(PR_TABLE_INLINE, "a \x01", "control character");
    notes(PR_TABLE_INLINE, "a \xff", "not UTF-8");
    notes(PR_TABLE_INLINE, "in\xe2\x80\x8b" "fo b", "column 3: U+200B (zero-width space)");
    notes(PR_TABLE_CIDR, "10.0.0.0/33 x", "0 to 32");
    notes(PR_TABLE_CIDR, "2001:db8::/129 x", "0 to 128");
    notes(PR_TABLE_CIDR, "example.com x", "not a network");
    notes(PR_TABLE_CIDR, "10.0.0.0/ x", "0 to 32");
    notes(PR_TABLE_CIDR, "10.0.0.0/8", "without a value");
    notes(PR_TABLE_CIDR, "endif", "without its `if`");
    notes(PR_TABLE_CIDR, "if 10.0.0.0/8", "without its `endif`");
    notes(PR_TABLE_PCRE, "/a/", "without a value");
    notes(PR_TABLE_PCRE, "/a b", "no end");
    notes(PR_TABLE_PCRE, "/(/ x", "parenthesis");
    notes(PR_TABLE_PCRE, "/a/q x", "unknown flag");
    notes(PR_TABLE_PCRE, "/a/\xc2\xa0x", "no-break space");
    notes(PR_TABLE_PCRE, "/a/ $1", "does not have");
    notes(PR_TABLE_PCRE, "/(a)/ $x", "write $$");
    notes(PR_TABLE_PCRE, "/(a)/ ${1", "write $$");
    notes(PR_TABLE_PCRE, "!/(a)/ $1", "has no groups");
    notes(PR_TABLE_PCRE, "if /a/", "without its `endif`");
}

static void test_a_key_twice(void **state)
{
    (void)state;
    char *entries[] = {(char *)(uintptr_t) "A b", (char *)(uintptr_t) "c d", (char *)(uintptr_t) "a e"};
    struct pr_conf_table t = {.name = (char *)(uintptr_t) "t", .entries = entries, .n_entries = 3};
    struct pr_table_notes n = {0};
    assert_int_equal(pr_table_check(&t, &n), 0);
    assert_string_equal(pr_buf_cstr(&n.text),
                        "tables[t].entries:3: warning: a is already defined in line 1, which is used");
    assert_true(n.wrong == 0 && n.warnings == 1);
    pr_table_notes_fini(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_domains), cmocka_unit_test(test_inline),        cmocka_unit_test(test_text_and_its_changes),
        cmocka_unit_test(test_cidr),          cmocka_unit_test(test_broken_from_the_start),
        cmocka_unit_test(test_wrong_lines), cmocka_unit_test(test_a_key_twice),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
