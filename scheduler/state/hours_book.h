/* hours_book.h - the sending hours of campaigns, as a shard has stored them, with the rules of their time zones.
 *
 * Owns: all that it returns. All zero is an empty book. Thread: one at a time. Errors: those of the store. */
#ifndef PR_SCHEDULER_STATE_HOURS_BOOK_H
#define PR_SCHEDULER_STATE_HOURS_BOOK_H

#include "common/base/map.h"
#include "scheduler/core/hours/hours.h"
#include "scheduler/storage/queue/rows.h"

#define HOURS_ANY "any" /* in place of hours: there are none */

struct campaign_hours {
    struct sched_hours hours;
    struct pr_slice name; /* as in campaign_rows.h */
    struct pr_slice time_zone;
    uint64_t set_ms;
};

struct hours_book {
    struct pr_map campaigns; /* name -> struct campaign_hours */
    struct pr_map zones;
    struct pr_arena arena;
};

PR_MUST_USE int sched_hours_book_read(struct hours_book *b, struct stage *stage);
/* Replaces the campaign's hours in the book with what a user has written. Returns NULL, or what is wrong with that. */
const char *sched_hours_book_set(struct hours_book *b, struct pr_slice name, struct pr_slice hours,
                                 struct pr_slice time_zone);
/* NULL: it has none. */
const struct campaign_hours *sched_hours_book_find(const struct hours_book *b, struct pr_slice name);
void sched_hours_book_fini(struct hours_book *b);

/* For the functions of hours.h; h may be NULL. */
static inline const struct sched_hours *sched_hours_of(const struct campaign_hours *h)
{
    return h == NULL ? NULL : &h->hours;
}

#endif
