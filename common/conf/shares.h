/* shares.h - how a daemon divides its memory and its open files (pr_config.budget) among its parts.
 *
 * Each part gets its usual size, or less if the budget is small. A size that the file sets is used as it is.
 * Thread: any. Errors: none. */
#ifndef PR_CONF_SHARES_H
#define PR_CONF_SHARES_H

#include "common/conf/config.h"

/* What one daemon gets of a limit that all three share. reader: PR_CONF_BY_*. */
uint64_t pr_share_of_daemon(uint64_t bytes, unsigned reader);

/* For each shard of a scheduler. */
struct pr_shard_shares {
    uint64_t snapshot_bytes, trailing_bytes, memtable_bytes, cache_bytes, history_bytes; /* as the settings */
    uint64_t unflushed_bytes; /* applied while the flush before still runs; then the shard waits for it */
    uint64_t fetch_log_bytes; /* log kept for a member that fetches a checkpoint */
    uint64_t stage_bytes;     /* rows that wait for a spill */
    uint64_t window_bytes;    /* mail on its way from one ingress thread */
    uint64_t gathered_bytes;  /* mail that waits for the log */
    uint64_t bodies_bytes;    /* content read for the jobs of one turn */
    uint64_t jobs;            /* recipient groups in memory */
    uint64_t flows;           /* what tenants share; a single sender may have more */
    int files;                /* open files of the database; -1: any number */
};
struct pr_shard_shares pr_shares_of_shard(const struct pr_config *c, unsigned shards);
/* The budget below which a scheduler with these settings can run short of memory under load. */
uint64_t pr_shares_scheduler_needs(const struct pr_config *c, unsigned shards);
/* Frames that wait for one other scheduler. */
uint64_t pr_share_of_peer(const struct pr_config *c);

/* Content on its way through an ingress. */
uint64_t pr_share_of_ingress(const struct pr_config *c);
/* Dictionaries and sketches, for each thread of an ingress. */
uint64_t pr_share_of_catalogue(const struct pr_config *c, unsigned lanes);

/* The cache of tenants, domains and credentials, for each thread of an ingress or deliverer. */
uint64_t pr_share_of_customers(const struct pr_config *c, unsigned lanes);

/* For each thread of a deliverer. */
struct pr_lane_shares {
    uint64_t kept_bytes;  /* content of waiting jobs */
    uint64_t ahead_bytes; /* chunks of large messages that are read ahead */
    unsigned keys;        /* parsed keys of sending domains */
    unsigned connections; /* that move mail */
    unsigned openings;    /* connections that are being made */
};
struct pr_lane_shares pr_shares_of_lane(const struct pr_config *c, unsigned lanes);

#endif
