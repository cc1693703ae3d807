#include "scheduler/state/month.h"

#include <time.h>

enum { DAY_S = 24 * 3600 };

static uint32_t number_at(const struct pr_config *c, time_t t)
{
    struct tm tm = {0};
    (void)(c->statistics.time_zone == NULL ? gmtime_r(&t, &tm) : localtime_r(&t, &tm));
    return (uint32_t)((tm.tm_year + 1900) * 12 + tm.tm_mon);
}

/* A search, because mktime guesses where daylight saving time skips or repeats midnight. */
static uint64_t start_ms(const struct pr_config *c, uint32_t number)
{
    struct tm first = {.tm_year = (int)(number / 12) - 1900, .tm_mon = (int)(number % 12), .tm_mday = 1};
    time_t utc = timegm(&first), before = utc - DAY_S, within = utc + DAY_S;
    while (before + 1 < within) {
        time_t middle = before + (within - before) / 2;
        *(number_at(c, middle) < number ? &before : &within) = middle;
    }
    return within < 0 ? 0 : (uint64_t)within * 1000;
}

struct month sched_month(const struct pr_config *c, uint32_t number)
{
    return (struct month){number, start_ms(c, number), start_ms(c, number + 1)};
}

uint32_t sched_month_at(const struct pr_config *c, uint64_t wall_ms, struct month *m)
{
    if (wall_ms < m->from_ms || wall_ms >= m->to_ms)
        *m = sched_month(c, number_at(c, (time_t)(wall_ms / 1000)));
    return m->number;
}
