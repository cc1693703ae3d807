#include "ingress/inject/inject_keys.h"

#include "common/base/alloc.h"

struct entry {
    uint64_t request, since_ms;
    unsigned under_way;
    bool stored;
};

void ing_inject_keys_init(struct inject_keys *k, uint64_t seed)
{
    pr_lru_init(&k->entries, seed, NULL);
}

void ing_inject_keys_fini(struct inject_keys *k)
{
    pr_lru_clear(&k->entries);
}

static void make_room(struct inject_keys *k, uint64_t now_ms)
{
    for (struct entry *e = pr_lru_oldest(&k->entries), *next; e != NULL; e = next) {
        next = pr_lru_newer(&k->entries, e);
        if (e->since_ms + INJECT_KEY_MS > now_ms && pr_lru_count(&k->entries) < INJECT_KEYS_MAX)
            return;
        if (e->under_way == 0)
            pr_lru_remove(&k->entries, e);
    }
}

bool ing_inject_keys_begin(struct inject_keys *k, uint64_t key, uint64_t request, uint64_t now_ms)
{
    make_room(k, now_ms);
    struct entry *e = pr_lru_peek(&k->entries, pr_slice(&key, sizeof key));
    if (e == NULL) {
        e = pr_lru_add(&k->entries, pr_slice(&key, sizeof key), sizeof *e);
        *e = (struct entry){.request = request, .since_ms = now_ms};
    }
    if (e->request != request)
        return false;
    e->under_way++;
    return true;
}

uint64_t ing_inject_keys_age(const struct inject_keys *k, uint64_t key, uint64_t now_ms)
{
    const struct entry *e = pr_lru_peek(&k->entries, pr_slice(&key, sizeof key));
    return e == NULL || e->since_ms + INJECT_KEY_MS <= now_ms ? 0 : now_ms - PR_MIN(e->since_ms, now_ms);
}

void ing_inject_keys_end(struct inject_keys *k, uint64_t key, bool stored)
{
    struct entry *e = pr_lru_peek(&k->entries, pr_slice(&key, sizeof key));
    e->stored |= stored;
    if (--e->under_way == 0 && !e->stored)
        pr_lru_remove(&k->entries, e);
}
