#include "scheduler/shard/mail/shard_campaigns.h"

#include "common/wire/version.h"
#include "scheduler/core/share.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/mail/shard_results.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"

enum { NO_ROOM_MS = 5 * 60 * 1000, COUNT_STEP = 1000 };

struct shard_campaigns {
    SHARD_ARRAY(struct sched_issue) withheld;
    bool counting, counted;
};

/* ---- counting ---- */

static void step_ended(struct shard *s, void *data, int error)
{
    (void)data;
    s->campaigns->counting = false;
    if (error == 0 && s->leading)
        sched_shard_count_campaigns(s);
}

struct probe {
    struct stage *stage;
    int rc;
};

static bool pass_group(void *data, const struct pr_qread_group *g)
{
    (void)data;
    (void)g;
    return true;
}

static bool probe_message(void *data, const struct qread_msg *m)
{
    struct probe *p = data;
    if (pr_mail_campaign_of(m->tenant).len > 0)
        p->rc = pr_qread_groups(p->stage, m->msg_id, pass_group, NULL);
    return p->rc == 0;
}

void sched_shard_count_campaigns(struct shard *s)
{
    static const struct waiter_ops ops = {.ended = step_ended};
    struct shard_campaigns *x = s->campaigns;
    if (x->counted || x->counting || !sched_shard_may_use(s, WIRE_LEVEL_0_7) || sched_shard_is_damaged(s))
        return;
    struct probe p = {s->stage, 0};
    uint64_t last_id = pr_row_number(s->stage, ROW_CAMPAIGNS_COUNTED);
    bool more = false;
    x->counted = last_id == UINT64_MAX;
    /* Damage must show here: a command that cannot be applied would stop a single node. */
    if (x->counted || pr_qread_messages(s->stage, &last_id, COUNT_STEP, probe_message, &p, &more) != 0 || p.rc != 0)
        return;
    const struct pr_row row = {ROW_CAMPAIGNS_COUNTED, .number = more ? last_id : UINT64_MAX};
    x->counting = sched_shard_put(s, &row, &ops, NULL) == 0;
}

static void second(struct shard *s)
{
    if (pr_fsm_counters(s->fsm)->messages > 0)
        sched_shard_count_campaigns(s);
}

/* ---- flows ---- */

struct pr_slice sched_shard_flow_tenant(struct shard *s, struct pr_slice tenant, struct pr_slice campaign,
                                        size_t groups)
{
    if (campaign.len == 0)
        return tenant;
    struct pr_slice own = pr_campaign_name(tenant, campaign, &s->turn);
    if (sched_shard_room_for_campaign(s, own, groups))
        return own;
    return pr_campaign_name(tenant, PR_SLICE_LIT(FLOW_MIXED_CAMPAIGNS), &s->turn);
}

/* A message that cannot be read stays in its flow: building its job will fail too, and report that. */
static struct pr_slice campaign_of(struct shard *s, const struct pr_fsm_flow *flow, const struct sched_ref *ref)
{
    struct pr_qread_job q;
    struct mail_envelope e;
    if (pr_qread_job(s->stage, ref->msg_id, (uint16_t)ref->group, 0, &s->turn, NULL, &q) != 0 ||
        pr_wire_envelope_decode(q.msg.envelope, &s->turn, &e) != 0)
        return flow->tenant;
    return pr_campaign_name(pr_mail_turns_of(flow->tenant), e.campaign, &s->turn);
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

const struct shard_part sched_shard_campaigns_part = {SHARD_STATE(campaigns), .fini = forget,   .step_down = forget,
                                                      .taken_over = second,   .second = second, .turn = turn};
