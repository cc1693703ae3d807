/* The number of connections. It rises when the host has accepted all that it allows, and each refusal takes one away.
 *
 * A refusal above what was proven marks the limit. A refusal below that marks a dip, which may
 * be an accident, an outage or a punishment. It leaves the limit as it is. Both are probed less often as they age. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/sm.h"
#include "scheduler/gate/control.h"

enum {
    ROUND_MS = 3000,
    PROBE_MS = 8000, /* a lane needs some time to be sure of a refusal without clear words */
    HUNG_MS = 1000,  /* mail does not wait longer behind transactions that do not end */
    HUNG_FEW = 8,
    SEEMINGLY_PROVEN = 4,
    REACTION_MS = 240 * 1000, /* a block of new connections shows only when the open ones have ended */
    AFTER_PROBE_MS = 60 * 1000,
    IDLE_DIP_MS = 60 * 1000, /* without waiting mail, no probe can end a dip */
    HOLD_MAX_MS = 30 * 60 * 1000,
    SUSPECTED_MS = 2 * 3600 * 1000,
    PUNISHED_MS = 7 * 24 * 3600 * 1000,
    STEP_SHARE = 8, /* of the distance from the last refusal */
};

#define TO(s) PR_SM_TO(WINDOW_##s)
static const struct pr_sm_state states[WINDOW_STATE_NR] = {
    [WINDOW_RAISED] = {"raised", TO(RAISED) | TO(HOLDING) | TO(TESTING), PR_SM_INITIAL},
    [WINDOW_HOLDING] = {"holding", TO(RAISED) | TO(HOLDING) | TO(TESTING), 0},
    [WINDOW_TESTING] = {"testing", TO(HOLDING) | TO(TESTING), 0},
};

uint64_t sched_limit_held_ms(const struct learned_limit *m, pr_mono now)
{
    return m->known_ms + PR_MIN(pr_mono_since(now, m->at), pr_mono_since(m->until, m->at) + AFTER_PROBE_MS);
}

static void learn_limit(struct learned_limit *m, uint32_t level, bool probed, pr_mono now)
{
    bool is_new = m->level == 0;
    m->level = level;
    if (!probed && !is_new)
        return;
    m->known_ms = is_new ? m->known_ms : sched_limit_held_ms(m, now);
    m->until = pr_mono_add(now, PR_MIN(PR_MAX(m->known_ms / 3 * 2, (uint64_t)ROUND_MS), (uint64_t)HOLD_MAX_MS));
    m->at = now;
    m->tries++;
}

void sched_window_move(struct control_window *w, enum window_state to, uint32_t size, const char *reason, pr_mono now)
{
    pr_assert(size >= 1);
    pr_assert((states[w->state].next & PR_SM_TO(to)) != 0);
    w->state = to;
    w->size = size;
    w->reason = reason;
    w->ok = 0;
    w->changed = now;
}

void sched_window_init(struct control_window *w, uint32_t size, pr_mono now)
{
    *w = (struct control_window){.began = now};
    sched_window_move(w, WINDOW_RAISED, size, "nothing is known", now);
}

static bool has_just_risen(const struct control_window *w, pr_mono now)
{
    return w->state == WINDOW_RAISED && pr_mono_since(now, w->changed) < AFTER_PROBE_MS;
}

void sched_window_withheld(struct control_window *w, pr_mono now)
{
    if (w->state == WINDOW_RAISED && w->size > w->proven)
        w->changed = now;
}

/* Several connections are lost. After one probe that may be a coincidence, but after several it is a punishment. */
static void collapse(struct control_window *w, pr_mono now)
{
    if (w->turn.level == 0 || now.ms >= w->turn.until.ms)
        return;
    bool again = w->turn.level == w->punished_at || w->turn.level + 1 == w->punished_at;
    if (again || (w->turn.level == w->limit.level && w->limit.tries > 1)) {
        w->proven = w->turn.level;
        learn_limit(&w->limit, w->proven, true, now);
        w->limit.until = pr_mono_add(now, again ? PUNISHED_MS : PUNISHED_MS / 3);
    }
    w->punished_at = w->turn.level;
    w->turn.level = 0;
}

/* A few connections are lost after a probe. If that was a punishment, it has cost little. */
static void suspect_block(struct control_window *w, pr_mono now)
{
    if (now.ms >= w->turn.until.ms || w->turn.level != w->limit.level || w->limit.tries <= 1)
        return;
    pr_mono until = {PR_MAX(w->limit.until.ms, now.ms + SUSPECTED_MS)};
    learn_limit(&w->limit, w->limit.level, true, now);
    w->limit.until = until;
}

static bool expects_punishment(const struct control_window *w) { return w->punished_at != 0; }

/* If the host refuses only at MAIL, a few connections can seem to have worked before it punished them. */
static bool may_allow_only_one(const struct control_window *w)
{
    return w->proven <= 1 || (expects_punishment(w) && w->proven <= SEEMINGLY_PROVEN);
}

/* A higher level has just been refused, and nothing was regained since. So this refusal may be a consequence. */
static bool may_be_in_punishment(const struct control_window *w, uint32_t level, pr_mono now)
{
    uint32_t higher = w->turn.level != 0 ? w->turn.level : w->punished_at;
    return now.ms < w->turn.until.ms && level < higher && level <= w->refused_at;
}

void sched_window_refused(struct control_window *w, uint32_t level, pr_mono now)
{
    bool probed = w->state == WINDOW_RAISED;
    level = PR_MAX(level, 1U);
    if (level >= w->size)
        return;
    if (has_just_risen(w, now) && level > w->dip.level && !may_be_in_punishment(w, level, now) &&
        (level > 1 || may_allow_only_one(w)))
        w->turn = (struct learned_limit){level, .until = pr_mono_add(now, REACTION_MS)};
    if (w->size > w->proven)
        learn_limit(&w->limit, PR_MAX(level, w->proven), probed, now);
    if (level < w->proven)
        learn_limit(&w->dip, level, probed, now);
    if (2 * level < w->turn.level)
        collapse(w, now);
    else if (level + 2 < w->turn.level || (level < w->turn.level && w->dip.tries > 2))
        suspect_block(w, now);
    /* A block would have ended all connections by now. */
    if (w->dip.known_ms >= 2 * REACTION_MS && pr_mono_since(w->limit.until, now) > HOLD_MAX_MS) {
        learn_limit(&w->limit, w->proven, true, now);
        w->punished_at = 0;
    }
    if (w->dip.known_ms >= HOLD_MAX_MS) {
        w->limit = w->dip;
        w->proven = level;
        w->dip = (struct learned_limit){0};
    }
    w->refused_at = level;
    sched_window_move(w, WINDOW_HOLDING, level, "a connection was refused", now);
}

void sched_window_slowed(struct control_window *w, bool at_limit, pr_mono now)
{
    w->proven = w->size;
    if (at_limit)
        learn_limit(&w->limit, w->size, true, now);
    sched_window_move(w, WINDOW_HOLDING, w->size, "replies got slower with one more connection", now);
}

void sched_window_away(struct control_window *w, bool worked, pr_mono now)
{
    if (worked && has_just_risen(w, now) && w->size > PR_MAX(w->proven, expects_punishment(w) ? 1U : 2U))
        sched_window_refused(w, w->size - 1, now);
    collapse(w, now);
    w->dip = (struct learned_limit){0};
    sched_window_move(w, WINDOW_HOLDING, 1, "the host takes no mail", now);
}

void sched_window_paused(struct control_window *w, pr_mono now)
{
    if (w->turn.level == 1 || w->dip.level == 1)
        collapse(w, now);
}

static void prove(struct control_window *w, uint32_t worked, pr_mono now)
{
    bool probes = w->limit.level != 0 && worked > w->limit.level;
    uint64_t held_ms = sched_limit_held_ms(&w->limit, now);
    if (w->ok < 2 * w->size || pr_mono_since(now, w->changed) < (probes ? PROBE_MS : ROUND_MS))
        return;
    w->proven = PR_MAX(w->proven, worked);
    if (worked > w->dip.level)
        w->dip = (struct learned_limit){0};
    if (probes) /* the next limit is hardly an accident, and a host may count our probes against a connection rate */
        w->limit = (struct learned_limit){.known_ms = PR_MIN(held_ms, (uint64_t)REACTION_MS / 2)};
}

/* A probe is one connection more, until that is proven. */
static uint32_t allowed_by(const struct learned_limit *m, uint32_t size, pr_mono now)
{
    return m->level == 0 ? UINT32_MAX : m->level + (size == m->level && now.ms >= m->until.ms);
}

static bool has_earned_more(const struct control_window *w, const struct control_report *r, pr_mono now)
{
    if (r->careful)
        return w->ok >= w->size;
    /* A host that was quick may have a tarpit, which each connection makes slower and only a reply shows. */
    bool may_be_tarpit = r->worked && w->ok == 0 && w->size >= HUNG_FEW;
    uint64_t hung_ms = may_be_tarpit ? (uint64_t)w->size * HUNG_MS : HUNG_MS;
    return w->ok > w->size / 2 || pr_mono_since(now, w->changed) >= hung_ms ||
           (!r->worked && pr_mono_since(now, w->began) >= ROUND_MS);
}

void sched_window_step(struct control_window *w, const struct control_report *r, bool may_rise, pr_mono now)
{
    w->ok += r->ok;
    if (!r->has_backlog && pr_mono_since(now, w->dip.until) >= IDLE_DIP_MS)
        w->dip = (struct learned_limit){0};
    if (!may_rise)
        return;
    prove(w, PR_MIN(w->size, r->accepted), now);
    uint32_t most = PR_MIN(r->ceiling, PR_MIN(allowed_by(&w->limit, w->size, now), allowed_by(&w->dip, w->size, now)));
    uint32_t step = r->careful ? 1 : PR_MAX((w->size - PR_MIN(w->refused_at, w->size)) / STEP_SHARE, 1U);
    if (!r->has_backlog || r->accepted + step <= w->size || w->size >= most || !has_earned_more(w, r, now))
        return;
    sched_window_move(w, WINDOW_RAISED, PR_MIN(w->size + step, most), "all connections are accepted", now);
}
