/* gate_ignored.c - a source whose connections the host accepts and never greets, while other sources are at a limit.
 *
 * That may be a limit for all sources together (gate_network.c), which failures would show only after many timeouts. So
 * once for each source the others make room, and its lanes then connect again. */
#include "scheduler/gate/gate_internal.h"

enum { WAIT_MS = 20 * 1000, ROOM_MS = 10 * 1000, TRY_MS = 30 * 1000 };

static bool is_ignored(const struct path *p, pr_mono now)
{
    bool open = false;
    for (const struct pr_list *it = p->entries.next; it != &p->entries; it = it->next) {
        const struct entry *e = pr_list_entry(it, const struct entry, of_path);
        if (e->reach.state != MAIL_REACH_FINE)
            return false;
        open = open || e->open > 0;
    }
    return open && p->accepted == 0 && p->lone_failures == 0 && !sched_path_works(p, now);
}

static bool another_is_at_its_limit(const struct site *s, pr_mono now)
{
    for (const struct pr_list *it = s->paths.next; it != &s->paths; it = it->next) {
        const struct path *p = pr_list_entry(it, const struct path, of_site);
        if (p->control.window.limit.level != 0 && sched_path_works(p, now))
            return true;
    }
    return false;
}

bool sched_ignored_tries_again(const struct path *p)
{
    return p->site->ignored.path == p && p->site->ignored.step == IGNORED_TRIES_AGAIN;
}

static void take_step(struct site *s, pr_mono now)
{
    struct site_ignored *x = &s->ignored;
    struct path *p = x->path;
    if (x->step == IGNORED_HAS_ROOM) {
        *x = (struct site_ignored){p, IGNORED_TRIES_AGAIN, pr_mono_add(now, TRY_MS)};
        for (struct pr_list *it = p->entries.next; it != &p->entries; it = it->next)
            sched_entry_push(pr_list_entry(it, struct entry, of_path));
    } else if (x->step == IGNORED_TRIES_AGAIN) {
        sched_network_end_trial(s, false, now);
        p->lone_failures++;
        x->path = NULL;
    } else if (is_ignored(p, now) && s->working > 0 && s->network.window == NULL && another_is_at_its_limit(s, now)) {
        *x = (struct site_ignored){p, IGNORED_HAS_ROOM, pr_mono_add(now, ROOM_MS)};
        sched_network_make_room(p, now);
    } else {
        x->path = NULL;
    }
}

/* A lane that only waits reports nothing, so the reports of the other sources drive the steps. */
void sched_ignored_report(struct path *p, pr_mono now)
{
    struct site_ignored *x = &p->site->ignored;
    if (x->path != NULL && x->path->accepted > 0) {
        if (x->step != IGNORED_WAITS)
            sched_network_end_trial(p->site, true, now);
        x->path = NULL;
    }
    if (now.ms < x->until.ms)
        return;
    if (x->path != NULL) {
        take_step(p->site, now);
        return;
    }
    x->until = pr_mono_add(now, WAIT_MS);
    for (struct pr_list *it = p->site->paths.next; x->path == NULL && it != &p->site->paths; it = it->next)
        if (it != &p->of_site && is_ignored(pr_list_entry(it, struct path, of_site), now))
            *x = (struct site_ignored){pr_list_entry(it, struct path, of_site), IGNORED_WAITS, x->until};
}
