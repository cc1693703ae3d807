#include "scheduler/shard/reports/inbox.h"

#include <pthread.h>

#include "common/base/alloc.h"
#include "common/mail/heard.h"

enum { BYTES_MAX = 4 << 20 };

struct inbox {
    pthread_mutex_t lock;
    struct pr_buf items;
};

struct inbox *sched_inbox_new(void)
{
    struct inbox *b = pr_new(struct inbox);
    pthread_mutex_init(&b->lock, NULL);
    return b;
}

void sched_inbox_free(struct inbox *b)
{
    if (b == NULL)
        return;
    pthread_mutex_destroy(&b->lock);
    pr_buf_fini(&b->items);
    pr_free(b);
}

bool sched_inbox_add(struct inbox *b, struct pr_slice items)
{
    pthread_mutex_lock(&b->lock);
    const bool fits = b->items.len + items.len <= BYTES_MAX;
    if (fits)
        pr_buf_add(&b->items, items);
    pthread_mutex_unlock(&b->lock);
    return fits;
}

void sched_inbox_take(struct inbox *b, size_t bytes, struct pr_buf *out)
{
    struct mail_heard h;
    size_t n = 0;
    pr_buf_clear(out);
    pthread_mutex_lock(&b->lock);
    for (struct pr_slice rest = pr_buf_slice(&b->items); n < bytes && pr_mail_heard_next(&rest, &h) == 0;)
        n = b->items.len - rest.len;
    pr_buf_add(out, pr_slice_head(pr_buf_slice(&b->items), n));
    b->items.len -= n;
    if (b->items.len == 0 || n == 0)
        pr_buf_fini(&b->items);
    else
        memmove(b->items.ptr, b->items.ptr + n, b->items.len);
    pthread_mutex_unlock(&b->lock);
}

bool sched_inbox_is_empty(struct inbox *b)
{
    pthread_mutex_lock(&b->lock);
    const bool empty = b->items.len == 0;
    pthread_mutex_unlock(&b->lock);
    return empty;
}
