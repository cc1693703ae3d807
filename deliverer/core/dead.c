#include "deliverer/core/dead.h"

#include <string.h>

#include "common/base/slice.h"

enum { FULL_WAIT_EVERY_S = 3600 };

/* Does not write where all is clear, so that fresh memory stays unused. */
void dlv_dead_init(struct dlv_deadlist *d)
{
    for (size_t i = 0; i < DLV_DEAD_SETS; i++)
        for (size_t k = 0; k < DLV_DEAD_PLACES; k++)
            if (d->items[i][k].at.port != 0)
                d->items[i][k].at.port = 0;
    pr_list_init(&d->woken);
}

static struct dlv_dead *set_of(const struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port)
{
    return (struct dlv_dead *)(uintptr_t)d->items[pr_hash(pr_slice(addr, sizeof *addr), port) % DLV_DEAD_SETS];
}

static struct dlv_dead *dead_find(const struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port)
{
    struct dlv_dead *set = set_of(d, addr, port);
    for (size_t i = 0; i < DLV_DEAD_PLACES; i++)
        if (set[i].at.port == port && memcmp(&set[i].at.addr, addr, sizeof *addr) == 0)
            return &set[i];
    return NULL;
}

static bool is_visited(const struct dlv_dead *item)
{
    return item->at.port != 0 && (item->visitor != NULL || !pr_list_empty(&item->waiting));
}

/* NULL: connections try all hosts that have a place here. */
static struct dlv_dead *dead_get(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port)
{
    struct dlv_dead *item = dead_find(d, addr, port), *set = set_of(d, addr, port);
    if (item != NULL)
        return item;
    for (size_t i = 0; i < DLV_DEAD_PLACES; i++) {
        if (set[i].at.port == 0) {
            item = &set[i];
            break;
        }
        if (!is_visited(&set[i]) && (item == NULL || set[i].until.ms < item->until.ms))
            item = &set[i];
    }
    if (item == NULL)
        return NULL;
    *item = (struct dlv_dead){.at = {*addr, port}};
    pr_list_init(&item->waiting);
    return item;
}

void dlv_dead_mark(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono until)
{
    struct dlv_dead *item = dead_get(d, addr, port);
    if (item == NULL)
        return;
    item->until = until;
    item->silent = false;
}

void dlv_dead_mark_silent(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono until)
{
    struct dlv_dead *item = dead_get(d, addr, port);
    if (item == NULL)
        return;
    if (!item->silent)
        item->full_wait_s = (uint32_t)(until.ms / 1000) + FULL_WAIT_EVERY_S;
    item->until = until;
    item->silent = true;
    item->lately = pr_mono_add(until, DLV_SILENT_LATELY_MS);
}

void dlv_dead_clear(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port)
{
    struct dlv_dead *item = dead_find(d, addr, port);
    if (item == NULL)
        return;
    item->until = item->lately = (pr_mono){0};
    item->silent = false;
    if (!is_visited(item))
        item->at.port = 0;
}

bool dlv_dead_has(const struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono now)
{
    const struct dlv_dead *item = dead_find(d, addr, port);
    return item != NULL && item->until.ms > now.ms;
}

bool dlv_dead_is_silent(const struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono now)
{
    const struct dlv_dead *item = dead_find(d, addr, port);
    return item != NULL && item->until.ms > now.ms && item->silent;
}

bool dlv_dead_probe_briefly(struct dlv_deadlist *d, const struct in6_addr *addr, uint16_t port, pr_mono now)
{
    struct dlv_dead *item = dead_find(d, addr, port);
    if (item == NULL || !item->silent)
        return false;
    if (now.ms / 1000 < item->full_wait_s)
        return true;
    item->full_wait_s = (uint32_t)(now.ms / 1000) + FULL_WAIT_EVERY_S;
    return false;
}

bool dlv_visit_begin(struct dlv_deadlist *d, struct dlv_visit *v, const struct in6_addr *addr, uint16_t port, pr_mono now)
{
    struct dlv_dead *item = dead_find(d, addr, port);
    *v = (struct dlv_visit){0};
    pr_list_init(&v->link);
    if (item == NULL || item->lately.ms <= now.ms)
        return true;
    v->host = item;
    if (item->visitor == NULL) {
        item->visitor = v;
        return true;
    }
    pr_list_push_back(&item->waiting, &v->link);
    return false;
}

static void wake(struct dlv_deadlist *d, struct pr_list *node, bool may_try)
{
    struct dlv_visit *v = pr_list_entry(node, struct dlv_visit, link);
    pr_list_remove(node);
    v->host = NULL;
    v->may_try = may_try;
    pr_list_push_back(&d->woken, node);
}

void dlv_visit_end(struct dlv_deadlist *d, struct dlv_visit *v, enum dlv_heard heard)
{
    struct dlv_dead *item = v->host;
    struct pr_list *node;
    if (v->link.next != NULL)
        pr_list_remove(&v->link); /* from those who wait, or were woken */
    v->host = NULL;
    if (item == NULL || item->visitor != v)
        return;
    item->visitor = NULL;
    if (heard == DLV_HEARD_ANSWER)
        item->lately = (pr_mono){0};
    while ((node = pr_list_first(&item->waiting)) != NULL) /* if nothing is known, the first of them tries, and the others wait again */
        wake(d, node, heard != DLV_HEARD_NOTHING);
}

struct dlv_visit *dlv_visit_woken(struct dlv_deadlist *d)
{
    struct pr_list *node = pr_list_pop_front(&d->woken);
    return node == NULL ? NULL : pr_list_entry(node, struct dlv_visit, link);
}
