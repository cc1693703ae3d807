#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/mail/evidence.h"

#define ANN PR_SLICE_LIT("ann@far.example")

static void test_same_mailbox(void **state)
{
    static const char *const same[] = {"ANN@Far.Example", "ann+news@far.example", "ann@store.far.example",
                                       "ann@far.test", "ann@localhost"};
    static const char *const other[] = {"joann@far.example", "ann@other.example", "ann@afar.example",
                                        "bob@far.example"};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(same); i++)
        assert_true(pr_mail_same_mailbox(pr_slice_str(same[i]), ANN));
    for (size_t i = 0; i < PR_ARRAY_LEN(other); i++)
        assert_false(pr_mail_same_mailbox(pr_slice_str(other[i]), ANN));
}

static void test_whom_a_refusal_is_about(void **state)
{
    static const struct {
        const char *text;
        bool alone, shared; /* is it about Ann if it was for her alone; if it was for several recipients? */
    } rows[] = {
        {"550 no such user", true, false},
        {"550 <ann@far.example>... no such user", true, true},
        {"550 'Ann@FAR.example': no such user. Please write to desk@far.example", true, true},
        {"550 no such user; contact desk@far.example", true, false},
        {"550 no such user (from=<me@home.example>)", true, false},
        {"550 no such user: joann@far.example", false, false},
        {"550 <ann@home.example> does not exist", false, false},
        {"550 ann@far.example: ok, bob@far.example: no such user", true, false},
        {"@ 550 @@ a@ @b", true, false},
    };
    struct pr_arena arena = {0};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(rows); i++) {
        struct pr_slice text = pr_slice_str(rows[i].text);
        if (pr_mail_refusal_is_about(text, ANN) != rows[i].alone ||
            pr_mail_refusal_is_about(pr_mail_note_content(text, 1, &arena), ANN) != rows[i].alone ||
            pr_mail_refusal_is_about(pr_mail_note_content(text, 3, &arena), ANN) != rows[i].shared ||
            pr_mail_refusal_is_about(pr_mail_note_other(text, PR_SLICE_LIT("bob@other.example"), &arena), ANN))
            fail_msg("%s", rows[i].text);
    }
    pr_arena_fini(&arena);
}

static void test_a_note_survives_a_long_refusal(void **state)
{
    struct pr_arena arena = {0};
    char text[3000];
    (void)state;
    memset(text, 'x', sizeof text);
    struct pr_slice noted = pr_mail_note_content(pr_slice(text, sizeof text), 2, &arena);
    assert_false(pr_mail_refusal_is_about(pr_slice_head(noted, 1024), ANN));
    noted = pr_mail_note_other(pr_slice(text, sizeof text), pr_slice(text, sizeof text), &arena);
    assert_false(pr_mail_refusal_is_about(pr_slice_head(noted, 1024), ANN));
    pr_arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_same_mailbox),
                                       cmocka_unit_test(test_whom_a_refusal_is_about),
                                       cmocka_unit_test(test_a_note_survives_a_long_refusal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
