/* shard_internal.h - what all files of a shard share. Each part keeps the rest of its state to itself (shard_parts.h).
 *
 * Thread: the shard's, except where noted. The same holds for the other headers of this folder, apart from shard.h. */
#ifndef PR_SCHEDULER_SHARD_SHARD_INTERNAL_H
#define PR_SCHEDULER_SHARD_SHARD_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "common/base/map.h"
#include "common/base/rng.h"
#include "common/conf/shares.h"
#include "scheduler/storage/raft/raft_host.h"
#include "common/sys/clock.h"
#include "common/daemon/daemon.h"
#include "scheduler/state/metrics.h"
#include "scheduler/shard/shard.h"

struct shard {
    struct shard_options o;
    struct pr_config *config;
    struct pr_shard_shares shares;
    struct pr_worker *worker;
    struct kv *kv;
    struct fsm *fsm;
    struct stage *stage; /* owned by fsm; for readers on other threads */
    struct event_index *event_index;
    struct inbox *inbox;
    struct queue_index *queue_index;
    struct raft_host *raft;
    struct sched *sched;
    struct history *history;
    struct pr_rng rng;
    struct pr_arena turn;    /* scratch, freed at the end of the turn */
    struct bus_post *out;    /* sent at the end of the turn; NULL when empty */
    struct cluster_map *map; /* this shard's copy of the cluster's record; NULL: none yet */
    struct pr_map lanes;     /* lane_id -> struct lane_facts */
    struct pr_map flow_ids;  /* flow id -> struct flow_entry */
    bool failed;
    uint64_t term;
    uint64_t run_term; /* in which shard_journal.c has begun a run */
    pr_mono led_since;

    /* Other threads use these too. */
    _Atomic bool leading;
    _Atomic unsigned admission;
    _Atomic uint64_t kept_room; /* shard_kept.c */
    _Atomic uint64_t boot_to_queue_ms; /* queue time minus pr_clock_boot, which no step of the wall clock changes */
    pthread_mutex_t lock;              /* protects the view */
    struct sched_shard_view view;
    struct wire_shard_report report; /* likewise */

    /* The state of the parts. Only the file of that name knows what is in it. */
    struct shard_acks *acks;
    struct shard_actions *actions;
    struct shard_admission *intake;
    struct shard_backlog *backlog;
    struct shard_batch *batch;
    struct shard_blocked *blocked;
    struct shard_slow_paths *slow_paths;
    struct shard_campaigns *campaigns;
    struct shard_readers *readers;
    struct shard_cancels *cancels;
    struct shard_catch_up *catch_up;
    struct shard_hours *hours;
    struct shard_pools *pools;
    struct shard_pool_changes *pool_changes;
    struct shard_clock *clock;
    struct shard_admit *admit;
    struct shard_cluster *cluster;
    struct shard_confirm *confirm;
    struct shard_content *content;
    struct shard_copies *copies;
    struct shard_customers *customers;
    struct shard_damage *damage;
    struct shard_demand *demand;
    struct shard_events *events;
    struct shard_flows *flows;
    struct shard_held *held;
    struct shard_index *index;
    struct shard_jobs *jobs;
    struct shard_life *life;
    struct shard_list *list;
    struct shard_members *members;
    struct shard_monthly *monthly;
    struct shard_notes *notes;
    struct shard_objective *objective;
    struct shard_planner *planner;
    struct shard_publish *publish;
    struct shard_queued *queued;
    struct shard_quotas *quotas;
    struct shard_raft *host;
    struct shard_repeat *repeat;
    struct shard_reports *reports;
    struct shard_results *results;
    struct shard_room *room;
    struct shard_silences *silences;
    struct shard_sites *sites;
    struct shard_stops *stops;
    struct shard_announce *announce;
    struct shard_suspend *suspend;
    struct shard_stats *stats;
    struct shard_suppress *suppress;
    struct shard_untimely *untimely;
    struct shard_sweep *sweep;
    struct shard_kept *kept;
    struct shard_take_back *take_back;
    struct shard_tenants *tenants;
    struct shard_tls_reports *tls_reports;
    struct shard_unpack *unpack;
    struct shard_unread *unread;
    struct shard_walls *walls;
    struct shard_warmup *warmup;
    struct shard_writes *writes;
};

void sched_shard_fatal(struct shard *s, const char *text);
/* True if all members of the cluster support the features of this level (wire/version.h). */
bool sched_shard_may_use(const struct shard *s, uint32_t level);
struct bus_post *sched_shard_out(struct shard *s);
/* A post for the gate of this shard and term. */
struct bus_post *sched_shard_gate_post(const struct shard *s, enum bus_post_kind kind);
void sched_shard_tell_bus_state(struct shard *s);
/* Iterates over the lanes of deliverers; begin with *it 0. */
const struct lane_facts *sched_shard_next_deliverer(const struct shard *s, size_t *it);
/* Asks the lane to give up the job. An action of the core; data is the shard. */
void sched_shard_cancel(void *data, uint32_t lane_id, const struct sched_ref *ref);
struct sched_row sched_shard_row(const struct fsm_row *row);
/* Adds the growth of another module's counter, which may restart from 0. */
void sched_shard_add_growth(struct shard *s, enum sm_metric metric, unsigned l0, unsigned l1, uint64_t now,
                            uint64_t *told);

/* An array that grows. SHARD_APPEND returns a pointer to a new, uninitialised last item. */
#define SHARD_ARRAY(type) struct { type *items; size_t n, cap; }
#define SHARD_APPEND(a) ((a).items = sched_shard_grow((a).items, (a).n, &(a).cap, sizeof *(a).items), &(a).items[(a).n++])
void *sched_shard_grow(void *items, size_t n, size_t *cap, size_t size);

#endif
