/* shard.h - one shard on this node: a thread with a loop, a Raft group, the queue's state machine over a store, and,
 * while it leads, the scheduler core. The shell passes data between them and makes no decisions.
 *
 * Owns: thread, store, log. Thread: start, stop, join from the main thread; post and the views from any. Errors:
 * anything that could make memory and disk differ ends in options.on_fatal (the process stops). */
#ifndef PR_SCHEDULER_SHARD_SHARD_H
#define PR_SCHEDULER_SHARD_SHARD_H

#include <pthread.h>

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "scheduler/storage/queue/queue_read.h"
#include "scheduler/core/sched.h"
#include "scheduler/storage/raft/raft_bulk.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/state/metrics.h"
#include "scheduler/shard/thread_messages.h"
#include "scheduler/state/history.h"

struct shard;

struct shard_options {
    uint32_t id;
    uint32_t n_shards;
    struct pr_config *config;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct source_book *sources; /* NULL: all sources can be used */
    struct stop_book *stops;     /* NULL: nothing is suspended */
    struct silence_book *silences; /* NULL: all sources are wanted everywhere */
    struct pr_slice node_id;
    const char *dir; /* of this shard */
    struct in_hand *in_hand; /* taken; NULL: work is not recorded; see in_hand.h */
    bool has_quarantine;     /* owned by the shard: there may be mail in quarantine */
    /* Raft. A new directory starts a group with these voters, or waits to be added to one. */
    uint64_t raft_id;
    const uint64_t *voters; /* borrowed during the call */
    size_t n_voters;        /* 0: this node alone; or, when it joins a group, none */
    bool join;
    struct bulk_budget *budget;
    /* The cluster's record when this node got its place, used as the first record. NULL: no cluster. */
    struct cluster_map *founding;
    void (*to_bus)(void *data, struct bus_post *post); /* takes the post */
    /* Sends a frame to another replica; NULL: no cluster. Called on any thread of the shard. */
    void (*to_peer)(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame);
    /* Passes an item to a shard of this node, and takes it on success; NULL: tenants have no quotas. */
    int (*to_shard)(void *data, uint32_t shard, struct sched_shard_post *item);
    /* Returns a reference to the cluster's record as this node knows it. NULL: no cluster. */
    struct cluster_map *(*cluster)(void *data);
    /* The feature level that this member reported last; 0: unknown. */
    uint32_t (*level)(void *data, uint64_t member);
    /* True if some group, as far as this node's replica knows, has not applied this revision of the record yet, or
     * still needs this member's vote. */
    bool (*counts_on)(void *data, uint64_t member, uint64_t revision);
    /* True if each group has a leader other than this member, as far as this node knows. */
    bool (*all_led)(void *data, uint64_t without);
    /* Nodes without a place that have asked for one for at least this time. */
    size_t (*asking)(void *data, uint64_t for_ms, struct pr_arena *arena, struct wire_member *out, size_t max);
    /* Shard 0 has a newer record: takes the reference. */
    void (*on_cluster)(void *data, struct cluster_map *map);
    void (*on_fatal)(void *data, const char *text);    /* any shard thread */
    void *data;
};

/* Opens store and log on the calling thread, so that damage is reported before anything runs, and then starts the
 * thread. */
PR_MUST_USE int sched_shard_start(const struct shard_options *o, struct shard **ret, struct pr_buf *reterr);
/* Takes the item on success. */
PR_MUST_USE int sched_shard_post(struct shard *s, struct sched_shard_post *item);
bool sched_shard_alive(const struct shard *s, uint64_t max_age_ms);
void sched_shard_stop(struct shard *s);
void sched_shard_join(struct shard *s);

/* The admission level that the bus reports: see struct wire_shard_state. Set by the node's disk watch. */
void sched_shard_set_admission(struct shard *s, unsigned level);

/* True if this replica leads now. Any thread. */
bool sched_shard_leads(const struct shard *s);

/* The difference between wall clock and stored times; 0, unless the wall clock was changed. Any thread. */
int64_t sched_shard_ahead_ms(const struct shard *s);
/* The present as a stored time. Any thread. */
uint64_t sched_shard_stored_now_ms(const struct shard *s);

/* The store for readers on other threads (queue_read.h). */
struct stage *sched_shard_stage(struct shard *s);

/* The history of its messages while this node leads it. */
struct history *sched_shard_history(struct shard *s);

struct sched_shard_view {
    uint32_t id;
    bool leader;
    uint64_t leader_id; /* the present leader as far as known, 0: none */
    uint64_t term, applied;
    struct pr_raft_host_stats raft;
    struct raft_members members;
    uint64_t revision; /* revision of the record of members that the group has applied */
    struct pr_fsm_counters counters;
    struct sched_stats sched;
    uint64_t oldest_ms; /* arrival of the oldest message, 0 for none */
    uint64_t by_age[SM_AGES];           /* number of messages; at most a second old */
    uint64_t ready_age_ms;              /* how long the oldest message that could be sent has been due */
    uint64_t replay_from, replay_until; /* log entries that had to be applied again at start: after the first number, up to the second */
};
uint64_t sched_shard_holder(struct pr_slice node, uint32_t lane);

/* A copy that is at most a second old. */
void sched_shard_view(struct shard *s, struct sched_shard_view *ret);

/* An operator's action. It runs on the shard's thread while an HTTP thread waits. It is shared by reference, so after a
 * timeout the HTTP thread can leave and the shard finish. */
enum admin_action {
    ADMIN_RETRY,
    ADMIN_HOLD,
    ADMIN_RELEASE,
    ADMIN_DELETE,
    ADMIN_BOUNCE,   /* return the message to its sender */
    ADMIN_REDIRECT, /* send it to other recipients */
    ADMIN_REQUEUE,  /* handle it like a new message */
    ADMIN_FLUSH,
    ADMIN_SUSPEND, /* see suspension.h */
    ADMIN_RESUME,
    ADMIN_FORGET, /* silences: see silence.h */
    ADMIN_FORGET_NOTE, /* the note with the key `destination` */
    ADMIN_TLS_REPORTS, /* send them now: to the domain `destination`, or NULL for all */
    ADMIN_DESTINATIONS,
    ADMIN_WRITE, /* proposes `command` */
    ADMIN_WHERE,
    ADMIN_WAYS, /* of one message, as far as its source is refused */
    ADMIN_CLUSTER, /* on shard 0's leader: change the cluster's record */
    ADMIN_HASH,    /* on any replica */
    ADMIN_BACKUP,  /* on any replica that has applied entry `applied`, otherwise PR_EAGAIN */
};
enum admin_by { ADMIN_BY_PATH, ADMIN_BY_SOURCE, ADMIN_BY_TENANT, ADMIN_BY_NR };
enum admin_flows { ADMIN_NO_FLOWS, ADMIN_FLOWS_BY_DOMAIN, ADMIN_FLOWS_BY_DESTINATION };
/* The mail of one path or flow, without the names that would need most of the time and memory when there are a million. */
struct admin_size {
    uint64_t destination; /* sched_admin_hash of its name */
    uint32_t rows, flow;
};
struct admin_destination {
    char *destination, *source; /* owned; source is empty for none. With BY_SOURCE and BY_TENANT destination holds the
                                 * name of the source or tenant */
    uint64_t rows, later, backlog, inflight, held, next_due_ms, credit;
    uint64_t stopped;     /* see sched_dest_info */
    char *stopped_tenant; /* owned */
    uint64_t limited;     /* likewise */
    uint64_t unanswered;  /* likewise */
    char *limited_tenant; /* owned */
    bool limited_everywhere;
};
/* A message that waits or goes another way, because a destination refuses its source. The slices are in edit_arena. */
struct admin_way {
    struct pr_slice domain;
    struct silence refusal;
    struct pr_slice source, relay; /* it leaves from here, and goes there; an empty relay is none */
    bool waits;
};
struct admin_request {
    enum admin_action action;
    uint64_t *ids; /* RETRY to REQUEUE, WHERE, WAYS; owned */
    size_t n_ids;
    char *path;               /* BACKUP: directory to create; owned */
    char *destination; /* FLUSH: NULL for all; DESTINATIONS: a domain whose site is wanted, or NULL; SUSPEND, RESUME: the
                        * name, of the kind in `scope`; owned */
    enum suspension_of of; /* SUSPEND, RESUME */
    enum suspension_scope scope;
    uint64_t for_ms;   /* SUSPEND: UINT64_MAX for no end */
    char *limits;      /* SUSPEND of limits: in the form of suspension.h; owned */
    char *by, *reason; /* SUSPEND, RETRY to REQUEUE: owned */
    char *silence;     /* FORGET: key of one; NULL: all of `destination`, and without one, all about sources and sites; owned */
    struct pr_slice *to; /* REDIRECT: addresses; in edit_arena */
    size_t n_to;
    struct readdress *readdress; /* REQUEUE: look-ups for all their addresses; owned */
    enum admin_by sum_by;     /* DESTINATIONS: what the sums are grouped by */
    bool sizes_only;          /* DESTINATIONS: fill `sizes` instead */
    enum admin_flows flows;   /* with sizes_only: those of flows, under this name; and `by_age` */
    bool sites_only;          /* DESTINATIONS: fill `sites` instead */
    uint64_t *only;           /* DESTINATIONS: list only those with these hashes, which ascend; NULL: all; owned */
    size_t n_only;
    size_t top;               /* only this number, those with the most mail; 0: all */
    struct cluster_edit edit; /* CLUSTER: slices borrow from edit_arena */
    struct pr_arena edit_arena;
    const struct cmd *command; /* WRITE; in edit_arena */
    bool dry_run; /* CLUSTER: only check it; FLUSH, FORGET: only count */
    bool by_itself; /* CLUSTER: automatic, without an operator who waits */
    /* Results, valid after sched_admin_request_run returned 0. */
    size_t changed; /* number of messages changed; with FLUSH of messages waiting */
    size_t busy;    /* messages left alone because they are being delivered */
    char *site;     /* FLUSH, DESTINATIONS: the destination that the domain `destination` shares; NULL: none; owned */
    struct admin_destination *destinations; /* DESTINATIONS */
    size_t n_destinations;
    struct admin_size *sizes;
    size_t n_sizes;
    uint64_t by_age[QREAD_SHAPE_BUCKETS]; /* messages */
    uint64_t rows;                        /* of all flows, at the same moment as by_age; the sizes are older */
    bool counted;                         /* false: the leader is new, and some sizes are still too small */
    struct admin_way *ways;  /* WAYS; in edit_arena */
    size_t n_ways;
    struct admin_site {
        struct pr_slice domain, destination;
    } *sites; /* in edit_arena */
    size_t n_sites;
    enum sched_where *where; /* WHERE: state of group 0 for each id */
    const char *refusal;     /* CLUSTER: the reason for a refusal; static. NULL: not refused */
    uint64_t revision;       /* CLUSTER */
    uint64_t applied, hash;  /* HASH, BACKUP */
    /* private */
    int status;
    size_t next, open;
    uint32_t cursor;
    bool done;
    int refs;
    pthread_mutex_t lock;
    pthread_cond_t cond;
};
uint64_t sched_admin_hash(struct pr_slice destination);
struct admin_request *sched_admin_request_new(enum admin_action action);
struct admin_request *sched_admin_request_ref(struct admin_request *r);
void sched_admin_request_unref(struct admin_request *r);
/* Posts to the shard and waits: PR_ETIMEOUT, PR_ENOTLEADER, PR_ECLOSED, PR_EIO. */
PR_MUST_USE int sched_admin_request_start(struct shard *s, struct admin_request *r);
PR_MUST_USE int sched_admin_request_wait(struct admin_request *r, uint64_t timeout_ms);
/* Both. */
PR_MUST_USE int sched_admin_request_run(struct shard *s, struct admin_request *r, uint64_t timeout_ms);

#endif
