/* Group commit. Commands are added to the open entry. At the end of each loop turn entries are proposed while few are
 * in flight, so an entry contains all commands that arrived while the previous ones were written. Results, and records of
 * what lanes may hold, wait up to 10 ms for other commands to share the write. That delays nobody, because the deliverer keeps a
 * result until it is acknowledged. With little mail it halves the number of writes, and a new message finds the disk free. The effects of
 * a committed entry are passed to the core in order, and each command's waiter is answered by its own effect. A result
 * is reported as done only after the rows it stored, as the core requires. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/shard/reports/shard_tls_reports.h"

enum { REFUSED_MS = 50, RESULTS_WAIT_MS = 10, FULL_IN_FLIGHT = 32 /* all that Raft lets travel */ };

static struct entry *entry_new(struct shard *s)
{
    struct entry *e = pr_new(struct entry);
    e->shard = s;
    e->since = pr_clock_now().mono;
    pr_list_init(&e->link);
    (void)pr_buf_reserve(&e->batch.buf, s->entry_room);
    return e;
}

/* Estimates the size of the next entry. Small entries come between large ones, so the estimate rises at once and falls
 * slowly. */
static void note_length(struct shard *s, size_t len)
{
    s->entry_room = PR_MAX(PR_MIN(len, (size_t)CMD_ENTRY_SOFT_MAX), s->entry_room - s->entry_room / 16);
}

static void waiter_fini(struct waiter *w)
{
    pr_free(w->reserved);
    pr_free(w->key);
    if (w->admin != NULL)
        sched_admin_request_unref(w->admin);
}

static void entry_free(struct entry *e)
{
    for (size_t i = 0; i < e->batch.count; i++)
        waiter_fini(&e->waiters[i]);
    for (size_t i = 0; i < e->n_twins; i++)
        pr_shared_unref(e->twins[i].body);
    pr_free(e->twins);
    pr_free(e->waiters);
    pr_buf_fini(&e->batch.buf);
    pr_free(e);
}

static struct entry *open_entry(struct shard *s)
{
    struct entry *e = pr_list_empty(&s->gathering) ? NULL : pr_list_entry(s->gathering.prev, struct entry, link);
    if (e == NULL || (cmd_batch_size(&e->batch) >= CMD_ENTRY_SOFT_MAX && !s->same_entry)) {
        e = entry_new(s);
        pr_list_push_back(&s->gathering, &e->link);
    }
    return e;
}

int sched_shard_propose(struct shard *s, const struct cmd *c, const struct waiter *w)
{
    struct entry *e = open_entry(s);
    size_t before = cmd_batch_size(&e->batch);
    int rc = pr_cmd_batch_add(&e->batch, c);
    if (rc == PR_ETOOBIG && e->batch.count > 0) {
        e = entry_new(s);
        pr_list_push_back(&s->gathering, &e->link);
        before = 0;
        rc = pr_cmd_batch_add(&e->batch, c);
    }
    if (rc != 0) {
        /* Entries in the list must not be empty, so remove one that was created only for this command. */
        if (e->batch.count == 0) {
            pr_list_remove(&e->link);
            entry_free(e);
        }
        return rc;
    }
    s->gathered_bytes += cmd_batch_size(&e->batch) - before;
    if (e->batch.count > e->cap) {
        e->cap = e->cap == 0 ? 64 : e->cap * 2;
        e->waiters = pr_realloc(e->waiters, e->cap * sizeof *e->waiters);
    }
    e->waiters[cmd_batch_last(&e->batch)] = *w;
    e->urgent = e->urgent || (w->kind != WAIT_RESULT && w->kind != WAIT_HELD && w->kind != WAIT_NOTES);
    return 0;
}

void sched_shard_batch_twin(struct shard *s, struct pr_shared *body)
{
    if (body == NULL)
        return;
    struct entry *e = pr_list_entry(s->gathering.prev, struct entry, link);
    e->twins = pr_realloc(e->twins, (e->n_twins + 1) * sizeof *e->twins);
    e->twins[e->n_twins++] = (struct stage_twin){e->batch.buf.len - body->bytes.len, pr_shared_ref(body)};
}

void sched_shard_batch_offer(void *entry, struct pr_slice bytes)
{
    const struct entry *e = entry;
    pr_stage_offer(e->shard->stage, bytes.ptr, e->twins, e->n_twins);
}

/* The command will never be applied, or its fate is unknown. */
static void waiter_fail(struct shard *s, struct waiter *w, int status)
{
    enum wire_ack_status ack = status == PR_ENOSPC       ? WIRE_ACK_FULL
                               : status == PR_ENOTLEADER ? WIRE_ACK_NOT_LEADER
                               : status == PR_EUNKNOWN   ? WIRE_ACK_UNKNOWN
                                                         : WIRE_ACK_BUSY;
    switch (w->kind) {
    case WAIT_NONE:
    case WAIT_REPORT:
        break;
    case WAIT_SWITCH:
        s->events_switching = false;
        break;
    case WAIT_WRITE:
        sched_shard_written(s, w, status);
        break;
    case WAIT_HEARD:
    case WAIT_ENQUEUE:
        sched_shard_enqueue_done(s, w, ack, 0);
        break;
    case WAIT_PART:
        sched_shard_part_done(s, w, ack);
        break;
    case WAIT_ISSUE:
        if (s->leading)
            sched_issue_done(s->sched, sched_shard_now(s), &w->ref, false);
        break;
    case WAIT_RESULT:
        sched_shard_result_failed(s, w);
        break;
    case WAIT_CHECK:
        sched_shard_check_done(s, w, FSM_CONFLICT);
        break;
    case WAIT_ADMIN:
        sched_shard_admin_finish(w->admin, status);
        break;
    case WAIT_MEMBER:
        sched_shard_member_done(s, w, false);
        break;
    case WAIT_HELD:
        sched_shard_held_done(s, false);
        break;
    case WAIT_CLUSTER:
        s->map_open = false;
        if (w->admin != NULL)
            sched_shard_admin_finish(w->admin, status);
        break;
    case WAIT_AGAIN:
        sched_shard_again(s, w);
        break;
    case WAIT_FLOW:
        sched_shard_flow_kept(s, w->flow_id);
        break;
    case WAIT_SILENCE:
        sched_shard_silence_done(s, w, false);
        break;
    case WAIT_KEEPER:
        sched_shard_quota_fenced(s, w, false);
        break;
    case WAIT_NOTES:
        sched_shard_notes_done(s); /* also after success, which has no effect that could say so */
        break;
    case WAIT_TLS_REPORT:
        sched_shard_tls_report_done(s, status);
        break;
    case WAIT_BUDGET:
        sched_shard_budget_stored(s, w, false);
        break;
    }
}

static void entry_fail(struct shard *s, struct entry *e, int status)
{
    for (size_t i = 0; i < e->batch.count; i++)
        if (!e->waiters[i].answered)
            waiter_fail(s, &e->waiters[i], status);
}

static const enum wire_ack_status ack_of[FSM_STATUS_NR] = {
    [FSM_OK] = WIRE_ACK_OK,       [FSM_DUPLICATE] = WIRE_ACK_OK,    [FSM_GONE] = WIRE_ACK_BUSY,
    [FSM_STALE] = WIRE_ACK_BUSY,  [FSM_HELD] = WIRE_ACK_BUSY,       [FSM_LEASED] = WIRE_ACK_BUSY,
    [FSM_CONFLICT] = WIRE_ACK_BUSY, [FSM_INVALID] = WIRE_ACK_INVALID,
    [FSM_TAKEN] = WIRE_ACK_TAKEN,
};

static void on_stored(struct shard *s, struct waiter *w, const struct fsm_effect *f)
{
    sched_shard_note_stored(s, w, f);
    if (f->msg.nested || w->kind == WAIT_REPORT) {
        pr_metric_inc1(s->o.metrics, SM_ENQUEUED, SM_ORIGIN_DSN);
        return;
    }
    if (f->status == FSM_OK && !w->callout)
        pr_metric_inc1(s->o.metrics, SM_ENQUEUED, w->api ? SM_ORIGIN_API : SM_ORIGIN_SMTP);
    if (w->kind != WAIT_ENQUEUE)
        return;
    w->answered = true;
    if (f->status != FSM_OK)
        for (size_t i = 0; i < w->n_reserved; i++)
            sched_propose_abort(s->sched, sched_shard_now(s), &w->reserved[i]);
    w->n_reserved = 0;
    sched_shard_enqueue_done(s, w, ack_of[f->status], f->msg.msg_id);
}

/* Completes a RESULT. The core must hear of it after the rows that it stored. */
static void result_settled(struct shard *s, struct entry *e, uint32_t *open_result)
{
    if (*open_result == UINT32_MAX)
        return;
    struct waiter *w = &e->waiters[*open_result];
    *open_result = UINT32_MAX;
    w->answered = true;
    sched_shard_result_committed(s, w);
}

static void on_result_done(struct shard *s, const struct fsm_effect *f, struct pr_now now)
{
    struct sched_row row = sched_shard_row(&f->result.row);
    /* A late DELIVERED of an older attempt may also end a group. */
    if (f->status == FSM_OK || f->result.group_done)
        sched_row_gone(s->sched, now, row.flow, &row.key);
}

static void count_end(struct shard *s, const struct waiter *w)
{
    static const enum sm_end ends[] = {
        [WAIT_RESULT] = SM_END_DELIVERED, [WAIT_CHECK] = SM_END_BOUNCED, [WAIT_ADMIN] = SM_END_DELETED};
    if ((w->kind != WAIT_RESULT && w->kind != WAIT_CHECK && w->kind != WAIT_ADMIN) || w->callout)
        return;
    enum sm_end failed = w->null_sender ? SM_END_DISCARDED : SM_END_BOUNCED;
    pr_metric_inc1(s->o.metrics, SM_DEQUEUED, w->expired ? SM_END_EXPIRED : w->failed ? failed : w->withheld ? SM_END_DELETED : ends[w->kind]);
}

static void attempt_of(const struct cmd_attempt_ref *in, struct sched_ref *out)
{
    *out = (struct sched_ref){in->msg_id, in->group, in->attempt_id};
}

static void cluster_written(struct shard *s, const struct waiter *w)
{
    sched_shard_cluster_done(s);
    if (w->admin != NULL)
        sched_shard_admin_finish(w->admin, 0);
}

static void admin_done(struct shard *s, const struct waiter *w, const struct fsm_effect *f)
{
    if (f->status == FSM_OK)
        sched_shard_note_act(s, w);
    sched_shard_admin_done(s, w, f->status);
}

static void apply_effect(struct shard *s, struct entry *e, const struct fsm_effect *f, uint32_t *open_result)
{
    struct pr_now now = sched_shard_now(s);
    struct waiter *w = &e->waiters[f->command];
    struct sched_row row;
    struct sched_ref ref;
    switch (f->type) {
    case FSM_FLOW_ADDED:
        sched_shard_flow_added(s, &f->flow, false);
        break;
    case FSM_FLOW_DROPPED:
        sched_shard_flow_dropped(s, &f->flow);
        break;
    case FSM_MSG_STORED:
        on_stored(s, w, f);
        break;
    case FSM_PART_STORED:
        w->answered = true;
        sched_shard_part_done(s, w, ack_of[f->status]);
        break;
    case FSM_ROW_FILED:
        row = sched_shard_row(&f->row);
        sched_row_filed(s->sched, now, &row);
        break;
    case FSM_ROW_GONE:
        row = sched_shard_row(&f->row);
        sched_row_gone(s->sched, now, row.flow, &row.key);
        break;
    case FSM_ISSUED:
        w->answered = w->answered || w->kind == WAIT_ISSUE;
        if (w->kind == WAIT_ENQUEUE) {
            row = sched_shard_row(&f->attempt.row);
            sched_row_filed(s->sched, now, &row);
        }
        attempt_of(&f->attempt.ref, &ref);
        sched_issue_done(s->sched, now, &ref, f->status == FSM_OK);
        break;
    case FSM_RESULT_DONE:
        on_result_done(s, f, now);
        *open_result = f->command;
        if (w->bounce && !f->result.bounce_dropped)
            pr_metric_inc1(s->o.metrics, SM_DSN, 0);
        break;
    case FSM_CANCEL:
        if (f->status == FSM_OK)
            break; /* the core has been told with the result that ended the group */
        row = sched_shard_row(&f->attempt.row);
        sched_row_gone(s->sched, now, row.flow, &row.key);
        break;
    case FSM_NEEDS_REPORT:
        sched_shard_needs_report(s, f->gone.msg_id);
        break;
    case FSM_REPORT_DONE:
        w->answered = true;
        if (w->kind == WAIT_ADMIN)
            admin_done(s, w, f);
        else
            sched_shard_check_done(s, w, f->status);
        break;
    case FSM_ADMIN_DONE:
        w->answered = true;
        if (w->kind == WAIT_ADMIN)
            admin_done(s, w, f);
        else if (w->kind == WAIT_CHECK)
            sched_shard_check_done(s, w, f->status);
        else if (w->kind == WAIT_MEMBER)
            sched_shard_member_done(s, w, true);
        else if (w->kind == WAIT_HELD)
            sched_shard_held_done(s, true);
        else if (w->kind == WAIT_CLUSTER)
            cluster_written(s, w);
        else if (w->kind == WAIT_FLOW)
            sched_shard_flow_kept(s, w->flow_id);
        else if (w->kind == WAIT_SILENCE)
            sched_shard_silence_done(s, w, true);
        else if (w->kind == WAIT_KEEPER)
            sched_shard_quota_fenced(s, w, true);
        else if (w->kind == WAIT_BUDGET)
            sched_shard_budget_stored(s, w, true);
        else if (w->kind == WAIT_SWITCH)
            s->events_switching = false;
        else if (w->kind == WAIT_WRITE || w->kind == WAIT_HEARD)
            sched_shard_written(s, w, 0);
        break;
    case FSM_MSG_GONE:
        count_end(s, w);
        sched_shard_note_gone(s, w, f->gone.msg_id);
        break;
    case FSM_LEASE_FREED:
        w->answered = true;
        break;
    case FSM_EFFECT_TYPE_NR:
        break;
    }
}

static void on_committed(void *data, int status, uint64_t index, const struct fsm_effects *effects)
{
    struct entry *e = data;
    struct shard *s = e->shard;
    uint32_t open_result = UINT32_MAX;
    (void)index;
    pr_stage_offer(s->stage, NULL, NULL, 0);
    if (status != 0 || !s->leading) {
        entry_fail(s, e, status != 0 ? status : PR_EUNKNOWN);
        entry_free(e);
        return;
    }
    pr_metric_observe(s->o.metrics, SM_RAFT_COMMIT_DURATION, 0, 0, 0, uv_hrtime() / 1000 - e->proposed_us);
    for (size_t i = 0; i < effects->n; i++) {
        if (effects->items[i].command != open_result)
            result_settled(s, e, &open_result);
        apply_effect(s, e, &effects->items[i], &open_result);
    }
    result_settled(s, e, &open_result);
    entry_fail(s, e, PR_EUNKNOWN); /* fails the waiters that no effect has answered */
    entry_free(e);
}

static int propose_entry(struct shard *s, struct entry *e)
{
    s->gathered_bytes -= PR_MIN(s->gathered_bytes, cmd_batch_size(&e->batch));
    e->proposed_us = uv_hrtime() / 1000;
    pr_metric_observe(s->o.metrics, SM_RAFT_ENTRY_COMMANDS, 0, 0, 0, e->batch.count);
    note_length(s, pr_cmd_batch_finish(&e->batch, sched_shard_now(s).wall).len);
    int rc = pr_raft_host_propose(s->raft, &e->batch.buf, on_committed, e);
    if (rc == 0)
        return 0;
    entry_fail(s, e, rc);
    entry_free(e);
    return rc;
}

/* An entry that has room left gains by waiting: others join it. A full one does not, and while few of them may be on their way, large
 * mail waits for the disk's answers and not for the disk. */
static bool has_room(const struct shard *s)
{
    if (s->raft == NULL || pr_list_empty(&s->gathering))
        return false;
    const struct entry *e = pr_list_entry(s->gathering.next, struct entry, link);
    return pr_raft_host_inflight(s->raft) <
           (cmd_batch_size(&e->batch) < CMD_ENTRY_SOFT_MAX ? s->config->queue.commit_in_flight : FULL_IN_FLIGHT);
}

/* The open entry, if it is the only one and may wait for other commands; otherwise NULL. */
static const struct entry *patient_entry(const struct shard *s)
{
    if (pr_list_empty(&s->gathering) || s->gathering.next != s->gathering.prev)
        return NULL;
    const struct entry *e = pr_list_entry(s->gathering.next, struct entry, link);
    return e->urgent ? NULL : e;
}

pr_mono sched_shard_batch_deadline(const struct shard *s)
{
    const struct entry *e = patient_entry(s);
    if (!pr_list_empty(&s->gathering) && pr_clock_now().mono.ms < s->refused_until.ms)
        return s->refused_until;
    return e == NULL || !has_room(s) ? PR_MONO_NEVER : pr_mono_add(e->since, RESULTS_WAIT_MS);
}

/* If an entry is refused at once, its jobs return to the core, which proposes others in their place. Without a pause
 * this would repeat as long as there is a backlog, and the log could never free space. */
void sched_shard_batch_flush(struct shard *s)
{
    while (!pr_list_empty(&s->gathering) && has_room(s) && pr_clock_now().mono.ms >= s->refused_until.ms) {
        if (patient_entry(s) != NULL && pr_clock_now().mono.ms < sched_shard_batch_deadline(s).ms)
            break;
        struct entry *e = pr_list_entry(pr_list_pop_front(&s->gathering), struct entry, link);
        if (propose_entry(s, e) != 0)
            s->refused_until = pr_mono_add(pr_clock_now().mono, REFUSED_MS);
    }
}

void sched_shard_batch_drop_all(struct shard *s, int status)
{
    struct pr_list *n;
    while ((n = pr_list_pop_front(&s->gathering)) != NULL) {
        struct entry *e = pr_list_entry(n, struct entry, link);
        entry_fail(s, e, status);
        entry_free(e);
    }
    s->gathered_bytes = 0;
}
