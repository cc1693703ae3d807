/* gate_set.h - the gates of the shards that this node leads. The gate of the shard that a destination hashes to
 * (pr_wire_gate_shard) keeps its limits. A gate exists as long as the leadership, and uses the term as its epoch. Thread:
 * the bus's; views under the bus's lock.
 *
 * A shard may have a second gate here, which stands in for the first. Its term says so (common/wire/stand_in.h). */
#ifndef PR_SCHEDULER_BUS_GATE_SET_H
#define PR_SCHEDULER_BUS_GATE_SET_H

#include "scheduler/bus/bus_server.h"

struct gate_set;

struct gate_set *sched_gate_set_new(const struct bus_server_options *o);
void sched_gate_set_free(struct gate_set *s);
/* Sets the number of shards; call it before the first gate starts. */
void sched_gate_set_shards(struct gate_set *s, uint32_t n_shards);
void sched_gate_set_config(struct gate_set *s, struct pr_config *config, struct pr_now now, struct bus_post *out);
/* This node leads the shard now: starts a gate, which waits for these lanes before it grants new slots. Ends an older
 * gate of the shard. */
void sched_gate_set_lead(struct gate_set *s, const struct bus_post *lead, struct pr_now now);
/* Leadership has ended; does nothing if there was none. */
void sched_gate_set_end(struct gate_set *s, uint32_t shard);
/* The gate that stands in takes back what it has lent, and prolongs no lease any more. */
void sched_gate_set_drain(struct gate_set *s, uint32_t shard, struct pr_now now, struct bus_post *out);
bool sched_gate_set_stand_in_has_lent(const struct gate_set *s, uint32_t shard);
void sched_gate_set_end_stand_in(struct gate_set *s, uint32_t shard);
/* False: this node has no gate of that shard and term. */
bool sched_gate_set_lane_up(struct gate_set *s, uint32_t shard, uint64_t term, const struct lane_facts *lane,
                            struct pr_now now);
void sched_gate_set_lane_down(struct gate_set *s, const struct lane_facts *lane);
/* PR_ENOTFOUND: no such gate here; PR_EAGAIN: the lane's record is not committed yet. Adds grants to `out`, also for
 * other lanes. */
PR_MUST_USE int sched_gate_set_request(struct gate_set *s, const struct lane_facts *lane,
                                       const struct wire_gate_req *req, struct pr_now now, struct bus_post *out);
void sched_gate_set_tick(struct gate_set *s, struct pr_now now, struct bus_post *out);
/* "Retry now": probes suspended destinations at once. destination: its name, or a domain that is sent there; NULL: all. */
void sched_gate_set_flush(struct gate_set *s, const char *destination, struct pr_now now, struct bus_post *out);
/* BUS_POST_SUSPEND, _SILENCE, _KEEP and _RECORDED; does nothing if this node has no gate of that shard and term. */
void sched_gate_set_post(struct gate_set *s, const struct bus_post *p, struct pr_now now, struct bus_post *out);
/* Calls `each` for some thousand paths, from *shard and *cursor on (both 0: the first). True: there are more. */
bool sched_gate_set_view(struct gate_set *s, struct pr_now now, uint32_t *shard, uint32_t *cursor, bus_path_fn each, void *data);

#endif
