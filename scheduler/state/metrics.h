/* metrics.h - the metrics of a scheduler node: ids into the table in metrics.c. Label values are in the order given. */
#ifndef PR_SCHEDULER_SHARD_METRICS_H
#define PR_SCHEDULER_SHARD_METRICS_H

#include "common/base/metrics.h"

enum sm_metric {
    SM_BUILD_INFO,
    SM_HEALTHY,
    SM_QUEUE_MESSAGES,    /* enum sm_state */
    SM_QUEUE_BYTES,       /* enum sm_state */
    SM_QUEUE_STORED_BYTES,
    SM_DICTIONARIES,
    SM_DICTIONARY_BYTES,
    SM_QUEUE_OLDEST_AGE,  /* enum sm_oldest; milliseconds */
    SM_QUEUE_BY_AGE,      /* sched_sm_age_below_ms */
    SM_QUEUE_BY_PROVIDER, /* provider; ready, scheduled */
    SM_QUEUE_LATE,        /* enum mail_class */
    SM_QUEUE_OLDEST_DUE,  /* enum mail_class; milliseconds */
    SM_OBJECTIVE_MESSAGES, /* enum mail_class; enum tally_result */
    SM_OBJECTIVE_TIME,    /* milliseconds */
    SM_OBJECTIVE_SHARE,   /* hundredths of a percent */
    SM_QUARANTINED,
    SM_SET_ASIDE,
    SM_QUEUE_DESTINATIONS, /* active, backoff, suspended */
    SM_ENQUEUED,           /* enum sm_origin */
    SM_DEQUEUED,           /* enum sm_end */
    SM_LATENESS,           /* microseconds */
    SM_LEASES,
    SM_DISPATCHES,         /* ok, released, returned */
    SM_SITE_LOOKUPS,       /* by enum sm_site */
    SM_WANTED_CONNECTIONS, /* source_pool */
    SM_THROTTLED,          /* enum sm_limit; provider */
    SM_LEARNED,            /* provider */
    SM_SOURCE_UP,          /* names */
    SM_SUSPENSIONS,        /* 0: all; else 1 + enum suspension_scope */
    SM_OVERRIDES,          /* destination, provider */
    SM_SILENCES,           /* enum mail_silence */
    SM_WARMUP_PAUSED,
    SM_CUSTOMER_OBJECTS,   /* enum cust_kind */
    SM_SUPPRESSIONS,       /* enum mail_cause */
    SM_SUPPRESSED,         /* enum mail_cause */
    SM_TAKEN_BACK,
    SM_SUPPRESSION_MISSED,
    SM_SENDING_DOMAINS,    /* enum cust_domain_state */
    SM_DOMAIN_CHECKS,      /* answered, unanswered */
    SM_KEY_ROTATIONS,
    SM_DSN,                /* failure, delay, success */
    SM_RAFT_HAS_LEADER,    /* shard */
    SM_RAFT_IS_LEADER,
    SM_RAFT_APPLIED,
    SM_RAFT_LEADER_CHANGES,
    SM_RAFT_COMMIT_DURATION, /* microseconds */
    SM_RAFT_ENTRY_COMMANDS,
    SM_RAFT_FSYNC_DURATION, /* microseconds */
    SM_RAFT_SNAPSHOTS,      /* create, install; ok, failed */
    SM_SCRUB_BYTES,
    SM_SCRUB_PASSES,
    SM_REPAIRS,
    SM_RAFT_LOG_WRITTEN,    /* 0 entries, 1 files */
    SM_RAFT_TERM,           /* shard */
    SM_RAFT_COMMIT,
    SM_RAFT_VOTERS,   /* shard; up, down */
    SM_RAFT_PEER_LAG, /* names: shard, peer */
    SM_RAFT_LOG_BYTES,
    SM_PEER_FRAMES,   /* direction */
    SM_PEER_BYTES,    /* direction */
    SM_PEER_DROPPED,  /* enum pr_peer_drop */
    SM_STORAGE_BYTES, /* live, wal, blob, free */
    SM_STORAGE_STALL,
    SM_STORAGE_DEBT,
    SM_STORAGE_ERRORS,
    SM_STORAGE_ROWS_READ,
    SM_CLUSTER_LEVEL,
    SM_SHARDS, /* enum wire_shard_life */
    SM_SHARDS_LEADERLESS,
    SM_SHARDS_SHORT,
    SM_SHARDS_MOVING,
    SM_REPLICAS, /* leader, follower */
    SM_BUS_PEERS,    /* ingress, deliverer */
    SM_BUS_MESSAGES, /* direction, type */
    SM_BUS_DROPPED,  /* decode, unknown_peer, no_route, role, version */
    SM_BUS_REFUSED,  /* enum pr_bus_refused - 1 */
    SM_RATE_NAMES,
    SM_RATE_ANSWERS,   /* granted, refused */
    SM_BACKUPS,        /* ok, failed */
    SM_BACKUP_TIME,
    SM_BACKUP_BYTES,
    SM_BACKUP_RUNNING,
    SM_BACKUP_RESTORABLE,
    SM_CONFIG_RELOADS, /* ok, failed */
    SM_CONFIG_TIME,
    SM_CONFIG_INFO,    /* names: hash */
    SM_LOG_MESSAGES,   /* level */
    SM_SERIES_DROPPED, /* source, peer, provider, source_pool */
    SM_METRIC_NR,
};

enum sm_state { SM_STATE_READY, SM_STATE_SCHEDULED, SM_STATE_INFLIGHT, SM_STATE_HELD, SM_STATE_NR };
enum sm_oldest { SM_OLDEST_READY, SM_OLDEST_ANY, SM_OLDEST_UNTHROTTLED };
enum sm_origin { SM_ORIGIN_SMTP, SM_ORIGIN_API, SM_ORIGIN_DSN, SM_ORIGIN_NR };
enum sm_end { SM_END_DELIVERED, SM_END_BOUNCED, SM_END_EXPIRED, SM_END_DELETED, SM_END_DISCARDED };
enum sm_dispatch { SM_DISPATCH_OK, SM_DISPATCH_RELEASED, SM_DISPATCH_RETURNED };
enum sm_site { SM_SITE_FOUND, SM_SITE_MOVED, SM_SITE_NONE, SM_SITE_UNANSWERED };
enum sm_folded { SM_FOLDED_SOURCE, SM_FOLDED_PEER, SM_FOLDED_PROVIDER, SM_FOLDED_POOL };
enum sm_limit { SM_LIMIT_CONNECTIONS, SM_LIMIT_RATE, SM_LIMIT_BACKOFF, SM_LIMIT_NR };
enum sm_drop { SM_DROP_DECODE, SM_DROP_UNKNOWN_PEER, SM_DROP_NO_ROUTE, SM_DROP_ROLE, SM_DROP_VERSION, SM_DROP_LOST };
enum { SM_SOURCES_MAX = 256, SM_PEERS_MAX = 320 /* 64 led shards with five voters */, SM_AGES = 6 };
/* Upper limits of the ages in SM_QUEUE_BY_AGE, except the last. */
extern const uint64_t sched_sm_age_below_ms[SM_AGES - 1];

struct pr_metrics *sched_sm_metrics_new(void);

#endif
