#include "scheduler/core/internal.h"
#include "scheduler/gate/path_key.h"

enum {
    LANES_FIRST = 1,
    JOBS_PER_LANE = 8, /* the gate gives a lane four connections, which take about twelve jobs */
    /* Only one lane gets the slot for a few jobs. A second one that asks too adds half to the cost of such mail. */
    SECOND_LANE_MS = 200,
    PATIENCE_MS = 1000,
    /* When all deliverers are busy with a large mailing, most destinations wait, and telling more lanes only adds to
     * the load. So a shard tells only so many in this time; at the same rate it picks those that get a second lane. */
    STARVING_LANES = 64,
    STARVING_MS = 100,
};

struct ranked_lane {
    uint64_t rank;
    struct lane *lane;
};

static const uint64_t HAS_SOURCE = 1ULL << 63, BEST_OF_DELIVERER = 1ULL << 62;

void sched_demands_init(struct demands *all)
{
    *all = (struct demands){0};
    pr_list_init(&all->fresh);
    pr_list_init(&all->waiting);
    pr_list_init(&all->starving);
}

static void forget_sources(struct lane *l)
{
    pr_buf_fini(&l->demand.names);
    pr_map_fini(&l->demand.sources);
}

static void forget_demand(struct dest *d)
{
    pr_list_remove(&d->demand->link);
    pr_free(d->demand->told);
    pr_free(d->demand);
    d->demand = NULL;
}

void sched_demands_fini(struct sched *s)
{
    struct demands *all = &s->demands;
    for (size_t i = 0; i < s->n_dests; i++)
        if (s->dests[i] != NULL && s->dests[i]->demand != NULL)
            forget_demand(s->dests[i]);
    for (size_t i = 0; i < all->n_lanes; i++)
        forget_sources(all->lanes[i]);
    pr_free((void *)all->lanes);
    pr_free(all->ranked);
    pr_free(all->told);
    pr_free(all->dropped);
}

/* ---- the choice ---- */

/* Keeps the best `max` in order. */
static size_t rank_insert(struct ranked_lane *best, size_t n, size_t max, struct ranked_lane x)
{
    if (n == max && x.rank <= best[n - 1].rank)
        return n;
    size_t at = n < max ? n++ : n - 1;
    for (; at > 0 && best[at - 1].rank < x.rank; at--)
        best[at] = best[at - 1];
    best[at] = x;
    return n;
}

static bool has_source(const struct lane *l, const struct dest *d, uint64_t source)
{
    return d->ref.pool.len == 0 || pr_map_get(&l->demand.sources, source) != NULL;
}

/* Puts the first `width` lanes of the destination's order into all->ranked. */
static void rank_lanes(struct demands *all, const struct dest *d, size_t width)
{
    uint64_t path = sched_path_hash(d->ref.destination, d->ref.pool), source = pr_hash(d->ref.pool, 0);
    struct ranked_lane best = {0};
    size_t n = 0;
    for (size_t i = 0; width > 0 && i < all->n_lanes; i++) {
        struct lane *l = all->lanes[i];
        bool has = has_source(l, d, source);
        struct ranked_lane x = {sched_path_rank(path, l->holder) | (has ? HAS_SOURCE : 0), l};
        if (l->late || l->slow)
            x.rank &= HAS_SOURCE;
        if (best.lane != NULL)
            n = rank_insert(all->ranked, n, width, x.rank > best.rank ? best : x);
        if (best.lane == NULL || x.rank > best.rank)
            best = x;
        if (i + 1 < all->n_lanes && all->lanes[i + 1]->boot_id == l->boot_id)
            continue;
        if (!l->late && !l->slow)
            best.rank |= BEST_OF_DELIVERER;
        n = rank_insert(all->ranked, n, width, best);
        best.lane = NULL;
    }
}

/* The watchdog has had no answer from the usual lanes. Any other may have the jobs. */
static bool asks_all(const struct sched *s, const struct dest *d)
{
    return d->watch.asked.ms != 0 && (d->reported == 0 || d->watch.asked.ms < s->now.mono.ms);
}

static size_t width_of(const struct sched *s, const struct dest *d)
{
    if (d->reported == 0)
        return 0;
    size_t width =
        LANES_FIRST + d->reported_urgent + (PR_MAX(d->backlog, (uint64_t)d->reported) + d->active) / JOBS_PER_LANE;
    for (uint32_t i = 0; i < d->demand->n_told; i++)
        width += d->demand->told[i].declined;
    return PR_MIN(PR_MAX(width, (size_t)d->demand->at_least), s->demands.n_lanes);
}

/* Replaces the destination's lanes, and lists who must hear of it. */
static void choose(struct sched *s, struct dest *d, size_t width, bool only_new)
{
    struct demands *all = &s->demands;
    struct dest_demand *m = d->demand;
    struct told_lane *told = width == 0 ? NULL : pr_malloc(width * sizeof *told);
    all->n_told = all->n_dropped = 0;
    for (uint32_t i = 0; i < m->n_told; i++) {
        struct lane *l = pr_map_get(&s->lanes_by_id, m->told[i].connection);
        l->demand.told = true;
        l->demand.declined = m->told[i].declined;
    }
    rank_lanes(all, d, width);
    for (size_t i = 0; i < width; i++) {
        struct lane *l = all->ranked[i].lane;
        told[i] = (struct told_lane){l->connection, l->demand.declined};
        if (!only_new || !l->demand.told)
            all->told[all->n_told++] = l->connection;
        l->demand.told = l->demand.declined = false;
    }
    for (uint32_t i = 0; i < m->n_told; i++) {
        struct lane *l = pr_map_get(&s->lanes_by_id, m->told[i].connection);
        if (l->demand.told)
            all->dropped[all->n_dropped++] = l->connection;
        l->demand.told = l->demand.declined = false;
    }
    pr_free(m->told);
    m->told = told;
    m->n_told = (uint32_t)width;
    m->stale = false;
}

static void wait_in(const struct sched *s, struct dest *d, struct pr_list *list)
{
    d->demand->since = s->now.mono;
    pr_list_remove(&d->demand->link);
    pr_list_push_back(list, &d->demand->link);
}

void sched_demand_tell(struct sched *s, struct dest *d)
{
    if (d->demand == NULL) {
        d->demand = pr_new(struct dest_demand);
        *d->demand = (struct dest_demand){.dest = d, .since = s->now.mono};
        pr_list_push_back(&s->demands.fresh, &d->demand->link);
    }
    choose(s, d, asks_all(s, d) ? s->demands.n_lanes : width_of(s, d), false);
    s->act->demand(s->data, &d->ref, d->reported, d->weight);
    if (d->reported == 0)
        forget_demand(d);
}

void sched_demand_adjust(struct sched *s, struct dest *d)
{
    const struct dest_demand *m = d->demand;
    if (d->reported == 0 || (!m->stale && (m->n_told == s->demands.n_lanes || width_of(s, d) <= m->n_told)))
        return;
    choose(s, d, width_of(s, d), true);
    if (s->demands.n_told + s->demands.n_dropped > 0)
        s->act->demand(s->data, &d->ref, d->reported, d->weight);
}

struct sched_demand_lanes sched_demand_lanes(const struct sched *s)
{
    const struct demands *all = &s->demands;
    return (struct sched_demand_lanes){all->told, all->dropped, all->n_told, all->n_dropped};
}

/* ---- lanes ---- */

void sched_demand_lane_up(struct sched *s, struct lane *l)
{
    struct demands *all = &s->demands;
    size_t at = all->n_lanes++, n = all->n_lanes;
    all->lanes = (struct lane **)pr_realloc((void *)all->lanes, n * sizeof *all->lanes);
    all->ranked = pr_realloc(all->ranked, n * sizeof *all->ranked);
    all->told = pr_realloc(all->told, n * sizeof *all->told);
    all->dropped = pr_realloc(all->dropped, n * sizeof *all->dropped);
    for (; at > 0 && all->lanes[at - 1]->boot_id > l->boot_id; at--)
        all->lanes[at] = all->lanes[at - 1];
    all->lanes[at] = l;
    pr_map_init(&l->demand.sources, 0);
}

static struct told_lane *find_told(const struct dest *d, uint32_t connection)
{
    for (uint32_t i = 0; d != NULL && d->demand != NULL && i < d->demand->n_told; i++)
        if (d->demand->told[i].connection == connection)
            return &d->demand->told[i];
    return NULL;
}

static void choose_again(struct sched *s, struct dest *d)
{
    d->demand->stale = true;
    sched_dest_touch(s, d);
}

void sched_demand_lane_down(struct sched *s, struct lane *l)
{
    struct demands *all = &s->demands;
    size_t n = 0;
    for (size_t i = 0; i < all->n_lanes; i++)
        if (all->lanes[i] != l)
            all->lanes[n++] = all->lanes[i];
    all->n_lanes = n;
    forget_sources(l);
    for (size_t i = 0; i < s->n_dests; i++) {
        struct dest *d = s->dests[i];
        struct told_lane *t = find_told(d, l->connection);
        if (t == NULL)
            continue;
        *t = d->demand->told[--d->demand->n_told];
        choose_again(s, d);
    }
}

void sched_lane_sources(struct sched *s, struct pr_now now, uint32_t lane, struct pr_slice names)
{
    struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    if (l == NULL || l->leaving || pr_slice_eq(names, pr_buf_slice(&l->demand.names)))
        return;
    sched_step_begin(s, now);
    forget_sources(l);
    pr_buf_add(&l->demand.names, names);
    while (names.len > 0)
        (void)pr_map_put(&l->demand.sources, pr_hash(pr_slice_cut(names, '\0', &names), 0), l);
    for (size_t i = 0; i < s->n_dests; i++)
        if (s->dests[i] != NULL && s->dests[i]->reported > 0)
            choose_again(s, s->dests[i]);
    sched_step_end(s);
}

void sched_lane_delayed(struct sched *s, struct pr_now now, uint32_t lane, bool late, bool slow)
{
    struct lane *l = pr_map_get(&s->lanes_by_id, lane);
    if (l == NULL || (l->late == late && l->slow == slow))
        return;
    sched_step_begin(s, now);
    l->late = late;
    l->slow = slow;
    for (struct pr_list *it = l->credits.next; !late && it != &l->credits; it = it->next)
        sched_dispatch(s, pr_list_entry(it, struct credit, of_lane)->dest);
    sched_step_end(s);
}

bool sched_demand_avoids(const struct dest *d, const struct lane *l)
{
    if (l->late || !l->slow || d->demand == NULL)
        return l->late || l->slow;
    for (uint32_t i = 0; i < d->demand->n_told; i++)
        if (d->demand->told[i].declined)
            return false;
    return d->demand->at_least == 0;
}

static bool has_declined(const struct dest *d, const struct lane *l)
{
    const struct told_lane *t = find_told(d, l->connection);
    return t != NULL && t->declined;
}

static bool all_have_declined(const struct demands *all, const struct dest *d)
{
    uint64_t source = pr_hash(d->ref.pool, 0);
    bool unable = false;
    for (size_t i = 0; i < all->n_lanes; i++) {
        const struct lane *l = all->lanes[i];
        unable = unable || !has_source(l, d, source) || has_declined(d, l);
        if (i + 1 < all->n_lanes && all->lanes[i + 1]->boot_id == l->boot_id)
            continue;
        if (!unable)
            return false;
        unable = false;
    }
    return true;
}

bool sched_demand_others_first(const struct sched *s, const struct dest *d, const struct lane *l)
{
    return d->demand != NULL && s->now.mono.ms < d->demand->others_first_until.ms && has_declined(d, l) &&
           !all_have_declined(&s->demands, d);
}

static void end_others_first(struct sched *s, struct dest *d)
{
    if (d->demand->others_first_until.ms == 0)
        return;
    d->demand->others_first_until.ms = 0;
    for (uint32_t i = 0; i < d->demand->n_told; i++) {
        struct credit *c = sched_credit_find(s, pr_map_get(&s->lanes_by_id, d->demand->told[i].connection), d);
        if (c != NULL && c->yields)
            sched_credit_unblock(c);
    }
    sched_dispatch(s, d);
}

void sched_demand_declined(struct sched *s, struct pr_now now, uint32_t lane, struct pr_slice destination,
                           struct pr_slice pool)
{
    struct dest *d = sched_dest_find(s, destination, pool);
    struct told_lane *t = find_told(d, lane);
    if (t == NULL)
        return;
    sched_step_begin(s, now);
    if (!t->declined) {
        d->demand->others_first_until = pr_mono_add(now.mono, PATIENCE_MS);
        wait_in(s, d, &s->demands.waiting);
    }
    t->declined = true;
    if (all_have_declined(&s->demands, d))
        end_others_first(s, d);
    sched_dest_touch(s, d);
    sched_step_end(s);
}

/* ---- waiting ---- */

void sched_demand_served(struct sched *s, struct dest *d)
{
    if (d->demand != NULL)
        wait_in(s, d, &s->demands.fresh);
}

static uint64_t due_ms(const struct pr_list *list, uint64_t after_ms)
{
    if (pr_list_empty(list))
        return UINT64_MAX;
    return pr_list_entry(list->next, const struct dest_demand, link)->since.ms + after_ms;
}

static bool is_one_of_many(struct sched *s, const struct dest *d)
{
    struct demands *all = &s->demands;
    if (d->reported_urgent || d->backlog >= SCHED_SCAN_MAX || d->demand->others_first_until.ms != 0)
        return false;
    if (s->now.mono.ms >= all->early_until.ms) {
        all->early_until = pr_mono_add(s->now.mono, PATIENCE_MS);
        all->early = 0;
    }
    return ++all->early > STARVING_LANES * PATIENCE_MS / STARVING_MS;
}

static void add_second_lane(struct sched *s)
{
    struct dest_demand *m = pr_list_entry(pr_list_pop_front(&s->demands.fresh), struct dest_demand, link);
    pr_list_push_back(&s->demands.waiting, &m->link);
    if (m->dest->backlog == 0) /* its jobs only wait for the log */
        return;
    bool must_wait = is_one_of_many(s, m->dest);
    if (must_wait)
        wait_in(s, m->dest, &s->demands.starving);
    m->at_least = PR_MAX(m->at_least, must_wait ? 1U : 2U);
    sched_dest_touch(s, m->dest);
    sched_dispatch(s, m->dest); /* slow lanes may have credit */
}

/* Returns how many lanes it has added. */
static uint32_t widen_first(struct sched *s, struct pr_list *list)
{
    struct dest *d = pr_list_entry(list->next, struct dest_demand, link)->dest;
    uint32_t before = d->demand->n_told;
    bool held_here = d->backlog == 0 || d->suspended || s->active >= s->cfg.inflight_max;
    wait_in(s, d, &s->demands.starving);
    end_others_first(s, d);
    if (held_here || before == s->demands.n_lanes)
        return 0;
    d->demand->at_least = 2 * before;
    sched_dest_touch(s, d);
    return PR_MIN(before, (uint32_t)s->demands.n_lanes - before);
}

void sched_demand_tick(struct sched *s)
{
    struct demands *all = &s->demands;
    uint64_t now_ms = s->now.mono.ms;
    for (int i = 0; i < SCHED_STEP_DESTS && due_ms(&all->fresh, SECOND_LANE_MS) <= now_ms; i++)
        add_second_lane(s);
    for (int i = 0; i < SCHED_STEP_DESTS && due_ms(&all->waiting, PATIENCE_MS) <= now_ms; i++)
        (void)widen_first(s, &all->waiting);
    if (now_ms < all->starving_at.ms || due_ms(&all->starving, PATIENCE_MS) > now_ms)
        return;
    uint32_t added = 0;
    for (int i = 0; i < SCHED_STEP_DESTS && added < STARVING_LANES && due_ms(&all->starving, PATIENCE_MS) <= now_ms;
         i++)
        added += widen_first(s, &all->starving);
    all->starving_at = pr_mono_add(s->now.mono, STARVING_MS);
}

uint64_t sched_demand_deadline(const struct sched *s)
{
    const struct demands *all = &s->demands;
    uint64_t starving = PR_MAX(due_ms(&all->starving, PATIENCE_MS), all->starving_at.ms);
    return PR_MIN(PR_MIN(due_ms(&all->fresh, SECOND_LANE_MS), due_ms(&all->waiting, PATIENCE_MS)), starving);
}
