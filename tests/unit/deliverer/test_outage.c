/* Which runs of failures mean that no mail leaves. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "deliverer/core/outage.h"

enum { DELIVERED_MS = 1000, OLD_MS = 500, NEW_MS = 2000, LATER_MS = DELIVERED_MS + OUTAGE_QUIET_MS };

static void test_runs(void **state)
{
    static const struct {
        const char *name, *enhanced;
        unsigned to, messages, destinations, arrival_ms;
        enum mail_stage stage;
        uint16_t code;
        bool outage;
    } runs[] = {
        {"a blocked port", "4.4.1", OUTAGE_ANY_DOMAIN, 3, 3, NEW_MS, MAIL_STAGE_CONNECT, 0, true},
        {"two dead domains", "4.4.1", OUTAGE_ANY_DOMAIN, 100, 2, NEW_MS, MAIL_STAGE_CONNECT, 0, false},
        {"the rest of a mailing", "4.4.1", OUTAGE_ANY_DOMAIN, 100, 100, OLD_MS, MAIL_STAGE_CONNECT, 0, false},
        {"blocked in a mailing", "4.4.1", OUTAGE_PROVIDER, 1, 1, OLD_MS, MAIL_STAGE_CONNECT, 0, true},
        {"a wrong password", "4.7.8", OUTAGE_OWN_HOP, 1, 1, NEW_MS, MAIL_STAGE_EHLO, 535, true},
        {"no PTR record", "4.7.25", OUTAGE_ANY_DOMAIN, 3, 3, NEW_MS, MAIL_STAGE_RCPT, 450, true},
        {"no SPF record", "5.7.26", OUTAGE_PROVIDER, 3, 1, NEW_MS, MAIL_STAGE_BODY, 550, true},
        {"one bad message", "5.7.1", OUTAGE_PROVIDER, 1, 1, NEW_MS, MAIL_STAGE_BODY, 550, false},
        {"unknown users", "5.1.1", OUTAGE_PROVIDER, 9, 9, NEW_MS, MAIL_STAGE_RCPT, 550, false},
        {"greylisting", "4.7.1", OUTAGE_ANY_DOMAIN, 9, 9, NEW_MS, MAIL_STAGE_RCPT, 450, false},
        {"throttling", "4.7.0", OUTAGE_PROVIDER, 9, 1, NEW_MS, MAIL_STAGE_GREETING, 421, false},
    };
    const struct dlv_result delivered = {.outcome = MAIL_OUTCOME_DELIVERED};
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(runs); i++) {
        struct dlv_outage o = {0};
        struct outage_mail m = {.to = runs[i].to, .arrival = {runs[i].arrival_ms}};
        const struct dlv_result failed = {.outcome = runs[i].enhanced[0] == '4' ? MAIL_OUTCOME_TEMP : MAIL_OUTCOME_PERM,
                                          .stage = runs[i].stage,
                                          .code = runs[i].code,
                                          .enhanced = pr_slice_str(runs[i].enhanced)};
        dlv_outage_note(&o, &m, &delivered, (pr_wall){DELIVERED_MS});
        for (; m.message < runs[i].messages; m.message++) {
            m.destination = m.message % runs[i].destinations;
            dlv_outage_note(&o, &m, &failed, (pr_wall){NEW_MS});
        }
        if (dlv_outage_lasts(&o, (pr_wall){LATER_MS}) != runs[i].outage)
            fail_msg("%s", runs[i].name);
        assert_false(dlv_outage_lasts(&o, (pr_wall){LATER_MS - 1}));
        assert_false(dlv_outage_lasts(&o, (pr_wall){NEW_MS + OUTAGE_KEPT_MS}));
        dlv_outage_note(&o, &m, &delivered, (pr_wall){LATER_MS});
        assert_false(dlv_outage_lasts(&o, (pr_wall){LATER_MS + OUTAGE_QUIET_MS}));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_runs)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
