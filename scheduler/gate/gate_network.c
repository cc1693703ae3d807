/* gate_network.c - a receiver's limit for all our sources together. Their controllers cannot find it: each would take
 * the connections of the others, and sources without any would look blocked. When several keep being refused while
 * others work, the site gets a window too. It is dropped when it has outgrown those of the sources.
 *
 * A source that gets no connection at all may be blocked instead. To find out, the others make room for one probe. */
#include "scheduler/gate/gate_internal.h"

enum { LATELY_MS = 30 * 60 * 1000 };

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
    s->network.refused_at = w->size;
}

/* A host may greet a connection and refuse it later. */
void sched_network_count(struct path *p, pr_mono now)
{
    uint32_t n = sched_path_works(p, now) || (p->worked_at.ms != 0 && p->streak == 0) ? p->accepted : 0;
    p->site->working = p->site->working - p->working + n;
    p->working = n;
}

/* With those that have not finished their first message. */
static uint32_t accepted_at(const struct site *s)
{
    uint32_t n = 0;
    for (const struct pr_list *it = s->paths.next; it != &s->paths; it = it->next) {
        const struct path *p = pr_list_entry(it, const struct path, of_site);
        n += p->streak == 0 ? p->accepted : p->working;
    }
    return n;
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

void sched_network_before_probe(struct path *p, pr_mono now)
{
    struct site *s = p->site;
    /* The probe may hang, so it never takes the last connection. */
    if (p->trial != TRIAL_DUE || s->working < 2 || sched_site_allows(s) <= s->working || !works(s, now))
        return;
    p->trial = TRIAL_RUNS;
    sched_network_set(s, s->working, now);
    s->network.window->limit.until = pr_mono_add(now, CONTROL_CONFIRMED_MS); /* it may have to wait for its turn */
}

void sched_network_after_probe(struct path *p, bool passed, pr_mono now)
{
    struct site_network *n = &p->site->network;
    if (passed) {
        if (p->trial == TRIAL_RUNS && n->window != NULL)
            n->window->limit.until = now;
        p->trial = TRIAL_NONE;
    } else if (p->trial == TRIAL_RUNS) {
        sched_network_drop(n);
        p->trial = TRIAL_FAILED;
    } else if (p->trial == TRIAL_NONE && works(p->site, now)) {
        p->trial = TRIAL_DUE;
    }
}

/* A source that is blocked counts only once. */
static bool completes_evidence(struct site_network *n, struct path *p, pr_mono now)
{
    if (p->site->n_paths < 2 || p->witnessed || (p->working > 0 && p->control.window.dip.tries < 2))
        return false;
    p->witnessed = true;
    if (pr_mono_since(now, n->witnessed_at) >= LATELY_MS)
        n->witnesses = 0;
    n->witnessed_at = now;
    n->witnesses = (n->witnesses + 1) % PR_MIN(p->site->n_paths, (uint32_t)CONTROL_WITNESSES);
    return n->witnesses == 0;
}

/* An outage looks like a very low limit. One by one, hundreds of sources would take hours to get back from it, so the
 * steps grow with the distance from the last refusal. */
static void grow(struct site *s, uint32_t ok, pr_mono now)
{
    enum { STEP_SHARE = 4 };
    struct control_window *w = s->network.window;
    uint32_t before = w->size, step = (before - s->network.refused_at) / STEP_SHARE, limit = sched_network_limit(s);
    uint32_t changing_hands = limit == 0 || before < limit ? step / 2 : 0;
    const struct control_report r = {
        .ok = ok, .ceiling = UINT32_MAX, .accepted = s->working + changing_hands, .has_backlog = true, .worked = true};
    sched_window_step(w, &r, true, now);
    if (w->size > before)
        sched_window_move(w, WINDOW_RAISED, PR_MAX(w->size, PR_MIN(before + step, limit == 0 ? UINT32_MAX : limit)),
                          w->reason, now);
    if (sched_network_limit(s) == 0 && w->size > PR_MIN(s->windows, (uint64_t)s->connections))
        sched_network_drop(&s->network);
}

void sched_network_report(struct path *p, uint32_t ok, bool refused, pr_mono now)
{
    struct site *s = p->site;
    struct site_network *n = &s->network;
    struct control_window *w = n->window;
    sched_network_count(p, now);
    bool at_own_limit = p->working > 0 && p->control.window.dip.level == 0;
    if (ok > 0) {
        n->worked_at = now;
        p->witnessed = p->witnessed && !at_own_limit;
    }
    if (refused) {
        bool probed = w != NULL && w->state == WINDOW_RAISED && s->charged >= w->size && !p->witnessed;
        if (works(s, now) && (probed || (!at_own_limit && completes_evidence(n, p, now))))
            sched_network_set(s, probed ? w->size - 1 : accepted_at(s), now);
    } else if (w != NULL) {
        grow(s, ok, now);
    }
}

/* ---- the same limit for each source ---- */

/* A success may be an accident too. If it is not, these pass it on. */
static void probe_more_at(struct site *s, uint32_t level)
{
    unsigned left = CONTROL_WITNESSES;
    for (struct pr_list *it = s->paths.next; left > 0 && it != &s->paths; it = it->next) {
        struct control_window *w = &pr_list_entry(it, struct path, of_site)->control.window;
        if (w->limit.level != level || w->limit.until.ms == 0 || w->punished_before)
            continue;
        w->limit.until = (pr_mono){0};
        left--;
    }
}

/* Sources take turns, because a receiver may block each one that probes. That shows only when connections end. */
bool sched_network_others_probe(struct path *p, pr_mono now)
{
    struct site_network *n = &p->site->network;
    const struct control_window *w = &p->control.window;
    const struct control_mark *m = &w->limit;
    if (m->known_ms < CONTROL_CONFIRMED_MS || m->until.ms == 0 || w->by_delay)
        return false;
    if (n->shared_limit == 0 || pr_mono_since(now, n->turn_until) >= LATELY_MS)
        n->shared_limit = m->level;
    if (m->level != n->shared_limit)
        return false;
    if (w->punished || w->punished_before)
        n->turn_until.ms = PR_MAX(n->turn_until.ms, w->punished ? now.ms + CONTROL_CONFIRMED_MS : m->until.ms);
    if (now.ms >= n->turn_until.ms && w->size == m->level && now.ms >= m->until.ms) {
        n->scout = p->id;
        n->turn_until = pr_mono_add(now, CONTROL_CONFIRMED_MS);
    }
    return p->id != n->scout;
}

/* One source is enough to find out whether a new limit was an accident. */
void sched_network_compare(struct path *p, const struct control_mark *before, pr_mono now)
{
    struct site_network *n = &p->site->network;
    struct control_mark *m = &p->control.window.limit;
    if (before->level != 0 && m->level == 0 && (before->level == n->shared_limit || before->until.ms == 0)) {
        probe_more_at(p->site, before->level);
    } else if (m->level == 0 || m->at.ms == before->at.ms || m->known_ms >= CONTROL_CONFIRMED_MS) {
        return;
    } else if (n->shared_limit == 0 || p->id == n->scout) {
        n->shared_limit = m->level;
        n->scout = p->id;
    } else if (m->level == n->shared_limit) {
        m->known_ms = CONTROL_CONFIRMED_MS;
        sched_mark_failed(m, 0, now);
    }
}
