#include "ingress/shell/spool/backlogs.h"

#include "common/base/alloc.h"
#include "common/base/lru.h"

enum { BACKLOGS_MAX = 128, FRESH_MS = 3000 };

struct heard_backlog {
    uint64_t pool, overflow; /* beyond its own room */
    pr_mono until;
    struct {
        uint64_t messages;
        pr_mono until;
    } shards[WIRE_SHARDS_MAX];
};

struct ing_backlogs {
    struct pr_lru by_id;
};

struct ing_backlogs *ing_backlogs_new(void)
{
    struct ing_backlogs *all = pr_new(struct ing_backlogs);
    pr_lru_init(&all->by_id, 0, NULL);
    return all;
}

void ing_backlogs_free(struct ing_backlogs *all)
{
    pr_lru_clear(&all->by_id);
    pr_free(all);
}

static uint64_t overflow_of_pool(const struct ing_backlogs *all, uint64_t pool, pr_mono now)
{
    uint64_t sum = 0;
    for (const struct heard_backlog *h = NULL; (h = pr_lru_newer(&all->by_id, h)) != NULL;)
        if (h->pool == pool && now.ms < h->until.ms)
            sum += h->overflow;
    return sum;
}

bool ing_backlogs_hear(struct ing_backlogs *all, uint32_t shard, const struct wire_backlog *b, pr_mono now)
{
    if (b->id == 0 || shard >= WIRE_SHARDS_MAX)
        return false;
    const struct pr_slice key = pr_slice(&b->id, sizeof b->id);
    struct heard_backlog *h = pr_lru_get(&all->by_id, key);
    if (h == NULL)
        h = pr_lru_add(&all->by_id, key, sizeof *h);
    pr_lru_trim(&all->by_id, BACKLOGS_MAX, NULL);
    h->shards[shard].messages = b->here;
    h->shards[shard].until = pr_mono_add(now, FRESH_MS);
    uint64_t waiting = 0;
    for (size_t i = 0; i < WIRE_SHARDS_MAX; i++)
        if (now.ms < h->shards[i].until.ms)
            waiting += h->shards[i].messages;
    waiting = PR_MAX(waiting, b->here + b->elsewhere);
    h->pool = b->pool;
    h->overflow = waiting - PR_MIN(waiting, b->room);
    h->until = pr_mono_add(now, FRESH_MS);
    return h->overflow > 0 && overflow_of_pool(all, b->pool, now) > b->shared_room;
}
