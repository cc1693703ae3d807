/* shard_history.h - events of messages, for operators who follow one. */
#ifndef PR_SCHEDULER_SHARD_SHARD_HISTORY_H
#define PR_SCHEDULER_SHARD_SHARD_HISTORY_H

#include "scheduler/shard/shard_internal.h"

/* Notes the first part of a body that is sent before its message. */
void sched_shard_note_upload(struct shard *s, uint64_t body_id, struct pr_slice first);
void sched_shard_note_received(struct shard *s, const struct cmd_enqueue *c);
void sched_shard_note_queued(struct shard *s, uint64_t msg_id);
void sched_shard_note_sent(struct shard *s, const struct sched_issue *issue);
void sched_shard_note_returned(struct shard *s, const struct sched_ref *ref);
void sched_shard_note_result(struct shard *s, const struct cmd_result *r, uint32_t flow_id, bool expired);
/* diagnostic: of mail that was not tried. */
void sched_shard_note_pause(struct shard *s, uint32_t flow_id, struct pr_slice diagnostic, uint64_t for_ms);
void sched_shard_note_act(struct shard *s, const struct admin_request *r, uint64_t msg_id);
/* Notes the new recipients, as groups from `first` on. */
void sched_shard_note_replaced(struct shard *s, const struct cmd_enqueue *by, uint32_t first);
/* Notes and counts a report on the message `about`. f: its FSM_MSG_STORED. */
void sched_shard_note_report(struct shard *s, const struct fsm_effect *f, uint64_t about);
/* Notes and counts what a command for this message has caused: a report, or its end. The end of a callout is not
 * counted. */
void sched_shard_note_effect(struct shard *s, const struct fsm_effect *f, uint64_t msg_id, enum sm_end end,
                             bool is_mail);

#endif
