#include "ingress/cluster/shards.h"

#include "common/base/assert.h"

void ing_shards_init(struct ing_shards *t)
{
    *t = (struct ing_shards){.n = 0};
    for (size_t s = 0; s < ING_SHARDS_MAX; s++)
        t->leader[s] = ING_NO_NODE;
}

static void settle(struct ing_shards *t, size_t shard)
{
    struct ing_shard_view *v = &t->views[shard];
    uint64_t highest = 0;
    t->leader[shard] = ING_NO_NODE;
    for (uint32_t i = 0; i < ING_NODES_MAX; i++) {
        const struct ing_claim *c = &t->claims[shard][i];
        if (c->term < highest || c->term == 0)
            continue;
        if (c->term > highest)
            t->leader[shard] = ING_NO_NODE;
        highest = c->term;
        if (c->leads)
            t->leader[shard] = i;
    }
    v->leader = t->leader[shard] != ING_NO_NODE;
    if (!v->leader)
        return;
    const struct ing_claim *c = &t->claims[shard][t->leader[shard]];
    v->admission = c->admission;
    v->queued = c->queued;
    v->window_left = c->window;
}

void ing_shards_say(struct ing_shards *t, uint32_t node, const struct ing_word *w)
{
    pr_assert(node < ING_NODES_MAX);
    if (w->shard >= ING_SHARDS_MAX)
        return;
    if (t->n <= w->shard)
        t->n = (size_t)w->shard + 1;
    struct ing_claim *c = &t->claims[w->shard][node];
    if (!w->leads)
        c->leads = false;
    else if (w->term >= c->term)
        *c = (struct ing_claim){w->term, true, w->admission, w->queued, w->window};
    settle(t, w->shard);
}

void ing_shards_down(struct ing_shards *t, uint32_t node, bool restarted)
{
    pr_assert(node < ING_NODES_MAX);
    for (size_t s = 0; s < t->n; s++) {
        t->claims[s][node].leads = false;
        if (restarted)
            t->claims[s][node].term = 0;
        settle(t, s);
    }
}

void ing_shards_refused(struct ing_shards *t, uint32_t node, uint32_t shard)
{
    pr_assert(node < ING_NODES_MAX && shard < t->n);
    t->claims[shard][node].leads = false;
    settle(t, shard);
}

void ing_shards_busy(struct ing_shards *t, uint32_t shard)
{
    pr_assert(shard < t->n);
    if (t->leader[shard] == ING_NO_NODE)
        return;
    struct ing_claim *c = &t->claims[shard][t->leader[shard]];
    if (c->admission < ING_ADMISSION_REFUSE)
        c->admission = ING_ADMISSION_REFUSE;
    settle(t, shard);
}

size_t ing_shards_writable(const struct ing_shards *t)
{
    size_t n = 0;
    for (size_t s = 0; s < t->n; s++)
        n += t->views[s].leader && t->views[s].admission < ING_ADMISSION_REFUSE;
    return n;
}
