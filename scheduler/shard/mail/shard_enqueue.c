/* Mail from ingresses. ENQUEUE items become commands: this makes the ids and reserves capacity with the core, so that
 * the jobs are issued in the same entry. PARTs of large bodies are handled likewise. Acknowledgements are sent after
 * the commit, one message per lane and turn. Refusals are answered at once, before anything is stored. */
#include "scheduler/shard/mail/shard_enqueue.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/shard/kept/shard_kept.h"
#include "scheduler/shard/limits/shard_notices.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/limits/shard_tenants.h"
#include "scheduler/shard/mail/shard_acks.h"
#include "scheduler/shard/mail/shard_admission.h"
#include "scheduler/shard/mail/shard_campaigns.h"
#include "scheduler/shard/campaigns/shard_cancels.h"
#include "scheduler/shard/campaigns/shard_readers.h"
#include "scheduler/shard/mail/shard_content.h"
#include "scheduler/shard/mail/shard_elsewhere.h"
#include "scheduler/shard/mail/shard_repeat.h"
#include "scheduler/shard/mail/shard_unpack.h"
#include "scheduler/shard/reports/shard_events.h"
#include "scheduler/shard/reports/shard_expanded.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_timing.h"

enum { ISSUE_REFS_MAX = 16 };

static const enum wire_ack_status ack_of[FSM_STATUS_NR] = {
    [FSM_OK] = WIRE_ACK_OK,       [FSM_DUPLICATE] = WIRE_ACK_OK,    [FSM_GONE] = WIRE_ACK_BUSY,
    [FSM_STALE] = WIRE_ACK_BUSY,  [FSM_HELD] = WIRE_ACK_BUSY,       [FSM_LEASED] = WIRE_ACK_BUSY,
    [FSM_CONFLICT] = WIRE_ACK_BUSY, [FSM_INVALID] = WIRE_ACK_INVALID,
    [FSM_TAKEN] = WIRE_ACK_TAKEN, [FSM_NO_DICTIONARY] = WIRE_ACK_NO_DICTIONARY,
};

/* ---- messages ---- */

struct enqueue_wait {
    struct shard_asker asker;
    bool api;                   /* arrived over HTTP */
    bool counted;               /* in the metrics of mail */
    struct sched_ref *reserved; /* attempts reserved by sched_propose; owned */
    size_t n_reserved;
    struct shard_charge charge;
    int32_t n_groups;
};
_Static_assert(sizeof(struct enqueue_wait) <= WAITER_DATA_MAX, "it is kept in its entry");

static void not_stored(struct shard *s, const struct enqueue_wait *w, enum wire_ack_status status, uint64_t msg_id)
{
    for (size_t i = 0; s->leading && i < w->n_reserved; i++)
        sched_propose_abort(s->sched, sched_shard_now(s), &w->reserved[i]);
    pr_free(w->reserved);
    sched_shard_settle(&w->charge);
    sched_shard_room_expect(s, -w->n_groups);
    sched_shard_acknowledge(s, &w->asker, status, msg_id);
}

static void enqueue_applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    struct enqueue_wait *w = data;
    w->asker.repeats = f->status == FSM_DUPLICATE;
    if (f->status != FSM_OK) {
        not_stored(s, w, ack_of[f->status], f->msg.msg_id);
        return;
    }
    sched_shard_note_queued(s, f->msg.msg_id);
    if (w->counted)
        pr_metric_inc1(s->o.metrics, SM_ENQUEUED, w->api ? SM_ORIGIN_API : SM_ORIGIN_SMTP);
    pr_free(w->reserved);
    sched_shard_settle(&w->charge);
    sched_shard_room_expect(s, -w->n_groups);
    sched_shard_acknowledge(s, &w->asker, WIRE_ACK_OK, f->msg.msg_id);
}

/* A reserved attempt has begun. */
static void enqueue_caused(struct shard *s, void *data, const struct fsm_effect *f)
{
    (void)data;
    if (f->type != FSM_ISSUED)
        return;
    struct pr_now now = sched_shard_now(s);
    const struct sched_row row = sched_shard_row(&f->attempt.row);
    const struct sched_ref ref = {f->attempt.ref.msg_id, f->attempt.ref.group, f->attempt.ref.attempt_id};
    sched_row_filed(s->sched, now, &row);
    sched_issue_done(s->sched, now, &ref, f->status == FSM_OK);
}

static void enqueue_failed(struct shard *s, void *data, int error) { not_stored(s, data, sched_shard_ack_of_error(error), 0); }

static const struct waiter_ops enqueue_ops = {
    .size = sizeof(struct enqueue_wait), .applied = enqueue_applied, .caused = enqueue_caused, .failed = enqueue_failed};

static enum wire_ack_status refusal(const struct shard *s, const struct wire_enqueue_item *it)
{
    unsigned level = atomic_load_explicit(&s->admission, memory_order_relaxed);
    if (!s->leading)
        return WIRE_ACK_NOT_LEADER;
    if (level == SHARD_ADMISSION_OTHER_FULL && (it->heard.len > 0 || it->kind == MAIL_KIND_CALLOUT || it->body_id != 0 || it->request != 0))
        level = 0;
    if (level >= 4)
        return WIRE_ACK_FULL;
    /* A message whose body is stored already adds little, and cannot go to another shard. */
    bool crowded = it->body_id == 0 && sched_shard_batch_bytes(s) > s->shares.gathered_bytes;
    if (level >= 3 || (level >= 2 && it->class_ == MAIL_CLASS_BULK) || crowded)
        return WIRE_ACK_BUSY;
    if (it->body.len > CMD_BODY_CHUNK_MAX || it->n_groups > CMD_GROUPS_MAX || it->envelope.len > CMD_ENVELOPE_MAX)
        return WIRE_ACK_INVALID;
    return WIRE_ACK_OK;
}

/* Reserves capacity for groups that can be sent at once. All groups issued in one command must go to the same lane,
 * because the command names one holder. */
static void reserve(struct shard *s, const struct wire_enqueue_item *it, struct cmd_enqueue *c, struct enqueue_wait *w,
                    struct pr_now now)
{
    struct sched_ref refs[ISSUE_REFS_MAX];
    struct lane_facts *holder = NULL;
    size_t n = 0;
    for (uint32_t g = 0; g < c->n_groups && n < ISSUE_REFS_MAX; g++) {
        struct flow_entry *f = sched_shard_flow_find(s, it->class_, it->tenant, c->pool, it->groups[g].domain);
        struct sched_issue issue;
        struct sched_row row = {.key = {.due_ms = c->groups[g].due_ms, .msg_id = c->msg_id, .group = g},
                                .n_rcpts = c->groups[g].n_rcpts,
                                .size_bytes = c->size_bytes};
        if (f == NULL || f->dropping)
            continue;
        row.flow = f->flow_id;
        if (sched_propose(s->sched, now, &row, holder == NULL ? 0 : holder->lane_id, &issue) != 0)
            continue;
        holder = pr_map_get(&s->lanes, issue.lane);
        pr_assert(holder != NULL);
        c->groups[g].attempt_id = issue.ref.attempt_id;
        refs[n++] = issue.ref;
    }
    if (n == 0)
        return;
    c->issue_node = pr_slice(holder->node, holder->node_len);
    c->issue_boot_id = holder->boot_id;
    c->issue_lane = holder->lane;
    w->reserved = pr_memdup(refs, n * sizeof refs[0]);
    w->n_reserved = n;
}

/* Mail with the null sender, mostly reports, has its own lifetime. */
static uint64_t lifetime_of(struct shard *s, const struct wire_enqueue_item *it)
{
    struct mail_envelope e;
    const struct pr_config *c = s->config;
    if (it->lifetime_ms > 0)
        return it->lifetime_ms;
    uint64_t lifetime = sched_shard_tenant_lifetime(s, pr_mail_tenant_of(it->tenant), it->class_);
    if (c->queue.bounce_lifetime_ms == lifetime || pr_wire_envelope_decode(it->envelope, &s->turn, &e) != 0)
        return lifetime;
    return e.sender.len == 0 ? c->queue.bounce_lifetime_ms : lifetime;
}

/* In the same entry of the log, so that the message is never seen without its hold. */
static void hold_at_once(struct shard *s, uint64_t msg_id)
{
    const struct cmd_attempt_ref ref = {.msg_id = msg_id};
    sched_shard_batch_join(s, true);
    sched_shard_again_propose(s, CMD_HOLD, &ref);
    sched_shard_batch_join(s, false);
}

/* A report that is made on arrival quotes the message. It cannot wait for a dictionary, and is made only once. */
static bool lacks_content(struct shard *s, const struct wire_enqueue_item *it)
{
    const struct wire_packing *p = &it->packing;
    return p->with.len > 0 && p->dictionary.len == 0 && sched_shard_original(s, p->with, it->body).len == 0;
}

static void enqueue_item(struct shard *s, const struct shard_asker *asker, const struct wire_enqueue_item *it, struct pr_shared *large)
{
    struct pr_now now = sched_shard_now(s);
    struct cmd_group *groups = pr_arena_zalloc(&s->turn, it->n_groups * sizeof *groups);
    struct enqueue_wait w = {.asker = *asker, .api = it->api, .counted = pr_mail_kind(it->kind)->counted};
    for (size_t g = 0; g < it->n_groups; g++)
        groups[g] = (struct cmd_group){.domain = it->groups[g].domain,
                                       .encoded = it->groups[g].encoded,
                                       .n_rcpts = it->groups[g].n_rcpts};
    const struct mail_rcpt **originals = NULL;
    size_t n_originals = sched_shard_expand(s, it, groups, &originals);
    enum wire_ack_status no = sched_shard_take_packing(s, &it->packing);
    if (no == WIRE_ACK_OK && n_originals > 0 && lacks_content(s, it))
        no = WIRE_ACK_NO_DICTIONARY;
    if (no != WIRE_ACK_OK) {
        sched_shard_acknowledge(s, asker, no, 0);
        return;
    }
    uint64_t age_ms;
    const struct mail_imported imported = sched_shard_imported(s, it->envelope, &age_ms);
    uint64_t received_ms = now.wall.ms - PR_MIN(age_ms, now.wall.ms);
    struct sched_times times = sched_shard_times(s, it->envelope, received_ms);
    struct cmd c = {.type = CMD_ENQUEUE,
                    .enqueue = {.msg_id = sched_shard_next_id(s, now.wall),
                                .kind = it->kind,
                                .states_kind = true,
                                .received_ms = received_ms,
                                .class_ = it->class_,
                                .tenant = it->tenant,
                                .pool = sched_shard_draw_sources(s, it),
                                .envelope = it->envelope,
                                .size_bytes = it->size_bytes,
                                .body = it->body,
                                .packed_with = it->packing.with,
                                .body_id = it->body_id,
                                .n_chunks = it->n_chunks,
                                .groups = groups,
                                .n_groups = (uint32_t)it->n_groups,
                                .request = it->request}};
    c.enqueue.request_row = c.enqueue.request != 0;
    c.enqueue.key_life = it->key_life;
    c.enqueue.keep_s = sched_shard_keep_s(s, &c.enqueue);
    memcpy(c.enqueue.token.bytes, it->token.bytes, sizeof c.enqueue.token.bytes);
    sched_shard_schedule(s, &times, received_ms, lifetime_of(s, it), &c.enqueue, groups);
    if (imported.at.ms != 0)
        sched_shard_resume(s, imported, now.wall.ms, &c.enqueue);
    sched_shard_note_received(s, &c.enqueue);
    if (!it->hold && times.release_ms == 0 && imported.at.ms == 0)
        reserve(s, it, &c.enqueue, &w, now);
    w.charge = sched_shard_charge_item(s, it);
    w.n_groups = (int32_t)it->n_groups;
    sched_shard_room_expect(s, w.n_groups);
    if (sched_shard_propose(s, &c, &enqueue_ops, &w) != 0) {
        not_stored(s, &w, WIRE_ACK_INVALID, 0);
    } else {
        sched_shard_batch_twin(s, large);
        if (it->hold)
            hold_at_once(s, c.enqueue.msg_id);
        sched_shard_report_expanded(s, &c.enqueue, originals, n_originals);
    }
}

/* Only the home of its key can take such a message, so it does even when it is closed. */
static bool has_import_key(struct shard *s, const struct wire_enqueue_item *it)
{
    uint64_t age_ms;
    return sched_shard_imported(s, it->envelope, &age_ms).key.len > 0;
}

/* A repeat is answered as before, whatever its tenant uses by now. The parts of a large one were not stored again. */
static void admit_item(struct shard *s, const struct shard_asker *asker, const struct wire_enqueue_item *it, struct pr_shared *large)
{
    uint64_t first_id = 0;
    sched_shard_notice_queue(s, it->tenant);
    sched_shard_count_campaigns(s);
    if (it->key_life == WIRE_KEY_READER)
        sched_shard_readers_begin(s);
    enum wire_ack_status status = sched_shard_cancels_admit(s, it) ? sched_shard_judge_item(s, it) : WIRE_ACK_CANCELLED;
    if (status != WIRE_ACK_OK || it->body_id != 0)
        status = sched_shard_answer_for_token(s, it, status, &first_id);
    if (status == WIRE_ACK_OK && first_id == 0)
        enqueue_item(s, asker, it, large);
    else
        sched_shard_acknowledge(s, &(struct shard_asker){asker->peer, asker->token, asker->size_bytes, first_id != 0}, status, first_id);
}

void sched_shard_on_enqueue(struct shard *s, const struct peer *from, const struct wire_enqueue *m, struct pr_shared *large)
{
    for (size_t i = 0; i < m->n; i++) {
        struct wire_enqueue_item *it = &m->items[i];
        const struct shard_asker asker = {*from, it->token, it->size_bytes, false};
        if (!sched_shard_begin_enqueue(s, &it->token)) {
            sched_shard_acknowledge(s, &asker, WIRE_ACK_INVALID, 0);
            continue;
        }
        it->tenant = sched_shard_flow_tenant(s, it->tenant, it->campaign, it->n_groups);
        enum wire_ack_status no = refusal(s, it);
        if (s->leading && it->tokens.len > 0)
            sched_shard_answer_for_tokens(s, from, it);
        else if (s->leading && !sched_shard_takes(s, it) && !has_import_key(s, it))
            sched_shard_turn_away(s, &asker, it);
        else if (no != WIRE_ACK_OK)
            sched_shard_acknowledge(s, &asker, no, 0);
        else if (it->heard.len > 0)
            sched_shard_take_heard(s, &asker, it->heard);
        else
            admit_item(s, &asker, it, large);
        sched_shard_end_work(s);
    }
}

/* ---- parts of large bodies ---- */

struct part_wait {
    struct peer peer;
    struct wire_token token;
    uint64_t body_id;
    uint32_t seq;
    struct shard_charge charge;
};

static void answer_part(struct shard *s, const struct part_wait *w, enum wire_ack_status status)
{
    uint64_t body_id = status == WIRE_ACK_NO_DICTIONARY && w->seq == 0 ? 0 : w->body_id; /* no upload was opened */
    struct wire_msg m = {.type = WIRE_PART_ACK,
                         .part_ack = {.shard = s->o.id, .token = w->token, .body_id = body_id, .seq = w->seq,
                                      .status = status}};
    sched_shard_settle(&w->charge);
    sched_bus_post_add(sched_shard_out(s), &w->peer, &m);
}

static void part_applied(struct shard *s, void *data, const struct fsm_effect *f) { answer_part(s, data, ack_of[f->status]); }

static void part_failed(struct shard *s, void *data, int error) { answer_part(s, data, sched_shard_ack_of_error(error)); }

void sched_shard_on_part(struct shard *s, const struct peer *from, const struct wire_part *m, struct pr_shared *large)
{
    static const struct waiter_ops ops = {.size = sizeof(struct part_wait), .applied = part_applied, .failed = part_failed};
    struct pr_now now = sched_shard_now(s);
    struct part_wait w = {.peer = *from, .token = m->token, .body_id = m->body_id, .seq = m->seq};
    struct wire_enqueue_item probe = {.class_ = MAIL_CLASS_NORMAL, .request = sched_shard_owns_key(s, &m->token)};
    enum wire_ack_status no = refusal(s, &probe);
    if (no != WIRE_ACK_NOT_LEADER && !sched_shard_takes_part(s, m))
        no = WIRE_ACK_ELSEWHERE;
    uint64_t first_id = 0;
    if (no == WIRE_ACK_OK)
        no = sched_shard_answer_for_token(s, &(struct wire_enqueue_item){.token = m->token},
                                          sched_shard_judge_part(s, m), &first_id);
    if (first_id != 0 && w.body_id == 0)
        w.body_id = first_id; /* no upload has this id */
    if (no == WIRE_ACK_OK && first_id == 0)
        no = sched_shard_take_packing(s, &m->packing);
    if (no != WIRE_ACK_OK || first_id != 0) {
        answer_part(s, &w, no);
        return;
    }
    if (w.body_id == 0)
        w.body_id = sched_shard_next_id(s, now.wall);
    if (m->seq == 0)
        sched_shard_note_upload(s, w.body_id, sched_shard_original(s, m->packing.with, m->bytes));
    struct cmd c = {.type = CMD_PART,
                    .part = {.body_id = w.body_id,
                             .seq = m->seq,
                             .reap_ms = now.wall.ms + SHARD_UPLOAD_LIFETIME_MS,
                             .bytes = m->bytes,
                             .packed_with = m->packing.with}};
    w.charge = sched_shard_charge_part(s, m, w.body_id);
    if (sched_shard_propose(s, &c, &ops, &w) != 0)
        answer_part(s, &w, WIRE_ACK_INVALID);
    else
        sched_shard_batch_twin(s, large);
}
