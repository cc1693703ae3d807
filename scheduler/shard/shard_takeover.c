/* A new leader starts the core with the term; then the parts tell it what the store has: suspended tenants, every flow (cold:
 * its rows are read in the background while others are dispatched), and the leases, which are kept until their holders send
 * inventories. Last come the connected lanes. Entries committed afterwards reach the core as effects. */
#include "scheduler/shard/shard_takeover.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/core/demand.h"
#include "scheduler/shard/limits/shard_members.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/reports/shard_reports.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/raft/raft_seed.h"

enum { LEASE_SCAN_ROWS = 1024 };

/* After a recovery the terms have jumped too, but the deliverers still have their attempts and results. */
static bool is_from_backup(const struct shard *s, uint64_t attempt_id)
{
    bool recovered = s->o.founding != NULL && pr_wire_recovery_of(&s->o.founding->c, s->o.id) != NULL;
    return !recovered && (attempt_id >> SCHED_ATTEMPT_TERM_SHIFT) + RAFT_SEED_TERMS <= s->term;
}

static bool on_lease(void *data, const struct pr_qread_lease *l)
{
    struct shard *s = data;
    struct pr_qread_group g;
    int rc = pr_qread_group(s->stage, l->msg_id, l->group, &s->turn, &g);
    if (rc != 0 && rc != PR_ENOTFOUND)
        sched_shard_read_failed(s);
    if (rc != 0)
        return true;
    const struct flow_entry *f = pr_map_get(&s->flow_ids, g.flow_id);
    sched_shard_site_use(s, f);
    struct sched_lease lease = {
        .row = {.flow = g.flow_id,
                .key = {.due_ms = g.due_ms, .msg_id = l->msg_id, .group = l->group},
                .attempt = g.attempt,
                .n_rcpts = g.n_pending},
        .attempt_id = l->attempt_id,
        .holder = sched_shard_holder(l->node_id, l->lane),
        .boot_id = l->boot_id,
        .restored = is_from_backup(s, l->attempt_id),
        .site_unknown = f != NULL && f->home != NULL && !f->home->known,
    };
    sched_lease_found(s->sched, sched_shard_now(s), &lease);
    return true;
}

static void find_leases(struct shard *s)
{
    struct qread_lease_cursor cursor = {0};
    for (bool more = true; more;)
        if (pr_qread_leases(s->stage, &cursor, LEASE_SCAN_ROWS, on_lease, s, &more) != 0) {
            sched_shard_fatal(s, kv_error(s->kv));
            return;
        }
}

static void leases_done(struct shard *s) { sched_leases_done(s->sched, sched_shard_now(s)); }

const struct shard_part sched_shard_leases_part = {.take_over = find_leases, .taken_over = leases_done};

/* An effect that is not the answer to its command. After a CANCEL that is OK, the core has been told with the result that
 * ended the group. */
static void on_effect(struct shard *s, const struct fsm_effect *f)
{
    if (f->type == FSM_FLOW_ADDED) {
        sched_shard_flow_added(s, &f->flow, false);
    } else if (f->type == FSM_FLOW_DROPPED) {
        sched_shard_flow_dropped(s, &f->flow);
    } else if (f->type == FSM_ROW_FILED) {
        struct sched_row row = sched_shard_row(&f->row);
        sched_row_filed(s->sched, sched_shard_now(s), &row);
    } else if (f->type == FSM_ROW_GONE || (f->type == FSM_CANCEL && f->status != FSM_OK)) {
        struct sched_row row = sched_shard_row(f->type == FSM_CANCEL ? &f->attempt.row : &f->row);
        sched_row_gone(s->sched, sched_shard_now(s), row.flow, &row.key);
    } else if (f->type == FSM_NEEDS_REPORT) {
        sched_shard_needs_report(s, f->gone.msg_id);
    }
}

static void deliverer_up(struct shard *s, const struct lane_facts *l)
{
    sched_lane_up(s->sched, sched_shard_now(s), l->lane_id, sched_shard_holder(pr_slice(l->node, l->node_len), l->lane),
                  l->boot_id, l->max_jobs);
    sched_lane_delayed(s->sched, sched_shard_now(s), l->lane_id, l->late, l->slow);
    SHARD_EACH(lane_up, s, l);
}

void sched_shard_on_leader(void *data, uint64_t term)
{
    struct shard *s = data;
    size_t it = 0;
    s->leading = true;
    s->term = term;
    sched_shard_clock_lead(s);
    struct pr_now now = sched_shard_now(s);
    s->led_since = now.mono;
    sched_shard_batch_lead(s, on_effect);
    sched_start(s->sched, now, term);
    SHARD_EACH(take_over, s);
    SHARD_EACH(taken_over, s);
    for (const struct lane_facts *l; (l = sched_shard_next_deliverer(s, &it)) != NULL;)
        deliverer_up(s, l);
    pr_metric_set(s->o.metrics, SM_RAFT_IS_LEADER, s->o.id, 0, 0, 1);
    pr_metric_set(s->o.metrics, SM_RAFT_HAS_LEADER, s->o.id, 0, 0, 1);
    pr_metric_inc1(s->o.metrics, SM_RAFT_LEADER_CHANGES, s->o.id);
    pr_info(s->o.log, "shard_leading", PR_U("shard", s->o.id), PR_U("term", term),
            PR_U("messages", pr_fsm_counters(s->fsm)->messages), PR_U("leases", pr_fsm_counters(s->fsm)->leases));
    sched_shard_tell_bus_state(s);
}

void sched_shard_on_follower(void *data)
{
    struct shard *s = data;
    if (!s->leading)
        return;
    s->leading = false;
    sched_shard_batch_drop_all(s, PR_ENOTLEADER);
    sched_stop(s->sched);
    SHARD_EACH(step_down, s);
    pr_metric_set(s->o.metrics, SM_RAFT_IS_LEADER, s->o.id, 0, 0, 0);
    pr_metric_set(s->o.metrics, SM_RAFT_HAS_LEADER, s->o.id, 0, 0, 0);
    pr_warn(s->o.log, "shard_following", PR_U("shard", s->o.id), PR_U("term", s->term));
    sched_shard_tell_bus_state(s);
}

void sched_shard_lane_up(struct shard *s, const struct lane_facts *lane)
{
    struct lane_facts *known = pr_map_get(&s->lanes, lane->lane_id);
    if (known != NULL) { /* it has changed, or it came while this replica started, which is then told of all lanes */
        *known = *lane;
        if (s->leading)
            sched_lane_delayed(s->sched, sched_shard_now(s), lane->lane_id, lane->late, lane->slow);
        return;
    }
    (void)pr_map_put(&s->lanes, lane->lane_id, pr_memdup(lane, sizeof *lane));
    if (s->leading && lane->role == WIRE_ROLE_DELIVERER)
        deliverer_up(s, lane);
}

void sched_shard_lane_down(struct shard *s, const struct lane_facts *lane)
{
    if (pr_map_get(&s->lanes, lane->lane_id) == NULL)
        return;
    pr_free(pr_map_del(&s->lanes, lane->lane_id));
    if (lane->role == WIRE_ROLE_DELIVERER)
        sched_shard_member_down(s, lane);
    if (s->leading && lane->role == WIRE_ROLE_DELIVERER)
        sched_lane_down(s->sched, sched_shard_now(s), lane->lane_id);
}
