/* gate_alloc.c - distributes the connections of a path among lanes.
 *
 *   0. The goal depends on the number of jobs (a few jobs do not need a connection each). It is limited by the state of
 *      the path, and by the path's part if the destination has several (gate_site.c). A lane that has fallen silent
 *      wants nothing: others do that work over the connections that it does not hold.
 *   1. Holders: lanes with the most slots come first, so that connections stay where they are. There are at most
 *      ceil(allowed / holder_slots) of them, or more if these want less than there is. A path with a rate has no more
 *      holders than messages in its rate, so that each share is whole. The lane that all shards tell first is a holder.
 *   2. The holders share max-min fairly, in whole connections.
 *   3. Shares that are too large are lowered, but only if another lane needs the slots, or the lane may have or wants
 *      none. The old share counts as held until the lane has acknowledged the lower grant.
 *   4. The other shares are raised as far as the sum of what counts as held stays within the limit; the rest follows
 *      when acknowledgements arrive or leases end, or a record has been stored (gate_held.c). While learning, nothing is raised. */
#include <string.h>

#include "scheduler/gate/gate_internal.h"
#include "scheduler/gate/path_key.h"

enum { LANE_PER_SECOND = 10 };

void sched_entry_charge(struct entry *e, uint32_t connections)
{
    e->path->charged = e->path->charged - e->charged + connections;
    e->path->site->charged = e->path->site->charged - e->charged + connections;
    e->charged = connections;
}

void sched_entry_push(struct entry *e)
{
    if (!pr_list_linked(&e->out))
        pr_list_push_back(&e->lane->out, &e->out);
}

void sched_entry_mark(struct entry *e, bool acked)
{
    e->acked = acked;
    if (acked)
        pr_list_remove(&e->unacked);
    else if (!pr_list_linked(&e->unacked))
        pr_list_push_back(&e->lane->unacked, &e->unacked);
}

void sched_entry_set(struct gate *g, struct entry *e, uint32_t slots, uint64_t rate)
{
    if (slots == e->slots && rate == e->rate)
        return;
    e->slots = slots;
    e->rate = rate;
    e->seq = g->epoch << 32 | ++g->seq;
    sched_entry_mark(e, false);
    if (e->charged < slots)
        sched_entry_charge(e, slots);
    if (e->rate_charged < rate)
        e->rate_charged = rate;
    sched_entry_push(e);
}

uint32_t sched_connections_for(uint32_t limit, uint64_t n)
{
    /* e^-0.023 with 32 fractional bits, raised to the power n by squaring. */
    uint64_t base = 4197310407, left = 1ULL << 32;
    if (n > 1000)
        return limit;
    for (uint64_t k = n; k > 0; k >>= 1) {
        if (k & 1)
            left = left * base >> 32;
        base = base * base >> 32;
    }
    uint64_t wanted = limit - (limit * left >> 32);
    wanted = PR_MAX(wanted, PR_MIN((n + 1) / 2, (uint64_t)limit)); /* a low limit is used in full by a few jobs */
    return (uint32_t)PR_MIN(wanted, n);
}

/* Entries with slots first, the largest first; then the one that failed longest ago; then by holder id, so that equal states give an
 * equal order. A probe comes before all. */
static bool before(const struct entry *a, const struct entry *b)
{
    if (a->reach.probes != b->reach.probes)
        return a->reach.probes;
    if (a->slots != b->slots)
        return a->slots > b->slots;
    if (a->charged != b->charged)
        return a->charged > b->charged;
    if (a->reach.failed_at.ms != b->reach.failed_at.ms)
        return a->reach.failed_at.ms < b->reach.failed_at.ms;
    return a->lane->holder < b->lane->holder;
}

static size_t collect(struct gate *g, struct path *p)
{
    struct pr_list *it, *tmp;
    size_t n = 0;
    if (g->cap_scratch < p->n_entries) {
        g->cap_scratch = (size_t)p->n_entries * 2;
        g->scratch = pr_realloc(g->scratch, g->cap_scratch * sizeof *g->scratch);
    }
    pr_list_foreach(it, tmp, &p->entries) {
        struct entry *e = pr_list_entry(it, struct entry, of_path);
        size_t i = n++;
        e->target = 0;
        for (; i > 0 && before(e, g->scratch[i - 1]); i--)
            g->scratch[i] = g->scratch[i - 1];
        g->scratch[i] = e;
    }
    return n;
}

/* A shard with little mail tells only the first lane or two (scheduler/core/demand.h). It would get no credit while others
 * use all slots for the mail of other shards. */
static void prefer_first(struct gate *g, const struct path *p, size_t n)
{
    if (n <= 2)
        return;
    uint64_t path = sched_path_hash(p->destination, p->pool), best = 0;
    size_t front = 0, first = 0, wanting = 0;
    for (size_t i = 0; i < n; i++) {
        const struct entry *e = g->scratch[i];
        bool sound = e->reach.state == MAIL_REACH_FINE && !e->reach.aside && e->reach.failed_at.ms == 0;
        uint64_t rank = sched_path_rank(path, e->lane->holder);
        front += e->reach.probes;
        wanting += e->wants > 0;
        if (sound && sched_entry_wants(e) > 0 && rank > best) {
            best = rank;
            first = i;
        }
    }
    if (wanting <= 2 || first <= front)
        return;
    struct entry *e = g->scratch[first];
    memmove(&g->scratch[front + 1], &g->scratch[front], (first - front) * sizeof *g->scratch);
    g->scratch[front] = e;
}

/* The connections that the path's state and its part of the destination's limits allow. */
static uint32_t allows(const struct path *p)
{
    bool rated_out = p->limit.rate_count != 0 && p->rate_part == 0;
    return rated_out ? 0 : PR_MIN(sched_path_allows(p), p->part);
}

static uint32_t goal_of(const struct gate *g, const struct path *p, size_t n)
{
    uint32_t allowed = allows(p);
    uint64_t jobs = 0;
    uint64_t probing = 0; /* connections of lanes that probe: they need all that they ask for */
    for (size_t i = 0; i < n; i++)
        *(g->scratch[i]->reach.probes ? &probing : &jobs) += sched_entry_wants(g->scratch[i]);
    return (uint32_t)PR_MIN(sched_connections_for(p->limit.connections, jobs) + probing, (uint64_t)allowed);
}

/* Chooses holders among the n entries in scratch and moves them to the front; returns their number. */
static size_t choose(struct gate *g, const struct path *p, size_t n, uint32_t goal)
{
    size_t few = (goal + g->cfg.holder_slots - 1) / g->cfg.holder_slots, chosen = 0;
    uint64_t most = p->limit.rate_count != 0 && p->rate_part < goal ? p->rate_part : goal;
    uint64_t wanted = 0;
    if (p->per_hour != 0) /* each lane keeps its own spacing, so a low rate stays with one */
        few = PR_MIN(few, (size_t)p->per_hour / 3600 / LANE_PER_SECOND + 1);
    for (size_t i = 0; i < n && chosen < most; i++) {
        struct entry *e = g->scratch[i];
        if (sched_entry_wants(e) == 0 || (chosen >= few && wanted >= goal))
            continue;
        memmove(&g->scratch[chosen + 1], &g->scratch[chosen], (i - chosen) * sizeof *g->scratch);
        g->scratch[chosen++] = e;
        wanted += sched_entry_wants(e);
        few += e->reach.probes; /* a probe takes one connection, and not the place of a lane that moves mail */
    }
    return chosen;
}

/* Gives each holder one more at a time, until nothing is left or all have what they want. */
static void share(struct gate *g, size_t holders, uint32_t goal)
{
    size_t hungry = holders;
    while (goal > 0 && hungry > 0) {
        uint32_t each = goal / (uint32_t)hungry;
        if (each == 0)
            each = 1;
        hungry = 0;
        for (size_t i = 0; i < holders && goal > 0; i++) {
            struct entry *e = g->scratch[i];
            uint32_t give = sched_entry_wants(e) - e->target;
            give = give < each ? give : each;
            give = give < goal ? give : goal;
            e->target += give;
            goal -= give;
            hungry += e->target < sched_entry_wants(e);
        }
    }
}

static uint64_t rate_share(const struct path *p, size_t holders, size_t i)
{
    if (p->limit.rate_count == 0)
        return 0;
    return p->rate_part / holders + (i < p->rate_part % holders);
}

static void lower(struct gate *g, const struct path *p, size_t n, size_t holders)
{
    uint64_t needed = 0; /* total if no lane gave any up */
    for (size_t i = 0; i < n; i++)
        if (sched_entry_wants(g->scratch[i]) > 0)
            needed += g->scratch[i]->slots > g->scratch[i]->target ? g->scratch[i]->slots : g->scratch[i]->target;
    bool scarce = needed > allows(p);
    for (size_t i = 0; i < n; i++) {
        struct entry *e = g->scratch[i];
        bool holder = i < holders;
        if (e->lane->silent)
            continue; /* what it had counts until its lease has ended, or it comes back to it */
        uint64_t rate = holder ? rate_share(p, holders, i) : 0;
        uint32_t slots = e->slots;
        bool rated = p->limit.rate_count != 0 || p->per_hour != 0;
        if (slots > e->target && (scarce || e->wants == 0 || e->reach.aside || e->reach.yields || (!holder && rated)))
            slots = e->target;
        /* A rate of 0 would mean unlimited, which is more than any share. */
        if (slots == 0)
            sched_entry_set(g, e, 0, 0);
        else
            sched_entry_set(g, e, slots, e->rate == 0 || rate < e->rate ? rate : e->rate);
    }
}

/* The highest value that e may get: its target, or less if the charges of the others leave less. */
static uint64_t room(uint64_t target, uint64_t charged, uint64_t sum, uint64_t limit)
{
    uint64_t others = sum - charged, left = limit > others ? limit - others : 0;
    uint64_t may = left > charged ? left : charged;
    return target < may ? target : may;
}

static uint64_t less(uint64_t a, uint64_t b) { return a > b ? a - b : 0; }

/* The connections of lost lanes are probably gone. They count against the ceiling, but must not fill a small window. */
static uint64_t may_be_charged(const struct gate *g, const struct path *p)
{
    uint64_t ceiling = p->asked ? sched_path_allows(p) : p->limit.connections;
    return PR_MIN(allows(p) + p->charged - sched_path_lent(p), less(ceiling, sched_held_missing(g, p, false, false)));
}

static void raise(struct gate *g, const struct path *p, size_t n, size_t holders)
{
    uint64_t allowed = PR_MIN(may_be_charged(g, p), sched_site_room(g, p));
    uint64_t rate_allowed = PR_MIN(less(p->rate_part, sched_held_missing(g, p, false, true)), sched_site_rate_room(g, p));
    uint64_t charged = 0, rates = p->resting;
    for (size_t i = 0; i < n; i++) {
        charged += g->scratch[i]->charged;
        rates += g->scratch[i]->rate_charged;
    }
    for (size_t i = 0; i < holders; i++) {
        struct entry *e = g->scratch[i];
        uint32_t slots = e->slots;
        uint64_t rate = e->rate;
        if (slots < e->target) {
            uint32_t may = (uint32_t)room(e->target, e->charged, charged, allowed);
            slots = may > slots ? sched_held_slots(g, e, may) : slots;
        }
        if (p->limit.rate_count != 0) {
            uint64_t others = rates - e->rate_charged, left = rate_allowed > others ? rate_allowed - others : 0;
            uint64_t may = PR_MIN(rate_share(p, holders, i), left);
            rate = may > rate ? sched_held_rate(g, e, may) : rate;
            if (rate == 0)
                slots = 0; /* a rate of 0 would mean unlimited, so the lane waits for a share */
        }
        charged -= e->charged;
        rates -= e->rate_charged;
        sched_entry_set(g, e, slots, slots == 0 ? 0 : rate);
        charged += e->charged;
        rates += e->rate_charged;
    }
}

void sched_path_allocate(struct gate *g, struct path *p)
{
    size_t n = collect(g, p);
    prefer_first(g, p, n);
    uint32_t goal = goal_of(g, p, n);
    size_t holders = choose(g, p, n, goal);
    share(g, holders, goal);
    lower(g, p, n, holders);
    if (holders > 0 && (!g->learning || g->lends))
        raise(g, p, n, holders);
}
