/* thread_messages.h - messages between the threads of a scheduler node: heap items, each owned by its present holder.
 *
 *   bus thread  -> shard thread: struct sched_shard_post (a decoded message, new and lost lanes, configuration)
 *   HTTP thread -> shard thread: struct sched_shard_post with an admin request, answered through its completion
 *   shard       -> bus thread:   struct bus_post (messages to send, the shard's state) */
#ifndef PR_SCHEDULER_SHARD_THREAD_MESSAGES_H
#define PR_SCHEDULER_SHARD_THREAD_MESSAGES_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "common/base/list.h"
#include "common/conf/config.h"
#include "common/net/bus/peers.h"
#include "common/wire/messages.h"
#include "scheduler/state/silence.h"
#include "scheduler/gate/gate.h"
#include "scheduler/state/suspension.h"

/* The receiver of an answer. A lane id is never reused during the life of a process. */
struct peer {
    uint32_t lane_id;
    bool bulk;
    uint8_t routing_len;
    char routing[PR_BUS_PEER_MAX];
};

struct lane_facts {
    uint32_t lane_id;
    enum wire_role role;
    uint64_t boot_id;
    uint32_t lane;
    uint32_t max_jobs;
    bool late, slow; /* of a deliverer (scheduler/bus/bus_slow.c); LANE_UP is repeated when they change */
    struct peer control;
    uint8_t node_len;
    struct in6_addr ip; /* that it connects from; zero: unknown */
    char http[WIRE_ADDRESS_MAX + 1]; /* address of its metrics; empty: unknown */
    char node[255];
};

enum shard_post_kind {
    SHARD_POST_MSG,
    SHARD_POST_LANE_UP,
    SHARD_POST_LANE_DOWN,
    SHARD_POST_CONFIG,
    SHARD_POST_ADMIN,
    SHARD_POST_PEER,  /* a frame of another replica */
    SHARD_POST_HELD,  /* the gate wants these records stored */
    SHARD_POST_LEARNED, /* and these learned limits */
    SHARD_POST_QUOTA, /* a frame of another shard on this node (common/wire/peer.h) */
    SHARD_POST_WAKE,  /* only causes a turn */
    SHARD_POST_HURRY, /* commit what waits for a batch */
    SHARD_POST_CONNECT, /* a single machine has become a cluster */
    SHARD_POST_LEAVE, /* the process is about to stop: hand over leadership, and do not take it back */
};

struct admin_request;
struct sched_shard_post {
    enum shard_post_kind kind;
    /* MSG: slices in msg borrow from bus_msg and arena. */
    struct peer from;
    struct pr_bus_msg *bus_msg;
    struct pr_arena arena;
    struct wire_msg msg;
    struct lane_facts lane;         /* LANE_*; of a MSG, only the role */
    struct pr_config *config;       /* CONFIG: a reference */
    struct admin_request *admin;    /* ADMIN: borrowed until completed */
    struct pr_peer_frame *frame;    /* PEER: owned */
    /* HELD; see gate_actions.record. */
    uint64_t term;
    struct gate_record *held; /* owned */
    size_t n_held;
    bool covered;
    struct learned_rows learned; /* LEARNED, with term; see gate_actions.learned */
    const struct shard_options *options; /* CONNECT: those about the cluster; borrowed until the shard stops */
    struct pr_buf quota;            /* QUOTA */
};
void sched_shard_post_free(struct sched_shard_post *p);

enum bus_post_kind {
    BUS_POST_SEND,
    BUS_POST_SHARDS, /* `shard` is the number of homes; sent before the first replica starts */
    BUS_POST_OPEN, /* the shards are running: from now on they hear of lanes and get messages */
    BUS_POST_REPLICA,      /* that of `shard` has started after OPEN and accepts posts */
    BUS_POST_REPLICA_GONE, /* that of `shard` has stopped for good, or is about to start */
    BUS_POST_STATE,
    BUS_POST_LEAD,
    BUS_POST_CONFIG,
    BUS_POST_FLUSH,
    BUS_POST_MEMBER,
    BUS_POST_SUSPEND,
    BUS_POST_SILENCE,
    BUS_POST_KEEP,     /* the gate records from now on what lanes may hold */
    BUS_POST_RECORDED, /* answers SHARD_POST_HELD */
    BUS_POST_STAND_IN, /* as LEAD, again and again, for a home that this node may stand in for */
    BUS_POST_ASK,      /* all lanes must answer `question` */
};

/* A suspension that an operator began or ended. The gate does not deal with tenants. */
struct bus_suspend {
    enum suspension_scope scope;
    char *name;    /* owned */
    pr_mono until; /* 0: ended */
};

/* One outgoing message; a BUS_POST_SEND contains a list of them. */
struct bus_out {
    struct pr_list link;
    struct peer to;
    struct pr_buf header, payload;
    struct pr_shared *shared; /* a reference, in place of the payload; or NULL */
    bool hello_ok;
};
struct bus_post {
    enum bus_post_kind kind;
    struct pr_list out;            /* SEND: struct bus_out */
    struct wire_shard_state state; /* STATE */
    struct wire_layout layout;     /* STATE: by that shard's copy of the record */
    struct wire_customers_state customers; /* STATE of shard 0 */
    struct pr_config *config;      /* CONFIG: a reference */
    char *destination;             /* FLUSH: NULL for all; owned */
    /* LEAD: this node leads the shard from now on, so its gate starts. MEMBER: the record of a lane is committed, so
     * the lane may get slots of that gate. */
    uint32_t shard;
    uint64_t term;
    uint64_t *members; /* LEAD: lanes that may still have slots from an earlier leader; owned */
    size_t n_members;
    uint32_t lane_id; /* MEMBER */
    uint64_t question; /* ASK */
    uint64_t digest;  /* STAND_IN: changes with `suspends` and `limits` */
    struct bus_suspend *suspends; /* LEAD: all present suspensions for the new gate; SUSPEND: the changes; owned */
    size_t n_suspends;
    struct silences *silences; /* LEAD: all for the new gate; SILENCE: the changes. In monotonic time, 0: it is over; owned; or NULL */
    struct gate_record *held; /* KEEP: the stored ones; owned */
    size_t n_held;
    struct learned_rows learned; /* LEAD: for sched_gate_recall */
    bool covered, ok; /* KEEP: see sched_gate_keep; RECORDED */
    struct suspensions *limits; /* all overrides of limits in force, in monotonic time; NULL: unchanged; owned */
};
struct bus_post *sched_bus_post_new(enum bus_post_kind kind);
void sched_bus_post_free(struct bus_post *p);

void sched_bus_post_suspend(struct bus_post *p, enum suspension_scope scope, struct pr_slice name, pr_mono until);

/* Encodes m for `to` and appends it to the SEND post. */
void sched_bus_post_add(struct bus_post *p, const struct peer *to, const struct wire_msg *m);
/* For a message whose only content is that payload. Takes the reference. */
void sched_bus_post_share(struct bus_post *p, const struct peer *to, const struct wire_msg *m, struct pr_shared *payload);

#endif
