/* flow.c - flows: one per (tenant, class, pool, routing domain). A flow keeps a ring of ready jobs, a cursor up to
 * which its rows were read, and the earliest due time of the unread rows. The rest is on disk.
 *
 * How a row comes into memory:
 *   1. it is filed and due, no unread row is before it, and the ring has room: it goes straight into the ring;
 *   2. otherwise it stays on disk, and head_due moves back to it, as does the cursor if the row is before it;
 *   3. at head_due the flow's timer fires, and a few rows are read, so that the backlog is known;
 *   4. when the destination's next job must come from this flow and the ring is empty, a window of rows is read.
 * All rows of a suspended tenant or campaign stay on disk (tenant_stop.c).
 * A window is what the flow sends in two seconds, 16 to 512 rows. When the pool is used up, the rings of the flows
 * that have sent nothing for longest are dropped; nothing is lost, because the rows are on disk. */
#include "scheduler/core/internal.h"

struct flow *sched_flow_find(const struct sched *s, uint32_t id)
{
    return pr_map_get(&s->flows, id);
}

/* Nearly all of the time would go into waiting for memory, so each step along the pointers is asked for ahead. */
size_t sched_flow_page(const struct sched *s, size_t *cursor, struct flow *page[SCHED_FLOW_PAGE])
{
    enum { LINE = 64 };
    size_t n = 0;
    if (s->act->working != NULL)
        s->act->working(s->data);
    for (; n < SCHED_FLOW_PAGE && (page[n] = pr_map_next(&s->flows, cursor, NULL)) != NULL; n++)
        for (size_t at = 0; at < sizeof *page[n]; at += LINE)
            __builtin_prefetch((const char *)page[n] + at);
    for (size_t i = 0; i < n; i++) {
        __builtin_prefetch(&page[i]->queue->dest);
        __builtin_prefetch(&page[i]->queue->parked_at);
    }
    for (size_t i = 0; i < n; i++)
        __builtin_prefetch(&page[i]->queue->dest->rows);
    return n;
}

struct flow *sched_flow_new(struct sched *s, const struct sched_flow_spec *spec)
{
    struct flow *f = pr_new(struct flow);
    f->id = spec->flow;
    f->class_ = (uint8_t)spec->class_;
    f->tenant = sched_tenant_use(s, spec->tenant);
    f->window = (uint16_t)s->cfg.window_min;
    f->cold = spec->cold;
    f->counted = !spec->cold;
    f->head_due = spec->cold ? 0 : UINT64_MAX;
    f->drain_start = (uint32_t)s->now.mono.ms;
    pr_list_init(&f->ring);
    pr_list_init(&f->loaded);
    pr_list_init(&f->of_dest);
    pr_list_init(&f->of_probe);
    pr_timer_init(&f->timer);
    pr_list_init(&f->count_link);
    if (!f->counted)
        pr_list_push_back(&s->uncounted, &f->count_link);
    s->n_uncounted += !f->counted;
    s->n_cold += spec->cold;
    void *before = pr_map_put(&s->flows, f->id, f);
    pr_assert(before == NULL);
    return f;
}

void sched_flow_free(struct sched *s, struct flow *f)
{
    sched_flush_end(f);
    pr_timerq_cancel(&s->due, &f->timer);
    if (s->uncounted.next == &f->count_link)
        s->count_from = (struct sched_key){0};
    pr_list_remove(&f->count_link);
    pr_list_remove(&f->of_probe);
    s->n_uncounted -= !f->counted;
    s->n_cold -= f->cold;
    s->rows -= f->rows;
    sched_dues_fini(&f->dues);
    sched_tenant_leave(s, f->tenant);
    pr_free(f);
}

void sched_flow_attach(struct sched *s, struct flow *f, struct queue *q)
{
    f->queue = q;
    sched_campaign_join(s, f);
    q->n_flows++;
    q->dest->n_flows++;
    q->dest->rows += f->rows;
    q->dest->group->rows += f->rows;
    sched_count_move(s, f, 1);
    f->tenant->whole->rows += f->rows;
    pr_list_push_back(&q->dest->flows, &f->of_dest);
    sched_flow_update(s, f);
}

static void heap_leave(struct sched *s, struct flow *f)
{
    struct queue *q = f->queue;
    sched_heap_remove(f->campaign, f);
    if (f->campaign->root == NULL)
        pr_list_remove(&f->campaign->link);
    f->in_heap = false;
    q->dest->weight -= s->cfg.class_weight[f->class_];
    if (pr_list_empty(&q->campaigns)) {
        sched_quota_unpark(s, q);
        pr_list_remove(&q->link);
        q->deficit = 0; /* an idle tenant must not accumulate deficit */
    }
}

void sched_queue_join(struct queue *q)
{
    struct dest_class *c = &q->dest->classes[q->class_];
    if (pr_list_empty(&c->queues) && c->pass < q->dest->vtime)
        c->pass = q->dest->vtime; /* an idle class must not accumulate a low pass either */
    q->over_share = false;
    pr_list_push_back(&c->queues, &q->link);
}

static void heap_enter(struct sched *s, struct flow *f, uint64_t due)
{
    struct queue *q = f->queue;
    struct dest *d = q->dest;
    if (pr_list_empty(&q->campaigns))
        sched_queue_join(q);
    if (f->campaign->root == NULL)
        pr_list_push_back(&q->campaigns, &f->campaign->link);
    sched_heap_insert(f->campaign, f, due);
    f->in_heap = true;
    d->weight += s->cfg.class_weight[f->class_];
}

void sched_flow_detach(struct sched *s, struct flow *f)
{
    struct queue *q = f->queue;
    struct dest *d = q->dest;
    if (f->in_heap)
        heap_leave(s, f);
    pr_list_remove(&f->loaded);
    pr_list_remove(&f->of_dest);
    d->rows -= f->rows;
    d->group->rows -= f->rows;
    sched_count_move(s, f, -1);
    f->tenant->whole->rows -= f->rows;
    q->backlog -= f->backlog;
    f->backlog = 0;
    sched_queue_tell(s, q);
    sched_campaign_leave(s, f);
    f->queue = NULL;
    d->n_flows--;
    q->n_flows--;
    sched_dest_touch(s, d);
    sched_queue_release(s, q);
    sched_dest_release(s, d);
}

static bool unread_due(const struct sched *s, const struct flow *f)
{
    return !f->cold && f->head_due <= s->now.wall.ms;
}

/* Ready jobs in memory, plus an estimate of the due rows on disk: all unread rows, but at most one scan. */
static uint32_t backlog_of(const struct sched *s, const struct flow *f)
{
    uint64_t there = f->more ? SCHED_SCAN_MAX : 1;
    if (sched_flow_is_stopped(f))
        return 0;
    if (!unread_due(s, f) && f->flush == NULL)
        return f->ring_n;
    if (f->counted)
        there = f->rows > f->jobs ? f->rows - f->jobs : 1;
    return f->ring_n + (uint32_t)(there < SCHED_SCAN_MAX ? there : SCHED_SCAN_MAX);
}

static uint64_t work_due(const struct sched *s, const struct flow *f)
{
    if (sched_flow_is_stopped(f))
        return UINT64_MAX;
    if (f->ring_n > 0)
        return pr_list_entry(f->ring.next, struct job, link)->key.due_ms;
    if (unread_due(s, f))
        return f->head_due;
    return f->flush != NULL ? f->flush->cursor.due_ms : UINT64_MAX;
}

static void update_timer(struct sched *s, struct flow *f)
{
    if (sched_flow_is_stopped(f)) {
        pr_timerq_cancel(&s->due, &f->timer);
    } else if (f->cold) {
        if (!pr_timer_armed(&f->timer)) /* queued after the other cold flows */
            pr_timerq_set(&s->due, &f->timer, 0);
    } else if (f->head_due == UINT64_MAX || unread_due(s, f)) {
        pr_timerq_cancel(&s->due, &f->timer);
    } else if (!pr_timer_armed(&f->timer) || f->timer.due_ms != f->head_due) {
        pr_timerq_set(&s->due, &f->timer, f->head_due);
    }
}

void sched_flow_update(struct sched *s, struct flow *f)
{
    if (f->flush != NULL && s->now.mono.ms >= f->flush->until.ms)
        sched_flush_end(f);
    if (sched_flow_is_stopped(f))
        sched_flow_unload(s, f);
    uint64_t due = work_due(s, f);
    bool work = due != UINT64_MAX;
    if (work && !f->in_heap)
        sched_demand_joined(f);
    if (f->in_heap && (!work || due != f->heap_due))
        heap_leave(s, f);
    if (work && !f->in_heap)
        heap_enter(s, f, due);
    update_timer(s, f);
    if (f->ring_n == 0)
        pr_list_remove(&f->loaded);
    else if (!pr_list_linked(&f->loaded))
        pr_list_push_back(&s->loaded, &f->loaded);
    uint32_t backlog = backlog_of(s, f);
    f->queue->backlog = f->queue->backlog - f->backlog + backlog;
    f->backlog = backlog;
    sched_queue_tell(s, f->queue);
}

void sched_flow_unread(struct flow *f, const struct sched_key *key)
{
    if (key_cmp(key, &f->cursor) < 0)
        f->cursor = *key;
    if (key->due_ms < f->head_due)
        f->head_due = key->due_ms;
}

bool sched_flow_admits(const struct sched *s, const struct flow *f, const struct sched_key *key)
{
    /* Before the cursor there are no unread rows; after it, head_due gives the first. */
    return !sched_flow_is_stopped(f) && !f->cold && key->due_ms <= s->now.wall.ms && f->ring_n < f->window &&
           (key->due_ms < f->head_due || key_cmp(key, &f->cursor) < 0);
}

void sched_flow_passed(struct flow *f, const struct sched_key *key)
{
    if (key->due_ms < f->head_due && key_cmp(key, &f->cursor) >= 0)
        f->cursor = key_after(*key);
}

/* Whatever its mail waits for, so that no reason for waiting can be forgotten here. */
static bool evict_oldest(struct sched *s)
{
    if (pr_list_empty(&s->loaded))
        return false;
    struct flow *f = pr_list_entry(s->loaded.next, struct flow, loaded);
    uint64_t due = f->heap_due;
    sched_flow_unload(s, f);
    sched_flow_update(s, f);
    if (f->heap_due != due) /* a parked queue may be back in its ring */
        sched_dest_wait(f->queue->dest, &s->again);
    return true;
}

static struct job *job_new_by_eviction(struct sched *s, struct flow *f, const struct sched_row *row)
{
    struct job *j;
    while ((j = sched_job_new(s, f, row, false)) == NULL)
        if (!evict_oldest(s))
            return NULL;
    return j;
}

/* Reads due rows once. False: the pool is used up. */
static bool read_due(struct sched *s, struct flow *f, size_t limit, bool evict)
{
    struct sched_scan scan = {.flow = f->id, .from = f->cursor, .until_due_ms = s->now.wall.ms, .limit = limit};
    struct sched_scan_end end = {0, UINT64_MAX};
    s->act->scan(s->data, &scan, s->scan_rows, &end);
    pr_assert(end.n <= limit);
    if (f->cold && end.next_due_ms == UINT64_MAX)
        sched_count_whole(s, f, s->scan_rows, end.n);
    s->n_cold -= f->cold;
    f->cold = false;
    for (size_t i = 0; i < end.n; i++) {
        const struct sched_row *row = &s->scan_rows[i];
        pr_assert(row->flow == f->id && key_cmp(&row->key, &f->cursor) >= 0 && row->key.due_ms <= scan.until_due_ms);
        if (sched_job_find(s, row->key.msg_id, row->key.group) == NULL) {
            struct job *j = evict ? job_new_by_eviction(s, f, row) : sched_job_new(s, f, row, false);
            if (j == NULL) {
                f->cursor = row->key;
                f->head_due = row->key.due_ms;
                return false;
            }
            sched_job_move(s, j, SCHED_READY, NULL);
        }
        f->cursor = key_after(row->key);
    }
    f->head_due = end.next_due_ms;
    f->more = end.n == limit && end.next_due_ms <= scan.until_due_ms;
    return true;
}

static bool read_flush(struct sched *s, struct flow *f, size_t limit)
{
    struct sched_scan scan = {.flow = f->id, .from = f->flush->cursor, .until_due_ms = UINT64_MAX, .limit = limit};
    struct sched_scan_end end = {0, UINT64_MAX};
    s->act->scan(s->data, &scan, s->scan_rows, &end);
    pr_assert(end.n <= limit);
    for (size_t i = 0; i < end.n; i++) {
        const struct sched_row *row = &s->scan_rows[i];
        if (sched_flush_includes(s, f, row) && sched_job_find(s, row->key.msg_id, row->key.group) == NULL) {
            struct job *j = job_new_by_eviction(s, f, row);
            if (j == NULL) {
                f->flush->cursor = row->key;
                return false;
            }
            j->forced = row->key.due_ms > s->now.wall.ms;
            j->probe = f->flush->only_unreached;
            sched_job_move(s, j, SCHED_READY, NULL);
        }
        f->flush->cursor = key_after(row->key);
    }
    if (end.next_due_ms == UINT64_MAX)
        sched_flush_end(f);
    return true;
}

bool sched_flow_load(struct sched *s, struct flow *f)
{
    for (int scans = 0; f->ring_n == 0; scans++) {
        if (scans == SCHED_LOAD_SCANS)
            return false;
        if (unread_due(s, f)) {
            if (!read_due(s, f, f->window, true))
                return false;
        } else if (f->flush != NULL) {
            if (!read_flush(s, f, f->window))
                return false;
        } else {
            break;
        }
    }
    return true;
}

void sched_flow_read_cold(struct sched *s, struct flow *f)
{
    (void)read_due(s, f, s->cfg.window_min, false); /* if the pool is used up, the rows wait on disk */
}

void sched_flow_fire(struct sched *s, struct flow *f)
{
    if (f->cold || (unread_due(s, f) && s->jobs.count < s->jobs.max / 2))
        sched_flow_read_cold(s, f);
    sched_flow_update(s, f);
    sched_dispatch(s, f->queue->dest);
}

void sched_flow_drained(struct sched *s, struct flow *f)
{
    uint32_t span = (uint32_t)s->now.mono.ms - f->drain_start;
    if (f->drained < UINT16_MAX)
        f->drained++;
    if (span < 1000)
        return;
    uint64_t window = 2ULL * f->drained * 1000 / span;
    f->window = (uint16_t)(window < s->cfg.window_min ? s->cfg.window_min
                           : window > s->cfg.window_max ? s->cfg.window_max : window);
    f->drained = 0;
    f->drain_start = (uint32_t)s->now.mono.ms;
}

void sched_job_forget(struct sched *s, struct job *j)
{
    struct flow *f = j->flow;
    sched_flow_unread(f, &j->key);
    if (f->flush != NULL && key_cmp(&j->key, &f->flush->cursor) < 0)
        f->flush->cursor = j->key;
    sched_job_free(s, j);
}

void sched_flow_unload(struct sched *s, struct flow *f)
{
    struct pr_list *it;
    while ((it = pr_list_first(&f->ring)) != NULL) {
        sched_job_forget(s, pr_list_entry(it, struct job, link));
        s->n_evicted++;
    }
}
