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
    f->rows += add;
    f->queue->dest->rows += add;
    f->queue->dest->group->rows += add;
    f->tenant->whole->rows += add;
    s->rows += add;
    count_due(s, f, key->due_ms, by);
}

/* Returns what it has cost, in rows. */
static size_t count_page(struct sched *s, struct flow *f)
{
    struct sched_scan scan = {.flow = f->id, .from = s->count_from, .until_due_ms = UINT64_MAX, .limit = SCHED_SCAN_MAX};
    struct sched_scan_end end = {0, UINT64_MAX};
    s->act->scan(s->data, &scan, s->scan_rows, &end);
    f->rows += end.n;
    f->queue->dest->rows += end.n;
    f->queue->dest->group->rows += end.n;
    f->tenant->whole->rows += end.n;
    s->rows += end.n;
    for (size_t i = 0; i < end.n; i++)
        count_due(s, f, s->scan_rows[i].key.due_ms, 1);
    if (end.next_due_ms != UINT64_MAX && end.n > 0) {
        s->count_from = key_after(s->scan_rows[end.n - 1].key);
        return SCHED_SEEK_ROWS + end.n;
    }
    f->counted = true;
    s->n_uncounted--;
    pr_list_remove(&f->count_link);
    s->count_from = (struct sched_key){0};
    sched_flow_update(s, f);
    return SCHED_SEEK_ROWS + end.n;
}

void sched_count_step(struct sched *s)
{
    struct pr_list *n;
    if (s->now.mono.ms < s->count_at.ms)
        return;
    for (size_t cost = 0; cost < SCHED_COUNT_ROWS && (n = pr_list_first(&s->uncounted)) != NULL;)
        cost += count_page(s, pr_list_entry(n, struct flow, count_link));
    s->count_at = pr_mono_add(s->now.mono, SCHED_COUNT_MS);
}
