/* DMARC: records, and the walk up the DNS tree (RFC 9989). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "common/mailauth/policy/dmarc.h"
#include "tests/unit/policy/zone.h"

static const char *const zone[] = {
    "_dmarc.org.test TXT v=DMARC1; p=reject; sp=quarantine; adkim=s",
    "_dmarc.own.org.test TXT v = DMARC1 ;p=none;pct=20",
    "_dmarc.unit.org.test TXT v=DMARC1; psd=n",
    "_dmarc.co.suffix TXT v=DMARC1; p=reject; psd=y",
    "_dmarc.below.co.suffix TXT v=DMARC1; p=quarantine",
    "_dmarc.two.example TXT v=DMARC1; p=reject",
    "_dmarc.two.example TXT v=DMARC1; p=none",
    "_dmarc.odd.example TXT v=dmarc1; p=reject",
    "_dmarc.odd.example TXT p=reject; v=DMARC1",
    "_dmarc.c.d.e.f.g.h.deep TXT v=DMARC1; p=reject",
    "_dmarc.b.c.d.e.f.g.h.deep TXT v=DMARC1; p=none",
    "_dmarc.dead.example FAILED",
    "_dmarc.later.example LATER",
    "_dmarc.np.example TXT v=DMARC1; p=none; sp=quarantine; np=reject; t=y",
    "there.np.example A 192.0.2.1",
    "late.np.example LATER",
    "_dmarc.strict.example TXT v=DMARC1; p=reject; adkim=s; aspf=s",
    "_dmarc.relaxed.example TXT v=DMARC1; p=reject",
    "_dmarc.apart.relaxed.example TXT v=DMARC1; p=reject; psd=n",
    "_dmarc.mute.relaxed.example FAILED",
    "_dmarc.faulty.example TXT v=DMARC1; p=reject; sp=maybe",
    "_dmarc.reported.example TXT v=DMARC1; p=reject; sp=maybe; rua=mailto:d@reported.example",
    "_dmarc.news.dead.example TXT v=DMARC1; p=reject",
    "_dmarc.news.later.example TXT v=DMARC1; p=reject",
    "_dmarc.zero.example TXT v=DMARC1; pct=0; p=reject; sp=quarantine; t=n",
    "_dmarc.ten.example TXT v=DMARC1; p=reject; pct=10",
    NULL,
};

static void test_walk(void **state)
{
    static const struct {
        const char *domain;
        enum dmarc_status status;
        const char *at, *organization;
        enum dmarc_policy policy;
    } cases[] = {
        {"org.test", DMARC_FOUND, "org.test", "org.test", DMARC_REJECT},
        {"news.org.test", DMARC_FOUND, "org.test", "org.test", DMARC_QUARANTINE},
        {"own.org.test", DMARC_FOUND, "own.org.test", "org.test", DMARC_NO_ACTION},
        {"x.own.org.test", DMARC_FOUND, "org.test", "org.test", DMARC_QUARANTINE},
        {"x.unit.org.test", DMARC_FOUND, "unit.org.test", "unit.org.test", DMARC_NO_ACTION},
        {"there.np.example", DMARC_FOUND, "np.example", "np.example", DMARC_QUARANTINE},
        {"not-there.np.example", DMARC_FOUND, "np.example", "np.example", DMARC_REJECT},
        {"late.np.example", DMARC_PENDING, "np.example", "np.example", DMARC_NOT_SAID},
        {"faulty.example", DMARC_FOUND, "faulty.example", "faulty.example", DMARC_NO_ACTION},
        {"reported.example", DMARC_FOUND, "reported.example", "reported.example", DMARC_NO_ACTION},
        {"a.shop.co.suffix", DMARC_FOUND, "co.suffix", "shop.co.suffix", DMARC_REJECT},
        {"a.below.co.suffix", DMARC_FOUND, "below.co.suffix", "below.co.suffix", DMARC_QUARANTINE},
        {"co.suffix", DMARC_FOUND, "co.suffix", "co.suffix", DMARC_REJECT},
        {"two.example", DMARC_SEVERAL, "", "two.example", DMARC_NOT_SAID},
        {"odd.example", DMARC_ABSENT, "", "odd.example", DMARC_NOT_SAID},
        /* The names between the domain and its last seven labels are not asked for. */
        {"z.y.a.b.c.d.e.f.g.h.deep", DMARC_FOUND, "c.d.e.f.g.h.deep", "c.d.e.f.g.h.deep", DMARC_REJECT},
        {"dead.example", DMARC_FAILED, "", "dead.example", DMARC_NOT_SAID},
        {"later.example", DMARC_PENDING, "", "later.example", DMARC_NOT_SAID},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        static struct zone z;
        struct dmarc_found f;
        struct pr_slice domain = pr_slice_str(cases[i].domain);
        z = (struct zone){.lines = zone};
        pr_dmarc_find(domain, zone_ask, &z, &f);
        if (f.status != cases[i].status || !pr_slice_eq_str(f.at, cases[i].at) || z.n > 9 ||
            !pr_slice_eq_str(f.organization, cases[i].organization) || pr_dmarc_policy(&f, domain) != cases[i].policy)
            fail_msg("%s: %d at %.*s of %.*s, %s, %zu questions", cases[i].domain, f.status, PR_SLICE_ARG(f.at),
                     PR_SLICE_ARG(f.organization), pr_dmarc_policy_names[pr_dmarc_policy(&f, domain)], z.n);
    }
}

static void test_alignment(void **state)
{
    static const struct {
        const char *author, *domain;
        bool dkim;
        enum dmarc_result result;
        enum dmarc_policy policy;
    } cases[] = {
        {"relaxed.example", "relaxed.example", true, DMARC_IS_PASS, DMARC_REJECT},
        {"a.relaxed.example", "b.relaxed.example", false, DMARC_IS_PASS, DMARC_REJECT},
        {"relaxed.example", "x.apart.relaxed.example", true, DMARC_IS_FAIL, DMARC_REJECT},
        {"relaxed.example", "mute.relaxed.example", true, DMARC_IS_TEMPERROR, DMARC_REJECT},
        {"relaxed.example", "notrelaxed.example", true, DMARC_IS_FAIL, DMARC_REJECT},
        {"strict.example", "a.strict.example", true, DMARC_IS_FAIL, DMARC_REJECT},
        {"strict.example", "a.strict.example", false, DMARC_IS_FAIL, DMARC_REJECT},
        {"strict.example", "STRICT.example", false, DMARC_IS_PASS, DMARC_REJECT},
        {"not-there.np.example", "", false, DMARC_IS_FAIL, DMARC_QUARANTINE}, /* t=y makes it milder */
        {"dead.example", "dead.example", true, DMARC_IS_TEMPERROR, DMARC_NOT_SAID},
        {"later.example", "later.example", true, DMARC_IS_PENDING, DMARC_NOT_SAID},
        {"odd.example", "odd.example", true, DMARC_IS_NONE, DMARC_NOT_SAID},
        {"faulty.example", "", true, DMARC_IS_NONE, DMARC_NOT_SAID},
        {"reported.example", "", true, DMARC_IS_FAIL, DMARC_NO_ACTION},
        {"zero.example", "", true, DMARC_IS_FAIL, DMARC_QUARANTINE},
        {"a.zero.example", "", true, DMARC_IS_FAIL, DMARC_NO_ACTION},
        {"ten.example", "", true, DMARC_IS_FAIL, DMARC_REJECT},
        /* A name above a record has no answer: that matters only if it could change the result. */
        {"news.dead.example", "news.dead.example", false, DMARC_IS_PASS, DMARC_REJECT},
        {"news.later.example", "news.later.example", false, DMARC_IS_PASS, DMARC_REJECT},
        {"news.dead.example", "bounce.news.dead.example", false, DMARC_IS_PASS, DMARC_REJECT},
        {"a.news.dead.example", "b.news.dead.example", true, DMARC_IS_PASS, DMARC_REJECT},
        {"news.dead.example", "relaxed.example", true, DMARC_IS_FAIL, DMARC_REJECT},
        {"news.dead.example", "", true, DMARC_IS_FAIL, DMARC_REJECT},
        {"news.dead.example", "shop.dead.example", true, DMARC_IS_TEMPERROR, DMARC_REJECT},
        {"news.later.example", "shop.later.example", true, DMARC_IS_PENDING, DMARC_REJECT},
        {"a.news.dead.example", "", true, DMARC_IS_TEMPERROR, DMARC_REJECT},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        static struct zone z;
        struct dmarc_verdict v;
        struct dmarc_identifier id = {pr_slice_str(cases[i].domain), cases[i].dkim};
        z = (struct zone){.lines = zone};
        pr_dmarc_check(pr_slice_str(cases[i].author), &id, cases[i].domain[0] != '\0', zone_ask, &z, &v);
        if (v.result != cases[i].result || v.policy != cases[i].policy)
            fail_msg("%s by %s: %s, %s", cases[i].author, cases[i].domain, pr_dmarc_result_names[v.result],
                     pr_dmarc_policy_names[v.policy]);
    }
}

static void test_record(void **state)
{
    struct dmarc_record r;
    (void)state;
    assert_true(pr_dmarc_parse(PR_SLICE_LIT("v=DMARC1;p=Reject ; aspf=s; t=y; pct=50; x=y;; rua=mailto:a@b.test"), &r));
    assert_true(r.p == DMARC_REJECT && r.strict_spf && !r.strict_dkim && r.testing && r.has_pct && r.psd == 'u');
    assert_true(pr_dmarc_parse(PR_SLICE_LIT("v=DMARC1; p=refuse; psd=maybe"), &r));
    assert_true(r.p == DMARC_NOT_SAID && r.psd == 'u');
    assert_false(pr_dmarc_parse(PR_SLICE_LIT("v=DMARC10; p=none"), &r));
    assert_false(pr_dmarc_parse(PR_SLICE_LIT(""), &r));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_walk), cmocka_unit_test(test_alignment), cmocka_unit_test(test_record)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
