/* Which site a domain belongs to, and when it is asked for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "common/base/alloc.h"
#include "scheduler/core/site_book.h"

static struct site_book book;

static int setup(void **state)
{
    (void)state;
    sched_sites_init(&book);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    sched_sites_fini(&book);
    return 0;
}

static bool answer(struct site_domain *d, const char *host, uint64_t at_ms)
{
    struct pr_slice hosts[1] = {pr_slice_str(host)};
    return sched_sites_answer(&book, d, hosts, host[0] != '\0', SITE_FRESH_MIN_MS, (pr_mono){at_ms});
}

static struct site_domain *join(const char *name) { return sched_sites_join(&book, pr_slice_str(name)); }

static void test_domains_with_one_exchanger_share_a_site(void **state)
{
    struct site_domain *a = join("a.example"), *b = join("b.example"), *c = join("c.example");
    (void)state;
    assert_true(answer(a, "mx.big.example", 0) && answer(b, "mx.big.example", 0) && answer(c, "mx.c.example", 0));
    assert_ptr_equal(a->site, b->site);
    assert_ptr_not_equal(a->site, c->site);
    assert_string_equal(c->site->name, "mx:mx.c.example");
    sched_sites_leave(&book, a);
    sched_sites_leave(&book, b);
    sched_sites_leave(&book, c);
}

static void test_prefetch_asks_for_all_but_few_at_a_time(void **state)
{
    struct site_domain *all[3 * SITE_PREFETCH_MAX];
    (void)state;
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++) {
        char name[32];
        (void)snprintf(name, sizeof name, "d%zu.example", i);
        all[i] = join(name);
    }
    for (size_t answered = 0, asked = 0; answered < PR_ARRAY_LEN(all); answered++) {
        sched_sites_prefetch(&book, (pr_mono){0});
        while (sched_sites_next(&book, (pr_mono){0}) != NULL)
            asked++;
        assert_int_equal(asked, PR_MIN(answered + SITE_PREFETCH_MAX, PR_ARRAY_LEN(all)));
        assert_true(sched_sites_is_pending(all[answered]) && answer(all[answered], "", 0));
    }
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++)
        sched_sites_leave(&book, all[i]);
}

static void test_asks_once_and_again_when_the_answer_is_old(void **state)
{
    struct site_domain *a = join("a.example");
    (void)state;
    assert_null(sched_sites_next(&book, (pr_mono){0}));
    sched_sites_use(&book, a, PR_SLICE_LIT("shop"), (pr_mono){0});
    sched_sites_use(&book, a, PR_SLICE_LIT("shop"), (pr_mono){0});
    assert_ptr_equal(sched_sites_next(&book, (pr_mono){0}), a);
    sched_sites_use(&book, a, PR_SLICE_LIT("shop"), (pr_mono){1});
    assert_null(sched_sites_next(&book, (pr_mono){1}));
    assert_true(answer(a, "mx.example", 2));
    sched_sites_use(&book, a, PR_SLICE_LIT("shop"), (pr_mono){SITE_FRESH_MIN_MS});
    assert_null(sched_sites_next(&book, (pr_mono){SITE_FRESH_MIN_MS}));
    sched_sites_use(&book, a, PR_SLICE_LIT("shop"), (pr_mono){SITE_FRESH_MIN_MS + 2});
    assert_ptr_equal(sched_sites_next(&book, (pr_mono){SITE_FRESH_MIN_MS + 2}), a);
    assert_false(answer(a, "mx.example", SITE_FRESH_MIN_MS + 3));
    sched_sites_leave(&book, a);
}

static void test_a_late_first_answer_is_asked_of_others_once(void **state)
{
    struct site_domain *a = join("a.example"), *b = join("b.example");
    (void)state;
    sched_sites_use(&book, a, PR_SLICE_LIT("shop"), (pr_mono){0});
    sched_sites_use(&book, b, PR_SLICE_LIT("shop"), (pr_mono){0});
    assert_true(sched_sites_next(&book, (pr_mono){0}) == a && sched_sites_next(&book, (pr_mono){0}) == b);
    assert_true(answer(a, "mx.example", 1));
    assert_null(sched_sites_late(&book, (pr_mono){SITE_LATE_MS - 1}));
    assert_ptr_equal(sched_sites_late(&book, (pr_mono){SITE_LATE_MS}), b);
    assert_null(sched_sites_late(&book, (pr_mono){SITE_LATE_MS}));
    sched_sites_leave(&book, a);
    sched_sites_leave(&book, b);
}

static void test_gives_up_when_nobody_answers(void **state)
{
    struct site_domain *a = join("a.example");
    uint64_t now = 0;
    (void)state;
    sched_sites_use(&book, a, PR_SLICE_LIT("shop"), (pr_mono){now});
    for (int i = 0; i < SITE_TRIES; i++, now += SITE_AGAIN_MS) {
        assert_null(sched_sites_given_up(&book, (pr_mono){now}));
        assert_ptr_equal(sched_sites_next(&book, (pr_mono){now}), a);
    }
    assert_null(sched_sites_next(&book, (pr_mono){now}));
    assert_ptr_equal(sched_sites_given_up(&book, (pr_mono){now}), a);
    assert_true(a->known && a->site == NULL && book.questions.held == 0);
    assert_true(answer(a, "mx.example", now)); /* a late answer counts */
    sched_sites_leave(&book, a);
}

static void test_open_questions_are_limited(void **state)
{
    struct site_domain *d[SITE_ASKED_MAX + 1];
    char name[32];
    (void)state;
    for (int i = 0; i <= SITE_ASKED_MAX; i++) {
        (void)snprintf(name, sizeof name, "d%d.example", i);
        d[i] = join(name);
        sched_sites_use(&book, d[i], PR_SLICE_LIT("shop"), (pr_mono){0});
    }
    for (int i = 0; i < SITE_ASKED_MAX; i++)
        assert_ptr_equal(sched_sites_next(&book, (pr_mono){0}), d[i]);
    assert_null(sched_sites_next(&book, (pr_mono){0}));
    assert_true(answer(d[3], "mx.example", 0));
    assert_ptr_equal(sched_sites_next(&book, (pr_mono){0}), d[SITE_ASKED_MAX]);
    for (int i = 0; i <= SITE_ASKED_MAX; i++)
        sched_sites_leave(&book, d[i]);
}

static void test_one_tenant_leaves_questions_for_others(void **state)
{
    struct site_domain *d[2 * SITE_ASKED_MAX];
    char name[32];
    (void)state;
    book.shared = true;
    for (int i = 0; i < 2 * SITE_ASKED_MAX; i++) {
        (void)snprintf(name, sizeof name, "d%d.example", i);
        d[i] = join(name);
        sched_sites_use(&book, d[i], PR_SLICE_LIT("loud"), (pr_mono){0});
        (void)sched_sites_next(&book, (pr_mono){0});
    }
    for (int i = 2 * SITE_ASKED_MAX - 10; i < 2 * SITE_ASKED_MAX; i++) {
        sched_sites_use(&book, d[i], PR_SLICE_LIT("quiet"), (pr_mono){0});
        sched_sites_use(&book, d[i], PR_SLICE_LIT("loud"), (pr_mono){0});
        assert_ptr_equal(sched_sites_next(&book, (pr_mono){0}), d[i]);
    }
    for (int i = 0; i < 2 * SITE_ASKED_MAX; i++)
        sched_sites_leave(&book, d[i]);
    book.shared = false;
}

/* Each shard has the domains of its mail, up to a hundred thousand and more. */
static void test_compact(void **state)
{
    (void)state;
    assert_true(sizeof(struct site_domain) <= 128);
}

static void test_keeps_its_site_when_a_look_up_fails(void **state)
{
    struct site_domain *a = join("a.example");
    (void)state;
    assert_true(answer(a, "mx.example", 0));
    assert_false(answer(a, "", 1));
    assert_string_equal(a->site->name, "mx:mx.example");
    sched_sites_leave(&book, a);
}

/* Two name servers with different answers must not send the mail to and fro for ever. */
static void test_stays_where_it_is_when_answers_disagree(void **state)
{
    struct site_domain *a = join("a.example");
    int moves = 0;
    (void)state;
    (void)answer(a, "mx0.example", 0);
    for (uint64_t i = 1; i < 20; i++)
        moves += answer(a, i % 2 == 0 ? "mx0.example" : "mx1.example", i);
    assert_int_equal(moves, SITE_CHANGES);
    assert_true(a->unsteady);
    assert_true(answer(a, "mx2.example", SITE_STEADY_MS + 20));
    assert_false(a->unsteady);
    sched_sites_leave(&book, a);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_domains_with_one_exchanger_share_a_site),
        TEST(test_prefetch_asks_for_all_but_few_at_a_time),
        TEST(test_asks_once_and_again_when_the_answer_is_old),
        TEST(test_a_late_first_answer_is_asked_of_others_once),
        TEST(test_gives_up_when_nobody_answers),
        TEST(test_open_questions_are_limited),
        TEST(test_one_tenant_leaves_questions_for_others),
        TEST(test_compact),
        TEST(test_keeps_its_site_when_a_look_up_fails),
        TEST(test_stays_where_it_is_when_answers_disagree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
