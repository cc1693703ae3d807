/* Address lists of headers as people and programs write them. */
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <setjmp.h>
#include <cmocka.h>

#include "common/mail/mime/addrlist.h"

/* All of a list as "address|name;"; "!" at the end: malformed. */
static void read_all(int (*next)(struct pr_slice *, struct pr_buf *, struct pr_buf *), const char *list, struct pr_buf *out)
{
    struct pr_slice in = pr_slice_str(list);
    struct pr_buf address = {NULL, 0, 0}, name = {NULL, 0, 0};
    int rc;
    pr_buf_clear(out);
    while ((rc = next(&in, &address, &name)) == PR_OK)
        pr_buf_printf(out, "%.*s|%.*s;", PR_SLICE_ARG(pr_buf_slice(&address)), PR_SLICE_ARG(pr_buf_slice(&name)));
    if (rc != PR_ENOTFOUND)
        pr_buf_char(out, '!');
    pr_buf_fini(&address);
    pr_buf_fini(&name);
}

static const struct {
    const char *list, *want;
} cases[] = {
    {"", ""},
    {" \r\n ", ""},
    {"a@b.example", "a@b.example|;"},
    {" a@b , c@d,", "a@b|;c@d|;"},
    {"Ann <a@b>", "a@b|Ann;"},
    {"Dr.  Jane Doe <a@b>, Ann @ Shop (Sales) <c@d>, Re: AC\\DC <e@f>", "a@b|Dr. Jane Doe;c@d|Ann @ Shop (Sales);e@f|Re: AC\\DC;"},
    {"\"Doe, Ann\" <a@b>, c@d (Bob (B) Doe)", "a@b|Doe, Ann;c@d|Bob (B) Doe;"},
    {"\"a \\\"b\\\" c\" <a@b>", "a@b|a \"b\" c;"},
    {"root (Cron Daemon)", "root|Cron Daemon;"},
    {"undisclosed-recipients:;", ""},
    {"team: a@b, Ann <c@d>; , e@f", "a@b|;c@d|Ann;e@f|;"},
    {"<@relay,@other:a@b>", "a@b|;"},
    {"\"odd local\"@b.example", "\"odd local\"@b.example|;"},
    {"a@[IPv6:2001:db8::1]", "a@[IPv6:2001:db8::1]|;"},
    {"Ann\r\n <a@b>", "a@b|Ann;"},
    {"a . b @ c", "a.b@c|;"},
    {"a@b c@d", "a@b c@d|;"}, /* no address: for the parser to refuse */
    {"Ann <a@b> Bob <c@d>", "a@b|Ann;c@d|Bob;"}, /* a comma is missing */
    {"Ann <a@b>\r\n Bob <c@d>, e@f", "a@b|Ann;c@d|Bob;e@f|;"},
    {"<a@b><c@d>", "a@b|;c@d|;"},
    {"Ann <a@b> (at work) c@d", "a@b|Ann;c@d|;"},
    {"Ann <a@b> \"Bob\" <c@d>;", "a@b|Ann;c@d|Bob;"},
    {"a@b <c@d>", "c@d|a@b;"},
    {"\"a@b\", <\"c@d\">, \"e\"@f, \"g\"", "a@b|;c@d|;\"e\"@f|;\"g\"|;"},
    {"<>", "|;"},
    {"\"open <a@b>", "!"},
    {"a@b (open", "!"},
    {"Ann <a@b", "!"},
    {"a@[1.2", "!"},
    {"x, \"\\", "x|;!"},
};

static void test_lists(void **state)
{
    struct pr_buf got = {NULL, 0, 0};
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        read_all(pr_mail_addrlist_next, cases[i].list, &got);
        if (!pr_slice_eq_str(pr_buf_slice(&got), cases[i].want))
            print_error("%s\n  is   %s\n  want %s\n", cases[i].list, pr_buf_cstr(&got), cases[i].want);
        assert_true(pr_slice_eq_str(pr_buf_slice(&got), cases[i].want));
    }
    pr_buf_fini(&got);
}

static void test_no_recipient_is_taken_for_a_name(void **state)
{
    static const char *const lists[][2] = {
        {"a@b c@d Cem <e@f>", "a@b|;c@d|;e@f|Cem;"},
        {"Ann <a@b> c@d Cem <e@f>, g@h \"Dee\" <i@j>", "a@b|Ann;c@d|;e@f|Cem;g@h|;i@j|Dee;"},
        {"a@b <c@d>", "c@d|a@b;"},
        {"a@b via Shop <a@b>", "a@b|a@b via Shop;"},
        {"\"a@b via Shop\" <c@d>, Ann @ Shop <e@f>", "c@d|a@b via Shop;e@f|Ann @ Shop;"},
    };
    struct pr_buf got = {NULL, 0, 0};
    (void)state;
    for (size_t i = 0; i < sizeof lists / sizeof lists[0]; i++) {
        read_all(pr_mail_addrlist_recipient, lists[i][0], &got);
        assert_string_equal(pr_buf_cstr(&got), lists[i][1]);
        assert_int_equal(pr_mail_addrlist_is_ambiguous(pr_slice_str(lists[i][0])), i < 2);
    }
    pr_buf_fini(&got);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_lists), cmocka_unit_test(test_no_recipient_is_taken_for_a_name)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
