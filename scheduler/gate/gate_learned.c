/* gate_learned.c - keeps what the controllers have learned. Such a path stays while it has no mail, and has a row that
 * the shell stores for the next gate. No limit depends on a row: one that is lost costs a few refusals. */
#include "common/base/array.h"
#include "scheduler/gate/gate_internal.h"
#include "scheduler/gate/gate_spacing.h"

#define GROUP_MARK '\x1f' /* in the key of a group's row, between the source and the group */

const char *const sched_lesson_names[GATE_LESSON_NR] = {"connections", "network_connections", "messages_per_connection",
                                                        "per_hour"};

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

static int64_t to_wall(struct pr_now now) { return (int64_t)now.wall.ms - (int64_t)now.mono.ms; }

static const struct mail_throttle *rate_of(const struct path *p, size_t lesson)
{
    return lesson == GATE_LESSON_RATE ? &p->control.rate : &p->learned->lessons[lesson].rate;
}

struct pr_slice sched_learned_group_key(struct gate *g, const struct path *p, const char *group)
{
    return pr_arena_format(&g->learned.rows.texts, "%.*s%c%s%c%.*s", PR_SLICE_ARG(p->pool), GROUP_MARK, group, '\0',
                           PR_SLICE_ARG(p->destination));
}

/* The row of this rate. That of the source's rate has its other limits too. */
static void write_row(struct gate *g, const struct path *p, size_t rate, bool gone)
{
    const struct control *c = &p->control;
    const struct path_lesson *l = p->learned->lessons;
    const struct learned_limit *m = c->window.limit.level == 0 ? &c->window.dip : &c->window.limit;
    struct mail_learned row = {.connections = m->level,
                               .tries = m->tries,
                               .known_ms = sched_limit_held_ms(m, g->now.mono),
                               .hold_ms = pr_mono_since(m->until, g->now.mono),
                               .by_delay = c->delay.is_limit ? (uint64_t)c->delay.usual : 0,
                               .per_connection = sched_control_per_connection(c),
                               .cut_age_ms = CONTROL_CUT_KEPT_MS - pr_mono_since(c->cut.until, g->now.mono),
                               .network = sched_network_limit(p->site),
                               .punished = c->window.punished_at,
                               .dip = c->window.dip.level,
                               .evidence = pr_buf_slice(&l[GATE_LESSON_CONNECTIONS].evidence),
                               .evidence_ms = l[GATE_LESSON_CONNECTIONS].evidence_ms,
                               .rate_evidence = pr_buf_slice(&l[rate].evidence),
                               .rate_evidence_ms = l[rate].evidence_ms,
                               .written_ms = g->now.wall.ms};
    struct pr_slice key = path_key_of(p);
    if (rate != GATE_LESSON_RATE)
        key = sched_learned_group_key(g, p, p->learned->lessons[rate].group);
    if (l[rate].level != 0)
        pr_throttle_save(rate_of(p, rate), to_wall(g->now), &row);
    sched_learned_rows_add(&g->learned.rows, (struct learned_row){key, gone, row});
}

void sched_learned_drop(struct gate *g, struct path *p)
{
    if (p->learned == NULL)
        return;
    for (size_t i = 0; i < GATE_LESSONS; i++) {
        pr_buf_fini(&p->learned->lessons[i].evidence);
        if (i == GATE_LESSON_RATE || (i > GATE_LESSON_RATE && p->learned->lessons[i].level != 0))
            write_row(g, p, i, true);
    }
    pr_free(p->learned);
    p->learned = NULL;
    g->learned.n--;
}

static bool open_learned(struct gate *g, struct path *p)
{
    if (p->learned == NULL && g->learned.n < g->cfg.learned_max) {
        p->learned = pr_new(struct path_learned);
        g->learned.n++;
    }
    return p->learned != NULL;
}

static struct gate_learned lesson_of(const struct learned_limit *m, const char *evidence, struct pr_now now)
{
    return (struct gate_learned){m->level, pr_slice_str(evidence), now.wall.ms - pr_mono_since(now.mono, m->at),
                                 now.wall.ms + pr_mono_since(m->until, now.mono), NULL};
}

static void describe(const struct path *p, struct pr_now now, struct gate_learned ret[GATE_LESSONS])
{
    const struct control *c = &p->control;
    memset(ret, 0, GATE_LESSONS * sizeof *ret);
    ret[GATE_LESSON_CONNECTIONS] = lesson_of(sched_window_mark(&c->window), "a connection was refused", now);
    if (p->site->network.window != NULL)
        ret[GATE_LESSON_NETWORK] =
            lesson_of(sched_window_mark(p->site->network.window), "sources were refused while others worked", now);
    if (sched_control_per_connection(c) != 0)
        ret[GATE_LESSON_PER_CONNECTION] = lesson_of(&c->cut, "the host closed connections after so many messages", now);
    for (size_t i = GATE_LESSON_RATE; i < (p->learned != NULL ? GATE_LESSONS : (size_t)GATE_LESSON_NR); i++) {
        ret[i].level = pr_throttle_per_hour(rate_of(p, i), (int64_t)now.mono.ms);
        ret[i].group = i == GATE_LESSON_RATE ? NULL : p->learned->lessons[i].group;
        if (ret[i].level != 0)
            ret[i].probe_ms = now.wall.ms + pr_throttle_probe_in_ms(rate_of(p, i), (int64_t)now.mono.ms);
    }
    for (size_t i = 0; p->learned != NULL && i < GATE_LESSONS; i++) {
        if (p->learned->lessons[i].evidence_ms == 0)
            continue;
        ret[i].evidence = pr_buf_slice(&p->learned->lessons[i].evidence);
        ret[i].evidence_ms = p->learned->lessons[i].evidence_ms;
    }
}

void sched_learned_show(const struct path *p, struct pr_now now, struct gate_learned ret[GATE_LESSONS])
{
    describe(p, now, ret);
    for (size_t i = GATE_LESSON_RATE; i < GATE_LESSONS; i++)
        if (ret[i].level != 0)
            ret[i].level = pr_throttle_learned_per_hour(rate_of(p, i), (int64_t)now.mono.ms);
}

static void keep_evidence(struct path_lesson *l, struct pr_slice text, uint64_t at_ms)
{
    pr_buf_clear(&l->evidence);
    pr_buf_add(&l->evidence, pr_slice_head(text, GATE_ERROR_MAX));
    l->evidence_ms = at_ms;
}

/* The group's lesson. A new one takes the place of the oldest without a rate. NULL: there is none. */
static struct path_lesson *group_named(struct path_learned *all, struct pr_slice name, bool adds)
{
    struct path_lesson *spare = NULL;
    for (struct path_lesson *l = all->lessons + GATE_LESSON_NR; l < all->lessons + GATE_LESSONS; l++) {
        if (pr_slice_eq_str(name, l->group))
            return l;
        if (adds && l->level == 0 && (spare == NULL || l->evidence_ms < spare->evidence_ms))
            spare = l;
    }
    if (spare != NULL) {
        *spare = (struct path_lesson){.evidence = spare->evidence};
        memcpy(spare->group, name.ptr, PR_MIN(name.len, sizeof spare->group - 1));
    }
    return spare;
}

/* A group's mail is paced when it reaches a lane, and then waits for about two other messages. */
static void step_group(struct gate *g, struct path *p, const struct gate_want *w, const struct gate_group *x)
{
    const struct mail_pushback news = {
        .throttled = x->throttled, .deferred = x->deferred, .message_ms = 3 * w->pushback.message_ms};
    bool deferred = x->throttled > 0 || x->deferred > 0, kept = deferred ? open_learned(g, p) : p->learned != NULL;
    struct path_lesson *l = kept ? group_named(p->learned, pr_slice_str(x->name), deferred) : NULL;
    if (l == NULL)
        return;
    pr_throttle_step(&l->rate, x->ok, &news, sched_path_mail_waits(p), (int64_t)g->now.mono.ms);
    l->rate.credible = l->rate.credible || x->ok > 0;
    if (deferred)
        keep_evidence(l, w->last_error, g->now.wall.ms);
}

static void collect_evidence(const struct gate *g, struct path *p, const struct gate_want *w)
{
    const struct control *c = &p->control;
    struct path_lesson *l = p->learned->lessons;
    if (w->pushback.refused > 0)
        keep_evidence(&l[GATE_LESSON_CONNECTIONS], w->last_error, g->now.wall.ms);
    else if (c->delay.is_limit && c->window.limit.at.ms == g->now.mono.ms)
        keep_evidence(&l[GATE_LESSON_CONNECTIONS], pr_slice_str(c->window.reason), g->now.wall.ms);
    else if (w->pushback.throttled + w->pushback.deferred > 0 || (p->per_hour != 0 && l[GATE_LESSON_RATE].level == 0))
        keep_evidence(&l[GATE_LESSON_RATE], pr_slice(p->error, p->error_len), g->now.wall.ms);
}

/* Logs a change and tells the lanes. True: the lesson's row is outdated. */
static bool update(struct gate *g, struct path *p, size_t i, const struct gate_learned *now)
{
    const struct mail_throttle *t = i >= GATE_LESSON_RATE ? rate_of(p, i) : NULL;
    uint32_t before = p->learned->lessons[i].level;
    if (now->level == before)
        return t != NULL && (t->state == THROTTLE_PAUSED ? t->deferred_at : t->since) == (int64_t)g->now.mono.ms;
    const char *reason = t != NULL ? t->reason : now->level != 0 ? now->evidence.ptr : "the limit has gone";
    if (i == GATE_LESSON_CONNECTIONS)
        reason = p->control.window.reason;
    p->learned->lessons[i].level = now->level;
    if (g->act->changed != NULL)
        g->act->changed(g->data, p->destination, p->pool, sched_lesson_names[t != NULL ? GATE_LESSON_RATE : i],
                        now->group, before, now->level, reason != NULL ? reason : "reset");
    for (struct pr_list *it = p->entries.next; t != NULL && it != &p->entries; it = it->next)
        sched_entry_push(pr_list_entry(it, struct entry, of_path));
    return i != GATE_LESSON_NETWORK || before == 0 || now->level == 0;
}

void sched_learned_note(struct gate *g, struct path *p, const struct gate_want *w)
{
    struct gate_learned now[GATE_LESSONS];
    bool any = false, outdated = p->control.window.limit.at.ms == g->now.mono.ms;
    for (size_t i = 0; w != NULL && i < w->pushback.groups.n; i++)
        step_group(g, p, w, &w->pushback.groups.items[i]);
    describe(p, g->now, now);
    p->per_hour = now[GATE_LESSON_RATE].level;
    for (size_t i = 0; i < GATE_LESSONS; i++)
        any = any || now[i].level != 0 || (now[i].group != NULL && now[i].group[0] != '\0');
    if (p->learned == NULL && !(any && open_learned(g, p)))
        return;
    if (w != NULL)
        collect_evidence(g, p, w);
    for (size_t i = 0; i < GATE_LESSON_NR; i++)
        outdated = update(g, p, i, &now[i]) || outdated;
    for (size_t i = GATE_LESSON_NR; i < GATE_LESSONS; i++)
        if (update(g, p, i, &now[i]))
            write_row(g, p, i, now[i].level == 0);
    if (!any)
        sched_learned_drop(g, p);
    else if (outdated)
        write_row(g, p, GATE_LESSON_RATE, false);
}

void sched_learned_doubt(struct gate *g, struct path *p)
{
    p->control.rate = (struct mail_throttle){0};
    p->control.cut = (struct learned_limit){0};
    p->control.window.limit.until = (pr_mono){0};
    for (size_t i = 0; p->learned != NULL && i < GATE_LESSONS; i++)
        p->learned->lessons[i].rate = (struct mail_throttle){0};
    sched_learned_note(g, p, NULL);
}

void sched_learned_flush(struct gate *g)
{
    if (g->learned.rows.n > 0 && g->act->learned != NULL)
        g->act->learned(g->data, &g->learned.rows);
    sched_learned_rows_fini(&g->learned.rows);
}

static void restore(struct path *p, const struct mail_learned *f, uint64_t age_ms, pr_mono now)
{
    struct control *c = &p->control;
    struct control_window *w = &c->window;
    if ((uint32_t)f->connections != 0) {
        uint64_t held_ms = PR_MIN(f->hold_ms, age_ms);
        w->limit = (struct learned_limit){(uint32_t)f->connections, (uint32_t)f->tries, f->known_ms + held_ms, now,
                                          pr_mono_add(now, f->hold_ms - held_ms)};
        w->proven = w->refused_at = w->limit.level;
        w->punished_at = (uint32_t)f->punished;
        uint32_t size = f->dip != 0 && f->dip < w->proven ? (uint32_t)f->dip : w->proven;
        sched_window_move(w, WINDOW_HOLDING, p->state == GATE_NORMAL ? size : 1, "stored", now);
        if (f->by_delay != 0)
            c->delay = (struct control_delay){(uint16_t)f->by_delay, CONTROL_DELAY_SAMPLE, size, .is_limit = true};
        keep_evidence(&p->learned->lessons[GATE_LESSON_CONNECTIONS], f->evidence, f->evidence_ms);
    }
    if (f->cut_age_ms + age_ms < CONTROL_CUT_KEPT_MS)
        c->cut = (struct learned_limit){(uint32_t)f->per_connection, CONTROL_CUTS, .at = now,
                                        .until = pr_mono_add(now, CONTROL_CUT_KEPT_MS - f->cut_age_ms - age_ms)};
    if (f->network != 0 && (sched_network_limit(p->site) == 0 || f->network < sched_network_limit(p->site)))
        sched_network_set(p->site, (uint32_t)f->network, now);
}

static bool read_row(struct gate *g, struct pr_slice key, const struct mail_learned *f)
{
    struct pr_slice destination, group, pool = pr_slice_cut(pr_slice_cut(key, '\0', &destination), GROUP_MARK, &group);
    uint64_t age_ms = g->now.wall.ms - PR_MIN(f->written_ms, g->now.wall.ms);
    bool fits = destination.len > 0 && age_ms < g->cfg.learned_ms && g->learned.n < g->cfg.learned_max;
    struct path *p = fits ? sched_path_get(g, destination, pool) : NULL;
    if (p != NULL && pr_slice_eq_str(group, SPACING_GROUP))
        return sched_spacing_recall(g, p, age_ms);
    if (p == NULL || p->n_entries > 0 || !open_learned(g, p))
        return p != NULL;
    if (!pr_timer_armed(&p->timer))
        pr_timerq_set(&g->timers, &p->timer, g->now.mono.ms + g->cfg.learned_ms - age_ms);
    struct path_lesson *l =
        group.len == 0 ? &p->learned->lessons[GATE_LESSON_RATE] : group_named(p->learned, group, true);
    if (l == NULL || p->limit.fixed)
        return false;
    struct mail_throttle *rate = group.len == 0 ? &p->control.rate : &l->rate;
    pr_throttle_load(rate, to_wall(g->now), f);
    l->level = pr_throttle_per_hour(rate, (int64_t)g->now.mono.ms);
    bool old = f->rises_ms == 0; /* release 0.4 kept one piece of evidence */
    keep_evidence(l, old ? f->evidence : f->rate_evidence, old ? f->evidence_ms : f->rate_evidence_ms);
    if (group.len == 0)
        restore(p, f, age_ms, g->now.mono);
    sched_path_limit(g, p);
    return group.len == 0 || l->level != 0;
}

void sched_learned_read(struct gate *g, const struct learned_rows *rows)
{
    for (size_t i = 0; i < rows->n; i++) {
        const struct learned_row *r = &rows->items[i];
        if (r->gone || !read_row(g, r->key, &r->limits))
            sched_learned_rows_add(&g->learned.rows, (struct learned_row){r->key, .gone = true});
    }
}
