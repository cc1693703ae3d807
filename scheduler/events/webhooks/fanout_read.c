/* fanout_read.c - the three passes over a log: for new events, for streams that are behind, and for events that such
 * streams are about to lose. Each is shared by all streams that it concerns. */
#include "common/delivery/formats/formats.h"
#include "scheduler/events/webhooks/fanout_internal.h"

enum { DROPPING_BYTES = 256 }; /* of the names in one line of the log */

struct pass {
    struct fanout_scan scan;
    struct fanout *f;
    struct feed *feed;
    void (*take)(struct pass *p, struct hook *h, const struct fanout_event *e);
    size_t takers;
    struct pr_buf line; /* of the present event; empty until somebody needs it */
    struct pr_buf converted;
    const struct hook *only; /* of a pass for one event */
    struct pr_buf *out;
};

/* Empty: the webhook's format has no such event. */
static struct pr_slice line_for(struct pass *p, const struct hook *h, const struct fanout_event *e)
{
    if (p->line.len == 0) {
        e->write(e->data, &p->line);
        pr_buf_char(&p->line, '\n');
    }
    if (h->format == CUST_FORMAT_POSTRIDER)
        return pr_buf_slice(&p->line);
    pr_buf_clear(&p->converted);
    if (pr_format_line(h->format, pr_buf_slice(&p->line), &p->converted))
        pr_buf_char(&p->converted, '\n');
    return pr_buf_slice(&p->converted);
}

static void queue(struct pass *p, struct stream *s, const struct fanout_event *e)
{
    struct pr_slice line = line_for(p, s->hook, e);
    if (line.len == 0)
        return;
    sched_stream_push(p->f, s, e, line);
    if (s->hook->n_items == 1)
        sched_fanout_review(p->f, s->hook);
}

bool sched_fanout_offer(struct fanout_scan *scan, const struct fanout_event *e)
{
    struct pass *p = pr_container_of(scan, struct pass, scan);
    pr_buf_clear(&p->line);
    for (struct hook *h = pr_map_get_str(&p->f->tenants, e->tenant); h != NULL; h = h->sibling)
        if ((h->kinds & 1U << e->kind) != 0 && e->time.ms >= h->created.ms)
            p->take(p, h, e);
    return p->takers > 0;
}

/* False: it has not got anywhere. */
static bool run(struct pass *p)
{
    uint64_t from = p->scan.from;
    p->scan.shard = p->feed->shard;
    p->f->ops->read(p->f->data, &p->scan);
    pr_buf_fini(&p->line);
    pr_buf_fini(&p->converted);
    p->f->counts.missed += p->only == NULL ? p->scan.missed : 0;
    p->feed->changed = p->feed->changed || p->scan.from > from;
    return p->scan.from > from;
}

static void take_one(struct pass *p, struct hook *h, const struct fanout_event *e)
{
    if (h == p->only)
        pr_buf_add(p->out, line_for(p, h, e));
}

bool sched_fanout_read_one(struct fanout *f, const struct stream *s, uint64_t number, struct pr_buf *out)
{
    struct pass p = {.scan = {.from = number, .until = number + 1},
                     .f = f,
                     .feed = s->feed,
                     .take = take_one,
                     .only = s->hook,
                     .out = out};
    return run(&p);
}

/* ---- new events ---- */

static void take_new(struct pass *p, struct hook *h, const struct fanout_event *e)
{
    struct stream *s = sched_stream_find(h, p->feed);
    if (s == NULL)
        s = sched_stream_new(h, p->feed);
    if (s->behind)
        return;
    if (pr_list_empty(&s->items)) {
        s->since = p->f->now.mono;
        s->oldest = e->time;
    }
    if (sched_stream_has_room(p->f, s)) {
        queue(p, s, e);
        return;
    }
    s->behind = true;
    s->scanned = e->number;
}

bool sched_fanout_read_new(struct fanout *f, uint32_t shard)
{
    struct feed *feed = f->feeds[shard];
    struct pass p = {.scan = {.from = feed->read}, .f = f, .feed = feed, .take = take_new, .takers = 1};
    bool moved = run(&p);
    feed->read = p.scan.from;
    return moved && p.scan.more;
}

/* ---- streams that are behind ---- */

static struct stream *taker(const struct pass *p, const struct hook *h, const struct fanout_event *e)
{
    struct stream *s = sched_stream_find(h, p->feed);
    return s != NULL && s->taking && e->number >= s->scanned ? s : NULL;
}

/* For the streams with `taking`, of which none is before scan.from. */
static bool run_for_takers(struct pass *p)
{
    uint64_t from = p->scan.from;
    bool moved = run(p);
    STREAMS_EACH (s, &p->feed->streams, of_feed) {
        if (!s->taking)
            continue;
        s->taking = false;
        if (s->scanned < from + p->scan.missed) /* it is not known how many of those were its own */
            s->dropped_at = p->f->now.wall;
        s->scanned = PR_MAX(s->scanned, p->scan.from);
        sched_stream_settle(p->f, s);
    }
    return moved;
}

static void take_old(struct pass *p, struct hook *h, const struct fanout_event *e)
{
    struct stream *s = taker(p, h, e);
    if (s == NULL)
        return;
    if (sched_stream_has_room(p->f, s)) {
        queue(p, s, e);
        return;
    }
    s->scanned = e->number;
    s->taking = false;
    p->takers--;
}

/* From the lowest place, the scan picks up the others on its way. From the highest, a webhook that has only just
 * fallen behind need not wait for one that has days to read. */
bool sched_fanout_catch_up(struct fanout *f, uint32_t shard)
{
    struct feed *feed = f->feeds[shard];
    struct pass p = {.scan = {.until = feed->read}, .f = f, .feed = feed, .take = take_old};
    if (!feed->hungry)
        return false;
    feed->from_highest = !feed->from_highest;
    STREAMS_EACH (s, &feed->streams, of_feed)
        if (sched_stream_is_hungry(f, s) && (p.scan.from == 0 || (s->scanned > p.scan.from) == feed->from_highest))
            p.scan.from = s->scanned;
    feed->hungry = p.scan.from != 0;
    if (!feed->hungry)
        return false;
    STREAMS_EACH (s, &feed->streams, of_feed) {
        s->taking = sched_stream_is_hungry(f, s) && s->scanned >= p.scan.from;
        p.takers += s->taking;
    }
    return run_for_takers(&p);
}

/* ---- events that are too old ---- */

static void take_expired(struct pass *p, struct hook *h, const struct fanout_event *e)
{
    struct stream *s = taker(p, h, e);
    if (s == NULL)
        return;
    s->dropped++;
    s->dropped_at = p->f->now.wall;
    s->oldest = e->time;
    p->f->counts.dropped++;
    if (h->named <= p->f->namings && p->f->dropping.len < DROPPING_BYTES)
        pr_buf_printf(&p->f->dropping, "%s%s", p->f->dropping.len > 0 ? " " : "", h->name);
    h->named = p->f->namings + 1;
}

bool sched_fanout_expire(struct fanout *f, uint32_t shard, uint64_t horizon)
{
    struct feed *feed = f->feeds[shard];
    uint64_t until = PR_MIN(horizon, feed->read), lowest = until;
    struct pass p = {.scan = {.from = until, .until = until}, .f = f, .feed = feed, .take = take_expired};
    if (horizon != feed->horizon)
        STREAMS_EACH (s, &feed->streams, of_feed)
            sched_set_aside_expire(s, horizon);
    feed->horizon = horizon;
    if (until <= feed->expired)
        return false;
    STREAMS_EACH (s, &feed->streams, of_feed) {
        uint64_t next = sched_stream_next(s);
        lowest = next == 0 ? lowest : PR_MIN(lowest, next);
        if (next >= until || !sched_stream_is_late(f, s))
            continue;
        sched_stream_rewind(f, s, 0);
        sched_fanout_review(f, s->hook);
        s->taking = true;
        p.takers++;
        p.scan.from = PR_MIN(p.scan.from, next);
    }
    feed->expired = lowest;
    return p.takers > 0 && run_for_takers(&p);
}
