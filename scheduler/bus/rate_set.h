/* rate_set.h - counts of incoming mail for ingress.rates, in the shards that this node leads; converts the requests of
 * ingress lanes. Thread: the bus's; views under the bus's lock. */
#ifndef PR_SCHEDULER_BUS_RATE_SET_H
#define PR_SCHEDULER_BUS_RATE_SET_H

#include "common/base/metrics.h"
#include "scheduler/bus/bus_server.h"

struct rate_set;

struct rate_set *sched_rate_set_new(struct pr_metrics *metrics);
void sched_rate_set_free(struct rate_set *s);
/* This node leads the shard in that term: the counts start empty, and the lanes report what they know. */
void sched_rate_set_lead(struct rate_set *s, uint32_t shard, uint32_t n_shards, uint64_t term);
void sched_rate_set_end(struct rate_set *s, uint32_t shard);
/* Adds the answer to `out`. A request for another shard or term gets none, so the lane asks again. */
void sched_rate_set_request(struct rate_set *s, const struct peer *from, const struct wire_rate_req *req,
                            struct pr_now now, struct bus_post *out);
void sched_rate_set_count(struct rate_set *s);
/* The names with the highest share that begin with prefix; per_shard from each shard. */
size_t sched_rate_set_view(const struct rate_set *s, struct pr_slice prefix, size_t per_shard,
                           struct bus_rate_view *out, size_t max, struct pr_now now);
uint64_t sched_rate_set_level(struct rate_set *s, struct pr_slice name, uint32_t shard, struct pr_now now);
/* False: this node has no count of that name. */
bool sched_rate_set_reset(struct rate_set *s, struct pr_slice name, struct pr_now now);

#endif
