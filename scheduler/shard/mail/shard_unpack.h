/* shard_unpack.h - the shard's reader of packed content, whose memory is freed when it is idle. */
#ifndef PR_SCHEDULER_SHARD_MAIL_SHARD_UNPACK_H
#define PR_SCHEDULER_SHARD_MAIL_SHARD_UNPACK_H

#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/queue/content_read.h"

struct content_reader *sched_shard_reader(struct shard *s);
/* The original of a chunk that has just come, valid until the next call. Empty: it does not unpack, or the dictionary
 * is not at hand. */
struct pr_slice sched_shard_original(struct shard *s, struct pr_slice packed_with, struct pr_slice chunk);

/* pr_content_read with the shard's reader. */
PR_MUST_USE int sched_shard_read_chunk(struct shard *s, const struct qread_msg *msg, uint32_t chunk,
                                       struct pr_buf *out);

#endif
