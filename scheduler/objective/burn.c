#include "scheduler/objective/burn.h"

#include "common/base/alloc.h"

enum { LATE_MIN = 5 /* fewer may be one greylisting host */ };

/* They use 2% and 5% of the budget of 30 days. */
static const struct {
    enum mail_period period, end;
    double rate;
} rules[] = {{MAIL_LAST_1H, MAIL_LAST_5M, 14.4}, {MAIL_LAST_6H, MAIL_LAST_30M, 6}};

/* A loose objective could otherwise not be missed, even if no mail left. */
static bool exceeds(uint64_t late, uint64_t all, double rate, unsigned objective)
{
    return (double)late > (double)all * PR_MIN(rate * (BURN_WHOLE - objective) / BURN_WHOLE, 0.5);
}

static uint64_t all_of(const struct mail_timeliness *t, enum mail_period p) { return t->on_time[p] + t->late[p]; }

struct burn sched_burn_judge(const struct mail_timeliness *t, unsigned objective)
{
    struct burn b = {.period = MAIL_PERIOD_NR};
    b.waiting = t->waiting >= LATE_MIN && exceeds(t->waiting, all_of(t, MAIL_LAST_1D), rules[0].rate, objective);
    for (size_t i = 0; i < PR_ARRAY_LEN(rules) && b.period == MAIL_PERIOD_NR; i++) {
        const enum mail_period p = rules[i].period, end = rules[i].end;
        if (t->late[p] >= LATE_MIN && exceeds(t->late[p], all_of(t, p), rules[i].rate, objective) &&
            exceeds(t->late[end], all_of(t, end), rules[i].rate, objective))
            b.period = p;
    }
    return b;
}
