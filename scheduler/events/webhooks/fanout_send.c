/* fanout_send.c - which webhook gets a connection, and what follows from its answer. */
#include "scheduler/events/webhooks/fanout_internal.h"

enum { FIRST_PAUSE_MS = 1000, DOUBLINGS_MAX = 20, EIGHTHS = 8 };

/* Of the connections. The first four leave one eighth. */
static const unsigned eighths[PACE_NR] = {
    [PACE_HANGING] = 1, [PACE_DOUBTFUL] = 1, [PACE_SLOW] = 2, [PACE_UNKNOWN] = 3, [PACE_QUICK] = EIGHTHS,
};

void sched_fanout_review(struct fanout *f, struct hook *h)
{
    STREAMS_EACH (s, &h->streams, of_hook)
        s->feed->hungry = s->feed->hungry || sched_stream_is_hungry(f, s);
    if (h->n_items == 0 || h->request != NULL || pr_timer_armed(&h->pause))
        pr_list_remove(&h->turn);
    else if (!pr_list_linked(&h->turn))
        pr_list_push_back(&f->waiting[h->pace], &h->turn);
}

/* ---- the end of a request ---- */

static void release(struct fanout *f, struct request *r)
{
    STREAMS_EACH (s, &r->hook->streams, of_hook)
        s->sending = 0;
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
    h->most = 1;
    STREAMS_EACH (s, &h->streams, of_hook) {
        sched_stream_rewind(f, s, keep);
        keep = s->bytes > 0 ? 0 : keep;
        s->feed->changed = true;
    }
}

static void succeed(struct fanout *f, struct hook *h, size_t n, bool slow)
{
    h->pace = slow ? PACE_SLOW : PACE_QUICK;
    h->probing = false;
    h->failures = 0;
    h->success = f->now.wall;
    h->most = PR_MIN(PR_MAX(h->most, 4 * n), h->ceiling);
    f->counts.succeeded++;
    f->counts.sent += n;
    STREAMS_EACH (s, &h->streams, of_hook) {
        if (s->sending == 0)
            continue;
        sched_stream_confirm(f, s, s->sending);
        sched_stream_settle(f, s);
    }
}

static void fail(struct fanout *f, struct hook *h, bool slow, const struct outlet_failure *failure)
{
    uint64_t pause_ms = (uint64_t)FIRST_PAUSE_MS << PR_MIN(h->failures, (unsigned)DOUBLINGS_MAX);
    pause_ms = PR_MIN(pause_ms, f->limits.retry_max_ms);
    pause_ms -= pr_rng_below(&f->rng, pause_ms / 4 + 1);
    pr_timerq_set(&f->pauses, &h->pause, f->now.mono.ms + PR_MAX(pause_ms, failure->wait_ms));
    if (!slow)
        h->pace = PACE_UNKNOWN;
    else
        h->pace = h->pace == PACE_QUICK || h->pace == PACE_SLOW ? PACE_DOUBTFUL : PACE_HANGING;
    h->failures++;
    h->failure = f->now.wall;
    pr_free(h->error);
    h->error = pr_strndup(failure->why.ptr, PR_MIN(failure->why.len, (size_t)FANOUT_ERROR_MAX - 1));
    f->counts.failed++;
    begin_probing(f, h);
}

void sched_fanout_ended(struct fanout *f, struct fanout_request *r, int rc, const struct outlet_failure *failure)
{
    struct request *request = pr_container_of(r, struct request, r);
    struct hook *h = request->hook;
    bool slow = pr_mono_since(f->now.mono, request->started) > FANOUT_PATIENCE_MS;
    if (rc == 0) {
        succeed(f, h, r->batch.n, slow);
    } else if (rc == PR_ETOOBIG && r->batch.n > 1) {
        h->most = h->ceiling = r->batch.n / 2;
        pr_timerq_set(&f->pauses, &h->pause, f->now.mono.ms + failure->wait_ms);
        f->counts.failed++;
    } else {
        fail(f, h, slow, failure);
    }
    release(f, request);
    sched_fanout_review(f, h);
}

/* ---- the start ---- */

static void fill_from(struct stream *s, struct outlet_batch *b)
{
    for (struct pr_list *at = s->items.next; at != &s->items && b->n < s->hook->most; at = at->next) {
        const struct item *item = pr_list_entry(at, struct item, link);
        if (b->n > 0 && b->lines.len + item->len > BATCH_BYTES)
            return;
        pr_buf_append(&b->lines, item->line, item->len);
        b->n++;
        s->sending = item->number;
    }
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

static struct fanout_request *start(struct fanout *f, enum pace pace)
{
    struct hook *h = next_hook(f, pace);
    pr_list_remove(&h->turn);
    struct request *r = h->request = pr_new(struct request);
    struct outlet_batch *b = &r->r.batch;
    *r = (struct request){.r = {.webhook = pr_slice_str(h->name), .created = h->created},
                          .hook = h,
                          .pace = pace,
                          .started = f->now.mono};
    pr_list_push_back(&f->running[pace], &r->link);
    f->n_requests++;
    pr_fair_take(&f->connections[pace], pr_slice_str(h->tenant), 1);
    STREAMS_EACH (s, &h->streams, of_hook)
        fill_from(s, b);
    pr_list_push_back(&h->streams, pr_list_pop_front(&h->streams));        /* so that a busy shard starves no other */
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
        if (!pr_list_empty(&f->waiting[pace]) && finds_room(f, pace))
            return start(f, pace);
    return NULL;
}
