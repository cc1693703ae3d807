/* shard_content.h - packed content: dictionaries that come with mail, and chunks for those who read them. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CONTENT_H
#define PR_SCHEDULER_SHARD_SHARD_CONTENT_H

#include "scheduler/shard/shard_internal.h"

/* Call it before a chunk is proposed. Proposes the dictionary that has come along, if the shard needs it. */
enum wire_ack_status sched_shard_take_packing(struct shard *s, const struct wire_packing *p);
void sched_shard_on_body_get(struct shard *s, const struct peer *from, const struct wire_body_get *m);

#endif
