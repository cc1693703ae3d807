/* Each shard learns of a change by itself, a moment sooner or later than the others. So a shard closes only after those
 * that take its share have reported that they are open; otherwise there could be a moment without an open one. */
#include "scheduler/member/shard_count.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/wire/key_owners.h"
#include "scheduler/member/directory.h"

enum { HOMES_CLOSE_FROM = 5 /* members */ };

/* The numbers [from, end). */
struct range {
    uint32_t from, end;
};

static struct range homes_but_0(const struct plan *p) { return (struct range){1, p->c.n_homes}; }
static struct range further(const struct plan *p) { return (struct range){p->c.n_homes, (uint32_t)p->c.n_places}; }

static void set_life(struct plan *p, uint32_t shard, enum wire_shard_life life, bool sealed)
{
    struct wire_place *place = &p->c.places[shard];
    if (place->life == life && place->sealed == sealed)
        return;
    place->life = life;
    place->sealed = sealed;
    place->life_since = p->c.revision;
    p->changed = true;
}

static void set_all(struct plan *p, struct range r, enum wire_shard_life life)
{
    for (uint32_t shard = r.from; shard < r.end; shard++)
        set_life(p, shard, life, false);
}

/* NULL: it has no leader that knows of the last change of its life. */
static const struct wire_shard_report *report_of(const struct plan *p, uint32_t shard)
{
    const struct wire_shard_report *r = p->reports[shard];
    return r != NULL && r->revision >= p->c.places[shard].life_since ? r : NULL;
}

static size_t count(const struct plan *p, struct range r, enum wire_shard_life life)
{
    size_t n = 0;
    for (uint32_t shard = r.from; shard < r.end; shard++)
        n += p->c.places[shard].life == life;
    return n;
}

static size_t open_and_led(const struct plan *p, struct range r)
{
    size_t n = 0;
    for (uint32_t shard = r.from; shard < r.end; shard++)
        n += p->c.places[shard].life == WIRE_SHARD_OPEN && (p->founding || report_of(p, shard) != NULL);
    return n;
}

/* Is a shard of the range open, and do at least half of the open ones take mail? */
static bool takes_mail(const struct plan *p, struct range r)
{
    size_t n = open_and_led(p, r);
    return n > 0 && n * 2 >= count(p, r, WIRE_SHARD_OPEN);
}

/* A single other shard is not enough: while its leader changes, none would take mail. */
static bool may_close_0(const struct plan *p)
{
    const struct range others = {1, (uint32_t)p->c.n_places};
    bool added_are_led = count(p, further(p), WIRE_SHARD_OPEN) == 0 || takes_mail(p, further(p));
    return added_are_led && takes_mail(p, others) && open_and_led(p, others) >= 2;
}

/* The members that shards are added for. 0 while a new one may still be starting, so that they can begin on it. */
static size_t ready_holders(const struct plan *p)
{
    size_t n = 0;
    for (size_t i = 0; i < p->c.n; i++)
        n += sched_plan_holds(&p->c.members[i]) && p->nodes[i].silent_ms <= DIRECTORY_FRESH_MS;
    return n == sched_plan_holders(&p->c) || p->steady_ms >= PLAN_SILENT_MS ? n : 0;
}

/* ---- shards beyond the homes ---- */

/* Low numbers open first and close last, so that the high ones have time to retire. */
static void open_further(struct plan *p, size_t wanted)
{
    size_t open = count(p, further(p), WIRE_SHARD_OPEN);
    for (uint32_t shard = p->c.n_homes; shard < WIRE_SHARDS_MAX && open < wanted; shard++) {
        if (shard < p->c.n_places && p->c.places[shard].life != WIRE_SHARD_CLOSED)
            continue;
        if (shard == p->c.n_places && !sched_placement_add_shard(p, shard))
            return;
        set_life(p, shard, WIRE_SHARD_OPEN, false);
        open++;
    }
}

/* staying: the first number that may take their share. The slack is that of one member. */
static void close_further(struct plan *p, size_t wanted, uint32_t staying)
{
    size_t open = count(p, further(p), WIRE_SHARD_OPEN);
    uint32_t first = (uint32_t)p->c.n_places;
    if (wanted > 0 && open <= wanted + SHARD_COUNT_PER_MEMBER)
        return;
    while (open > wanted)
        open -= p->c.places[--first].life == WIRE_SHARD_OPEN;
    if (!takes_mail(p, (struct range){staying, first}))
        return;
    for (uint32_t shard = first; shard < p->c.n_places; shard++)
        if (p->c.places[shard].life == WIRE_SHARD_OPEN)
            set_life(p, shard, WIRE_SHARD_CLOSED, false);
}

static void retire(struct plan *p, uint32_t shard)
{
    struct wire_place *place = &p->c.places[shard];
    pr_assert(shard >= p->c.n_homes && place->life == WIRE_SHARD_CLOSED && place->sealed);
    set_life(p, shard, WIRE_SHARD_RETIRED, true);
    place->since = p->c.revision;
    place->leader = 0;
    place->n = place->n_founders = 0;
}

static void seal_and_retire(struct plan *p)
{
    size_t numbers = WIRE_SHARDS_MAX - p->c.n_homes - count(p, further(p), WIRE_SHARD_RETIRED);
    for (uint32_t shard = (uint32_t)p->c.n_places; shard-- > p->c.n_homes;) {
        const struct wire_place *place = &p->c.places[shard];
        const struct wire_shard_report *r = report_of(p, shard);
        if (place->life != WIRE_SHARD_CLOSED || r == NULL ||
            pr_wire_key_owners_need(&p->c.key_owners, p->c.n_homes, shard))
            continue;
        if (!place->sealed && r->may_seal) {
            set_life(p, shard, WIRE_SHARD_CLOSED, true);
        } else if (place->sealed && r->may_retire && numbers > SHARD_COUNT_KEPT) {
            retire(p, shard);
            numbers--;
        }
    }
}

/* ---- by the size of the cluster ---- */

static size_t further_wanted(size_t members, size_t open_homes)
{
    size_t all = members * SHARD_COUNT_PER_MEMBER;
    return all - PR_MIN(all, open_homes);
}

static void use_homes_and_further(struct plan *p)
{
    set_all(p, homes_but_0(p), WIRE_SHARD_OPEN);
    open_further(p, further_wanted(ready_holders(p), p->c.n_homes - 1));
    close_further(p, further_wanted(sched_plan_holders(&p->c), p->c.n_homes - 1), 1);
}

/* At founding the homes close first, so that they do not count when the others are placed. */
static void use_further(struct plan *p)
{
    size_t holders = sched_plan_holders(&p->c);
    if (p->founding)
        set_all(p, homes_but_0(p), WIRE_SHARD_CLOSED);
    open_further(p, further_wanted(ready_holders(p), 0));
    close_further(p, further_wanted(holders, 0), p->c.n_homes);
    if (count(p, further(p), WIRE_SHARD_OPEN) >= holders && takes_mail(p, further(p)))
        set_all(p, homes_but_0(p), WIRE_SHARD_CLOSED);
}

void sched_shard_count_step(struct plan *p)
{
    size_t holders = sched_plan_holders(&p->c);
    const struct range homes = {0, p->c.n_homes};
    if (holders <= p->c.copies) {
        set_all(p, homes, WIRE_SHARD_OPEN);
        close_further(p, 0, 0);
    } else {
        bool lasts = holders > p->c.copies + 1 || p->founding || p->steady_ms >= SHARD_COUNT_STEADY_MS;
        if (lasts && holders >= HOMES_CLOSE_FROM)
            use_further(p);
        else if (lasts)
            use_homes_and_further(p);
        if (may_close_0(p))
            set_life(p, 0, WIRE_SHARD_CLOSED, false);
    }
    seal_and_retire(p);
}
