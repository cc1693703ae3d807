/* context.h - a scheduler node: its bus thread, its shards, its HTTP server, and the watch over them.
 *
 * Owns: all of them. Thread: the daemon's main loop; the HTTP handlers (api_*.c) read it from pool threads. */
#ifndef PR_SCHEDULER_API_CONTEXT_H
#define PR_SCHEDULER_API_CONTEXT_H

#include <stdatomic.h>
#include <uv.h>

#include "common/delivery/replies/replies.h"
#include "common/http/http.h"
#include "common/daemon/daemon.h"
#include "scheduler/api/audit.h"
#include "scheduler/bus/bus_server.h"
#include "scheduler/api/flow_samples.h"
#include "scheduler/events/consumers.h"
#include "scheduler/events/suppressor.h"
#include "scheduler/member/directory.h"
#include "scheduler/member/identity.h"
#include "scheduler/member/join.h"
#include "scheduler/member/peer_lanes.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/writes.h"

struct node {
    struct pr_daemon *daemon;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct source_book *sources;
    pthread_mutex_t books_lock; /* held from reading the rows to setting `stops` and `silences` */
    struct stop_book *stops;
    struct leases *leases;
    struct quota_stand_ins *stand_ins;
    struct kv_rocks_pool *stores;
    struct silence_book *silences;
    struct pr_bus_ctx *bus_ctx;
    struct bus_server *_Atomic bus;
    struct replicas replicas;
    struct writes *_Atomic writes; /* NULL until the shards start */
    struct customers *customers;   /* scheduler/shard/customers.h; it outlives the other threads */
    struct replica_keeper *keeper;
    pthread_mutex_t lock;
    _Atomic uint32_t shards_expected; /* replicas that it starts with; 0 until the number is known */
    /* For a node in a cluster; NULL without one. A single machine may get them while it runs, `join` last. */
    struct peer_lanes *_Atomic peers;
    struct join *_Atomic join;
    struct directory *_Atomic directory;
    struct joining *joining;
    struct growth *growth;
    struct pod *_Atomic pod;     /* NULL unless it is a pod of a StatefulSet */
    const char *_Atomic unready; /* the reason that the pod gives for /readyz; NULL: none */
    /* Makes a cluster of a single machine, and waits for that. Not on the main thread. */
    int (*grow)(struct node *n, const char *address, struct pr_buf *reterr);
    const char *_Atomic cluster_token; /* the file admin-token (common/conf/joined.h); NULL: none */
    _Atomic bool record_is_recent;     /* it comes from shard 0 or another member, and not from the identity */
    _Atomic bool shut_out;             /* it is fenced or refused, so the silence of other nodes says nothing about them */
    struct reporter *reporter;
    struct bulk_budget *budget;
    struct identity identity;
    char *dir; /* of the queue */
    uv_async_t news; /* the node got its place, or the cluster's record has changed */
    _Atomic bool placed;
    bool placed_before; /* it had its place already when it started; if not, the identity belongs to join until on_placed */
    bool serving;
    _Atomic bool jobs_run; /* it serves, and has started its background jobs, which the API needs */
    struct pr_http *http, *dashboard; /* the same API at two addresses */
    struct pr_http *for_roles;        /* and for tenants, through an ingress that has a user of its own */
    struct admin_certificate *admin_certificate;
    struct audit *audit;
    struct audit_keeper *_Atomic audit_keeper; /* scheduler/api/audit/keeper.h */
    struct overdue *overdue; /* scheduler/api/in_force.h */
    struct api_shares *shares;
    struct oidc *oidc; /* scheduler/api/oidc.h */
    _Atomic uint32_t lone_level; /* the feature level while it has no cluster */
    struct keyring *keyring; /* scheduler/state/seal.h */
    struct master_keys *_Atomic master_keys;
    struct pr_replies *rules; /* see sched_api_rules */
    const struct pr_config *rules_of;
    pthread_mutex_t rules_lock;
    struct consumers *_Atomic consumers; /* NULL until the shards run */
    struct webhooks *_Atomic webhooks;   /* likewise */
    struct recorder *recorder;           /* likewise */
    struct indexer *indexer;             /* likewise */
    struct eraser *eraser;               /* likewise */
    struct suppressor *suppressor;       /* likewise */
    struct uploader *uploader;           /* scheduler/journal/uploader.h */
    struct statistics *statistics;       /* scheduler/stats/statistics.h */
    struct backups *_Atomic backups;     /* scheduler/backup/backups.h */
    struct remover *remover;             /* scheduler/removal/remover.h */
    struct notifier *notifier;           /* scheduler/node/notifier.h */
    struct key_maker *key_maker;         /* scheduler/domains/key_maker.h */
    struct verifier *verifier;           /* scheduler/domains/verifier.h */
    struct reputation *_Atomic reputation; /* scheduler/reputation/reputation.h; NULL until the shards run */
    _Atomic uint64_t refusal_logged_ms; /* when a refusal was last logged; monotonic */
    struct traffic *traffic;
    struct previews *previews; /* queue/previews.h */
    struct pr_config *config;       /* other threads use sched_node_config */
    struct pr_config *first_config; /* as read at start; any thread */
    char *bus_name; /* the name that lanes know */
    char *node_id; /* name of the node in the cluster, or else of the machine */
    uint64_t boot_id, started_ms;
    int lock_fd;
    uv_timer_t timer;
    uv_async_t fatal;
    _Atomic bool failed;
    _Atomic bool stopping;
    uv_timer_t leave; /* runs while leadership is handed over before the stop */
    pr_mono leave_until;
    _Atomic unsigned admission;
    pr_mono backups_looked, events_yielded;
    _Atomic uint64_t free_bytes;
    _Atomic uint64_t commit_us; /* 99th percentile of the commit time in the last seconds; 0: no entries */
    int64_t commits_seen[PR_METRIC_BUCKETS_MAX + 1];
    unsigned commit_age;
    uint64_t store_errors[WIRE_SHARDS_MAX]; /* as last read */
};

int sched_node_run(int argc, char **argv, struct pr_seat *seat);

/* Returns a reference to the present configuration. Any thread. */
struct pr_config *sched_node_config(struct node *n);
/* The record says where each shard lives, so a node may lack some. Any thread. */
bool sched_node_has_places(void *node);
/* Has the cluster, or the single machine, reached this feature level? Any thread. */
bool sched_node_may_use(struct node *n, uint32_t level);
struct event_node sched_node_events(struct node *n);
#define NODE_FOR_DOMAINS(n) (&(const struct domain_node){(n)->customers, (n)->keyring, (n)->key_maker, (n)->log, (n)->metrics})
void sched_node_fatal(void *data, const char *text);

/* node_group.c: identity, shards, connections to the other nodes. */
PR_MUST_USE int sched_node_group_start(struct node *n);
/* Starts the shards, once the node has its place. */
PR_MUST_USE int sched_node_group_serve(struct node *n);
/* Updates the connections to other nodes after a change of the record or the configuration. */
void sched_node_group_news(struct node *n);
void sched_node_group_config(struct node *n);
/* Hands over leadership; false: there is nothing to wait for. */
bool sched_node_group_leave(struct node *n);
bool sched_node_group_left(struct node *n);
void sched_node_group_stop(struct node *n); /* stops the shards while the bus still runs */
void sched_node_group_free(struct node *n); /* after the bus has stopped */
int sched_node_to_shard(void *data, uint32_t shard, struct sched_shard_post *item);
void sched_node_group_answer(void *data, const struct wire_join *ask, struct pr_arena *arena, struct wire_join_ok *ret);
bool sched_node_group_take(void *data, struct pr_bus_msg *msg);

/* disk_watch.c: free space of the volume, levels of admission, storage metrics. */
void sched_node_watch_disk(struct node *n);
/* api_backup.c: removes backups that are no longer read. */
void sched_node_expire_backups(struct node *n);
/* api.c */
extern const struct pr_http_route sched_node_routes[];
extern const size_t sched_node_n_routes;
void sched_node_collect_metrics(struct node *n);
void sched_node_collect_queue(struct node *n); /* updates the queue's part of the metrics */
/* Call this once a second. */
void sched_node_sample_flow(struct node *n);

/* context.c: the compiled rules for replies, by which the API tells classes of failure. They are compiled when they are first needed, and
 * again after a reload. Returns a reference. Thread: any. */
struct pr_replies *sched_api_rules(struct node *n);

/* node_writes.c: sets n->writes, once the node has its place. */
void sched_node_writes_start(struct node *n);
/* As `cluster` of shard_options; any thread. */
struct cluster_map *sched_node_cluster(void *data);

/* books.c: fills the node's stop_book and silence_book (limit_rows.h). Thread: the main one. */
void sched_node_books_update(struct node *n);
/* As read_books of shard_options; any thread. */
bool sched_node_books_read(void *node, uint32_t home, uint64_t index);

#endif
