/* A kept message as a new one. It is admitted, routed and scheduled like mail from an ingress. */
#include "scheduler/shard/admin/shard_admin.h"
#include "scheduler/shard/campaigns/shard_cancels.h"
#include "scheduler/shard/kept/shard_kept.h"
#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/shard/mail/shard_campaigns.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_timing.h"

enum { ADMISSION_BUSY = 3 };

static void applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    if (f->status == FSM_OK)
        sched_shard_note_queued(s, f->msg.msg_id);
    (*(struct admin_request **)data)->resend.new_id = f->msg.msg_id;
    sched_shard_admin_ended(s, data, f->status == FSM_OK ? 0 : PR_EAGAIN);
}

/* The log keeps their order, so the message need not wait for its parts. */
static int propose_content(struct shard *s, struct pr_slice content, struct cmd_enqueue *e)
{
    const pr_wall now = sched_shard_now(s).wall;
    if (content.len <= CMD_BODY_CHUNK_MAX) {
        e->body = content;
        return 0;
    }
    for (e->body_id = sched_shard_next_id(s, now); content.len > 0; e->n_chunks++) {
        const struct cmd part = {CMD_PART, .part = {e->body_id, e->n_chunks, now.ms + SHARD_UPLOAD_LIFETIME_MS,
                                                    .bytes = pr_slice_head(content, CMD_BODY_CHUNK_MAX)}};
        PR_TRY(sched_shard_propose(s, &part, NULL, NULL));
        content = pr_slice_from(content, part.part.bytes.len);
    }
    return 0;
}

static int refuse(struct admin_request *r, const char *why)
{
    r->resend.refusal = why;
    return PR_ECONFLICT;
}

static int propose(struct shard *s, struct admin_request *r)
{
    static const struct waiter_ops ops = {
        .size = sizeof(struct admin_request *), .applied = applied, .failed = sched_shard_admin_ended};
    struct mail_envelope *e = r->resend.envelope;
    const pr_wall now = sched_shard_now(s).wall;
    struct cmd c = {.type = CMD_ENQUEUE};
    struct wire_enqueue_item it;
    if (s->admission >= ADMISSION_BUSY)
        return PR_EAGAIN;
    if (sched_shard_route_anew(s, r, e, &it, &c.enqueue) != 0)
        return refuse(r, "the routing tables have no answer for its recipients");
    if (!sched_shard_cancels_admit(s, &it))
        return refuse(r, "its campaign is cancelled");
    if (sched_shard_judge_item(s, &it) != WIRE_ACK_OK)
        return refuse(r, "its tenant has reached a limit");
    PR_TRY(propose_content(s, r->resend.content, &c.enqueue));
    c.enqueue.msg_id = sched_shard_next_id(s, now);
    c.enqueue.received_ms = now.ms;
    c.enqueue.resends = r->resend.msg_id;
    c.enqueue.keep_s = sched_shard_keep_s(s, &c.enqueue);
    struct sched_times times = sched_shard_times(s, it.envelope, now.ms);
    sched_shard_schedule(s, &times, now.ms, sched_shard_tenant_lifetime(s, e->tenant, e->class_), &c.enqueue,
                         c.enqueue.groups);
    sched_shard_note_received(s, &c.enqueue);
    return sched_shard_propose(s, &c, &ops, (const void *)&r);
}

void sched_shard_resend(struct shard *s, struct admin_request *r)
{
    int rc = propose(s, sched_admin_request_ref(r));
    if (rc != 0)
        sched_shard_admin_ended(s, (void *)&r, rc);
}
