#include "ingress/cluster/shards.h"

#include "common/base/assert.h"

void ing_shards_init(struct ing_shards *t)
{
    *t = (struct ing_shards){.n = 0};
    for (size_t s = 0; s < ING_SHARDS_MAX; s++)
        t->leader[s] = ING_NO_NODE;
}

static void end_claim(struct ing_shards *t, size_t shard, uint32_t node)
{
    if (t->leader[shard] != node)
        return;
    t->leader[shard] = ING_NO_NODE;
    t->views[shard].leader = false;
}

void ing_shards_say(struct ing_shards *t, uint32_t node, const struct ing_word *w)
{
    pr_assert(node < ING_NODES_MAX);
    if (w->shard >= ING_SHARDS_MAX)
        return;
    if (t->n <= w->shard)
        t->n = (size_t)w->shard + 1;
    if (!w->leads)
        end_claim(t, w->shard, node);
    if (!w->leads || w->term == 0 || w->term < t->term[w->shard])
        return;
    t->leader[w->shard] = node;
    t->term[w->shard] = w->term;
    t->views[w->shard] = (struct ing_shard_view){.leader = true, .node = node, .closed = w->closed, .far = w->far,
                                                 .admission = w->admission, .queued = w->queued, .window_left = w->window};
}

void ing_shards_down(struct ing_shards *t, uint32_t node, bool restarted)
{
    pr_assert(node < ING_NODES_MAX);
    for (size_t s = 0; s < t->n; s++) {
        end_claim(t, s, node);
        if (restarted && t->views[s].node == node)
            t->term[s] = 0;
    }
}

void ing_shards_refused(struct ing_shards *t, uint32_t node, uint32_t shard)
{
    pr_assert(node < ING_NODES_MAX && shard < t->n);
    end_claim(t, shard, node);
}

void ing_shards_busy(struct ing_shards *t, uint32_t shard)
{
    pr_assert(shard < t->n);
    if (t->views[shard].admission < ING_ADMISSION_REFUSE)
        t->views[shard].admission = ING_ADMISSION_REFUSE;
}

void ing_shards_closed(struct ing_shards *t, uint32_t shard)
{
    pr_assert(shard < t->n);
    t->views[shard].closed = true;
}

size_t ing_shards_writable(const struct ing_shards *t)
{
    size_t n = 0;
    for (size_t s = 0; s < t->n; s++)
        n += ing_shard_admits(&t->views[s]);
    return n;
}
