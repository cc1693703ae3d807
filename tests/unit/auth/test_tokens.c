/* The file of tokens: all common forms are read, and a wrong line affects only itself. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/auth/tokens.h"
#include "common/base/alloc.h"

#define HASH "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08" /* of "test" */
#define MARK "\xef\xbb\xbf"

static struct pr_tokens *parse(const char *text)
{
    struct pr_tokens *t = NULL;
    char *error = NULL;
    assert_int_equal(pr_tokens_parse(pr_slice_str(text), &t, &error), 0);
    return t;
}

static void test_forms(void **state)
{
    static const char *const rows[] = {
        "shop default " HASH "\n",     MARK "shop default " HASH,       "# x\r\n\r\nshop default " HASH "\r\n",
        "#x\rshop default " HASH "\r", " shop default " HASH " \xc2\xa0\n",
        "shop\tdefault\t" HASH "\n",     "shop, default, " HASH,          "shop default " HASH " # the shop\n",
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_tokens *t = parse(rows[i]);
        const struct principal *shop = pr_tokens_find(t, PR_SLICE_LIT("test"));
        assert_non_null(shop);
        assert_true(pr_slice_eq_str(shop->name, "shop") && shop->senders.len == 0);
        assert_string_equal(pr_tokens_notes(t), "");
        pr_tokens_unref(t);
    }
}

static void test_wrong_lines(void **state)
{
    static const char *const rows[][2] = {
        {"a b c\n", "line 1: the third word"},
        {"a/b c " HASH "\n", "line 1: a name and a tenant"},
        {"\n\xff x\n", "line 2: the octet 0xFF"},
        {"a\xe2\x80\x8b" "b c " HASH "\n", "line 1: U+200B"},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf b = {0};
        pr_buf_printf(&b, "%sshop default " HASH "\n", rows[i][0]);
        struct pr_tokens *t = parse(pr_buf_cstr(&b));
        assert_int_equal(pr_tokens_count(t), 1);
        assert_non_null(pr_tokens_find(t, PR_SLICE_LIT("test")));
        assert_memory_equal(pr_tokens_notes(t), rows[i][1], strlen(rows[i][1]));
        assert_null(strstr(pr_tokens_notes(t), HASH));
        pr_tokens_unref(t);
        pr_buf_fini(&b);
    }
}

static void test_settings(void **state)
{
    enum { P = 1 << MAIL_MARK_POOL, T = 1 << MAIL_MARK_TENANT };
    static const struct {
        const char *words, *class_, *campaign, *pool, *senders;
        bool rules;
        unsigned may;
    } rows[] = {
        {"", "", "", "", "", false, 0},
        {"class=bulk campaign=spring pool=news @x.example", "bulk", "spring", "news", "@x.example", false, 0},
        {"may_set=pool,may_set=tenant a=b@x.example", "", "", "", "a=b@x.example", true, P | T},
        {"may_set=none # class=bulk", "", "", "", "", true, 0},
    };
    static const char *const wrong[] = {"class=big", "pool=", "tenant=x", "may_set=all", "size=1", "@x.example class=bulk"};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows) + PR_ARRAY_LEN(wrong); i++) {
        struct pr_buf b = {0};
        bool good = i < PR_ARRAY_LEN(rows);
        pr_buf_printf(&b, "shop acme " HASH " %s\n", good ? rows[i].words : wrong[i - PR_ARRAY_LEN(rows)]);
        struct pr_tokens *t = parse(pr_buf_cstr(&b));
        const struct principal *shop = pr_tokens_find(t, PR_SLICE_LIT("test"));
        assert_int_equal(shop != NULL, good);
        assert_int_equal(pr_tokens_notes(t)[0] == '\0', good);
        if (good)
            assert_true(pr_slice_eq_str(shop->marks.of[MAIL_MARK_TENANT], "acme") &&
                        pr_slice_eq_str(shop->marks.of[MAIL_MARK_CLASS], rows[i].class_) &&
                        pr_slice_eq_str(shop->marks.of[MAIL_MARK_CAMPAIGN], rows[i].campaign) &&
                        pr_slice_eq_str(shop->marks.of[MAIL_MARK_POOL], rows[i].pool) && pr_slice_eq_str(shop->senders, rows[i].senders) &&
                        shop->rules == rows[i].rules && shop->may == rows[i].may);
        pr_tokens_unref(t);
        pr_buf_fini(&b);
    }
}

static void test_senders(void **state)
{
    static const struct {
        const char *senders, *shown;
        const char *may, *may_not; /* or NULL */
    } rows[] = {
        {"a@x.example @y.example", "a@x.example @y.example", "b@Y.example", "b@x.example"},
        {"\ta@x.example,@y.example,", "a@x.example,@y.example", "a@x.example", "b@x.example"},
        {"@x.example # @y.example", "@x.example", "b@x.example", "b@y.example"},
        {"x.example", "x.example", "b@x.example", "x.example@y.example"},
        {"*", "*", "b@y.example", NULL},
        {"#@x.example", "", "b@y.example", NULL},
    };
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_buf b = {0};
        pr_buf_printf(&b, "shop default " HASH " %s\n", rows[i].senders);
        struct pr_tokens *t = parse(pr_buf_cstr(&b));
        const struct principal *shop = pr_tokens_find(t, PR_SLICE_LIT("test"));
        assert_non_null(shop);
        assert_true(pr_slice_eq_str(shop->senders, rows[i].shown));
        assert_true(pr_principal_may_send(shop, pr_slice_str(rows[i].may), NULL));
        assert_true(rows[i].may_not == NULL || !pr_principal_may_send(shop, pr_slice_str(rows[i].may_not), NULL));
        pr_tokens_unref(t);
        pr_buf_fini(&b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_forms), cmocka_unit_test(test_wrong_lines),
                                       cmocka_unit_test(test_settings), cmocka_unit_test(test_senders)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
