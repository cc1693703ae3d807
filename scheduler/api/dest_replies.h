/* dest_replies.h - the latest replies of a destination, from the memory of this node's shards. Thread: any but the
 * shards'. */
#ifndef PR_SCHEDULER_API_DEST_REPLIES_H
#define PR_SCHEDULER_API_DEST_REPLIES_H

#include "common/base/buf.h"
#include "scheduler/state/history.h"

struct node;

void sched_dest_replies(const struct node *n, struct pr_slice name, struct replies *ret);
/* Appends the members "outcomes" and, if all is set, "replies". */
void sched_dest_replies_write(const struct replies *r, bool all, struct pr_buf *b);

#endif
