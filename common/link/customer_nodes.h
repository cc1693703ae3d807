/* customer_nodes.h - which scheduler a lane believes about customers, by what each says of its replica of shard 0.
 * Pure.
 *
 * The highest revision counts, so a node that is cut off loses against any other. If that other falls silent, the first
 * is still not believed while it lacks a change that was known for a second. A replica without a leader is believed
 * otherwise, so that mail goes on. A restore lowers the revision: that is accepted from a replica that has a leader.
 *
 * Owns: nothing; zeroed at first. Thread: one at a time. */
#ifndef PR_LINK_CUSTOMER_NODES_H
#define PR_LINK_CUSTOMER_NODES_H

#include "common/base/clock.h"
#include "common/wire/messages.h"

enum { CUSTOMER_NODES_MAX = 128, CUSTOMER_NO_NODE = CUSTOMER_NODES_MAX };

struct customer_node {
    struct wire_customers_state state;
    uint64_t boot_id;
    pr_mono heard;
};

struct customer_nodes {
    struct customer_node of[CUSTOMER_NODES_MAX];
    uint32_t n, turn;
    bool any_usable, any_change; /* ever */
    uint64_t settled;            /* replicas below it are not believed */
    uint64_t settling;
    pr_mono settling_since, settled_heard;
    uint64_t era; /* grows when a revision may have got another meaning */
};

void pr_customer_nodes_hear(struct customer_nodes *n, uint32_t node, uint64_t boot_id,
                            const struct wire_customers_state *state, pr_mono now);
/* A node has this revision, and from now on nothing older is believed. */
void pr_customer_nodes_require(struct customer_nodes *n, uint64_t revision, pr_mono now);
void pr_customer_nodes_lose(struct customer_nodes *n, uint32_t node);
bool pr_customer_nodes_believe(const struct customer_nodes *n, const struct wire_customers_state *state);

/* CUSTOMER_NO_NODE: none is believed. */
uint32_t pr_customer_nodes_best(const struct customer_nodes *n, pr_mono now);
/* Those that are believed, by turns. */
uint32_t pr_customer_nodes_next(struct customer_nodes *n, pr_mono now);
/* A cluster that never had an object is taken to have none also while no node answers: then nothing depends on shard 0.
 */
bool pr_customer_nodes_have_none(const struct customer_nodes *n, unsigned kind, pr_mono now);

#endif
