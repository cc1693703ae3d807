#include "scheduler/storage/queue/apply/fsm_journal.h"

#include "common/mail/suppression.h"
#include "scheduler/storage/queue/apply/fsm_marks.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"
#include "scheduler/storage/queue/erasure_rows.h"

enum { ROW_BYTES = 64 * 1024 /* a row takes no further record */ };

/* ---- recording ---- */

static void close_row(struct fsm *f)
{
    struct fsm_journal *j = &f->journal;
    if (j->row.len == 0)
        return;
    pr_stage_insert(f->stage, pr_row_family(ROW_JOURNAL), pr_journal_key(j->head.next++, &j->scratch),
                    pr_buf_slice(&j->row));
    j->head.bytes += j->row.len;
    j->changed = true;
    j->msg_id = 0;
    pr_buf_clear(&j->row);
}

static void append(struct fsm *f, struct journal_record r)
{
    struct fsm_journal *j = &f->journal;
    if (j->row.len >= ROW_BYTES)
        close_row(f);
    if (j->row.len == 0) {
        pr_buf_le64(&j->row, f->term);
        pr_buf_le64(&j->row, f->now.ms);
    }
    if (r.type == JOURNAL_ACCEPTED && r.msg_id == j->msg_id)
        r.envelope.len = 0;
    j->msg_id = r.type == JOURNAL_ACCEPTED ? r.msg_id : 0;
    pr_journal_record_encode(&r, &j->row);
}

static void note_loss(struct fsm *f)
{
    struct journal_head *h = &f->journal.head;
    enum journal_loss loss = h->bytes < h->max_bytes ? JOURNAL_LOSES_NOTHING : JOURNAL_LOSES_MAIL;
    if (h->bytes >= h->max_bytes + h->max_bytes / 4)
        loss = JOURNAL_LOSES_ALL;
    if (loss != h->loss)
        append(f, (struct journal_record){.type = JOURNAL_LOSS, .loss = loss});
    h->loss = loss;
}

static void record(struct fsm *f, struct journal_record r)
{
    if (f->replaying)
        return;
    note_loss(f);
    if (f->journal.head.loss < (r.type == JOURNAL_COMMAND ? JOURNAL_LOSES_ALL : JOURNAL_LOSES_MAIL))
        append(f, r);
}

void pr_fsm_journal_event(struct fsm *f, const struct fsm_msg *m, const struct fsm_group *g, const struct fsm_event *e)
{
    if (!f->journal.head.on || !pr_mail_kind(m->rec.kind)->has_events)
        return;
    bool sent_to_reader = g->index == m->rec.reader_group && e->index == 0 && e->of != NULL &&
                          (e->kind == MAIL_EVENT_DELIVERED || e->kind == MAIL_EVENT_BOUNCED);
    if (e->kind == MAIL_EVENT_ACCEPTED && e->index == 0)
        record(f, (struct journal_record){JOURNAL_ACCEPTED, m->id, g->index, g->rec.n_rcpts,
                                          .envelope = m->rec.envelope, .bytes = g->rec.encoded});
    else if (pr_mail_event_is_final(e->kind))
        record(f, (struct journal_record){JOURNAL_FINISHED, m->id, g->index, (uint16_t)e->index, .event = e->kind,
                                          .bytes = sent_to_reader ? m->rec.reader_key : PR_SLICE_LIT("")});
}

/* The items that change more than the event log. */
static struct pr_slice lasting_items(struct fsm *f, struct pr_slice items)
{
    struct pr_buf out = {0};
    struct mail_heard h;
    struct mail_suppression e;
    for (struct pr_slice rest = items; items.len > 0 && pr_mail_heard_next(&rest, &h) == 0; items = rest)
        if ((pr_mail_suppression_heard(&h, &e) && e.address.len > 0) ||
            (h.quiet && h.kind == MAIL_EVENT_TENANT_DELETED))
            pr_buf_add(&out, pr_slice_head(items, items.len - rest.len));
    return pr_arena_take(&f->arena, &out);
}

void pr_fsm_journal_command(struct fsm *f, const struct cmd *c)
{
    const bool is_row = c->type == CMD_GATE_PUT || c->type == CMD_GATE_DEL;
    if (!f->journal.head.on || (is_row && !pr_row_is_journalled(pr_row_at(c->gate.key, PR_SLICE_LIT("")).kind)))
        return;
    struct cmd kept = *c;
    if (c->type == CMD_HEARD)
        kept.heard = (struct cmd_heard){.items = lasting_items(f, c->heard.items)};
    if (c->type == CMD_HEARD && kept.heard.items.len == 0)
        return;
    struct cmd_batch entry = {0};
    if (pr_cmd_batch_add(&entry, &kept) == 0) /* it came in an entry, so it fits one */
        record(f, (struct journal_record){.type = JOURNAL_COMMAND, .bytes = pr_cmd_batch_finish(&entry, f->now)});
    pr_buf_fini(&entry.buf);
}

void pr_fsm_journal_purge(struct fsm *f)
{
    struct fsm_journal *j = &f->journal;
    close_row(f);
    if (j->head.first == j->head.next)
        return;
    j->head.purge_at = j->head.next;
    j->changed = true;
}

void pr_fsm_journal_end(struct fsm *f)
{
    struct fsm_journal *j = &f->journal;
    close_row(f);
    if (!j->changed)
        return;
    pr_journal_head_encode(&j->head, &j->scratch);
    pr_stage_put(f->stage, KV_META, JOURNAL_HEAD, pr_buf_slice(&j->scratch));
    j->changed = false;
}

void pr_fsm_journal_fini(struct fsm *f)
{
    pr_buf_fini(&f->journal.row);
    pr_buf_fini(&f->journal.scratch);
    f->journal = (struct fsm_journal){0};
}

/* ---- the command ---- */

static void drop_rows(struct fsm *f, uint64_t to, uint64_t bytes)
{
    struct fsm_journal *j = &f->journal;
    if (to <= j->head.first || to > j->head.next)
        return;
    pr_stage_remove_range(f->stage, pr_row_family(ROW_JOURNAL), pr_journal_key(j->head.first, &j->scratch),
                          pr_journal_key(to, &f->name));
    j->head.first = to;
    j->head.bytes -= PR_MIN(bytes, j->head.bytes);
    j->changed = true;
    if (j->head.purge_at != 0 && to >= j->head.purge_at) {
        pr_erasure_set_mark(f->stage, ERASURE_PURGE, f->index);
        j->head.purge_at = 0;
    }
}

static void turn_on(struct fsm *f, uint64_t max_bytes)
{
    struct journal_head *h = &f->journal.head;
    f->journal.changed = true;
    if (!h->on)
        *h = (struct journal_head){.on = true,
                                   .fresh = f->counters.shown.enqueued == 0,
                                   .since_ms = PR_MAX(f->now.ms, h->since_ms + 1),
                                   .start = h->next,
                                   .first = h->next,
                                   .next = h->next};
    h->max_bytes = max_bytes;
}

static int finish(struct fsm *f, const struct cmd_journal *c)
{
    struct fsm_msg m;
    struct fsm_group g;
    struct rec_lease lease;
    PR_TRY(pr_fsm_load_msg(f, c->msg_id, &m));
    PR_TRY(pr_fsm_load_group(f, c->msg_id, c->group, &g));
    int err = pr_fsm_load_lease(f, c->msg_id, c->group, &lease);
    const bool leased = err == 0;
    if (leased ? !f->replaying : err != PR_ENOTFOUND)
        return err;
    pr_fsm_need_statuses(f, &g);
    if (c->index >= g.rec.n_rcpts || g.rec.rcpts[c->index].status != MAIL_RCPT_PENDING)
        return 0;
    if (c->event == MAIL_EVENT_DELETED || c->event == MAIL_EVENT_EXPIRED)
        pr_fsm_withdrawn(f, &m, c->group, c->index);
    g.rec.rcpts[c->index] = (struct qread_rcpt){
        .status = c->event == MAIL_EVENT_DELIVERED ? MAIL_RCPT_DELIVERED : MAIL_RCPT_FAILED, .reported = true};
    if (c->event == MAIL_EVENT_DELETED && m.rec.keep_s > 0)
        g.rec.rcpts[c->index].diagnostic = PR_SLICE_LIT(CMD_DELETED_TEXT);
    pr_fsm_event(f, &m, &g, &(struct fsm_event){.kind = (enum mail_event)c->event, .index = c->index});
    if (g.rec.n_pending == 1)
        pr_fsm_unschedule(f, &m, &g, leased ? &lease : NULL);
    else if (!leased)
        pr_fsm_reschedule(f, &m, &g);
    pr_fsm_store_group(f, &m, &g);
    pr_fsm_store_msg(f, &m);
    return 0;
}

int pr_fsm_apply_journal(struct fsm *f, const struct cmd_journal *c)
{
    struct journal_head *h = &f->journal.head;
    int err = 0;
    close_row(f);
    if (c->op == CMD_JOURNAL_ON) {
        turn_on(f, c->bytes);
    } else if (c->op == CMD_JOURNAL_OFF && h->on) {
        drop_rows(f, h->next, h->bytes);
        h->on = false;
        f->journal.changed = true;
    } else if (c->op == CMD_JOURNAL_DROP && h->on && c->from == h->first) {
        drop_rows(f, c->to, c->bytes);
        note_loss(f);
    } else if (c->op == CMD_JOURNAL_FINISH) {
        err = finish(f, c);
    }
    pr_fsm_emit(f, FSM_ADMIN_DONE, FSM_OK)->admin.type = CMD_JOURNAL;
    return err == PR_ENOTFOUND ? 0 : err;
}
