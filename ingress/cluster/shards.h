/* shards.h - works out who leads each shard from the reports of the scheduler nodes. Pure.
 *
 * Every node reports which shards it leads, and in which term. The leader is the node that claims a shard
 * with the highest term ever claimed for it. So a replaced leader that does not know it yet (it was stopped, or cut
 * off) is not believed again, even when its successor cannot be reached. Reports from before a node's restart are
 * forgotten.
 *
 * Owns: nothing outside itself. Thread: one at a time. */
#ifndef PR_INGRESS_CORE_SHARDS_H
#define PR_INGRESS_CORE_SHARDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "ingress/cluster/pick.h"

enum { ING_HOMES_MAX = 64 };
#define ING_NO_NODE UINT32_MAX
#define ING_NO_SHARD UINT32_MAX

/* What a node reports about a shard. */
struct ing_word {
    uint32_t shard;
    uint64_t term;
    bool leads;
    unsigned admission; /* as in ing_shard_view; from here on they count only if it leads */
    uint64_t queued, window;
    bool closed, far;
};

struct ing_shards {
    size_t n; /* the numbers of all known shards are below this */
    uint32_t leader[ING_SHARDS_MAX]; /* the node of its view, while that claim holds and the node can be reached */
    uint64_t term[ING_SHARDS_MAX];   /* the highest that was claimed, by the node of its view; 0: none */
    struct ing_shard_view views[ING_SHARDS_MAX]; /* input of ing_pick_shard; the caller sets what it has under way */
};

void ing_shards_init(struct ing_shards *t);
/* Shards beyond ING_SHARDS_MAX are ignored. */
void ing_shards_say(struct ing_shards *t, uint32_t node, const struct ing_word *w);
/* The node cannot be reached: it leads nothing until it reports again. restarted: it is a new process. */
void ing_shards_down(struct ing_shards *t, uint32_t node, bool restarted);
/* The node answered that it does not lead the shard: not believed until it claims the shard again. */
void ing_shards_refused(struct ing_shards *t, uint32_t node, uint32_t shard);
/* The shard has no room for the class of mail it was sent: skip it until its next report. */
void ing_shards_busy(struct ing_shards *t, uint32_t shard);
/* It has answered that it is closed: likewise. */
void ing_shards_closed(struct ing_shards *t, uint32_t shard);
/* Shards that take mail now. */
size_t ing_shards_writable(const struct ing_shards *t);

#endif
