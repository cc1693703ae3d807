#include "common/base/alloc.h"
#include "deliverer/core/lane_internal.h"

enum {
    REST_MS = 1000,
    WORKS_MS = 2000, /* a host counts as working for so long after a message, and for the time of two more */
    SLOW_HOST_MS = 200,
    OWN_DELAY_MAX_MS = 1000, /* quick hosts keep our processor busy, which delays each message */
    IGNORED_MS = 5000,
    IGNORED_ALONE_MS = 20000, /* only other lanes have working connections, and know the usual time */
    IGNORED_TIMES = 4,        /* the usual time until a connection is ready */
    EXCUSES_MAX = 4,          /* for a job that has no connection to wait for */
    CLEAN_RUN = 16,           /* after that, a deferral on a new connection is suspicious by itself */
    EARLY_RETRIES = 4,
    EARLY_RETRY_MS = 15000, /* the first one; each further one waits four times as long */
    NEW_HOST_MESSAGES = 64, /* by then the gate counts deferrals without a reason */
    SLOWED_MAX = 5,
    SLOWED_MS = 500,
    LIMITS_MS = 10000,
};

static uint32_t average(uint64_t mean, uint64_t ms) { return (uint32_t)(mean == 0 ? ms : (7 * mean + ms) / 8); }

static bool has_worked(const struct dest_pushback *p, pr_mono now)
{
    return p->worked_at.ms != 0 && pr_mono_since(now, p->worked_at) < WORKS_MS + 2 * (uint64_t)p->message_ms;
}

/* --- how many connections the host accepts --- */

void dlv_pushback_opened(struct dlv_conn *conn)
{
    struct dest_pushback *p = &conn->dest->pushback;
    conn->use.extra = dest_open(conn->dest) - p->extra >= p->accepted;
    p->extra += conn->use.extra;
}

void dlv_pushback_closed(struct dlv_conn *conn)
{
    conn->dest->pushback.extra -= conn->use.extra;
    conn->use.extra = false;
}

static void count_as_accepted(struct dlv_conn *conn)
{
    struct dest_pushback *p = &conn->dest->pushback;
    dlv_pushback_closed(conn);
    p->accepted = PR_MIN(PR_MAX(p->accepted, dest_open(conn->dest) - p->extra), conn->dest->slots);
}

void dlv_pushback_ready(struct dlv_conn *conn, pr_mono now)
{
    struct dest_pushback *p = &conn->dest->pushback;
    if (conn->state != DLV_CONN_OPENING)
        return;
    conn->use.heard = true;
    p->setup_ms = average(p->setup_ms, pr_mono_since(now, conn->since));
    count_as_accepted(conn);
}

void dlv_pushback_granted(struct dlv_dest *d, const struct dlv_grant *g)
{
    struct dest_pushback *p = &d->pushback;
    p->others_work = g->others_work;
    if (g->slots > 0)
        dlv_groups_granted(&p->rates, g->groups);
    p->accepted = PR_MIN(
        PR_MAX(p->accepted, g->slots > d->slots && p->resting == 0 ? d->idle + d->busy - d->draining : 0), g->slots);
    if (g->slots < d->slots)
        p->resting -= PR_MIN(p->resting, d->slots - g->slots);
}

static void lose(struct dlv_conn *conn)
{
    struct dest_pushback *p = &conn->dest->pushback;
    if (!conn->use.extra && p->accepted > 0)
        p->accepted--;
}

/* Some hosts greet a connection that they do not want, and refuse it at MAIL. It counts again when it carries mail. */
static void doubt(struct dlv_conn *conn)
{
    lose(conn);
    conn->dest->pushback.extra += !conn->use.extra;
    conn->use.extra = true;
}

/* The slot stays unused until the gate has had the time to take it back. */
static void rest(struct dlv_conn *conn, struct pr_slice error, pr_mono now)
{
    struct dest_pushback *p = &conn->dest->pushback;
    conn->use.refused = true;
    p->resting++;
    p->rests_until = pr_mono_add(now, REST_MS + 3 * (uint64_t)p->message_ms);
    dlv_dest_error(conn->dest, error);
}

struct company {
    bool opening, ready, working; /* other connections of the same way */
    bool other_ways;              /* have working ones */
};

static struct company company_of(const struct dlv_conn *conn)
{
    struct company c = {0};
    const struct pr_list *all = &conn->dest->conns;
    for (const struct pr_list *it = all->next; it != all; it = it->next) {
        const struct dlv_conn *x = pr_list_entry(it, const struct dlv_conn, link);
        bool same = x->way == conn->way;
        if (x == conn || x->use.refused || x->state == DLV_CONN_CLOSING)
            continue;
        c.opening = c.opening || (same && x->state == DLV_CONN_OPENING);
        c.ready = c.ready || (same && x->state != DLV_CONN_OPENING);
        c.working = c.working || (same && x->use.carried > 0);
        c.other_ways = c.other_ways || (!same && x->use.carried > 0);
    }
    return c;
}

static struct dlv_job *next_job(const struct dlv_conn *conn)
{
    return conn->way->n_ready == 0 ? NULL : pr_list_entry(conn->way->ready.next, struct dlv_job, link);
}

/* The way has no connection here. Without an answer from the host, this deliverer may be the cause (reach.h). */
static bool is_excused(struct dlv_conn *conn, const struct company *c, pr_mono now)
{
    struct dest_pushback *p = &conn->dest->pushback;
    struct dlv_job *next = next_job(conn);
    bool again = c->other_ways && p->refused_way == conn->way->key;
    p->refused_way = conn->way->key;
    if (!conn->answered || again || (next != NULL && next->refusals.n++ >= EXCUSES_MAX))
        return false;
    if (c->other_ways || p->others_work || has_worked(p, now))
        return true;
    bool excuses = c->opening && !p->refusal_excused;
    p->refusal_excused = true;
    return excuses;
}

bool dlv_lane_refused(struct dlv_lane *l, struct dlv_conn *conn, struct pr_slice error, pr_mono now)
{
    const struct company c = company_of(conn);
    lose(conn);
    if (conn->probe || conn->aborted || !(c.ready || is_excused(conn, &c, now)))
        return false;
    rest(conn, error, now);
    conn->dest->pushback.news.refused++;
    dlv_dest_touch(l, conn->dest);
    return true;
}

/* --- transactions --- */

static void note_time(struct dlv_dest *d, uint32_t ms, pr_mono now)
{
    struct dest_pushback *p = &d->pushback;
    p->message_ms = average(p->message_ms, ms);
    p->is_quick = p->is_quick || p->message_ms < SLOW_HOST_MS;
    if (dlv_lag_has_stalled(&d->lane->lag, (pr_mono){now.ms - ms}, now))
        return;
    p->news.busy = dlv_lag_was_high(&d->lane->lag, now);
    p->news.timed++;
    p->news.delays += pr_mail_delay(p->is_quick && ms < OWN_DELAY_MAX_MS ? 0 : ms);
}

static void note_decided(struct dlv_job *job, const struct dlv_reply *r, pr_mono now)
{
    struct dest_pushback *p = &job->dest->pushback;
    struct dlv_conn_use *use = &job->conn->use;
    if (r->sign == DLV_SIGN_DELIVERED) /* a rejection comes sooner */
        note_time(job->dest, (uint32_t)pr_mono_since(now, use->began), now);
    p->news.refused += job->refusals.unexplained;
    if (r->sign == DLV_SIGN_DELIVERED && job->refusals.counted && p->may_limit && has_worked(p, now))
        p->limits_until = pr_mono_add(now, LIMITS_MS);
    if (r->mail.traits.of[TRAIT_SENDER_DOMAIN] == p->closing_sender)
        p->closing_sender = 0;
    if (r->mail.traits.of[TRAIT_DOMAIN] == p->closing_domain)
        p->closing_domain = 0;
    if (use->extra)
        count_as_accepted(job->conn);
    use->carried++;
    p->longest = PR_MAX(p->longest, use->carried + use->deferred);
    p->clean++;
    if (p->decided < NEW_HOST_MESSAGES)
        p->decided++;
    p->slowed = 0;
    p->refusal_excused = false;
    p->shut_out = 0;
    p->worked_at = now;
    p->deferring = 0;
    p->retry_passed = r->retried;
    p->news.exempt += dlv_groups_passed(&p->rates, &r->mail, job->dest->rate.count != 0, now);
}

bool dlv_dest_means_volume(const struct dlv_dest *d, enum refusal_cause cause, pr_mono now)
{
    return cause == REFUSAL_VOLUME || (cause == REFUSAL_UNKNOWN && now.ms < d->pushback.limits_until.ms);
}

/* A deferral is much quicker than a delivery, so a whole mailing could be deferred before the gate can tell a limit
 * from greylisting. A host that accepts nothing in between costs only a few of these delays. */
static void slow_a_little(struct dest_pushback *p, pr_mono now)
{
    if (p->slowed == SLOWED_MAX || now.ms < p->paused_until.ms)
        return;
    p->slowed++;
    p->paused_until = pr_mono_add(now, SLOWED_MS);
}

static void report_deferral(struct dest_pushback *p, bool volume, pr_mono now)
{
    p->news.throttled += volume;
    p->news.deferred += !volume;
    uint64_t ms = volume ? (uint64_t)PR_MIN(p->deferring, (uint32_t)SLOWED_MAX) * GATE_FEEDBACK_MS : 0;
    p->paused_until.ms = PR_MAX(p->paused_until.ms, now.ms + ms); /* until the gate has answered */
}

/* True: the message was only too early, and takes a later turn. */
static bool note_deferral(struct dlv_job *job, const struct dlv_reply *r, pr_mono now)
{
    struct dest_pushback *p = &job->dest->pushback;
    bool volume = dlv_dest_means_volume(job->dest, r->cause, now), paced = job->dest->rate.count != 0;
    bool repeated = job->refusals.counted, in_a_row = p->deferring > 0;
    /* Busy mailboxes defer retries while new mail passes, and greylisting does the opposite. */
    bool of_host = volume && (r->before_rcpt || !r->retried);
    bool comparable = r->retried == p->retry_passed || of_host;
    bool counts = !repeated && !r->uncounted && r->cause != REFUSAL_MESSAGE && comparable;
    /* A second turn counts too, if other mail shows that the recipient is not the cause. */
    bool adds = repeated && of_host && (paced || p->deferring > 1);
    if (counts || adds)
        dlv_dest_error(job->dest, r->text);
    if (adds)
        report_deferral(p, volume, now);
    if (!counts || !dlv_groups_deferred(&p->rates, &r->mail, volume, now))
        return repeated && job->urgent && paced;
    job->refusals.counted = true;
    p->may_limit = r->cause == REFUSAL_UNKNOWN;
    report_deferral(p, volume, now);
    p->deferring++;
    bool at_new_host = p->may_limit && in_a_row && !paced && p->decided < NEW_HOST_MESSAGES;
    if (at_new_host)
        slow_a_little(p, now);
    if (p->may_limit && (paced || at_new_host) && has_worked(p, now))
        return true; /* the next turn tells a limit from greylisting */
    return (volume || job->urgent) && p->worked_at.ms != 0 && (paced || (in_a_row && volume));
}

/* Retries come back together, which a known rate may not allow, and their next try is far away. */
static bool retry_goes_again(const struct dlv_job *job, const struct dlv_reply *r, pr_mono now)
{
    if (!r->retried || r->uncounted || r->cause != REFUSAL_UNKNOWN || job->dest->rate.count == 0 || job->spared >= 2)
        return false;
    slow_a_little(&job->dest->pushback, now);
    return true;
}

uint64_t dlv_lane_wait_ms(struct dlv_job *job, const struct dlv_trait_names *m, pr_mono now, const char **ret_group)
{
    return job->urgent ? 0 : dlv_groups_wait_ms(&job->dest->pushback.rates, m, now, ret_group);
}

void dlv_lane_refund_turn(struct dlv_lane *l, struct dlv_conn *conn)
{
    dlv_gcra_refund(&conn->dest->rate);
    dlv_dest_touch(l, conn->dest);
}

bool dlv_dest_is_stalled(const struct dlv_dest *d, pr_mono now)
{
    return d->pushback.worked_at.ms == 0 || pr_mono_since(now, d->pushback.worked_at) / 2 > THROTTLE_PAUSE_MAX_MS;
}

/* Early retries use up the short intervals of the schedule, so they go on even if the host stalls. */
uint64_t dlv_dest_early_retry_ms(const struct dlv_dest *d, uint32_t attempt, uint64_t age_ms, pr_mono now)
{
    if (attempt == 0 || attempt > EARLY_RETRIES)
        return 0;
    uint64_t ms = (uint64_t)EARLY_RETRY_MS << (2 * (attempt - 1));
    bool was_early = attempt > 1 && age_ms >= ms / 4 && age_ms < ms;
    return was_early || !dlv_dest_is_stalled(d, now) ? ms : 0;
}

bool dlv_dest_is_shut_out(const struct dlv_dest *d)
{
    return d->pushback.deferring > 0 && d->rate.interval_us / 1000 >= THROTTLE_URGENT_PAUSE_MAX_MS;
}

enum surplus { SURPLUS_NO, SURPLUS_PERHAPS, SURPLUS_YES };

static enum surplus surplus_of(struct dlv_job *job, const struct dlv_reply *r, pr_mono now)
{
    struct dest_pushback *p = &job->dest->pushback;
    const struct dlv_conn_use *use = &job->conn->use;
    bool usual = dlv_groups_is_usual(&p->rates, &r->mail, now);
    uint64_t sender = r->mail.traits.of[TRAIT_SENDER_DOMAIN];
    if (use->carried > 0 && !usual && r->sign == DLV_SIGN_CLOSED)
        p->closing_sender = sender;
    uint64_t domain = r->sign == DLV_SIGN_CLOSED && !r->before_rcpt ? r->mail.traits.of[TRAIT_DOMAIN] : 0;
    if (use->carried > 0 && domain != 0)
        p->closing_domain = domain;
    if ((r->cause == REFUSAL_VOLUME && !r->uncounted) || (use->carried > 0 && !usual))
        return SURPLUS_NO;
    if (r->cause == REFUSAL_CONNECTIONS)
        return p->others_work || company_of(job->conn).ready ? SURPLUS_YES : SURPLUS_NO;
    bool odd =
        r->sign == DLV_SIGN_CLOSED || p->clean >= CLEAN_RUN || (use->deferred > 0 && (p->clean > 0 || p->others_work));
    if (use->carried > 0 || !odd || (sender != 0 && sender == p->closing_sender) ||
        (domain != 0 && domain == p->closing_domain))
        return SURPLUS_NO;
    bool works_here = company_of(job->conn).working;
    unsigned tries = job->sessions + job->spared;
    /* If only other lanes work, no message can pass here to explain a refusal. A second one must do. */
    if (!works_here && p->others_work && tries <= 2 && p->shut_out++ > 0 && usual)
        return SURPLUS_YES;
    bool works = works_here || p->others_work || (p->accepted > 1 && has_worked(p, now));
    return tries == 1 && works ? SURPLUS_PERHAPS : SURPLUS_NO;
}

static bool note_refusal(struct dlv_job *job, const struct dlv_reply *r, pr_mono now)
{
    struct dest_pushback *p = &job->dest->pushback;
    struct dlv_conn_use *use = &job->conn->use;
    if (use->refused)
        return true; /* it was behind the refused one */
    bool of_mailbox = r->cause == REFUSAL_MESSAGE && r->sign == DLV_SIGN_DEFERRED && !r->before_rcpt;
    p->news.answered += of_mailbox && !r->retried;
    enum surplus surplus = of_mailbox ? SURPLUS_NO : surplus_of(job, r, now);
    if (surplus != SURPLUS_NO) {
        lose(job->conn);
        rest(job->conn, r->text, now);
        job->refusals.unexplained = surplus == SURPLUS_PERHAPS;
        p->news.refused += !job->refusals.unexplained;
        return true;
    }
    bool cut = r->sign == DLV_SIGN_CLOSED && use->carried > 0 && use->carried + use->deferred >= p->longest;
    if (cut) {
        p->news.cuts++;
        p->news.cut_after = use->carried + use->deferred;
    } else if (use->carried > 0) {
        p->clean = 0;
    } else if (r->before_rcpt && r->cause != REFUSAL_VOLUME) {
        doubt(job->conn);
    }
    use->deferred++;
    bool too_early = !cut && note_deferral(job, r, now);
    return (!cut && retry_goes_again(job, r, now)) || too_early;
}

bool dlv_lane_replied(struct dlv_lane *l, struct dlv_job *job, const struct dlv_reply *r, pr_mono now)
{
    bool again = false;
    if (r->sign == DLV_SIGN_DELIVERED || r->sign == DLV_SIGN_REJECTED)
        note_decided(job, r, now);
    else
        again = note_refusal(job, r, now) && job->spared < DLV_SPARED_MAX;
    job->conn->use.began = now;
    dlv_dest_touch(l, job->dest);
    return again;
}

/* --- the gate, and time --- */

struct mail_pushback dlv_pushback_report(struct dest_pushback *p)
{
    struct mail_pushback news = p->news;
    news.message_ms = p->message_ms;
    news.groups = dlv_groups_report(&p->rates);
    p->news = (struct mail_pushback){0};
    return news;
}

bool dlv_pushback_holds_urgent(const struct dlv_dest *d)
{
    if (d->pushback.deferring == 0 || d->rate.count == 0)
        return false;
    for (const struct pr_list *way = d->ways.next; way != &d->ways; way = way->next) {
        const struct pr_list *ready = &pr_list_entry(way, const struct dlv_way, of_dest)->ready, *it = ready->next;
        for (int i = 0; i < 2 && it != ready; i++, it = it->next)
            if (pr_list_entry(it, const struct dlv_job, link)->urgent)
                return true;
    }
    return false;
}

/* The silent hosts of one way must not keep the window from growing for the others. */
static void look_past_silent(struct dlv_dest *d, pr_mono now)
{
    struct dest_pushback *p = &d->pushback;
    for (struct pr_list *it = d->conns.next; p->extra > 0 && it != &d->conns; it = it->next) {
        struct dlv_conn *conn = pr_list_entry(it, struct dlv_conn, link);
        if (!conn->use.extra || conn->way->n_opening < conn->way->n_conns ||
            pr_mono_since(now, conn->since) < SILENT_MS)
            continue;
        dlv_pushback_closed(conn);
        p->accepted = PR_MIN(p->accepted + 1, d->slots);
    }
}

/* Some hosts refuse a connection by leaving it without a greeting. */
static bool is_ignored(const struct dlv_conn *conn, pr_mono now)
{
    const struct dest_pushback *p = &conn->dest->pushback;
    uint64_t ms = pr_mono_since(now, conn->since);
    if (conn->state != DLV_CONN_OPENING || conn->use.heard ||
        ms < PR_MAX((uint64_t)IGNORED_MS, (uint64_t)p->setup_ms * IGNORED_TIMES))
        return false;
    if (has_worked(p, now) && company_of(conn).working)
        return true;
    /* This host may just be slow, so the next try for the same mail waits. */
    const struct dlv_job *next = next_job(conn);
    return p->others_work && ms >= IGNORED_ALONE_MS && conn->answered && !conn->probe && next != NULL &&
           next->refusals.n == 0;
}

bool dlv_pushback_plan(struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now)
{
    struct dest_pushback *p = &d->pushback;
    if (now.ms >= p->rests_until.ms)
        p->resting = 0;
    if (d->ways.next->next != &d->ways)
        look_past_silent(d, now);
    if (d->opening == 0 || !(has_worked(p, now) || p->others_work))
        return false;
    for (struct pr_list *it = d->conns.next; it != &d->conns; it = it->next) {
        struct dlv_conn *conn = pr_list_entry(it, struct dlv_conn, link);
        if (!is_ignored(conn, now))
            continue;
        conn->since = now; /* it may go on with another host */
        *ret = (struct dlv_lane_action){.type = DLV_LANE_ABORT, .dest = d, .conn = conn};
        return true;
    }
    return false;
}

pr_mono dlv_pushback_deadline(const struct dlv_dest *d, pr_mono now)
{
    const struct dest_pushback *p = &d->pushback;
    if (now.ms < p->paused_until.ms)
        return p->paused_until;
    if (p->resting > 0)
        return p->rests_until;
    return d->opening > 0 && p->others_work ? pr_mono_add(now, IGNORED_MS) : PR_MONO_NEVER;
}
