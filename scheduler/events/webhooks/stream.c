/* stream.c - the queue of one webhook in one shard. */
#include "scheduler/events/webhooks/fanout_internal.h"

enum { QUEUE_BYTES = 1 << 20 };

static struct item *first_item(const struct stream *s)
{
    return pr_list_empty(&s->items) ? NULL : pr_list_entry(s->items.next, struct item, link);
}

static void drop_item(struct fanout *f, struct stream *s, struct item *item)
{
    s->bytes -= sizeof *item + item->len;
    pr_fair_return(&f->bytes, pr_slice_str(s->hook->tenant), sizeof *item + item->len);
    s->hook->n_items--;
    pr_list_remove(&item->link);
    f->n_queues -= pr_list_empty(&s->items);
    pr_free(item);
}

struct stream *sched_stream_find(const struct hook *h, const struct feed *feed)
{
    STREAMS_EACH (s, &h->streams, of_hook)
        if (s->feed == feed)
            return s;
    return NULL;
}

struct stream *sched_stream_new(struct hook *h, struct feed *feed)
{
    struct stream *s = pr_new(struct stream);
    s->hook = h;
    s->feed = feed;
    pr_list_init(&s->items);
    pr_list_push_back(&h->streams, &s->of_hook);
    pr_list_push_back(&feed->streams, &s->of_feed);
    return s;
}

void sched_stream_free(struct fanout *f, struct stream *s)
{
    sched_stream_rewind(f, s, 0);
    pr_list_remove(&s->of_hook);
    pr_list_remove(&s->of_feed);
    pr_free(s->aside.list);
    pr_free(s);
}

void sched_stream_settle(struct fanout *f, struct stream *s)
{
    s->behind = s->behind && s->scanned < s->feed->read;
    if (sched_stream_next(s) == 0 && s->dropped_at.ms == 0 && s->stored.next == 0 && s->storing.next == 0 &&
        s->aside.n == 0 && (s->stored.aside | s->storing.aside) == 0)
        sched_stream_free(f, s);
}

uint64_t sched_stream_next(const struct stream *s)
{
    const struct item *first = first_item(s);
    if (first != NULL)
        return first->number;
    return s->behind ? s->scanned : 0;
}

bool sched_stream_is_late(const struct fanout *f, const struct stream *s)
{
    return sched_stream_next(s) != 0 && f->now.mono.ms >= s->since.ms + LATE_MS;
}

/* Half of the memory is kept for webhooks that answer quickly. */
static bool is_below(const struct fanout *f, const struct stream *s, size_t part)
{
    const struct hook *h = s->hook;
    size_t memory = f->limits.memory_bytes / (h->pace == PACE_QUICK ? 1 : 2);
    if (h->paused || h->probing)
        return !h->paused && h->n_items == 0;
    return s->bytes == 0 || (pr_fair_admits(&f->bytes, pr_slice_str(h->tenant), 0, memory) &&
                             s->bytes < PR_MIN(memory / f->n_queues, (size_t)QUEUE_BYTES) / part);
}

bool sched_stream_has_room(const struct fanout *f, const struct stream *s) { return is_below(f, s, 1); }

bool sched_stream_is_hungry(const struct fanout *f, const struct stream *s) { return s->behind && is_below(f, s, 2); }

void sched_stream_push(struct fanout *f, struct stream *s, const struct fanout_event *e, struct pr_slice line)
{
    struct item *item = pr_malloc(sizeof *item + line.len);
    *item = (struct item){.number = e->number, .time = e->time, .queued = f->now.mono, .len = line.len};
    memcpy(item->line, line.ptr, line.len);
    if (pr_list_empty(&s->items)) {
        f->n_queues++;
        s->oldest = e->time;
    }
    pr_list_push_back(&s->items, &item->link);
    s->bytes += sizeof *item + line.len;
    pr_fair_take(&f->bytes, pr_slice_str(s->hook->tenant), sizeof *item + line.len);
    s->hook->n_items++;
}

void sched_stream_confirm(struct fanout *f, struct stream *s, uint64_t last)
{
    struct pr_list *at, *next;
    pr_list_foreach (at, next, &s->items) {
        struct item *item = pr_list_entry(at, struct item, link);
        s->oldest = item->time;
        if (!s->behind)
            s->since = item->queued;
        if (item->number > last)
            break;
        drop_item(f, s, item);
    }
    s->scanned = PR_MAX(s->scanned, last + 1); /* it may have been rewound during the request */
    s->feed->changed = true;
}

void sched_stream_rewind(struct fanout *f, struct stream *s, size_t keep)
{
    struct pr_list *at, *next;
    size_t i = 0;
    pr_list_foreach (at, next, &s->items) {
        struct item *item = pr_list_entry(at, struct item, link);
        if (i == keep) {
            s->behind = true;
            s->scanned = item->number;
        }
        if (i++ >= keep)
            drop_item(f, s, item);
    }
}

void sched_stream_from_creation(struct fanout *f, struct hook *h, struct feed *feed)
{
    uint64_t from = f->ops->number_at(f->data, feed->shard, h->created);
    if (from >= feed->read)
        return;
    struct stream *s = sched_stream_new(h, feed);
    s->behind = true;
    s->scanned = from;
    s->since = f->now.mono;
    s->oldest = h->created;
    feed->hungry = feed->changed = true;
    feed->expired = 0;
}
