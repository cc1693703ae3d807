/* fanout_rows.c - what a shard stores for the webhooks, and how its next leader goes on from that.
 *
 * Whichever rows of a round are committed, each waiting event is at or after the shard's position, or after that in
 * its stream's row: the position passes a stream only in a round after its row, and the row goes only when the stored
 * position is no longer ahead of the stream. */
#include <inttypes.h>

#include "scheduler/events/webhooks/fanout_internal.h"

#define STREAM_ROWS FANOUT_ROWS "of/"

enum {
    ROUND_MS = 500,
    ROUND_ROWS = 256,
    SKEW_MS = 60000, /* by so much a webhook's time may be before that of one which was committed earlier */
};

/* ---- the form of rows: numbers, to which later versions may add ---- */

static void add_row(struct pr_slice key, const uint64_t *numbers, size_t n, const struct set_aside *aside,
                    struct pr_buf *out)
{
    struct pr_buf value = {0};
    for (size_t i = 0; i < n; i++)
        pr_buf_le64(&value, numbers[i]);
    if (aside != NULL)
        sched_set_aside_write(aside, &value);
    pr_buf_len16(out, key);
    pr_buf_len16(out, pr_buf_slice(&value));
    pr_buf_fini(&value);
}

static bool read_position(struct pr_slice in, struct position_row *ret)
{
    return pr_get_le64(&in, &ret->next) == 0 && pr_get_le64(&in, &ret->needed) == 0 &&
           pr_get_le64(&in, &ret->revision) == 0 && pr_get_le64(&in, &ret->newest_ms) == 0 && ret->next != 0;
}

static bool read_stream(struct pr_slice *in, struct stream_row *ret)
{
    return pr_get_le64(in, &ret->next) == 0 && pr_get_le64(in, &ret->oldest_ms) == 0 &&
           pr_get_le64(in, &ret->dropped) == 0 && pr_get_le64(in, &ret->dropped_ms) == 0 &&
           pr_get_le64(in, &ret->hanging) == 0;
}

uint64_t sched_fanout_needed(struct pr_slice value)
{
    struct position_row row;
    return read_position(value, &row) ? row.needed : 0;
}

static bool is_row(const struct stream_row *row) { return row->next != 0 || row->dropped_ms != 0 || row->aside != 0; }

static void add_key(const struct hook *h, struct pr_buf *out)
{
    pr_buf_printf(out, STREAM_ROWS "%" PRIu64 "/%s", h->created.ms, h->name);
}

static struct hook *hook_of_key(const struct fanout *f, struct pr_slice key)
{
    struct pr_slice name, time = pr_slice_cut(pr_slice_from(key, strlen(STREAM_ROWS)), '/', &name);
    struct hook *h = pr_map_get_str(&f->hooks, name);
    uint64_t created_ms;
    return h != NULL && pr_parse_u64(time, UINT64_MAX, &created_ms) == 0 && created_ms == h->created.ms ? h : NULL;
}

/* ---- taking over ---- */

static void restore_stream(struct fanout *f, struct feed *feed, struct pr_slice key, struct pr_slice value)
{
    struct hook *h = hook_of_key(f, key);
    struct stream_row row;
    if (h == NULL || !read_stream(&value, &row)) {
        pr_buf_len16(&feed->orphans, key);
        return;
    }
    struct stream *s = sched_stream_new(h, feed);
    sched_set_aside_read(value, &s->aside);
    row.aside = sched_set_aside_digest(&s->aside);
    s->stored = s->storing = row;
    s->behind = row.next != 0 && row.next < feed->read;
    s->scanned = row.next;
    s->oldest.ms = row.oldest_ms;
    s->dropped = row.dropped;
    s->dropped_at.ms = row.dropped_ms;
    if (row.hanging != 0 && h->pace == PACE_UNKNOWN) {
        h->pace = PACE_HANGING;
        h->probing = true;
        h->most = 1;
    }
    if (s->aside.n > 0)
        sched_fanout_review(f, h);
}

static void find_position(struct fanout *f, struct feed *feed, struct pr_slice rows)
{
    struct pr_slice key, value;
    pr_wall oldest = f->now.wall;
    size_t it = 0;
    while (pr_get_len16(&rows, &key) == 0 && pr_get_len16(&rows, &value) == 0)
        if (pr_slice_eq_str(key, FANOUT_POSITION_ROW) && !read_position(value, &feed->stored))
            feed->stored = (struct position_row){0};
    for (const struct hook *h; (h = pr_map_next(&f->hooks, &it, NULL)) != NULL;)
        oldest.ms = PR_MIN(oldest.ms, h->created.ms);
    feed->read = feed->stored.next;
    if (feed->read == 0 || oldest.ms > feed->stored.newest_ms) { /* it is not from the time of these webhooks */
        uint64_t first = f->ops->number_at(f->data, feed->shard, oldest);
        feed->read = PR_MAX(feed->read, first);
    }
}

/* The last leader's replica of shard 0 may have been behind: it has then passed over the events of new webhooks. */
static bool was_unknown(const struct feed *feed, const struct hook *h)
{
    return feed->stored.next != 0 && h->revision > feed->stored.revision &&
           h->created.ms + SKEW_MS >= feed->stored.newest_ms;
}

void sched_fanout_lead(struct fanout *f, uint32_t shard, struct pr_slice rows)
{
    struct feed *feed = f->feeds[shard] = pr_new(struct feed);
    struct pr_slice key, value;
    size_t it = 0;
    *feed = (struct feed){.shard = shard, .hungry = true, .changed = true};
    pr_list_init(&feed->streams);
    find_position(f, feed, rows);
    while (pr_get_len16(&rows, &key) == 0 && pr_get_len16(&rows, &value) == 0)
        if (pr_slice_starts(key, PR_SLICE_LIT(STREAM_ROWS)))
            restore_stream(f, feed, key, value);
    for (struct hook *h; (h = pr_map_next(&f->hooks, &it, NULL)) != NULL;)
        if (was_unknown(feed, h) && sched_stream_find(h, feed) == NULL)
            sched_stream_from_creation(f, h, feed);
}

void sched_fanout_resign(struct fanout *f, uint32_t shard)
{
    struct feed *feed = f->feeds[shard];
    if (feed == NULL)
        return;
    STREAMS_EACH (s, &feed->streams, of_feed) {
        struct hook *h = s->hook;
        sched_stream_free(f, s);
        sched_fanout_review(f, h);
    }
    pr_buf_fini(&feed->orphans);
    pr_free(feed);
    f->feeds[shard] = NULL;
}

/* ---- a round of writes ---- */

void sched_fanout_orphan(const struct stream *s)
{
    struct pr_buf key = {0};
    s->feed->changed = true;
    if (!is_row(&s->stored) && !is_row(&s->storing))
        return;
    add_key(s->hook, &key);
    pr_buf_len16(&s->feed->orphans, pr_buf_slice(&key));
    pr_buf_fini(&key);
}

/* A webhook that seems gone may only be unknown here yet. Its row stays until the shard's position has this node's
 * revision, from which a successor sees that. */
static size_t delete_orphans(struct feed *feed, struct pr_buf *out)
{
    struct pr_slice rest = pr_buf_slice(&feed->orphans), key;
    size_t n = 0;
    for (; feed->has_stored && n < ROUND_ROWS && pr_get_len16(&rest, &key) == 0; n++)
        add_row(key, NULL, 0, NULL, out);
    if (n > 0)
        pr_buf_consume(&feed->orphans, feed->orphans.len - rest.len);
    return n;
}

static struct stream_row wanted_row(const struct fanout *f, const struct stream *s)
{
    struct stream_row row = {
        .dropped = s->dropped, .dropped_ms = s->dropped_at.ms, .aside = sched_set_aside_digest(&s->aside)};
    uint64_t next = sched_stream_next(s);
    if (sched_stream_is_late(f, s) || (next != 0 && s->stored.next != 0 && next < s->feed->stored.next)) {
        row.next = next;
        row.oldest_ms = s->oldest.ms;
        row.hanging = s->hook->pace == PACE_HANGING || s->hook->pace == PACE_DOUBTFUL;
    }
    return row;
}

static void write_stream(struct stream *s, struct stream_row row, struct pr_buf *out)
{
    const uint64_t numbers[] = {row.next, row.oldest_ms, row.dropped, row.dropped_ms, row.hanging};
    struct pr_buf key = {0};
    add_key(s->hook, &key);
    add_row(pr_buf_slice(&key), numbers, is_row(&row) ? PR_ARRAY_LEN(numbers) : 0, &s->aside, out);
    pr_buf_fini(&key);
    s->storing = row;
}

void sched_fanout_rows(struct fanout *f, uint32_t shard, struct pr_buf *out)
{
    struct feed *feed = f->feeds[shard];
    struct position_row p = {feed->read, feed->read, f->revision, f->newest.ms};
    if (!feed->changed || f->now.mono.ms < feed->next_rows.ms)
        return;
    size_t n = delete_orphans(feed, out);
    feed->changed = false;
    STREAMS_EACH (s, &feed->streams, of_feed) {
        struct stream_row row = wanted_row(f, s);
        uint64_t next = sched_stream_next(s);
        if (memcmp(&row, &s->stored, sizeof row) != 0 && n++ < ROUND_ROWS)
            write_stream(s, row, out);
        if (s->stored.next != 0)
            p.needed = PR_MIN(p.needed, s->stored.next);
        if (row.aside == s->stored.aside && row.aside == s->storing.aside)
            s->aside.unstored = 0;
        if (s->aside.unstored != 0 && s->stored.next == 0)
            p.next = PR_MIN(p.next, s->aside.unstored);
        if (next != 0 && (s->stored.next == 0 || s->storing.next == 0)) {
            p.next = PR_MIN(p.next, next);
            feed->changed = true; /* it may become late */
        }
    }
    p.needed = PR_MIN(p.needed, p.next);
    feed->storing = p;
    feed->next_rows = pr_mono_add(f->now.mono, n >= ROUND_ROWS ? 0 : ROUND_MS);
    if (!feed->has_stored || memcmp(&p, &feed->stored, sizeof p) != 0)
        add_row(PR_SLICE_LIT(FANOUT_POSITION_ROW), (uint64_t[]){p.next, p.needed, p.revision, p.newest_ms}, 4, NULL,
                out);
}

void sched_fanout_rows_stored(struct fanout *f, uint32_t shard)
{
    struct feed *feed = f->feeds[shard];
    feed->stored = feed->storing;
    feed->has_stored = feed->changed = true;
    STREAMS_EACH (s, &feed->streams, of_feed) {
        s->stored = s->storing;
        sched_stream_settle(f, s);
    }
}
