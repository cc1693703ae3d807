/* fsm_campaigns.h - keeps the rows of campaign_rows.h, in the entry that changes a campaign's mail.
 *
 * Errors: the first one of the store is kept for pr_fsm_campaigns_end. */
#ifndef PR_QUEUE_FSM_CAMPAIGNS_H
#define PR_QUEUE_FSM_CAMPAIGNS_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

struct fsm_campaigns;
struct fsm_campaigns *pr_fsm_campaigns_new(struct fsm *f);
void pr_fsm_campaigns_free(struct fsm_campaigns *c);
void pr_fsm_campaigns_load(struct fsm_campaigns *c);
/* Stores what the entry has counted. */
PR_MUST_USE int pr_fsm_campaigns_end(struct fsm_campaigns *c);

/* After the groups of a new message are stored. */
void pr_fsm_campaigns_accept(struct fsm_campaigns *c, const struct fsm_msg *m, const struct cmd_enqueue *e);
void pr_fsm_campaigns_waiting(struct fsm_campaigns *c, const struct fsm_msg *m, int64_t more_recipients);
void pr_fsm_campaigns_delivered(struct fsm_campaigns *c, const struct fsm_msg *m);
void pr_fsm_campaigns_gone(struct fsm_campaigns *c, const struct fsm_msg *m);
/* Takes a stored message out of its campaign, or puts it in: around an edit that may change the name. */
void pr_fsm_campaigns_recount(struct fsm_campaigns *c, uint64_t msg_id, bool in);

/* After a row was written. ROW_CAMPAIGNS_COUNTED counts the queued messages up to its id. */
void pr_fsm_campaigns_follow(struct fsm_campaigns *c, const struct cmd_gate *row);
void pr_fsm_campaigns_forget_tenant(struct fsm_campaigns *c, struct pr_slice tenant);

#endif
