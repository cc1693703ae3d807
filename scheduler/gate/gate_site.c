/* gate_site.c - distributes the limits of a destination among its paths; there is one path for each source that sends there.
 *
 * Each path that wants something gets an equal part, and a share of what the others leave of theirs. A path cannot use
 * what still counts as held on another one (sched_site_room), so the sum always stays within the limit; the parts only decide
 * which path gives way. If there are fewer connections, or messages in the rate, than paths, the paths wait in line for a turn. It
 * lasts until the path has no more mail, at most a minute; paths with transactional mail go first. */
#include "scheduler/gate/gate_internal.h"

enum { TURN_MS = 60 * 1000, FAVOUR_MS = 10 * 1000, IDLE_WITHOUT_TURN_MS = 1, IDLE_SHORT_MS = 1000 };
/* A distribution visits every path. With many of them, reports that change nothing lead to one only now and then. */
enum { MANY_PATHS = 64, KEPT_MS_PER_PATH = 1 };

void sched_site_join(struct gate *g, struct path *p)
{
    struct site *s = pr_map_get_str(&g->sites, p->destination);
    if (s == NULL) {
        s = pr_new(struct site);
        s->destination = pr_slice(pr_memdup(p->destination.ptr, p->destination.len), p->destination.len);
        s->place = sched_held_place(s->destination);
        pr_list_init(&s->paths);
        pr_timer_init(&s->overdue);
        (void)pr_map_put_str(&g->sites, s->destination, s);
    }
    p->site = s;
    pr_list_push_back(&s->paths, &p->of_site);
    s->n_paths++;
}

void sched_site_leave(struct gate *g, struct path *p)
{
    struct site *s = p->site;
    pr_list_remove(&p->of_site);
    s->windows -= p->in_windows;
    if (s->ignored.path == p)
        s->ignored.path = NULL;
    if (--s->n_paths > 0)
        return;
    (void)pr_map_del_str(&g->sites, s->destination);
    pr_free((void *)(uintptr_t)s->destination.ptr);
    pr_timerq_cancel(&g->overdue_sites, &s->overdue);
    pr_free(s->network.window);
    pr_free(s);
}

static struct path *path_of(struct pr_list *it) { return pr_list_entry(it, struct path, of_site); }

/* Notes how many connections are useful for the path's jobs; none if its state allows none. */
static void note_wants(struct path *p)
{
    struct pr_list *it, *tmp;
    uint64_t jobs = 0;
    p->turn.urgent = false;
    pr_list_foreach(it, tmp, &p->entries) {
        const struct entry *e = pr_list_entry(it, struct entry, of_path);
        jobs += sched_entry_wants(e);
        p->turn.urgent = p->turn.urgent || (e->urgent && sched_entry_wants(e) > 0);
    }
    p->turn.wants = PR_MIN(sched_connections_for(p->limit.connections, jobs), sched_path_allows(p));
}

static void move_all(struct pr_list *from, struct pr_list *to)
{
    for (struct pr_list *it; (it = pr_list_pop_front(from)) != NULL;)
        pr_list_push_back(to, it);
}

/* Paths that want nothing, or whose turn is over, go to the end of the line. */
static void end_turns(struct site *s, pr_mono now)
{
    struct pr_list *it, *tmp, last;
    pr_list_init(&last);
    pr_list_foreach(it, tmp, &s->paths) {
        struct site_turn *t = &path_of(it)->turn;
        note_wants(path_of(it));
        t->favoured = t->favoured && pr_mono_since(now, t->since) < FAVOUR_MS;
        if (t->wants > 0 && !(t->has && pr_mono_since(now, t->since) >= TURN_MS))
            continue;
        t->has = t->favoured = false;
        pr_list_remove(it);
        pr_list_push_back(&last, it);
    }
    move_all(&last, &s->paths);
}

/* A path stays urgent for a while after its mail has gone to a lane, which still has to connect. */
static bool urgent_with_turn(const struct site_turn *t) { return t->has && (t->urgent || t->favoured); }
static bool urgent(const struct site_turn *t) { return t->urgent; }
static bool with_turn(const struct site_turn *t) { return t->has; }
static bool any(const struct site_turn *t) { return t != NULL; }

/* Chooses at most `places` paths and moves them to the front. Returns their number. */
static uint32_t give_turns(struct site *s, uint32_t places, pr_mono now)
{
    uint32_t n = 0, for_urgent = places > 1 ? places - 1 : places; /* other mail always moves too */
    const struct {
        bool (*is)(const struct site_turn *t);
        uint32_t most;
    } ranks[] = {{urgent_with_turn, for_urgent}, {urgent, for_urgent}, {with_turn, places}, {any, places}};
    struct pr_list *it, *tmp, chosen;
    pr_list_init(&chosen);
    for (size_t r = 0; r < PR_ARRAY_LEN(ranks); r++)
        pr_list_foreach(it, tmp, &s->paths) {
            struct site_turn *t = &path_of(it)->turn;
            if (n == ranks[r].most)
                break;
            if (t->wants == 0 || !ranks[r].is(t))
                continue;
            if (!t->has)
                *t = (struct site_turn){now, t->wants, t->urgent, .has = true, .favoured = t->urgent};
            pr_list_remove(it);
            pr_list_push_back(&chosen, it);
            n++;
        }
    pr_list_foreach(it, tmp, &s->paths)
        path_of(it)->turn.has = path_of(it)->turn.favoured = false;
    move_all(&s->paths, &chosen);
    move_all(&chosen, &s->paths);
    return n;
}

/* Gives at most `each` to every path with a turn, up to what it wants, or (beyond) could use. Returns how many could take more. */
static uint32_t go_round(struct site *s, uint32_t *total, uint32_t each, bool beyond)
{
    uint32_t hungry = 0;
    for (struct pr_list *it = s->paths.next; it != &s->paths && path_of(it)->turn.has; it = it->next) {
        struct path *p = path_of(it);
        uint32_t cap = beyond ? sched_path_allows(p) : p->turn.wants, give = PR_MIN(PR_MIN(each, *total), cap - p->part);
        p->part += give;
        *total -= give;
        hungry += p->part < cap;
    }
    return hungry;
}

static void share_connections(struct site *s, uint32_t n)
{
    uint32_t total = sched_site_allows(s);
    for (int beyond = 0; beyond < 2; beyond++)
        for (uint32_t hungry = n; total > 0 && hungry > 0;)
            hungry = go_round(s, &total, PR_MAX(total / hungry, 1u), beyond == 1);
}

static void share_rate(struct site *s, uint32_t n)
{
    struct pr_list *it = s->paths.next;
    for (uint32_t i = 0; i < n; i++, it = it->next)
        path_of(it)->rate_part = PR_MIN(s->rate / n + (i < s->rate % n), path_of(it)->limit.rate_count);
}

/* Tells the lanes that hold connections how soon others need the idle ones. */
static void set_idle(struct site *s, uint32_t idle_ms)
{
    struct pr_list *it, *tmp, *e, *tmp2;
    if (s->idle_ms == idle_ms)
        return;
    s->idle_ms = idle_ms;
    pr_list_foreach(it, tmp, &s->paths)
        pr_list_foreach(e, tmp2, &path_of(it)->entries)
            if (pr_list_entry(e, struct entry, of_path)->slots > 0)
                sched_entry_push(pr_list_entry(e, struct entry, of_path));
}

static uint32_t idle_ms_of(struct site *s)
{
    struct pr_list *it, *tmp;
    uint32_t ms = 0;
    pr_list_foreach(it, tmp, &s->paths) {
        const struct path *p = path_of(it);
        if (p->turn.wants > 0 && !p->turn.has)
            return IDLE_WITHOUT_TURN_MS;
        ms = p->turn.wants > p->part ? IDLE_SHORT_MS : ms;
    }
    return ms;
}

bool sched_site_is_roomy(const struct site *s)
{
    return s->n_paths < 2 || (s->rate == 0 && !s->has_failing && PR_MAX(s->windows, s->charged) < sched_site_allows(s));
}

/* A hash of all that the other paths depend on. */
static uint32_t claim_of(struct path *p)
{
    struct pr_list *it, *tmp;
    uint64_t rates = 0;
    note_wants(p);
    pr_list_foreach(it, tmp, &p->entries)
        rates += pr_list_entry(it, struct entry, of_path)->rate_charged;
    const uint64_t all[] = {p->turn.wants, p->turn.urgent, p->charged, p->resting, rates};
    return (uint32_t)pr_hash(pr_slice(all, sizeof all), 0);
}

bool sched_site_postpone(struct gate *g, struct path *p)
{
    struct site *s = p->site;
    if (s->n_paths < MANY_PATHS)
        return false;
    uint32_t before = p->claim;
    p->claim = claim_of(p);
    if (p->claim != before || g->now.mono.ms >= s->kept_until.ms)
        return false;
    pr_timerq_set(&g->overdue_sites, &s->overdue, s->kept_until.ms);
    return true;
}

void sched_site_share(struct gate *g, struct path *of)
{
    struct pr_list *it, *tmp;
    struct site *s = of->site;
    s->all_flagged = false;
    if (s->step == g->step)
        return;
    if (g->now.mono.ms < s->kept_until.ms) {
        sched_reach_judge(g, of);
        return;
    }
    if (sched_site_is_roomy(s) && (s->n_paths < 2 || sched_site_room(g, of) >= sched_path_allows(of))) {
        sched_reach_judge(g, of);
        of->part = of->limit.connections;
        of->rate_part = of->limit.rate_count;
        if (!of->turn.has && s->n_paths > 1)
            of->turn = (struct site_turn){.since = g->now.mono, .has = true};
        s->tight = false;
        set_idle(s, 0);
        return;
    }
    s->step = g->step;
    s->tight = true;
    if (s->n_paths >= MANY_PATHS)
        s->kept_until = pr_mono_add(g->now.mono, (uint64_t)s->n_paths * KEPT_MS_PER_PATH);
    pr_list_foreach(it, tmp, &s->paths) {
        struct path *p = path_of(it);
        sched_reach_judge(g, p); /* decides which of its lanes' wants count */
        p->part = 0;
        p->rate_part = s->rate == 0 ? p->limit.rate_count : 0;
    }
    end_turns(s, g->now.mono);
    uint32_t n = give_turns(s, (uint32_t)PR_MIN(s->rate == 0 ? UINT64_MAX : s->rate, (uint64_t)sched_site_allows(s)), g->now.mono);
    share_connections(s, n);
    pr_list_foreach(it, tmp, &s->paths)
        if (path_of(it)->part < path_of(it)->turn.wants)
            sched_window_withheld(&path_of(it)->control.window, g->now.mono);
    if (s->rate != 0)
        share_rate(s, n);
    set_idle(s, idle_ms_of(s));
}

bool sched_path_withheld(const struct gate *g, const struct path *p)
{
    if (sched_path_allows(p) == 0 || p->part == 0 || p->resting > 0)
        return true;
    return p->site->n_paths > 1 && (sched_site_room(g, p) == 0 || (p->site->rate != 0 && sched_site_rate_room(g, p) == 0));
}

uint64_t sched_site_room(const struct gate *g, const struct path *p)
{
    uint64_t others = sched_held_missing(g, p, true, false) + p->site->charged - p->charged, all = sched_site_allows(p->site);
    return all > others ? all - others : 0;
}

uint64_t sched_site_rate_room(const struct gate *g, const struct path *p)
{
    struct pr_list *it, *tmp, *e, *tmp2;
    uint64_t others = sched_held_missing(g, p, true, true);
    if (p->site->rate == 0)
        return p->limit.rate_count;
    pr_list_foreach(it, tmp, &p->site->paths) {
        struct path *q = pr_list_entry(it, struct path, of_site);
        others += q == p ? 0 : q->resting;
        pr_list_foreach(e, tmp2, &q->entries)
            others += q == p ? 0 : pr_list_entry(e, struct entry, of_path)->rate_charged;
    }
    return p->site->rate > others ? p->site->rate - others : 0;
}
