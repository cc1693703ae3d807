/* last_replies.h - the last answers of destinations; part of history.h. Of limited size: destinations without recent answers
 * are dropped first. Thread: one at a time (history.c's lock). */
#ifndef PR_SCHEDULER_SHARD_LAST_REPLIES_H
#define PR_SCHEDULER_SHARD_LAST_REPLIES_H

#include "scheduler/state/history.h"

enum { REPLIES_DESTINATIONS_MAX = 2048 };

/* A destination's pauses are kept like replies, under its name with this ending. Their time is that of the next probe. */
#define REPLIES_OF_PAUSES "\npauses"

struct replies_table;
struct replies_table *sched_replies_new(void);
void sched_replies_free(struct replies_table *t);
void sched_replies_add(struct replies_table *t, struct pr_slice destination, uint8_t outcome, uint16_t code,
                       struct pr_slice text, uint64_t at_ms);
void sched_replies_edit(struct replies_table *t, history_edit_fn fn, void *data);
bool sched_replies_find(const struct replies_table *t, struct pr_slice destination, struct replies *ret);

#endif
