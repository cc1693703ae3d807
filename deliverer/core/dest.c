/* The connections of a destination: how many there should be, which ones close first, and which one gets the next job.
 *
 * It works in this order: cut connections that outlived the hold; close those beyond the slots (idle and opening ones
 * at once, busy ones when their jobs are done); return jobs that will get no slot; give jobs to idle connections; open
 * more while jobs wait and slots are free; close those idle for long. */
#include "common/base/assert.h"
#include "deliverer/core/lane_internal.h"

static struct pr_slice make_key(struct pr_buf *b, struct pr_slice name, struct pr_slice pool)
{
    pr_buf_clear(b);
    pr_buf_add(b, name);
    pr_buf_char(b, '\0');
    pr_buf_add(b, pool);
    return pr_buf_slice(b);
}

struct dlv_dest *dlv_dest_find(const struct dlv_lane *l, struct pr_slice name, struct pr_slice pool)
{
    struct pr_buf b = {0};
    struct dlv_dest *d = pr_map_get_str(&l->dests, make_key(&b, name, pool));
    pr_buf_fini(&b);
    return d;
}

struct dlv_dest *dlv_dest_get(struct dlv_lane *l, struct pr_slice name, struct pr_slice pool)
{
    struct pr_buf b = {0};
    struct pr_slice key = make_key(&b, name, pool);
    struct dlv_dest *d = pr_map_get_str(&l->dests, key);
    if (d != NULL) {
        pr_buf_fini(&b);
        return d;
    }
    d = pr_new(struct dlv_dest);
    d->lane = l;
    d->key = b;
    d->name_len = name.len;
    pr_list_init(&d->ways);
    pr_list_init(&d->held);
    pr_list_init(&d->conns);
    pr_list_init(&d->accounts);
    pr_list_init(&d->all);
    pr_list_init(&d->dirty);
    pr_list_init(&d->news);
    pr_timer_init(&d->timer);
    (void)pr_map_put_str(&l->dests, key, d);
    pr_list_push_back(&l->all, &d->all);
    pr_list_push_back(&l->awake, &d->awake);
    l->n_dests++;
    dlv_gate_join(l, d);
    d->barred = dlv_source_is_barred(l, pool);
    return d;
}

void dlv_lane_sources(struct dlv_lane *l, dlv_has_source_fn has, void *data)
{
    struct pr_list *it, *tmp;
    l->has_source = has;
    l->has_source_data = data;
    pr_list_foreach(it, tmp, &l->all)
    {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, all);
        bool barred = dlv_source_is_barred(l, dlv_dest_pool(d));
        if (barred == d->barred)
            continue;
        d->barred = barred;
        dlv_dest_touch(l, d);
    }
}

/* Destinations that wait to open a connection take turns: look at the first one again when it may. */
static void crowd_look(struct dlv_lane *l)
{
    struct pr_fair_claim *next = pr_fair_queue_next(&l->openings, dlv_shares_of_openings(l));
    if (next != NULL)
        dlv_dest_touch(l, pr_container_of(next, struct dlv_dest, crowd));
}

static void crowd_leave(struct dlv_lane *l, struct dlv_dest *d)
{
    if (!pr_fair_claim_waits(&d->crowd))
        return;
    pr_fair_queue_leave(&l->openings, &d->crowd);
    crowd_look(l);
}

void dlv_dest_free(struct dlv_lane *l, struct dlv_dest *d)
{
    struct pr_list *node;
    pr_assert(pr_list_empty(&d->ways) && pr_list_empty(&d->conns) && d->n_running == 0);
    while ((node = pr_list_first(&d->accounts)) != NULL)
        dlv_account_free(pr_list_entry(node, struct dlv_account, of_dest));
    (void)pr_map_del_str(&l->dests, pr_buf_slice(&d->key));
    dlv_reach_dest_free(l, d);
    dlv_admission_leave(l, d);
    pr_timerq_cancel(&l->timers, &d->timer);
    pr_list_remove(&d->all);
    pr_list_remove(&d->awake);
    pr_list_remove(&d->dirty);
    crowd_leave(l, d);
    dlv_gate_leave(d);
    pr_buf_fini(&d->key);
    pr_buf_fini(&d->last_error);
    pr_free(d->pushback.rates.groups);
    pr_free(d);
    l->n_dests--;
}

bool dlv_dest_unused(const struct dlv_dest *d, pr_mono now)
{
    if (now.ms < d->silent_until.ms)
        return false; /* a new gate asks the lanes for it */
    if (d->reach.failing || d->reach.told != MAIL_REACH_FINE)
        return false;
    if (!pr_list_empty(&d->conns) || d->n_ready > 0 || d->n_running > 0 || d->told_wants > 0 || d->ok > 0 || d->failures > 0)
        return false;
    const struct pr_list *it;
    for (it = d->accounts.next; it != &d->accounts; it = it->next) {
        const struct dlv_account *a = pr_list_entry(it, const struct dlv_account, of_dest);
        if (a->in_hand > 0 || a->backlog > 0 || pr_mono_since(now, a->asked) < DEMAND_STICKY_MS)
            return false;
    }
    /* A slot goes back when the gate has acknowledged it, or when the lease ends. */
    return d->slots == 0 ? d->acked_seq == d->told_ack : now.ms >= d->gate->lease.ms;
}

void dlv_dest_error(struct dlv_dest *d, struct pr_slice error)
{
    d->error_new = true;
    pr_buf_clear(&d->last_error);
    pr_buf_add(&d->last_error, pr_slice_head(error, ERROR_TEXT_MAX));
}

void dlv_dest_touch(struct dlv_lane *l, struct dlv_dest *d)
{
    if (!pr_list_linked(&d->dirty))
        pr_list_push_back(&l->dirty, &d->dirty);
    if (!pr_list_linked(&d->awake))
        pr_list_push_back(&l->awake, &d->awake);
}

void dlv_dests_touch(struct dlv_lane *l)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &l->awake) dlv_dest_touch(l, pr_list_entry(it, struct dlv_dest, awake));
}

struct pr_slice dlv_dest_name(const struct dlv_dest *d)
{
    return pr_slice(d->key.ptr, d->name_len);
}

struct pr_slice dlv_dest_pool(const struct dlv_dest *d)
{
    return pr_slice_from(pr_buf_slice(&d->key), d->name_len + 1);
}

unsigned dlv_dest_mails_max(const struct dlv_dest *d)
{
    return d->mails_max;
}

unsigned dlv_dest_rcpts_max(const struct dlv_dest *d)
{
    return d->rcpts_max;
}

struct dlv_job *dlv_dest_peek(const struct dlv_dest *d)
{
    struct dlv_way *w = d->turn != NULL ? d->turn : dlv_way_next_to_open(d, (pr_mono){0});
    return w == NULL || w->n_ready == 0 ? NULL : pr_list_entry(w->ready.next, struct dlv_job, link);
}

void dlv_dest_skip_open(struct dlv_dest *d) { d->turn = NULL; }

static uint32_t *counter(struct dlv_dest *d, enum dlv_conn_state state)
{
    switch (state) {
    case DLV_CONN_OPENING:
        return &d->opening;
    case DLV_CONN_IDLE:
        return &d->idle;
    case DLV_CONN_BUSY:
        return &d->busy;
    case DLV_CONN_CLOSING:
        return &d->closing;
    }
    pr_unreachable();
}

void dlv_conn_move(struct dlv_dest *d, struct dlv_conn *conn, enum dlv_conn_state state, pr_mono now)
{
    if (conn->state == state)
        return;
    if (conn->draining && conn->state == DLV_CONN_BUSY) {
        d->draining--;
        conn->draining = false;
        if (state != DLV_CONN_CLOSING)
            state = DLV_CONN_CLOSING; /* it is already closing */
    }
    enum dlv_conn_state from = conn->state;
    (*counter(d, from))--;
    (*counter(d, state))++;
    d->lane->closing += conn->placed && state == DLV_CONN_CLOSING;
    pr_fair_queue_leave(&d->lane->openings, &conn->opening);
    if (!conn->placed)
        pr_fair_queue_leave(&d->lane->places, &conn->place);
    conn->state = state;
    conn->since = now;
    dlv_way_conn_moved(d, conn, from);
    /* Put it at the front: the connection used last gets the next job, and the one idle for longest closes first. */
    pr_list_remove(&conn->link);
    pr_list_push_front(&d->conns, &conn->link);
}

void dlv_lane_open(struct dlv_lane *l, struct dlv_conn *conn, struct dlv_dest *d, pr_mono now)
{
    *conn = (struct dlv_conn){.dest = d, .state = DLV_CONN_OPENING, .since = now, .idle_ms = l->o.idle_ms};
    pr_list_init(&conn->link);
    pr_list_push_front(&d->conns, &conn->link);
    dlv_reach_opened(l, conn);
    dlv_pushback_opened(conn);
    struct dlv_way *w = conn->probe ? NULL : d->turn != NULL ? d->turn : dlv_way_next_to_open(d, (pr_mono){0});
    dlv_way_add_conn(w != NULL ? w : dlv_way_get(d, 0), conn);
    d->turn = NULL;
    d->opening++;
    l->open++;
    pr_fair_queue_wait(&l->openings, &conn->opening, dlv_shares_tenant(&l->openings, conn->way));
    pr_fair_queue_hold(&l->openings, &conn->opening);
    dlv_dest_touch(l, d);
    crowd_look(l);
}

bool dlv_places_give(struct dlv_lane *l, pr_mono now)
{
    struct pr_fair_claim *next;
    size_t before = l->places.held;
    while ((next = pr_fair_queue_next(&l->places, dlv_shares_of_places(l))) != NULL) {
        struct dlv_conn *conn = pr_container_of(next, struct dlv_conn, place);
        conn->placed = true;
        conn->made = now;
        pr_fair_queue_hold(&l->places, next);
        dlv_conn_move(conn->dest, conn, DLV_CONN_IDLE, now);
        dlv_dest_touch(l, conn->dest);
    }
    if (l->places.held == before)
        return false;
    crowd_look(l);
    return true;
}

void dlv_lane_ready(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now)
{
    conn->made = now;
    dlv_reach_ready(l, conn, now);
    dlv_pushback_ready(conn, now);
    if (conn->state == DLV_CONN_OPENING && !pr_fair_claim_waits(&conn->place)) {
        pr_fair_queue_wait(&l->places, &conn->place, dlv_shares_tenant(&l->places, conn->way));
        if (l->places.waiting > 1 && dlv_admission_has_priority(l, conn->dest, conn->way))
            pr_fair_claim_overtake(&conn->place);
        pr_list_remove(&conn->of_age); /* it waits no longer for its host */
        if (!dlv_places_give(l, now))
            crowd_look(l);
    }
    dlv_dest_touch(l, conn->dest);
}

void dlv_lane_limit(struct dlv_conn *conn, uint64_t for_ms)
{
    conn->for_ms = for_ms;
}

void dlv_lane_keep(struct dlv_conn *conn, uint64_t idle_ms)
{
    conn->idle_ms = idle_ms;
}

void dlv_lane_idle(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now)
{
    if (conn->state == DLV_CONN_BUSY)
        dlv_conn_move(conn->dest, conn, DLV_CONN_IDLE, now);
    dlv_dest_touch(l, conn->dest);
}

void dlv_lane_closing(struct dlv_lane *l, struct dlv_conn *conn)
{
    dlv_conn_move(conn->dest, conn, DLV_CONN_CLOSING, conn->since);
    dlv_dest_touch(l, conn->dest);
}

static void release_slot(struct dlv_lane *l, struct dlv_conn *conn)
{
    if (conn->stranded)
        return;
    dlv_lane_closing(l, conn);
    conn->dest->closing--;
    l->closing -= conn->placed;
    pr_fair_queue_leave(&l->places, &conn->place);
}

void dlv_lane_strand(struct dlv_lane *l, struct dlv_conn *conn)
{
    for (uint32_t shard = 0; !conn->stranded && shard < l->shards_end; shard++) {
        for (struct dlv_job *job = NULL; (job = dlv_lane_shard_next(l, shard, job)) != NULL;) {
            if (job->conn != conn)
                continue;
            job->stranded = true;
            job->account->stranded++;
            conn->dot = conn->dot || job->phase == DLV_PHASE_DOT;
        }
    }
    release_slot(l, conn);
    conn->stranded = true;
}

void dlv_lane_closed(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now)
{
    struct dlv_dest *d = conn->dest;
    pr_assert(conn->jobs == 0);
    release_slot(l, conn);
    l->open--;
    pr_list_remove(&conn->link);
    dlv_way_remove_conn(conn);
    dlv_reach_closed(l, conn, now);
    dlv_pushback_closed(conn);
    conn->dest = NULL;
    dlv_dest_touch(l, d);
    crowd_look(l);
}

static struct dlv_conn *find_conn(const struct dlv_dest *d, enum dlv_conn_state state)
{
    const struct pr_list *it;
    for (it = d->conns.next; it != &d->conns; it = it->next) {
        struct dlv_conn *conn = pr_list_entry(it, struct dlv_conn, link);
        if (conn->state == state && !conn->draining)
            return conn;
    }
    return NULL;
}

static bool dest_act(struct dlv_lane_action *ret, enum dlv_lane_action_type type, struct dlv_dest *d, struct dlv_conn *conn)
{
    *ret = (struct dlv_lane_action){.type = type, .dest = d, .conn = conn};
    return true;
}

static bool quit(struct dlv_conn *conn, struct dlv_lane_action *ret, pr_mono now)
{
    dlv_conn_move(conn->dest, conn, DLV_CONN_CLOSING, now);
    return dest_act(ret, DLV_LANE_QUIT, conn->dest, conn);
}

static bool past_hold(const struct dlv_lane *l, const struct dlv_dest *d, pr_mono now)
{
    pr_mono lease = d->gate->lease;
    return lease.ms > 0 && now.ms >= pr_mono_add(lease, l->o.grant_hold_ms).ms;
}

/* A shard silent for this long may soon lease its jobs to another lane, so their connections are cut. */
static bool forsaken(const struct dlv_lane *l, const struct dlv_dest *d, const struct dlv_conn *conn, pr_mono now)
{
    const struct pr_list *it;
    for (it = d->accounts.next; it != &d->accounts; it = it->next) {
        const struct dlv_account *a = pr_list_entry(it, const struct dlv_account, of_dest);
        if (a->in_hand == 0 || pr_mono_since(now, a->shard->contact) < l->o.self_ms + SELF_ABORT_MS)
            continue;
        const struct pr_list *j;
        for (j = a->shard->jobs.next; j != &a->shard->jobs; j = j->next)
            if (pr_list_entry(j, const struct dlv_job, of_shard)->conn == conn)
                return true;
    }
    return false;
}

/* Checks first whether any shard with jobs here has been silent for that long; if not, no connection need be checked. */
static bool any_forsaken(const struct dlv_lane *l, const struct dlv_dest *d, pr_mono now)
{
    const struct pr_list *it;
    for (it = d->accounts.next; it != &d->accounts; it = it->next) {
        const struct dlv_account *a = pr_list_entry(it, const struct dlv_account, of_dest);
        if (a->in_hand > 0 && pr_mono_since(now, a->shard->contact) >= l->o.self_ms + SELF_ABORT_MS)
            return true;
    }
    return false;
}

static bool plan_cut(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    bool hold_over = past_hold(l, d, now);
    struct pr_list *it, *tmp;
    if (!hold_over && !any_forsaken(l, d, now))
        return false;
    pr_list_foreach(it, tmp, &d->conns)
    {
        struct dlv_conn *conn = pr_list_entry(it, struct dlv_conn, link);
        if (conn->dot || conn->aborted || (!hold_over && !(conn->jobs > 0 && forsaken(l, d, conn, now))))
            continue;
        conn->aborted = true;
        return dest_act(ret, DLV_LANE_ABORT, d, conn);
    }
    return false;
}

static bool plan_shrink(struct dlv_dest *d, uint32_t slots, struct dlv_lane_action *ret, pr_mono now)
{
    struct dlv_conn *conn;
    if (dest_staying(d) <= slots)
        return false;
    if ((conn = dlv_way_oldest_idle(d)) != NULL)
        return quit(conn, ret, now);
    if ((conn = find_conn(d, DLV_CONN_OPENING)) != NULL) {
        dlv_conn_move(d, conn, DLV_CONN_CLOSING, now);
        conn->aborted = true;
        return dest_act(ret, DLV_LANE_ABORT, d, conn);
    }
    conn = find_conn(d, DLV_CONN_BUSY);
    pr_assert(conn != NULL);
    conn->draining = true;
    d->draining++;
    return dest_act(ret, DLV_LANE_QUIT, d, conn);
}

bool dlv_conn_is_over(const struct dlv_dest *d, const struct dlv_conn *conn, pr_mono now)
{
    return conn->use.refused || (conn->for_ms > 0 && pr_mono_since(now, conn->made) >= conn->for_ms) || dlv_way_must_yield(d, conn, now);
}

/* An idle connection that has work in a moment. */
static bool awaits_content(const struct dlv_conn *conn, pr_mono now)
{
    return dlv_way_lacking(conn->way) != NULL && pr_mono_since(now, conn->since) < FETCH_AGAIN_MS;
}

static bool fetch(struct dlv_job *job, struct dlv_lane_action *ret, pr_mono now)
{
    if (now.ms < job->ask_again.ms)
        return false;
    job->ask_again = pr_mono_add(now, FETCH_AGAIN_MS);
    *ret = (struct dlv_lane_action){DLV_LANE_FETCH, job->dest, NULL, job};
    return true;
}

static bool plan_give(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    struct dlv_conn *conn = d->n_ready == 0 || d->idle == 0 ? NULL : dlv_way_idle_for_job(d);
    if (conn != NULL && dlv_conn_is_over(d, conn, now))
        return quit(conn, ret, now);
    if (conn != NULL && dlv_way_lacking(conn->way) != NULL)
        return fetch(dlv_way_lacking(conn->way), ret, now);
    struct dlv_job *job = conn == NULL ? NULL : dlv_lane_take(l, conn, now);
    if (job == NULL)
        return false;
    *ret = (struct dlv_lane_action){DLV_LANE_GIVE, d, conn, job};
    return true;
}

bool dlv_lane_is_last(const struct dlv_lane *l, const struct dlv_job *job, pr_mono now)
{
    return now.ms < l->scarce_until.ms && job->dest->received == 1 && dlv_credit_backlog(job->dest) <= 1;
}

bool dlv_places_free(struct dlv_lane *l, struct dlv_lane_action *ret, pr_mono now)
{
    if (l->places.waiting <= l->closing || pr_list_empty(&l->idle))
        return false;
    struct dlv_conn *conn = pr_list_entry(l->idle.next, struct dlv_conn, of_age);
    if (awaits_content(conn, now))
        return false;
    l->scarce_until = pr_mono_add(now, l->o.idle_ms);
    return quit(conn, ret, now);
}

/* There is no room for more connections that wait for their hosts, or for more jobs: silent hosts have taken most of it. */
static bool is_pressed(const struct dlv_lane *l)
{
    return dlv_shares_openings_taken(l) || l->n_ready > l->o.jobs_max / 4 * 3;
}

bool dlv_making_free(struct dlv_lane *l, struct dlv_lane_action *ret, pr_mono now)
{
    struct pr_list *node = is_pressed(l) ? pr_list_first(&l->making) : NULL;
    struct dlv_conn *conn = node == NULL ? NULL : pr_list_entry(node, struct dlv_conn, of_age);
    if (conn == NULL || pr_mono_since(now, conn->since) < PATIENCE_MS)
        return false;
    /* It may go on with another host; then that one has as long again. */
    conn->since = now;
    pr_list_remove(node);
    pr_list_push_back(&l->making, node);
    return dest_act(ret, DLV_LANE_ABORT, conn->dest, conn);
}

static bool turn_is_full(const struct dlv_lane *l) { return l->o.opens_per_turn > 0 && l->opened >= l->o.opens_per_turn; }

void dlv_dests_end_turn(struct dlv_lane *l)
{
    if (turn_is_full(l))
        crowd_look(l);
    l->opened = 0;
}

void dlv_lane_behind(struct dlv_lane *l, bool behind)
{
    if (l->behind && !behind)
        crowd_look(l);
    l->behind = behind;
}

void dlv_lane_resolver_busy(struct dlv_lane *l, bool busy)
{
    if (l->resolver_busy == busy)
        return;
    l->resolver_busy = busy;
    crowd_look(l);
}

enum { OPENINGS_AHEAD = 4 }; /* more would keep the line for places full, and so shut out the long tail */

/* False when too many connections are being made, wait for the caller, or are ready and wait for a place. */
static bool may_open(struct dlv_lane *l, struct dlv_dest *d, const struct dlv_way *w, struct pr_slice tenant)
{
    bool first = dlv_admission_has_priority(l, d, w);
    size_t limit = first && !l->shared && d->opening < OPENINGS_AHEAD ? SIZE_MAX : dlv_shares_of_openings(l);
    if (l->open - l->places.held >= l->o.openings_max || pr_fair_queue_held(&l->openings, tenant) >= limit || turn_is_full(l) || l->behind)
        return false;
    if (first)
        return true;
    const struct pr_fair_claim *next = pr_fair_queue_next(&l->openings, limit);
    return next == NULL || next == &d->crowd;
}

static bool plan_probe(const struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    bool lent = dest_fresh(d, now) && dest_open(d) < d->slots && now.ms + l->o.grant_margin_ms < d->gate->lease.ms;
    return dlv_reach_wants_probe(l, d) && lent && dlv_openings_take(&d->openings, 1, now) && dest_act(ret, DLV_LANE_OPEN, d, NULL);
}

static bool plan_open(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    if (dlv_reach_holds_back(l, d) || (l->reach.sources.probing && dlv_reach_wants_probe(l, d)))
        return plan_probe(l, d, ret, now);
    struct dlv_way *w = d->n_ready == 0 ? NULL : dlv_way_next_to_open(d, now);
    if (w == NULL)
        return false;
    if (dest_open(d) + d->pushback.resting >= d->slots) {
        /* Close an idle connection whose own way has no jobs. */
        struct dlv_conn *conn = d->closing > 0 ? NULL : dlv_way_oldest_idle(d);
        return conn != NULL && conn->way != w && conn->way->n_ready == 0 && quit(conn, ret, now);
    }
    if (now.ms + l->o.grant_margin_ms >= d->gate->lease.ms || dlv_gcra_next(&d->rate).ms > now.ms)
        return false;
    uint64_t ready_in_ms = d->pushback.setup_ms + pr_mono_since(now, w->opened) / 2; /* the last one may hang */
    if (w->n_opening + w->n_idle >= dlv_gcra_within(&d->rate, now, ready_in_ms))
        return false; /* the rate has no message for another one */
    if ((d->streak >= FAILURES_IN_A_ROW && d->failures > 0) || now.ms < d->pushback.paused_until.ms)
        return false;
    struct pr_slice tenant = dlv_shares_tenant(&l->openings, w);
    if (!may_open(l, d, w, tenant)) {
        d->needs_room = true;
        pr_fair_queue_wait(&l->openings, &d->crowd, tenant);
        return false;
    }
    if (!dlv_openings_take(&d->openings, PR_MIN(d->slots - dest_open(d), d->n_ready), now))
        return false;
    crowd_leave(l, d);
    l->opened++;
    d->turn = w;
    return dest_act(ret, DLV_LANE_OPEN, d, NULL);
}

static bool plan_idle(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    struct dlv_conn *conn = dlv_way_oldest_idle(d);
    if (conn == NULL || awaits_content(conn, now))
        return false;
    /* Other sources wait for its place, and no shard has mail for it. */
    if (d->idle_ms > 0 && d->n_ready == 0 && dlv_credit_backlog(d) == 0) {
        if (pr_mono_since(now, conn->since) >= d->idle_ms)
            return quit(conn, ret, now);
        pr_timerq_set(&l->timers, &d->timer, conn->since.ms + d->idle_ms);
    }
    return (l->drained || pr_mono_since(now, conn->since) >= conn->idle_ms) && quit(conn, ret, now);
}

/* A few jobs share a connection, which is right only while each of them is quick. */
static void look_for_slow(struct dlv_lane *l, struct dlv_dest *d, pr_mono now)
{
    bool waits = d->n_ready > 0 && d->busy > 0 && dlv_gcra_next(&d->rate).ms <= now.ms;
    d->held_up = waits && pr_mono_since(now, d->last_take) >= SLOW_MS;
    if (waits && !d->held_up && !pr_timer_armed(&d->timer))
        pr_timerq_set(&l->timers, &d->timer, d->last_take.ms + SLOW_MS);
}

bool dlv_dest_plan(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    uint32_t slots = dest_fresh(d, now) ? d->slots : 0;
    d->needs_room = false;
    d->openings.wanted = 0;
    if (dlv_reach_plan(l, d, ret, now) || plan_cut(l, d, ret, now) || plan_shrink(d, slots, ret, now) || dlv_pushback_plan(d, ret, now))
        return true;
    if (slots == 0)
        dlv_dest_return_ready(l, d, l->drained ? DLV_RETURN_DRAINING : DLV_RETURN_NO_SLOT);
    if (plan_give(l, d, ret, now) || plan_open(l, d, ret, now) || plan_idle(l, d, ret, now))
        return true;
    if (!d->needs_room)
        crowd_leave(l, d);
    dlv_shares_review(l, d);
    look_for_slow(l, d, now);
    d->rate_bound = d->n_ready > 0 && dlv_gcra_next(&d->rate).ms > now.ms + SLOW_MS;
    if (d->n_ready > 0 && dlv_gcra_next(&d->rate).ms > now.ms)
        pr_timerq_set(&l->timers, &d->timer, dlv_gcra_next(&d->rate).ms);
    pr_mono due = {PR_MIN(dlv_reach_deadline(l, d).ms, dlv_openings_next(&d->openings, now).ms)};
    due.ms = PR_MIN(due.ms, dlv_pushback_deadline(d, now).ms);
    if (due.ms != UINT64_MAX && (!pr_timer_armed(&d->timer) || due.ms < d->timer.due_ms))
        pr_timerq_set(&l->timers, &d->timer, due.ms);
    return false;
}
