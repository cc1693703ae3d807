/* figures.h - the numbers that the statistics keep for one combination of names in one period.
 *
 * They are stored sparsely, as pairs of an index (one octet, ascending) and a varint. Thread: any. Errors: none; a
 * damaged list ends early. */
#ifndef PR_SCHEDULER_STATS_FIGURES_H
#define PR_SCHEDULER_STATS_FIGURES_H

#include "common/base/buf.h"
#include "common/delivery/replies/failure.h"

/* Stored: never renumber. */
enum stats_figure {
    STATS_ACCEPTED,
    STATS_DELIVERED,
    STATS_DEFERRED, /* attempts, not recipients */
    STATS_BOUNCED,
    STATS_BOUNCED_LATER,
    STATS_EXPIRED,
    STATS_DELETED,
    STATS_COMPLAINED,
    STATS_UNSUBSCRIBED,
    STATS_SUPPRESSED,
    STATS_EVENT_COUNTS,
    STATS_WAITING = STATS_EVENT_COUNTS, /* these two are of the present: see waiting.h */
    STATS_HELD_BACK,
    STATS_OPENED, /* these two count recipients, without machines */
    STATS_CLICKED,
    STATS_COUNTS,
    /* Accepted recipients whose provider turned out to be this one, or another. A query adds them to STATS_ACCEPTED. */
    STATS_MOVED_IN = 14,
    STATS_MOVED_OUT,
    STATS_BOUNCES = 16, /* by class: sched_stats_bounce_figure */
    STATS_OPENED_WITH_MACHINES = 46,
    STATS_CLICKED_WITH_MACHINES,
    STATS_DELAYS = 48, /* the histogram of the time to delivery */
    STATS_FIRST = 172, /* these two are times in seconds, and are not added */
    STATS_LAST,
    STATS_FIGURES,
};
enum { STATS_ATTEMPTS = 1U << STATS_DELIVERED | 1U << STATS_DEFERRED | 1U << STATS_BOUNCED };
/* The others are of the present. */
static inline bool sched_stats_is_of_events(size_t count) { return count != STATS_WAITING && count != STATS_HELD_BACK; }
extern const char *const sched_stats_count_names[STATS_COUNTS];

struct stats_figures {
    uint64_t of[STATS_FIGURES];
};

unsigned sched_stats_bounce_figure(enum pr_failure failure);
unsigned sched_stats_delay_figure(uint64_t delay_ms);
/* Within an eighth of the true value. -1: nothing was delivered. */
int64_t sched_stats_percentile_ms(const struct stats_figures *f, unsigned percent);

/* Appends one pair, unless the value is 0. */
void sched_stats_figure_put(unsigned figure, uint64_t value, struct pr_buf *out);
/* Appends the sum of two lists. */
void sched_stats_figures_merge(struct pr_slice a, struct pr_slice b, struct pr_buf *out);
/* The sum of the counts whose bits are set. */
uint64_t sched_stats_figures_weight(struct pr_slice list, unsigned counts);
void sched_stats_figures_add(struct stats_figures *f, struct pr_slice list);
/* Stops at 0. */
void sched_stats_figures_subtract(struct stats_figures *f, struct pr_slice list);
void sched_stats_figures_sum(struct stats_figures *f, const struct stats_figures *more);

#endif
