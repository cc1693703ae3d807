/* hours.h - the hours of each day in which a campaign's mail may leave, by the clock of a time zone.
 *
 * They are open whenever that clock shows a time within them, so a change of daylight saving time can shorten or
 * lengthen them. Times are by the wall clock. Pure functions. Thread: any. */
#ifndef PR_SCHEDULER_CORE_HOURS_HOURS_H
#define PR_SCHEDULER_CORE_HOURS_HOURS_H

#include "common/base/buf.h"

enum { HOURS_MINUTE_MS = 60 * 1000, HOURS_DAY_MINUTES = 24 * 60 };

struct sched_hours {
    uint32_t from, to; /* minutes after midnight; they differ, and `to` is on the next day if it is less */
    void *zone;        /* NULL: its rules are unknown, so the hours never begin */
    int32_t (*offset_s)(void *zone, uint64_t at_ms); /* from UTC */
};

/* Sets `from` and `to` from a text like "08:00-20:00". Returns NULL, or what is wrong with it. */
const char *sched_hours_parse(struct pr_slice text, struct sched_hours *h);
void sched_hours_write(const struct sched_hours *h, struct pr_buf *out);

/* In the following, h NULL stands for all hours. */
bool sched_hours_are_open(const struct sched_hours *h, uint64_t at_ms);
/* The first time within the hours at which they have been open for open_ms since from_ms; with 0, their next
 * opening. UINT64_MAX: not within a year. */
uint64_t sched_hours_after(const struct sched_hours *h, uint64_t from_ms, uint64_t open_ms);
/* The last time within the hours from from_ms up to and including until_ms; 0: there is none. */
uint64_t sched_hours_last(const struct sched_hours *h, uint64_t from_ms, uint64_t until_ms);

#endif
