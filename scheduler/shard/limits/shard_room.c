#include "scheduler/shard/limits/shard_room.h"

#include "common/net/problems.h"
#include "scheduler/core/share.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/shard/replicas.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/storage/queue/event_writers.h"

enum {
    FEW_FLOWS = 64,      /* a tenant always gets so many */
    CAMPAIGN_PART = 4,   /* of the flows */
    LARGE_CAMPAIGNS = 4, /* of a tenant grow beyond that part, so that suspending them writes nothing */
};

struct shard_room {
    struct pr_fair flows, campaign_flows;
    uint64_t expected;
    uint64_t stored_tenants;
    _Atomic uint64_t events_size, events_unread;
};

/* ---- flows ---- */

void sched_shard_room_count(struct shard *s, struct pr_slice flow_tenant, bool added)
{
    void (*count)(struct pr_fair *, struct pr_slice, uint64_t) = added ? pr_fair_take : pr_fair_return;
    struct pr_slice tenant = pr_mail_tenant_of(flow_tenant), campaign = pr_mail_campaign_of(flow_tenant);
    count(&s->room->flows, tenant, 1);
    if (campaign.len > 0 && !pr_slice_eq_str(campaign, FLOW_MIXED_CAMPAIGNS))
        count(&s->room->campaign_flows, tenant, 1);
}

void sched_shard_room_expect(struct shard *s, int64_t groups) { s->room->expected += (uint64_t)groups; }

static bool fits(const struct shard *s, const struct pr_fair *f, struct pr_slice tenant, size_t more, uint64_t capacity)
{
    uint64_t total = pr_fair_total(f) + s->room->expected + more;
    return pr_fair_used(f, tenant) + more <= pr_fair_limit(capacity - PR_MIN(capacity, total), capacity);
}

static bool flows_fit(const struct shard *s, struct pr_slice tenant, size_t more)
{
    const struct pr_fair *f = &s->room->flows;
    return more == 0 || fits(s, f, tenant, more, s->shares.flows) || pr_fair_used(f, tenant) + more <= FEW_FLOWS;
}

bool sched_shard_room_for_flow(const struct shard *s, struct pr_slice flow_tenant)
{
    return flows_fit(s, pr_mail_tenant_of(flow_tenant), 1);
}

bool sched_shard_room_for_campaign(const struct shard *s, struct pr_slice campaign, size_t flows)
{
    const struct pr_fair *f = &s->room->campaign_flows;
    struct pr_slice tenant = pr_mail_tenant_of(campaign);
    return fits(s, f, tenant, flows, s->shares.flows / CAMPAIGN_PART) ||
           sched_campaign_flows(s->sched, campaign) * LARGE_CAMPAIGNS > pr_fair_used(f, tenant);
}

bool sched_shard_room_is_short(const struct shard *s) { return pr_fair_total(&s->room->flows) > s->shares.flows / 2; }

static size_t new_flows(struct shard *s, const struct wire_enqueue_item *it)
{
    struct pr_slice pool = sched_shard_draw_sources(s, it);
    size_t n = 0;
    for (size_t g = 0; g < it->n_groups; g++)
        n += pr_fsm_flow_named(s->fsm, it->class_, it->tenant, pool, it->groups[g].domain) == NULL;
    return n;
}

/* ---- admission ---- */

void sched_shard_room_for_events(struct shard *s, uint64_t size, uint64_t unread)
{
    s->room->events_size = size;
    s->room->events_unread = unread;
}

static const char event_log[] = "the event log";

/* Only stored tenants read their own events. */
bool sched_shard_events_fit(struct shard *s, struct pr_slice tenant)
{
    return s->room->stored_tenants <= 1 || !pr_fsm_events(s->fsm)->on || pr_slice_eq_str(tenant, "default") ||
           pr_event_writers_admit(pr_fsm_event_writers(s->fsm), tenant);
}

uint64_t sched_shard_room_for_retry(struct shard *s, struct pr_slice tenant, uint64_t due_ms)
{
    if (sched_shard_events_fit(s, tenant))
        return due_ms;
    pr_problem_over_share(s->o.log, tenant, event_log);
    uint64_t earliest_ms = sched_shard_now(s).wall.ms + EVENTS_RECENT_MINUTES * 60000;
    return PR_MAX(due_ms, earliest_ms);
}

const char *sched_shard_room_lacks(struct shard *s, const struct wire_enqueue_item *it)
{
    struct pr_slice tenant = pr_mail_tenant_of(it->tenant);
    if (!flows_fit(s, tenant, it->n_groups) && !flows_fit(s, tenant, new_flows(s, it)))
        return "flows in memory";
    return sched_shard_events_fit(s, tenant) ? NULL : event_log;
}

static void review_events(struct shard *s)
{
    if (s->raft == NULL || s->failed)
        return;
    const struct event_bounds b = {s->room->events_size, pr_fsm_events(s->fsm)->dropped, s->room->events_unread};
    pr_event_writers_review(pr_fsm_event_writers(s->fsm), b, sched_shard_stored_now_ms(s));
}

/* ---- jobs ---- */

/* A full lane takes nobody's mail, and all shards fill it. */
static void share_jobs(struct shard *s)
{
    size_t it = 0, jobs = 0, shards = s->o.replicas == NULL ? 0 : s->o.replicas->end;
    s->room->stored_tenants = sched_customers_facts(s->o.customers).totals.count[CUST_TENANT];
    for (const struct lane_facts *l; (l = sched_shard_next_deliverer(s, &it)) != NULL;)
        jobs += l->max_jobs;
    sched_share_jobs(s->sched, sched_shard_is_shared(s) ? jobs / PR_MAX(shards, (size_t)1) : 0);
    struct pr_slice tenant = sched_share_exceeded(s->sched);
    if (tenant.len > 0)
        pr_problem_over_share(s->o.log, tenant, "deliveries in progress");
}

static void lane_up(struct shard *s, const struct lane_facts *lane)
{
    (void)lane;
    share_jobs(s);
}

static void init(struct shard *s)
{
    pr_fair_init(&s->room->flows, 0);
    pr_fair_init(&s->room->campaign_flows, 0);
}

static void forget(struct shard *s)
{
    pr_fair_fini(&s->room->flows);
    pr_fair_fini(&s->room->campaign_flows);
}

const struct shard_part sched_shard_room_part = {
    SHARD_STATE(room),       .init = init,        .fini = forget,       .watch = review_events,
    .take_over = share_jobs, .step_down = forget, .second = share_jobs, .lane_up = lane_up,
};
