/* shard_content.h - packed content: dictionaries that come with mail, and chunks for those who read them. */
#ifndef PR_SCHEDULER_SHARD_SHARD_CONTENT_H
#define PR_SCHEDULER_SHARD_SHARD_CONTENT_H

#include "scheduler/shard/shard_internal.h"

/* Call it before a chunk is proposed. Proposes the dictionary that has come along, if the shard needs it. */
enum wire_ack_status sched_shard_take_packing(struct shard *s, const struct wire_packing *p);
/* The original of a chunk that has just come, valid until the next call. Empty: it does not unpack, or the dictionary
 * is not at hand. */
struct pr_slice sched_shard_original(struct shard *s, struct pr_slice packed_with, struct pr_slice chunk);

/* pr_content_read with the shard's reader. */
PR_MUST_USE int sched_shard_read_chunk(struct shard *s, const struct qread_msg *msg, uint32_t chunk,
                                       struct pr_buf *out);
void sched_shard_on_body_get(struct shard *s, const struct peer *from, const struct wire_body_get *m);

#endif
