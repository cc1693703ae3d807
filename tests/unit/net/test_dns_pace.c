/* The pace of DNS questions against a resolver that answers so many a second, under virtual time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/alloc.h"
#include "common/net/dns/dns_pace.h"

enum { STEP_MS = 10, TIMEOUT_MS = 2000, LOST_MAX = 16384, MOST_PER_STEP = 25 };

struct world {
    struct dns_pace pace;
    uint64_t step;
    uint64_t lost_ms[LOST_MAX];
    unsigned n_lost, n_repeated;
    unsigned sent, answered;
};

/* dead_names: the questions without an answer are not repeated with success. */
static void run(struct world *w, unsigned seconds, unsigned per_s, bool dead_names)
{
    w->sent = w->answered = 0;
    for (unsigned i = 0, credit = 0; i < seconds * 1000 / STEP_MS; i++, w->step++) {
        uint64_t now_ms = 1000000 + w->step * STEP_MS;
        credit = PR_MIN(credit + per_s * STEP_MS, per_s * 100);
        for (unsigned k = 0; k < MOST_PER_STEP && pr_dns_pace_take(&w->pace, now_ms, 0); k++, w->sent++) {
            uint64_t lost_ms = w->lost_ms[w->n_repeated % LOST_MAX];
            bool repeats = !dead_names && w->n_repeated < w->n_lost && now_ms >= lost_ms + TIMEOUT_MS;
            w->n_repeated += repeats;
            if (credit < 1000) {
                w->lost_ms[w->n_lost++ % LOST_MAX] = now_ms;
                continue;
            }
            credit -= 1000;
            w->answered++;
            pr_dns_pace_answered(&w->pace, now_ms, repeats ? lost_ms : 0);
        }
    }
}

static void test_follows_a_limit_and_forgets_it(void **state)
{
    (void)state;
    for (unsigned per_s = 50; per_s < 2000; per_s += per_s / 2) {
        struct world w = {0};
        run(&w, 5, per_s, false);
        run(&w, 60, per_s, false);
        assert_true(w.answered >= 54 * per_s);
        assert_in_range(w.sent, w.answered, w.answered + w.answered / 4);
        run(&w, 25, 10000, false);
        assert_int_equal(w.pace.per_s, 0);
    }
}

static void test_dead_names_set_no_limit(void **state)
{
    struct world w = {0};
    (void)state;
    run(&w, 30, 100, true);
    assert_int_equal(w.sent, w.step * MOST_PER_STEP);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_follows_a_limit_and_forgets_it),
        cmocka_unit_test(test_dead_names_set_no_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
