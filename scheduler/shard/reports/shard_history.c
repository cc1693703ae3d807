/* Passes events of messages to the history (history.h). Makes no decisions. */
#include "scheduler/shard/reports/shard_history.h"

#include "common/conf/delivery/pool_relay.h"
#include "common/mail/mime/header.h"
#include "scheduler/shard/mail/shard_unpack.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/state/last_replies.h"

enum { SHARD_HISTORY_GROUPS = 1000, SHARD_HISTORY_REPLIES = 16 };

static struct history_event event(enum history_kind kind, uint64_t msg_id)
{
    return (struct history_event){.kind = kind, .at_ms = pr_clock_now().wall.ms, .msg_id = msg_id};
}

static void note_group(struct shard *s, const struct cmd_enqueue *c, uint32_t index, uint32_t group)
{
    struct history_event e = event(HISTORY_GROUP, c->msg_id);
    e.group = (uint16_t)group;
    if (c->groups[index].encoded.len <= HISTORY_GROUP_MAX)
        e.text[1] = c->groups[index].encoded;
    sched_history_add(s->history, &e);
}

void sched_shard_note_upload(struct shard *s, uint64_t body_id, struct pr_slice first)
{
    struct history_event e = event(HISTORY_UPLOAD, body_id);
    e.text[3] = pr_mail_header_value(first, "message-id");
    sched_history_add(s->history, &e);
}

/* For a large message the Message-ID was noted with the first part; keep holds the text. */
static struct pr_slice message_id_of(struct shard *s, const struct cmd_enqueue *c, struct pr_buf *keep)
{
    struct history_event e;
    uint64_t since;
    struct mail_envelope envelope;
    if (c->packed_with.len > 0 && pr_wire_envelope_decode(c->envelope, &s->turn, &envelope) == 0 && envelope.message_id.len > 0) {
        pr_buf_char(keep, '<'); /* this spares unpacking */
        pr_buf_add(keep, envelope.message_id);
        pr_buf_char(keep, '>');
        return pr_buf_slice(keep);
    }
    if (c->body_id == 0)
        return pr_mail_header_value(sched_shard_original(s, c->packed_with, c->body), "message-id");
    sched_history_of(s->history, c->body_id, keep, &since);
    for (struct pr_slice in = pr_buf_slice(keep); sched_history_next(&in, &e);)
        if (e.kind == HISTORY_UPLOAD)
            return e.text[3];
    return PR_SLICE_LIT("");
}

void sched_shard_note_received(struct shard *s, const struct cmd_enqueue *c)
{
    struct pr_buf keep = {0};
    struct history_event e = event(HISTORY_RECEIVED, c->msg_id);
    e.number = c->size_bytes;
    e.tenant = pr_mail_tenant_of(c->tenant);
    e.text[0] = c->envelope;
    e.text[2] = pr_slice((const char *)c->token.bytes, sizeof c->token.bytes);
    e.text[3] = message_id_of(s, c, &keep);
    for (uint32_t g = 0; g < c->n_groups; g++)
        e.n += c->groups[g].n_rcpts;
    /* Leave out a group that is too long for a text, because a truncated one cannot be decoded. Its recipients are then
     * shown by number only. */
    if (c->n_groups > 0 && c->groups[0].encoded.len <= HISTORY_GROUP_MAX)
        e.text[1] = c->groups[0].encoded;
    sched_history_add(s->history, &e);
    pr_buf_fini(&keep);
    for (uint32_t g = 1; g < c->n_groups && g < SHARD_HISTORY_GROUPS; g++)
        note_group(s, c, g, g);
}

void sched_shard_note_replaced(struct shard *s, const struct cmd_enqueue *by, uint32_t first)
{
    for (uint32_t g = 0; g < by->n_groups && first + g < SHARD_HISTORY_GROUPS; g++)
        note_group(s, by, g, first + g);
}

void sched_shard_note_queued(struct shard *s, uint64_t msg_id)
{
    struct history_event e = event(HISTORY_QUEUED, msg_id);
    sched_history_add(s->history, &e);
}

void sched_shard_note_report(struct shard *s, const struct fsm_effect *f, uint64_t about)
{
    struct history_event e = event(HISTORY_REPORTED, about);
    pr_metric_inc1(s->o.metrics, SM_ENQUEUED, SM_ORIGIN_DSN);
    if (f->status != FSM_OK)
        return;
    sched_shard_note_queued(s, f->msg.msg_id);
    e.number = f->msg.msg_id;
    sched_history_add(s->history, &e);
}

void sched_shard_note_sent(struct shard *s, const struct sched_issue *issue)
{
    struct history_event e = event(HISTORY_SENT, issue->ref.msg_id);
    const struct lane_facts *lane = pr_map_get(&s->lanes, issue->lane);
    const struct pr_fsm_flow *flow = pr_fsm_flow(s->fsm, issue->row.flow);
    if (flow != NULL) /* its earlier events may be gone */
        e.tenant = pr_mail_tenant_of(flow->tenant);
    e.group = (uint16_t)issue->ref.group;
    e.attempt = issue->row.attempt + 1;
    if (lane != NULL)
        e.text[0] = pr_slice(lane->node, lane->node_len);
    sched_history_add(s->history, &e);
}

void sched_shard_note_returned(struct shard *s, const struct sched_ref *ref)
{
    struct history_event e = event(HISTORY_RETURNED, ref->msg_id);
    e.group = (uint16_t)ref->group;
    sched_history_add(s->history, &e);
}

static bool same_answer(const struct cmd_rcpt_result *a, const struct cmd_rcpt_result *b)
{
    return a->outcome == b->outcome && a->code == b->code && pr_slice_eq(a->diagnostic, b->diagnostic) && a->index + 1 == b->index;
}

/* The flow may have moved to or from a relay of its pool since the attempt began. The source may be unknown. */
static struct pr_slice replier(const struct shard *s, const struct flow_entry *flow, const struct cmd_result *r)
{
    const struct pr_conf_source *relay = pr_config_pool_relay(s->config, r->source);
    bool moved = r->source.len > 0 && flow->refusing != NULL &&
                 pr_config_pool_relay(s->config, pr_slice_str(flow->source)) != NULL;
    return pr_slice_str(relay != NULL ? relay->via.text : moved ? flow->refusing : flow->destination);
}

void sched_shard_note_pause(struct shard *s, uint32_t flow_id, struct pr_slice diagnostic, uint64_t for_ms)
{
    const struct flow_entry *flow = pr_map_get(&s->flow_ids, flow_id);
    size_t end = pr_slice_find_slice(diagnostic, PR_SLICE_LIT(MAIL_NEXT_PROBE));
    if (flow != NULL && end != SIZE_MAX)
        sched_history_reply(s->history, pr_arena_format(&s->turn, "%s" REPLIES_OF_PAUSES, flow->destination),
                            MAIL_OUTCOME_TEMP, 0, pr_slice_from(pr_slice_head(diagnostic, end), strlen(MAIL_NOT_TRIED)),
                            pr_clock_now().wall.ms + for_ms);
}

void sched_shard_note_result(struct shard *s, const struct cmd_result *r, uint32_t flow_id, bool expired)
{
    const struct flow_entry *flow = pr_map_get(&s->flow_ids, flow_id);
    for (uint32_t i = 0, told = 0, next; i < r->n_rcpts && told < SHARD_HISTORY_REPLIES; i = next, told++) {
        const struct cmd_rcpt_result *a = &r->rcpts[i];
        for (next = i + 1; next < r->n_rcpts && same_answer(&r->rcpts[next - 1], &r->rcpts[next]);)
            next++;
        bool untried = a->code == 0 && pr_slice_starts(a->diagnostic, PR_SLICE_LIT(MAIL_NOT_TRIED));
        bool waits = untried && a->outcome == MAIL_OUTCOME_ABORTED;
        struct history_event e = event(waits ? HISTORY_WAITING : HISTORY_REPLY, r->ref.msg_id);
        e.group = r->ref.group;
        e.outcome = (uint8_t)a->outcome;
        e.code = a->code;
        e.first = a->index;
        e.n = next - i;
        e.expired = expired && a->outcome == MAIL_OUTCOME_PERM;
        e.number = r->next_due_ms;
        e.text[0] = a->diagnostic;
        e.text[1] = a->enhanced;
        e.text[2] = r->remote;
        sched_history_add(s->history, &e);
        if (flow == NULL || untried)
            continue;
        /* An early probe costs the message no attempt, and the last reply before an expiry is still a deferral. */
        bool deferred = a->code / 100 == 4 && (a->outcome == MAIL_OUTCOME_ABORTED || e.expired);
        for (uint32_t k = 0; k < e.n; k++)
            sched_history_reply(s->history, replier(s, flow, r), deferred ? MAIL_OUTCOME_TEMP : e.outcome, a->code,
                                a->diagnostic, e.at_ms);
    }
}

void sched_shard_note_act(struct shard *s, const struct admin_request *r, uint64_t msg_id)
{
    static const enum history_act acts[] = {
        [ADMIN_RETRY] = HISTORY_RETRY,   [ADMIN_HOLD] = HISTORY_HOLD,         [ADMIN_RELEASE] = HISTORY_RELEASE, [ADMIN_DELETE] = HISTORY_DELETE,
        [ADMIN_BOUNCE] = HISTORY_BOUNCE, [ADMIN_REDIRECT] = HISTORY_REDIRECT, [ADMIN_REQUEUE] = HISTORY_REQUEUE};
    if (r->action >= PR_ARRAY_LEN(acts))
        return;
    struct history_event e = event(HISTORY_ACT, msg_id);
    e.code = (uint16_t)acts[r->action];
    e.text[0] = pr_slice_str(r->by);
    e.text[1] = pr_slice_str(r->reason);
    sched_history_add(s->history, &e);
}

void sched_shard_note_effect(struct shard *s, const struct fsm_effect *f, uint64_t msg_id, enum sm_end end, bool is_mail)
{
    static const enum sched_history_end ends[] = {
        [SM_END_DELIVERED] = HISTORY_DELIVERED, [SM_END_BOUNCED] = HISTORY_BOUNCED,   [SM_END_EXPIRED] = HISTORY_EXPIRED,
        [SM_END_DELETED] = HISTORY_DELETED,     [SM_END_DISCARDED] = HISTORY_BOUNCED};
    if (f->type == FSM_MSG_STORED)
        sched_shard_note_report(s, f, msg_id);
    if (f->type != FSM_MSG_GONE)
        return;
    struct history_event e = event(HISTORY_GONE, f->gone.msg_id);
    e.code = (uint16_t)ends[end];
    sched_history_add(s->history, &e);
    if (!is_mail)
        return;
    char id[WIRE_QUEUE_ID_LEN + 1];
    pr_wire_queue_id_format(s->o.id, f->gone.msg_id, id);
    pr_debug(s->o.log, "removed", PR_S("id", id));
    pr_metric_inc1(s->o.metrics, SM_DEQUEUED, end);
}

struct history *sched_shard_history(struct shard *s) { return s->history; }
