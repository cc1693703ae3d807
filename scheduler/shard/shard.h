/* shard.h - one shard on this node: a thread with a loop, a Raft group, the queue's state machine over a store, and,
 * while it leads, the scheduler core. The shell passes data between them and makes no decisions.
 *
 * Owns: thread, store, log. Thread: start, stop, join from the main thread; post and the views from any. Errors:
 * anything that could make memory and disk differ ends in options.on_fatal (the process stops). */
#ifndef PR_SCHEDULER_SHARD_SHARD_H
#define PR_SCHEDULER_SHARD_SHARD_H

#include "common/base/log.h"
#include "common/base/metrics.h"
#include "scheduler/storage/queue/queue_read.h"
#include "scheduler/core/sched.h"
#include "scheduler/storage/raft/raft_bulk.h"
#include "scheduler/member/cluster_map.h"
#include "scheduler/member/directory.h"
#include "scheduler/state/metrics.h"
#include "scheduler/shard/admin/admin_request.h"
#include "scheduler/shard/thread_messages.h"
#include "scheduler/state/history.h"

struct customers;
struct replicas;
struct shard;
struct writes;

struct shard_options {
    uint32_t id;
    uint32_t n_homes; /* the divisor for names */
    uint32_t n_local; /* replicas that share this node's memory and disk */
    struct pr_config *config;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct source_book *sources; /* NULL: all sources can be used */
    struct stop_book *stops;     /* NULL: nothing is suspended */
    struct silence_book *silences; /* NULL: all sources are wanted everywhere */
    struct leases *leases;       /* NULL: it needs no lease for its keys and quotas */
    struct kv_rocks_pool *stores;      /* may be NULL */
    struct quota_stand_ins *stand_ins; /* for shard 0; NULL: none */
    struct writes *writes;         /* see writes.h; NULL: the shard writes to no other */
    struct replicas *replicas;     /* of this node; NULL: the shard reads nothing from shard 0 */
    struct customers *customers;   /* see customers.h; NULL: only the configuration has tenants */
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
    struct directory *directory; /* NULL: no cluster */
    /* The cluster's record when this node got its place, used as the first record. NULL: no cluster. */
    struct cluster_map *founding;
    const _Atomic uint32_t *lone_level; /* the feature level without a cluster; NULL: that of this version */
    void (*to_bus)(void *data, struct bus_post *post); /* takes the post */
    /* Sends a frame to another replica; NULL: no cluster. Called on any thread of the shard. */
    void (*to_peer)(void *data, uint64_t to, enum pr_peer_channel channel, uint32_t shard, struct pr_slice frame);
    /* The same for Raft's frames, without a copy; may be NULL. */
    void (*share_with_peer)(void *data, uint64_t to, uint32_t shard, struct pr_shared *frame);
    /* Passes an item to a shard of this node, and takes it on success; NULL: tenants have no quotas. */
    int (*to_shard)(void *data, uint32_t shard, struct sched_shard_post *item);
    /* Updates `stops` and `silences` now. False: the node reads that home from a replica that has not applied this index. */
    bool (*read_books)(void *data, uint32_t home, uint64_t index);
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
    /* As sched_join_outdated; NULL: members are neither added nor updated automatically. */
    bool (*outdated)(void *data, struct pr_arena *arena, struct wire_member *ret);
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
/* A further level: the disk of another replica is full. Lanes are told 4, but what cannot go to another
 * shard is still taken. */
enum { SHARD_ADMISSION_OTHER_FULL = 5 };

/* True if this replica leads now. Any thread. */
bool sched_shard_leads(const struct shard *s);

/* The difference between wall clock and stored times; 0, unless the wall clock was changed. It is added to show a time to come;
 * the time at which something happened is shown as stored. Any thread. */
int64_t sched_shard_ahead_ms(const struct shard *s);
/* The present as a stored time. Any thread. */
uint64_t sched_shard_stored_now_ms(const struct shard *s);
/* A message's stored expiry, postponed by the outages that it has waited through. Any thread. */
uint64_t sched_shard_expiry_ms(const struct shard *s, uint64_t received_ms, uint64_t stored_ms);
/* The stored time that is so long ago, without outages. Any thread. */
uint64_t sched_shard_ran_since_ms(const struct shard *s, uint64_t for_ms);

/* The store for readers on other threads (queue_read.h). */
struct stage *sched_shard_stage(struct shard *s);
struct event_index *sched_shard_event_index(struct shard *s);

struct pr_worker *sched_shard_worker(const struct shard *s);

/* The history of its messages while this node leads it. */
struct history *sched_shard_history(struct shard *s);

struct sched_shard_view {
    uint32_t id;
    bool leader;
    uint64_t leader_id; /* the member that leads as far as known, 0: none */
    uint64_t term, applied;
    struct pr_raft_host_stats raft;
    struct raft_members members;
    uint64_t revision; /* revision of the record of members that the group has applied */
    uint64_t balanced; /* sched_shard_planner_balanced */
    struct pr_fsm_counters counters;
    struct sched_stats sched;
    uint64_t oldest_ms; /* arrival of the oldest message, 0 for none */
    uint64_t by_age[SM_AGES];           /* number of messages; at most a second old */
    uint64_t ready_age_ms;              /* how long the oldest message that could be sent has been due */
    uint64_t unthrottled_age_ms;        /* the same without mail under a rate limit or a quota */
    uint64_t late[MAIL_CLASS_NR];       /* waiting messages that have missed the objective */
    uint64_t oldest_due_ms[MAIL_CLASS_NR]; /* how long the oldest one has been due, whatever it waits for */
    uint64_t replay_from, replay_until; /* log entries that had to be applied again at start: after the first number, up to the second */
};
uint64_t sched_shard_holder(struct pr_slice node, uint32_t lane);

/* The member that leads the shard, 0: none. If that is this one, *ret is its report; else only the term is set. */
uint64_t sched_shard_report(struct shard *s, struct wire_shard_report *ret);

/* A copy that is at most a second old. */
void sched_shard_view(struct shard *s, struct sched_shard_view *ret);

#endif
