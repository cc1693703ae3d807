/* gate.c - the gate: requests of lanes, leases, learning, time.
 *
 * The life of a slot: a lane asks for it (wants); it is allocated (gate_alloc.c) and charged, then granted; the lane
 * acknowledges it, and renews it with every request. It ends when the lane acknowledges a lower grant; or when the
 * lane's next process says HELLO, because the old one's sockets are closed; or when lease and hold time have passed
 * here. That is later than for the lane: here it is receipt + L (1 + 2 rho) + H, while the lane counts from when it
 * sent the request.
 *
 * A gate that has just started does not know which slots earlier gates granted. While it learns, it grants and charges
 * only what a lane has open. Learning ends when all members have sent their whole table and acknowledged the answer, so
 * that no older grant is in use, or when every old lease must have expired. With records (gate_held.c) it lends the rest before
 * that: all but what they allow the lanes that are still missing. */
#include "scheduler/gate/gate_internal.h"
#include "scheduler/gate/gate_spacing.h"

void sched_gate_config_default(struct gate_config *c)
{
    *c = (struct gate_config){
        .lease_ms = 30 * 1000,
        .hold_ms = 60 * 1000,
        .missing_ms = 2 * 1000,
        .tidy_ms = 10 * 60 * 1000,
        .holder_slots = 4,
        .first_window = 2,
        .suspend_first_ms = 5 * 1000,
        .suspend_last_ms = 120 * 60 * 1000,
        .outage_ms = 200 * 1000,
        .urgent_outage_ms = 20 * 1000,
        .forget_ms = 24 * 60 * 60 * 1000,
        .learned_ms = 8 * 24 * 60 * 60 * 1000, /* a weekly mailing finds them */
        .learned_max = 8192,
        .seed = 1,
    };
}

struct gate *sched_gate_new(const struct gate_config *config, const struct gate_actions *actions, void *data, struct pr_now now,
                      uint64_t epoch, const uint64_t *members, size_t n_members, bool members_known)
{
    struct gate *g = pr_new(struct gate);
    pr_assert(config->holder_slots >= 1);
    g->cfg = *config;
    g->act = actions;
    g->data = data;
    g->now = now;
    g->epoch = epoch;
    g->members_known = members_known;
    pr_rng_init(&g->rng, config->seed ^ epoch);
    pr_map_init(&g->sites, config->seed);
    pr_map_init(&g->paths, config->seed);
    pr_map_init(&g->lanes, 0);
    pr_map_init(&g->entries, 0);
    pr_map_init(&g->members, 0);
    sched_stops_init(g);
    sched_held_init(g);
    g->openings = sched_openings_new(now.mono, config->seed);
    pr_list_init(&g->all_lanes);
    pr_list_init(&g->flagged);
    pr_timerq_init(&g->timers, now.mono.ms);
    pr_timerq_init(&g->rests, now.mono.ms);
    pr_timerq_init(&g->overdue_sites, now.mono.ms);
    for (size_t i = 0; i < n_members; i++)
        (void)pr_map_put(&g->members, members[i], g);
    g->learning = !members_known || n_members > 0;
    g->learn_until = pr_mono_add(now.mono, config->lease_ms + config->lease_ms / 500 + config->hold_ms + GATE_LEARN_EXTRA_MS);
    g->lend_from = PR_MONO_NEVER;
    return g;
}

uint64_t sched_gate_epoch(const struct gate *g) { return g->epoch; }

/* ---- lanes and entries ---- */

static uint64_t entry_key(const struct glane *l, const struct path *p)
{
    return pr_hash_u64(l->holder) ^ p->id;
}

struct entry *sched_entry_find(const struct gate *g, const struct glane *l, const struct path *p)
{
    struct entry *e = pr_map_get(&g->entries, entry_key(l, p));
    if (e != NULL && e->lane == l && e->path == p)
        return e;
    if (e == NULL)
        return NULL;
    /* Two pairs may have the same key. That is rare, so search the list. */
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&l->entries) {
        e = pr_list_entry(it, struct entry, of_lane);
        if (e->path == p)
            return e;
    }
    return NULL;
}

static struct entry *entry_new(struct gate *g, struct glane *l, struct path *p)
{
    struct entry *e = pr_new(struct entry);
    e->path = p;
    e->lane = l;
    e->acked = true;
    e->seq = g->epoch << 32 | ++g->seq;
    pr_list_init(&e->out);
    pr_list_init(&e->unacked);
    pr_list_init(&e->openings.link);
    pr_list_push_back(&l->entries, &e->of_lane);
    pr_list_push_back(&p->entries, &e->of_path);
    if (p->n_entries++ == 0 && p->state != GATE_SUSPENDED)
        pr_timerq_cancel(&g->timers, &p->timer);
    if (pr_map_get(&g->entries, entry_key(l, p)) == NULL)
        (void)pr_map_put(&g->entries, entry_key(l, p), e);
    return e;
}

static void set_accepted(struct entry *e, uint32_t n)
{
    e->path->accepted = e->path->accepted - e->accepted + n;
    e->accepted = n;
}

static void entry_free(struct gate *g, struct entry *e)
{
    struct path *p = e->path;
    uint64_t key = entry_key(e->lane, p);
    if (pr_map_get(&g->entries, key) == e)
        (void)pr_map_del(&g->entries, key);
    pr_list_remove(&e->of_lane);
    pr_list_remove(&e->of_path);
    pr_list_remove(&e->out);
    pr_list_remove(&e->unacked);
    pr_list_remove(&e->openings.link);
    sched_path_rest(g, p, e->rate_charged);
    sched_entry_charge(e, 0);
    set_accepted(e, 0);
    pr_free(e);
    p->n_entries--;
    sched_path_flag(g, p);
}

static struct glane *lane_get(struct gate *g, uint64_t holder, uint64_t boot_id)
{
    struct glane *l = pr_map_get(&g->lanes, holder);
    if (l != NULL)
        return l;
    l = pr_new(struct glane);
    l->holder = holder;
    l->boot_id = boot_id;
    l->expires = g->now.mono;
    pr_list_init(&l->entries);
    pr_list_init(&l->out);
    pr_list_init(&l->unacked);
    pr_list_push_back(&g->all_lanes, &l->link);
    (void)pr_map_put(&g->lanes, holder, l);
    return l;
}

/* Others may do what it wanted to, over the connections that it does not hold; or it wants them again. */
static void lane_silence(struct gate *g, struct glane *l, bool silent)
{
    struct pr_list *it, *tmp;
    if (l->silent == silent)
        return;
    l->silent = silent;
    pr_list_foreach(it, tmp, &l->entries) {
        struct entry *e = pr_list_entry(it, struct entry, of_lane);
        set_accepted(e, silent ? 0 : PR_MIN(e->open, e->slots));
        sched_path_flag(g, e->path);
    }
}

/* Without the evidence that the host takes this mail, deferrals after a deliverer's restart would look like greylisting. */
static void await_successor(struct gate *g, struct path *p)
{
    if (p->n_entries == 1 && p->state == GATE_NORMAL && p->learned == NULL && p->control.rate.credible)
        pr_timerq_set(&g->timers, &p->timer, g->now.mono.ms + THROTTLE_PAUSE_MAX_MS);
}

/* The lane holds nothing any more. */
static void lane_clear(struct gate *g, struct glane *l)
{
    struct pr_list *n;
    while ((n = pr_list_first(&l->entries)) != NULL) {
        struct entry *e = pr_list_entry(n, struct entry, of_lane);
        await_successor(g, e->path);
        entry_free(g, e);
    }
    l->leased = l->full_seen = l->answer = l->silent = false;
}

static void lane_free(struct gate *g, struct glane *l)
{
    pr_list_remove(&l->link);
    (void)pr_map_del(&g->lanes, l->holder);
    pr_free(l);
}

void sched_gate_free(struct gate *g)
{
    struct pr_list *n;
    if (g == NULL)
        return;
    while ((n = pr_list_first(&g->all_lanes)) != NULL) {
        struct glane *l = pr_list_entry(n, struct glane, link);
        lane_clear(g, l);
        lane_free(g, l);
    }
    for (size_t i = 0; i < g->n_ids; i++)
        if (g->by_id[i] != NULL)
            sched_path_destroy(g, g->by_id[i]);
    pr_map_fini(&g->sites);
    pr_map_fini(&g->paths);
    pr_map_fini(&g->lanes);
    pr_map_fini(&g->entries);
    pr_map_fini(&g->members);
    sched_stops_fini(g);
    sched_held_fini(g);
    sched_learned_rows_fini(&g->learned.rows);
    sched_openings_free(g->openings);
    pr_free(g->by_id);
    pr_free(g->free_ids);
    pr_free(g->scratch);
    pr_free(g);
}

/* ---- end of a step: allocate, grant ---- */

/* A learned rate is an estimate, so it needs none of the leases of a configured one. It goes with the slots. */
static uint32_t share_of(const struct entry *e, uint64_t per_hour)
{
    uint64_t slots = 0;
    for (const struct pr_list *it = e->path->entries.next; it != &e->path->entries; it = it->next) {
        const struct entry *x = pr_list_entry(it, const struct entry, of_path);
        slots += x->lane->silent && x != e ? 0 : x->slots;
    }
    return (uint32_t)((per_hour * e->slots + slots - 1) / slots);
}

static void lower_to_learned(const struct entry *e, struct gate_slot *s, struct pr_arena *arena)
{
    const uint64_t hour_ms = 3600 * 1000, share = e->path->per_hour == 0 ? 0 : share_of(e, e->path->per_hour);
    const struct path_learned *l = e->path->learned;
    if (share != 0 && (s->rate_count == 0 || share * s->rate_per_ms < s->rate_count * hour_ms)) {
        s->rate_count = share;
        s->rate_per_ms = hour_ms;
    }
    for (size_t i = 0; l != NULL && i < GATE_GROUPS_MAX && l->lessons[GATE_LESSON_NR + i].group[0] != '\0'; i++) {
        if (i == 0)
            s->groups.items = pr_arena_zalloc(arena, GATE_GROUPS_MAX * sizeof *s->groups.items);
        memcpy(s->groups.items[i].name, l->lessons[GATE_LESSON_NR + i].group, GATE_GROUP_NAME_SIZE);
        s->groups.items[i].per_hour = share_of(e, l->lessons[GATE_LESSON_NR + i].level);
        s->groups.n++;
    }
}

static void grant_lane(struct gate *g, struct glane *l)
{
    struct gate_slot items[GATE_GRANT_BATCH];
    struct pr_list *n;
    struct pr_arena arena = {0};
    size_t k = 0;
    while ((n = pr_list_pop_front(&l->out)) != NULL) {
        struct entry *e = pr_list_entry(n, struct entry, out);
        const struct gate_limit *limit = &e->path->limit;
        e->sent = g->now.mono;
        if (!e->acked) {
            pr_list_remove(&e->unacked);
            pr_list_push_back(&l->unacked, &e->unacked);
        }
        if (k == GATE_GRANT_BATCH) {
            g->act->grant(g->data, l->holder, l->t_seq, items, k);
            k = 0;
            l->answer = false;
        }
        items[k++] = (struct gate_slot){
            .destination = e->path->destination, .pool = e->path->pool, .seq = e->seq, .slots = e->slots,
            .messages_per_connection = limit->messages_per_connection,
            .recipients_per_message = limit->recipients_per_message,
            .standing = e->reach.standing,
            .others_work = (e->path->accepted > e->accepted && sched_path_works(e->path, g->now.mono)) ||
                           sched_ignored_tries_again(e->path),
            .rate_count = e->rate, .rate_per_ms = e->rate == 0 ? 0 : limit->rate_per_ms,
            .idle_ms = e->path->site->idle_ms, .withheld = e->slots == 0 && e->wants > 0 && sched_path_withheld(g, e->path),
            .openings = sched_openings_take(e),
        };
        if (e->slots > 0)
            lower_to_learned(e, &items[k - 1], &arena);
    }
    if (k > 0 || l->answer)
        g->act->grant(g->data, l->holder, l->t_seq, items, k);
    l->answer = false;
    pr_arena_fini(&arena);
}

static void settle(struct gate *g, struct path *p)
{
    struct pr_list *it, *tmp;
    const struct control_window *w = &p->control.window;
    if (w->size != p->logged_window && g->act->changed != NULL)
        g->act->changed(g->data, p->destination, p->pool, "window", NULL, p->logged_window, w->size, w->reason);
    p->logged_window = w->size;
    sched_site_share(g, p);
    sched_path_allocate(g, p);
    pr_list_foreach(it, tmp, &p->entries) {
        struct entry *e = pr_list_entry(it, struct entry, of_path);
        if (e->acked && e->slots == 0 && e->charged == 0 && e->wants == 0 && e->reach.state == MAIL_REACH_FINE && !pr_list_linked(&e->out))
            entry_free(g, e);
    }
    if (p->n_entries > 0 || p->resting > 0)
        return;
    if (p->state == GATE_THROTTLED) /* nothing waits that could show its end */
        (void)sched_path_flush(g, p);
    bool lasts = p->state == GATE_NORMAL && g->learned.n <= g->cfg.learned_max / 2;
    if (p->state == GATE_NORMAL && p->learned == NULL && !pr_timer_armed(&p->timer))
        sched_path_destroy(g, p);
    else if (p->state != GATE_SUSPENDED && !pr_timer_armed(&p->timer))
        pr_timerq_set(&g->timers, &p->timer, g->now.mono.ms + (lasts ? g->cfg.learned_ms : g->cfg.forget_ms));
}

static void step_begin(struct gate *g, struct pr_now now)
{
    pr_assert(!g->in_step);
    g->in_step = true;
    g->step++;
    g->now = now;
}

static void step_end(struct gate *g)
{
    struct pr_list *n, *it, *tmp;
    while ((n = pr_list_pop_front(&g->flagged)) != NULL)
        settle(g, pr_list_entry(n, struct path, flag_link));
    pr_list_foreach(it, tmp, &g->all_lanes)
        grant_lane(g, pr_list_entry(it, struct glane, link));
    sched_held_flush(g);
    sched_learned_flush(g);
    g->in_step = false;
}

/* ---- learning ---- */

static void flag_all(struct gate *g)
{
    for (size_t i = 0; i < g->n_ids; i++)
        if (g->by_id[i] != NULL)
            sched_path_flag(g, g->by_id[i]);
}

/* The gate now knows everything that this lane may use. */
static void note_heard(struct gate *g, const struct glane *l)
{
    if (l->full_seen && pr_list_empty(&l->unacked) && pr_map_del(&g->members, l->holder) != NULL && g->lends)
        flag_all(g);
}

static void learned(struct gate *g)
{
    bool all = g->members_known && pr_map_count(&g->members) == 0;
    if (!g->learning)
        return;
    if (all || g->now.mono.ms >= g->learn_until.ms) {
        g->learning = g->lends = false;
        pr_map_fini(&g->members);
        pr_map_init(&g->members, 0);
        flag_all(g);
    } else if (!g->lends && g->now.mono.ms >= g->lend_from.ms) {
        g->lends = true;
        flag_all(g);
    }
}

/* A grant may have been lost: it is repeated until it is acknowledged. */
static void repeat_grants(const struct gate *g, struct glane *l)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->unacked) {
        struct entry *e = pr_list_entry(it, struct entry, unacked);
        if (pr_mono_since(g->now.mono, e->sent) < GATE_REPEAT_MS)
            return;
        sched_entry_push(e);
    }
}

/* ---- events ---- */

void sched_gate_lane_up(struct gate *g, struct pr_now now, uint64_t holder, uint64_t boot_id)
{
    step_begin(g, now);
    struct glane *l = lane_get(g, holder, boot_id);
    if (l->boot_id != boot_id) {
        lane_clear(g, l);
        l->boot_id = boot_id;
    }
    step_end(g);
}

void sched_gate_lane_slow(struct gate *g, struct pr_now now, uint64_t holder, bool slow)
{
    struct pr_list *it, *tmp;
    struct glane *l = pr_map_get(&g->lanes, holder);
    if (l == NULL || l->slow == slow)
        return;
    step_begin(g, now);
    l->slow = slow;
    pr_list_foreach(it, tmp, &l->entries)
        sched_path_flag(g, pr_list_entry(it, struct entry, of_lane)->path);
    step_end(g);
}

static void acknowledge(struct gate *g, struct entry *e, const struct gate_want *w)
{
    if (w->acked_seq == e->seq)
        sched_entry_mark(e, true);
    /* Until the lane acknowledges the present grant, it may use the highest one since its last acknowledgement. */
    if (e->acked) {
        sched_entry_charge(e, PR_MAX(e->slots, w->open));
        sched_path_rest(g, e->path, e->rate == 0 ? e->rate_charged : 0);
        e->rate_charged = e->rate;
    } else if (e->charged < w->open) {
        sched_entry_charge(e, w->open);
    }
    e->open = w->open;
    set_accepted(e, PR_MIN(w->accepted, e->slots));
}

/* The lane may keep what it has open. Of a rate it gets one message, which is never more than its share under the earlier gate. */
static void learn(struct gate *g, struct entry *e, uint32_t open)
{
    struct path *p = e->path;
    struct pr_list *it, *tmp;
    uint64_t rates = 0;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&p->entries)
        rates += pr_list_entry(it, struct entry, of_path)->rate_charged;
    if (p->limit.rate_count != 0 && e->rate == 0 && rates >= p->limit.rate_count)
        return;
    sched_entry_set(g, e, open < p->limit.connections ? open : p->limit.connections, p->limit.rate_count != 0);
    struct control_window *w = &p->control.window;
    uint32_t size = (uint32_t)PR_MIN(p->charged, (uint64_t)p->limit.connections);
    if (p->state != GATE_NORMAL || w->limit.level != 0 || size <= w->size)
        return;
    sched_window_move(w, w->state, size, "so many were open under the last leader", g->now.mono);
    sched_delay_inherit(&p->control.delay);
}

static void request_item(struct gate *g, struct glane *l, const struct gate_want *w)
{
    struct path *p = sched_path_get(g, w->destination, w->pool);
    if (p == NULL)
        return;
    struct entry *e = sched_entry_find(g, l, p);
    if (e == NULL) {
        e = entry_new(g, l, p);
        /* The lane may have slots from an earlier gate, unless it was never granted any. */
        sched_entry_mark(e, !g->learning || (w->acked_seq == 0 && w->open == 0));
    }
    if (g->learning && !e->acked && w->open > e->slots)
        learn(g, e, w->open);
    acknowledge(g, e, w);
    if (w->ok > 0)
        sched_spacing_sent(g, p);
    e->wants = w->wants < GATE_WANTS_MAX ? w->wants : GATE_WANTS_MAX;
    e->urgent = w->urgent;
    if (w->silence_ms > 0)
        sched_path_silence(g, p, w->silence_ms, w->silence_all, w->last_error);
    else
        sched_path_feedback(g, p, w);
    sched_reach_report(g, e, w);
    sched_openings_ask(g, e, w->openings);
    sched_path_flag(g, p);
    sched_entry_push(e);
}

static void forget_unlisted(struct gate *g, struct glane *l)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->entries) {
        struct entry *e = pr_list_entry(it, struct entry, of_lane);
        if (!pr_list_linked(&e->out))
            entry_free(g, e);
    }
}

void sched_gate_request(struct gate *g, struct pr_now now, uint64_t holder, uint64_t boot_id, uint64_t epoch_seen, uint64_t t_seq,
                  bool full, const struct gate_want *items, size_t n)
{
    step_begin(g, now);
    struct glane *l = lane_get(g, holder, boot_id);
    if (epoch_seen == g->epoch && l->boot_id == boot_id) {
        l->t_seq = t_seq;
        l->leased = l->answer = true;
        l->heard = now.mono;
        lane_silence(g, l, false);
        l->expires = pr_mono_add(now.mono, g->cfg.lease_ms + g->cfg.lease_ms / 500 + g->cfg.hold_ms);
        for (size_t i = 0; i < n; i++)
            request_item(g, l, &items[i]);
        if (full) {
            forget_unlisted(g, l);
            l->full_seen = true;
        }
        note_heard(g, l);
        repeat_grants(g, l);
        learned(g);
    }
    step_end(g);
}

static bool same_limit(const struct gate_limit *a, const struct gate_limit *b)
{
    return a->connections == b->connections && a->messages_per_connection == b->messages_per_connection &&
           a->recipients_per_message == b->recipients_per_message && a->rate_count == b->rate_count &&
           a->rate_per_ms == b->rate_per_ms && a->all_connections == b->all_connections &&
           a->all_rate_count == b->all_rate_count && a->open_every_us == b->open_every_us && a->fixed == b->fixed;
}

/* Converts shares granted under the earlier limit to the units of the present one. They count in full until the lane
 * acknowledges its new share. A lane keeps whole messages; if that leaves none, it waits until others give some back. */
static void carry_rate(const struct gate *g, struct entry *e, const struct gate_limit *from, const struct gate_limit *to)
{
    if (from->rate_count == 0 || to->rate_count == 0) {
        e->rate_charged = e->charged > 0 ? to->rate_count : 0;
        e->rate = e->slots == 0 ? 0 : g->keeps ? PR_MIN(to->rate_count, (uint64_t)1) : to->rate_count; /* there is no record yet */
        return;
    }
    e->rate_charged = (e->rate_charged * to->rate_per_ms + from->rate_per_ms - 1) / from->rate_per_ms;
    e->rate = e->rate * to->rate_per_ms / from->rate_per_ms;
    if (e->rate == 0)
        e->slots = 0;
}

static void grant_anew(struct gate *g, struct path *p, const struct gate_limit *before)
{
    struct pr_list *it, *tmp;
    if (p->resting > 0)
        p->resting = p->limit.rate_count == 0 ? 0 : (p->resting * p->limit.rate_per_ms + before->rate_per_ms - 1) / before->rate_per_ms;
    pr_list_foreach(it, tmp, &p->entries) {
        struct entry *e = pr_list_entry(it, struct entry, of_path);
        carry_rate(g, e, before, &p->limit);
        e->seq = g->epoch << 32 | ++g->seq;
        sched_entry_mark(e, false);
        sched_entry_push(e);
    }
}

void sched_path_relimit(struct gate *g, struct path *p)
{
    struct gate_limit before = p->limit;
    bool stopped = p->stopped;
    sched_path_limit(g, p);
    if (p->limit.connections > before.connections && !p->control.delay.is_limit) {
        if (p->control.window.state == WINDOW_TESTING)
            sched_window_move(&p->control.window, WINDOW_HOLDING, p->control.window.size,
                              "the ceiling has changed", g->now.mono);
        p->control.delay = (struct control_delay){0}; /* a mere suspicion must not keep a higher ceiling unused */
    }
    if (p->limit.fixed)
        sched_learned_doubt(g, p);
    if (!same_limit(&before, &p->limit))
        grant_anew(g, p, &before);
    else if (p->stopped == stopped)
        return;
    p->site->kept_until = (pr_mono){0};
    sched_path_flag(g, p);
}

void sched_gate_limits_changed(struct gate *g, struct pr_now now)
{
    step_begin(g, now);
    for (size_t i = 0; i < g->n_ids; i++)
        if (g->by_id[i] != NULL)
            sched_path_relimit(g, g->by_id[i]);
    step_end(g);
}

size_t sched_gate_flush(struct gate *g, struct pr_now now, struct pr_slice destination)
{
    size_t n = 0;
    step_begin(g, now);
    struct site *s = pr_map_get_str(&g->sites, destination);
    struct pr_list *it, *tmp;
    if (destination.len == 0) {
        for (size_t i = 0; i < g->n_ids; i++)
            n += g->by_id[i] != NULL && sched_path_flush(g, g->by_id[i]);
    } else if (s != NULL) {
        pr_list_foreach(it, tmp, &s->paths)
            n += sched_path_flush(g, pr_list_entry(it, struct path, of_site));
    }
    step_end(g);
    return n;
}

void sched_gate_flush_path(struct gate *g, struct pr_now now, struct pr_slice destination, struct pr_slice pool)
{
    step_begin(g, now);
    struct path *p = sched_path_find(g, destination, pool);
    if (p != NULL)
        (void)sched_path_flush(g, p);
    step_end(g);
}

void sched_gate_relearn(struct gate *g, struct pr_now now, struct pr_slice destination)
{
    struct pr_list *it, *tmp;
    struct site *s = pr_map_get_str(&g->sites, destination);
    if (s == NULL)
        return;
    step_begin(g, now);
    pr_list_foreach(it, tmp, &s->paths) {
        struct path *p = pr_list_entry(it, struct path, of_site);
        sched_learned_doubt(g, p);
        sched_path_relimit(g, p);
        sched_path_flag(g, p);
    }
    step_end(g);
}

void sched_gate_suspend(struct gate *g, struct pr_now now, enum gate_stop what, struct pr_slice name, pr_mono until)
{
    step_begin(g, now);
    sched_stops_set(g, what, name, until);
    step_end(g);
}

void sched_gate_resume(struct gate *g, struct pr_now now, enum gate_stop what, struct pr_slice name)
{
    step_begin(g, now);
    sched_stops_end(g, what, name);
    step_end(g);
}

void sched_gate_tick(struct gate *g, struct pr_now now)
{
    struct pr_list *it, *tmp;
    struct pr_timer *t;
    step_begin(g, now);
    pr_list_foreach(it, tmp, &g->all_lanes) {
        struct glane *l = pr_list_entry(it, struct glane, link);
        if (l->leased && now.mono.ms >= l->expires.ms)
            lane_clear(g, l);
        else if (l->leased && pr_mono_since(now.mono, l->heard) >= GATE_SILENT_MS)
            lane_silence(g, l, true);
        else if (!l->leased && pr_mono_since(now.mono, l->expires) >= g->cfg.forget_ms)
            lane_free(g, l);
    }
    while ((t = pr_timerq_pop(&g->timers, now.mono.ms)) != NULL)
        sched_path_timer(g, pr_container_of(t, struct path, timer));
    while ((t = pr_timerq_pop(&g->rests, now.mono.ms)) != NULL) {
        struct path *p = pr_container_of(t, struct path, rested);
        p->resting = 0;
        sched_path_flag(g, p);
    }
    while ((t = pr_timerq_pop(&g->overdue_sites, now.mono.ms)) != NULL)
        sched_path_flag(g, pr_list_entry(pr_container_of(t, struct site, overdue)->paths.next, struct path, of_site));
    sched_stops_expire(g);
    learned(g);
    sched_held_tick(g);
    step_end(g);
}

void sched_gate_keep(struct gate *g, struct pr_now now, const struct gate_record *found, size_t n, bool covered)
{
    pr_assert(g->act->record != NULL && !g->keeps);
    step_begin(g, now);
    g->keeps = true;
    g->complete = covered;
    g->held_tidy = pr_mono_add(now.mono, g->cfg.tidy_ms);
    for (size_t i = 0; i < n; i++)
        sched_held_found(g, &found[i]);
    if (covered && g->members_known)
        g->lend_from = pr_mono_add(now.mono, g->cfg.missing_ms);
    step_end(g);
}

void sched_gate_recall(struct gate *g, struct pr_now now, const struct learned_rows *rows)
{
    step_begin(g, now);
    sched_learned_read(g, rows);
    step_end(g);
}

void sched_gate_recorded(struct gate *g, struct pr_now now, bool ok)
{
    step_begin(g, now);
    sched_held_arrived(g, ok);
    for (; g->n_waiting > 0; g->n_waiting--) {
        struct path *p = g->by_id[g->waiting[g->n_waiting - 1]];
        if (p != NULL)
            sched_path_flag(g, p);
    }
    step_end(g);
}

pr_mono sched_gate_deadline(const struct gate *g)
{
    uint64_t t = PR_MIN(PR_MIN(pr_timerq_next(&g->timers), pr_timerq_next(&g->rests)), sched_stops_next(g));
    t = PR_MIN(t, sched_held_next(g));
    t = PR_MIN(t, pr_timerq_next(&g->overdue_sites));
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, (struct pr_list *)(uintptr_t)&g->all_lanes) {
        const struct glane *l = pr_list_entry(it, struct glane, link);
        if (l->leased)
            t = PR_MIN(t, l->silent ? l->expires.ms : pr_mono_add(l->heard, GATE_SILENT_MS).ms);
    }
    if (g->learning)
        t = PR_MIN(t, g->lends ? g->learn_until.ms : PR_MIN(g->learn_until.ms, g->lend_from.ms));
    return (pr_mono){t};
}
