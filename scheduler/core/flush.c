/* flush.c - flush: "try now", without writing anything. A pass reads the rows of each flow once, whatever their due
 * times, with its own cursor. It leaves out rows that were filed after its start, above all those that the pass itself
 * has deferred. Limits, credit and the gate still apply, so a dead destination gets only a
 * few attempts. */
#include "scheduler/core/internal.h"

bool sched_flush_includes(const struct sched *s, const struct flow *f, const struct sched_row *row)
{
    uint64_t delay = row->attempt == 0 && !row->untried ? 0 : sched_retry_delay(s, f, row->key.msg_id, row->key.group, row->attempt);
    uint64_t filed = row->key.due_ms > delay ? row->key.due_ms - delay : 0;
    /* It may have been aborted since the start, and is due in a moment anyway. */
    if (row->key.due_ms > PR_MAX(f->flush->start_ms + SCHED_ABORTED_MS, s->now.wall.ms) && row->key.due_ms <= s->now.wall.ms + SCHED_ABORTED_MS)
        return false;
    return filed < f->flush->start_ms && (!f->flush->only_unreached || sched_row_is_unreached(s, row));
}

void sched_flush_end(struct flow *f)
{
    pr_free(f->flush);
    f->flush = NULL;
}

static void flush_begin(struct sched *s, struct flow *f)
{
    if (f->flush == NULL)
        f->flush = pr_new(struct flush);
    *f->flush = (struct flush){.start_ms = s->now.wall.ms, .until = pr_mono_add(s->now.mono, s->cfg.flush_time_ms),
                               .cursor = f->cursor};
    sched_flow_update(s, f);
}

/* Rows that a flush can send: neither in progress, nor suspended by tenant or campaign. */
static uint64_t waiting(const struct flow *f)
{
    uint64_t busy = f->jobs - f->ring_n;
    return sched_flow_is_stopped(f) || f->rows < busy ? 0 : f->rows - busy;
}

static bool is_meant(const struct dest *d, struct pr_slice destination)
{
    return d != NULL && (destination.len == 0 || pr_slice_eq(d->ref.destination, destination));
}

static void flush_flow(struct sched *s, struct flow *f)
{
    if (f->head_due != UINT64_MAX || f->cold)
        flush_begin(s, f);
}

void sched_flush_unreached(struct sched *s, struct flow *f)
{
    if ((f->counted && f->rows <= f->jobs) || (f->flush != NULL && !f->flush->only_unreached))
        return;
    flush_begin(s, f);
    f->flush->only_unreached = true;
    f->flush->until = PR_MONO_NEVER; /* it outlasts a suspension */
    sched_dispatch(s, f->queue->dest);
}

static void flush_dest(struct sched *s, struct dest *d)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &d->flows)
        flush_flow(s, pr_list_entry(it, struct flow, of_dest));
    sched_dispatch(s, d);
}

void sched_flush_flow(struct sched *s, struct pr_now now, uint32_t flow)
{
    sched_step_begin(s, now);
    struct flow *f = sched_flow_find(s, flow);
    if (f != NULL) {
        flush_flow(s, f);
        sched_dispatch(s, f->queue->dest);
    }
    sched_step_end(s);
}

uint64_t sched_flow_waiting(const struct sched *s, uint32_t flow)
{
    const struct flow *f = sched_flow_find(s, flow);
    return f == NULL ? 0 : waiting(f);
}

uint64_t sched_waiting(const struct sched *s, struct pr_slice destination)
{
    uint64_t n = 0;
    for (size_t i = 0; i < s->n_dests; i++)
        if (is_meant(s->dests[i], destination))
            for (const struct pr_list *it = s->dests[i]->flows.next; it != &s->dests[i]->flows; it = it->next)
                n += waiting(pr_list_entry(it, const struct flow, of_dest));
    return n;
}

void sched_flush(struct sched *s, struct pr_now now, struct pr_slice destination)
{
    sched_step_begin(s, now);
    for (size_t i = 0; i < s->n_dests; i++)
        if (is_meant(s->dests[i], destination))
            flush_dest(s, s->dests[i]);
    sched_step_end(s);
}
