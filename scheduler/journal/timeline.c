#include "scheduler/journal/timeline.h"

bool sched_timeline_read(struct stage *s, struct pr_arena *arena, struct timeline *ret)
{
    struct pr_row runs = {.kind = ROW_RUNS}, epoch = {.kind = ROW_EPOCH};
    const struct wire_runs *r = &runs.runs;
    if (pr_row_read(s, &runs, arena) != 0 || r->ids.n == 0 || r->ids.n != r->starts.n)
        return false;
    (void)!pr_row_read(s, &epoch, arena);
    ret->runs = *r;
    ret->self = (struct wire_writer){epoch.mark.value, r->ids.of[r->ids.n - 1], r->count, .term = r->term};
    return pr_journal_head(s, &ret->journal) == 0;
}

enum standing sched_timeline_judge(const struct timeline *t, const struct segment *head)
{
    const struct wire_writer *w = &head->writer;
    const struct wire_runs *r = &t->runs;
    if (w->run == 0 || w->epoch < t->self.epoch)
        return STANDING_GOOD;
    if (w->epoch > t->self.epoch || w->run_number > r->count)
        return STANDING_BEHIND;
    for (size_t i = 0; i < r->ids.n; i++)
        if (r->ids.of[i] == w->clone)
            return STANDING_DOUBLED;
    const uint64_t later = r->count - w->run_number;
    if (later >= r->ids.n) /* the storage has been unreachable for more runs than are kept */
        return STANDING_GOOD;
    if (r->ids.of[r->ids.n - 1 - later] != w->run)
        return STANDING_DOUBLED;
    return head->first > (later == 0 ? t->journal.next : r->starts.of[r->ids.n - later]) ? STANDING_BEHIND
                                                                                         : STANDING_GOOD;
}

const char *sched_standing_text(uint64_t standing)
{
    if (standing == STANDING_REPLACED)
        return "belongs to another cluster now, so this one was replaced";
    return standing == STANDING_BEHIND
               ? "has changes that this queue lacks, so it was reverted to a snapshot, or cloned"
               : "was written by another copy of this queue, so it was cloned, or reverted to a snapshot";
}

bool sched_fence_read(struct stage *zero, uint64_t cluster_id, const struct pr_conf_backup *c, struct pr_row *ret)
{
    /* Stored. Up to 0.6.0 the 1 was a 0 while the storage was not compared, and such a row proves no ownership. */
    const uint64_t scope = pr_hash(pr_slice_str(c->to), cluster_id + 1);
    struct pr_arena arena = {0};
    struct pr_row row = {.kind = ROW_FENCE};
    const bool known = pr_row_read(zero, &row, &arena) == 0 && row.fence.scope == scope;
    *ret = (struct pr_row){ROW_FENCE, .fence = known ? row.fence : (struct wire_fence){.scope = scope}};
    pr_arena_fini(&arena);
    return known;
}
