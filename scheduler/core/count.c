/* count.c - how many rows a flow has on disk. For a new flow, rows are counted as they come and go. Flows found at
 * takeover are counted by a background scan, one after the other, a few pages at a time. Rows that come or go before
 * the scan's position are counted at once; the scan itself counts those after it. So the sum is exact when the scan
 * ends. */
#include "scheduler/core/internal.h"

static struct dues *group_dues(struct sched *s, const struct flow *f)
{
    return &s->group_dues[f->queue->dest->group - s->groups];
}

static void count_due(struct sched *s, struct flow *f, uint64_t due_ms, int by)
{
    sched_dues_change(&f->dues, s->now.wall, due_ms, by);
    sched_dues_change(group_dues(s, f), s->now.wall, due_ms, by);
}

void sched_count_move(struct sched *s, const struct flow *f, int by)
{
    sched_dues_merge(group_dues(s, f), s->now.wall, &f->dues, by);
}

void sched_count_regroup(struct sched *s)
{
    size_t it = 0;
    for (size_t i = 0; i < SCHED_GROUPS_MAX; i++)
        sched_dues_fini(&s->group_dues[i]);
    for (const struct flow *f; (f = pr_map_next(&s->flows, &it, NULL)) != NULL;)
        sched_count_move(s, f, 1);
}

void sched_count_row(struct sched *s, struct flow *f, const struct sched_key *key, int by)
{
    bool under_way = s->uncounted.next == &f->count_link;
    if (!f->counted && (!under_way || key_cmp(key, &s->count_from) >= 0))
        return;
    if (by < 0 && f->rows == 0)
        return; /* a row that was never reported */
    uint64_t add = by < 0 ? UINT64_MAX : 1;
    f->rows += (uint32_t)add;
    f->queue->dest->rows += add;
    f->queue->dest->group->rows += add;
    f->tenant->whole->rows += add;
    s->rows += add;
    count_due(s, f, key->due_ms, by);
}

static void add_rows(struct sched *s, struct flow *f, const struct sched_row *rows, size_t n)
{
    f->rows += (uint32_t)n;
    f->queue->dest->rows += n;
    f->queue->dest->group->rows += n;
    f->tenant->whole->rows += n;
    s->rows += n;
    for (size_t i = 0; i < n; i++)
        count_due(s, f, rows[i].key.due_ms, 1);
}

static void finish(struct sched *s, struct flow *f)
{
    if (s->uncounted.next == &f->count_link)
        s->count_from = (struct sched_key){0};
    f->counted = true;
    s->n_uncounted--;
    pr_list_remove(&f->count_link);
}

/* Most flows are small, so one read serves both purposes, whichever comes first. No page of a cold flow has been
 * counted, because that ends its being cold. */
void sched_count_whole(struct sched *s, struct flow *f, const struct sched_row *rows, size_t n)
{
    add_rows(s, f, rows, n);
    finish(s, f);
}

/* Returns what it has cost, in rows. */
static size_t count_page(struct sched *s, struct flow *f)
{
    struct sched_scan scan = {.flow = f->id, .from = s->count_from, .until_due_ms = UINT64_MAX, .limit = SCHED_SCAN_MAX};
    struct sched_scan_end end = {0, UINT64_MAX};
    const bool was_cold = f->cold;
    s->act->scan(s->data, &scan, s->scan_rows, &end);
    add_rows(s, f, s->scan_rows, end.n);
    if (was_cold) {
        f->cold = false;
        f->head_due = end.n > 0 ? s->scan_rows[0].key.due_ms : end.next_due_ms;
        f->more = end.n == SCHED_SCAN_MAX && end.next_due_ms <= s->now.wall.ms;
        s->n_cold--;
    }
    if (end.next_due_ms != UINT64_MAX && end.n > 0)
        s->count_from = key_after(s->scan_rows[end.n - 1].key);
    else
        finish(s, f);
    sched_flow_update(s, f);
    if (was_cold)
        sched_dispatch(s, f->queue->dest);
    return SCHED_SEEK_ROWS + end.n;
}

bool sched_is_counting(const struct sched *s) { return s->n_uncounted > 0; }

uint64_t sched_background_pause_ms(const struct sched *s, uint64_t least_ms)
{
    return s->active >= SCHED_BUSY_JOBS ? least_ms * SCHED_BUSY_FACTOR : least_ms;
}

void sched_count_step(struct sched *s)
{
    struct pr_list *n;
    if (s->now.mono.ms < s->count_at.ms)
        return;
    for (size_t cost = 0; cost < SCHED_COUNT_ROWS && (n = pr_list_first(&s->uncounted)) != NULL;)
        cost += count_page(s, pr_list_entry(n, struct flow, count_link));
    s->count_at = pr_mono_add(s->now.mono, sched_background_pause_ms(s, SCHED_COUNT_MS));
}
