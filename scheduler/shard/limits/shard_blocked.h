/* shard_blocked.h - another way for mail whose source a remote host refuses. */
#ifndef PR_SCHEDULER_SHARD_SHARD_BLOCKED_H
#define PR_SCHEDULER_SHARD_SHARD_BLOCKED_H

#include "scheduler/shard/shard_flows.h"

/* The destination does not want such mail from the source. */
bool sched_shard_is_unwanted(const struct shard *s, const struct flow_entry *f, const char *destination,
                             const char *source);
/* The destination refuses the source, and such mail may not take another way because of that. */
bool sched_shard_waits_out_block(const struct shard *s, const struct flow_entry *f, const char *destination,
                                 const char *source);
/* The relay that takes its mail instead; NULL: none. source: the one that its mail leaves from. */
const char *sched_shard_relay(const struct shard *s, const struct flow_entry *f, const char *destination,
                              const char *source);
/* When a message that was not delivered is tried again. due_ms: with the usual pause, which may be shortened: if it can
 * go another way, or the host has said when it wants such mail. failed_relay: the attempt's source if it is a relay. */
uint64_t sched_shard_due(struct shard *s, const struct pr_qread_group *g, const struct wire_result *r,
                         const struct pr_conf_source *failed_relay, uint64_t due_ms);
/* Called whenever the flow is arranged. */
void sched_shard_flow_list(struct shard *s, struct flow_entry *f);
/* True if the destination has asked for a lower rate of the tenant's mail. */
bool sched_shard_rate_asked(const struct shard *s, struct pr_slice destination, struct pr_slice tenant,
                            struct mail_heed *ret);
/* ADMIN_WAYS */
void sched_shard_ways(struct shard *s, struct admin_request *r);
/* The flows that may take another way are arranged again within a second. */
void sched_shard_blocked_arrange(struct shard *s);
/* Applies what has changed in the node's book of silences. It also runs once a second. */
void sched_shard_blocked_follow(struct shard *s);

#endif
