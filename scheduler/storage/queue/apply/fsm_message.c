/* fsm_message.c - shared by all commands: loading and storing messages, groups, schedule rows and leases.
 *
 * The life of a group's rows:
 *
 *   enqueue -> sched row --issue--> sched row + lease --result: pending--> next sched row (seq + 1), lease gone
 *                 ^                        |
 *                 +------ release ---------+--result: nothing pending--> rows gone; record stays while unreported
 *
 *   held: no sched row ("parked"), the record keeps due and seq. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/queue/apply/fsm_campaigns.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"
#include "scheduler/storage/queue/apply/fsm_kept.h"
#include "scheduler/storage/queue/erasure_rows.h"
#include "scheduler/storage/queue/apply/fsm_tenants.h"

int pr_fsm_load_msg(struct fsm *f, uint64_t id, struct fsm_msg *ret)
{
    struct key k = pr_key_msg(id);
    struct pr_slice row;
    int err = pr_stage_get(f->stage, KV_MSG, key_slice(&k), &row);
    if (err == 0)
        err = pr_rec_msg_decode(row, &ret->rec);
    ret->id = id;
    ret->waited = err == 0 && fsm_waits(ret->rec.kind, ret->rec.groups_left, fsm_has_hold(&ret->rec));
    ret->delivered = false;
    return err;
}

static uint16_t count_held(const struct rec_group *g)
{
    uint16_t n = 0;
    for (uint32_t i = 0; g->rcpts != NULL && i < g->n_rcpts; i++)
        if (g->rcpts[i].held)
            n++;
    return n;
}

int pr_fsm_load_group(struct fsm *f, uint64_t msg_id, uint16_t index, struct fsm_group *ret)
{
    struct key k = pr_key_rcpt(msg_id, index);
    struct pr_slice row;
    PR_TRY(pr_stage_get(f->stage, KV_RCPT, key_slice(&k), &row));
    PR_TRY(pr_rec_group_decode(row, &f->arena, &ret->rec));
    ret->msg_id = msg_id;
    ret->index = index;
    ret->had_pending = ret->rec.n_pending > 0;
    ret->stored_pending = ret->rec.n_pending;
    ret->stored_held = count_held(&ret->rec);
    ret->had_unreported = ret->rec.n_unreported > 0;
    return 0;
}

int pr_fsm_load_lease(struct fsm *f, uint64_t msg_id, uint16_t group, struct rec_lease *ret)
{
    struct key k = pr_key_lease(msg_id, group);
    struct pr_slice row;
    int err = pr_stage_get(f->stage, KV_LEASE, key_slice(&k), &row);
    return err == 0 ? pr_rec_lease_decode(row, ret) : err;
}

void pr_fsm_put_lease(struct fsm *f, uint64_t msg_id, uint16_t group, const struct rec_lease *lease)
{
    struct key k = pr_key_lease(msg_id, group);
    pr_rec_lease_encode(lease, &f->record);
    pr_stage_insert(f->stage, KV_LEASE, key_slice(&k), pr_buf_slice(&f->record));
    f->counters.shown.leases++;
}

void pr_fsm_drop_lease(struct fsm *f, uint64_t msg_id, uint16_t group)
{
    struct key k = pr_key_lease(msg_id, group);
    pr_stage_remove(f->stage, KV_LEASE, key_slice(&k));
    f->counters.shown.leases--;
}

static struct key sched_key(const struct fsm_group *g)
{
    return pr_key_sched(&(struct pr_key_sched){
        .flow = g->rec.flow_id, .due_ms = g->rec.due_ms, .msg_id = g->msg_id, .group = g->index, .seq = g->rec.seq});
}

void pr_fsm_put_sched(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g)
{
    struct key k = sched_key(g);
    pr_rec_sched_encode(
        &(struct rec_sched){.size_bytes = m->rec.size_bytes, .n_rcpts = g->rec.n_pending, .attempt = g->rec.attempt},
        &f->record);
    pr_stage_insert(f->stage, KV_SCHED, key_slice(&k), pr_buf_slice(&f->record));
    pr_fsm_flow_count(f, g->rec.flow_id, true);
}

void pr_fsm_drop_sched(struct fsm *f, const struct fsm_group *g)
{
    struct key k = sched_key(g);
    pr_stage_remove(f->stage, KV_SCHED, key_slice(&k));
    pr_fsm_flow_count(f, g->rec.flow_id, false);
}

struct fsm_row pr_fsm_row_of(const struct fsm_msg *m, const struct fsm_group *g)
{
    return (struct fsm_row){
        .flow_id = g->rec.flow_id,
        .due_ms = g->rec.due_ms,
        .msg_id = g->msg_id,
        .group = g->index,
        .attempt = g->rec.attempt,
        .size_bytes = m->rec.size_bytes,
        .n_rcpts = g->rec.n_pending,
    };
}

void pr_fsm_refile(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, uint64_t due_ms)
{
    g->rec.seq++;
    g->rec.due_ms = due_ms == 0 ? f->now.ms : due_ms;
    pr_fsm_put_sched(f, m, g);
    pr_fsm_emit(f, FSM_ROW_FILED, FSM_OK)->row = pr_fsm_row_of(m, g);
}

void pr_fsm_unschedule(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, const struct rec_lease *lease)
{
    if (g->had_pending && !g->rec.parked)
        pr_fsm_drop_sched(f, g);
    if (lease != NULL) {
        struct fsm_effect *x = pr_fsm_emit(f, FSM_CANCEL, FSM_GONE);
        x->attempt.ref = (struct cmd_attempt_ref){m->id, g->index, lease->attempt_id};
        x->attempt.row = pr_fsm_row_of(m, g);
        pr_fsm_drop_lease(f, m->id, g->index);
    } else if (g->had_pending && !g->rec.parked) {
        pr_fsm_emit(f, FSM_ROW_GONE, FSM_GONE)->row = pr_fsm_row_of(m, g);
    }
}

void pr_fsm_need_statuses(struct fsm *f, struct fsm_group *g)
{
    if (g->rec.rcpts == NULL)
        g->rec.rcpts = pr_arena_zalloc(&f->arena, g->rec.n_rcpts * sizeof *g->rec.rcpts);
}

static void recount(struct rec_group *g)
{
    bool rests = false;
    if (g->rcpts != NULL)
        g->n_pending = g->n_unreported = 0;
    for (uint32_t i = 0; g->rcpts != NULL && i < g->n_rcpts; i++) {
        struct qread_rcpt *r = &g->rcpts[i];
        if (r->status == MAIL_RCPT_PENDING) {
            g->n_pending++;
            r->resting = r->resting && !r->held;
            rests = rests || r->resting;
            continue;
        }
        r->held = r->resting = r->deleted = false;
        if (r->status != MAIL_RCPT_DELIVERED && !r->reported)
            g->n_unreported++;
    }
    if (!rests)
        g->rest_due_ms = 0;
}

void pr_fsm_store_group(struct fsm *f, struct fsm_msg *m, struct fsm_group *g)
{
    recount(&g->rec);
    pr_fsm_count_waiting(f, m, g->rec.n_pending - g->stored_pending);
    g->stored_pending = g->rec.n_pending;
    const uint16_t held = count_held(&g->rec);
    pr_fsm_set_held_recipients(f, m, m->rec.n_held + held - g->stored_held);
    g->stored_held = held;
    bool pending = g->rec.n_pending > 0, unreported = g->rec.n_unreported > 0;
    if (g->had_pending && !pending) {
        m->rec.groups_left--;
        f->counters.shown.groups_waiting--;
    }
    m->rec.groups_unreported = (uint16_t)(m->rec.groups_unreported + unreported - g->had_unreported);
    struct key k = pr_key_rcpt(g->msg_id, g->index);
    if (pending || unreported) {
        pr_rec_group_encode(&g->rec, &f->record);
        pr_stage_put(f->stage, KV_RCPT, key_slice(&k), pr_buf_slice(&f->record));
    } else {
        pr_fsm_keep_group(f, m, g);
        pr_stage_remove(f->stage, KV_RCPT, key_slice(&k));
    }
    g->had_pending = pending;
    g->had_unreported = unreported;
}

static void put_msg(struct fsm *f, const struct fsm_msg *m)
{
    struct key k = pr_key_msg(m->id);
    pr_rec_msg_encode(&m->rec, &f->record);
    pr_stage_put(f->stage, KV_MSG, key_slice(&k), pr_buf_slice(&f->record));
}

/* The message's next check may be hours away. Its own index row lets a new leader find the owed report soon. */
static void await_report(struct fsm *f, struct fsm_msg *m)
{
    m->rec.report_minute = key_minute(f->now.ms);
    if (m->rec.report_minute == 0)
        m->rec.report_minute = 1; /* 0 means that there is no row */
    struct key k = pr_key_expq(m->rec.report_minute, EXPQ_REPORT, m->id);
    pr_stage_insert(f->stage, KV_EXPQ, key_slice(&k), PR_SLICE_LIT(""));
    f->counters.shown.reports_owed++;
    pr_fsm_emit(f, FSM_NEEDS_REPORT, FSM_OK)->gone.msg_id = m->id;
}

void pr_fsm_watch_waits(struct fsm *f, void (*fn)(void *data, const struct fsm_wait *w), void *data)
{
    f->on_wait = fn;
    f->on_wait_data = data;
}

static void tell_wait(struct fsm *f, const struct fsm_msg *m, unsigned change)
{
    if (f->on_wait != NULL)
        f->on_wait(f->on_wait_data, &(struct fsm_wait){change, m->id, m->rec.received_ms, m->rec.class_, m->rec.envelope, f->now});
}

void pr_fsm_note_wait(struct fsm *f, struct fsm_msg *m)
{
    bool waits = fsm_waits(m->rec.kind, m->rec.groups_left, fsm_has_hold(&m->rec));
    unsigned end = m->delivered ? FSM_WAIT_DELIVERED : FSM_WAIT_FAILED;
    if (waits != m->waited)
        tell_wait(f, m, waits ? FSM_WAIT_BEGINS : m->rec.groups_left > 0 ? FSM_WAIT_HELD : end);
    m->waited = waits;
}

void pr_fsm_watch_edits(struct fsm *f, void (*fn)(void *data, uint64_t msg_id, enum fsm_edit edit), void *data)
{
    f->on_edit = fn;
    f->on_edit_data = data;
}

void pr_fsm_note_edit(struct fsm *f, uint64_t msg_id, enum fsm_edit edit)
{
    if (f->on_edit != NULL)
        f->on_edit(f->on_edit_data, msg_id, edit);
}

void pr_fsm_end_msg(struct fsm *f, const struct fsm_msg *m)
{
    if (m->waited)
        tell_wait(f, m, FSM_WAIT_FAILED);
    pr_fsm_tenant_remove(f, m);
    pr_fsm_campaigns_gone(f->campaigns, m);
    pr_fsm_readers_gone(f, m);
    if (!pr_fsm_keep_message(f, m))
        pr_fsm_drop_content(f, &m->rec);
    if (m->rec.packed_with.len > 0) {
        f->counters.shown.packing.real_bytes -= m->rec.size_bytes;
        f->counters.shown.packing.stored_bytes -= m->rec.stored_bytes;
    }
    struct key k = pr_key_msg(m->id);
    pr_stage_remove(f->stage, KV_MSG, key_slice(&k));
    k = pr_key_expq(m->rec.check_minute, EXPQ_CHECK, m->id);
    pr_stage_remove(f->stage, KV_EXPQ, key_slice(&k));
    if (m->rec.report_minute != 0) {
        k = pr_key_expq(m->rec.report_minute, EXPQ_REPORT, m->id);
        pr_stage_remove(f->stage, KV_EXPQ, key_slice(&k));
        f->counters.shown.reports_owed--;
    }
    f->counters.shown.messages--;
    pr_ages_remove(&f->ages, m->rec.received_ms);
    f->counters.shown.bytes -= m->rec.size_bytes;
    if (fsm_has_hold(&m->rec))
        pr_held_count(f, m, false);
    if (m->rec.purges)
        pr_erasure_set_mark(f->stage, ERASURE_PURGE, f->index);
    pr_fsm_emit(f, FSM_MSG_GONE, FSM_OK)->gone.msg_id = m->id;
}

void pr_fsm_store_msg(struct fsm *f, struct fsm_msg *m)
{
    pr_fsm_note_wait(f, m);
    if (m->rec.groups_left == 0 && m->rec.groups_unreported == 0) {
        pr_fsm_end_msg(f, m);
        return;
    }
    if (m->rec.groups_left == 0 && m->rec.report_minute == 0)
        await_report(f, m);
    put_msg(f, m);
}

void pr_fsm_move_check(struct fsm *f, struct fsm_msg *m, uint64_t check_ms)
{
    struct key old = pr_key_expq(m->rec.check_minute, EXPQ_CHECK, m->id);
    pr_stage_remove(f->stage, KV_EXPQ, key_slice(&old));
    uint32_t minute = key_minute(check_ms);
    m->rec.check_ms = check_ms;
    /* always later than before, so that the key is new */
    m->rec.check_minute = PR_MAX(minute, m->rec.check_minute + 1);
    struct key k = pr_key_expq(m->rec.check_minute, EXPQ_CHECK, m->id);
    pr_stage_insert(f->stage, KV_EXPQ, key_slice(&k), PR_SLICE_LIT(""));
}
