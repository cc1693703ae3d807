/* The table of next-hop kinds: which row a value of `via` chooses, and what every row must have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/parse/value.h"

static void test_rows_are_complete(void **state)
{
    (void)state;
    assert_string_equal(pr_hop_kinds[PR_ROUTE_MX].word, "mx");
    for (unsigned i = 0; i < pr_n_hop_kinds; i++) {
        const struct pr_hop_kind *k = &pr_hop_kinds[i];
        assert_true((k->prefix == NULL && k->word == NULL) == (i == PR_ROUTE_HOST));
        assert_true(k->parse != NULL && (k->options == 0 || k->noun != NULL));
        assert_true(k->agent == (k->tls != PR_HOP_TLS_BY_POLICY));
    }
}

static void test_via_chooses_its_row(void **state)
{
    static const struct {
        const char *via, *noun, *text;
        enum pr_hop_tls tls;
        bool final, in_tables;
    } rows[] = {
        {"mx", "a mail server", "mx", PR_HOP_TLS_BY_POLICY, false, true},
        {"SMTP.example", "a mail server", "smtp.example", PR_HOP_TLS_BY_POLICY, false, true},
        {"program:25", "a mail server", "program:25", PR_HOP_TLS_BY_POLICY, false, true},
        {"maildir", "a mail server", "maildir", PR_HOP_TLS_BY_POLICY, false, true},
        {"lmtp:unix:/Run", "a mail server", "lmtp:unix:/Run", PR_HOP_TLS_BY_POLICY, true, true},
        {"maildir:/m/%u", "a Maildir", "maildir:/m/%u", PR_HOP_TLS_NONE, true, false},
        {"program:/p", "a program", "program:/p", PR_HOP_TLS_NONE, true, false},
        {"https://a.example/", "a URL", "https://a.example/", PR_HOP_TLS_ALWAYS, true, false},
        {"http://a.example/", "a URL", "http://a.example/", PR_HOP_TLS_NEVER, true, false},
        {"discard", NULL, "discard:", PR_HOP_TLS_NONE, true, true},
        {"error:gone", NULL, "error:5.1.1 gone", PR_HOP_TLS_NONE, true, true},
        {"retry:later", NULL, "error:4.3.0 later", PR_HOP_TLS_NONE, true, true},
    };
    struct pr_arena arena = {0};
    struct conf_fault f = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_conf_route r = {0};
        assert_int_equal(pr_conf_parse_route(pr_slice_str(rows[i].via), &arena, &r, &f), 0);
        const struct pr_hop_kind *k = pr_route_kind(&r);
        assert_string_equal(r.text, rows[i].text);
        assert_true(pr_slice_eq(pr_slice_str(k->noun), pr_slice_str(rows[i].noun)));
        assert_true(k->tls == rows[i].tls && k->final == rows[i].final && k->in_tables == rows[i].in_tables);
    }
    pr_conf_fault_fini(&f);
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_rows_are_complete),
                                       cmocka_unit_test(test_via_chooses_its_row)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
