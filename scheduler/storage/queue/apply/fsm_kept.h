/* fsm_kept.h - keeps finished mail (kept/kept_rows.h). A read that fails where no error can be returned goes to
 * f->kept_error. */
#ifndef PR_QUEUE_FSM_KEPT_H
#define PR_QUEUE_FSM_KEPT_H

#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "scheduler/storage/queue/kept/kept_rows.h"

/* The group has ended, and its row still exists. */
void pr_fsm_keep_group(struct fsm *f, struct fsm_msg *m, const struct fsm_group *g);
/* Likewise the message. True: it is kept, so its content must stay. */
bool pr_fsm_keep_message(struct fsm *f, const struct fsm_msg *m);
void pr_fsm_drop_content(struct fsm *f, const struct rec_msg *m);

/* The result is a copy in the arena. */
PR_MUST_USE int pr_fsm_kept_load(struct fsm *f, uint64_t msg_id, struct kept_mail *ret);
void pr_fsm_kept_replace(struct fsm *f, uint64_t msg_id, const struct kept_mail *before, const struct kept_mail *now);
PR_MUST_USE int pr_fsm_kept_note_resend(struct fsm *f, uint64_t msg_id, uint64_t new_id);
PR_MUST_USE int pr_fsm_apply_kept(struct fsm *f, const struct cmd_kept *c);

PR_MUST_USE int pr_fsm_kept_totals_load(struct fsm *f);
void pr_fsm_kept_totals_stamp(struct fsm *f);

#endif
