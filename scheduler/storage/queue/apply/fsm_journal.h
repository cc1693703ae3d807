/* fsm_journal.h - records what a restore must repeat (journal_rows.h), in the entry that does it. While the journal is
 * off, nothing is written. */
#ifndef PR_SCHEDULER_STORAGE_QUEUE_APPLY_FSM_JOURNAL_H
#define PR_SCHEDULER_STORAGE_QUEUE_APPLY_FSM_JOURNAL_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

void pr_fsm_journal_event(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, const struct fsm_event *e);
/* A command that has had an effect. Of those for rows and HEARD, only some are recorded. */
void pr_fsm_journal_command(struct fsm *f, const struct cmd *c);
/* The files are being purged, so they must be again when the present rows have gone. */
void pr_fsm_journal_purge(struct fsm *f);
/* Stores what the entry has recorded. */
void pr_fsm_journal_end(struct fsm *f);
void pr_fsm_journal_fini(struct fsm *f);
PR_MUST_USE int pr_fsm_apply_journal(struct fsm *f, const struct cmd_journal *c);

#endif
