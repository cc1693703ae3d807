/* States of a path, driven by what lanes report, by time and by the operator. While mail moves, the controller (control.h) says
 * how much.
 *
 *     NORMAL <--> THROTTLED          all three --- dead, or asked for silence ---> SUSPENDED
 *        ^                                                                 time, flush | ^ failure
 *        +------ SLOW <------------------------ success ---------------------------- PROBE
 *
 * NORMAL     also at a learned limit.
 * THROTTLED  the host takes fewer connections than it did a short time ago.
 * SUSPENDED  nothing, for half as long as the host has been away, or for as long as it asked; the timer ends it.
 * PROBE      one connection. Owned by the lane that holds the slot; with nobody to try, it waits (and is forgotten with the path).
 * SLOW       the window grows again from one connection; more slowly if the host asked for silence. */
#include <string.h>

#include "common/base/sm.h"
#include "scheduler/gate/gate_internal.h"

const char *const sched_gate_state_names[GATE_STATE_NR] = {
    [GATE_NORMAL] = "normal", [GATE_THROTTLED] = "throttled", [GATE_SUSPENDED] = "suspended",
    [GATE_PROBE] = "probe",   [GATE_SLOW] = "slow",
};

#define TO(s) PR_SM_TO(s)
static const struct pr_sm_state states[GATE_STATE_NR] = {
    [GATE_NORMAL] = {"normal", TO(GATE_THROTTLED) | TO(GATE_SUSPENDED), PR_SM_INITIAL},
    [GATE_THROTTLED] = {"throttled", TO(GATE_NORMAL) | TO(GATE_SUSPENDED), PR_SM_INITIAL},
    [GATE_SUSPENDED] = {"suspended", TO(GATE_PROBE) | TO(GATE_SUSPENDED), PR_SM_INITIAL},
    [GATE_PROBE] = {"probe", TO(GATE_SLOW) | TO(GATE_NORMAL) | TO(GATE_SUSPENDED), PR_SM_INITIAL},
    [GATE_SLOW] = {"slow", TO(GATE_NORMAL) | TO(GATE_SUSPENDED), PR_SM_INITIAL},
};

enum { RECOVERED_OK = 20, RECOVERED_ASKED_OK = 200 };

static void sched_path_move(struct gate *g, struct path *p, enum gate_state to, const char *reason, uint64_t for_ms)
{
    struct pr_sm sm;
    enum gate_state from = p->state;
    pr_sm_init(&sm, states, GATE_STATE_NR, from, p->id);
    pr_sm_move(&sm, to, reason);
    p->state = to;
    p->recovered = 0;
    if (to == GATE_SUSPENDED)
        sched_window_away(&p->control.window, p->worked_at.ms != 0 && !p->limit.fixed, g->now.mono);
    if (from == GATE_PROBE)
        sched_network_after_probe(p, to != GATE_SUSPENDED, g->now.mono);
    if (to == GATE_PROBE && !p->limit.fixed)
        sched_network_before_probe(p, g->now.mono);
    if (to == GATE_NORMAL)
        p->asked = false;
    pr_timerq_cancel(&g->timers, &p->timer);
    if (for_ms != 0)
        pr_timerq_set(&g->timers, &p->timer, pr_mono_add(g->now.mono, for_ms).ms);
    if (g->act->moved != NULL)
        g->act->moved(g->data, p->destination, p->pool, from, to, reason, for_ms);
    sched_path_flag(g, p);
}

/* A host that refuses us on purpose is not helped by more probes, and a wrong password may lock the account. */
static bool is_down(const struct path *p)
{
    struct pr_slice error = pr_slice(p->error, p->error_len);
    if (pr_slice_starts(error, PR_SLICE_LIT("4")))
        return !p->asked && !pr_slice_starts(pr_slice_from(error, PR_MIN(error.len, sizeof "421")), PR_SLICE_LIT("4.7."));
    return !pr_slice_starts(error, PR_SLICE_LIT("5")) && !pr_slice_starts(error, PR_SLICE_LIT("the login was refused"));
}

static void hasten_probe(struct gate *g, struct path *p)
{
    for (const struct pr_list *it = p->entries.next; p->urgent_saves_s > 0 && it != &p->entries; it = it->next) {
        if (!pr_list_entry(it, const struct entry, of_path)->urgent)
            continue;
        pr_timerq_set(&g->timers, &p->timer, PR_MAX(p->timer.due_ms - p->urgent_saves_s * UINT64_C(1000), g->now.mono.ms));
        p->urgent_saves_s = 0;
    }
}

static void sched_path_suspend(struct gate *g, struct path *p, const char *reason)
{
    uint64_t away_ms = pr_mono_since(g->now.mono, p->streak_since);
    uint64_t ms = PR_MIN(PR_MAX(away_ms / 2, g->cfg.suspend_first_ms), g->cfg.suspend_last_ms);
    bool down = is_down(p);
    ms = pr_rng_jitter(&g->rng, down ? PR_MIN(ms, g->cfg.outage_ms) : ms, 25);
    p->urgent_saves_s = down && ms > g->cfg.urgent_outage_ms ? (uint16_t)((ms - g->cfg.urgent_outage_ms) / 1000) : 0;
    sched_path_move(g, p, GATE_SUSPENDED, reason, ms);
    hasten_probe(g, p);
}

static void remember_error(struct path *p, struct pr_slice error)
{
    if (error.len == 0)
        return;
    p->error_len = (uint16_t)(error.len < GATE_ERROR_MAX ? error.len : GATE_ERROR_MAX);
    pr_free(p->error);
    p->error = pr_memdup(error.ptr, p->error_len);
}

static void silence(struct gate *g, struct path *p, uint64_t for_ms, struct pr_slice error)
{
    pr_mono until = pr_mono_add(g->now.mono, for_ms);
    remember_error(p, error);
    p->asked = true;
    p->urgent_saves_s = 0;
    pr_throttle_back_off(&p->control.rate, for_ms, (int64_t)g->now.mono.ms);
    sched_learned_note(g, p, &(struct gate_want){.last_error = error, .pushback.throttled = 1});
    if (p->streak++ == 0)
        p->streak_since = g->now.mono;
    if (p->state != GATE_SUSPENDED || p->timer.due_ms < until.ms)
        sched_path_move(g, p, GATE_SUSPENDED, "the remote host asked for silence", for_ms);
}

void sched_path_silence(struct gate *g, struct path *p, uint64_t for_ms, bool all, struct pr_slice error)
{
    struct pr_list *it, *tmp;
    if (!all) {
        silence(g, p, for_ms, error);
        return;
    }
    pr_list_foreach(it, tmp, &p->site->paths)
        silence(g, pr_list_entry(it, struct path, of_site), for_ms, error);
}

void sched_path_recall(struct gate *g, struct path *p)
{
    struct pr_slice error = {NULL, 0};
    uint64_t now_ms = g->now.mono.ms;
    uint64_t until_ms = g->act->silence == NULL ? 0 : g->act->silence(g->data, p->destination, p->pool, &error).ms;
    if (until_ms > 0)
        silence(g, p, until_ms > now_ms ? until_ms - now_ms : 1, error);
}

static uint64_t pace_span_ms(const struct path *p)
{
    return p->limit.rate_count == 0 ? GATE_PACE_MS : PR_MAX(3 * p->limit.rate_per_ms / p->limit.rate_count, (uint64_t)GATE_PACE_MS);
}

static void count_pace(const struct gate *g, struct pace *p, uint64_t span, uint32_t results)
{
    uint64_t passed = pr_mono_since(g->now.mono, p->since);
    if (passed >= span) {
        bool rested = passed >= 2 * span;
        p->went_before = rested ? 0 : p->went;
        p->before_ms = rested ? 0 : passed;
        p->went = 0;
        p->since = g->now.mono;
    }
    p->went += results;
}

bool sched_path_at_rate(const struct path *p, pr_mono now)
{
    uint64_t ms = pr_mono_since(now, p->pace.since) + p->pace.before_ms, went = (uint64_t)p->pace.went + p->pace.went_before;
    if (p->limit.rate_count == 0)
        return false;
    bool too_low_to_measure = (uint64_t)p->rate_part * 10000 < p->limit.rate_per_ms;
    return too_low_to_measure || (went > 0 && went * p->limit.rate_per_ms * 4 >= p->rate_part * ms * 3);
}

bool sched_path_works(const struct path *p, pr_mono now)
{
    return p->worked_at.ms != 0 && pr_mono_since(now, p->worked_at) < GATE_WORKS_MS;
}

/* Limited, so that no report can overflow the sums. */
static uint32_t bounded(uint32_t n) { return PR_MIN(n, (uint32_t)GATE_WANTS_MAX); }

static struct control_report report_of(const struct path *p, const struct gate_want *w, pr_mono now)
{
    struct control_report r = {.ok = bounded(w->ok), .pushback = w->pushback, .ceiling = p->limit.connections,
                               .lent = sched_path_lent(p), .accepted = p->accepted, .waits = sched_path_mail_waits(p),
                               .worked = p->worked_at.ms != 0, .careful = p->asked || p->control.delay.is_limit,
                               .has_backlog = sched_path_wants(p) > p->control.window.size,
                               .since_ok_ms = pr_mono_since(now, p->worked_at)};
    r.pushback.refused = p->accepted == 0 ? 0 : bounded(r.pushback.refused);
    return r;
}

static void control(struct gate *g, struct path *p, const struct gate_want *w)
{
    struct control *c = &p->control;
    struct control_report r = report_of(p, w, g->now.mono);
    if (p->limit.fixed) {
        sched_window_step(&c->window, &r, true, g->now.mono);
        return;
    }
    uint32_t per_connection = sched_control_per_connection(c);
    r.inherited = !r.worked && w->pushback.message_ms != 0 && g->now.mono.ms < g->learn_until.ms;
    sched_network_await_probe(p, g->now.mono);
    sched_control_step(c, &r, g->now.mono);
    if (w->urgent)
        pr_throttle_hurry(&c->rate);
    bool shut_out = p->accepted == 0 || (p->accepted == 1 && p->streak > 1) || !sched_path_works(p, g->now.mono);
    sched_network_report(p, r.ok, w->pushback.refused > 0 || (w->site_failures > 0 && shut_out), g->now.mono);
    sched_ignored_report(p, g->now.mono);
    if (sched_control_per_connection(c) != per_connection)
        sched_path_relimit(g, p);
    sched_learned_note(g, p, w);
}

static void follow_window(struct gate *g, struct path *p, uint32_t ok)
{
    const struct control_window *w = &p->control.window;
    p->recovered += ok;
    if (p->state == GATE_NORMAL && w->dip.level != 0)
        sched_path_move(g, p, GATE_THROTTLED, "site failures among successes", 0);
    else if ((p->state == GATE_THROTTLED && w->dip.level == 0) ||
             (p->state == GATE_SLOW && (w->size == p->limit.connections || p->recovered >= (p->asked ? RECOVERED_ASKED_OK : RECOVERED_OK))))
        sched_path_move(g, p, GATE_NORMAL, "grown to the limit", 0);
}

void sched_path_feedback(struct gate *g, struct path *p, const struct gate_want *w)
{
    uint32_t ok = bounded(w->ok), failures = bounded(w->site_failures);
    if (failures + w->pushback.throttled + w->pushback.deferred > 0 ||
        p->control.window.size <= p->control.window.proven) /* a refused probe is no error */
        remember_error(p, w->last_error);
    count_pace(g, &p->pace, pace_span_ms(p), ok + failures);
    count_pace(g, &p->site->pace, pace_span_ms(p), ok);
    if (p->state == GATE_SUSPENDED) {
        hasten_probe(g, p);
        return; /* late reports about a suspended path prove nothing */
    }
    if (p->streak == 0)
        p->streak_since = g->now.mono;
    p->streak = ok > 0 ? 0 : bounded(p->streak + failures);
    if (ok > 0)
        p->worked_at = g->now.mono;
    if (p->state != GATE_PROBE) {
        control(g, p, w);
        follow_window(g, p, ok);
        if (p->streak >= GATE_DEAD_FAILURES)
            sched_path_suspend(g, p, "site failures only");
    } else if (ok > 0) {
        sched_path_move(g, p, p->limit.connections == 1 ? GATE_NORMAL : GATE_SLOW, "probe succeeded", 0);
        struct gate_want passed = *w;
        passed.ok -= p->asked; /* then the probe earns no second connection */
        control(g, p, &passed);
    } else if (failures > 0) {
        sched_path_suspend(g, p, "probe failed");
    }
}

void sched_path_timer(struct gate *g, struct path *p)
{
    if (p->state == GATE_SUSPENDED)
        sched_path_move(g, p, GATE_PROBE, "suspension over", 0);
    else if (p->n_entries == 0)
        sched_path_destroy(g, p);
}

void sched_path_probe_now(struct gate *g, struct path *p)
{
    sched_path_move(g, p, GATE_PROBE, "another deliverer has not tried yet", 0);
}

bool sched_path_flush(struct gate *g, struct path *p)
{
    if (p->state != GATE_SUSPENDED && p->state != GATE_THROTTLED)
        return false;
    p->control.window.dip = (struct learned_limit){0};
    if (p->state == GATE_SUSPENDED)
        p->control.rate = (struct mail_throttle){0};
    sched_learned_note(g, p, NULL);
    sched_path_move(g, p, p->state == GATE_SUSPENDED ? GATE_PROBE : GATE_NORMAL, "flush", 0);
    return true;
}
