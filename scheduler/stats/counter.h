/* counter.h - counts the next events of one shard's log. Thread: one at a time. Errors: those of the store. */
#ifndef PR_SCHEDULER_STATS_COUNTER_H
#define PR_SCHEDULER_STATS_COUNTER_H

#include "common/delivery/replies/replies.h"
#include "scheduler/events/position.h"
#include "scheduler/state/silence.h"
#include "scheduler/stats/usage.h"

struct stats_counter {
    struct replicas *shards;
    const struct pr_replies *rules;
    bool counts_tags;         /* every member can read such cells */
    struct pr_buf cells;      /* the command borrows them until the next call */
    struct usage_count usage; /* the caller initialises it for each count of events */
    struct pr_map outages;    /* by provider: the failures to connect since its last other result */
};
void sched_stats_counter_fini(struct stats_counter *c);

/* They borrow from the event, the rules and `room`. */
struct stats_names sched_stats_names_of(const struct stats_counter *c, const struct event *e, struct pr_buf *room);
/* True if the last attempts that this node has counted there all ended before MAIL. */
bool sched_stats_is_unreachable(const struct stats_counter *c, struct pr_slice provider);

/* from: the stored position. *ret_more: the log has further events. */
PR_MUST_USE int sched_stats_count_events(struct stats_counter *c, struct replicas *shards, uint32_t shard,
                                         uint64_t from, struct cmd_stats *ret, bool *ret_more);
/* The last minutes of the providers' back-offs, whose times are those of the wall clock. */
struct cmd_stats sched_stats_count_backoffs(struct stats_counter *c, const struct silences *l, uint64_t now_s);
/* Sets the names of the mail that it holds back. False: that is too little to be shown, or nothing. */
struct silence;
struct stats_names;
bool sched_stats_backoff_scope(const struct silence *x, struct stats_names *names);
/* Once a name has a new holder, the earlier one's mail is counted under this name. It replaces `room`. */
struct pr_slice sched_stats_former_name(struct pr_slice tenant, struct pr_buf *room);

#endif
