/* consumers.h - the consumers of the event log (docs/events/consumers.md). Each has a thread on every node, and runs where
 * sched_consumer_by_shard says. Thread: start, configure and stop on the daemon's main loop; the others on any that may wait, until the stop. */
#ifndef PR_SCHEDULER_EVENTS_CONSUMERS_H
#define PR_SCHEDULER_EVENTS_CONSUMERS_H

#include "scheduler/events/event_node.h"

struct consumers;
/* Borrows all but the configuration until sched_consumers_stop. */
struct consumers *sched_consumers_start(struct event_node node, struct pr_config *config);
/* NULL is a set without consumers for all of these. */
void sched_consumers_configure(struct consumers *c, struct pr_config *config);
void sched_consumers_stop(struct consumers *c);

enum { CONSUMER_TEXT_MAX = 600 };
struct consumer_counts {
    uint64_t sent, failures, missed;
};
struct consumer_status {
    const char *name;
    enum pr_consumer_type type;
    const char *target;
    uint32_t home;
    bool by_shard;
    bool here; /* this node sends some of its events */
    /* Of this process. */
    struct consumer_counts counts;
    bool failing;
    uint64_t error_ms; /* wall time; 0: there was none */
    char error[CONSUMER_TEXT_MAX];
};
/* In the order of the configuration. The status is borrowed until the call returns. */
void sched_consumers_each(struct consumers *c, void (*fn)(void *data, const struct consumer_status *s), void *data);
/* Commits a position, from which the consumer goes on at once. to NULL: only checks. PR_ENOTFOUND, and the errors of say.h. */
PR_MUST_USE int sched_consumers_move(struct consumers *c, const char *name, const struct event_position *to);
/* The sum over the shards whose events this node sends; `next` is 0. */
struct consumer_place sched_consumers_backlog(struct consumers *c, const struct consumer_status *s);
/* Appends their metrics. */
void sched_consumers_metrics(struct consumers *c, enum pr_metrics_format format, struct pr_buf *out);

#endif
