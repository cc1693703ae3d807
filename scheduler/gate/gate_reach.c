/* gate_reach.c - whose fault it is when a lane cannot reach a destination.
 *
 * A deliverer that reports a failure is set aside with all its lanes, as long as another deliverer that has not failed
 * wants the path. It keeps the connections that work, and gets one more slot for a probe. If none is left, it gets
 * slots again, and its failures are the destination's, unless others succeed there from other sources. Lanes with the
 * same boot id are one deliverer. */
#include "scheduler/gate/gate_internal.h"

enum {
    OUTDONE_MS = 10 * 60 * 1000, /* how long a success of another deliverer counts as evidence */
    REPORT_AGE_MS = 1500,        /* a success that is reported so soon after a failure may have come before it */
    DOUBTED_DIP_MS = 500,
    PROBE_FROM = 4,            /* a smaller limit has no slot to spare for a probe while mail waits */
    PROBE_GAP_MS = 100 * 1000, /* divided by the limit: probes that fail take about 2 % of the connections' time */
};

#define foreach_entry(e, p)                                                                                            \
    for (struct entry *e = pr_list_entry((p)->entries.next, struct entry, of_path); &e->of_path != &(p)->entries;      \
         e = pr_list_entry(e->of_path.next, struct entry, of_path))

static bool fails(const struct entry *e) { return e->reach.state != MAIL_REACH_FINE && !e->lane->silent; }

/* A window that is small only for lack of mail does not count. */
static uint32_t limit_of(const struct path *p)
{
    bool may_grow = p->state == GATE_NORMAL && sched_window_mark(&p->control.window)->level == 0;
    return may_grow ? p->limit.connections : sched_path_allows(p);
}

static bool same_deliverer(const struct entry *a, const struct entry *b)
{
    return a->lane->boot_id == b->lane->boot_id;
}

/* What one deliverer finds says something about all others that fail at the destination, from whichever source. */
static void tell_others(const struct gate *g, const struct entry *e, bool succeeded)
{
    struct site *s = e->path->site;
    s->has_failing = false;
    for (struct pr_list *it = s->paths.next; it != &s->paths; it = it->next)
        foreach_entry(other, pr_list_entry(it, struct path, of_site))
        {
            struct gate_reach *r = &other->reach;
            s->has_failing = s->has_failing || r->state != MAIL_REACH_FINE;
            if (!fails(other) || same_deliverer(other, e))
                continue;
            uint64_t for_ms = pr_mono_since(g->now.mono, r->failed_at) < REPORT_AGE_MS ? REPORT_AGE_MS : OUTDONE_MS;
            r->outdone_until = succeeded ? pr_mono_add(g->now.mono, for_ms) : (pr_mono){0};
        }
}

/* Another deliverer has connections to the destination from another source, and no complaint. */
static bool rival_is_connected(const struct entry *e)
{
    const struct site *s = e->path->site;
    for (struct pr_list *it = s->paths.next; it != &s->paths; it = it->next)
        foreach_entry(x, pr_list_entry(it, struct path, of_site))
        {
            if (x->path != e->path && x->open > 0 && x->reach.state == MAIL_REACH_FINE && !x->lane->silent &&
                !same_deliverer(x, e))
                return true;
        }
    return false;
}

/* While a failing deliverer's last connections still work, its failures look like a limit of the destination. That is
 * disproved when it reports its failure soon after, or when the others exceed the limit at the first try. */
static bool was_no_limit(const struct path *p, bool failure_begins, pr_mono now)
{
    const struct control_window *w = &p->control.window;
    if (p->state != GATE_THROTTLED || w->dip.tries != 1)
        return false;
    return (failure_begins && pr_mono_since(now, w->dip.at) < REPORT_AGE_MS) ||
           (p->site->has_failing && w->size > w->dip.level && p->accepted >= w->size);
}

static bool knows_others(const struct gate *g, const struct glane *l)
{
    for (const struct pr_list *it = g->all_lanes.next; it != &g->all_lanes; it = it->next)
        if (pr_list_entry(it, const struct glane, link)->boot_id != l->boot_id)
            return true;
    return false;
}

/* A connection that got no reply may have failed at its deliverer, which cannot find that out once it has lost its
 * slots to the dip. So the dip is soon probed. */
static void doubt_dip(const struct gate *g, const struct entry *e, const struct gate_want *w)
{
    struct learned_limit *dip = &e->path->control.window.dip;
    bool replied = w->last_error.len == 0 || pr_is_digit(w->last_error.ptr[0]);
    if (w->pushback.refused > 0 && dip->tries == 1 && !replied && knows_others(g, e->lane))
        dip->until.ms = PR_MIN(dip->until.ms, g->now.mono.ms + DOUBTED_DIP_MS);
}

/* A slow deliverer may ask only after the others have blamed the destination for what is their own fault. */
static bool doubt_blame(const struct entry *e, const struct gate_want *w)
{
    const struct path *p = e->path;
    bool untried = w->wants > 0 && w->reach == MAIL_REACH_FINE && e->reach.failed_at.ms == 0;
    if (!untried || !e->lane->slow || p->state != GATE_SUSPENDED || p->asked)
        return false;
    bool any = false;
    foreach_entry(x, p)
    {
        bool doubted = fails(x) && x->reach.blamed && !same_deliverer(x, e);
        x->reach.blamed = x->reach.blamed && !doubted; /* once for each failure */
        any = any || doubted;
    }
    return any;
}

void sched_reach_report(struct gate *g, struct entry *e, const struct gate_want *w)
{
    struct gate_reach *r = &e->reach;
    struct path *p = e->path;
    bool begins = r->state == MAIL_REACH_FINE && w->reach != MAIL_REACH_FINE;
    bool worsens = begins || (r->state == MAIL_REACH_FAILING && w->reach == MAIL_REACH_NOTHING);
    bool succeeds = w->ok > 0 && w->reach == MAIL_REACH_FINE;
    if (begins || w->site_failures > 0)
        r->failed_at = g->now.mono;
    else if (succeeds)
        r->failed_at = (pr_mono){0};
    if (w->reach == MAIL_REACH_FINE)
        r->outdone_until = (pr_mono){0};
    if (r->probes && w->reach != MAIL_REACH_PROBING)
        r->probe_after = pr_mono_add(g->now.mono, PROBE_GAP_MS / PR_MAX(limit_of(p), (uint32_t)PROBE_FROM));
    r->state = w->reach;
    r->blamed = w->site_failures > 0 || (r->blamed && w->ok == 0);
    /* It blamed the destination before it knew that it reaches nobody. */
    if (r->blamed && w->reach == MAIL_REACH_NOTHING && !p->asked) {
        r->blamed = false;
        (void)sched_path_flush(g, p);
    }
    if (was_no_limit(p, begins, g->now.mono))
        (void)sched_path_flush(g, p);
    doubt_dip(g, e, w);
    if (doubt_blame(e, w))
        sched_path_probe_now(g, p);
    if (begins || (succeeds && p->site->has_failing))
        tell_others(g, e, succeeds);
    /* The rival cannot prove itself while this lane's jobs hold all that their tenant may have on the way. */
    if (worsens && rival_is_connected(e))
        r->outdone_until.ms = PR_MAX(r->outdone_until.ms, g->now.mono.ms + REPORT_AGE_MS);
}

/* What the lanes with a failure on the path say, as seen from one entry. */
struct failures {
    bool own;    /* of its deliverer */
    bool hungry; /* and such a lane has mail to try again with */
    bool others;
};

static struct failures failures_at(const struct entry *e)
{
    struct failures f = {false, false, false};
    foreach_entry(x, e->path)
    {
        bool own = fails(x) && same_deliverer(x, e);
        f.own = f.own || own;
        f.hungry = f.hungry || (own && x->reach.state != MAIL_REACH_PROBING && x->wants > 0);
        f.others = f.others || (fails(x) && !own);
    }
    return f;
}

/* While its connections work, the destination does not hinder it, unless others cannot open more either. */
static bool is_last_resort(const struct entry *e, const struct failures *f)
{
    return e->reach.state != MAIL_REACH_PROBING && e->wants > 0 && (e->reach.last_resort || e->open == 0 || f->others);
}

static void judge(const struct gate *g, struct entry *e, const struct failures *f, bool rival_wants)
{
    struct gate_reach *r = &e->reach;
    bool lone = !knows_others(g, e->lane);
    r->last_resort = fails(e) && (lone || (!rival_wants && is_last_resort(e, f)));
    enum mail_standing standing = g->now.mono.ms < r->outdone_until.ms ? MAIL_STANDING_OUTDONE
                                  : lone || r->last_resort             ? MAIL_STANDING_ALONE
                                                                       : MAIL_STANDING_ONE_OF_MANY;
    r->aside = f->own && !lone && !r->last_resort && (fails(e) || rival_wants || !f->hungry);
    bool can_spare = limit_of(e->path) >= PROBE_FROM && g->now.mono.ms >= r->probe_after.ms;
    r->probes = fails(e) && r->state == MAIL_REACH_PROBING && (!rival_wants || can_spare);
    if (standing != r->standing && (e->wants > 0 || e->slots > 0 || r->state != MAIL_REACH_FINE))
        sched_entry_push(e);
    r->standing = standing;
}

void sched_reach_judge(const struct gate *g, struct path *p)
{
    const struct failures none = {false, false, false};
    bool any = false, rival_wants = false, sound_wants = false;
    foreach_entry(e, p) any = any || fails(e);
    foreach_entry(e, p) rival_wants = rival_wants || (any && e->wants > 0 && !e->lane->silent && !failures_at(e).own);
    foreach_entry(e, p)
    {
        const struct failures f = any ? failures_at(e) : none;
        judge(g, e, &f, rival_wants);
        sound_wants = sound_wants || (e->wants > 0 && !e->lane->silent && !e->lane->slow && !f.own);
    }
    foreach_entry(e, p) e->reach.yields = e->lane->slow && sound_wants;
}

uint32_t sched_entry_wants(const struct entry *e)
{
    if (e->lane->silent || e->reach.yields)
        return 0;
    return e->reach.aside && !e->reach.probes ? PR_MIN(e->wants, e->open) : e->wants;
}
