#include "scheduler/state/stop_book.h"

#include <pthread.h>
#include <stdatomic.h>

#include "common/base/alloc.h"

struct stop_book {
    pthread_mutex_t lock;
    struct suspensions list, limits;
    uint64_t unread[SUSPENSION_OF_NR], marks[SUSPENSION_OF_NR];
    _Atomic uint64_t changes;
};

struct stop_book *sched_stop_book_new(void)
{
    struct stop_book *b = pr_new(struct stop_book);
    (void)pthread_mutex_init(&b->lock, NULL);
    return b;
}

void sched_stop_book_free(struct stop_book *b)
{
    if (b == NULL)
        return;
    sched_suspensions_fini(&b->list);
    sched_suspensions_fini(&b->limits);
    (void)pthread_mutex_destroy(&b->lock);
    pr_free(b);
}

static uint64_t mark_of(const struct suspensions *l)
{
    uint64_t mark = 0;
    for (size_t i = 0; i < l->n; i++)
        if (l->items[i]->scope == SUSPENSION_DESTINATION || l->items[i]->scope == SUSPENSION_PROVIDER)
            mark ^= pr_hash(l->items[i]->name, pr_hash_u64(l->items[i]->scope) + l->of);
    return mark;
}

void sched_stop_book_set(struct stop_book *b, struct suspensions *l, uint64_t unread)
{
    struct suspensions old, *at = l->of == SUSPENSION_OF_LIMITS ? &b->limits : &b->list;
    uint64_t mark = mark_of(l);
    (void)pthread_mutex_lock(&b->lock);
    old = *at;
    *at = *l;
    b->changes += unread != b->unread[l->of] || mark != b->marks[l->of];
    b->marks[l->of] = mark;
    b->unread[l->of] = unread;
    (void)pthread_mutex_unlock(&b->lock);
    sched_suspensions_fini(&old);
}

uint64_t sched_stop_book_unread(struct stop_book *b)
{
    if (b == NULL)
        return 0;
    (void)pthread_mutex_lock(&b->lock);
    uint64_t unread = b->unread[SUSPENSION_OF_MAIL] | b->unread[SUSPENSION_OF_LIMITS];
    (void)pthread_mutex_unlock(&b->lock);
    return unread;
}

bool sched_stop_book_names(struct stop_book *b, enum suspension_scope scope, struct pr_slice name)
{
    if (b == NULL)
        return false;
    (void)pthread_mutex_lock(&b->lock);
    bool has = b->list.n > 0 && sched_suspensions_find(&b->list, scope, name) != NULL;
    (void)pthread_mutex_unlock(&b->lock);
    return has;
}

bool sched_stop_book_has_destination(struct stop_book *b, struct pr_slice destination)
{
    if (b == NULL)
        return false;
    (void)pthread_mutex_lock(&b->lock);
    bool has = (b->list.n > 0 && sched_suspensions_find(&b->list, SUSPENSION_DESTINATION, destination) != NULL) ||
               (b->limits.n > 0 && sched_suspensions_find(&b->limits, SUSPENSION_DESTINATION, destination) != NULL);
    (void)pthread_mutex_unlock(&b->lock);
    return has;
}

uint64_t sched_stop_book_destinations(struct stop_book *b) { return b == NULL ? 0 : b->changes; }

bool sched_stop_book_has(struct stop_book *b, const struct pr_config *c, struct pr_slice destination,
                         struct pr_slice source)
{
    if (b == NULL)
        return false;
    (void)pthread_mutex_lock(&b->lock);
    bool has = sched_suspensions_stop(&b->list, c, destination, source);
    (void)pthread_mutex_unlock(&b->lock);
    return has;
}
