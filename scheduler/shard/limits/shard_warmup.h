/* shard_warmup.h - what may leave from new sources each day. */
#ifndef PR_SCHEDULER_SHARD_SHARD_WARMUP_H
#define PR_SCHEDULER_SHARD_SHARD_WARMUP_H

#include "scheduler/shard/shard_flows.h"

/* Actions of the keeper and of the core; data is the shard. */
bool sched_shard_warmup_calendar(void *data, struct pr_slice name, struct quota_calendar *ret);
void sched_shard_warmup_tell(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t allowed);
bool sched_shard_warmup_of(void *data, const struct sched_dest_ref *dest, struct pr_buf *ret_name,
                           uint32_t *ret_keeper);

/* A remote host refuses one of our sources. */
void sched_shard_warmup_heard(struct shard *s, const struct silence *x);
/* It defers so much that the gate has learned a rate. */
void sched_shard_warmup_slowed(struct shard *s, struct pr_slice path, const struct mail_learned *l);
/* No more of the flow's mail may leave from the source for this destination today. */
bool sched_shard_warmup_spent(struct shard *s, const struct flow_entry *f, const struct pr_conf_source *source,
                              const char *destination);
/* The pool of the flow in which mail waits that a host has deferred when it came from this source, or that has failed
 * at this relay. Empty: the one that it has. heard: the host has answered, so the attempt has used a ticket.
 * slow: as source_slow in its result. */
struct pr_slice sched_shard_warmup_pool(struct shard *s, uint32_t flow_id, struct pr_slice source, bool heard,
                                        bool slow);
/* Sets the flow's `pool` and `tried` from such a text. */
void sched_shard_warmup_parse(struct flow_entry *f, struct pr_slice pool);
/* True: the flow holds notices (sched_shard_mark_notice). */
bool sched_shard_warmup_is_exempt(const struct flow_entry *f);
/* Counts what a host has accepted. Call it before sched_result. */
void sched_shard_warmup_result(struct shard *s, uint32_t flow_id, const struct wire_result *r);
/* Today's budget of this source has counted the flow's mail, or need not. */
bool sched_shard_warmup_counted(struct shard *s, const struct flow_entry *f, const char *source);
/* depends: the flow's source depends on what may leave from a new one. */
void sched_shard_warmup_list(struct shard *s, struct flow_entry *f, bool depends);

#endif
