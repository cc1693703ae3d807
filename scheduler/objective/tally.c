#include "scheduler/objective/tally.h"

#include <string.h>

#include "common/base/alloc.h"

enum { MINUTE_MS = 60 * 1000, HOUR_MINUTES = 60 };

static const struct {
    unsigned first, n;
} periods[MAIL_PERIOD_NR] = {
    [MAIL_LAST_5M] = {0, 6},
    [MAIL_LAST_30M] = {0, 31},
    [MAIL_LAST_1H] = {0, TALLY_MINUTES},
    [MAIL_LAST_6H] = {TALLY_MINUTES, 7},
    [MAIL_LAST_1D] = {TALLY_MINUTES, TALLY_HOURS},
};

static void shift(uint64_t *counts, size_t n, uint64_t steps)
{
    steps = PR_MIN(steps, n);
    memmove(counts + steps, counts, (n - steps) * sizeof *counts);
    memset(counts, 0, steps * sizeof *counts);
}

/* If the clock was set back, the counts keep their ages. */
static void move_on(struct tally *t, pr_wall now)
{
    uint64_t minute = now.ms / MINUTE_MS;
    for (unsigned r = 0; minute > t->minute && r < TALLY_RESULT_NR; r++) {
        shift(t->counts[r], TALLY_MINUTES, minute - t->minute);
        shift(t->counts[r] + TALLY_MINUTES, TALLY_HOURS, minute / HOUR_MINUTES - t->minute / HOUR_MINUTES);
    }
    t->minute = minute;
}

void sched_tally_add(struct tally *t, pr_wall now, enum tally_result result, uint64_t messages)
{
    move_on(t, now);
    t->counts[result][0] += messages;
    t->counts[result][TALLY_MINUTES] += messages;
}

struct mail_timeliness sched_tally_read(struct tally *t, pr_wall now)
{
    struct mail_timeliness sums = {0};
    move_on(t, now);
    for (unsigned p = 0; p < MAIL_PERIOD_NR; p++)
        for (unsigned i = periods[p].first; i < periods[p].first + periods[p].n; i++) {
            sums.on_time[p] += t->counts[TALLY_ON_TIME][i];
            sums.late[p] += t->counts[TALLY_LATE][i];
        }
    return sums;
}
