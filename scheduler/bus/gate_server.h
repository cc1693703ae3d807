/* gate_server.h - connects the gate core of one shard with the bus: converts requests, grants, configuration and time.
 * Thread: the bus's. */
#ifndef PR_SCHEDULER_BUS_GATE_SERVER_H
#define PR_SCHEDULER_BUS_GATE_SERVER_H

#include "common/daemon/daemon_metrics.h"
#include "scheduler/bus/bus_server.h"
#include "scheduler/state/metrics.h"

struct gate_server;

struct gate_server_options {
    struct pr_config *config;
    struct pr_log *log;
    uint32_t shard, n_shards;
    uint64_t term;           /* used as the gate's epoch */
    /* As in struct bus_server_options; takes records for the shard. */
    int (*to_shard)(void *data, uint32_t shard, struct sched_shard_post *item);
    void *data;
    const uint64_t *members; /* lanes that may still have slots from an earlier leader; copied */
    size_t n_members;
};
struct gate_server *sched_gate_server_new(const struct gate_server_options *o, uint64_t seed, struct pr_now now);
void sched_gate_server_free(struct gate_server *g);
uint64_t sched_gate_server_term(const struct gate_server *g);
void sched_gate_server_config(struct gate_server *g, struct pr_config *config, struct pr_now now);
void sched_gate_server_lane_up(struct gate_server *g, const struct lane_facts *lane, struct pr_now now);
void sched_gate_server_lane_down(struct gate_server *g, const struct lane_facts *lane);
/* True if sched_gate_server_lane_up was called for this connection of the lane. */
bool sched_gate_server_knows(const struct gate_server *g, const struct lane_facts *lane);
/* Adds grants to `out`, also for other lanes. Ignores destinations of other shards. */
void sched_gate_server_request(struct gate_server *g, const struct lane_facts *lane, const struct wire_gate_req *req,
                               struct pr_now now, struct bus_post *out);
void sched_gate_server_tick(struct gate_server *g, struct pr_now now, struct bus_post *out);
/* "Retry now": probes suspended destinations at once. destination: its name, or a domain that is sent there; NULL: all. */
void sched_gate_server_flush(struct gate_server *g, const char *destination, struct pr_now now, struct bus_post *out);
/* Applies the suspensions listed in the post, and ends them. */
void sched_gate_server_suspend(struct gate_server *g, const struct bus_post *p, struct pr_now now,
                               struct bus_post *out);
/* Applies the silences listed in the post: new paths begin with them. Those that are over end now. */
void sched_gate_server_silence(struct gate_server *g, const struct bus_post *p, struct pr_now now, struct bus_post *out);
/* BUS_POST_KEEP and BUS_POST_RECORDED */
void sched_gate_server_records(struct gate_server *g, const struct bus_post *p, struct pr_now now, struct bus_post *out);
/* Numbers of destinations by state, and by the limit that holds back due mail, and of wanted connections. */
struct gate_counts {
    int64_t normal, backoff, suspended;
    int64_t wants[PR_POOL_LABELS + 1];                      /* indexed by pool label */
    int64_t throttled[SM_LIMIT_NR][PR_PROVIDER_LABELS + 1];
};
/* Adds the destinations from *cursor on (0: the first) to *ret, at most *looks of them. True: these were the last; else *cursor
 * is where to go on. *looks is lowered by what was counted. */
bool sched_gate_server_count(struct gate_server *g, const struct pr_metrics *m, uint32_t *cursor, size_t *looks,
                             struct gate_counts *ret, struct pr_now now);
size_t sched_gate_server_view(struct gate_server *g, struct bus_gate_view *out, size_t max, struct pr_now now);

#endif
