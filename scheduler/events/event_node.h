/* event_node.h - what the readers of the log need of their node, and where a consumer stands as that node sees it.
 *
 * Borrows: all. Thread: any, between enter and leave of the replicas. Errors: PR_EIO, PR_ECORRUPT from the store. */
#ifndef PR_SCHEDULER_EVENTS_EVENT_NODE_H
#define PR_SCHEDULER_EVENTS_EVENT_NODE_H

#include "scheduler/events/position.h"

struct consumer_order;

struct event_node {
    struct replicas *shards;
    struct writes *writes;
    struct pr_log *log;
    bool (*has_places)(void *data); /* the cluster's record does */
    void *data;
    struct keyring *keyring;     /* scheduler/state/seal.h */
    struct customers *customers; /* scheduler/shard/customers.h */
};

/* True: the leader of each shard sends that shard's events (shard_position.h). False: the leader of the consumer's
 * home sends all. It never becomes false again, also not by a restore onto one machine. */
bool sched_consumer_by_shard(const struct event_node *n, const char *name, struct consumer_order *ret);

struct consumer_place {
    uint64_t next;           /* 0: it has not begun */
    uint64_t behind, lag_ms; /* events from there on, wanted or not, and the age of the oldest one */
    uint64_t missed;
};

static inline void sched_consumer_place_add(struct consumer_place *sum, struct consumer_place one)
{
    sum->behind += one.behind;
    sum->lag_ms = PR_MAX(sum->lag_ms, one.lag_ms);
    sum->missed += one.missed;
}

/* These two are for a shard that has a replica here. 0: it has not begun, or its position cannot be read. */
uint64_t sched_consumer_next(const struct event_node *n, const char *name, uint32_t shard);
struct consumer_place sched_consumer_place(const struct event_node *n, const char *name, uint32_t shard);

/* The count of all events that it missed while its home stored its position. */
uint64_t sched_consumer_missed(struct shard *home, const char *name);
PR_MUST_USE int sched_consumer_add_missed(struct shard *home, const char *name, uint64_t more, uint64_t timeout_ms);

/* Commits an order in shard 0, whichever node leads it. Errors as in writes.h. */
PR_MUST_USE int sched_consumer_order(const struct event_node *n, const char *name, const struct consumer_order *order,
                                     uint64_t timeout_ms);

#endif
