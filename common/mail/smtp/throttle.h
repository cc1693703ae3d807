/* throttle.h - finds the message rate that a receiver accepts, from the share of recipients that it defers. The gate
 * has one for each source, and one for each domain, sender or tenant that is deferred alone.
 *
 * Between reports the rate depends only on the clock, so there are no timers, and a stored copy never goes stale.
 * Times are monotonic milliseconds; they are signed because a stored one may lie before the clock's start.
 *
 * Owns: nothing; all zero is the start. Thread: any one. Errors: none. */
#ifndef PR_MAIL_SMTP_THROTTLE_H
#define PR_MAIL_SMTP_THROTTLE_H

#include "common/mail/smtp/learned.h"
#include "common/mail/smtp/pushback.h"

enum throttle_state {
    THROTTLE_OPEN,
    THROTTLE_PACED,    /* `level` until `rises_at`, then more with each step */
    THROTTLE_PAUSED,   /* everything is deferred, so single messages probe */
    THROTTLE_TOLERANT, /* slowing down has not helped, so it takes many more deferrals */
    THROTTLE_STATE_NR
};
enum { THROTTLE_SAMPLES = 5, THROTTLE_PAUSE_MAX_MS = 64 * 1000, THROTTLE_URGENT_PAUSE_MAX_MS = 48 * 1000 };
enum { THROTTLE_REPORT_MS = 2 * 1000 }; /* lanes report their results within this time */

struct mail_throttle {
    uint32_t level;                 /* messages in an hour */
    uint32_t step_ms, confirmed_ms; /* the latter: how long the receiver has kept to this level; 0: unconfirmed */
    uint32_t trial_ms, passed;      /* it doubles when the messages that have passed would fill this time */
    uint32_t excess;                /* deferrals above the tolerated share */
    enum throttle_state state : 4;
    bool credible : 1; /* deferrals without a reason count: the host has taken such mail, so it does not greylist all */
    bool relapsed : 1; /* the pause came soon after the last change, as with steady mail a little above a quota */
    bool urgent : 1;   /* transactional mail has waited during this pause */
    bool for_volume : 1;    /* the last deferrals gave that reason */
    bool hastened : 1;      /* exempt mail has raised the rate, */
    bool misled : 1;        /* and then all mail was deferred */
    bool renewed : 1;       /* `round` began with the end of a pause */
    bool drains_slowly : 1; /* the first pause took several probes, as at a moving average that counts refused mail */
    bool guessed : 1;       /* only the pattern of one minute has confirmed the level */
    uint8_t doublings;      /* of the rate, since the last change of state */
    uint8_t failed_rises;   /* of a low rate, less the cuts that came soon and without a rise */
    uint8_t futile_cuts;

    /* For so many further cuts, a level below this one is not confirmed, and has short trials. */
    uint8_t doubted_cuts;
    uint16_t doubted_per_minute;

    uint16_t uncounted_s;  /* of waiting mail, until failed rises count */
    uint16_t first_minute; /* the messages before the first cut, as a moving average over a minute counts them */
    uint16_t excess_ms;    /* for so long there has been enough excess for a cut */
    uint16_t in_a_row;
    int64_t since, rises_at, sampled_at, deferred_at;
    struct throttle_sample {
        float taken, ms;
    } samples[THROTTLE_SAMPLES];  /* each remembers four times as long as the one before */
    struct throttle_sample busy;  /* since the last idle time or outage */
    int64_t busy_until;           /* without further results, an idle time begins then */
    struct throttle_sample round; /* since the first mail or the last pause, as a quota by the minute would count */
    const char *reason;           /* of the last change */
};

/* waits: more mail is due than the open connections are carrying. */
void pr_throttle_step(struct mail_throttle *t, uint32_t ok, const struct mail_pushback *p, bool waits, int64_t now);
/* Transactional mail waits. If there is a pause, the rest of it has more probes. */
void pr_throttle_hurry(struct mail_throttle *t);
/* A rule stops the mail for so long. It resumes below the rate that it had. */
void pr_throttle_back_off(struct mail_throttle *t, uint64_t for_ms, int64_t now);
/* 0: unlimited. */
uint32_t pr_throttle_per_hour(const struct mail_throttle *t, int64_t now);
/* For people: in a pause, what the receiver has been taking and not the rate of the probes. */
uint32_t pr_throttle_learned_per_hour(const struct mail_throttle *t, int64_t now);
/* The time until it tries more; only while there is a rate. */
uint64_t pr_throttle_probe_in_ms(const struct mail_throttle *t, int64_t now);
/* to_wall: what to add to a monotonic time. */
void pr_throttle_save(const struct mail_throttle *t, int64_t to_wall, struct mail_learned *row);
void pr_throttle_load(struct mail_throttle *t, int64_t to_wall, const struct mail_learned *row);

#endif
