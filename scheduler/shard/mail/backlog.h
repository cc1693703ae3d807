/* backlog.h - mail that waits for the same daily budgets, and how much of it can leave before it expires.
 *
 * Each leader counts its own mail (shard_backlog.h), and keeps the counts as lines of the row "backlog/N" in shard 0.
 *
 * Thread: the shard's. Results are in s->turn. */
#ifndef PR_SCHEDULER_SHARD_MAIL_BACKLOG_H
#define PR_SCHEDULER_SHARD_MAIL_BACKLOG_H

#include "scheduler/shard/shard_flows.h"

struct backlog_line {
    struct pr_slice pool;
    uint8_t class_;
    uint64_t release_day;   /* of scheduled mail; 0: it is due today */
    struct pr_slice budget; /* a provider, a destination or "other"; empty if the pool has only relays */
    uint64_t expiry_ms;     /* rounded down by sched_forecast_last_opening */
    uint64_t messages;
};

/* Sets the pool, class and budget of the flow's mail. False: a source without a budget can take it. */
bool sched_backlog_of_flow(struct shard *s, const struct flow_entry *f, struct backlog_line *ret);
/* Lines with the same pool id share the caps of relays. Those with the same id also share their warm-up budgets. */
uint64_t sched_backlog_pool_id(const struct backlog_line *l);
uint64_t sched_backlog_id(const struct backlog_line *l);
/* A stored line is this key, followed by the number of messages. */
void sched_backlog_key(const struct backlog_line *l, struct pr_buf *out);

struct backlog_room {
    uint64_t own, shared; /* until the expiry, by warm-ups (UINT64_MAX: any number) and by capped relays */
    uint64_t used_today;
    size_t n_budgets;
};
struct backlog_room sched_backlog_room(struct shard *s, const struct backlog_line *l);

struct backlog_lines {
    struct backlog_line *of;
    size_t n;
};
/* What the shards have published, apart from the one with this name. */
struct backlog_lines sched_backlog_read(struct shard *s, struct pr_slice except);

struct backlog_verdict {
    bool too_much;      /* reported or not */
    size_t n_budgets;   /* that were read */
    struct pr_map sums; /* by id and by pool id; free it with pr_map_fini_all */
};
/* Compares the published counts with the budgets. Shard 0 reports the pools whose mail will expire. Counts lag while
 * mail leaves, so an excess that today's mail could explain is reported only if it is `lasting`. */
struct backlog_verdict sched_backlog_judge(struct shard *s, bool lasting);
/* The messages that the other backlogs of the pool need its relays for. */
uint64_t sched_backlog_other_overflow(const struct backlog_verdict *v, const struct wire_backlog *b);

#endif
