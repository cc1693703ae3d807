#include "common/base/alloc.h"
#include "deliverer/core/lane_internal.h"

enum {
    STALL_MS = 700,        /* more than a round trip around the world, and short enough for a login code */
    PROBE_STALL_MS = 1500, /* no mail waits for a probe, but it takes a slot */
    OTHERS_FIRST_MS = 300, /* time to decline the mail; the shard then waits for the other deliverers */
    FAILING_MS = 60000,    /* a failure is forgotten when the destination has had no mail for so long */
    MOVING_MS = 1000,
    HUNG_MS = 5000,
    TURNS_FOR_ANSWER = 8, /* of the lane, from the first question to a name server until the TCP handshake */
    LOOKS_MAX = 32,
    HOSTS_FOR_AILING = 3,
    PAUSE_FIRST_MS = 2000,
    PAUSE_LAST_MS = 15000,
    KNOWN_MS = 60 * 60 * 1000, /* a destination that was reached so long ago is known to work */
    PATIENT_MS =
        6 * 60 * 60 * 1000, /* without any success, the few destinations that have mail may be dead after all */
};

void dlv_reach_init(struct dlv_lane *l) { pr_list_init(&l->reach.failing); }

void dlv_reach_fini(struct dlv_lane *l)
{
    dlv_record_fini(&l->reach.evidence);
    pr_buf_fini(&l->reach.destination);
    pr_buf_fini(&l->reach.error);
    dlv_source_checks_fini(&l->reach.sources);
}

static bool is_failing(const struct dlv_lane *l, const struct dlv_dest *d)
{
    return d->reach.failing || l->reach.ailing;
}
static bool is_outdone(const struct dlv_dest *d) { return d->reach.standing == MAIL_STANDING_OUTDONE; }

/* A lane that is outdone gets slots if nobody else has its source. A broken domain must then fail, or it blocks the
 * others. */
static bool is_alone(const struct dlv_dest *d)
{
    const struct lane_reach *r = &d->lane->reach;
    return d->reach.standing == MAIL_STANDING_ALONE ||
           (is_outdone(d) && d->reach.one_domain && d->slots > 0 && !r->ailing && r->probed != d);
}

static uint32_t connected(const struct dlv_dest *d) { return d->idle + d->busy - d->draining; }

/* What keeps new connections from being made may have cut the old ones too. */
uint32_t dlv_reach_working(const struct dlv_dest *d) { return d->reach.moving || is_alone(d) ? connected(d) : 0; }

static uint64_t next_pause_ms(uint8_t *count)
{
    uint64_t ms = (uint64_t)PAUSE_FIRST_MS << *count;
    if (ms >= PAUSE_LAST_MS)
        return PAUSE_LAST_MS;
    ++*count;
    return ms;
}

static void rest(struct dlv_dest *d, uint64_t ms, pr_mono now)
{
    d->reach.resting = true;
    d->reach.rests_until.ms = PR_MAX(d->reach.rests_until.ms, pr_mono_add(now, ms).ms);
}

/* --- evidence --- */

static uint64_t name_of(const struct dlv_dest *d) { return pr_hash(dlv_dest_name(d), 0) | 1ULL << 63; }

static bool is_known_to_work(const struct dlv_lane *l, const struct dlv_dest *d, pr_mono now)
{
    uint64_t name = name_of(d);
    size_t at = name % REACH_REMEMBERED;
    return is_outdone(d) ||
           (l->reach.reached[at].name == name && pr_mono_since(now, l->reach.reached[at].at) < KNOWN_MS);
}

static void ail(struct dlv_lane *l)
{
    if (!l->reach.ailing)
        dlv_dests_touch(l);
    l->reach.ailing = true;
}

/* Failures at different hosts have only this deliverer in common. */
static void witness(struct dlv_lane *l, struct dlv_dest *d, pr_mono now)
{
    const struct dlv_traits host = {.of[TRAIT_HOST] = d->reach.host};
    if (l->reach.ailing || d->reach.witnessed || !is_known_to_work(l, d, now) || dlv_source_is_blamed(d))
        return;
    d->reach.witnessed = true;
    l->reach.doubts_resolver |= d->reach.one_domain;
    (void)dlv_record_add(&l->reach.evidence, ENTRY_FAILED, &host, 0, now);
    if (l->reach.evidence.of[ENTRY_FAILED].n >= HOSTS_FOR_AILING)
        ail(l);
}

static void complain(struct dlv_lane *l, const struct dlv_dest *d, struct pr_slice error)
{
    struct lane_reach *r = &l->reach;
    r->troubled = r->news = true;
    pr_buf_clear(&r->destination);
    pr_buf_add(&r->destination, dlv_dest_name(d));
    pr_buf_clear(&r->error);
    pr_buf_add(&r->error, pr_slice_head(error, ERROR_TEXT_MAX));
}

static bool is_named(const struct lane_reach *r, const struct dlv_dest *d)
{
    return r->troubled && pr_slice_eq(pr_buf_slice(&r->destination), dlv_dest_name(d));
}

bool dlv_lane_next_trouble(struct dlv_lane *l, struct dlv_trouble *ret)
{
    struct lane_reach *r = &l->reach;
    if (!r->news)
        return false;
    r->news = false;
    *ret = (struct dlv_trouble){!r->troubled ? DLV_TROUBLE_OVER
                                : r->ailing  ? DLV_TROUBLE_EVERYWHERE
                                             : DLV_TROUBLE_HERE,
                                pr_buf_slice(&r->destination), pr_buf_slice(&r->error)};
    return true;
}

pr_mono dlv_lane_moved_at(const struct dlv_lane *l) { return l->reach.moved_at; }

bool dlv_lane_is_useless(const struct dlv_lane *l, pr_mono now)
{
    const struct lane_reach *r = &l->reach;
    if (!r->ailing && pr_mono_since(now, r->moved_at) < MOVING_MS)
        return false;
    unsigned looks = 0;
    for (const struct pr_list *it = r->failing.next; it != &r->failing && looks++ < LOOKS_MAX; it = it->next) {
        const struct dlv_dest *d = pr_list_entry(it, const struct dlv_dest, reach.link);
        if (is_outdone(d) && (r->ailing || !d->reach.one_domain) && !dlv_source_is_blamed(d))
            return true;
    }
    return false;
}

/* --- failures and their end --- */

/* began: when the connection began to wait. If another one has succeeded since, this deliverer is not cut off. */
static void fail(struct dlv_lane *l, struct dlv_dest *d, struct pr_slice error, pr_mono began, pr_mono now)
{
    struct dest_reach *r = &d->reach;
    r->stalls_at = (pr_mono){0};
    r->witnessed = l->reach.succeeded.ms > began.ms;
    dlv_lane_suspect_source(l, d, error, now);
    witness(l, d, now);
    dlv_dest_touch(l, d);
    if (is_alone(d) && !is_failing(l, d))
        return;
    if (pr_list_empty(&l->reach.failing))
        l->reach.next_probe = pr_mono_add(now, PAUSE_FIRST_MS);
    if (!r->failing)
        pr_list_push_back(&l->reach.failing, &r->link);
    if (!is_alone(d))
        rest(d, OTHERS_FIRST_MS, now);
    r->failing = true;
    r->failing_until = pr_mono_add(now, FAILING_MS);
}

bool dlv_lane_doubts_resolver(struct dlv_lane *l)
{
    bool doubts = l->reach.doubts_resolver;
    l->reach.doubts_resolver = false;
    return doubts;
}

void dlv_lane_lacks_resolver(struct dlv_lane *l, bool lacks)
{
    if (l->reach.lacks_resolver && !lacks) { /* the pause between probes has grown for a cause that is gone */
        l->reach.probes = 0;
        l->reach.next_probe = (pr_mono){0};
    }
    l->reach.lacks_resolver = lacks;
    if (lacks)
        ail(l);
}

static void end_probe(struct dlv_lane *l)
{
    if (l->reach.probed != NULL)
        dlv_dest_touch(l, l->reach.probed);
    l->reach.probed = NULL;
    l->reach.probe = NULL;
    l->reach.sources.probing = false;
    l->reach.sources.current = NULL;
    l->reach.sources.changed = true;
}

static void forgive(struct dlv_lane *l, struct dlv_dest *d)
{
    struct dest_reach *r = &d->reach;
    if (l->reach.probed == d)
        end_probe(l);
    if (r->failing)
        pr_list_remove(&r->link);
    r->failing = r->resting = false;
    r->rests = 0;
    r->rests_until = (pr_mono){0};
    dlv_dest_touch(l, d);
}

/* Every destination gets another chance. */
static void recover(struct dlv_lane *l)
{
    struct lane_reach *r = &l->reach;
    struct pr_list *first;
    if (r->lacks_resolver)
        return;
    while ((first = pr_list_first(&r->failing)) != NULL)
        forgive(l, pr_list_entry(first, struct dlv_dest, reach.link));
    if (r->ailing)
        dlv_dests_touch(l);
    r->news = r->news || r->troubled;
    r->ailing = r->troubled = false;
    dlv_record_fini(&r->evidence);
    r->probes = 0;
}

void dlv_reach_dest_free(struct dlv_lane *l, struct dlv_dest *d)
{
    forgive(l, d);
    pr_buf_fini(&d->reach.route);
}

void dlv_lane_tries(struct dlv_lane *l, struct dlv_conn *conn, const struct dlv_try *t, pr_mono now)
{
    struct dest_reach *r = &conn->dest->reach;
    /* Further connections must not put off the time of the first one. */
    if (!t->by_proxy && (r->stalls_at.ms == 0 || conn->dest->opening == 1))
        r->stalls_at = pr_mono_add(now, conn->probe ? PROBE_STALL_MS : STALL_MS);
    r->host = t->host;
    r->one_domain = t->one_domain;
    r->looks_up = t->looks_up;
    r->by_mx = t->by_mx;
    if (!conn->probe) {
        pr_buf_clear(&r->route);
        pr_buf_add(&r->route, t->route);
    }
    dlv_dest_touch(l, conn->dest);
}

void dlv_lane_answered(struct dlv_conn *conn)
{
    conn->answered = true;
    conn->dest->reach.stalls_at = (pr_mono){0};
}

void dlv_reach_ready(struct dlv_lane *l, struct dlv_conn *conn, pr_mono now)
{
    struct lane_reach *r = &l->reach;
    struct dlv_dest *d = conn->dest;
    uint64_t name = name_of(d);
    r->reached[name % REACH_REMEMBERED].name = name;
    r->reached[name % REACH_REMEMBERED].at = r->succeeded = now;
    dlv_record_fini(&r->evidence);
    dlv_lane_answered(conn);
    dlv_source_connected(l, d);
    if (r->probe == conn && r->sources.probing) /* the next probe may need its slot */
        conn->idle_ms = 0;
    forgive(l, d);
    if (r->ailing || is_named(r, d))
        recover(l);
}

static void probe_failed(struct dlv_lane *l, struct dlv_dest *d, struct pr_slice error, pr_mono now)
{
    dlv_lane_suspect_source(l, d, error, now);
    end_probe(l);
    l->reach.next_probe = pr_mono_add(now, next_pause_ms(&l->reach.probes));
    bool proven = is_outdone(d) && (l->reach.ailing || !d->reach.one_domain);
    if (proven)
        d->reach.failing_until = pr_mono_add(now, FAILING_MS);
    if (l->reach.ailing || (proven && dlv_reach_working(d) == 0))
        complain(l, d, error);
}

enum dlv_fault dlv_lane_unreached(struct dlv_lane *l, struct dlv_conn *conn, bool local, struct pr_slice error,
                                  pr_mono now)
{
    struct dlv_dest *d = conn->dest;
    if (l->reach.succeeded.ms == 0) /* patience counts from the first attempt, not from the start of the machine */
        l->reach.succeeded = now;
    if (local) {
        ail(l);
        complain(l, d, error);
    }
    if (conn->probe) {
        if (!l->reach.sources.probing)
            probe_failed(l, d, error, now);
        return DLV_FAULT_UNKNOWN;
    }
    fail(l, d, error, now, now);
    if (!is_alone(d)) {
        /* Refusals beside the lane's last connections showed no limit. The gate withdraws those that it has heard. */
        d->pushback.news.refused = 0;
        return DLV_FAULT_UNKNOWN;
    }
    if (!l->reach.ailing || (!local && pr_mono_since(now, l->reach.succeeded) >= PATIENT_MS))
        return DLV_FAULT_SITE;
    complain(l, d, error);
    if (!d->reach.resting)
        rest(d, next_pause_ms(&d->reach.rests), now);
    return DLV_FAULT_OWN;
}

/* --- probes: one at a time --- */

struct pr_slice dlv_dest_route(const struct dlv_dest *d) { return pr_buf_slice(&d->reach.route); }

bool dlv_reach_wants_probe(const struct dlv_lane *l, const struct dlv_dest *d)
{
    return l->reach.probed == d && l->reach.probe == NULL;
}

void dlv_reach_opened(struct dlv_lane *l, struct dlv_conn *conn)
{
    conn->probe = dlv_reach_wants_probe(l, conn->dest);
    if (conn->probe)
        l->reach.probe = conn;
}

void dlv_reach_closed(struct dlv_lane *l, const struct dlv_conn *conn, pr_mono now)
{
    if (conn->dest->opening == 0)
        conn->dest->reach.stalls_at = (pr_mono){0};
    if (conn->use.heard && !conn->placed) /* it was refused */
        dlv_source_answered(l, conn->dest);
    if (l->reach.probe != conn)
        return;
    if (l->reach.sources.probing)
        dlv_source_probe_failed(l, now);
    else if (!conn->aborted) /* it got an answer: a host has refused it, or the domain has moved */
        recover(l);
    end_probe(l);
}

static bool is_worth_a_probe(const struct dlv_lane *l, const struct dlv_dest *d)
{
    return !is_alone(d) && !d->barred && d->opening == 0 && !dlv_source_is_blamed(d) &&
           (is_outdone(d) || connected(d) > 0 || l->reach.ailing || is_named(&l->reach, d));
}

void dlv_reach_tick(struct dlv_lane *l, pr_mono now)
{
    struct lane_reach *r = &l->reach;
    struct pr_list *it, *tmp;
    if (pr_list_empty(&r->failing) && (r->ailing || r->troubled))
        recover(l); /* nothing is left to probe: mail will show whether it is over */
    r->sources.changed = true;
    if (r->sources.probing && r->probe == NULL && now.ms >= r->sources.slot_by.ms) {
        dlv_source_probe_failed(l, now);
        end_probe(l);
    }
    if (r->sources.probing || r->probe != NULL || now.ms < r->next_probe.ms || l->drained)
        return;
    end_probe(l); /* it has got no slot */
    pr_list_foreach (it, tmp, &r->failing) {
        struct dlv_dest *d = pr_list_entry(it, struct dlv_dest, reach.link);
        if (!is_worth_a_probe(l, d))
            continue;
        pr_list_remove(it);
        pr_list_push_back(&r->failing, it);
        r->probed = d;
        r->next_probe = pr_mono_add(now, PAUSE_FIRST_MS);
        dlv_dest_touch(l, d);
        return;
    }
    r->probes = 0;
}

/* --- what follows for a destination --- */

bool dlv_reach_holds_back(const struct dlv_lane *l, const struct dlv_dest *d)
{
    return is_failing(l, d) && (!is_alone(d) || d->reach.resting);
}

uint64_t dlv_reach_wants(const struct dlv_lane *l, const struct dlv_dest *d, uint64_t need)
{
    if (l->reach.probed == d)
        return connected(d) + 1;
    return is_failing(l, d) && d->reach.resting ? connected(d) : need;
}

enum mail_reach dlv_reach_state(const struct dlv_lane *l, const struct dlv_dest *d, uint32_t wants)
{
    if (l->reach.probed == d)
        return MAIL_REACH_PROBING;
    if (l->reach.ailing && (d->reach.failing || wants > 0))
        return MAIL_REACH_NOTHING;
    return d->reach.failing ? MAIL_REACH_FAILING : MAIL_REACH_FINE;
}

/* An answer that waits for an overloaded lane is no fault of the host, the network or the source. */
static uint64_t stall_ms(const struct dlv_lane *l, const struct dest_reach *r)
{
    return r->stalls_at.ms == 0 ? UINT64_MAX : r->stalls_at.ms + TURNS_FOR_ANSWER * dlv_lag_excess_ms(&l->lag);
}

pr_mono dlv_reach_deadline(const struct dlv_lane *l, const struct dlv_dest *d)
{
    const struct dest_reach *r = &d->reach;
    uint64_t due = r->moving && is_failing(l, d) ? r->moved_at.ms + MOVING_MS : UINT64_MAX;
    due = PR_MIN(due, stall_ms(l, r));
    return (pr_mono){r->resting ? PR_MIN(due, r->rests_until.ms) : due};
}

/* Ends a connection that holds a slot which another deliverer, or the probe of a source, needs. */
static bool give_way(const struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    bool hung = l->reach.ailing && pr_mono_since(now, d->reach.moved_at) >= HUNG_MS;
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &d->conns) {
        struct dlv_conn *conn = pr_list_entry(it, struct dlv_conn, link);
        if (conn->state == DLV_CONN_OPENING && !conn->probe && !conn->answered)
            dlv_conn_move(d, conn, DLV_CONN_CLOSING, now);
        else if (!hung || !conn->placed || conn->dot || conn->aborted || pr_mono_since(now, conn->since) < HUNG_MS)
            continue;
        conn->aborted = conn->gave_way = true;
        *ret = (struct dlv_lane_action){.type = DLV_LANE_ABORT, .dest = d, .conn = conn};
        return true;
    }
    return false;
}

static void let_others_first(struct dlv_lane *l, struct dlv_dest *d, pr_mono now)
{
    struct dest_reach *r = &d->reach;
    bool hungry = d->n_ready + dlv_credit_backlog(d) > 0;
    if (hungry && !r->hungry && is_failing(l, d) && connected(d) + d->opening == 0)
        rest(d, OTHERS_FIRST_MS, now);
    if (hungry && !is_outdone(d))
        r->failing_until = pr_mono_add(now, FAILING_MS);
    r->hungry = hungry;
    r->resting = now.ms < r->rests_until.ms;
}

bool dlv_reach_plan(struct dlv_lane *l, struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    struct dest_reach *r = &d->reach;
    if (r->moved) {
        r->moved_at = l->reach.moved_at = now;
        dlv_source_answered(l, d);
    }
    r->moved = false;
    r->moving = r->moved_at.ms != 0 && pr_mono_since(now, r->moved_at) < MOVING_MS;
    if (now.ms >= stall_ms(l, r)) {
        const pr_mono began = {r->stalls_at.ms - STALL_MS};
        r->stalls_at = (pr_mono){0};
        if (l->reach.probed != d || l->reach.probe == NULL) {
            fail(l, d, PR_SLICE_LIT("a new connection got no answer"), began, now);
        } else if (l->reach.probe->state == DLV_CONN_OPENING) {
            /* Not marked as aborted: it goes on with the next host. */
            *ret = (struct dlv_lane_action){.type = DLV_LANE_ABORT, .dest = d, .conn = l->reach.probe};
            return true;
        }
    }
    bool needs_slot = dlv_reach_wants_probe(l, d) && dlv_source_is_blamed(d) && dest_staying(d) >= d->slots;
    if (needs_slot && give_way(l, d, ret, now))
        return true;
    if (!is_failing(l, d)) {
        r->hungry = r->resting = false;
        return false;
    }
    let_others_first(l, d, now);
    if (r->failing && is_outdone(d))
        witness(l, d, now);
    if (r->failing && now.ms >= r->failing_until.ms && d->opening == 0)
        forgive(l, d);
    if (!dlv_reach_holds_back(l, d))
        return false;
    if (dlv_reach_working(d) == 0)
        dlv_dest_return_ready(l, d, DLV_RETURN_NO_SLOT);
    return !is_alone(d) && give_way(l, d, ret, now);
}
