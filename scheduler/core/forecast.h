/* forecast.h - how much waiting mail a set of daily budgets lets out, and by when. It assumes that receivers accept
 * the mail, and that the higher classes keep their recent volume.
 *
 * Pure functions. Thread: any. */
#ifndef PR_SCHEDULER_CORE_FORECAST_H
#define PR_SCHEDULER_CORE_FORECAST_H

#include "scheduler/core/hours/hours.h"
#include "scheduler/core/quota.h"

struct forecast_budget {
    struct quota_calendar calendar;
    struct warmup_record record; /* as stored, of any day; all zero: there is none */
};

struct forecast {
    const struct forecast_budget *budgets;
    size_t n;
    enum mail_class class_;
    pr_wall from; /* now, or the release of scheduled mail */
    bool at_best; /* the higher classes send a few messages fewer each day, and only after a budget has opened */
    const struct sched_hours *hours; /* of the mail's campaign; or NULL */
};

/* The messages that can leave until then. UINT64_MAX: any number. */
uint64_t sched_forecast_room(const struct forecast *f, pr_wall until);
/* When the last of so many messages can leave. 0: not within a year. */
pr_wall sched_forecast_end(const struct forecast *f, uint64_t messages);
/* The same if other mail takes a little less than expected. */
pr_wall sched_forecast_earliest(struct forecast f, uint64_t messages);
/* The same if it takes a little more: once, or on each day if the budgets have seen none yet. In the day's last hour
 * there is no time for that before midnight. */
pr_wall sched_forecast_latest(struct forecast f, uint64_t messages, bool begins_now);
/* The latest time, up to this one, at which budgets let more mail out. */
pr_wall sched_forecast_last_opening(pr_wall time);

#endif
