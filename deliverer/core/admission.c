#include "deliverer/core/lane_internal.h"

enum {
    FEW = 64,              /* jobs or connections that overload no lane */
    FEW_DESTINATIONS = 16, /* who has fewer in progress may pass a full window */
    WINDOW_FIRST = 32,
    WINDOW_MAX = 1024,
    WINDOW_FOR_FEW = 4,
    JOBS_PER_CONNECTION_MAX = 16,
    SIZE_STEP = 8,
    SIZES = 6,
    SIZE_LARGE = 3,    /* from 512 jobs */
    PRIORITY_PART = 4, /* of the admitted destinations */
    RELIEF_PART = 4,   /* of the running jobs */
    REVIEW_MS = 1000,
    UNSERVED_PERIODS = 16, /* after these, its mail probably waits for another reason */
    BOTTLENECK_MS = 30000,
};

struct turn {
    uint32_t mailing, size;
};

static struct turn turn_of(uint32_t mailing, uint64_t backlog)
{
    struct turn t = {mailing, 0};
    for (; backlog >= SIZE_STEP && t.size + 1 < SIZES; backlog /= SIZE_STEP)
        t.size++;
    return t;
}

static struct pr_slice name_of(const struct turn *t) { return pr_slice((const char *)t, sizeof *t); }

/* The largest backlogs take longest at their receivers' pace, so they must never wait for ours. */
static bool is_large(const struct lane_admission *a, struct turn t)
{
    return t.size >= SIZE_LARGE && t.size + 1 >= a->largest;
}

void dlv_admission_init(struct lane_admission *a, pr_mono now)
{
    *a = (struct lane_admission){.window = WINDOW_FIRST, .jobs_per_connection = 1, .period = 1, .kept_up = now};
    pr_fair_queue_init(&a->line);
    pr_list_init(&a->admitted);
}

bool dlv_admission_waits(const struct dlv_dest *d) { return pr_fair_claim_waits(&d->admission.claim); }

void dlv_lane_demand_mailing(struct dlv_lane *l, struct pr_slice destination, struct pr_slice pool, uint32_t mailing)
{
    struct dlv_dest *d = dlv_dest_find(l, destination, pool);
    if (d == NULL || d->admission.mailing == mailing)
        return;
    const struct pr_fair_queue *line = &l->admission.line;
    const struct turn other = turn_of(mailing, dlv_credit_backlog(d));
    if (!dlv_admission_waits(d) || pr_fair_queue_waiting(line, name_of(&other)) <
                                       pr_fair_queue_waiting(line, pr_fair_claim_tenant(&d->admission.claim)) / 2)
        d->admission.mailing = mailing;
}

static void admit(struct lane_admission *a, struct dlv_dest *d)
{
    a->largest = PR_MAX(a->largest, turn_of(0, dlv_credit_backlog(d)).size);
    pr_fair_queue_hold(&a->line, &d->admission.claim);
    pr_list_push_back(&a->admitted, &d->admission.claim.link);
    d->admission.period = d->admission.first_period = a->period;
    d->admission.served = false;
    d->admission.yielded = false;
    a->starting++;
}

void dlv_admission_started(struct dlv_lane *l, struct dlv_dest *d)
{
    l->admission.starting -= d->admission.period == l->admission.period;
    d->admission.period = 0;
}

void dlv_admission_leave(struct dlv_lane *l, struct dlv_dest *d)
{
    dlv_admission_started(l, d);
    pr_fair_queue_leave(&l->admission.line, &d->admission.claim);
    d->admission.yielded = false;
}

/* Slow hosts use up the connections without using the processor. */
static bool lacks_connections(const struct dlv_lane *l) { return !l->shared && l->places.waiting > FEW; }

static size_t window_of(const struct dlv_lane *l)
{
    return lacks_connections(l) ? 0 : l->admission.window + FEW - PR_MIN(l->n_running, (size_t)FEW);
}

void dlv_admission_settle(struct dlv_lane *l, struct dlv_dest *d)
{
    struct lane_admission *a = &l->admission;
    d->admission.served |= d->n_ready + d->n_running > 0;
    if (d->n_ready + d->n_running > 0 && !dlv_admission_waits(d))
        return;
    uint64_t backlog = dlv_credit_backlog(d);
    if (backlog == 0 || d->barred) {
        dlv_admission_leave(l, d);
    } else if (d->admission.claim.in == NULL || dlv_admission_waits(d)) {
        const struct turn t = turn_of(d->admission.mailing, backlog);
        pr_fair_queue_wait(&a->line, &d->admission.claim, name_of(&t));
        bool goes_on = dest_open(d) > 0 && !d->admission.yielded;
        bool of_few_large = t.size > SIZE_LARGE && pr_fair_queue_held(&a->line, name_of(&t)) < FEW;
        if (dlv_credit_urgent(d) || goes_on || of_few_large || (a->line.waiting == 1 && a->starting < window_of(l)))
            admit(a, d);
    }
}

bool dlv_admission_next(struct dlv_lane *l)
{
    struct lane_admission *a = &l->admission;
    uint32_t before = a->starting;
    while (a->starting < window_of(l) + WINDOW_FOR_FEW) {
        struct pr_fair_claim *next =
            pr_fair_queue_next(&a->line, a->starting < window_of(l) ? SIZE_MAX : FEW_DESTINATIONS);
        if (next == NULL)
            break;
        struct dlv_dest *d = pr_container_of(next, struct dlv_dest, admission.claim);
        admit(a, d);
        dlv_dest_touch(l, d);
    }
    return a->starting > before;
}

/* The end of a suspension may release thousands at once. */
void dlv_admission_granted(struct dlv_lane *l, struct dlv_dest *d, const struct dlv_grant *g)
{
    if (d->admission.withheld && g->slots > 0 && dest_open(d) == 0)
        dlv_admission_leave(l, d);
    d->admission.withheld = g->withheld;
    d->admission.served |= g->slots == 0;
}

bool dlv_admission_has_priority(const struct dlv_lane *l, const struct dlv_dest *d, const struct dlv_way *w)
{
    const struct turn t = turn_of(d->admission.mailing, dlv_credit_backlog(d));
    if (w->n_ready > 0 && pr_list_entry(w->ready.next, const struct dlv_job, link)->urgent)
        return true;
    return is_large(&l->admission, t) &&
           pr_fair_queue_held(&l->admission.line, name_of(&t)) < l->admission.line.held / PRIORITY_PART;
}

/* Destinations of the same mailing wait for a connection. */
static bool others_need_their_first(const struct lane_admission *a, const struct dlv_dest *d)
{
    if (a->line.waiting == 0)
        return false;
    struct turn t = turn_of(d->admission.mailing, dlv_credit_backlog(d));
    if (is_large(a, t))
        return false;
    for (t.size = 0; t.size < SIZES; t.size++)
        if (pr_fair_queue_waiting(&a->line, name_of(&t)) > 0)
            return true;
    return false;
}

uint64_t dlv_admission_wants(const struct dlv_lane *l, const struct dlv_dest *d, uint64_t jobs)
{
    uint32_t each = l->admission.jobs_per_connection;
    if (dlv_admission_waits(d))
        return 0;
    if (dlv_credit_urgent(d))
        return jobs;
    return others_need_their_first(&l->admission, d) ? PR_MIN(jobs, UINT64_C(1)) : (jobs + each - 1) / each;
}

static struct dlv_dest *admitted_at(struct pr_list *node)
{
    return pr_list_entry(node, struct dlv_dest, admission.claim.link);
}

struct relief {
    size_t working; /* destinations with running jobs */
    size_t jobs;    /* that are still to go */
};

/* The one that was admitted first gives way first. They finish the jobs that they have. */
static void send_back(struct dlv_lane *l, struct relief *r, bool large)
{
    struct pr_list *it, *tmp;
    pr_list_foreach (it, tmp, &l->admission.admitted) {
        struct dlv_dest *d = admitted_at(it);
        if (r->jobs == 0 || r->working <= (large ? FEW : FEW_DESTINATIONS))
            return;
        const struct turn t = turn_of(d->admission.mailing, dlv_credit_backlog(d));
        if (d->n_running == 0 || t.size == 0 || is_large(&l->admission, t) != large || dlv_credit_urgent(d))
            continue;
        r->working--;
        r->jobs -= PR_MIN(r->jobs, (size_t)d->n_running);
        dlv_admission_leave(l, d);
        pr_fair_queue_wait(&l->admission.line, &d->admission.claim, name_of(&t));
        d->admission.yielded = true;
        dlv_dest_touch(l, d);
    }
}

/* A destination with a long backlog does not end by itself, so a smaller window alone would leave the lane overloaded.
 */
static void review(struct dlv_lane *l)
{
    struct lane_admission *a = &l->admission;
    struct relief r = {.jobs = dlv_lag_is_high(&l->lag) ? l->n_running / RELIEF_PART : 0};
    a->largest = 0;
    for (struct pr_list *it = a->admitted.next; it != &a->admitted; it = it->next) {
        const struct dlv_dest *d = admitted_at(it);
        r.working += d->n_running > 0;
        if (dest_open(d) > 0)
            a->largest = PR_MAX(a->largest, turn_of(0, dlv_credit_backlog(d)).size);
    }
    send_back(l, &r, false);
    send_back(l, &r, true);
}

/* Those that still wait for a scheduler keep their places in the window. Otherwise a lane that is idle because the
 * schedulers are busy would admit more and more. Returns their number. */
static uint32_t carry_over(struct dlv_lane *l)
{
    struct lane_admission *a = &l->admission;
    uint32_t n = 0;
    for (struct pr_list *it = a->admitted.prev; it != &a->admitted; it = it->prev) {
        struct dlv_dest *d = admitted_at(it);
        if (a->period - d->admission.first_period > UNSERVED_PERIODS)
            break;
        if (d->admission.served || !d->gate->heard || n == window_of(l))
            continue;
        d->admission.period = a->period;
        n++;
    }
    return n;
}

void dlv_admission_tick(struct dlv_lane *l, pr_mono now)
{
    struct lane_admission *a = &l->admission;
    if (now.ms < a->period_end.ms)
        return;
    bool crowded = a->line.waiting > 0, lagged = dlv_lag_was_high(&l->lag, now);
    if ((crowded || lagged) && now.ms >= a->review_at.ms) {
        review(l);
        a->review_at = pr_mono_add(now, REVIEW_MS);
    }
    if (dlv_lag_is_high(&l->lag) || l->behind || lacks_connections(l))
        a->window = (a->window + 1) / 2;
    else if (crowded ? a->unserved <= a->window / 2 : a->window < WINDOW_FIRST)
        a->window = PR_MIN(a->window + 1 + (lagged ? 0 : a->window / 8), (uint32_t)WINDOW_MAX);
    else if (crowded || a->starting < a->window / 2)
        a->window -= a->window / 8;
    a->jobs_per_connection = crowded ? JOBS_PER_CONNECTION_MAX : PR_MAX(a->jobs_per_connection - 1, 1U);
    if (!lagged || (!crowded && l->n_jobs < FEW))
        a->kept_up = now;
    a->period++;
    a->starting = a->unserved = crowded ? carry_over(l) : 0;
    a->period_end = pr_mono_add(now, DLV_LAG_PERIOD_MS);
}

pr_mono dlv_admission_deadline(const struct lane_admission *a)
{
    return a->line.waiting > 0 || a->jobs_per_connection > 1 ? a->period_end : PR_MONO_NEVER;
}

bool dlv_lane_is_bottleneck(const struct dlv_lane *l, pr_mono now)
{
    return pr_mono_since(now, l->admission.kept_up) >= BOTTLENECK_MS;
}
