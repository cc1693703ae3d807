/* tally.h - turns what has happened into cells for the journal. All zero is empty. Thread: one at a time. */
#ifndef PR_SCHEDULER_STATS_TALLY_H
#define PR_SCHEDULER_STATS_TALLY_H

#include "scheduler/stats/core/cells.h"
#include "scheduler/stats/core/figures.h"

struct stats_tally {
    struct stats_cells cells;
    struct pr_buf key, figures, text;
};

struct stats_outcome {
    uint64_t time_s;
    struct stats_names names;
    uint64_t counts[STATS_COUNTS];
    uint64_t delay_ms;       /* of those delivered */
    enum pr_failure failure; /* of those deferred or bounced */
    struct pr_slice pattern; /* of their refusal; may be empty */
    struct pr_slice tags;    /* with commas between them */
    uint64_t opened_with_machines, clicked_with_machines;
};
void sched_stats_tally_outcome(struct stats_tally *t, const struct stats_outcome *o);
/* The same for the link that was clicked. */
void sched_stats_tally_link(struct stats_tally *t, const struct stats_outcome *o, struct pr_slice link);
/* One recipient was accepted under these names, and belongs to that provider. */
void sched_stats_tally_move(struct stats_tally *t, struct stats_fact accepted, struct pr_slice provider);
/* Counting the same time twice changes nothing. The reason is the name STATS_TEXT. */
void sched_stats_tally_backoff(struct stats_tally *t, const struct stats_names *names, uint64_t from_s, uint64_t to_s,
                               uint64_t now_s);
void sched_stats_tally_fini(struct stats_tally *t);

#endif
