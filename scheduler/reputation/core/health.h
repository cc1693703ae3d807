/* health.h - decides whether a refusal or some figures are a problem. Pure. */
#ifndef PR_SCHEDULER_REPUTATION_HEALTH_H
#define PR_SCHEDULER_REPUTATION_HEALTH_H

#include "common/conf/config_reputation.h"
#include "common/mail/silence.h"

/* Gmail's published bounds, as shares. */
enum { COMPLAINTS_ADVISED = 10, COMPLAINTS_LIMIT = 30 };

/* In hundredths of a percent, at most the whole; 0 of nothing. */
unsigned sched_health_share(uint64_t part, uint64_t whole);

struct health_backoff {
    enum mail_silence about;
    enum mail_heed_how how;
    struct pr_slice name, reply;
    uint64_t for_ms;
};
/* True if the host refuses a source, and does not only throttle it. *ret_source is empty if it has no name. */
bool sched_health_is_block(const struct health_backoff *b, struct pr_slice *ret_source);

struct health_attempts {
    uint64_t all, deferred, seconds;
};
bool sched_health_is_deferring(const struct pr_conf_health *c, struct health_attempts now,
                               struct health_attempts usual);
/* Recipients that are held back weigh like deferrals. */
bool sched_health_is_holding_back(const struct pr_conf_health *c, uint64_t held_back, uint64_t finished);
/* 0 if there is too little mail to tell. */
unsigned sched_health_complaint_share(const struct pr_conf_health *c, uint64_t complained, uint64_t delivered);

#endif
