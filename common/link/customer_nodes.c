#include "common/link/customer_nodes.h"

#include "common/base/alloc.h"

enum {
    SILENT_MS = 2500,   /* a node reports at least once a second */
    SETTLE_MS = 1000,   /* followers learn of a commit much sooner */
    RESTORED_MS = 5000, /* a replica that has a leader is not so far behind */
};

void pr_customer_nodes_hear(struct customer_nodes *n, uint32_t node, uint64_t boot_id,
                            const struct wire_customers_state *state, pr_mono now)
{
    n->era += n->of[node].boot_id != boot_id;
    n->of[node] = (struct customer_node){*state, boot_id, now};
    n->n = PR_MAX(n->n, node + 1);
    n->any_change = n->any_change || state->revision > 0;
    if (!state->usable)
        return;
    n->any_usable = true;
    bool restored = state->led && state->revision < n->settled && pr_mono_since(now, n->settled_heard) >= RESTORED_MS;
    if (restored) {
        n->settled = n->settling = state->revision;
        n->era++;
    }
    if (state->revision >= n->settled)
        n->settled_heard = now;
    if (state->revision < n->settling || pr_mono_since(now, n->settling_since) < SETTLE_MS)
        return;
    n->settled = n->settling;
    n->settling = state->revision;
    n->settling_since = now;
}

void pr_customer_nodes_require(struct customer_nodes *n, uint64_t revision, pr_mono now)
{
    if (revision <= n->settled)
        return;
    n->settled = revision;
    n->settling = PR_MAX(n->settling, revision);
    n->settled_heard = now;
}

void pr_customer_nodes_lose(struct customer_nodes *n, uint32_t node) { n->of[node].state.usable = false; }

bool pr_customer_nodes_believe(const struct customer_nodes *n, const struct wire_customers_state *state)
{
    return state->usable && state->revision >= n->settled;
}

static bool can_answer(const struct customer_nodes *n, uint32_t node, pr_mono now)
{
    return pr_customer_nodes_believe(n, &n->of[node].state) && pr_mono_since(now, n->of[node].heard) < SILENT_MS;
}

static bool is_better(const struct customer_node *a, const struct customer_node *b)
{
    return a->state.revision != b->state.revision ? a->state.revision > b->state.revision : a->heard.ms > b->heard.ms;
}

uint32_t pr_customer_nodes_best(const struct customer_nodes *n, pr_mono now)
{
    uint32_t best = CUSTOMER_NO_NODE;
    for (uint32_t i = 0; i < n->n; i++)
        if (can_answer(n, i, now) && (best == CUSTOMER_NO_NODE || is_better(&n->of[i], &n->of[best])))
            best = i;
    return best;
}

uint32_t pr_customer_nodes_next(struct customer_nodes *n, pr_mono now)
{
    for (uint32_t i = 0; i < n->n; i++) {
        n->turn = (n->turn + 1) % n->n;
        if (can_answer(n, n->turn, now) && n->of[n->turn].state.revision > 0)
            return n->turn;
    }
    return CUSTOMER_NO_NODE;
}

bool pr_customer_nodes_have_none(const struct customer_nodes *n, unsigned kind, pr_mono now)
{
    if (!n->any_change)
        return n->any_usable;
    uint32_t best = pr_customer_nodes_best(n, now);
    return best != CUSTOMER_NO_NODE && (n->of[best].state.kinds & 1U << kind) == 0;
}
