/* However a receiver counts, by a bucket or by the minute or hour, it has nothing left for us when it defers. So what
 * it has taken, over the time until it takes mail again, is its rate. */
#include "common/mail/smtp/throttle.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/sm.h"

enum {
    HOUR_MS = 3600 * 1000,
    TOLERATED = 20, /* deliveries that make up for one deferral */
    MARGIN = 20,    /* it stays below the measured rate by this share */
    EVIDENCE = 4,   /* so many messages are no accident */
    SAMPLE = 16,    /* messages that show a rate */
    MEMORY_S = 16,  /* of the shortest sample */
    FUTILE_CUTS = 8,
    STEP_MIN_MS = 5 * 1000,
    RISES = 12,               /* then the limit is gone */
    PATIENCE_MS = 300 * 1000, /* mail is held back no longer without clear, fresh evidence */
    TOLERANT_MS = HOUR_MS / 4,
};

#define TO(s) PR_SM_TO(THROTTLE_##s)
static const struct pr_sm_state states[THROTTLE_STATE_NR] = {
    [THROTTLE_OPEN] = {"open", TO(PACED) | TO(PAUSED), PR_SM_INITIAL},
    [THROTTLE_PACED] = {"paced", TO(OPEN) | TO(PACED) | TO(PAUSED) | TO(TOLERANT), 0},
    [THROTTLE_PAUSED] = {"paused", TO(OPEN) | TO(PACED) | TO(TOLERANT), 0},
    [THROTTLE_TOLERANT] = {"tolerant", TO(OPEN) | TO(PACED) | TO(PAUSED), 0},
};

static void move(struct mail_throttle *t, enum throttle_state to, const char *reason, int64_t now)
{
    pr_assert((states[t->state].next & PR_SM_TO(to)) != 0);
    pr_assert(to != THROTTLE_PACED || (t->level > 0 && t->step_ms > 0));
    t->state = to;
    t->reason = reason;
    t->since = now;
    t->excess = t->in_a_row = 0;
}

/* It doubles after every second probe. */
static uint32_t pause_ms(const struct mail_throttle *t, int64_t now)
{
    uint32_t ms = 2 * 1000;
    while (ms < THROTTLE_PAUSE_MAX_MS && 4 * (int64_t)ms <= now - t->since)
        ms *= 2;
    return ms;
}

/* It rises by 3, 6 and 12 %, and then by a quarter. */
static uint32_t paced(const struct mail_throttle *t, int64_t now)
{
    int64_t rises = t->level == 0 ? RISES : now < t->rises_at ? 0 : (now - t->rises_at) / t->step_ms + 1;
    uint64_t rate = t->level;
    if (rises >= RISES)
        return 0;
    for (int i = 0; i < rises; i++)
        rate += rate >> PR_MAX(5 - i, 2);
    return (uint32_t)PR_MIN(rate, (uint64_t)INT32_MAX);
}

uint32_t pr_throttle_per_hour(const struct mail_throttle *t, int64_t now)
{
    if (t->state == THROTTLE_PAUSED)
        return now - t->deferred_at < PATIENCE_MS ? HOUR_MS / pause_ms(t, now) : 0;
    return t->state == THROTTLE_PACED ? paced(t, now) : 0;
}

uint64_t pr_throttle_probe_in_ms(const struct mail_throttle *t, int64_t now)
{
    bool paused = t->state == THROTTLE_PAUSED;
    int64_t from = paused ? t->deferred_at : t->rises_at, every = paused ? pause_ms(t, now) : t->step_ms;
    return (uint64_t)(now < from ? from - now : every - (now - from) % every);
}

/* Nothing is forgotten during a pause, which is the price of the mail before it. */
static void sample(struct mail_throttle *t, uint32_t ok, int64_t now)
{
    float ms = (float)(now - t->sampled_at), memory = MEMORY_S * 1000;
    bool stale = t->sampled_at == 0 || (t->state == THROTTLE_OPEN && ms > THROTTLE_PAUSE_MAX_MS);
    for (struct throttle_sample *s = t->samples; s < t->samples + THROTTLE_SAMPLES; s++) {
        float kept = stale ? 0 : t->state == THROTTLE_PAUSED ? 1 : memory / (memory + ms);
        *s = (struct throttle_sample){s->taken * kept + (float)ok, (s->ms + ms) * kept};
        memory *= 4;
    }
    t->credible = t->state == THROTTLE_PACED || (t->credible && !stale);
    t->sampled_at = now;
}

static struct throttle_sample longest(const struct mail_throttle *t) { return t->samples[THROTTLE_SAMPLES - 1]; }

/* The receiver's period is unknown. A shorter sample misses some of its mail, and a longer one has idle times. */
static uint32_t measured(const struct mail_throttle *t, float unused_ms)
{
    float best = (float)HOUR_MS / THROTTLE_PAUSE_MAX_MS;
    for (const struct throttle_sample *s = t->samples; s < t->samples + THROTTLE_SAMPLES; s++)
        best = PR_MAX(best, s->taken * HOUR_MS / PR_MAX(s->ms - unused_ms, 1000.0F));
    return (uint32_t)PR_MIN(best, (float)INT32_MAX);
}

static void slow_down(struct mail_throttle *t, int64_t now)
{
    bool paused = t->state == THROTTLE_PAUSED, enough = longest(t).taken >= SAMPLE;
    uint32_t before = paced(t, paused ? t->since : now), rate = measured(t, paused ? (float)pause_ms(t, now) / 2 : 0);
    uint32_t cycle_ms = (uint32_t)PR_MIN(longest(t).ms, (float)HOUR_MS), step_max_ms = THROTTLE_PAUSE_MAX_MS / 2;
    uint32_t paused_ms = paused ? (uint32_t)PR_MIN(now - t->since, (int64_t)HOUR_MS) : 0;
    if (before != 0) /* some hosts count refused mail too, so a small sample may be far too low */
        rate = PR_MIN(enough ? rate : PR_MAX(rate, before / 3), before);
    rate -= rate / MARGIN;
    bool confirms = rate > t->level - t->level / 4 && rate < t->level + t->level / 3;
    if (confirms) /* one long pause may be an outage, but two are a quota */
        step_max_ms = PR_MAX(PR_MAX(step_max_ms, t->step_ms), PR_MAX(paused_ms / 2, EVIDENCE * HOUR_MS / rate));
    bool helped = longest(t).taken >= 2 * SAMPLE && rate >= t->level - t->level / MARGIN;
    t->futile_cuts =
        before == 0 || helped || paused_ms > THROTTLE_PAUSE_MAX_MS / 2 ? 0 : (uint16_t)(t->futile_cuts + 1);
    t->confirmed_ms = confirms ? PR_MIN(t->confirmed_ms + cycle_ms, (uint32_t)HOUR_MS) : 0;
    t->step_ms = PR_MIN(PR_MAX(cycle_ms / 2, before != 0 ? t->step_ms : (uint32_t)STEP_MIN_MS), step_max_ms);
    t->rises_at = now + STEP_MIN_MS + t->step_ms + t->confirmed_ms / 2;
    t->level = t->futile_cuts < FUTILE_CUTS ? PR_MAX(rate, (uint32_t)(HOUR_MS / THROTTLE_PAUSE_MAX_MS)) : 0;
    if (enough || paused_ms >= STEP_MIN_MS)
        memset(t->samples, 0, sizeof t->samples);
    if (t->level == 0)
        move(t, THROTTLE_TOLERANT, "slowing down has not reduced the deferrals", now);
    else
        move(t, THROTTLE_PACED, paused ? "mail is accepted again" : "too many recipients are deferred", now);
}

static void count(struct mail_throttle *t, uint32_t ok, const struct mail_pushback *p, int64_t now)
{
    bool tolerant = t->state == THROTTLE_TOLERANT;
    t->credible = t->credible || longest(t).taken >= 2 * SAMPLE;
    uint32_t n = PR_MIN(p->throttled + (t->credible ? p->deferred : 0), (uint32_t)UINT16_MAX);
    /* Much mail has more accidents, so a quarter of a second of it is added. */
    uint32_t enough = (EVIDENCE + (uint32_t)(t->samples[0].taken / MEMORY_S / 4)) * TOLERATED;
    if (t->excess < enough)
        t->calm_at = now;
    t->excess += n * (tolerant ? 1 : TOLERATED);
    t->excess -= PR_MIN(t->excess, ok);
    t->in_a_row = ok > 0 ? 0 : (uint16_t)(t->in_a_row + n);
    if (t->excess < enough)
        return;
    if (t->in_a_row >= EVIDENCE - 1)
        move(t, THROTTLE_PAUSED, "all recipients are deferred", now);
    else if (ok > 0 && now - t->calm_at >= 2 * (int64_t)p->message_ms)
        slow_down(t, now);
}

void pr_throttle_step(struct mail_throttle *t, uint32_t ok, const struct mail_pushback *p, int64_t now)
{
    t->reason = p->exempt > 0 ? "other mail is not deferred" : "time has passed";
    if (p->exempt > 0 && t->state == THROTTLE_PACED)
        t->rises_at = PR_MIN(t->rises_at, now) - (int64_t)PR_MIN(p->exempt, (uint32_t)RISES) * t->step_ms;
    if (t->state != THROTTLE_OPEN && pr_throttle_per_hour(t, now) == 0 &&
        (t->state != THROTTLE_TOLERANT || now - t->since >= TOLERANT_MS))
        move(t, THROTTLE_OPEN, t->reason, now);
    sample(t, ok, now);
    if (p->throttled > 0 || p->deferred > 0)
        t->deferred_at = now;
    if (t->state == THROTTLE_PAUSED && p->deferred > 0 && now - t->since >= PATIENCE_MS) {
        *t = (struct mail_throttle){.state = t->state};
        move(t, THROTTLE_TOLERANT, "the host may be greylisting", now);
    }
    if (now - t->since < 2 * (int64_t)p->message_ms)
        return; /* this mail began before the last change */
    if (t->state != THROTTLE_PAUSED)
        count(t, ok, p, now);
    else if (ok > 0 && longest(t).taken < EVIDENCE && paced(t, t->since) == 0)
        move(t, THROTTLE_OPEN, "mail is accepted again", now);
    else if (ok > 0)
        slow_down(t, now);
}

void pr_throttle_back_off(struct mail_throttle *t, uint64_t for_ms, int64_t now)
{
    if (longest(t).taken >= 2 * SAMPLE)
        t->level = measured(t, 0) / 4 * 3;
    else if (t->state != THROTTLE_PACED)
        return;
    t->step_ms = (uint32_t)PR_MIN(for_ms / 2 + 1, (uint64_t)PATIENCE_MS);
    t->rises_at = now + (int64_t)for_ms + t->step_ms;
    memset(t->samples, 0, sizeof t->samples);
    move(t, THROTTLE_PACED, "this rate has led to a back-off", now);
}

void pr_throttle_save(const struct mail_throttle *t, int64_t to_wall, struct mail_learned *row)
{
    row->per_hour = t->level;
    row->span_ms = t->step_ms;
    row->confirmed_ms = t->confirmed_ms;
    row->rises_ms = (uint64_t)(t->rises_at + to_wall);
    row->paused_ms = t->state == THROTTLE_PAUSED ? (uint64_t)(t->since + to_wall) : 0;
    row->taken = (uint64_t)longest(t).taken;
    row->taken_ms = (uint64_t)longest(t).ms;
}

/* A rate from release 0.4 has no rises_ms. */
void pr_throttle_load(struct mail_throttle *t, int64_t to_wall, const struct mail_learned *row)
{
    int64_t written = (int64_t)row->written_ms - to_wall;
    *t = (struct mail_throttle){.level = (uint32_t)PR_MIN(row->per_hour, (uint64_t)INT32_MAX),
                                .step_ms = PR_MAX((uint32_t)row->span_ms, 1U),
                                .confirmed_ms = (uint32_t)row->confirmed_ms,
                                .rises_at = row->rises_ms == 0 ? written + HOUR_MS : (int64_t)row->rises_ms - to_wall};
    if (row->paused_ms != 0) {
        t->samples[THROTTLE_SAMPLES - 1] = (struct throttle_sample){(float)row->taken, (float)row->taken_ms};
        t->sampled_at = t->deferred_at = written;
        move(t, THROTTLE_PAUSED, "stored", (int64_t)row->paused_ms - to_wall);
    } else if (t->level != 0) {
        move(t, THROTTLE_PACED, "time has passed", written);
    }
}
