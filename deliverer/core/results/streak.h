/* streak.h - tells a stray refusal from one that all mail gets. A streak is the unrelated messages in the record that
 * were refused alike, with no delivery of such mail since. Pure. */
#ifndef PR_DELIVERER_CORE_STREAK_H
#define PR_DELIVERER_CORE_STREAK_H

#include "deliverer/core/results/record.h"

#define TRAITS_OF_SENDER (TRAIT_BIT(TRAIT_SENDER) | TRAIT_BIT(TRAIT_SENDER_DOMAIN))
enum { DLV_STREAK_MIN = 3 };
struct dlv_streak_refusal {
    uint64_t reply;
    unsigned apart, needed; /* a streak has so many messages that share none of these traits */
    unsigned groups;        /* mail that shares one of these traits has its own streak, which other mail does not end */
    unsigned retries;       /* of a message that may be the start of a streak */
    uint64_t lasts_ms;      /* a refusal counts when it is so old */
    uint64_t repeats_ms;    /* the message was refused within this time, perhaps on another path; 0: it was not */
    bool pauses;            /* in a streak, such mail pauses as when the host fails (pause.h) */
};
enum dlv_streak {
    STREAK_NONE,
    STREAK_POSSIBLE, /* later results will tell */
    STREAK_CERTAIN,
};
/* Adds the refusal to the record. */
enum dlv_streak dlv_streak_add(struct dlv_record *r, const struct dlv_traits *t, const struct dlv_streak_refusal *x,
                               pr_mono now);
/* The operator is told of this streak. */
void dlv_streak_reported(struct dlv_record *r, const struct dlv_streak_refusal *x);
/* Call this after a delivery. True once, when that streak is over. */
bool dlv_streak_has_ended(struct dlv_record *r, pr_mono now);

#endif
