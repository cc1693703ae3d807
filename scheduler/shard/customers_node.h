/* customers_node.h - what the node and its shards need of customers.h. Thread: any. */
#ifndef PR_SCHEDULER_SHARD_CUSTOMERS_NODE_H
#define PR_SCHEDULER_SHARD_CUSTOMERS_NODE_H

#include "common/conf/tenant_terms.h"
#include "scheduler/shard/customers.h"
#include "scheduler/state/freshness.h"

struct keyring;
struct replicas;
struct writes;

/* Borrows all three. *writes is NULL until the shards start. */
struct customers *sched_customers_new(struct replicas *replicas, struct writes *_Atomic *writes,
                                      struct keyring *keyring);
/* Ends all present and later commits with PR_ECLOSED. NULL is a no-op, here and below. */
void sched_customers_close(struct customers *c);
void sched_customers_free(struct customers *c);

struct keyring *sched_customers_keyring(const struct customers *c);

/* The replica of shard 0, as of the end of its last turn. */
struct customers_facts {
    enum freshness_state state;
    uint64_t applied;
    struct cust_totals totals;
    pr_mono led;     /* when it last heard a leader, or a little earlier */
    bool was_usable; /* at some time since it was started or rebuilt */
    bool gone;       /* a single machine has lost the shard: it has no objects any more, and other mail must go on */
};
void sched_customers_publish(struct customers *c, const struct customers_facts *facts);
struct customers_facts sched_customers_facts(struct customers *c);

/* A stored tenant without its pools; all zero after an error. Errors as sched_customers_get. */
PR_MUST_USE int sched_customers_limits(struct customers *c, struct pr_slice tenant, struct cust_tenant *ret);

#endif
