/* learned.h - what a gate has learned of a receiver's limits (scheduler/gate/control.h); 0: no such limit. */
#ifndef PR_COMMON_MAIL_SMTP_LEARNED_H
#define PR_COMMON_MAIL_SMTP_LEARNED_H

#include "common/base/slice.h"

/* Stored as RowLearned (proto/rows.proto), so new members go at the end. */
struct mail_learned {
    uint64_t written_ms, evidence_ms;
    uint64_t connections, tries, hold_ms, owed /* unused */, by_delay;
    uint64_t per_connection, per_hour, span_ms, network, punished, dip;
    struct pr_slice evidence;
    uint64_t known_ms, cut_age_ms;
    uint64_t rises_ms, confirmed_ms, paused_ms, taken, taken_ms, rate_evidence_ms; /* see throttle.h */
    struct pr_slice rate_evidence;
    uint64_t failed_rises;
};

#endif
