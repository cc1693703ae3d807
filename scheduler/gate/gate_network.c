/* gate_network.c - a receiver's limit for all our sources together. Their controllers cannot find it: each would take
 * the connections of the others, and sources without any would look blocked. When several keep being refused while
 * others work, the site gets a window too. It is dropped when it has outgrown those of the sources. */
#include "scheduler/gate/gate_internal.h"

enum { WITNESSES = 3, WITNESSES_WITHIN_MS = 5 * 60 * 1000 };

uint32_t sched_site_allows(const struct site *s)
{
    return s->network.window == NULL ? s->connections : PR_MIN(s->network.window->size, s->connections);
}

uint32_t sched_network_limit(const struct site *s)
{
    const struct control_window *w = s->network.window;
    return w == NULL ? 0 : w->dip.level != 0 ? w->dip.level : w->limit.level;
}

void sched_network_set(struct site *s, uint32_t connections, pr_mono now)
{
    if (s->network.window == NULL) {
        s->network.window = pr_new(struct control_window);
        sched_window_init(s->network.window, UINT32_MAX, now);
    }
    sched_window_refused(s->network.window, connections, now);
}

/* A source that is blocked counts only once. */
static bool completes_evidence(struct site_network *n, struct path *p, pr_mono now)
{
    if (p->witnessed || (p->accepted > 0 && p->control.window.dip.tries < 2))
        return false;
    p->witnessed = true;
    if (pr_mono_since(now, n->witnessed_at) >= WITNESSES_WITHIN_MS)
        n->witnesses = 0;
    n->witnessed_at = now;
    n->witnesses = (n->witnesses + 1) % WITNESSES;
    return n->witnesses == 0;
}

void sched_network_report(struct path *p, uint32_t ok, bool refused, pr_mono now)
{
    struct site *s = p->site;
    struct site_network *n = &s->network;
    struct control_window *w = n->window;
    bool at_own_limit = p->accepted > 0 && p->control.window.dip.level == 0;
    if (ok > 0) {
        n->worked_at = now;
        p->witnessed = p->witnessed && !at_own_limit;
    }
    if (refused) {
        bool works = s->accepted > 0 && n->worked_at.ms != 0 && pr_mono_since(now, n->worked_at) < GATE_WORKS_MS;
        bool probed = w != NULL && w->raised && s->charged >= w->size && !p->witnessed;
        if (works && (probed || (!at_own_limit && completes_evidence(n, p, now))))
            sched_network_set(s, probed ? w->size - 1 : s->accepted, now);
    } else if (w != NULL) {
        const struct control_report r = {.ok = ok, .ceiling = UINT32_MAX, .accepted = s->accepted, .hungry = true};
        sched_window_step(w, &r, true, now);
        if (sched_network_limit(s) == 0 && w->size > PR_MIN(s->windows, (uint64_t)s->connections)) {
            pr_free(w);
            n->window = NULL;
        }
    }
}
