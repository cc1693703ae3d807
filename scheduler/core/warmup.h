/* warmup.h - the stored record of a warm-up budget: the messages that may leave from a new source on one day, for a provider, a destination
 * or the rest (common/conf/delivery/warmup.h), and how far its calendar is. The budget is lent like any quota (quota.h).
 *
 * Owns: the text `why`. Thread: any. Errors: PR_EPARSE, PR_EVERSION from decode. */
#ifndef PR_SCHEDULER_CORE_WARMUP_H
#define PR_SCHEDULER_CORE_WARMUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/err.h"
#include "common/mail/envelope.h"

enum { WARMUP_WHY_MAX = 300 };
static const uint64_t warmup_day_ms = 24ULL * 3600 * 1000;

struct warmup_record {
    uint64_t first_day; /* of the calendar; another one begins anew */
    uint64_t day;       /* since 1970-01-01, in UTC */
    uint64_t lent;      /* messages, on that day */
    uint64_t repeated;  /* days before that one which did not go well: each was followed by one with the same budget */
    bool bad;           /* a host complained on that day, or the source was suspended */
    char why[WARMUP_WHY_MAX + 1];
    /* For warmup_volume.h. */
    bool by_volume;                   /* accepted mail has decided its step; `repeated` is what the date is ahead */
    uint64_t active_day;              /* the last on which the budget was in use; 0: none */
    uint64_t accepted[MAIL_CLASS_NR]; /* by hosts, on `day` */
    uint64_t recent[MAIL_CLASS_NR];   /* the most on an earlier day, fading */
};

/* Another day has begun, or another calendar counts. False: neither. Another leader's clock may be behind by less than a day, which does not
 * bring back the day before. */
bool sched_warmup_turn(struct warmup_record *r, uint64_t first_day, pr_wall now);
/* Day of the calendar, from 1; 0: it has not begun. */
uint64_t sched_warmup_step(const struct warmup_record *r);
/* UINT64_MAX: the calendar is over. */
uint64_t sched_warmup_budget(const struct warmup_record *r, const unsigned *days, size_t n_days);
/* The day is not over, but it did not go well. False: that was known. */
bool sched_warmup_spoil(struct warmup_record *r, struct pr_slice why);

void sched_warmup_encode(const struct warmup_record *r, struct pr_buf *out);
PR_MUST_USE int sched_warmup_decode(struct pr_slice in, struct warmup_record *ret);

#endif
