/* However a receiver counts, by a bucket or by the minute or hour, it has nothing left for us when it defers. So what
 * it has taken, over the time until it takes mail again, is its rate.
 *
 * That holds only while mail waits: otherwise we would measure our own traffic. And an outage looks like a used-up
 * quota. So a rate doubles until the receiver defers again, and only a second measurement confirms it.
 *
 * Most limits count a minute's mail, and a doubling that fails there stops all mail for half a minute. So two patterns
 * confirm a rate at once. A quota is renewed a minute after its first message. A moving average takes a minute's mail
 * in one burst, and is full again as soon as we go on.
 *
 * A probe costs about ten deferrals at any rate, and a few messages measure little. So once rises of a low rate have
 * failed twice, it is a low limit: its steps count messages, it changes by small amounts, and it outlasts idle time. */
#include "common/mail/smtp/throttle.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/sm.h"

enum {
    MINUTE_MS = 60 * 1000,
    HOUR_MS = 60 * MINUTE_MS,
    TOLERATED = 20,  /* deliveries that make up for one deferral */
    MARGIN = 20,     /* it stays below the measured rate by this share */
    EVIDENCE = 4,    /* so many messages are no accident */
    LEAST_QUOTA = 6, /* messages in a minute */
    SAMPLE = 16,     /* messages that show a rate */
    MEMORY_S = 16,   /* of the shortest sample */
    MAILING_PER_HOUR = 9000,
    DOUBTED_CUTS = 6,
    FUTILE_CUTS = 8,
    STEP_MIN_MS = 5 * 1000,
    STEP_MAX_MS = THROTTLE_PAUSE_MAX_MS / 2, /* of an unconfirmed rate */
    OUTGROWN = 4,             /* after so many rises, a rate is too far from its level to count as confirmed */
    RISES = 12,               /* then the limit is gone */
    PATIENCE_MS = 300 * 1000, /* mail is held back no longer without clear, fresh evidence */
    TOLERANT_MS = HOUR_MS / 4,
};

/* Of a limit by the minute. */
enum {
    RENEWED_MS = MINUTE_MS + 1000, /* Postfix counts whole seconds */
    ROUND_MIN_MS = MINUTE_MS - 10 * 1000,
    ROUND_MAX_MS = MINUTE_MS + 10 * 1000,
    HICCUP_MS = 18 * 1000, /* a failure of 15 s and the wait for a probe */
    FIRST_PROBE_MS = 3500, /* it has its reply by then */
    HELD_MS = 110 * 1000,  /* until the first rise: one that fails costs deferrals, and stops all mail for a while */
    HELD_MESSAGES = 120,   /* at least */
    SMALL_MINUTE = 180,    /* so many messages may be just the burst that a limit by the second allows */
};

/* Of a low limit. */
enum {
    LOW_PER_HOUR = 4000,
    LOW_BURST = 300,
    LOW_AFTER_S = 180,
    LOW_FAILED_RISES = 2,
    LOW_STEP_MESSAGES = 30,
    LOW_STEP_MAX_MS = 2 * THROTTLE_PAUSE_MAX_MS,
    LOW_OUTGROWN = 8,
    LOW_EXEMPT_PER_STEP = 3,        /* its few deferrals often seem to spare some mail */
    LOW_PAUSE_MS = PATIENCE_MS / 2, /* a longer one is an outage, or a quota by the hour */
    LOW_IDLE_MS = HOUR_MS / 4,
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
    t->relapsed = t->since != 0 && now - t->since < MINUTE_MS;
    t->state = to;
    t->reason = reason;
    t->urgent = false;
    t->since = now;
    t->excess = t->in_a_row = 0;
    t->passed = 0;
    if (to != THROTTLE_PAUSED)
        t->doublings = 0;
    if (to == THROTTLE_OPEN || to == THROTTLE_TOLERANT)
        t->failed_rises = 0;
}

void pr_throttle_hurry(struct mail_throttle *t) { t->urgent = t->state == THROTTLE_PAUSED; }

/* Most pauses end with a quota's minute, and a login code is of use for only a few more. */
static uint32_t urgent_pause_max_ms(int64_t paused_ms)
{
    if (paused_ms >= PATIENCE_MS)
        return THROTTLE_URGENT_PAUSE_MAX_MS;
    return paused_ms < THROTTLE_PAUSE_MAX_MS ? 8 * 1000 : 10 * 1000;
}

static bool is_low_limit(const struct mail_throttle *t)
{
    return t->failed_rises >= LOW_FAILED_RISES && t->level != 0 && t->level < LOW_PER_HOUR;
}

static int64_t rises_by_clock(const struct mail_throttle *t, int64_t now)
{
    return t->level == 0 ? RISES : now < t->rises_at ? 0 : (now - t->rises_at) / t->step_ms + 1;
}

/* A low limit waits for the next mailing, at the last rate that had lasted for a step. */
static bool is_kept(const struct mail_throttle *t, int64_t now)
{
    return is_low_limit(t) && now - t->sampled_at > LOW_IDLE_MS && rises_by_clock(t, t->sampled_at) <= LOW_OUTGROWN;
}

static int64_t rises_by(const struct mail_throttle *t, int64_t now)
{
    if (!is_kept(t, now))
        return rises_by_clock(t, now);
    return t->state == THROTTLE_PAUSED ? 0 : PR_MAX(rises_by_clock(t, t->sampled_at) - 1, (int64_t)0);
}

static uint32_t doubled_level(const struct mail_throttle *t)
{
    return (uint32_t)PR_MIN((uint64_t)t->level << t->doublings, (uint64_t)INT32_MAX);
}

/* It rises by 3, 6 and 12 %, and then by a quarter. */
static uint32_t paced(const struct mail_throttle *t, int64_t now)
{
    int64_t rises = rises_by(t, now);
    uint64_t rate = doubled_level(t);
    if (rises >= RISES)
        return 0;
    for (int i = 0; i < rises; i++)
        rate += rate >> PR_MAX(5 - i, 2);
    return (uint32_t)PR_MIN(rate, (uint64_t)INT32_MAX);
}

/* Probes must be well below a low rate that the host has just refused, because it may count them. After futile cuts
 * the deferrals are probably chance, and any probe may pass. */
static uint32_t least_pause_ms(const struct mail_throttle *t)
{
    if (is_low_limit(t))
        return PR_MIN((uint32_t)EVIDENCE * HOUR_MS / t->level, (uint32_t)STEP_MAX_MS);
    uint32_t refused = t->doubted_cuts > 0 || t->futile_cuts >= 2 ? 0 : paced(t, t->since);
    return refused == 0 ? 0 : PR_MIN((uint32_t)EVIDENCE * HOUR_MS / refused, 8000U);
}

/* It doubles after every second probe. If the mail may have used up a quota by the minute, it doubles after each probe
 * up to 8 s, and one probe goes out as that minute ends. */
static uint32_t pause_ms(const struct mail_throttle *t, int64_t now)
{
    uint32_t ms = 2 * 1000, least_ms = least_pause_ms(t);
    int64_t left_ms = RENEWED_MS - ((int64_t)t->round.ms + t->deferred_at - t->sampled_at);
    bool awaits = t->round.taken >= 2 * SAMPLE && (t->for_volume || t->renewed) && left_ms > -THROTTLE_REPORT_MS;
    while (ms < (awaits ? 8 * 1000 : THROTTLE_PAUSE_MAX_MS) &&
           ((awaits ? 2 : 4) * (int64_t)ms <= now - t->since || ms < least_ms))
        ms *= 2;
    if (awaits && left_ms < ms)
        return (uint32_t)PR_MAX(left_ms + 100, INT64_C(1000)); /* the last probe left before its reply came */
    return t->urgent ? PR_MIN(ms, urgent_pause_max_ms(now - t->since)) : ms;
}

uint32_t pr_throttle_per_hour(const struct mail_throttle *t, int64_t now)
{
    if (is_kept(t, now))
        return paced(t, now);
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

/* The path is busy while mail waits and gets replies, or while it uses most of its rate. */
static void stay_busy(struct mail_throttle *t, uint32_t ok, const struct mail_pushback *p, bool waits, int64_t now)
{
    uint32_t rate = pr_throttle_per_hour(t, now);
    int64_t replies = (int64_t)ok + p->throttled + p->deferred, gap_ms = rate == 0 ? 0 : HOUR_MS / rate;
    int64_t next_reply = now + 2 * (THROTTLE_REPORT_MS + gap_ms + p->message_ms);
    bool begins = now >= t->busy_until && (waits || rate != 0);
    bool paused = t->state == THROTTLE_PAUSED;
    if (paused && waits) /* not every probe is reported */
        t->busy_until = now + PATIENCE_MS;
    else if (begins || (replies > 0 && (waits || paused)))
        t->busy_until = next_reply;
    else if (rate != 0)
        t->busy_until = PR_MIN(t->busy_until + replies * HOUR_MS / rate * 4 / 3, next_reply);
}

static struct throttle_sample extended(struct throttle_sample s, uint32_t ok, float ms, float kept)
{
    return (struct throttle_sample){s.taken * kept + (float)ok, (s.ms + ms) * kept};
}

/* Nothing is forgotten during a pause, which is the price of the mail before it. */
static void sample(struct mail_throttle *t, uint32_t ok, int64_t now)
{
    float ms = (float)(now - t->sampled_at), memory = MEMORY_S * 1000, kept = 0;
    bool stale = t->sampled_at == 0 || (t->state == THROTTLE_OPEN && ms > THROTTLE_PAUSE_MAX_MS);
    for (struct throttle_sample *s = t->samples; s < t->samples + THROTTLE_SAMPLES; s++) {
        kept = stale ? 0 : t->state == THROTTLE_PAUSED ? 1 : memory / (memory + ms);
        *s = extended(*s, ok, ms, kept);
        memory *= 4;
    }
    t->busy = now < t->busy_until ? extended(t->busy, ok, ms, kept) : (struct throttle_sample){0};
    t->round = extended(t->round, ok, ms, stale ? 0 : 1);
    t->renewed = t->renewed && !stale;
    t->excess_ms = (uint16_t)PR_MIN(t->excess_ms + ms, (float)UINT16_MAX);
    t->relapsed = t->relapsed && now < t->busy_until;
    t->credible = t->state == THROTTLE_PACED || (t->credible && !stale);
    t->sampled_at = now;
}

static struct throttle_sample longest(const struct mail_throttle *t) { return t->samples[THROTTLE_SAMPLES - 1]; }

static void forget_samples(struct mail_throttle *t)
{
    memset(t->samples, 0, sizeof t->samples);
    t->busy = (struct throttle_sample){0};
}

/* False: the samples show how much mail we had, and the receiver may take far more. */
static bool was_busy(const struct mail_throttle *t)
{
    return t->busy.taken >= 2 * SAMPLE || (2 * t->busy.taken >= longest(t).taken && 2 * t->busy.ms >= longest(t).ms);
}

static float rate_of(struct throttle_sample s, float unused_ms)
{
    return s.taken * HOUR_MS / PR_MAX(s.ms - unused_ms, 1000.0F);
}

/* None of a mailing waits if the application submits it no faster than it leaves. */
static bool was_mailing(const struct mail_throttle *t)
{
    const struct throttle_sample s = t->samples[1];
    return was_busy(t) || (s.taken >= 2 * SAMPLE && rate_of(s, 0) >= MAILING_PER_HOUR);
}

/* It may have begun only seconds ago. */
static bool was_burst(const struct mail_throttle *t)
{
    return was_mailing(t) || (paced(t, t->since) == 0 && t->samples[0].taken >= 3 * SAMPLE);
}

static uint32_t times_sixty(float per_minute) { return (uint32_t)PR_MIN(60 * per_minute, (float)INT32_MAX); }

/* The receiver's period is unknown. A shorter sample misses some of its mail, and a longer one has idle times. */
static uint32_t measured(const struct mail_throttle *t, float unused_ms)
{
    float best = PR_MAX((float)HOUR_MS / THROTTLE_PAUSE_MAX_MS, rate_of(t->busy, unused_ms));
    for (size_t i = 0; i < THROTTLE_SAMPLES; i++)
        best = PR_MAX(best, rate_of(t->samples[i], unused_ms));
    return (uint32_t)PR_MIN(best, (float)INT32_MAX);
}

uint32_t pr_throttle_learned_per_hour(const struct mail_throttle *t, int64_t now)
{
    uint32_t probes = pr_throttle_per_hour(t, now);
    if (t->state != THROTTLE_PAUSED || probes == 0)
        return probes;
    float in_a_minute = t->round.ms <= ROUND_MAX_MS ? t->round.taken : t->samples[1].taken;
    uint32_t rate = paced(t, t->since) != 0 ? t->level : times_sixty(in_a_minute);
    return PR_MAX(probes, now - t->since <= MINUTE_MS ? rate : PR_MIN(rate, measured(t, 0)));
}

/* A passing failure in occasional mail can give similar measurements twice. A limit that is hardly above what the
 * receiver has just been taking is the less likely cause. */
static void begin_doubt(struct mail_throttle *t)
{
    t->doubted_cuts = was_burst(t) || longest(t).taken < 1 ? 0 : DOUBTED_CUTS;
    t->doubted_per_minute = (uint16_t)PR_MIN(3 * rate_of(longest(t), 0) / 60, (float)UINT16_MAX);
}

static uint32_t paused_for_ms(const struct mail_throttle *t, int64_t now)
{
    return t->state == THROTTLE_PAUSED ? (uint32_t)PR_MIN(now - t->since, (int64_t)HOUR_MS) : 0;
}

/* The level has passed its trial, and twice that has gained little. A low limit shows this after very few messages. */
static bool doubling_has_failed(const struct mail_throttle *t, uint32_t rate)
{
    return t->state == THROTTLE_PACED && t->doublings > 0 && rate >= t->level - t->level / 8 &&
           rate < t->level + t->level / 3;
}

/* The receiver has deferred near the last level again, or has ended a rise with too short a pause to distort `rate`. */
static bool is_confirmed(const struct mail_throttle *t, uint32_t rate, uint32_t before, uint32_t paused_ms)
{
    bool telling = longest(t).taken >= 2 * SAMPLE || paused_ms >= STEP_MAX_MS / 2 || t->confirmed_ms != 0;
    bool near = rate > t->level - t->level / 4 && rate < t->level + t->level / 3;
    bool ends_rise = before != 0 && rate > PR_MAX(t->level, before / 3) && 4 * (float)paused_ms < t->busy.ms;
    bool tried = (uint64_t)t->trial_ms * t->level / HOUR_MS >= SAMPLE / 2; /* fewer messages may pass by chance */
    return was_mailing(t) && (telling ? near || ends_rise : tried && doubling_has_failed(t, rate));
}

/* The receiver takes mail again a minute after the first message, or after the last pause. Few outages end so. Only
 * probes show when a pause ends, so the second of these minutes is less exact. */
static bool fits_quota_by_minute(const struct mail_throttle *t, uint32_t paused_ms)
{
    if (t->round.taken < 2 * SAMPLE || t->round.ms > (float)PR_MIN(RENEWED_MS + paused_ms, (uint32_t)ROUND_MAX_MS))
        return false;
    if (paused_ms > HICCUP_MS)
        return (t->for_volume || t->renewed) && t->round.ms > ROUND_MIN_MS;
    float earliest_ms = (float)(MINUTE_MS - t->renewed * THROTTLE_REPORT_MS);
    if (!t->for_volume || t->state != THROTTLE_PAUSED || t->round.ms < earliest_ms)
        return false;
    /* Any failure near the end of the minute fits a pause of one probe, unless we were pacing at about that quota. */
    if (paused_ms <= FIRST_PROBE_MS && (!t->renewed || paced(t, t->since) / 3 > times_sixty(t->round.taken)))
        return false;
    bool steady = was_mailing(t) && measured(t, 0) / 3 * 2 < times_sixty(t->round.taken);
    return steady || (!t->renewed && paused_ms >= STEP_MIN_MS && t->round.taken >= 3 * SAMPLE);
}

/* A moving average that was full has room again after such a pause. */
static bool is_brief(const struct mail_throttle *t, uint32_t paused_ms)
{
    return paused_ms < (t->for_volume ? HICCUP_MS : STEP_MIN_MS);
}

/* The receiver defers again right after a cut. The few messages in between measure little, but they fit a moving
 * average that allows as many in a minute as it has just taken. */
static bool fits_mean_by_minute(const struct mail_throttle *t, uint32_t before)
{
    struct throttle_sample s = longest(t);
    float expected = (float)t->first_minute * s.ms / MINUTE_MS;
    if (!t->for_volume && !was_busy(t)) /* after idle time, a passing failure is more likely */
        return false;
    return t->first_minute >= 2 * SAMPLE && t->confirmed_ms == 0 && t->doublings == 0 &&
           before / 90 > t->first_minute && s.taken < 2 * SAMPLE && s.taken <= 1.5F * expected + EVIDENCE;
}

/* It has taken a little more than a full average has room for. So the limit may be by the second, and far higher. */
static bool mean_is_uncertain(const struct mail_throttle *t, uint32_t before)
{
    float room = (float)t->first_minute * longest(t).ms / MINUTE_MS;
    return t->first_minute < SMALL_MINUTE && before / 5 * 2 > times_sixty(t->first_minute) &&
           longest(t).taken > room + 2;
}

/* 0: nothing shows a limit by the minute. */
static uint32_t limit_by_minute(const struct mail_throttle *t, uint32_t before, uint32_t paused_ms)
{
    if (fits_quota_by_minute(t, paused_ms))
        return times_sixty(t->round.taken - 1); /* the last one was the probe */
    if (paused_ms > (t->drains_slowly ? HICCUP_MS : FIRST_PROBE_MS) || !fits_mean_by_minute(t, before))
        return 0;
    /* The average is full, and only a lower rate makes room in it. */
    float shown = (longest(t).taken - EVIDENCE) * MINUTE_MS / (longest(t).ms + THROTTLE_REPORT_MS);
    return times_sixty(PR_MAX(0.9F * t->first_minute, shown));
}

/* The first cut measures a burst. If a moving average has ended it, going on at that speed would cost many deferrals.
 * Returns the highest rate to try. */
static uint32_t note_burst(struct mail_throttle *t, uint32_t paused_ms)
{
    t->first_minute = was_burst(t) ? (uint16_t)PR_MIN(t->samples[1].taken, (float)UINT16_MAX) : 0;
    t->drains_slowly = paused_ms > FIRST_PROBE_MS;
    bool may_be_full = t->state == THROTTLE_PAUSED && t->first_minute >= 2 * SAMPLE && is_brief(t, paused_ms);
    return may_be_full && t->first_minute < UINT16_MAX ? 3 * times_sixty(t->first_minute) : UINT32_MAX;
}

/* A doubling that fails costs another pause, so it waits for that long, and twice as long after each further cut.
 * Waiting helps only with quotas by the minute, which cannot explain a much longer pause. */
static uint32_t next_trial_ms(const struct mail_throttle *t, uint32_t rate, bool was_paced, uint32_t paused_ms)
{
    if (paused_ms > MINUTE_MS + STEP_MAX_MS)
        return STEP_MIN_MS;
    uint32_t ms = was_paced && paused_ms < 2 * STEP_MIN_MS ? 2 * t->trial_ms : STEP_MIN_MS;
    /* The next trial must be long enough to confirm the level. Deferrals without a reason may be a passing failure. */
    if (t->for_volume && doubling_has_failed(t, rate))
        ms = PR_MAX(ms, (uint32_t)SAMPLE * HOUR_MS / rate);
    return PR_MIN(PR_MAX(was_mailing(t) ? ms : THROTTLE_REPORT_MS / 4, paused_ms), (uint32_t)MINUTE_MS);
}

/* A host that counts the last 60 seconds takes next to nothing after a burst, and then as much again. */
static bool may_be_far_too_low(const struct mail_throttle *t, uint32_t rate, uint32_t before)
{
    return before >= LOW_PER_HOUR && (t->guessed || rate < times_sixty(t->first_minute) / 2);
}

/* Rises also fail while a host defers at random. So they count only after some minutes, or after an hour if the host
 * has taken more than a low limit's burst. After a level that has lasted for those minutes, one is enough. */
static void count_failed_rises(struct mail_throttle *t, uint32_t rate, uint32_t before, bool telling)
{
    uint32_t uncounted_s = t->uncounted_s - PR_MIN((uint32_t)t->uncounted_s, (uint32_t)(t->busy.ms / 1000));
    if (before == 0 || rate >= LOW_PER_HOUR)
        uncounted_s = PR_MAX(uncounted_s, longest(t).taken > LOW_BURST ? HOUR_MS / 1000U : LOW_AFTER_S);
    t->uncounted_s = is_low_limit(t) ? 0 : (uint16_t)uncounted_s;
    if (!is_low_limit(t) && (!telling || uncounted_s > 0))
        t->failed_rises = 0;
    else if (before > t->level)
        t->failed_rises =
            (uint8_t)PR_MIN(t->failed_rises + 1 + (t->busy.ms >= LOW_AFTER_S * 1000), LOW_FAILED_RISES + 1);
    else if (t->failed_rises > 0 && t->busy.taken < SAMPLE)
        t->failed_rises--;
}

/* The mean since the last cut is too low if the host counts refused mail, or if the rate began far below its limit. */
static uint32_t next_low_level(const struct mail_throttle *t, uint32_t before)
{
    if (before == 0 || !was_busy(t))
        return t->level;
    uint32_t mean = (uint32_t)PR_MIN(rate_of(t->busy, 0), (float)before);
    uint32_t level = PR_MAX(mean - mean / MARGIN, PR_MIN(before, 2 * t->level) / 3 * 2);
    return PR_MIN(level, before - before / 10);
}

static uint32_t low_step_ms(uint32_t rate)
{
    return PR_MAX(PR_MIN((uint32_t)LOW_STEP_MESSAGES * HOUR_MS / rate, (uint32_t)LOW_STEP_MAX_MS),
                  (uint32_t)STEP_MAX_MS);
}

/* The time for which the receiver has kept to about this level. */
static uint32_t confirmed_at(const struct mail_throttle *t, uint32_t level)
{
    return level > t->level + t->level / 8 || level < t->level - t->level / 4 ? 0 : t->confirmed_ms;
}

/* Chance lets a cut seem to help now and then, so that takes back only one of them. */
static void count_futile_cuts(struct mail_throttle *t, uint32_t rate, uint32_t before, uint32_t paused_ms)
{
    bool sinks = rate < t->level - t->level / MARGIN; /* a low limit has small samples, but its level does not sink */
    if (before == 0 || paused_ms > THROTTLE_PAUSE_MAX_MS / 2 + 2 * least_pause_ms(t))
        t->futile_cuts = 0;
    else if ((longest(t).taken >= 2 * SAMPLE && !sinks) || doubling_has_failed(t, rate))
        t->futile_cuts = (uint8_t)PR_MAX(t->futile_cuts - 1, 0);
    else if (sinks)
        t->futile_cuts++;
}

static void slow_down(struct mail_throttle *t, uint32_t rate, int64_t now)
{
    bool paused = t->state == THROTTLE_PAUSED, enough = longest(t).taken >= SAMPLE;
    uint32_t before = paced(t, paused ? t->since : now), paused_ms = paused_for_ms(t, now);
    float cycle = was_mailing(t) && !was_busy(t) ? t->samples[1].ms : t->busy.ms;
    uint32_t cycle_ms = (uint32_t)PR_MIN(cycle, (float)HOUR_MS), step_max_ms = STEP_MAX_MS;
    if (before != 0) /* some hosts count refused mail too, so a small sample may be far too low */
        rate = PR_MIN(enough ? rate : PR_MAX(rate, before / 3), before);
    uint32_t by_minute = limit_by_minute(t, before, paused_ms);
    if (by_minute != 0 && !fits_quota_by_minute(t, paused_ms) && mean_is_uncertain(t, before)) {
        rate = PR_MIN(rate, 2 * times_sixty(t->first_minute));
        by_minute = 0;
    }
    if (by_minute != 0) {
        rate = by_minute;
        t->doubted_cuts = 0;
        t->step_ms = STEP_MAX_MS;
    }
    rate -= rate / MARGIN;
    bool doubted = t->doubted_cuts > 0 && rate / 60 < t->doubted_per_minute;
    bool by_chance = doubted || t->futile_cuts >= FUTILE_CUTS / 2;
    bool confirms = by_minute != 0 || (!by_chance && is_confirmed(t, rate, before, paused_ms));
    uint32_t most = before == 0 ? note_burst(t, paused_ms) : UINT32_MAX;
    rate = confirms ? rate : PR_MIN(rate, most);
    /* A limit by the second takes every other message at twice the level, even if it is well above that level. */
    if (!confirms && doubling_has_failed(t, rate) && rate >= t->level - t->level / MARGIN)
        rate = PR_MAX(rate, t->level + t->level / 8);
    if (t->doubted_cuts > 0)
        t->doubted_cuts--;
    bool was_low = is_low_limit(t);
    count_failed_rises(t, rate, before, was_busy(t) && !by_chance && paused_ms <= LOW_PAUSE_MS);
    bool low = is_low_limit(t);
    if (low) {
        rate = was_low ? next_low_level(t, before) : PR_MAX(rate, t->level);
        t->confirmed_ms = confirmed_at(t, rate);
    }
    confirms = confirms || low;
    if (confirms) /* one long pause may be an outage, but two are a quota */
        step_max_ms = PR_MAX(PR_MAX(step_max_ms, t->step_ms), PR_MAX(paused_ms / 2, EVIDENCE * HOUR_MS / rate));
    count_futile_cuts(t, rate, before, paused_ms);
    t->guessed = by_minute != 0 ? t->confirmed_ms == 0 && !low : t->guessed && before != 0 && !confirms && !enough;
    t->confirmed_ms = confirms ? PR_MIN(t->confirmed_ms + cycle_ms + 1, (uint32_t)HOUR_MS) : 0;
    t->step_ms =
        PR_MIN(PR_MAX(cycle_ms / 2, before != 0 || confirms ? t->step_ms : (uint32_t)STEP_MIN_MS), step_max_ms);
    t->step_ms = low ? low_step_ms(rate) : t->step_ms;
    t->trial_ms = PR_MAX(next_trial_ms(t, rate, before != 0, paused_ms), confirms ? t->step_ms : 0);
    if (!confirms && !enough && may_be_far_too_low(t, rate, before))
        t->trial_ms = PR_MIN(t->trial_ms, 2U * STEP_MIN_MS);
    if (doubted || by_minute != 0)
        t->trial_ms = PR_MIN(t->trial_ms, doubted ? STEP_MIN_MS : STEP_MAX_MS / 2U);
    uint32_t held_ms = by_minute != 0 ? PR_MAX((uint32_t)HELD_MESSAGES * HOUR_MS / rate, (uint32_t)HELD_MS) : 0;
    t->rises_at = now + PR_MAX(STEP_MIN_MS + t->step_ms + t->confirmed_ms / 2, held_ms);
    t->level = t->futile_cuts < FUTILE_CUTS ? PR_MAX(rate, (uint32_t)(HOUR_MS / THROTTLE_PAUSE_MAX_MS)) : 0;
    if (before != 0 && (confirms || enough))
        t->first_minute = 0;
    if (enough || paused_ms >= STEP_MIN_MS)
        forget_samples(t);
    if (t->level == 0)
        move(t, THROTTLE_TOLERANT, "slowing down has not reduced the deferrals", now);
    else
        move(t, THROTTLE_PACED, paused ? "mail is accepted again" : "too many recipients are deferred", now);
}

/* The pause has measured nothing. */
static void reopen(struct mail_throttle *t, int64_t now)
{
    t->level = t->confirmed_ms = 0;
    t->busy = (struct throttle_sample){0};
    t->busy_until = now; /* or a trickle would count as waiting mail for minutes */
    move(t, THROTTLE_OPEN, "mail is accepted again", now);
}

/* After a rise we expect a pause, and allow for an inexact measurement. */
static bool contradicts_level(const struct mail_throttle *t, uint32_t rate)
{
    uint32_t error = rises_by(t, t->since) > 0 ? t->level / 8 : 0;
    return t->confirmed_ms != 0 && t->doublings == 0 && rate < t->level - error;
}

/* The pause was longer than the confirmed level explains. If that was no outage, the next one lowers the level. */
static void resume(struct mail_throttle *t, int64_t now)
{
    t->confirmed_ms = 0;
    t->trial_ms = STEP_MAX_MS;
    t->rises_at = now + t->step_ms;
    forget_samples(t);
    move(t, THROTTLE_PACED, "mail is accepted again", now);
}

static void end_pause(struct mail_throttle *t, int64_t now)
{
    uint32_t rate = measured(t, (float)pause_ms(t, now) / 2), paused_ms = paused_for_ms(t, now);
    bool was_paced = paced(t, t->since) != 0;
    if (paused_ms > LOW_PAUSE_MS)
        t->failed_rises = 0;
    bool low = was_paced && is_low_limit(t);
    bool by_minute = fits_quota_by_minute(t, paused_ms) || (was_burst(t) && is_brief(t, paused_ms));
    if (was_paced && !low && (paused_ms >= STEP_MIN_MS || t->busy.ms >= STEP_MAX_MS) && contradicts_level(t, rate))
        resume(t, now);
    else if ((was_paced || longest(t).taken >= EVIDENCE) && (was_busy(t) || t->relapsed || low || by_minute))
        slow_down(t, rate, now);
    else
        reopen(t, now);
    t->round = (struct throttle_sample){0};
    t->renewed = true;
}

/* It counts messages, because a rate that is not used proves nothing. Each success makes a limit less likely, so the
 * trials get shorter. */
static void speed_up(struct mail_throttle *t, uint32_t ok, const struct mail_pushback *p, int64_t now)
{
    int outgrown = is_low_limit(t) ? LOW_OUTGROWN : OUTGROWN;
    if (t->state != THROTTLE_PACED || (t->confirmed_ms != 0 && rises_by(t, now) < outgrown))
        return;
    uint64_t trial_ms = PR_MAX((uint64_t)t->trial_ms >> t->doublings, THROTTLE_REPORT_MS + 2 * (uint64_t)p->message_ms);
    t->passed += ok;
    t->passed -= (uint32_t)PR_MIN((uint64_t)t->passed, ((uint64_t)p->throttled + p->deferred) * TOLERATED);
    uint64_t passed_ms = (uint64_t)t->passed * HOUR_MS / PR_MAX(paced(t, now), 1U);
    if (passed_ms < trial_ms)
        return;
    t->samples[0] = (struct throttle_sample){(float)t->passed, (float)passed_ms}; /* before it, we were the limit */
    if (doubled_level(t) < INT32_MAX)
        t->doublings++;
    if (is_low_limit(t))
        t->failed_rises = 0;
    t->passed = 0;
    t->reason = "nothing is deferred";
}

static void count(struct mail_throttle *t, uint32_t ok, const struct mail_pushback *p, int64_t now)
{
    bool tolerant = t->state == THROTTLE_TOLERANT;
    t->credible = t->credible || longest(t).taken >= 2 * SAMPLE;
    uint32_t n = PR_MIN(p->throttled + (t->credible ? p->deferred : 0), (uint32_t)UINT16_MAX);
    /* Much mail has more accidents, so a quarter of a second of it is added. */
    uint32_t enough = (EVIDENCE + (uint32_t)(t->samples[0].taken / MEMORY_S / 4)) * TOLERATED;
    if (t->excess < enough)
        t->excess_ms = 0;
    t->excess += n * (tolerant ? 1 : TOLERATED);
    t->excess -= PR_MIN(t->excess, ok);
    /* A deferral is quicker than a delivery, so a few successes among many deferrals began before them. */
    t->in_a_row = n / EVIDENCE < ok ? 0 : (uint16_t)(t->in_a_row + n);
    if (t->excess < enough) {
        speed_up(t, ok, p, now);
        return;
    }
    if (t->state == THROTTLE_OPEN && (t->since == 0 || now - t->since >= MINUTE_MS)) {
        begin_doubt(t);
        t->hastened = false;
    }
    t->misled = t->hastened && t->in_a_row >= EVIDENCE - 1;
    if (t->in_a_row >= EVIDENCE - 1)
        move(t, THROTTLE_PAUSED, "all recipients are deferred", now);
    else if (ok > 0 && t->excess_ms / 2U >= PR_MIN(p->message_ms, UINT16_MAX / 2U))
        slow_down(t, measured(t, 0), now);
}

/* A host that greylists accepts no probe. One such reply proves little, because a mailbox may be checked first. */
static bool probes_are_answered(struct mail_throttle *t, const struct mail_pushback *p)
{
    t->in_a_row = p->throttled > 0 || p->deferred > 0 ? 0 : (uint16_t)(t->in_a_row + p->answered);
    return t->in_a_row >= 2;
}

static void continue_low_limit(struct mail_throttle *t, int64_t now)
{
    uint32_t level = paced(t, now);
    t->confirmed_ms = PR_MAX(confirmed_at(t, level), (uint32_t)STEP_MIN_MS);
    t->level = level;
    t->rises_at = now + 2 * (int64_t)t->step_ms + t->confirmed_ms / 2;
    t->sampled_at = 0;
    move(t, THROTTLE_PACED, "mail has come again", now);
}

static void rise_sooner(struct mail_throttle *t, uint32_t exempt, int64_t now)
{
    t->hastened = true;
    int64_t ms = (int64_t)PR_MIN(exempt, (uint32_t)RISES) * t->step_ms;
    t->rises_at = is_low_limit(t) ? t->rises_at - ms / LOW_EXEMPT_PER_STEP : PR_MIN(t->rises_at, now) - ms;
}

void pr_throttle_step(struct mail_throttle *t, uint32_t ok, const struct mail_pushback *p, bool waits, int64_t now)
{
    if (is_kept(t, now))
        continue_low_limit(t, now);
    if (t->guessed && t->state == THROTTLE_PACED && now - t->sampled_at >= MINUTE_MS)
        t->confirmed_ms = 0; /* the next mailing must show it again */
    t->reason = p->exempt > 0 ? "other mail is not deferred" : "time has passed";
    if (p->exempt > 0 && t->state == THROTTLE_PACED && !t->misled)
        rise_sooner(t, p->exempt, now);
    if (t->state != THROTTLE_OPEN && pr_throttle_per_hour(t, now) == 0 &&
        (t->state != THROTTLE_TOLERANT || now - t->since >= TOLERANT_MS))
        move(t, THROTTLE_OPEN, t->reason, now);
    sample(t, ok, now);
    if (p->throttled > 0 || p->deferred > 0) {
        t->deferred_at = now;
        t->for_volume = p->deferred == 0;
    }
    if (t->state == THROTTLE_PAUSED && p->deferred > 0 && now - t->since >= PATIENCE_MS) {
        *t = (struct mail_throttle){.state = t->state};
        move(t, THROTTLE_TOLERANT, "the host may be greylisting", now);
    }
    bool fresh = now - t->since >= 2 * (int64_t)p->message_ms;           /* this mail began after the last change */
    bool resumed = t->renewed && t->round.ms <= (float)(now - t->since); /* then no earlier mail is under way */
    if ((fresh || resumed) && t->state != THROTTLE_PAUSED)
        count(t, ok, p, now);
    else if (fresh && (ok > 0 || probes_are_answered(t, p)))
        end_pause(t, now);
    stay_busy(t, ok, p, waits, now);
    t->credible = t->credible || longest(t).taken >= LEAST_QUOTA;
}

static uint32_t first_trial_ms(const struct mail_throttle *t)
{
    return t->confirmed_ms != 0 ? t->step_ms : PR_MIN(t->step_ms / 4, (uint32_t)STEP_MAX_MS);
}

void pr_throttle_back_off(struct mail_throttle *t, uint64_t for_ms, int64_t now)
{
    if (longest(t).taken >= 2 * SAMPLE && (was_busy(t) || t->state != THROTTLE_PACED)) {
        t->level = measured(t, 0) / 4 * 3;
        /* Another back-off is too high a price for confirming a rate that has neither idle time nor a pause in it. */
        t->confirmed_ms = was_busy(t) && t->state != THROTTLE_PAUSED ? STEP_MIN_MS : 0;
    } else if (t->state != THROTTLE_PACED) {
        return;
    }
    t->guessed = false;
    t->step_ms = (uint32_t)PR_MIN(for_ms / 2 + 1, (uint64_t)PATIENCE_MS);
    t->rises_at = now + (int64_t)for_ms + t->step_ms;
    t->trial_ms = first_trial_ms(t);
    forget_samples(t);
    move(t, THROTTLE_PACED, "this rate has led to a back-off", now);
}

void pr_throttle_save(const struct mail_throttle *t, int64_t to_wall, struct mail_learned *row)
{
    const struct throttle_sample best = rate_of(t->busy, 0) > rate_of(longest(t), 0) ? t->busy : longest(t);
    row->per_hour = t->state != THROTTLE_PAUSED ? doubled_level(t) : was_busy(t) || is_low_limit(t) ? t->level : 0;
    row->failed_rises = t->failed_rises;
    row->span_ms = t->step_ms;
    row->confirmed_ms = t->doublings == 0 ? t->confirmed_ms : 0;
    row->rises_ms = (uint64_t)(t->rises_at + to_wall);
    row->paused_ms = t->state == THROTTLE_PAUSED ? (uint64_t)(t->since + to_wall) : 0;
    row->taken = was_busy(t) ? (uint64_t)best.taken : 0;
    row->taken_ms = (uint64_t)best.ms;
}

/* A rate from release 0.4 has no rises_ms. */
void pr_throttle_load(struct mail_throttle *t, int64_t to_wall, const struct mail_learned *row)
{
    int64_t written = (int64_t)row->written_ms - to_wall;
    *t = (struct mail_throttle){.level = (uint32_t)PR_MIN(row->per_hour, (uint64_t)INT32_MAX),
                                .step_ms = PR_MAX((uint32_t)row->span_ms, 1U),
                                .confirmed_ms = (uint32_t)row->confirmed_ms,
                                .failed_rises = (uint8_t)PR_MIN(row->failed_rises, (uint64_t)UINT8_MAX),
                                .rises_at = row->rises_ms == 0 ? written + HOUR_MS : (int64_t)row->rises_ms - to_wall};
    t->uncounted_s = t->failed_rises == 0 ? LOW_AFTER_S : 0;
    t->trial_ms = first_trial_ms(t);
    if (row->paused_ms != 0) {
        t->busy = t->samples[THROTTLE_SAMPLES - 1] = (struct throttle_sample){(float)row->taken, (float)row->taken_ms};
        t->round = t->busy;
        t->sampled_at = t->deferred_at = written;
        move(t, THROTTLE_PAUSED, "stored", (int64_t)row->paused_ms - to_wall);
        t->busy_until = written + 2 * (int64_t)pause_ms(t, written) + STEP_MAX_MS; /* an election takes time too */
    } else if (t->level != 0) {
        t->sampled_at = is_low_limit(t) ? written : 0;
        move(t, THROTTLE_PACED, "time has passed", written);
    }
}
