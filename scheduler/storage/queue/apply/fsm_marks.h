/* fsm_marks.h - what operators have ordered for single recipients of a group: `held`, `resting` and `deleted` of struct
 * qread_rcpt. A job leaves such recipients out. The caller stores the group afterwards, and the message.
 *
 * `only` is a set of rcpt_set.h. Thread: the shard's. */
#ifndef PR_QUEUE_FSM_MARKS_H
#define PR_QUEUE_FSM_MARKS_H

#include "common/mail/rcpt_set.h"
#include "scheduler/storage/queue/apply/fsm_internal.h"

/* The recipient is pending, and in the set. */
bool pr_fsm_is_meant(const struct fsm_group *g, struct pr_slice only, uint32_t index);
/* None of its pending recipients may be tried. */
bool pr_fsm_group_is_held(const struct fsm_msg *m, const struct fsm_group *g);
/* Turns the hold of a whole message into one of each recipient. */
PR_MUST_USE int pr_fsm_spread_hold(struct fsm *f, struct fsm_msg *m);

/* For a group without a lease, after some of its recipients have ended or been held: parks it if the others are all on
 * hold, and files it for later if they are resting. */
void pr_fsm_reschedule(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g);
/* The same, or removes its row from the schedule if no recipient is left; then stores the group. */
void pr_fsm_store_settled(struct fsm *f, struct fsm_msg *m, struct fsm_group *g);
/* For a group without a lease: makes these recipients due, while the others rest until their own time. True: the group
 * is due earlier than before. */
bool pr_fsm_wake(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, struct pr_slice only, uint64_t due_ms);
/* After an attempt, whose recipients are due at due_ms: returns when the whole group is due. */
uint64_t pr_fsm_end_rest(struct fsm_group *g, uint64_t due_ms);

/* Ends one pending recipient. unsent: it is certain that the message has not reached it. */
void pr_fsm_delete_recipient(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, uint32_t index, bool unsent);
/* When an attempt is over: ends the recipients that were deleted during it. */
void pr_fsm_end_deleted(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, bool unsent);

#endif
