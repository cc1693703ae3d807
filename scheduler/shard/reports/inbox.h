/* inbox.h - the opens and clicks that a shard has taken from the ingresses, until they are recorded
 * (scheduler/events/tracking). They are only in memory. Thread: any. */
#ifndef PR_SCHEDULER_SHARD_REPORTS_INBOX_H
#define PR_SCHEDULER_SHARD_REPORTS_INBOX_H

#include "common/base/buf.h"

struct shard;
struct inbox;
struct inbox *sched_inbox_new(void);
/* NULL is a no-op. */
void sched_inbox_free(struct inbox *b);
struct inbox *sched_shard_inbox(struct shard *s);

/* items: as in common/mail/heard.h. False: it is full. */
bool sched_inbox_add(struct inbox *b, struct pr_slice items);
/* Replaces `out` by the oldest items, about so many octets. */
void sched_inbox_take(struct inbox *b, size_t bytes, struct pr_buf *out);
bool sched_inbox_is_empty(struct inbox *b);

#endif
