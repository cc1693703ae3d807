/* shard_parts.h - the parts of a shard. A part is a file with its own state and a row in the table of shard_parts.c.
 * The shard's loop knows only that table. */
#ifndef PR_SCHEDULER_SHARD_SHARD_PARTS_H
#define PR_SCHEDULER_SHARD_SHARD_PARTS_H

#include "scheduler/shard/shard_internal.h"

/* Any hook may be NULL. Each is called for all parts, in the order of the table. */
struct shard_part {
    size_t state_at, state_size;    /* SHARD_STATE; size 0: the part has none, or allocates it when it needs it */
    void (*init)(struct shard *s);  /* before the store is opened; the state is zeroed */
    void (*fini)(struct shard *s);  /* after a fatal error, step_down was not called */
    void (*watch)(struct shard *s); /* once a second, on every replica */
    void (*flush)(struct shard *s); /* at the end of each turn, on every replica, after entries went to the log */
    pr_mono (*flush_at)(const struct shard *s); /* when it needs the next flush */

    /* The others are for the leader. */
    void (*take_over)(struct shard *s);
    void (*taken_over)(struct shard *s); /* the core knows all flows and leases, but no lanes yet */
    void (*step_down)(struct shard *s);  /* the core has stopped; entries in flight fail later */
    void (*configure)(struct shard *s);  /* after a reload */
    void (*second)(struct shard *s);
    void (*hurry)(struct shard *s);             /* what it gathers must go to the log in this turn */
    void (*turn)(struct shard *s);              /* at the end of each turn, before entries go to the log */
    pr_mono (*deadline)(const struct shard *s); /* when it needs the next turn */
    void (*lane_up)(struct shard *s, const struct lane_facts *lane); /* of a deliverer */
    void (*credit)(struct shard *s, const struct peer *from, const struct wire_credit *m);
};
/* The part's state is allocated and freed for it, in this member of struct shard. */
#define SHARD_STATE(member)                                                                                            \
    .state_at = offsetof(struct shard, member), .state_size = sizeof *((struct shard *)0)->member

extern const struct shard_part sched_shard_batch_part, sched_shard_blocked_part, sched_shard_clock_part,
    sched_shard_cluster_part, sched_shard_damage_part, sched_shard_acks_part, sched_shard_events_part,
    sched_shard_flows_part, sched_shard_held_part, sched_shard_jobs_part, sched_shard_leases_part,
    sched_shard_life_part, sched_shard_members_part, sched_shard_notes_part, sched_shard_planner_part,
    sched_shard_quarantine_part, sched_shard_quotas_part, sched_shard_raft_part, sched_shard_repeat_part,
    sched_shard_reports_part, sched_shard_results_part, sched_shard_silences_part, sched_shard_sites_part,
    sched_shard_stats_part, sched_shard_suppress_part, sched_shard_suspend_part, sched_shard_sweep_part,
    sched_shard_tls_reports_part, sched_shard_unread_part, sched_shard_walls_part, sched_shard_warmup_part,
    sched_shard_watchdog_part, sched_shard_writes_part;
extern const struct shard_part sched_shard_campaigns_part, sched_shard_room_part, sched_shard_stand_in_part;
extern const struct shard_part sched_shard_cancels_part, sched_shard_catch_up_part, sched_shard_hours_part;
extern const struct shard_part sched_shard_index_part, sched_shard_kept_part, sched_shard_readers_part;
extern const struct shard_part sched_shard_pools_part, sched_shard_pool_changes_part, sched_shard_slow_paths_part;
extern const struct shard_part sched_shard_admission_part, sched_shard_queued_part;
extern const struct shard_part sched_shard_actions_part, sched_shard_take_back_part, sched_shard_untimely_part;
extern const struct shard_part sched_shard_announce_part, sched_shard_confirm_part, sched_shard_list_part;
extern const struct shard_part sched_shard_copies_part, sched_shard_publish_part, sched_shard_stops_part;

extern const struct shard_part sched_shard_admit_part, sched_shard_content_part, sched_shard_unpack_part;
extern const struct shard_part sched_shard_customers_part, sched_shard_tenants_part, sched_shard_journal_part;

extern const struct shard_part *const sched_shard_parts[]; /* ends with NULL */
#define SHARD_EACH(hook, ...)                                                                                          \
    do {                                                                                                               \
        for (const struct shard_part *const *part = sched_shard_parts; *part != NULL; part++)                          \
            if ((*part)->hook != NULL)                                                                                 \
                (*part)->hook(__VA_ARGS__);                                                                            \
    } while (0)

void sched_shard_parts_init(struct shard *s);
void sched_shard_parts_fini(struct shard *s);
/* Calls `watch` and, while the shard leads, `second`. */
void sched_shard_parts_second(struct shard *s);
pr_mono sched_shard_parts_deadline(const struct shard *s);

/* What the core asks of the parts; data is the shard. */
extern const struct sched_actions sched_shard_sched_actions;

#endif
