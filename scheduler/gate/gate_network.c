/* gate_network.c - a receiver's limit for all our sources together. Their controllers cannot find it: each would take
 * the connections of the others, and sources without any would look blocked. When several keep being refused while
 * others work, the site gets a window too. It is dropped when it has outgrown those of the sources.
 *
 * A source that gets no connection at all may be blocked instead. To find out, the others make room for one probe. */
#include "scheduler/gate/gate_internal.h"

enum {
    WITNESSES = 3 /* sources */,
    TURN_MS = 10 * 1000,
    TURNS = 12,
    SECOND_TRIAL = 8, /* after so many failed probes, because the first may have met an accident */
    FIRST_PROBE_MS = 60 * 1000,
    ROOM_MS = 70 * 1000,
    SHARED_MS = 12 * 3600 * 1000
};

uint32_t sched_site_allows(const struct site *s)
{
    return s->network.window == NULL ? s->connections : PR_MIN(s->network.window->size, s->connections);
}

uint32_t sched_network_limit(const struct site *s)
{
    const struct control_window *w = s->network.window;
    return w == NULL ? 0 : sched_window_mark(w)->level;
}

void sched_network_set(struct site *s, uint32_t connections, pr_mono now)
{
    if (s->network.window == NULL) {
        s->network.window = pr_new(struct control_window);
        sched_window_init(s->network.window, UINT32_MAX, now);
    }
    struct control_window *w = s->network.window;
    if (connections < w->limit.level - w->limit.level / 4) /* earlier refusals do not confirm this one */
        sched_window_init(w, w->size, now);
    sched_window_refused(w, connections, now);
}

/* A host may greet a connection and refuse it later. */
void sched_network_count(struct path *p, pr_mono now)
{
    uint32_t n = sched_path_works(p, now) || p->streak == 0 ? p->accepted : 0;
    p->site->working = p->site->working - p->working + n;
    p->working = n;
}

void sched_network_drop(struct site_network *n)
{
    pr_free(n->window);
    n->window = NULL;
}

static bool works(const struct site *s, pr_mono now)
{
    return s->working > 0 && s->network.worked_at.ms != 0 && pr_mono_since(now, s->network.worked_at) < GATE_WORKS_MS;
}

static bool must_take_turns(const struct path *p)
{
    uint32_t others = 0;
    for (const struct pr_list *it = p->site->paths.next; it != &p->site->paths; it = it->next)
        others += it != &p->of_site && sched_path_wants(pr_list_entry(it, const struct path, of_site)) > 0;
    return others >= p->site->working;
}

/* If the sources must take turns, the window stays until the one on trial has had its own. */
void sched_network_make_room(struct path *p, pr_mono now)
{
    sched_network_set(p->site, p->site->working, now);
    struct learned_limit *m = &p->site->network.window->limit;
    if (must_take_turns(p))
        m->until.ms = PR_MAX(m->until.ms, now.ms + ROOM_MS);
}

void sched_network_end_trial(struct site *s, bool passed, pr_mono now)
{
    if (!passed)
        sched_network_drop(&s->network);
    else if (s->network.window != NULL)
        s->network.window->limit.until = now;
}

/* A probe that may hang never takes the last connection. */
static bool has_room_to_make(const struct path *p)
{
    bool gets_replies = p->error_len > 0 && pr_is_digit(p->error[0]);
    return p->site->working > 1 || gets_replies;
}

void sched_network_before_probe(struct path *p, pr_mono now)
{
    struct site *s = p->site;
    bool due = p->lone_failures == 1 || p->lone_failures == SECOND_TRIAL;
    p->in_trial = due && has_room_to_make(p) && sched_site_allows(s) > s->working && works(s, now);
    if (p->in_trial)
        sched_network_make_room(p, now);
}

void sched_network_after_probe(struct path *p, bool passed, pr_mono now)
{
    p->lone_failures = passed ? 0 : p->lone_failures + works(p->site, now);
    if (p->in_trial)
        sched_network_end_trial(p->site, passed, now);
}

/* A source that is blocked counts only once. */
static bool completes_evidence(struct site_network *n, struct path *p)
{
    if (p->site->n_paths < 2 || p->witnessed || (p->working > 0 && p->control.window.dip.tries < 2))
        return false;
    p->witnessed = true;
    n->witnesses = (n->witnesses + 1) % PR_MIN(p->site->n_paths, (uint32_t)WITNESSES);
    return n->witnesses == 0;
}

/* A receiver may block each source that probes, so a failed probe delays the others with that limit, one after another.
 */
static void share_probe(struct site *s, const struct learned_limit *failed, pr_mono now)
{
    uint64_t turn = 0, until_ms = PR_MIN(failed->until.ms, now.ms + SHARED_MS);
    for (struct pr_list *it = s->paths.next; it != &s->paths; it = it->next) {
        struct learned_limit *m = &pr_list_entry(it, struct path, of_site)->control.window.limit;
        if (m == failed || m->level != failed->level)
            continue;
        turn += turn < TURNS;
        m->until.ms = PR_MAX(m->until.ms, until_ms + turn * TURN_MS);
    }
}

/* After a pause in the mail all probes are due at once, so the others wait until the first has passed. */
void sched_network_await_probe(struct path *p, pr_mono now)
{
    const struct first_probe *first = &p->site->network.first;
    struct learned_limit *m = &p->control.window.limit;
    bool flushed = m->until.ms == 0;
    if (!flushed && now.ms < first->until.ms && first->level != 0 && first->path != p->id && m->level >= first->level)
        m->until.ms = PR_MAX(m->until.ms, now.ms + 1);
}

static void note_probe(struct first_probe *first, const struct path *p, pr_mono now)
{
    const struct control_window *w = &p->control.window;
    bool begins =
        w->state == WINDOW_RAISED && w->changed.ms == now.ms && w->limit.level != 0 && w->size > w->limit.level;
    if (begins && (now.ms >= first->until.ms || w->limit.level < first->level))
        *first = (struct first_probe){p->id, w->limit.level, pr_mono_add(now, FIRST_PROBE_MS)};
    else if (first->path == p->id && first->level != 0 && w->proven > first->level && w->dip.level == 0 &&
             pr_mono_since(first->until, now) <= FIRST_PROBE_MS / 2) /* a refusal without clear words shows late */
        *first = (struct first_probe){.until = pr_mono_add(now, FIRST_PROBE_MS)};
}

void sched_network_report(struct path *p, uint32_t ok, bool refused, pr_mono now)
{
    struct site *s = p->site;
    struct site_network *n = &s->network;
    struct control_window *w = n->window;
    sched_network_count(p, now);
    if (refused && p->control.window.limit.level != 0)
        share_probe(s, &p->control.window.limit, now);
    note_probe(&n->first, p, now);
    bool at_own_limit = p->working > 0 && p->control.window.dip.level == 0;
    if (ok > 0) {
        n->worked_at = now;
        p->witnessed = p->witnessed && !at_own_limit;
    }
    if (refused) {
        bool probed = w != NULL && w->state == WINDOW_RAISED && s->charged >= w->size && !p->witnessed;
        if (works(s, now) && (probed || (!at_own_limit && completes_evidence(n, p))))
            sched_network_set(s, probed ? w->size - 1 : s->working, now);
    } else if (w != NULL) {
        const struct control_report r = {
            .ok = ok, .ceiling = UINT32_MAX, .accepted = s->working, .has_backlog = true, .worked = true};
        sched_window_step(w, &r, true, now);
        if (sched_network_limit(s) == 0 && w->size > PR_MIN(s->windows, (uint64_t)s->connections))
            sched_network_drop(n);
    }
}
