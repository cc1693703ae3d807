/* The number of connections. It rises when the host has accepted all that it allows, and each refusal takes one away.
 *
 * A refusal above what was proven marks the limit, which is probed rarely. A refusal below that marks a dip, which may
 * be an accident, an outage or a punishment. It is probed in proportion to its age, and leaves the limit as it is. */
#include "common/base/alloc.h"
#include "scheduler/gate/control.h"

enum {
    SECOND_MS = 1000,
    HOUR_MS = 3600 * SECOND_MS,
    ROUND_MS = 3 * SECOND_MS,
    PROBE_MS = 8 * SECOND_MS, /* a lane needs some time to notice a refusal by silence */
    HUNG_MS = SECOND_MS,      /* mail does not wait longer behind transactions that do not end */
    FIRST_MESSAGE_MS = 2500,
    MESSAGES_PER_PROBE = 1500,
    LONG_KNOWN = 10, /* tries */
    MESSAGES_PER_CONNECTION = 100,
    STRAYS_MAX = 2, /* refusals in a row that may be accidents */
    DIP_FIRST_MS = 2 * SECOND_MS,
    DIP_LASTS_MS = 10 * 60 * SECOND_MS,
    DIP_UNTRIED_MS = 60 * SECOND_MS,
    AFTER_PROBE_MS = 60 * SECOND_MS,
    PUNISHED_FROM_MS = 10 * SECOND_MS,
    PUNISHED_TIMES = 50, /* so punishments take a fiftieth of the time */
    PUNISHED_MAX_MS = 24 * HOUR_MS,
    PUNISHED_AGAIN_MS = 7 * 24 * HOUR_MS,
    STEP_SHARE = 8, /* before the first refusal a large window grows by this share */
    WARY_STEP_SHARE = 32,
};

/* The first refusal may be an accident. */
static const uint32_t holds_ms[CONTROL_CONFIRMED + 1] = {4 * SECOND_MS, 40 * SECOND_MS, 300 * SECOND_MS};

void sched_mark_failed(struct control_mark *m, uint64_t least_ms, pr_mono now)
{
    size_t last = PR_ARRAY_LEN(holds_ms) - 1;
    m->until = pr_mono_add(now, PR_MAX((uint64_t)holds_ms[PR_MIN((size_t)m->tries, last)], least_ms));
    m->owed = m->tries >= LONG_KNOWN ? 2 * MESSAGES_PER_PROBE : m->tries >= last ? MESSAGES_PER_PROBE : 0;
    m->at = now;
    if (m->tries < UINT8_MAX)
        m->tries++;
}

void sched_mark_pay(struct control_mark *m, uint32_t ok) { m->owed = ok < m->owed ? (uint16_t)(m->owed - ok) : 0; }

bool sched_mark_due(const struct control_mark *m, pr_mono now)
{
    return now.ms >= m->until.ms + (uint64_t)m->owed * CONTROL_MS_PER_OWED;
}

static void resize(struct control_window *w, uint32_t size, pr_mono now)
{
    w->raised = size > w->size;
    w->candidate = PR_MIN(w->candidate, size);
    w->size = size;
    w->ok = 0;
    w->trial = DELAY_WATCHING;
    w->changed = now;
}

void sched_window_init(struct control_window *w, uint32_t size, pr_mono now)
{
    *w = (struct control_window){.size = size, .raised = true, .changed = now, .round_since = now};
}

static void meet_limit(struct control_window *w, uint32_t level, pr_mono now)
{
    if (w->raised || w->limit.level == 0)
        sched_mark_failed(&w->limit, 0, now);
    w->limit.level = level;
    w->by_delay = false;
}

static void note_loss(struct control_window *w, pr_mono now)
{
    /* A block of new connections shows only when the open ones have ended. */
    uint64_t within_ms = w->ok / w->size <= MESSAGES_PER_CONNECTION ? 4 * AFTER_PROBE_MS : AFTER_PROBE_MS;
    w->punished = w->punished || (w->limit.level != 0 && pr_mono_since(now, w->limit.at) < within_ms);
    w->fell = true;
}

static void meet_dip(struct control_window *w, uint32_t level, pr_mono now)
{
    struct control_mark *dip = &w->dip;
    bool deep = level <= w->proven / 2 || level + STRAYS_MAX < w->proven;
    if (dip->tries > STRAYS_MAX || (level < dip->level && deep))
        note_loss(w, now);
    if (dip->level == 0)
        *dip = (struct control_mark){.at = now};
    uint64_t age_ms = pr_mono_since(now, dip->at);
    if (dip->level == 0 || w->raised) {
        dip->tries++;
        dip->until = pr_mono_add(now, PR_MAX(w->punished ? age_ms / 2 : 2 * age_ms, (uint64_t)DIP_FIRST_MS));
    }
    dip->level = level;
    if (age_ms < (w->punished ? HOUR_MS : DIP_LASTS_MS))
        return;
    w->limit = *dip;
    sched_mark_failed(&w->limit, 0, now);
    w->proven = level;
    w->punished = w->by_delay = false;
    *dip = (struct control_mark){0};
}

/* The limit has fallen, and the receiver punishes excess: each way back would end in the next block. A host that comes
 * and goes also refuses the second connection, so that says little. */
static bool turns_again(struct control_window *w, uint32_t level, pr_mono now)
{
    if (!w->raised || level <= w->dip.level || pr_mono_since(now, w->changed) >= AFTER_PROBE_MS ||
        (level == 1 && w->proven > 3))
        return false;
    bool again = w->fell && level == w->turned_at;
    w->turned_at = level;
    w->fell = false;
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
    resize(w, level, now);
}

void sched_window_away(struct control_window *w, pr_mono now)
{
    if (w->worked && w->raised && w->size > PR_MAX(w->proven, 2U) && pr_mono_since(now, w->changed) < AFTER_PROBE_MS)
        meet_limit(w, w->size - 1, now);
    note_loss(w, now);
    w->dip = (struct control_mark){0};
    resize(w, 1, now);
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
    if (lost_ms < PUNISHED_FROM_MS || w->limit.tries < 2)
        return;
    w->limit.owed = CONTROL_COSTLY_PROBE;
    uint64_t ms = w->punished_before ? PUNISHED_AGAIN_MS : PR_MIN(lost_ms * PUNISHED_TIMES, (uint64_t)PUNISHED_MAX_MS);
    w->limit.until.ms = PR_MAX(w->limit.until.ms, now.ms + ms);
    w->punished_before = true;
}

/* A probe is one connection more, until that is proven. */
static uint32_t allowed_by(const struct control_mark *m, uint32_t size, pr_mono now)
{
    return m->level == 0 ? UINT32_MAX : m->level + (size == m->level && sched_mark_due(m, now));
}

static bool has_earned_more(const struct control_window *w, pr_mono now)
{
    if (w->careful)
        return w->ok >= w->size;
    return w->ok > w->size / 2 || pr_mono_since(now, w->changed) >= HUNG_MS ||
           (!w->worked && pr_mono_since(now, w->round_since) >= FIRST_MESSAGE_MS);
}

void sched_window_step(struct control_window *w, const struct control_report *r, bool may_rise, pr_mono now)
{
    w->ok += r->ok;
    w->round_ok += r->ok;
    w->worked = w->worked || r->ok > 0;
    sched_mark_pay(&w->limit, r->ok);
    if (!r->hungry && pr_mono_since(now, w->dip.until) >= DIP_UNTRIED_MS)
        w->dip = (struct control_mark){0};
    recover(w, now);
    if (!may_rise)
        return;
    if (w->worked)
        end_round(w, r->accepted, now);
    uint32_t most = PR_MIN(r->ceiling, PR_MIN(allowed_by(&w->limit, w->size, now), allowed_by(&w->dip, w->size, now)));
    if (!r->hungry || r->accepted < w->size || w->size >= most || !has_earned_more(w, now))
        return;
    uint32_t step =
        w->careful || w->limit.tries > 0 ? 1 : PR_MAX(w->size / (w->by_delay ? WARY_STEP_SHARE : STEP_SHARE), 1U);
    resize(w, PR_MIN(w->size + step, most), now);
    if (w->worked && (w->size == w->limit.level + 1 || w->size == w->dip.level + 1)) {
        w->candidate = w->size;
        w->round_ok = 0;
        w->round_since = now;
    }
}
