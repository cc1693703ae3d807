#include "scheduler/shard/mail/shard_campaigns.h"

#include "scheduler/core/share.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"

enum { NO_ROOM_MS = 5 * 60 * 1000 };

struct shard_campaigns {
    SHARD_ARRAY(struct sched_issue) withheld;
};

static struct pr_slice name_of(struct shard *s, struct pr_slice tenant, struct pr_slice campaign)
{
    struct pr_buf both = {0};
    pr_mail_flow_campaign(tenant, campaign, &both);
    return pr_arena_take(&s->turn, &both);
}

struct pr_slice sched_shard_flow_tenant(struct shard *s, struct pr_slice tenant, struct pr_slice campaign,
                                        size_t groups)
{
    if (campaign.len == 0)
        return tenant;
    struct pr_slice own = name_of(s, tenant, campaign);
    if (sched_shard_room_for_campaign(s, own, groups))
        return own;
    return name_of(s, tenant, PR_SLICE_LIT(FLOW_MIXED_CAMPAIGNS));
}

/* A message that cannot be read stays in its flow: building its job will fail too, and report that. */
static struct pr_slice campaign_of(struct shard *s, const struct pr_fsm_flow *flow, const struct sched_ref *ref)
{
    struct pr_qread_job q;
    struct mail_envelope e;
    if (pr_qread_job(s->stage, ref->msg_id, (uint16_t)ref->group, 0, &s->turn, NULL, &q) != 0 ||
        pr_wire_envelope_decode(q.msg.envelope, &s->turn, &e) != 0)
        return flow->tenant;
    return name_of(s, pr_mail_turns_of(flow->tenant), e.campaign);
}

bool sched_shard_campaign_restrains(struct shard *s, uint32_t flow_id, const struct sched_ref *ref)
{
    const struct pr_fsm_flow *flow = pr_fsm_flow(s->fsm, flow_id);
    return flow != NULL && pr_slice_eq_str(pr_mail_campaign_of(flow->tenant), FLOW_MIXED_CAMPAIGNS) &&
           sched_has_tenant_stops(s->sched) &&
           sched_campaign_is_restrained(s->sched, campaign_of(s, flow, ref), flow_id);
}

bool sched_shard_campaign_withholds(struct shard *s, const struct sched_issue *issue)
{
    if (!sched_shard_campaign_restrains(s, issue->row.flow, &issue->ref))
        return false;
    *SHARD_APPEND(s->campaigns->withheld) = *issue;
    return true;
}

/* A result without recipients counts as no attempt, and writes no event. */
static void move(struct shard *s, const struct sched_issue *issue)
{
    const struct sched_ref *ref = &issue->ref;
    if (!sched_withdraw(s->sched, sched_shard_now(s), ref))
        return;
    const struct pr_fsm_flow *flow = pr_fsm_flow(s->fsm, issue->row.flow);
    struct pr_slice own = campaign_of(s, flow, ref);
    struct cmd c = {.type = CMD_RESULT, .result = {.ref = {ref->msg_id, (uint16_t)ref->group, ref->attempt_id}}};
    if (sched_shard_room_for_flow(s, own) ||
        sched_shard_flow_find(s, flow->class_, own, flow->pool, flow->domain) != NULL) {
        c.result.tenant = own;
        c.result.pool = flow->pool;
    } else {
        c.result.next_due_ms = sched_shard_now(s).wall.ms + NO_ROOM_MS;
    }
    sched_shard_propose_withheld(s, issue, &c);
}

static void turn(struct shard *s)
{
    for (size_t i = 0; i < s->campaigns->withheld.n; i++)
        move(s, &s->campaigns->withheld.items[i]);
    s->campaigns->withheld.n = 0;
}

static void forget(struct shard *s)
{
    pr_free(s->campaigns->withheld.items);
    *s->campaigns = (struct shard_campaigns){0};
}

const struct shard_part sched_shard_campaigns_part = {SHARD_STATE(campaigns), .fini = forget, .step_down = forget,
                                                      .turn = turn};
