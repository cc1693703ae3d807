/* shard_undo.h - a reader takes back her unsubscribe. That lifts no complaint, and nothing that an operator or a
 * customer has entered. */
#ifndef PR_SCHEDULER_SHARD_SHARD_UNDO_H
#define PR_SCHEDULER_SHARD_SHARD_UNDO_H

#include "common/mail/heard.h"

struct shard;

/* On the leader of shard 0. Appends the items that change the list; none if there is nothing to lift. */
void sched_shard_undo_unsubscribe(struct shard *s, const struct mail_heard *wish, struct pr_buf *out);

#endif
