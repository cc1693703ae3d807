#include "scheduler/api/queue/previews.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/array.h"
#include "common/base/lru.h"

enum { OVERHEAD = 16 /* of a preview, in recipients */, TENANTS_SHARE = 4 };

struct preview {
    struct preview_list list;
    uint64_t until; /* the last message that was looked at */
    uint64_t used_ms;
    bool whole;
    atomic_uint refs;
};

struct previews {
    pthread_mutex_t lock;
    struct pr_lru of[2]; /* operators, tenants: key -> struct preview * */
};

void sched_preview_list_add(struct preview_list *l, uint64_t msg_id, uint32_t place)
{
    if (l->n > PREVIEW_RECIPIENTS_MAX)
        return;
    PR_ARRAY_GROW(l->items, l->n, l->cap, 4);
    l->items[l->n++] = (struct preview_item){msg_id, place};
}

struct preview *sched_preview_ref(struct preview *p)
{
    if (p != NULL)
        atomic_fetch_add(&p->refs, 1);
    return p;
}

void sched_preview_unref(struct preview *p)
{
    if (p == NULL || atomic_fetch_sub(&p->refs, 1) > 1)
        return;
    pr_free(p->list.items);
    pr_free(p);
}

static int ascending(const void *a, const void *b)
{
    const struct preview_item *x = a, *y = b;
    if (x->msg_id != y->msg_id)
        return x->msg_id < y->msg_id ? -1 : 1;
    return (x->place > y->place) - (x->place < y->place);
}

bool sched_preview_has(const struct preview *p, uint64_t msg_id, uint32_t place)
{
    const struct preview_item wanted = {msg_id, place};
    return p->list.n > 0 && bsearch(&wanted, p->list.items, p->list.n, sizeof wanted, ascending) != NULL;
}

/* ---- those of a node ---- */

static void release(void *entry) { sched_preview_unref(*(struct preview **)entry); }

struct previews *sched_previews_new(void)
{
    struct previews *all = pr_new(struct previews);
    (void)pthread_mutex_init(&all->lock, NULL);
    for (size_t i = 0; i < PR_ARRAY_LEN(all->of); i++)
        pr_lru_init(&all->of[i], 0, release);
    return all;
}

void sched_previews_free(struct previews *all)
{
    if (all == NULL)
        return;
    for (size_t i = 0; i < PR_ARRAY_LEN(all->of); i++)
        pr_lru_clear(&all->of[i]);
    (void)pthread_mutex_destroy(&all->lock);
    pr_free(all);
}

void sched_previews_expire(struct previews *all, uint64_t now_ms)
{
    if (pthread_mutex_trylock(&all->lock) != 0) /* a long list is being copied */
        return;
    for (size_t i = 0; i < PR_ARRAY_LEN(all->of); i++)
        for (struct preview **p; (p = pr_lru_oldest(&all->of[i])) != NULL && (*p)->used_ms + PREVIEW_KEEP_MS < now_ms;)
            pr_lru_remove(&all->of[i], (void *)p);
    (void)pthread_mutex_unlock(&all->lock);
}

static struct pr_slice key_of(const struct preview_name *name)
{
    return pr_slice((const char *)&name->key, sizeof name->key);
}

static void append(struct preview *p, const struct preview_step *step)
{
    while (p->list.n > 0 && p->list.items[p->list.n - 1].msg_id > step->after) /* the client repeats a step */
        p->list.n--;
    for (size_t i = 0; i < step->found.n; i++)
        sched_preview_list_add(&p->list, step->found.items[i].msg_id, step->found.items[i].place);
    p->until = step->until;
    p->whole = step->last;
}

void sched_previews_extend(struct previews *all, struct preview_name name, const struct preview_step *step,
                           uint64_t now_ms)
{
    struct pr_lru *room = &all->of[name.of_tenant];
    const size_t most = name.of_tenant ? PREVIEW_RECIPIENTS_MAX / TENANTS_SHARE : PREVIEW_RECIPIENTS_MAX;
    (void)pthread_mutex_lock(&all->lock);
    struct preview **p = pr_lru_get(room, key_of(&name));
    if (p == NULL && step->after == 0) {
        p = pr_lru_add(room, key_of(&name), sizeof(struct preview *));
        *p = sched_preview_ref(pr_new(struct preview));
    }
    if (p != NULL && !(*p)->whole && step->after <= (*p)->until) {
        append(*p, step);
        (*p)->used_ms = now_ms;
        pr_lru_set_weight(room, (void *)p, (*p)->list.n + OVERHEAD);
        pr_lru_trim(room, most, NULL);
    }
    (void)pthread_mutex_unlock(&all->lock);
}

struct preview *sched_previews_find(struct previews *all, struct preview_name name, uint64_t now_ms)
{
    struct preview *found = NULL;
    (void)pthread_mutex_lock(&all->lock);
    struct preview **p = pr_lru_get(&all->of[name.of_tenant], key_of(&name));
    if (p != NULL && (*p)->whole) {
        found = sched_preview_ref(*p);
        found->used_ms = now_ms;
    }
    (void)pthread_mutex_unlock(&all->lock);
    return found;
}
