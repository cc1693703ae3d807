/* Parts of the key in queries, filters and results: they are data there, whatever they contain. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdio.h>

#include "common/base/hex.h"
#include "common/table/sql.h"
#include "common/table/template.h"

struct filled {
    char text[256]; /* "-": there is nothing to look up */
};

static struct filled filled(const char *template, const char *key, pr_template_encode encode)
{
    struct filled f = {"-"};
    struct pr_buf out = {0};
    assert_null(pr_template_fault(pr_slice_str(template)));
    if (pr_template_fill(pr_slice_str(template), pr_slice_str(key), encode, &out))
        (void)snprintf(f.text, sizeof f.text, "%s", pr_buf_cstr(&out));
    pr_buf_fini(&out);
    return f;
}

static void test_parts(void **state)
{
    (void)state;
    static const struct {
        const char *template, *key, *text;
    } rows[] = {
        {"%s|%S|100%%", "a@mail.example.com", "a@mail.example.com|a@mail.example.com|100%"},
        {"%u at %d", "a@mail.example.com", "a at mail.example.com"},
        {"%1/%2/%3", "a@mail.example.com", "com/example/mail"},
        {"%4", "a@mail.example.com", "-"},
        {"%u", "name", "name"},
        {"%d", "name", "-"},
        {"%1", "name", "-"},
        {"%u", "@example.com", "-"},
        {"%d", "@example.com", "example.com"},
        {"%d", "a@", "-"},
        {"%u", "\"a@b\"@example.com", "\"a@b\""},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_string_equal(filled(rows[i].template, rows[i].key, NULL).text, rows[i].text);
    assert_non_null(pr_template_fault(PR_SLICE_LIT("%a")));
    assert_non_null(pr_template_fault(PR_SLICE_LIT("x%")));
    assert_non_null(pr_template_fault(PR_SLICE_LIT("%0")));
}

static void test_encodings(void **state)
{
    (void)state;
    assert_string_equal(filled("(mail=%s)", "*)(uid=*\\", pr_encode_ldap_filter).text, "(mail=\\2A\\29\\28uid=\\2A\\5C)");
    assert_string_equal(filled("ou=%s", "a,dc=x+\"#", pr_encode_ldap_dn).text, "ou=a\\2Cdc\\3Dx\\2B\\22\\23");
    assert_string_equal(filled("/u/%s?d=%d", "a/../b&c@x.test", pr_percent_encode).text, "/u/a%2F..%2Fb%26c%40x.test?d=x.test");
    struct pr_buf out = {0};
    pr_encode_ldap_filter(pr_slice("a\0\xff", 3), &out);
    assert_string_equal(pr_buf_cstr(&out), "a\\00\\FF");
    pr_buf_fini(&out);
}

static void test_results(void **state)
{
    (void)state;
    struct pr_buf out = {0};
    struct pr_slice key = PR_SLICE_LIT("info@example.com");
    assert_true(pr_template_result(PR_SLICE_LIT("smtp:[%s]"), key, PR_SLICE_LIT("host"), &out));
    assert_string_equal(pr_buf_cstr(&out), "smtp:[host]");
    assert_false(pr_template_result(PR_SLICE_LIT("x%d"), key, PR_SLICE_LIT("host"), &out)); /* no domain: skipped */
    assert_false(pr_template_result(PR_SLICE_LIT("%s"), key, PR_SLICE_LIT(""), &out));
    assert_string_equal(pr_buf_cstr(&out), "smtp:[host]");
    pr_buf_clear(&out);
    assert_true(pr_template_result(PR_SLICE_LIT("%u+%U@%D/%2"), key, PR_SLICE_LIT("bob@other.test"), &out));
    assert_string_equal(pr_buf_cstr(&out), "bob+info@example.com/example");
    pr_buf_fini(&out);
}

/* The query with its placeholders and templates, or what is wrong with it. */
static const char *parsed(enum sql_dialect dialect, const char *text, char *room, size_t len)
{
    struct sql_query q = {0};
    const char *why = pr_sql_parse(&q, dialect, pr_slice_str(text));
    int n = snprintf(room, len, "%s", why != NULL ? "!" : pr_buf_cstr(&q.text));
    for (unsigned i = 0; i < q.n && why == NULL; i++)
        n += snprintf(room + n, len - (size_t)n, " <%s>", pr_buf_cstr(&q.templates[i]));
    pr_sql_fini(&q);
    return room;
}

static void test_sql(void **state)
{
    (void)state;
    static const struct {
        enum sql_dialect dialect;
        const char *text, *query;
    } rows[] = {
        {SQL_MYSQL, "SELECT goto FROM alias WHERE address='%s' AND active = '1';", "SELECT goto FROM alias WHERE address=? AND active = '1' <%s>"},
        {SQL_PGSQL, " SELECT '%u' || '@' || '%d' ; ", "SELECT $1 || '@' || $2 <%u> <%d>"},
        {SQL_MYSQL, "SELECT CONCAT('%u', 'it''s') FROM t WHERE a LIKE '%%\\%%u%%' AND b % 2", "!"},
        {SQL_MYSQL, "SELECT 1 FROM t WHERE a LIKE '%%\\_%u%%' AND b %% 2 AND c='x%%'", "SELECT 1 FROM t WHERE a LIKE ? AND b % 2 AND c='x%' <%%\\_%u%%>"},
        {SQL_MYSQL, "SELECT \"it\\\"s %s\"", "SELECT ? <it\"s %s>"},
        {SQL_MYSQL, "SELECT 'it''s %s'", "SELECT ? <it's %s>"},
        {SQL_PGSQL, "SELECT '\\%s'", "SELECT $1 <\\%s>"},
        {SQL_PGSQL, "SELECT \"%s\"", "!"},
        {SQL_MYSQL, "SELECT `%s`", "!"},
        {SQL_PGSQL, "SELECT E'%s'", "!"},
        {SQL_MYSQL, "SELECT 1 WHERE a=%s", "SELECT 1 WHERE a=? <%s>"},
        {SQL_MYSQL, "SELECT 1 WHERE a='%s", "!"},
        {SQL_MYSQL, "SELECT 1", "!"},
        {SQL_MYSQL, "SELECT /* user's %s */ '%s' # it's", "SELECT /* user's %s */ ? # it's <%s>"},
        {SQL_MYSQL, "SELECT 1--'%u' /*! + '%d' */ -- it's", "SELECT 1--? /*! + ? */ -- it's <%u> <%d>"},
        {SQL_PGSQL, "SELECT /* /* */ it's */ 1 # '%s' --it's", "SELECT /* /* */ it's */ 1 # $1 --it's <%s>"},
        {SQL_SQLITE, "SELECT '/*', '%s'", "SELECT '/*', ? <%s>"},
        {SQL_MYSQL, "", "!"},
        {SQL_MYSQL, "SELECT '%a'", "!"},
    };
    char room[512];
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_string_equal(parsed(rows[i].dialect, rows[i].text, room, sizeof room), rows[i].query);
}

static void test_values(void **state)
{
    (void)state;
    struct sql_query q = {0};
    struct pr_buf values[SQL_VALUES_MAX] = {0};
    assert_null(pr_sql_parse(&q, SQL_MYSQL, PR_SLICE_LIT("SELECT '%s'")));
    assert_true(pr_sql_values(&q, PR_SLICE_LIT("x' OR '1'='1\\"), values));
    assert_string_equal(pr_buf_cstr(&values[0]), "x' OR '1'='1\\");
    pr_buf_fini(&values[0]);
    assert_false(pr_sql_values(&q, pr_slice("a\0b", 3), values));
    assert_false(pr_sql_values(&q, PR_SLICE_LIT("\xbf\x27 OR 1"), values)); /* a quote in GBK */
    pr_sql_fini(&q);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_parts), cmocka_unit_test(test_results), cmocka_unit_test(test_sql),
                                       cmocka_unit_test(test_values), cmocka_unit_test(test_encodings)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
