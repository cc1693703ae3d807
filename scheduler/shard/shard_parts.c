#include "scheduler/shard/shard_parts.h"

#include "scheduler/shard/limits/budget_rows.h"
#include "scheduler/shard/limits/shard_monthly.h"
#include "scheduler/shard/limits/shard_quota.h"
#include "scheduler/shard/limits/shard_schedules.h"
#include "scheduler/shard/limits/shard_stops.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/mail/shard_backlog.h"
#include "scheduler/shard/mail/shard_jobs.h"
#include "scheduler/shard/mail/shard_repeat.h"
#include "scheduler/shard/mail/shard_unreached.h"
#include "scheduler/shard/reports/shard_objective.h"
#include "scheduler/shard/reports/shard_reports.h"
#include "scheduler/shard/shard_demand.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_raft.h"
#include "scheduler/shard/shard_stats.h"

/* clang-format off */
const struct shard_part *const sched_shard_parts[] = {
    &sched_shard_batch_part,
    &sched_shard_raft_part,
    &sched_shard_cluster_part, /* first of those that act: it reads which features all members know */
    &sched_shard_planner_part,
    &sched_shard_admit_part,
    &sched_shard_walls_part,
    &sched_shard_clock_part,
    &sched_shard_journal_part, /* before the parts whose commands it records */
    &sched_shard_objective_part,
    &sched_shard_stats_part,   /* updates the view, which later parts read */
    &sched_shard_suspend_part, /* these tell the core what limits mail, before it hears of flows */
    &sched_shard_stops_part,
    &sched_shard_hours_part, /* before a new shard's copies let its mail leave */
    &sched_shard_copies_part,
    &sched_shard_catch_up_part,
    &sched_shard_publish_part,
    &sched_shard_tenants_part,
    &sched_shard_quotas_part,
    &sched_shard_stand_in_part,
    &sched_shard_list_part,
    &sched_shard_customers_part, /* uses the freshness that the list has found */
    &sched_shard_confirm_part, /* finishes writes */
    &sched_shard_writes_part,
    &sched_shard_events_part,
    &sched_shard_announce_part,
    &sched_shard_notes_part,
    &sched_shard_monthly_part,
    &sched_shard_tls_reports_part,
    &sched_shard_reports_part,
    &sched_shard_budget_rows_part,
    &sched_shard_warmup_part,
    &sched_shard_flows_part,
    &sched_shard_room_part,
    &sched_shard_leases_part,
    &sched_shard_demand_part,
    &sched_shard_jobs_part,
    &sched_shard_campaigns_part,
    &sched_shard_readers_part,
    &sched_shard_pools_part,
    &sched_shard_pool_changes_part,
    &sched_shard_sites_part,
    &sched_shard_suppress_part, /* these three take back what the jobs have left out */
    &sched_shard_unread_part,
    &sched_shard_untimely_part,
    &sched_shard_cancels_part,
    &sched_shard_actions_part,
    &sched_shard_take_back_part,
    &sched_shard_quarantine_part, /* holds mail before a lane can get it */
    &sched_shard_damage_part,
    &sched_shard_watchdog_part,
    &sched_shard_repeat_part,
    &sched_shard_members_part, /* starts the gate */
    &sched_shard_held_part,
    &sched_shard_sweep_part,
    &sched_shard_kept_part,
    &sched_shard_index_part,
    &sched_shard_life_part,
    &sched_shard_silences_part,
    &sched_shard_slow_paths_part, /* asks the next part to move flows */
    &sched_shard_blocked_part,
    &sched_shard_content_part,
    &sched_shard_unpack_part,
    &sched_shard_queued_part,
    &sched_shard_admission_part,
    &sched_shard_acks_part,
    &sched_shard_backlog_part, /* recounts only after the acknowledgements have added new mail */
    &sched_shard_results_part,
    NULL,
};
/* clang-format on */

const struct sched_actions sched_shard_sched_actions = {
    .scan = sched_shard_scan,
    .issue = sched_shard_issue,
    .send_job = sched_shard_send_job,
    .cancel = sched_shard_cancel,
    .free_lease = sched_shard_free_lease,
    .demand = sched_shard_demand,
    .check = sched_shard_check_until,
    .quarantine = sched_shard_quarantine_lost,
    .group = sched_shard_provider_of,
    .quota = sched_shard_quota_of,
    .shared_quota = sched_shard_shared_quota,
    .quota_ask = sched_shard_quota_ask,
    .warmup = sched_shard_warmup_of,
    .retry = sched_shard_retry_of,
    .suspended = sched_shard_is_suspended,
    .unreached = sched_shard_row_unreached,
    .routed = sched_shard_flow_routed,
    .working = sched_shard_keep_alive,
};

void sched_shard_parts_init(struct shard *s)
{
    for (const struct shard_part *const *part = sched_shard_parts; *part != NULL; part++) {
        if ((*part)->state_size > 0) {
            void *state = pr_calloc(1, (*part)->state_size);
            memcpy((char *)s + (*part)->state_at, (void *)&state, sizeof state);
        }
    }
    SHARD_EACH(init, s);
}

void sched_shard_parts_fini(struct shard *s)
{
    SHARD_EACH(fini, s);
    for (const struct shard_part *const *part = sched_shard_parts; *part != NULL; part++) {
        void *state = NULL;
        if ((*part)->state_size > 0)
            memcpy((void *)&state, (char *)s + (*part)->state_at, sizeof state);
        pr_free(state);
    }
}

void sched_shard_parts_second(struct shard *s)
{
    for (const struct shard_part *const *part = sched_shard_parts; *part != NULL; part++) {
        if ((*part)->watch != NULL)
            (*part)->watch(s);
        if ((*part)->second != NULL && s->leading)
            (*part)->second(s);
    }
}

pr_mono sched_shard_parts_deadline(const struct shard *s)
{
    pr_mono first = PR_MONO_NEVER;
    for (const struct shard_part *const *part = sched_shard_parts; *part != NULL; part++) {
        pr_mono turn = (*part)->deadline == NULL || !s->leading ? PR_MONO_NEVER : (*part)->deadline(s);
        pr_mono flush = (*part)->flush_at == NULL ? PR_MONO_NEVER : (*part)->flush_at(s);
        first.ms = PR_MIN(first.ms, PR_MIN(turn.ms, flush.ms));
    }
    return first;
}
