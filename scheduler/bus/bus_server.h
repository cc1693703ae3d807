/* bus_server.h - the bus of a scheduler node: one thread with the two ROUTER sockets (control and bulk) and the gates.
 *
 * It decodes incoming messages and passes them to their shard; keeps the registry of lanes (HELLO, heartbeats; a lane
 * is down after 5 s of silence); answers GATE_REQ itself; and sends the messages that shards post. It makes no
 * decisions about mail.
 *
 * Owns: sockets, registry, gates. Thread: its own; start, post and stop from the main thread, post from any. */
#ifndef PR_SCHEDULER_BUS_BUS_SERVER_H
#define PR_SCHEDULER_BUS_BUS_SERVER_H

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "common/daemon/daemon.h"
#include "scheduler/gate/gate.h"
#include "scheduler/shard/thread_messages.h"
#include "scheduler/state/source_book.h"

struct bus_server;

struct bus_server_options {
    struct pr_bus_ctx *ctx;
    struct pr_config *config;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct pr_slice node_id;
    uint64_t boot_id;
    struct source_book *sources;
    struct leases *leases; /* NULL: gates need no lease, and none stands in */
    struct keyring *keyring; /* scheduler/state/seal.h */
    /* Takes the item on success; called on any thread of the bus. */
    int (*to_shard)(void *data, uint32_t shard, struct sched_shard_post *item);
    /* For a node in a cluster; NULL without one. The first answers a node that asks for a place; the second takes a
     * frame of another replica, like pr_peers_take. */
    void (*answer_join)(void *data, const struct wire_join *ask, struct pr_arena *arena, struct wire_join_ok *ret);
    bool (*take_peer)(void *data, struct pr_bus_msg *msg);
    void *data;
};

/* Call this before the shards are started, because they post to it from the beginning. Lanes may send HELLO, and then
 * wait. BUS_POST_OPEN says that the shards accept posts. *ret is set as soon as the thread itself accepts posts. */
PR_MUST_USE int sched_bus_server_start(const struct bus_server_options *o, struct bus_server *_Atomic *ret);
/* A single machine becomes a cluster: soon the bus also listens on these addresses, with keys, and uses answer_join and
 * take_peer of `o`. Call it once; the node is borrowed until the bus stops. */
void sched_bus_server_widen(struct bus_server *b, const struct pr_conf_node *self, const struct bus_server_options *o);
/* Always takes the post (frees it if the thread has ended). */
void sched_bus_server_post(struct bus_server *b, struct bus_post *p);
bool sched_bus_server_alive(const struct bus_server *b, uint64_t max_age_ms);
struct pr_worker *sched_bus_server_worker(const struct bus_server *b);
/* Waits until all lanes act on the customers as this node has them now. It does not wait for a lane that is
 * disconnected or has owed an answer for seconds; name_silent counts those as missing too. Any other thread. */
void sched_bus_server_await_lanes(struct bus_server *b, bool name_silent, struct pr_wait *wait);
void sched_bus_server_stop(struct bus_server *b);
void sched_bus_server_join(struct bus_server *b);

/* Copies for the admin API. Any thread. */
struct bus_lane_view {
    struct lane_facts facts;
    uint64_t last_seen_ms; /* how long ago */
};
size_t sched_bus_server_lanes(struct bus_server *b, struct bus_lane_view *out, size_t max);

/* What each ingress has said of faulty senders, as JSON; borrowed until return. No call into the bus from `each`. */
void sched_bus_server_faults(struct bus_server *b, void (*each)(void *data, struct pr_slice list), void *data);

/* Likewise the problems of each ingress and deliverer that has some (common/net/problems.h). */
void sched_bus_server_problems(struct bus_server *b, void (*each)(void *data, const struct lane_facts *of, struct pr_slice list),
                               void *data);

/* Calls `each` for every path in the gates, with the bus locked. Mail goes on between calls, so this is no snapshot. */
typedef void (*bus_path_fn)(void *data, const struct gate_path_info *p);
void sched_bus_server_gate(struct bus_server *b, bus_path_fn each, void *data);
/* The path has no mail; its gate keeps it for its learned limits. */
static inline bool sched_bus_path_is_idle(const struct gate_path_info *p)
{
    return p->state == GATE_NORMAL && p->wants == 0 && p->open == 0 && p->granted == 0;
}

/* The count of incoming mail under one name, in the shards that this node leads. */
struct bus_rate_view {
    char name[WIRE_RATE_NAME_MAX + 1];
    uint64_t count, per_ms, burst;  /* the limit */
    uint64_t level, taken, refused; /* level: used part of burst */
    double share;                   /* level / burst */
};
/* The counts with the highest share whose names begin with prefix; per_shard from each shard. */
size_t sched_bus_server_rates(struct bus_server *b, struct pr_slice prefix, size_t per_shard, struct bus_rate_view *out,
                              size_t max);
/* False: this node has no count of that name. */
bool sched_bus_server_rate_reset(struct bus_server *b, struct pr_slice name);
uint64_t sched_bus_server_rate_level(struct bus_server *b, struct pr_slice name, uint32_t shard);

#endif
