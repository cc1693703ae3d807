/* The objective for transactional mail: its counts against a list of every message, the periods, and the burn rates. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/base/rng.h"
#include "scheduler/objective/burn.h"
#include "scheduler/objective/deadlines.h"

enum { WITHIN_MS = 10000, MESSAGES = 2000, SEEDS = 20, MINUTE_MS = 60000, HOUR_MS = 60 * MINUTE_MS };
static const uint64_t start_ms = 1800000000000;

struct mail {
    struct due_message m;
    bool waits;
};

struct world {
    struct pr_rng rng;
    pr_wall now;
    struct deadlines deadlines;
    struct mail mail[MESSAGES];
    size_t n;
    uint64_t stored_s;
    uint64_t of_former_leaders[MAIL_CLASS_NR][TALLY_RESULT_NR], ended[MAIL_CLASS_NR][TALLY_RESULT_NR];
};

static void arrive(struct world *w)
{
    uint64_t planned_ms = pr_rng_below(&w->rng, 4) == 0 ? pr_rng_below(&w->rng, (uint64_t)5 * MINUTE_MS) : 0;
    const enum mail_class class_ = (enum mail_class)pr_rng_below(&w->rng, MAIL_CLASS_NR);
    w->mail[w->n] = (struct mail){{class_, w->now.ms + planned_ms}, true};
    sched_deadlines_add(&w->deadlines, w->mail[w->n++].m);
}

static void end_one(struct world *w)
{
    size_t among = pr_rng_below(&w->rng, 3) == 0 || w->n < 30 ? w->n : 30;
    struct mail *x = &w->mail[w->n - 1 - pr_rng_below(&w->rng, among)];
    bool delivered = x->m.due_ms <= w->now.ms && pr_rng_below(&w->rng, 5) > 0;
    if (!x->waits)
        return;
    x->waits = false;
    if (w->now.ms > x->m.due_ms + WITHIN_MS)
        w->ended[x->m.class_][TALLY_LATE]++;
    else if (delivered)
        w->ended[x->m.class_][TALLY_ON_TIME]++;
    sched_deadlines_end(&w->deadlines, x->m, delivered, w->now);
    sched_deadlines_remove(&w->deadlines, x->m);
}

static void change_leader(struct world *w)
{
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++)
        for (unsigned r = 0; r < TALLY_RESULT_NR; r++)
            w->of_former_leaders[c][r] += w->deadlines.classes[c].totals[r];
    sched_deadlines_fini(&w->deadlines);
    w->deadlines = (struct deadlines){.within_ms = WITHIN_MS, .counted_s = w->stored_s};
    for (size_t i = 0; i < w->n; i++)
        if (w->mail[i].waits)
            sched_deadlines_add(&w->deadlines, w->mail[i].m);
}

static void check_class(const struct world *w, enum mail_class c)
{
    uint64_t late = 0, oldest_ms = 0;
    for (const struct mail *x = w->mail; x < w->mail + w->n; x++) {
        uint64_t second_ends_ms = x->m.due_ms / 1000 * 1000 + 1000;
        if (!x->waits || x->m.class_ != c)
            continue;
        late += second_ends_ms + WITHIN_MS <= w->now.ms;
        if (second_ends_ms + oldest_ms < w->now.ms)
            oldest_ms = w->now.ms - second_ends_ms;
    }
    const struct class_deadlines *found = &w->deadlines.classes[c];
    assert_int_equal(found->late_waiting, late);
    assert_int_equal(found->totals[TALLY_LATE] + w->of_former_leaders[c][TALLY_LATE], w->ended[c][TALLY_LATE] + late);
    assert_int_equal(found->totals[TALLY_ON_TIME] + w->of_former_leaders[c][TALLY_ON_TIME], w->ended[c][TALLY_ON_TIME]);
    assert_int_equal(sched_deadlines_oldest_ms(&w->deadlines, c, w->now), oldest_ms);
}

static void count_overdue(struct world *w)
{
    uint64_t until_s = sched_deadlines_overdue_s(&w->deadlines, w->now);
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++)
        if (sched_deadlines_uncounted(&w->deadlines, c, until_s) > 0)
            w->stored_s = until_s;
    sched_deadlines_advance(&w->deadlines, until_s, w->now);
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++)
        check_class(w, c);
}

static void each_message_counts_once(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world w = {.now = {start_ms}, .deadlines.within_ms = WITHIN_MS};
        print_message("seed %u\n", (unsigned)seed);
        pr_rng_init(&w.rng, seed);
        while (w.n < MESSAGES) {
            uint64_t choice = pr_rng_below(&w.rng, 100);
            w.now.ms += pr_rng_below(&w.rng, choice == 50 ? MINUTE_MS : 300);
            if (choice < 35 || w.n == 0)
                arrive(&w);
            else if (choice < 90)
                end_one(&w);
            else if (choice < 99)
                count_overdue(&w);
            else
                change_leader(&w);
        }
        sched_deadlines_fini(&w.deadlines);
    }
}

static void a_clock_that_is_set_back_hides_nothing(void **state)
{
    struct deadlines d = {.within_ms = WITHIN_MS, .counted_s = (start_ms + HOUR_MS) / 1000};
    const struct due_message m = {MAIL_CLASS_TRANSACTIONAL, start_ms};
    (void)state;
    sched_deadlines_add(&d, m);
    for (pr_wall now = {start_ms}; now.ms < start_ms + MINUTE_MS; now.ms += 1000)
        sched_deadlines_advance(&d, sched_deadlines_overdue_s(&d, now), now);
    assert_int_equal(d.classes[m.class_].totals[TALLY_LATE], 1);
    assert_int_equal(d.classes[m.class_].late_waiting, 1);
    sched_deadlines_fini(&d);
}

static void periods_end(void **state)
{
    static const uint64_t minutes[MAIL_PERIOD_NR] = {5, 30, 60, 360, 1440};
    struct tally t = {0};
    (void)state;
    sched_tally_add(&t, (pr_wall){start_ms}, TALLY_LATE, 7);
    for (unsigned p = 0; p < MAIL_PERIOD_NR; p++) {
        uint64_t end_ms = start_ms + minutes[p] * MINUTE_MS;
        assert_int_equal(sched_tally_read(&t, (pr_wall){end_ms}).late[p], 7);
        assert_int_equal(sched_tally_read(&t, (pr_wall){end_ms + (p > MAIL_LAST_1H ? HOUR_MS : MINUTE_MS)}).late[p], 0);
    }
}

static void burn_rates(void **state)
{
    static const struct {
        struct mail_timeliness t;
        unsigned objective;
        struct burn wanted;
    } cases[] = {
        {{{0}, {0}, 0}, 9900, {false, MAIL_PERIOD_NR}},
        {{{0}, {4, 4, 4, 4, 4}, 4}, 9900, {false, MAIL_PERIOD_NR}},
        {{{0}, {5, 5, 5, 5, 5}, 0}, 9900, {false, MAIL_LAST_1H}},
        {{{85, 85, 85, 9000, 9000}, {15, 15, 15, 15, 15}, 15}, 9900, {false, MAIL_LAST_1H}},
        {{{86, 86, 86, 9000, 9000}, {14, 14, 14, 14, 14}, 14}, 9900, {false, MAIL_PERIOD_NR}},
        {{{93, 93, 93, 93, 93}, {7, 7, 7, 7, 7}, 0}, 9900, {false, MAIL_LAST_6H}},
        {{{9, 50, 50, 50, 50}, {0, 0, 50, 50, 50}, 0}, 9900, {false, MAIL_PERIOD_NR}}, /* it is over */
        {{{0, 0, 0, 0, 20}, {0, 0, 0, 0, 100}, 100}, 9900, {true, MAIL_PERIOD_NR}},    /* they wait for midnight */
        {{{9, 9, 9, 9, 990}, {0, 0, 0, 0, 10}, 50}, 9900, {false, MAIL_PERIOD_NR}},    /* days of mistyped domains */
        {{{0}, {9, 9, 9, 9, 9}, 0}, 5000, {false, MAIL_LAST_1H}},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct burn b = sched_burn_judge(&cases[i].t, cases[i].objective);
        if (b.waiting != cases[i].wanted.waiting || b.period != cases[i].wanted.period)
            fail_msg("case %zu", i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_message_counts_once),
        cmocka_unit_test(a_clock_that_is_set_back_hides_nothing),
        cmocka_unit_test(periods_end),
        cmocka_unit_test(burn_rates),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
