/* timing.h - what a sender asks about time: future release (RFC 4865), a deadline (RFC 2852), a priority (RFC 6710).
 *
 * Owns: nothing. Thread: any, no state. Errors: false, or a static text that says what is wrong. */
#ifndef PR_MAIL_TIMING_H
#define PR_MAIL_TIMING_H

#include "common/mail/envelope.h"

enum { MAIL_PRIORITY_MAX = 9, MAIL_SECONDS_MAX = 999999999 };
#define MAIL_TIME_MAX_MS 253402300800000ULL /* the end of the year 9999 */

/* As the client says it; all zero: nothing. */
struct mail_timing_wish {
    uint32_t hold_for_s;
    pr_wall hold_until;
    enum mail_by_mode by_mode;
    int64_t by_ms; /* from now */
    bool trace;
    int priority;
};

/* 2027-01-04T09:00:00Z, also with a fraction or an offset (RFC 3339 5.6); later than 1970. */
PR_MUST_USE bool pr_mail_time_parse(struct pr_slice text, pr_wall *ret);
/* Mon, 4 Jan 2027 09:00:00 +0000 (RFC 5322 3.3). any_zone: a zone that is missing or not known counts as UTC. */
PR_MUST_USE bool pr_mail_date_parse(struct pr_slice value, bool any_zone, pr_wall *ret);
/* In UTC, without a fraction. */
void pr_mail_time_format(pr_wall t, struct pr_buf *out);

/* The values of HOLDFOR, BY and MT-PRIORITY. */
PR_MUST_USE bool pr_mail_hold_for_parse(struct pr_slice value, struct mail_timing_wish *w);
PR_MUST_USE bool pr_mail_by_parse(struct pr_slice value, struct mail_timing_wish *w);
PR_MUST_USE bool pr_mail_priority_parse(struct pr_slice value, struct mail_timing_wish *w);

struct mail_timing_limits {
    uint64_t release_max_ms, by_min_ms;
};
enum mail_timing_fault {
    MAIL_TIMING_OK,
    MAIL_TIMING_TWO_RELEASES,
    MAIL_TIMING_TOO_FAR,
    MAIL_TIMING_PAST,     /* to be returned, and the deadline is not ahead */
    MAIL_TIMING_TOO_SOON, /* to be returned, and the deadline is below by_min_ms */
    MAIL_TIMING_CROSSED,  /* the deadline is not after the release */
    MAIL_TIMING_FAULT_NR,
};
extern const char *const pr_mail_timing_faults[MAIL_TIMING_FAULT_NR];
/* Turns the wish into points in time. */
enum mail_timing_fault pr_mail_timing_make(const struct mail_timing_wish *w, const struct mail_timing_limits *limits, pr_wall now,
                                           struct mail_timing *ret);

/* It has a release or a deadline. */
static inline bool pr_mail_is_timed(const struct mail_timing *t) { return t->release.ms != 0 || t->by_mode != MAIL_BY_NONE; }
/* The name of the class that a priority stands for; empty for 0. */
struct pr_slice pr_mail_priority_class(int priority);

#endif
