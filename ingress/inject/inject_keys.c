#include "ingress/inject/inject_keys.h"

#include "common/base/alloc.h"

struct entry {
    struct pr_list link;
    uint64_t key, request, since_ms;
    unsigned under_way;
    bool stored;
};

void ing_inject_keys_init(struct inject_keys *k, uint64_t seed)
{
    pr_map_init(&k->entries, seed);
    pr_list_init(&k->by_age);
}

static void forget(struct inject_keys *k, struct entry *e)
{
    (void)pr_map_del(&k->entries, e->key);
    pr_list_remove(&e->link);
    pr_free(e);
}

void ing_inject_keys_fini(struct inject_keys *k)
{
    while (!pr_list_empty(&k->by_age))
        forget(k, pr_list_entry(k->by_age.next, struct entry, link));
    pr_map_fini(&k->entries);
}

static void make_room(struct inject_keys *k, uint64_t now_ms)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &k->by_age) {
        struct entry *e = pr_list_entry(it, struct entry, link);
        if (e->since_ms + INJECT_KEY_MS > now_ms && pr_map_count(&k->entries) < INJECT_KEYS_MAX)
            return;
        if (e->under_way == 0)
            forget(k, e);
    }
}

bool ing_inject_keys_begin(struct inject_keys *k, uint64_t key, uint64_t request, uint64_t now_ms)
{
    make_room(k, now_ms);
    struct entry *e = pr_map_get(&k->entries, key);
    if (e == NULL) {
        e = pr_new(struct entry);
        *e = (struct entry){.key = key, .request = request, .since_ms = now_ms};
        pr_list_push_back(&k->by_age, &e->link);
        (void)pr_map_put(&k->entries, key, e);
    }
    if (e->request != request)
        return false;
    e->under_way++;
    return true;
}

void ing_inject_keys_end(struct inject_keys *k, uint64_t key, bool stored)
{
    struct entry *e = pr_map_get(&k->entries, key);
    e->stored |= stored;
    if (--e->under_way == 0 && !e->stored)
        forget(k, e);
}
