/* gate_learned.c - keeps what the controllers have learned. Such a path stays while it has no mail, and has a row that
 * the shell stores for the next gate. No limit depends on a row: one that is lost costs a few refusals. */
#include "common/base/array.h"
#include "scheduler/gate/gate_internal.h"

enum { WRITE_EVERY_MS = 1000, ROWS_AT_ONCE = 256 };

const char *const sched_lesson_names[GATE_LESSON_NR] = {"connections", "network_connections", "messages_per_connection",
                                                        "per_hour"};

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
    row.limits.rate_evidence = pr_arena_dup(&rows->texts, row.limits.rate_evidence);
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
    pr_buf_fini(&p->learned->of_connections.text);
    pr_buf_fini(&p->learned->of_rate.text);
    pr_free(p->learned);
    p->learned = NULL;
    g->learned.n--;
}

static struct gate_learned lesson_of(const struct control_mark *m, struct pr_slice evidence, struct pr_now now)
{
    return (struct gate_learned){m->level, evidence, now.wall.ms - pr_mono_since(now.mono, m->at),
                                 now.wall.ms + pr_mono_since(m->until, now.mono)};
}

void sched_learned_describe(const struct path *p, struct pr_now now, struct gate_learned ret[GATE_LESSON_NR])
{
    static const struct path_learned nothing;
    const struct path_learned *l = p->learned != NULL ? p->learned : &nothing;
    const struct control *c = &p->control;
    uint32_t per_hour = pr_throttle_per_hour(&c->rate, (int64_t)now.mono.ms);
    memset(ret, 0, GATE_LESSON_NR * sizeof *ret);
    ret[GATE_LESSON_CONNECTIONS] = lesson_of(sched_window_mark(&c->window), pr_buf_slice(&l->of_connections.text), now);
    ret[GATE_LESSON_CONNECTIONS].evidence_ms = l->of_connections.at.ms;
    if (p->site->network.window != NULL)
        ret[GATE_LESSON_NETWORK] = lesson_of(sched_window_mark(p->site->network.window),
                                             PR_SLICE_LIT("sources were refused while others worked"), now);
    if (sched_control_per_connection(c) != 0)
        ret[GATE_LESSON_PER_CONNECTION] =
            lesson_of(&c->cut, PR_SLICE_LIT("the host closed connections after the same number of messages"), now);
    if (per_hour != 0)
        ret[GATE_LESSON_RATE] =
            (struct gate_learned){per_hour, pr_buf_slice(&l->of_rate.text), l->of_rate.at.ms,
                                  now.wall.ms + pr_throttle_probe_in_ms(&c->rate, (int64_t)now.mono.ms)};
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

static void keep_evidence(struct path_evidence *e, struct pr_slice text, uint64_t at_ms)
{
    pr_buf_clear(&e->text);
    pr_buf_add(&e->text, pr_slice_head(text, GATE_ERROR_MAX));
    e->at.ms = at_ms;
}

static void log_changes(const struct gate *g, const struct path *p, const struct gate_learned *now, bool by_report)
{
    const char *const reasons[] = {p->control.window.reason, NULL, NULL, p->control.rate.reason};
    for (enum gate_lesson i = 0; i < GATE_LESSON_NR; i++) {
        const char *reason = reasons[i] != NULL  ? reasons[i]
                             : now[i].level != 0 ? now[i].evidence.ptr
                                                 : "time has passed";
        if (now[i].level != p->learned->levels[i] && g->act->changed != NULL)
            g->act->changed(g->data, p->destination, p->pool, i, p->learned->levels[i], now[i].level,
                            by_report ? reason : "reset");
        p->learned->levels[i] = now[i].level;
    }
}

void sched_learned_note(struct gate *g, struct path *p, const struct gate_want *w)
{
    const struct control *c = &p->control;
    struct gate_learned now[GATE_LESSON_NR];
    sched_learned_describe(p, g->now, now);
    const uint64_t all[] = {now[0].level,
                            now[1].level != 0,
                            now[2].level,
                            now[3].level,
                            c->window.limit.until.ms,
                            (uint64_t)c->rate.rises_at,
                            c->rate.state == THROTTLE_PAUSED ? (uint64_t)c->rate.deferred_at : 0,
                            g->now.mono.ms / CONTROL_CUT_KEPT_MS};
    bool any = (all[0] | all[1] | all[2] | all[3]) != 0;
    for (struct pr_list *it = p->entries.next; p->per_hour != now[GATE_LESSON_RATE].level && it != &p->entries;
         it = it->next)
        sched_entry_push(pr_list_entry(it, struct entry, of_path));
    p->per_hour = now[GATE_LESSON_RATE].level;
    if (p->learned == NULL && (!any || !make_room(g)))
        return;
    if (p->learned == NULL)
        open_learned(g, p);
    struct path_learned *l = p->learned;
    if (c->window.by_delay && c->window.limit.at.ms == g->now.mono.ms)
        keep_evidence(&l->of_connections, pr_slice_str(c->window.reason), g->now.wall.ms);
    else if (w != NULL && (w->pushback.refused > 0 || (now[0].level != 0 && l->of_connections.text.len == 0)))
        keep_evidence(&l->of_connections, w->last_error.len > 0 ? w->last_error : pr_slice(p->error, p->error_len),
                      g->now.wall.ms);
    else if (w != NULL && w->pushback.throttled + w->pushback.deferred > 0)
        keep_evidence(&l->of_rate, w->last_error, g->now.wall.ms);
    if (p->per_hour != 0 && l->of_rate.text.len == 0)
        keep_evidence(&l->of_rate, pr_slice(p->error, p->error_len), g->now.wall.ms);
    log_changes(g, p, now, w != NULL);
    pr_list_remove(&l->by_use);
    pr_list_push_back(&g->learned.by_use, &l->by_use);
    uint64_t digest = pr_hash(pr_slice(all, sizeof all), 0);
    if (digest != l->digest && !pr_list_linked(&l->changed))
        pr_list_push_back(&g->learned.changed, &l->changed);
    l->digest = digest;
    if (!any)
        sched_learned_drop(g, p);
}

/* ---- rows ---- */

static int64_t to_wall(struct pr_now now) { return (int64_t)now.wall.ms - (int64_t)now.mono.ms; }

static void write_row(struct gate *g, const struct path *p)
{
    const struct control *c = &p->control;
    const struct path_learned *l = p->learned;
    const struct control_mark *m = c->window.limit.level == 0 ? &c->window.dip : &c->window.limit;
    struct mail_learned limits = {.written_ms = g->now.wall.ms,
                                  .connections = m->level,
                                  .tries = m->tries,
                                  .known_ms = m->known_ms + pr_mono_since(g->now.mono, m->at),
                                  .hold_ms = pr_mono_since(m->until, g->now.mono),
                                  .by_delay = c->window.by_delay ? (uint64_t)c->delay.usual : 0,
                                  .per_connection = sched_control_per_connection(c),
                                  .cut_age_ms = CONTROL_CUT_KEPT_MS - pr_mono_since(c->cut.until, g->now.mono),
                                  .network = sched_network_limit(p->site),
                                  .punished = c->window.punished_before,
                                  .dip = c->window.dip.level,
                                  .evidence = pr_buf_slice(&l->of_connections.text),
                                  .evidence_ms = l->of_connections.at.ms,
                                  .rate_evidence = pr_buf_slice(&l->of_rate.text),
                                  .rate_evidence_ms = l->of_rate.at.ms};
    if (p->per_hour != 0)
        pr_throttle_save(&c->rate, to_wall(g->now), &limits);
    sched_learned_rows_add(&g->learned.rows, (struct learned_row){path_key_of(p), .limits = limits});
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

static void restore(struct control *c, const struct mail_learned *f, bool normal, uint64_t age_ms, pr_mono now)
{
    struct control_window *w = &c->window;
    if ((uint32_t)f->connections != 0) {
        w->limit = (struct control_mark){(uint32_t)f->connections, (uint32_t)f->tries, f->known_ms + age_ms, now,
                                         pr_mono_add(now, f->hold_ms - PR_MIN(f->hold_ms, age_ms))};
        w->proven = c->delay.quick_at = w->limit.level;
        w->punished_before = f->punished != 0;
        w->by_delay = f->by_delay != 0;
        sched_window_move(w, WINDOW_HOLDING,
                          !normal                             ? 1
                          : f->dip != 0 && f->dip < w->proven ? (uint32_t)f->dip
                                                              : w->proven,
                          "stored", now);
        if (w->by_delay)
            sched_delay_recall(&c->delay, f->by_delay);
    }
    if (f->cut_age_ms + age_ms < CONTROL_CUT_KEPT_MS)
        c->cut = (struct control_mark){(uint32_t)f->per_connection, CONTROL_WITNESSES, .at = now,
                                       .until = pr_mono_add(now, CONTROL_CUT_KEPT_MS - f->cut_age_ms - age_ms)};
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
    restore(&p->control, f, p->state == GATE_NORMAL, age_ms, g->now.mono);
    pr_throttle_load(&p->control.rate, to_wall(g->now), f);
    if (f->network != 0 && (sched_network_limit(p->site) == 0 || f->network < sched_network_limit(p->site))) {
        sched_network_set(p->site, (uint32_t)f->network, g->now.mono);
        p->site->network.window->limit.known_ms = CONTROL_CONFIRMED_MS; /* its age is not stored */
        sched_mark_failed(&p->site->network.window->limit, 0, g->now.mono);
    }
    sched_path_limit(g, p);
    open_learned(g, p);
    keep_evidence(&p->learned->of_connections, f->evidence, f->evidence_ms);
    keep_evidence(&p->learned->of_rate, f->rises_ms != 0 ? f->rate_evidence : f->evidence,
                  f->rises_ms != 0 ? f->rate_evidence_ms : f->evidence_ms);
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
