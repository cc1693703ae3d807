/* flow_samples.h - incoming and outgoing mail of the last hour, for users without a metrics server: one sample a second for
 * five minutes, one in ten seconds for an hour. In memory. Thread: add from the main loop, write from any (one lock). */
#ifndef PR_SCHEDULER_API_FLOW_SAMPLES_H
#define PR_SCHEDULER_API_FLOW_SAMPLES_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/buf.h"

enum { TRAFFIC_FINE = 300, TRAFFIC_COARSE = 360, TRAFFIC_STEP_S = 10, TRAFFIC_SHARDS_MAX = 256 };
/* Totals since the start, as a replica knows them. */
enum traffic_count { TRAFFIC_ACCEPTED, TRAFFIC_DELIVERED, TRAFFIC_DEFERRED, TRAFFIC_FAILED, TRAFFIC_COUNT_NR };
struct traffic_reading {
    bool exists, leads;
    bool current; /* there is a replica here, and it follows its leader; otherwise the figures are ignored */
    uint64_t sums[TRAFFIC_COUNT_NR];
    uint64_t messages;
};

struct traffic;
struct traffic *sched_traffic_new(void);
void sched_traffic_free(struct traffic *f);
/* Call this once a second. A shard counts from its second reading on, so nothing is counted twice when leadership
 * moves. */
void sched_traffic_add(struct traffic *f, uint64_t now_ms, const struct traffic_reading *shards, uint32_t n);
/* Writes {"now_ms", "step_s", "columns", "samples": [[...]], "rates": {...} per second over the last ten seconds} for the
 * shards that this node led; the latest sample is last. "shards" has [counted, all] for each sample. "replicas" has the
 * same for all its replicas, if it has ever had all shards. */
void sched_traffic_write(struct traffic *f, bool fine, struct pr_buf *out);

#endif
