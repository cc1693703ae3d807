/* bus_server_internal.h - private to bus_*.c, which share one thread:
 *
 *   bus_server.c  thread, sockets, timer, posts of the shards, views
 *   bus_lanes.c   registry of lanes: HELLO, new, silent and lost lanes
 *   bus_clones.c  two processes with one name
 *   bus_confirm.c questions that all lanes answer
 *   bus_slow.c    deliverers that are much slower than the others
 *   bus_shards.c  what lanes are told of shards, and shards of lanes
 *   bus_frames.c  incoming frames: checks and distribution
 *   bus_stand_in.c  gates in place of homes that have no leader */
#ifndef PR_SCHEDULER_BUS_BUS_SERVER_INTERNAL_H
#define PR_SCHEDULER_BUS_BUS_SERVER_INTERNAL_H

#include <pthread.h>

#include "common/base/map.h"
#include "common/sys/clock.h"
#include "scheduler/bus/bus_server.h"
#include "scheduler/bus/gate_set.h"
#include "scheduler/state/metrics.h"
#include "scheduler/bus/rate_set.h"
#include "scheduler/bus/relay.h"

enum { EARLY_MAX = WIRE_HOMES_MAX, NEWCOMERS_MAX = 64 };

/* Under the lock. */
struct lane_confirm {
    uint64_t asked, answered;
    pr_mono due; /* of its next answer */
};

struct lane_delay {
    pr_mono pinged;      /* 0: it owes no answer */
    uint32_t unacked_ms; /* by its last heartbeat */
    bool closed;         /* its socket has refused the last frame */
};

struct lane {
    struct lane_facts facts;
    pr_mono last_seen;
    pr_mono used; /* when it last got a control frame other than HELLO_OK */
    bool idle;    /* lane 0 of its process speaks for it (common/link/idle.h) */
    uint64_t sent, received; /* control frames: sent to it since it is known; received from it since its last HELLO */
    struct lane_confirm confirm;
    struct lane_delay delay;
    char bulk_routing[PR_BUS_PEER_MAX];
    uint8_t bulk_len;
    struct pr_buf sender_faults; /* as the ingress has listed them */
    struct pr_buf problems;      /* of its process, by its last heartbeat */
    struct sched_shard_post
        *early[EARLY_MAX]; /* gate requests that arrived before the lane's record was committed there */
    size_t n_early;
};

/* A process that says HELLO under the name of one that is still connected. */
struct newcomer {
    uint64_t boot_id;
    pr_mono since, asked;
    bool is_clone;
};

struct bus_server {
    struct bus_server_options o;
    struct pr_worker *worker;
    struct bus_server *_Atomic *slot; /* the node's pointer to this server */
    uv_loop_t *loop;
    struct pr_bus *control, *bulk;
    uv_timer_t timer;
    pr_mono busy_until; /* the timer runs fast */
    uint32_t n_homes;
    struct gate_set *gates;
    struct stand_ins *stand_ins;
    struct rate_set *rates;
    struct relay *relay; /* NULL while it has no sockets */
    struct bus_shards *shards;
    uint32_t next_lane_id;
    _Atomic uint64_t wanted, asked; /* questions to the lanes */
    struct newcomer newcomers[NEWCOMERS_MAX];
    pr_mono next_hello, next_version_log;
    bool news_due; /* idle lanes get the next HELLO_OK too */
    bool open; /* shards accept posts */
    bool stopping;
    struct bus_server_options wider;                /* set before `widen_to` */
    const struct pr_conf_node *_Atomic widen_to; /* see sched_bus_server_widen */
    pthread_mutex_t lock; /* protects lanes and gates from readers on other threads */
    struct pr_map by_routing; /* control routing id -> struct lane */
    struct pr_map by_bulk;
    struct pr_map firsts; /* process -> its lane 0 */
    struct pr_map deliverers; /* bus_slow.c; by name */
};

static inline struct pr_slice bus_routing(const struct peer *p)
{
    return pr_slice(p->routing, p->routing_len);
}

static inline uint64_t bus_process_of(const struct lane *l) { return l->facts.boot_id * WIRE_ROLE_NR + l->facts.role; }

/* bus_server.c; takes the post */
/* Gates and lanes are watched more closely for a while. */
void sched_bus_note_work(struct bus_server *b);
void sched_bus_send_all(struct bus_server *b, struct bus_post *post);
/* False: the socket has refused the frame. */
bool sched_bus_send_one(struct bus_server *b, struct bus_out *o);

/* bus_clones.c. True: the HELLO must be ignored. */
bool sched_bus_keeps_out(struct bus_server *b, const struct wire_hello *h);

/* bus_confirm.c */
void sched_bus_ask_lanes(struct bus_server *b, uint64_t question);
/* With the lock held. */
void sched_bus_lane_answered(struct lane *l, uint64_t question);

/* bus_slow.c */
void sched_bus_slow_tick(struct bus_server *b, pr_mono now);
/* True: the HELLO_OK that the lane gets now must ask for an answer. */
bool sched_bus_slow_pings(const struct bus_server *b, struct lane *l);

/* bus_shards.c */
struct bus_shards *sched_bus_shards_new(const struct pr_config *config);
void sched_bus_shards_configure(struct bus_shards *t, const struct pr_config *config);
/* True: lanes should hear of it at once. */
bool sched_bus_shards_note(struct bus_server *b, const struct bus_post *state);
/* Call this when lanes have come or gone. */
/* Adds the shards to a HELLO_OK for that lane, which may be NULL; it borrows them until the next call. */
void sched_bus_shards_describe(struct bus_server *b, const struct lane *to, struct wire_hello_ok *h);
/* Takes the item. Answers in place of a replica that is not here. */
void sched_bus_to_shard(struct bus_server *b, uint32_t shard, struct sched_shard_post *item);
void sched_bus_shards_absent(struct bus_server *b, uint32_t shard, bool absent);
void sched_bus_tell_shard(struct bus_server *b, uint32_t shard, const struct lane *l, enum shard_post_kind kind);
void sched_bus_tell_shards(struct bus_server *b, const struct lane *l, enum shard_post_kind kind);

/* bus_lanes.c */
void sched_bus_on_hello(struct bus_server *b, const struct peer *from, const struct wire_hello *h, const char *ip);
void sched_bus_hello_ok(struct bus_server *b, const struct peer *to);
/* The same; see pr_wire_detour_pad. */
void sched_bus_answer(struct bus_server *b, const struct peer *to, bool padded);
/* Finds that out by sending HELLO_OK. */
bool sched_bus_is_connected(struct bus_server *b, const struct lane *l);
void sched_bus_hello_ok_to_all(struct bus_server *b);
/* The same without the idle lanes. */
void sched_bus_beat(struct bus_server *b);
/* Call it with each frame of the lane but HELLO. */
void sched_bus_note_frame(struct bus_server *b, struct lane *l, const struct wire_msg *m);
struct lane *sched_bus_lane_by_id(struct bus_server *b, uint32_t lane_id);
/* Counts the frame. True: earlier frames are missing, and the lane has been dropped */
bool sched_bus_frames_lost(struct bus_server *b, struct lane *l, const struct sched_shard_post *item);
/* Keeps its lists for operators. */
void sched_bus_note_heartbeat(struct bus_server *b, struct lane *l, const struct wire_heartbeat *beat);
void sched_bus_drop_silent_lanes(struct bus_server *b, pr_mono now);
void sched_bus_lane_free(struct lane *l);

/* bus_stand_in.c */
struct stand_ins *sched_bus_stand_ins_new(void);
void sched_bus_stand_ins_free(struct stand_ins *s);
void sched_bus_stand_in_rows(struct bus_server *b, struct bus_post *p);
void sched_bus_stand_ins_tick(struct bus_server *b, struct pr_now now);
/* Call it before the request, with the lock held. False: that gate has ended. */
bool sched_bus_stand_in_hears(struct bus_server *b, const struct lane *l, const struct wire_gate_req *req,
                              struct pr_now now, struct bus_post *out);

/* bus_frames.c */
void sched_bus_on_message(void *data, struct pr_bus *bus, struct pr_bus_msg *msg);
void sched_bus_on_gate_request(struct bus_server *b, struct lane *l, struct sched_shard_post *item);

#endif
