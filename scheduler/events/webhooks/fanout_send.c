/* fanout_send.c - which webhook gets a connection, and what follows from its answer. */
#include "scheduler/events/webhooks/fanout_internal.h"

enum { FIRST_PAUSE_MS = 1000, DOUBLINGS_MAX = 20, EIGHTHS = 8 };
enum { REPEATS = 1, REPEATS_WHEN_THROTTLED = 5, REFUSALS = 3, GROWTH = 4 };

/* Of the connections. The first four leave one eighth. */
static const unsigned eighths[PACE_NR] = {
    [PACE_HANGING] = 1, [PACE_DOUBTFUL] = 1, [PACE_SLOW] = 2, [PACE_UNKNOWN] = 3, [PACE_QUICK] = EIGHTHS,
};

void sched_fanout_review(struct fanout *f, struct hook *h)
{
    STREAMS_EACH (s, &h->streams, of_hook)
        s->feed->hungry = s->feed->hungry || sched_stream_is_hungry(f, s);
    uint64_t number;
    if (h->request != NULL || pr_timer_armed(&h->pause) ||
        (h->n_items == 0 && (h->paused || sched_set_aside_due(h, &number) == NULL)))
        pr_list_remove(&h->turn);
    else if (!pr_list_linked(&h->turn))
        pr_list_push_back(&f->waiting[h->pace], &h->turn);
}

/* ---- the end of a request ---- */

static void release(struct fanout *f, struct request *r)
{
    r->hook->request = NULL;
    pr_list_remove(&r->link);
    f->n_requests--;
    pr_fair_return(&f->connections[r->pace], pr_slice_str(r->hook->tenant), 1);
    pr_buf_fini(&r->r.batch.lines);
    pr_free(r);
}

void sched_fanout_cancel(struct fanout *f, struct hook *h)
{
    if (h->request == NULL)
        return;
    f->ops->cancel(f->data, &h->request->r);
    f->counts.cancelled++;
    release(f, h->request);
}

static void begin_probing(struct fanout *f, struct hook *h)
{
    size_t keep = 1;
    h->probing = true;
    h->repeats = false;
    h->most = 1;
    STREAMS_EACH (s, &h->streams, of_hook) {
        sched_stream_rewind(f, s, keep);
        keep = s->bytes > 0 ? 0 : keep;
        s->feed->changed = true;
    }
}

static struct stream *stream_of(const struct fanout *f, const struct request *r)
{
    STREAMS_EACH (s, &r->hook->streams, of_hook)
        if (r->resent != 0 ? s->feed == f->feeds[r->shard] : s->sending != 0)
            return s;
    return NULL;
}

/* A request that times out may have been worked on, and is repeated. So requests grow only as far as the last one's
 * time allows. */
static void grow(const struct fanout *f, struct hook *h, size_t n, uint64_t took_ms)
{
    uint64_t in_time = n * (f->limits.timeout_ms * 2 / 3) / PR_MAX(took_ms, (uint64_t)1);
    h->most = PR_MIN(PR_MAX(h->most, (size_t)PR_MIN(GROWTH * n, in_time)), h->ceiling);
}

static void succeed(struct fanout *f, const struct request *r, uint64_t took_ms)
{
    struct hook *h = r->hook;
    size_t n = r->r.batch.n;
    h->pace = took_ms > FANOUT_PATIENCE_MS ? PACE_SLOW : PACE_QUICK;
    h->probing = false;
    h->failures = h->refusals = 0;
    h->success = f->now.wall;
    grow(f, h, n, took_ms);
    f->counts.succeeded++;
    f->counts.sent += n;
    struct stream *resent = r->resent == 0 ? NULL : stream_of(f, r);
    if (resent != NULL)
        sched_set_aside_forget(resent, r->resent);
    if (r->resent != 0)
        return;
    h->suspects -= PR_MIN(h->suspects, n);
    STREAMS_EACH (s, &h->streams, of_hook) {
        if (s->sending == 0)
            continue;
        sched_stream_confirm(f, s, s->sending);
        sched_stream_settle(f, s);
    }
}

static void note_failure(struct fanout *f, struct hook *h, const struct outlet_failure *failure)
{
    h->failure = f->now.wall;
    pr_free(h->error);
    h->error = pr_strndup(failure->why.ptr, PR_MIN(failure->why.len, (size_t)FANOUT_ERROR_MAX - 1));
}

static void pause_hook(struct fanout *f, struct hook *h, unsigned doublings, uint64_t asked_ms)
{
    uint64_t pause_ms = (uint64_t)FIRST_PAUSE_MS << PR_MIN(doublings, (unsigned)DOUBLINGS_MAX);
    pause_ms = PR_MIN(pause_ms, f->limits.retry_max_ms);
    pause_ms -= pr_rng_below(&f->rng, pause_ms / 4 + 1);
    pr_timerq_set(&f->pauses, &h->pause, f->now.mono.ms + PR_MAX(pause_ms, asked_ms));
}

/* The same request is made again first. After that only its oldest event is kept, until the receiver is back. */
static void fail(struct fanout *f, struct hook *h, bool slow, int rc, const struct outlet_failure *failure)
{
    pause_hook(f, h, h->failures, failure->wait_ms);
    if (!slow)
        h->pace = PACE_UNKNOWN;
    else
        h->pace = h->pace == PACE_QUICK || h->pace == PACE_SLOW ? PACE_DOUBTFUL : PACE_HANGING;
    h->repeats = ++h->failures <= (rc == PR_EAGAIN ? REPEATS_WHEN_THROTTLED : REPEATS) && !h->probing;
    note_failure(f, h, failure);
    if (!h->repeats)
        begin_probing(f, h);
}

/* True: the event is out of the way. Only the first in a row gets several tries. */
static bool set_aside(struct fanout *f, const struct request *r, int rc, const struct outlet_failure *failure)
{
    struct hook *h = r->hook;
    struct stream *s = stream_of(f, r);
    if (s == NULL || (r->resent == 0 && ++h->refusals < REFUSALS && rc != PR_EDENIED) ||
        !sched_set_aside(f, s, r->resent != 0 ? r->resent : s->sending))
        return false;
    note_failure(f, h, failure);
    if (r->resent != 0)
        return true;
    h->suspects = 0;
    pause_hook(f, h, 0, failure->wait_ms);
    sched_stream_confirm(f, s, s->sending);
    sched_stream_settle(f, s);
    return true;
}

void sched_fanout_ended(struct fanout *f, struct fanout_request *r, int rc, const struct outlet_failure *failure)
{
    struct request *request = pr_container_of(r, struct request, r);
    struct hook *h = request->hook;
    uint64_t took_ms = pr_mono_since(f->now.mono, request->started);
    bool refused = rc == PR_EINVAL || rc == PR_EDENIED || rc == PR_ETOOBIG;
    f->counts.failed += rc != 0;
    h->repeats = false;
    if (rc == 0) {
        succeed(f, request, took_ms);
    } else if (refused && r->batch.n > 1) {
        if (rc == PR_ETOOBIG)
            h->most = h->ceiling = r->batch.n / 2;
        else
            h->suspects = r->batch.n;
        pr_timerq_set(&f->pauses, &h->pause, f->now.mono.ms + failure->wait_ms);
    } else if (!refused || !set_aside(f, request, rc, failure)) {
        fail(f, h, took_ms > FANOUT_PATIENCE_MS, rc, failure);
    }
    release(f, request);
    sched_fanout_review(f, h);
}

/* ---- the start ---- */

static void fill_from(struct stream *s, size_t most, bool repeats, struct outlet_batch *b)
{
    uint64_t last = repeats ? s->sending : UINT64_MAX;
    s->sending = 0;
    for (struct pr_list *at = s->items.next; at != &s->items && b->n < most; at = at->next) {
        const struct item *item = pr_list_entry(at, struct item, link);
        if (item->number > last || (b->n > 0 && b->lines.len + item->len > BATCH_BYTES))
            return;
        pr_buf_append(&b->lines, item->line, item->len);
        b->n++;
        s->sending = item->number;
    }
}

/* While it looks for an event that is refused, each request has half of the suspects. */
static void fill(struct hook *h, struct outlet_batch *b)
{
    size_t most = h->suspects == 0 ? h->most : PR_MIN(h->most, (h->suspects + 1) / 2);
    if (h->repeats)
        STREAMS_EACH (s, &h->streams, of_hook)
            fill_from(s, most, true, b);
    if (b->n > 0)
        return;
    if (h->suspects == 0 && h->failures == 0) /* so that a busy shard starves no other */
        pr_list_push_back(&h->streams, pr_list_pop_front(&h->streams));
    STREAMS_EACH (s, &h->streams, of_hook)
        fill_from(s, most, false, b);
}

/* An event that was set aside goes alone. One that the log no longer has is forgotten. */
static void fill_again(struct fanout *f, struct request *r)
{
    for (struct stream *s; r->r.batch.n == 0 && (s = sched_set_aside_due(r->hook, &r->resent)) != NULL;) {
        if (!sched_fanout_read_one(f, s, r->resent, &r->r.batch.lines))
            break;
        r->shard = s->feed->shard;
        r->r.batch.n = r->r.batch.lines.len > 0;
        if (r->r.batch.n == 0)
            sched_set_aside_forget(s, r->resent);
    }
    r->resent = r->r.batch.n > 0 ? r->resent : 0;
}

/* The first whose tenant is within its share; if there is none, the first. */
static struct hook *next_hook(struct fanout *f, enum pace pace)
{
    uint64_t capacity = f->limits.connections * eighths[pace] / EIGHTHS;
    uint64_t taken = 1 + (pace == PACE_QUICK ? f->n_requests : pr_fair_total(&f->connections[pace]));
    uint64_t limit = pr_fair_limit(capacity - PR_MIN(capacity, taken), capacity);
    struct hook *first = pr_list_entry(f->waiting[pace].next, struct hook, turn);
    for (struct pr_list *at = &first->turn; at != &f->waiting[pace]; at = at->next) {
        struct hook *h = pr_list_entry(at, struct hook, turn);
        if (pr_fair_used(&f->connections[pace], pr_slice_str(h->tenant)) >= limit)
            continue;
        if (h != first)
            f->ops->over_share(f->data, pr_slice_str(first->tenant));
        return h;
    }
    return first;
}

/* NULL: the webhook has turned out to have nothing to send. */
static struct fanout_request *start(struct fanout *f, enum pace pace)
{
    struct hook *h = next_hook(f, pace);
    pr_list_remove(&h->turn);
    struct request *r = h->request = pr_new(struct request);
    struct outlet_batch *b = &r->r.batch;
    *r = (struct request){.r = {.webhook = pr_slice_str(h->name), .created = h->created, .format = h->format},
                          .hook = h,
                          .pace = pace,
                          .started = f->now.mono};
    pr_list_push_back(&f->running[pace], &r->link);
    f->n_requests++;
    pr_fair_take(&f->connections[pace], pr_slice_str(h->tenant), 1);
    if (h->n_items == 0 || (h->failures == 0 && h->suspects == 0))
        fill_again(f, r);
    if (b->n == 0 && h->n_items > 0)
        fill(h, b);
    if (b->n == 0) {
        pause_hook(f, h, 0, 0);
        release(f, r);
        return NULL;
    }
    b->id[0] = pr_hash(pr_buf_slice(&b->lines), pr_hash(r->r.webhook, 0)); /* the same events have the same id */
    b->id[1] = pr_hash(pr_buf_slice(&b->lines), b->id[0]);
    return &r->r;
}

/* Nobody knows beforehand that a webhook has died. So a request that was expected to be quick, and is not, gives way
 * to one that waits, and is repeated in the share of the doubtful. */
static bool make_way(struct fanout *f, enum pace pace)
{
    struct pr_list *first = pr_list_first(&f->running[pace]);
    const struct request *r = first == NULL ? NULL : pr_list_entry(first, struct request, link);
    if (r == NULL || pr_mono_since(f->now.mono, r->started) <= FANOUT_PATIENCE_MS)
        return false;
    struct hook *h = r->hook;
    sched_fanout_cancel(f, h);
    h->pace = PACE_DOUBTFUL;
    begin_probing(f, h);
    sched_fanout_review(f, h);
    return true;
}

static bool finds_room(struct fanout *f, enum pace pace)
{
    if (pace != PACE_QUICK && pr_fair_total(&f->connections[pace]) >= f->limits.connections * eighths[pace] / EIGHTHS)
        return pace == PACE_UNKNOWN && make_way(f, pace);
    return f->n_requests < f->limits.connections || make_way(f, PACE_UNKNOWN) || make_way(f, PACE_QUICK);
}

struct fanout_request *sched_fanout_next(struct fanout *f)
{
    for (struct pr_timer *t; (t = pr_timerq_pop(&f->pauses, f->now.mono.ms)) != NULL;)
        sched_fanout_review(f, pr_container_of(t, struct hook, pause));
    for (enum pace pace = 0; pace < PACE_NR; pace++)
        while (!pr_list_empty(&f->waiting[pace]) && finds_room(f, pace)) {
            struct fanout_request *r = start(f, pace);
            if (r != NULL)
                return r;
        }
    return NULL;
}
