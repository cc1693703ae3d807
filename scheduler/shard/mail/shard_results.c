/* Messages from deliverers about their jobs. A RESULT becomes a command together with its consequences: the time of the
 * next attempt, or the end of the message with a DSN in the same entry. It is acknowledged after the commit. Results
 * for attempts or messages that no longer exist are acknowledged at once, because their end is already committed. */
#include "scheduler/shard/mail/shard_results.h"

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/mail/dsn/dsn.h"
#include "common/sys/in_hand.h"
#include "common/wire/version.h"
#include "scheduler/shard/limits/shard_schedules.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_members.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/paths/shard_slow_paths.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/mail/shard_backlog.h"
#include "scheduler/shard/reports/shard_dsn.h"
#include "scheduler/shard/reports/shard_history.h"
#include "scheduler/shard/reports/shard_reports.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_notes.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/mail/shard_repeat.h"
#include "scheduler/shard/mail/shard_unreached.h"
#include "scheduler/shard/shard_timing.h"

/* A log entry costs more than all else that the schedulers do for a message. Nothing follows from a delivery, so with little mail
 * its result waits for the entry of the next message. */
enum { LONE_DELIVERY_WAIT_MS = 250 };

/* For one lane, sent together at the end of the turn. */
struct ref_list {
    struct peer peer;
    SHARD_ARRAY(struct wire_attempt_ref) refs;
};

/* It is answered when the log has no lease of the lane, so that no later leader can wait for it. */
struct goodbye {
    struct peer peer;
    bool is_clear;    /* the core has no job of the lane, */
    uint64_t entries; /* and the releases are among so many entries */
};

struct shard_results {
    SHARD_ARRAY(struct ref_list) acks;
    SHARD_ARRAY(struct goodbye) goodbyes;
};

static void acknowledge(struct shard *s, const struct peer *to, const struct sched_ref *ref)
{
    struct ref_list *list = NULL;
    for (size_t i = 0; i < s->results->acks.n && list == NULL; i++)
        if (s->results->acks.items[i].peer.lane_id == to->lane_id)
            list = &s->results->acks.items[i];
    if (list == NULL) {
        list = SHARD_APPEND(s->results->acks);
        *list = (struct ref_list){.peer = *to};
    }
    *SHARD_APPEND(list->refs) = (struct wire_attempt_ref){ref->msg_id, ref->group, ref->attempt_id};
}

static void flush_acks(struct shard *s)
{
    for (size_t i = 0; i < s->results->acks.n; i++) {
        struct ref_list *l = &s->results->acks.items[i];
        for (size_t at = 0; at < l->refs.n; at += WIRE_BATCH_MAX) {
            struct wire_msg m = {
                .type = WIRE_RESULT_ACK,
                .refs = {s->o.id, s->term, l->refs.items + at, .n = PR_MIN(l->refs.n - at, (size_t)WIRE_BATCH_MAX)}};
            sched_bus_post_add(sched_shard_out(s), &l->peer, &m);
        }
        pr_free(l->refs.items);
    }
    s->results->acks.n = 0;
}

static bool is_answerable(struct shard *s, struct goodbye *g)
{
    if (sched_lane_has_jobs(s->sched, g->peer.lane_id) || sched_shard_again_count(s) > 0) {
        g->is_clear = false;
    } else if (!g->is_clear) {
        g->is_clear = true;
        g->entries = sched_shard_entries_begun(s);
    }
    return g->is_clear && sched_shard_entries_ended(s) >= g->entries;
}

static void flush(struct shard *s)
{
    size_t left = 0;
    flush_acks(s);
    for (size_t i = 0; s->leading && i < s->results->goodbyes.n; i++) {
        struct goodbye *g = &s->results->goodbyes.items[i];
        const struct wire_msg m = {.type = WIRE_RESULT_ACK, .refs = {s->o.id, s->term, .goodbye = true}};
        if (pr_map_get(&s->lanes, g->peer.lane_id) == NULL)
            continue;
        if (is_answerable(s, g))
            sched_bus_post_add(sched_shard_out(s), &g->peer, &m);
        else
            s->results->goodbyes.items[left++] = *g;
    }
    s->results->goodbyes.n = left;
}

static void fini(struct shard *s)
{
    pr_free(s->results->goodbyes.items);
    for (size_t i = 0; i < s->results->acks.n; i++)
        pr_free(s->results->acks.items[i].refs.items);
    pr_free(s->results->acks.items);
}

struct result_wait {
    struct peer peer;
    struct sched_ref ref;
    enum sm_end end; /* how the message ends, if this ends it */
    bool withheld;   /* the leader's own result, for a job that it has not sent to peer.lane_id */
    enum mail_kind kind;
    bool delivered;  /* all recipients */
    bool failed;     /* some recipients */
    bool bounce;     /* the command contains a DSN */
    bool check;      /* the message's check time has passed */
};

static void result_applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct result_wait *w = data;
    struct sched_row row = sched_shard_row(&f->result.row);
    /* A late DELIVERED of an older attempt may also end a group. */
    if (f->status == FSM_OK || f->result.group_done)
        sched_row_gone(s->sched, sched_shard_now(s), row.flow, &row.key);
    if (w->bounce && !f->result.bounce_dropped)
        pr_metric_inc1(s->o.metrics, SM_DSN, 0);
}

static void result_caused(struct shard *s, void *data, const struct fsm_effect *f)
{
    const struct result_wait *w = data;
    sched_shard_note_effect(s, f, w->ref.msg_id, w->end, pr_mail_kind(w->kind)->counted);
}

/* The core must hear of a result after the rows that it stored. */
static void result_ended(struct shard *s, void *data, int error)
{
    const struct result_wait *w = data;
    if (s->leading)
        sched_result_done(s->sched, sched_shard_now(s), &w->ref, error == 0);
    if (error != 0) {
        if (s->leading && w->withheld) /* no lane has the job, so none will repeat the result */
            sched_returned(s->sched, sched_shard_now(s), w->peer.lane_id, &w->ref, 1, SCHED_RETURN_NO_SLOT);
        return;
    }
    if (w->check)
        sched_shard_check_now(s, w->ref.msg_id);
    if (w->failed && !w->bounce)
        sched_shard_report_later(s, w->ref.msg_id);
    if (!w->withheld)
        acknowledge(s, &w->peer, &w->ref);
}

static bool propose(struct shard *s, const struct cmd *c, struct result_wait *w)
{
    static const struct waiter_ops usual = {
        .size = sizeof *w, .patient = true, .applied = result_applied, .caused = result_caused, .ended = result_ended};
    static const struct waiter_ops lone = {.size = sizeof *w,
                                           .patient = true,
                                           .patience_ms = LONE_DELIVERY_WAIT_MS,
                                           .applied = result_applied,
                                           .caused = result_caused,
                                           .ended = result_ended};
    int rc = sched_shard_propose(s, c, w->delivered && sched_shard_batch_bytes(s) == 0 ? &lone : &usual, w);
    if (rc != 0)
        result_ended(s, w, rc);
    return rc == 0;
}

void sched_shard_propose_withheld(struct shard *s, const struct sched_issue *issue, const struct cmd *result)
{
    struct result_wait w = {.peer.lane_id = issue->lane, .ref = issue->ref, .end = SM_END_DELETED, .withheld = true};
    w.failed = result->result.n_rcpts > 0 && pr_slice_eq_str(result->result.rcpts[0].enhanced, "4.4.7");
    if (w.failed)
        w.end = SM_END_EXPIRED;
    (void)propose(s, result, &w);
}

/* A result that is being turned into a command. */
struct work {
    const struct wire_result *in;
    struct qread_msg msg;
    struct pr_qread_group group;
    struct mail_group rcpts;   /* as stored */
    struct mail_envelope envelope;
    bool readable; /* the envelope */
    struct cmd_rcpt_result *out;
    size_t n_open;   /* recipients it decides: those still pending in the store */
    size_t n_pending, n_aborted, n_failed, n_untried;
    bool any_held, any_deleted; /* of those that stay pending, during the attempt */
    const struct pr_conf_source *failed_relay; /* of its pool; or NULL */
    bool null_sender; /* set when a recipient failed */
};

static int read_group(struct shard *s, struct work *w)
{
    const struct wire_attempt_ref *ref = &w->in->ref;
    pr_qread_keep(s->stage, ref->msg_id, (uint16_t)ref->group);
    PR_TRY(pr_qread_message(s->stage, ref->msg_id, &s->turn, &w->msg));
    w->msg.expiry_ms = sched_shard_expiry_ms(s, w->msg.received_ms, w->msg.expiry_ms);
    PR_TRY(pr_qread_group(s->stage, ref->msg_id, (uint16_t)ref->group, &s->turn, &w->group));
    return pr_qread_group_decode(&w->group, &s->turn, &w->rcpts) == 0 ? 0 : PR_ENOTFOUND;
}

static bool is_untried(const struct wire_rcpt_result *r)
{
    return r->outcome == MAIL_OUTCOME_TEMP && r->code == 0 && pr_slice_starts(r->diagnostic, PR_SLICE_LIT(MAIL_NOT_TRIED));
}

/* The queue keeps one text for each recipient, so the reason for waiting must not erase the last reply. */
static struct pr_slice with_last_reply(struct shard *s, struct pr_slice reason, struct pr_slice before)
{
    const struct pr_slice words = PR_SLICE_LIT("; last reply: ");
    if (pr_slice_starts(before, PR_SLICE_LIT(MAIL_NOT_TRIED))) {
        size_t at = pr_slice_find_slice(before, words);
        before = pr_slice_from(before, at == SIZE_MAX ? before.len : at + words.len);
    }
    if (before.len == 0)
        return reason;
    struct pr_slice both = pr_arena_format(&s->turn, "%.*s%s%.*s", PR_SLICE_ARG(reason), words.ptr, PR_SLICE_ARG(before));
    return pr_slice_head(both, CMD_TEXT_MAX);
}

/* Copies the recipients' outcomes; ignores recipients that are no longer pending. */
static bool take_outcomes(struct shard *s, struct work *w)
{
    w->out = pr_arena_zalloc(&s->turn, w->in->n_rcpts * sizeof *w->out);
    w->readable = pr_wire_envelope_decode(w->msg.envelope, &s->turn, &w->envelope) == 0;
    for (size_t i = 0; i < w->in->n_rcpts; i++) {
        const struct wire_rcpt_result *r = &w->in->rcpts[i];
        if (r->index >= w->rcpts.n_rcpts)
            return false;
        /* The connection was lost between the final dot and its reply. A possible duplicate is better than a lost
         * message, so try again. */
        enum mail_outcome outcome = r->outcome == MAIL_OUTCOME_UNKNOWN ? MAIL_OUTCOME_TEMP : r->outcome;
        if (outcome == MAIL_OUTCOME_TEMP && !pr_mail_kind(w->envelope.kind)->retried)
            outcome = MAIL_OUTCOME_PERM;
        w->out[i] = (struct cmd_rcpt_result){.index = r->index,
                                             .outcome = outcome,
                                             .code = r->code,
                                             .enhanced = r->enhanced,
                                             .diagnostic = pr_slice_head(r->diagnostic, CMD_TEXT_MAX)};
        if (w->envelope.kind == MAIL_KIND_CALLOUT)
            sched_shard_callout_over(s, w->in, w->rcpts.rcpts[r->index].address);
        if (w->rcpts.rcpts[r->index].status != MAIL_RCPT_PENDING)
            continue;
        w->n_open++;
        w->n_pending += outcome == MAIL_OUTCOME_TEMP || outcome == MAIL_OUTCOME_ABORTED;
        if (w->group.rcpts != NULL && (outcome == MAIL_OUTCOME_TEMP || outcome == MAIL_OUTCOME_ABORTED)) {
            w->any_held = w->any_held || w->group.rcpts[r->index].held;
            w->any_deleted = w->any_deleted || w->group.rcpts[r->index].deleted;
        }
        w->n_aborted += outcome == MAIL_OUTCOME_ABORTED;
        w->n_failed += outcome == MAIL_OUTCOME_PERM;
        if (outcome == MAIL_OUTCOME_TEMP && is_untried(r)) {
            w->out[i].outcome = MAIL_OUTCOME_ABORTED; /* the queue counts no attempt and writes no event */
            w->out[i].diagnostic = with_last_reply(s, w->out[i].diagnostic, w->rcpts.rcpts[r->index].diagnostic);
            w->n_untried++;
        }
    }
    return true;
}

/* The message has expired: all pending recipients fail now (RFC 3463 X.4.7). Their last reply is kept. */
static void expire_pending(struct work *w)
{
    for (size_t i = 0; i < w->in->n_rcpts; i++) {
        struct cmd_rcpt_result *r = &w->out[i];
        if (r->outcome != MAIL_OUTCOME_TEMP && r->outcome != MAIL_OUTCOME_ABORTED)
            continue;
        r->outcome = MAIL_OUTCOME_PERM;
        r->enhanced = PR_SLICE_LIT("4.4.7");
        w->n_failed++;
    }
    w->n_pending = 0;
}

/* Makes the DSN for recipients that fail with this result, if no other group of the message is under way and one DSN
 * has room for all. Otherwise the report follows a little later, so that as few DSNs as possible cover all failures.
 * Recipients for whom no report is wanted are marked as reported. */
static const struct cmd_enqueue *bounce_for(struct shard *s, struct work *w)
{
    const struct mail_rcpt **list = pr_arena_alloc(&s->turn, w->in->n_rcpts * sizeof *list);
    size_t n = 0, room = pr_mail_dsn_room(w->msg.size_bytes);
    bool fits = true;
    w->null_sender = w->readable && w->envelope.sender.len == 0;
    for (size_t i = 0; i < w->in->n_rcpts; i++) {
        struct cmd_rcpt_result *r = &w->out[i];
        const struct mail_rcpt *stored = &w->rcpts.rcpts[r->index];
        if (r->outcome != MAIL_OUTCOME_PERM || stored->status != MAIL_RCPT_PENDING)
            continue;
        r->no_report = !(w->readable ? sched_shard_report_wanted(s, &w->envelope, stored, MAIL_DSN_FAILURE)
                                     : pr_mail_dsn_wanted(stored, MAIL_DSN_FAILURE));
        if (r->no_report)
            continue;
        struct mail_rcpt *failed = pr_arena_alloc(&s->turn, sizeof *failed);
        *failed = *stored;
        failed->status = MAIL_RCPT_FAILED;
        failed->code = r->code;
        failed->enhanced = r->enhanced;
        failed->diagnostic = r->diagnostic;
        failed->remote = w->in->remote;
        fits = fits && pr_mail_dsn_take(&room, failed);
        list[n++] = failed;
    }
    bool last = w->msg.groups_left <= 1 && w->msg.groups_unreported == 0;
    return n > 0 && last && fits ? sched_shard_make_dsn(s, &w->msg, list, n, MAIL_DSN_FAILURE, true) : NULL;
}

/* The same recipients always get the same token, whichever attempt reports them. */
static struct cmd_token token_of(const struct work *w, uint32_t first, enum mail_dsn_kind kind)
{
    struct cmd_token token;
    struct pr_buf b = {0};
    pr_buf_le64(&b, w->in->ref.msg_id);
    pr_buf_le16(&b, (uint16_t)w->in->ref.group);
    pr_buf_le32(&b, first);
    pr_buf_le16(&b, (uint16_t)kind);
    memcpy(token.bytes, b.ptr, sizeof token.bytes);
    pr_buf_fini(&b);
    return token;
}

/* Reports recipients delivered by this result, if the next host sends no report and the sender wants one. */
static void report_success(struct shard *s, const struct work *w, enum mail_taken taken, enum mail_dsn_kind kind)
{
    const struct mail_rcpt **list = pr_arena_alloc(&s->turn, w->in->n_rcpts * sizeof *list);
    size_t n = 0, room = pr_mail_dsn_room(w->msg.size_bytes);
    struct cmd_token token = {{0}};
    for (size_t i = 0; i < w->in->n_rcpts; i++) {
        const struct wire_rcpt_result *r = &w->in->rcpts[i];
        const struct mail_rcpt *stored = &w->rcpts.rcpts[r->index];
        if (r->outcome != MAIL_OUTCOME_DELIVERED || r->taken != taken || stored->status != MAIL_RCPT_PENDING ||
            !(taken == MAIL_TAKEN_TRACED ? (stored->notify & MAIL_NOTIFY_NEVER) == 0 : pr_mail_dsn_wanted(stored, kind)))
            continue;
        struct mail_rcpt *told = pr_arena_alloc(&s->turn, sizeof *told);
        *told = *stored;
        told->status = MAIL_RCPT_DELIVERED;
        told->code = r->code;
        told->enhanced = r->enhanced;
        told->diagnostic = r->diagnostic;
        told->remote = w->in->remote;
        if (!pr_mail_dsn_take(&room, told)) {
            sched_shard_report_success(s, &w->msg, PR_SLICE_LIT(""), &token, list, n, kind);
            n = 0;
            room = pr_mail_dsn_room(w->msg.size_bytes);
            (void)pr_mail_dsn_take(&room, told);
        }
        if (n == 0)
            token = token_of(w, r->index, kind);
        list[n++] = told;
    }
    sched_shard_report_success(s, &w->msg, PR_SLICE_LIT(""), &token, list, n, kind);
}

/* There was no reply to the message, and none is on its way. */
static bool is_unheard(const struct wire_result *in)
{
    for (size_t i = 0; i < in->n_rcpts; i++)
        if (in->rcpts[i].code != 0 || (in->rcpts[i].outcome != MAIL_OUTCOME_TEMP && in->rcpts[i].outcome != MAIL_OUTCOME_ABORTED))
            return false;
    return true;
}

/* An attempt at the deadline, or at the end of the sender's own lifetime, makes its report punctual; the check index works only in
 * whole minutes. */
static uint64_t next_due(struct shard *s, const struct work *w, uint64_t usual_ms)
{
    struct sched_times t = sched_shard_times(s, w->msg.envelope, w->msg.received_ms);
    uint64_t now = sched_shard_now(s).wall.ms;
    uint64_t due = sched_shard_due(s, &w->group, w->in, w->failed_relay, usual_ms);
    if (w->n_open > w->n_aborted)
        due = sched_shard_room_for_retry(s, pr_mail_tenant_of(w->msg.tenant), due);
    due = sched_times_by_deadline(&t, now, due);
    return t.lifetime_ms != 0 && w->msg.expiry_ms > now ? PR_MIN(due, w->msg.expiry_ms) : due;
}

static struct cmd_result command_for(const struct shard *s, const struct work *w)
{
    const struct wire_result *in = w->in;
    return (struct cmd_result){.ref = {in->ref.msg_id, (uint16_t)in->ref.group, in->ref.attempt_id},
                               .rcpts = w->out,
                               .n_rcpts = (uint32_t)in->n_rcpts,
                               .remote = pr_slice_head(in->remote, CMD_NAME_MAX),
                               .for_events = pr_fsm_events(s->fsm)->on,
                               .source = in->source,
                               .local = in->local,
                               .tls = in->tls,
                               .stage = in->stage};
}

/* For replies that do not advance the schedule of retries. */
static void count_deferrals(struct shard *s, const struct work *w)
{
    static const struct waiter_ops ops = {.patient = true};
    struct cmd c = {.type = CMD_RESULT, .result = command_for(s, w)};
    c.result.interim = true;
    if (sched_shard_may_use(s, WIRE_LEVEL_0_7))
        (void)!sched_shard_propose(s, &c, &ops, w);
}

static void on_interim(struct shard *s, const struct wire_result *in)
{
    struct work w = {.in = in};
    if (read_group(s, &w) != 0 || !take_outcomes(s, &w) || w.n_pending == 0)
        return;
    const struct cmd_result r = command_for(s, &w);
    sched_shard_note_result(s, &r, w.group.flow_id, false);
    count_deferrals(s, &w);
}

static void on_result(struct shard *s, const struct peer *from, const struct wire_result *in)
{
    struct work w = {.in = in};
    struct sched_ref ref = {in->ref.msg_id, in->ref.group, in->ref.attempt_id};
    struct sched_decision decision;
    int read = read_group(s, &w);
    if (read == PR_ENOTFOUND && !sched_shard_is_lost(s))
        acknowledge(s, from, &ref);
    if (read != 0)
        return; /* after an error the deliverer repeats the result, if need be to another leader */
    if (!take_outcomes(s, &w)) {
        pr_metric_inc1(s->o.metrics, SM_BUS_DROPPED, SM_DROP_DECODE);
        return;
    }
    bool aborted = w.n_pending > 0 && w.n_open == w.n_aborted;
    bool unreached = w.n_pending > 0 && sched_shard_result_unreached(in);
    struct sched_result r = {.ref = ref,
                             .lane = from->lane_id,
                             .pending_left = w.n_pending > 0,
                             .aborted = aborted,
                             .untried = w.n_untried > 0 && w.n_untried == w.n_open,
                             .unheard = unreached || is_unheard(in),
                             .unreached = unreached,
                             .site_failure = in->scope == MAIL_SCOPE_SITE && w.n_pending > 0,
                             .expiry = {sched_shard_spared_ms(s, w.msg.msg_id) > 0 || w.msg.held || w.any_held || w.any_deleted ||
                                                aborted || w.n_pending == 0
                                            ? 0 : sched_shard_flow_expiry(s, &w.msg, w.group.flow_id)}};
    sched_shard_slow_paths_job_ends(s, &ref, in);
    struct pr_slice pool = {0};
    if (w.n_pending > 0) {
        struct pr_slice source = sched_attempt_source(s->sched, &ref);
        pool = sched_shard_warmup_pool(s, w.group.flow_id, source, !r.unheard, in->source_slow);
        w.failed_relay = pool.len > 0 ? pr_config_pool_relay(s->config, source) : NULL;
    }
    if (pr_mail_kind(w.envelope.kind)->counted)
        sched_shard_warmup_result(s, w.group.flow_id, in);
    int rc = sched_result(s->sched, sched_shard_now(s), &r, &decision);
    if (rc == PR_ECLOSED)
        acknowledge(s, from, &ref); /* the job was lost with its lane and is ready again, so there is nothing to commit */
    if (rc != 0)
        return;
    if (decision.uncounted && in->rcpts[0].code != 0)
        count_deferrals(s, &w);
    for (size_t i = 0; decision.uncounted && i < in->n_rcpts; i++)
        if (w.out[i].outcome == MAIL_OUTCOME_TEMP)
            w.out[i].outcome = MAIL_OUTCOME_ABORTED;
    if (decision.expire)
        expire_pending(&w);
    if (decision.current && w.n_pending == 0)
        sched_shard_backlog_remove(s, &w.msg, &w.group);
    report_success(s, &w, MAIL_TAKEN_RELAYED, MAIL_DSN_RELAYED);
    report_success(s, &w, MAIL_TAKEN_DELIVERED, MAIL_DSN_DELIVERED);
    if (w.readable && w.envelope.timing.by_mode != MAIL_BY_NONE)
        report_success(s, &w, MAIL_TAKEN_TRACED, MAIL_DSN_RELAYED);
    struct cmd c = {.type = CMD_RESULT, .result = command_for(s, &w)};
    c.result.next_due_ms = w.n_pending == 0 ? 0 : next_due(s, &w, decision.next_due_ms);
    c.result.bounce = bounce_for(s, &w);
    c.result.pool = pool;
    if (w.n_pending > 0 && in->signed_as.len <= CMD_SIGNED_MAX)
        c.result.signed_as = in->signed_as;
    sched_shard_note_result(s, &c.result, w.group.flow_id, decision.expire);
    if (w.n_untried > 0 && is_untried(&in->rcpts[0]))
        sched_shard_note_pause(s, w.group.flow_id, in->rcpts[0].diagnostic, in->again_ms);
    enum sm_end failure = decision.expire ? SM_END_EXPIRED : w.null_sender ? SM_END_DISCARDED : SM_END_BOUNCED;
    struct result_wait wait = {.peer = *from,
                               .ref = ref,
                               .end = w.n_failed > 0 ? failure : w.any_deleted ? SM_END_DELETED : SM_END_DELIVERED,
                               .kind = w.envelope.kind,
                               .delivered = w.n_failed == 0 && w.n_pending == 0 && pr_mail_kind(w.envelope.kind)->counted,
                               .failed = w.n_failed > 0,
                               .bounce = c.result.bounce != NULL,
                               .check = w.n_pending > 0 && sched_shard_now(s).wall.ms >= w.msg.check_ms};
    if (propose(s, &c, &wait) && in->hold && w.n_pending > 0)
        sched_shard_again_propose(s, CMD_HOLD, &c.result.ref); /* a rule for replies says so; msg show has the reply */
}

static bool is_harmful(const struct wire_result *r)
{
    return r->n_rcpts > 0 && r->rcpts[0].code == 0 && pr_slice_eq(r->rcpts[0].diagnostic, PR_SLICE_LIT(WIRE_HARMFUL));
}

/* Deliverers repeat a result until there is a leader, and that of a message in quarantine until it is released or gone. */
void sched_shard_on_results(struct shard *s, const struct peer *from, const struct wire_results *m)
{
    for (size_t i = 0; i < m->n && s->leading; i++) {
        const struct wire_result *r = &m->items[i];
        if (!sched_shard_begin_result(s, r->ref.msg_id))
            continue;
        if (m->interim)
            on_interim(s, r);
        else
            on_result(s, from, r);
        sched_shard_end_work(s);
        if (s->leading && is_harmful(r))
            sched_shard_quarantine(s, r->ref.msg_id, IN_HAND_ENDS, WIRE_HARMFUL);
    }
}

void sched_shard_on_return(struct shard *s, const struct peer *from, const struct wire_return *m)
{
    static const enum sched_return reasons[WIRE_RETURN_NR] = {
        [WIRE_RETURN_NO_SLOT] = SCHED_RETURN_NO_SLOT,
        [WIRE_RETURN_DRAINING] = SCHED_RETURN_DRAINING,
        [WIRE_RETURN_STALE_TERM] = SCHED_RETURN_STALE_TERM,
    };
    struct sched_ref *refs = pr_arena_alloc(&s->turn, m->n * sizeof *refs);
    if (!s->leading)
        return;
    for (size_t i = 0; i < m->n; i++) {
        refs[i] = (struct sched_ref){m->items[i].msg_id, m->items[i].group, m->items[i].attempt_id};
        if (sched_where(s->sched, refs[i].msg_id, refs[i].group) == SCHED_ON_DISK)
            continue; /* cancelled because its message has ended */
        sched_shard_note_returned(s, &refs[i]);
        sched_shard_slow_paths_job_ends(s, &refs[i], NULL);
        pr_metric_inc1(s->o.metrics, SM_DISPATCHES, SM_DISPATCH_RETURNED);
    }
    sched_returned(s->sched, sched_shard_now(s), from->lane_id, refs, m->n, reasons[m->reason]);
}

void sched_shard_on_inventory(struct shard *s, const struct peer *from, const struct wire_inventory *m)
{
    struct sched_inventory_item *items = pr_arena_alloc(&s->turn, m->n * sizeof *items);
    if (!s->leading || m->term != s->term)
        return;
    for (size_t i = 0; i < m->n; i++)
        items[i] = (struct sched_inventory_item){
            .ref = {m->items[i].ref.msg_id, m->items[i].ref.group, m->items[i].ref.attempt_id},
            .done = m->items[i].phase == WIRE_PHASE_DONE};
    if (m->goodbye)
        sched_lane_goodbye(s->sched, sched_shard_now(s), from->lane_id);
    sched_inventory(s->sched, sched_shard_now(s), from->lane_id, items, m->n, m->last);
    if (m->last)
        sched_shard_member_heard(s, from->lane_id, m->goodbye);
    if (m->last && m->goodbye)
        *SHARD_APPEND(s->results->goodbyes) = (struct goodbye){.peer = *from};
}

const struct shard_part sched_shard_results_part = {SHARD_STATE(results), .fini = fini, .flush = flush};
