#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/conf/load.h"
#include "scheduler/events/event_traits.h"

#define OWN                                                                                                            \
    "providers: [{name: gmail, domains: [\"mx:.google.com\"]}, {name: club, domains: [club.example]}, {name: hoster, " \
    "networks: [192.0.2.0/24, \"2001:db8::/32\"]}]"

static struct pr_replies *rules_of(const char *yaml)
{
    struct pr_config *c;
    struct pr_conf_errors *errors = NULL;
    assert_int_equal(pr_config_parse(pr_slice_str(yaml), "test.yaml", &c, &errors), 0);
    struct pr_replies *rules = pr_replies_new(c, NULL, NULL);
    pr_conf_errors_free(errors);
    pr_config_unref(c);
    return rules;
}

static void test_provider(void **state)
{
    static const char *const cases[][4] = {
        /* recipient, remote, without settings, with OWN */
        {"a@GMail.com", "", "google", "gmail"},
        {"a@gmail.com", "relay.example [198.51.100.1]", "google", "gmail"},
        {"a@firm.example", "ASPMX.l.google.com [198.51.100.1]", "google", "gmail"},
        {"a@firm.example", "notgoogle.com [198.51.100.1]", "", ""},
        {"a@firm.example", "mx.firm.example [192.0.2.7]", "", "hoster"},
        {"a@firm.example", "mx.firm.example [2001:db8::7]", "", "hoster"},
        {"a@Club.example", "", "", "club"},
        {"a@hotmail.fr", "", "outlook", "outlook"},
        {"postmaster", "[", "", ""},
    };
    struct pr_replies *rules[] = {rules_of("hostname: mx.example.com"), rules_of(OWN)};
    (void)state;
    for (size_t k = 0; k < PR_ARRAY_LEN(rules); k++) {
        for (size_t i = 0; i < PR_ARRAY_LEN(cases); i++) {
            struct event e = {.kind = MAIL_EVENT_DEFERRED,
                              .recipient = pr_slice_str(cases[i][0]),
                              .remote = pr_slice_str(cases[i][1])};
            if (!pr_slice_eq_str(sched_event_provider(rules[k], &e), cases[i][2 + k]))
                fail_msg("case %zu with rules %zu", i, k);
        }
        const struct event no_key = {.kind = MAIL_EVENT_DEFERRED,
                                     .recipient = PR_SLICE_LIT("a@gmail.com"),
                                     .diagnostic = PR_SLICE_LIT("DKIM: the key s1 of x.example cannot be used")};
        assert_int_equal(sched_event_provider(rules[k], &no_key).len, 0);
        assert_true(pr_slice_eq_str(
            pr_provider_of_destination(rules[k], PR_SLICE_LIT("mx:mta5.am0.yahoodns.net~1a2b3c4d")), "yahoo"));
        pr_replies_free(rules[k]);
    }
}

static void test_sending_domain(void **state)
{
    struct mail_envelope v = {.sender = PR_SLICE_LIT("a@Bounces.Shop.example")};
    struct pr_buf room = {0};
    (void)state;
    assert_true(
        pr_slice_eq_str(sched_event_sending_domain(&(struct event){.envelope = &v}, &room), "bounces.shop.example"));
    v.signers = PR_SLICE_LIT("! shop.example");
    assert_true(pr_slice_eq_str(sched_event_sending_domain(&(struct event){.envelope = &v}, &room), "shop.example"));
    pr_buf_fini(&room);
}

static void test_the_way_into_a_filter_leaves_nobody_waiting(void **state)
{
    (void)state;
    for (enum mail_event kind = 0; kind < MAIL_EVENT_BOUNCED_LATER; kind++) {
        const struct event e = {
            .kind = kind, .envelope = &(struct mail_envelope){0}, .way = PR_SLICE_LIT("filter:amavis")};
        assert_int_equal(sched_event_counts_as_accepted(&e), sched_event_counts(&e) && pr_mail_event_is_final(kind));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_provider), cmocka_unit_test(test_sending_domain),
                                       cmocka_unit_test(test_the_way_into_a_filter_leaves_nobody_waiting)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
