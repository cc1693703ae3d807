/* fsm_dictionary.h - DICTIONARY, DICTIONARY_REAP, and the count of the chunks that need each dictionary. */
#ifndef PR_QUEUE_FSM_DICTIONARY_H
#define PR_QUEUE_FSM_DICTIONARY_H

#include "scheduler/storage/queue/apply/fsm_internal.h"

PR_MUST_USE int pr_fsm_apply_dictionary(struct fsm *f, const struct cmd_dictionary *d);
PR_MUST_USE int pr_fsm_apply_dictionary_reap(struct fsm *f, struct pr_slice id);
/* Also removes its content, if no chunk needs it. PR_ENOTFOUND. */
PR_MUST_USE int pr_fsm_dictionary_retire(struct fsm *f, struct pr_slice id);

/* Counts a chunk that is about to be stored, or sets *status to FSM_NO_DICTIONARY. An empty id is a no-op. */
PR_MUST_USE int pr_fsm_dictionary_take(struct fsm *f, struct pr_slice id, enum fsm_status *status);
/* The chunks of this list are removed. They count until the end of the entry. */
void pr_fsm_dictionaries_release(struct fsm *f, struct pr_slice packed_with);
PR_MUST_USE int pr_fsm_dictionaries_end(struct fsm *f);

#endif
