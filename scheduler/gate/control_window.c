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
    PROBE_MS = 8000, /* a lane needs some time to notice a refusal by silence */
    HUNG_MS = 1000,  /* mail does not wait longer behind transactions that do not end */
    AFTER_PROBE_MS = 60 * 1000,
    HOLD_MAX_MS = 30 * 60 * 1000,
    PUNISHED_AGAIN_MS = 7 * 24 * 3600 * 1000,
    STEP_SHARE = 8, /* before the first refusal a large window grows by this share */
};

#define TO(s) PR_SM_TO(WINDOW_##s)
static const struct pr_sm_state states[WINDOW_STATE_NR] = {
    [WINDOW_RAISED] = {"raised", TO(RAISED) | TO(HOLDING) | TO(TESTING), PR_SM_INITIAL},
    [WINDOW_HOLDING] = {"holding", TO(RAISED) | TO(HOLDING) | TO(TESTING), PR_SM_INITIAL},
    [WINDOW_TESTING] = {"testing", TO(HOLDING) | TO(TESTING), PR_SM_INITIAL},
};

void sched_mark_failed(struct control_mark *m, uint64_t least_ms, pr_mono now)
{
    m->known_ms += m->at.ms == 0 ? 0 : pr_mono_since(now, m->at);
    m->until = pr_mono_add(
        now, PR_MIN(PR_MAX(PR_MAX(m->known_ms / 3 * 2, (uint64_t)ROUND_MS), least_ms), (uint64_t)HOLD_MAX_MS));
    m->at = now;
    m->tries++;
}

void sched_window_move(struct control_window *w, enum window_state to, uint32_t size, const char *reason, pr_mono now)
{
    struct pr_sm sm;
    pr_assert(size >= 1);
    pr_sm_init(&sm, states, WINDOW_STATE_NR, w->state, 0);
    pr_sm_move(&sm, to, reason);
    w->state = to;
    w->size = size;
    w->reason = reason;
    w->candidate = PR_MIN(w->candidate, size);
    w->ok = 0;
    w->changed = now;
}

void sched_window_init(struct control_window *w, uint32_t size, pr_mono now)
{
    *w = (struct control_window){.round_since = now};
    sched_window_move(w, WINDOW_RAISED, size, "nothing is known", now);
}

static bool has_just_risen(const struct control_window *w, pr_mono now)
{
    return w->state == WINDOW_RAISED && pr_mono_since(now, w->changed) < AFTER_PROBE_MS;
}

static void meet_limit(struct control_window *w, uint32_t level, pr_mono now)
{
    if (w->state == WINDOW_RAISED || w->limit.level == 0)
        sched_mark_failed(&w->limit, 0, now);
    w->limit.level = level;
    w->by_delay = false;
}

static void note_loss(struct control_window *w, pr_mono now)
{
    /* A block of new connections shows only when the open ones have ended. */
    w->punished = w->punished || (w->limit.level != 0 && pr_mono_since(now, w->limit.at) < CONTROL_CONFIRMED_MS);
    w->dropped_sharply = true;
}

static void meet_dip(struct control_window *w, uint32_t level, pr_mono now)
{
    struct control_mark *dip = &w->dip;
    bool deep = level <= w->proven / 2 || level + CONTROL_WITNESSES <= w->proven;
    if (dip->tries >= CONTROL_WITNESSES || (level < dip->level && deep))
        note_loss(w, now);
    if (dip->level == 0 || w->state == WINDOW_RAISED)
        sched_mark_failed(dip, 0, now);
    dip->level = level;
    if (dip->known_ms < (w->punished ? HOLD_MAX_MS : 2 * CONTROL_CONFIRMED_MS))
        return;
    w->limit = *dip;
    w->proven = level;
    w->punished = w->by_delay = false;
    *dip = (struct control_mark){0};
}

/* The limit has fallen, and the receiver punishes excess: each way back would end in the next block. A host that comes
 * and goes also refuses the second connection, so that says little. */
static bool turns_again(struct control_window *w, uint32_t level, pr_mono now)
{
    if (!has_just_risen(w, now) || level <= w->dip.level || (level == 1 && w->proven > 3))
        return false;
    bool again = w->dropped_sharply && level == w->turned_at;
    w->turned_at = level;
    w->dropped_sharply = false;
    return again;
}

void sched_window_refused(struct control_window *w, uint32_t level, pr_mono now)
{
    level = PR_MAX(level, 1U);
    if (level >= w->size)
        return;
    if (level < w->proven && turns_again(w, level, now))
        w->proven = level;
    if (w->size > w->proven)
        meet_limit(w, PR_MAX(level, w->proven), now);
    if (level < w->proven)
        meet_dip(w, level, now);
    sched_window_move(w, WINDOW_HOLDING, level, "a connection was refused", now);
}

void sched_window_away(struct control_window *w, bool worked, pr_mono now)
{
    if (worked && has_just_risen(w, now) && w->size > PR_MAX(w->proven, 2U))
        meet_limit(w, w->size - 1, now);
    note_loss(w, now);
    w->dip = (struct control_mark){0};
    sched_window_move(w, WINDOW_HOLDING, 1, "the host takes no mail", now);
}

static void end_round(struct control_window *w, uint32_t accepted, pr_mono now)
{
    uint32_t worked = PR_MIN(w->candidate, accepted);
    if (w->round_ok < 2 * w->candidate ||
        pr_mono_since(now, w->round_since) <
            (w->limit.level != 0 && worked > w->limit.level && !w->by_delay ? PROBE_MS : ROUND_MS))
        return;
    if (worked < w->candidate && pr_mono_since(now, w->round_since) < 2 * (uint64_t)PROBE_MS)
        return; /* a connection may be changing hands */
    w->proven = PR_MAX(w->proven, worked);
    if (worked > w->dip.level)
        w->dip = (struct control_mark){0};
    if (w->limit.level != 0 && worked > w->limit.level)
        w->limit = (struct control_mark){.tries = 1};
    w->candidate = PR_MIN(w->size, accepted);
    w->round_ok = 0;
    w->round_since = now;
}

/* One loss after a probe may be a coincidence. */
static void recover(struct control_window *w, pr_mono now)
{
    uint64_t lost_ms = pr_mono_since(now, w->limit.at);
    if (!w->punished || w->dip.level != 0 || w->size < w->limit.level)
        return;
    w->punished = false;
    if (lost_ms < PROBE_MS || w->limit.tries < 2)
        return;
    w->limit.until = pr_mono_add(now, w->punished_before ? PUNISHED_AGAIN_MS : PUNISHED_AGAIN_MS / 3);
    w->punished_before = true;
}

/* A probe is one connection more, until that is proven. */
static uint32_t allowed_by(const struct control_mark *m, uint32_t size, pr_mono now)
{
    return m->level == 0 ? UINT32_MAX : m->level + (size == m->level && now.ms >= m->until.ms);
}

static bool has_earned_more(const struct control_window *w, const struct control_report *r, pr_mono now)
{
    if (r->careful)
        return w->ok >= w->size;
    return w->ok > w->size / 2 || pr_mono_since(now, w->changed) >= HUNG_MS ||
           (!r->worked && pr_mono_since(now, w->round_since) >= ROUND_MS);
}

void sched_window_step(struct control_window *w, const struct control_report *r, bool may_rise, pr_mono now)
{
    w->ok += r->ok;
    w->round_ok += r->ok;
    if (!r->has_backlog && pr_mono_since(now, w->dip.until) >= AFTER_PROBE_MS)
        w->dip = (struct control_mark){0};
    recover(w, now);
    if (!may_rise)
        return;
    if (r->worked)
        end_round(w, r->accepted, now);
    uint32_t most = PR_MIN(r->ceiling, PR_MIN(allowed_by(&w->limit, w->size, now), allowed_by(&w->dip, w->size, now)));
    if (!r->has_backlog || r->accepted < w->size || w->size >= most || !has_earned_more(w, r, now))
        return;
    uint32_t step = r->careful || w->by_delay || w->limit.tries > 0 ? 1 : PR_MAX(w->size / STEP_SHARE, 1U);
    sched_window_move(w, WINDOW_RAISED, PR_MIN(w->size + step, most), "all connections are accepted", now);
    if (r->worked && (w->size == w->limit.level + 1 || w->size == w->dip.level + 1)) {
        w->candidate = w->size;
        w->round_ok = 0;
        w->round_since = now;
    }
}
