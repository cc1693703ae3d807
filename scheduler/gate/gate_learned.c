/* gate_learned.c - keeps what the controllers have learned. Such a path stays while it has no mail, and has a row that
 * the shell stores for the next gate. No limit depends on a row: one that is lost costs a few refusals. */
#include "common/base/array.h"
#include "scheduler/gate/gate_internal.h"

enum { SETTLE_MS = 10 * 1000, WRITE_EVERY_MS = 1000, ROWS_AT_ONCE = 256, RENEW_MS = 6 * 3600 * 1000 };

void sched_learned_init(struct learned_paths *all)
{
    pr_list_init(&all->by_use);
    pr_list_init(&all->changed);
}

static void open_learned(struct gate *g, struct path *p)
{
    p->learned = pr_new(struct path_learned);
    p->learned->path = p;
    pr_list_init(&p->learned->changed);
    pr_list_push_back(&g->learned.by_use, &p->learned->by_use);
    g->learned.n++;
}

void sched_learned_rows_add(struct learned_rows *rows, struct learned_row row)
{
    row.key = pr_arena_dup(&rows->texts, row.key);
    row.limits.evidence = pr_arena_dup(&rows->texts, row.limits.evidence);
    PR_ARRAY_GROW(rows->items, rows->n, rows->cap, 4);
    rows->items[rows->n++] = row;
}

void sched_learned_rows_fini(struct learned_rows *rows)
{
    pr_free(rows->items);
    pr_arena_fini(&rows->texts);
    *rows = (struct learned_rows){0};
}

void sched_learned_drop(struct gate *g, struct path *p)
{
    if (p->learned == NULL)
        return;
    sched_learned_rows_add(&g->learned.rows, (struct learned_row){path_key_of(p), .gone = true});
    pr_list_remove(&p->learned->by_use);
    pr_list_remove(&p->learned->changed);
    pr_buf_fini(&p->learned->evidence);
    pr_free(p->learned);
    p->learned = NULL;
    g->learned.n--;
}

static uint64_t digest_of(const struct path *p)
{
    const struct control_limits l = sched_control_limits(&p->control);
    const uint64_t all[] = {l.connections, l.per_connection, l.per_hour, sched_network_limit(p->site) != 0,
                            p->control.window.limit.until.ms};
    return (all[0] | all[1] | all[2] | all[3]) == 0 ? 0 : pr_hash(pr_slice(all, sizeof all), 0) | 1;
}

/* Paths that have mail do not push each other out, which would write rows without end. */
static bool make_room(struct gate *g)
{
    if (g->learned.n < g->cfg.learned_max)
        return true;
    struct path *oldest = pr_list_entry(g->learned.by_use.next, struct path_learned, by_use)->path;
    if (oldest->n_entries > 0)
        return false;
    sched_learned_drop(g, oldest);
    sched_path_flag(g, oldest);
    return true;
}

void sched_learned_note(struct gate *g, struct path *p, struct pr_slice evidence)
{
    uint64_t digest = digest_of(p);
    if (digest == 0 || (p->learned == NULL && !make_room(g))) {
        sched_learned_drop(g, p);
        return;
    }
    if (p->learned == NULL)
        open_learned(g, p);
    struct path_learned *l = p->learned;
    pr_list_remove(&l->by_use);
    pr_list_push_back(&g->learned.by_use, &l->by_use);
    if (evidence.len > 0) {
        pr_buf_clear(&l->evidence);
        pr_buf_add(&l->evidence, pr_slice_head(evidence, GATE_ERROR_MAX));
        l->evidence_at = g->now.wall;
    }
    bool news = digest != l->digest || pr_mono_since(g->now.mono, l->written) >= RENEW_MS;
    if (news && !pr_list_linked(&l->changed))
        pr_list_push_back(&g->learned.changed, &l->changed);
    l->digest = digest;
}

/* ---- rows ---- */

static void write_row(struct gate *g, const struct path *p)
{
    const struct control *c = &p->control;
    const struct control_limits l = sched_control_limits(c);
    const struct control_mark *m = c->window.limit.level == 0 ? &c->window.dip : &c->window.limit;
    const struct mail_learned limits = {.written_ms = g->now.wall.ms,
                                        .evidence_ms = p->learned->evidence_at.ms,
                                        .connections = m->level,
                                        .tries = m->tries,
                                        .owed = m->owed,
                                        .hold_ms = pr_mono_since(m->until, g->now.mono),
                                        .by_delay = c->window.by_delay ? (uint64_t)c->delay.usual : 0,
                                        .per_connection = l.per_connection,
                                        .per_hour = c->rate.rises > 0 ? c->rate.settled : l.per_hour,
                                        .span_ms = c->rate.span_ms,
                                        .network = sched_network_limit(p->site),
                                        .punished = c->window.punished_before,
                                        .dip = c->window.dip.level,
                                        .evidence = pr_buf_slice(&p->learned->evidence)};
    sched_learned_rows_add(&g->learned.rows, (struct learned_row){path_key_of(p), .limits = limits});
    p->learned->written = g->now.mono;
}

uint64_t sched_learned_next(const struct gate *g)
{
    return g->learned.rows.n == 0 && pr_list_empty(&g->learned.changed) ? UINT64_MAX : g->learned.next.ms;
}

void sched_learned_flush(struct gate *g)
{
    struct pr_list *n;
    if (g->now.mono.ms < sched_learned_next(g))
        return;
    for (int i = 0; i < ROWS_AT_ONCE && (n = pr_list_pop_front(&g->learned.changed)) != NULL; i++)
        write_row(g, pr_list_entry(n, struct path_learned, changed)->path);
    if (g->act->learned != NULL)
        g->act->learned(g->data, &g->learned.rows);
    sched_learned_rows_fini(&g->learned.rows);
    g->learned.next = pr_mono_add(g->now.mono, WRITE_EVERY_MS);
}

static void restore(struct control *c, const struct mail_learned *f, uint64_t age_ms, pr_mono now)
{
    if (f->connections != 0) {
        c->window.limit = (struct control_mark){
            .level = (uint32_t)f->connections,
            .tries = (uint8_t)f->tries,
            .owed = age_ms < f->hold_ms + f->owed * CONTROL_MS_PER_OWED ? (uint16_t)f->owed : 0,
            .until = pr_mono_add(now, PR_MAX(f->hold_ms - PR_MIN(f->hold_ms, age_ms), (uint64_t)SETTLE_MS))};
        c->window.size = c->window.proven = PR_MAX(c->window.limit.level, 1U);
        if (f->dip != 0)
            c->window.size = (uint32_t)PR_MIN(f->dip, (uint64_t)c->window.size);
        c->window.raised = false;
        c->window.punished_before = f->punished != 0;
        c->window.by_delay = f->by_delay != 0;
        c->delay.quick_at = c->window.size;
        if (c->window.by_delay)
            sched_delay_recall(&c->delay, f->by_delay);
    }
    if (f->per_connection != 0)
        c->cut = (struct control_mark){.level = (uint32_t)f->per_connection, .tries = CONTROL_CUTS_ALIKE, .at = now};
    if (f->per_hour != 0) {
        c->rate = (struct control_rate){.per_hour = (uint32_t)f->per_hour, .span_ms = (uint32_t)f->span_ms};
        c->rate.limit = (struct control_mark){.level = c->rate.per_hour, .tries = CONTROL_CONFIRMED};
        sched_mark_failed(&c->rate.limit, 0, now);
        c->rate.limit.owed = CONTROL_COSTLY_PROBE;
    }
}

static bool read_row(struct gate *g, struct pr_slice key, const struct mail_learned *f)
{
    struct pr_slice destination, pool = pr_slice_cut(key, '\0', &destination);
    if (destination.len == 0 || g->learned.n >= g->cfg.learned_max)
        return false;
    uint64_t age_ms = g->now.wall.ms - PR_MIN(f->written_ms, g->now.wall.ms);
    struct path *p = age_ms >= g->cfg.learned_ms ? NULL : sched_path_get(g, destination, pool);
    if (p == NULL || p->learned != NULL || p->n_entries > 0)
        return p != NULL;
    restore(&p->control, f, age_ms, g->now.mono);
    if (p->state != GATE_NORMAL)
        p->control.window.size = 1;
    if (f->network != 0) {
        sched_network_set(p->site, (uint32_t)f->network, g->now.mono);
        p->site->network.window->limit.tries = CONTROL_CONFIRMED;
    }
    sched_path_limit(g, p);
    open_learned(g, p);
    pr_buf_add(&p->learned->evidence, pr_slice_head(f->evidence, GATE_ERROR_MAX));
    p->learned->evidence_at.ms = f->evidence_ms;
    if (!pr_timer_armed(&p->timer))
        pr_timerq_set(&g->timers, &p->timer, g->now.mono.ms + g->cfg.learned_ms - age_ms);
    return true;
}

void sched_learned_read(struct gate *g, const struct learned_rows *rows)
{
    for (size_t i = 0; i < rows->n; i++) {
        const struct learned_row *r = &rows->items[i];
        if (r->gone || !read_row(g, r->key, &r->limits))
            sched_learned_rows_add(&g->learned.rows, (struct learned_row){r->key, .gone = true});
    }
}
