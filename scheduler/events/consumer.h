/* consumer.h - one consumer on this node: a thread that, while the node leads a shard that stores its position, reads batches, gives them to the
 * outlet, and commits the position behind those that are safe. Private to consumers.c.
 *
 * An outlet may hang where nothing interrupts it (a dead NFS server, a name look-up), and nobody waits for that. So the thread touches the
 * node only inside a lock, which it never holds in the outlet, and after sched_follower_abandon not at all. */
#ifndef PR_SCHEDULER_EVENTS_CONSUMER_H
#define PR_SCHEDULER_EVENTS_CONSUMER_H

#include "scheduler/events/consumers.h"
#include "scheduler/events/follower.h"

struct consumer_options {
    struct event_node node;
    struct pr_config *config;
    const struct pr_conf_consumer *conf;
    struct consumer *before; /* the dismissed one of the same name, whose place and counts it takes; or NULL */
};
struct consumer *sched_consumer_start(const struct consumer_options *o);
/* Any thread. */
struct consumer *sched_consumer_ref(struct consumer *k);
void sched_consumer_unref(struct consumer *k);
const char *sched_consumer_name(const struct consumer *k);
/* What its thread knows; the caller fills in `home`, `by_shard` and `here`. */
void sched_consumer_status(struct consumer *k, struct consumer_status *ret);
PR_MUST_USE int sched_consumer_move(struct consumer *k, const struct event_position *to);

/* After a reload. False: its settings are other ones now, and it needs a successor. */
bool sched_consumer_keep(struct consumer *k, struct pr_config *config, const struct pr_conf_consumer *conf);
/* Tells the thread to end, and returns at once. retired: nobody will send to its target any more, also after a start. */
void sched_consumer_dismiss(struct consumer *k, bool retired);
bool sched_consumer_same_target(const struct consumer *a, const struct consumer *b);
/* To join or abandon it. */
struct follower *sched_consumer_follower(struct consumer *k);

#endif
