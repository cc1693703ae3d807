/* gate_openings.c - the connection rate of a destination, for all its sources and lanes together.
 *
 * A lane asks before it connects, and is told when it may. Turns are spaced evenly and given only a moment ahead, so
 * nothing about them need be stored: a new gate waits until those of its predecessor have passed. Lanes that are left
 * without one keep their place in a line, and ask again with each periodic request. */
#include "scheduler/gate/gate_internal.h"

enum { SWEEP_MS = 60 * 1000, US = 1000 };

struct line {
    struct pr_list link;
    struct pr_list waiting; /* entries */
    uint64_t last_us;       /* the latest turn that was given, or that an earlier gate may have given */
    uint64_t every_us;
    size_t name_len;
    char name[];
};

struct gate_openings {
    struct pr_map lines;
    struct pr_list all;
    pr_mono began, swept;
};

struct gate_openings *sched_openings_new(pr_mono now, uint64_t seed)
{
    struct gate_openings *o = pr_new(struct gate_openings);
    pr_map_init(&o->lines, seed);
    pr_list_init(&o->all);
    o->began = o->swept = now;
    return o;
}

static void line_free(struct gate_openings *o, struct line *l)
{
    (void)pr_map_del_str(&o->lines, pr_slice(l->name, l->name_len));
    pr_list_remove(&l->link);
    pr_free(l);
}

void sched_openings_free(struct gate_openings *o)
{
    for (struct pr_list *n; (n = pr_list_first(&o->all)) != NULL;)
        line_free(o, pr_list_entry(n, struct line, link));
    pr_map_fini(&o->lines);
    pr_free(o);
}

static void sweep(struct gate_openings *o, pr_mono now)
{
    struct pr_list *it, *tmp;
    if (pr_mono_since(now, o->swept) < SWEEP_MS)
        return;
    o->swept = now;
    pr_list_foreach (it, tmp, &o->all) {
        struct line *l = pr_list_entry(it, struct line, link);
        if (pr_list_empty(&l->waiting) && l->last_us + l->every_us <= now.ms * US)
            line_free(o, l);
    }
}

static struct line *line_of(struct gate_openings *o, struct pr_slice destination)
{
    struct line *l = pr_map_get_str(&o->lines, destination);
    if (l != NULL)
        return l;
    l = pr_calloc(1, sizeof *l + destination.len);
    memcpy(l->name, destination.ptr, destination.len);
    l->name_len = destination.len;
    l->last_us = (o->began.ms + MAIL_OPENINGS_AHEAD_MS) * US;
    pr_list_init(&l->waiting);
    pr_list_push_back(&o->all, &l->link);
    (void)pr_map_put_str(&o->lines, destination, l);
    return l;
}

/* A lane that has fallen silent, or has no slots any more, holds up nobody. */
static bool waits(const struct entry *e) { return !e->lane->silent && e->slots > 0; }

/* The turns of one period are divided among the lanes in the line. */
static uint64_t share_of(const struct line *l)
{
    uint64_t n = 0;
    for (const struct pr_list *it = l->waiting.next; it != &l->waiting; it = it->next)
        n += waits(pr_list_entry(it, const struct entry, openings.link));
    return PR_MAX((uint64_t)MAIL_OPENINGS_AHEAD_MS * US / l->every_us / PR_MAX(n, (uint64_t)1), (uint64_t)1);
}

static uint64_t kept_for_others(const struct line *l, const struct entry *e, uint64_t share)
{
    uint64_t turns = 0;
    for (const struct pr_list *it = l->waiting.next; it != &e->openings.link; it = it->next) {
        const struct entry *other = pr_list_entry(it, const struct entry, openings.link);
        turns += waits(other) ? PR_MIN(share, (uint64_t)other->slots) : 0;
    }
    return turns;
}

void sched_openings_ask(struct gate *g, struct entry *e, uint32_t wanted)
{
    uint64_t every = e->path->limit.open_every_us;
    sweep(g->openings, g->now.mono);
    if (every == 0 || wanted == 0 || e->slots == 0) {
        pr_list_remove(&e->openings.link);
        return;
    }
    struct line *l = line_of(g->openings, e->path->destination);
    l->every_us = every;
    if (!pr_list_linked(&e->openings.link))
        pr_list_push_back(&l->waiting, &e->openings.link);
    uint64_t now = g->now.mono.ms * US, horizon = now + (uint64_t)MAIL_OPENINGS_AHEAD_MS * US;
    uint64_t first = PR_MAX(l->last_us + every, now);
    uint64_t room = first > horizon ? 0 : (horizon - first) / every + 1;
    uint64_t share = share_of(l), others = kept_for_others(l, e, share);
    if (room <= others)
        return;
    uint32_t turns = (uint32_t)PR_MIN(PR_MIN(room - others, share), (uint64_t)PR_MIN(wanted, e->slots));
    l->last_us = first + (turns - 1) * every;
    pr_list_remove(&e->openings.link);
    e->openings.turns = turns;
    e->openings.first_in_ms = (uint32_t)((first - now + US - 1) / US);
}

struct mail_openings sched_openings_take(struct entry *e)
{
    struct mail_openings given = {e->path->limit.open_every_us, e->openings.turns, e->openings.first_in_ms};
    e->openings.turns = e->openings.first_in_ms = 0;
    return given;
}
