#include "scheduler/storage/queue/apply/fsm_kept.h"

#include "scheduler/storage/queue/apply/fsm_dictionary.h"
#include "scheduler/storage/queue/erasure_rows.h"

#define TOTALS PR_SLICE_LIT("kept")

enum { ROW_BYTES = 24 /* a key, and what RocksDB adds */ };

static bool was_sent(const struct qread_rcpt *r)
{
    return r->status != MAIL_RCPT_FAILED ||
           !(pr_slice_eq_str(r->diagnostic, CMD_DELETED_TEXT) || pr_slice_eq_str(r->diagnostic, CMD_ERASED_TEXT));
}

void pr_fsm_keep_group(struct fsm *f, struct fsm_msg *m, const struct fsm_group *g)
{
    if (m->rec.keep_s == 0 || g->rec.rcpts == NULL)
        return;
    char *sent = pr_arena_alloc(&f->arena, g->rec.n_rcpts);
    bool any = false;
    for (uint32_t i = 0; i < g->rec.n_rcpts; i++) {
        sent[i] = (char)was_sent(&g->rec.rcpts[i]);
        any = any || sent[i] != 0;
    }
    if (!any)
        return;
    const struct key k = pr_kept_group_key(m->id, g->index);
    pr_kept_group_encode(&(struct kept_group){pr_slice(sent, g->rec.n_rcpts), g->rec.encoded}, &f->record);
    pr_stage_insert(f->stage, pr_row_family(ROW_KEPT), key_slice(&k), pr_buf_slice(&f->record));
    f->counters.shown.kept.bytes += ROW_BYTES + f->record.len;
    m->rec.has_kept_groups = true;
}

static int drop_groups(struct fsm *f, uint64_t msg_id, uint16_t n_groups)
{
    for (uint16_t i = 0; i < n_groups; i++) {
        const struct key k = pr_kept_group_key(msg_id, i);
        struct pr_slice row;
        int err = pr_stage_peek(f->stage, pr_row_family(ROW_KEPT), key_slice(&k), &row);
        if (err == PR_ENOTFOUND)
            continue;
        PR_TRY(err);
        f->counters.shown.kept.bytes -= ROW_BYTES + row.len;
        pr_stage_remove(f->stage, pr_row_family(ROW_KEPT), key_slice(&k));
    }
    return 0;
}

/* Leaves its row in f->record. */
static uint64_t bytes_of(struct fsm *f, const struct kept_mail *k)
{
    pr_kept_encode(k, &f->record);
    return ROW_BYTES + ROW_BYTES + f->record.len + k->rec.stored_bytes;
}

bool pr_fsm_keep_message(struct fsm *f, const struct fsm_msg *m)
{
    if (!m->rec.has_kept_groups)
        return false;
    if (m->rec.purges) {
        int err = drop_groups(f, m->id, m->rec.n_groups);
        f->kept_error = f->kept_error != 0 ? f->kept_error : err;
        return false;
    }
    struct kept_mail kept = {.until_ms = pr_fsm_time(f) + m->rec.keep_s * UINT64_C(1000), .rec = m->rec};
    kept.rec.reader_key.len = kept.rec.pool.len = 0;
    const struct key k = pr_kept_key(m->id), end = pr_kept_end_key(kept.until_ms, m->id);
    f->counters.shown.kept.bytes += bytes_of(f, &kept);
    f->counters.shown.kept.messages++;
    pr_stage_insert(f->stage, pr_row_family(ROW_KEPT), key_slice(&k), pr_buf_slice(&f->record));
    pr_stage_insert(f->stage, pr_row_family(ROW_KEPT_END), key_slice(&end), PR_SLICE_LIT(""));
    return true;
}

void pr_fsm_drop_content(struct fsm *f, const struct rec_msg *m)
{
    pr_fsm_dictionaries_release(f, m->packed_with);
    for (uint32_t i = 0; i < m->n_chunks; i++) {
        const struct key k = pr_key_body(m->body_id, i);
        pr_stage_remove(f->stage, KV_BODY, key_slice(&k));
    }
}

int pr_fsm_kept_load(struct fsm *f, uint64_t msg_id, struct kept_mail *ret)
{
    const struct key k = pr_kept_key(msg_id);
    struct pr_slice row;
    PR_TRY(pr_stage_peek(f->stage, pr_row_family(ROW_KEPT), key_slice(&k), &row));
    return pr_kept_decode(pr_arena_dup(&f->arena, row), ret);
}

void pr_fsm_kept_replace(struct fsm *f, uint64_t msg_id, const struct kept_mail *before, const struct kept_mail *now)
{
    const struct key k = pr_kept_key(msg_id);
    f->counters.shown.kept.bytes -= bytes_of(f, before);
    f->counters.shown.kept.bytes += bytes_of(f, now);
    pr_stage_put(f->stage, pr_row_family(ROW_KEPT), key_slice(&k), pr_buf_slice(&f->record));
}

int pr_fsm_kept_note_resend(struct fsm *f, uint64_t msg_id, uint64_t new_id)
{
    struct kept_mail before;
    struct pr_buf ids = {0};
    int err = pr_fsm_kept_load(f, msg_id, &before);
    if (err != 0)
        return err == PR_ENOTFOUND ? 0 : err;
    struct kept_mail now = before;
    const bool is_full = before.resends.len >= KEPT_RESENDS_MAX * sizeof new_id;
    pr_buf_add(&ids, pr_slice_from(before.resends, is_full ? sizeof new_id : 0));
    pr_buf_le64(&ids, new_id);
    now.resends = pr_arena_take(&f->arena, &ids);
    pr_fsm_kept_replace(f, msg_id, &before, &now);
    return 0;
}

/* ---- dropping ---- */

static int drop(struct fsm *f, uint64_t msg_id, enum cmd_kept_op why)
{
    struct pr_fsm_kept *totals = &f->counters.shown.kept;
    struct kept_mail kept;
    PR_TRY(pr_fsm_kept_load(f, msg_id, &kept));
    PR_TRY(drop_groups(f, msg_id, kept.rec.n_groups));
    const struct key k = pr_kept_key(msg_id), end = pr_kept_end_key(kept.until_ms, msg_id);
    pr_stage_remove(f->stage, pr_row_family(ROW_KEPT), key_slice(&k));
    pr_stage_remove(f->stage, pr_row_family(ROW_KEPT_END), key_slice(&end));
    pr_fsm_drop_content(f, &kept.rec);
    totals->bytes -= bytes_of(f, &kept);
    totals->messages--;
    if (why == CMD_KEPT_YIELD && kept.until_ms > pr_fsm_time(f)) {
        totals->dropped++;
        totals->last_dropped = PR_MAX(totals->last_dropped, msg_id);
    }
    return 0;
}

/* It still waits for other recipients. */
static int never_keep(struct fsm *f, uint64_t msg_id)
{
    struct fsm_msg m;
    PR_TRY(pr_fsm_load_msg(f, msg_id, &m));
    m.rec.keep_s = 0;
    m.rec.has_kept_groups = false;
    m.rec.purges = true;
    const struct key k = pr_key_msg(msg_id);
    pr_rec_msg_encode(&m.rec, &f->record);
    pr_stage_put(f->stage, KV_MSG, key_slice(&k), pr_buf_slice(&f->record));
    return drop_groups(f, msg_id, m.rec.n_groups);
}

int pr_fsm_apply_kept(struct fsm *f, const struct cmd_kept *c)
{
    uint64_t msg_id;
    for (struct pr_slice ids = c->ids; pr_get_le64(&ids, &msg_id) == 0;) {
        int err = drop(f, msg_id, c->op);
        if (err == PR_ENOTFOUND && c->op == CMD_KEPT_ERASE)
            err = never_keep(f, msg_id);
        if (err != 0 && err != PR_ENOTFOUND)
            return err;
    }
    pr_fsm_emit(f, FSM_ADMIN_DONE, FSM_OK)->admin.type = CMD_KEPT;
    return 0;
}

/* ---- totals ---- */

int pr_fsm_kept_totals_load(struct fsm *f)
{
    struct pr_fsm_kept *t = &f->counters.shown.kept;
    struct pr_slice row;
    int err = pr_stage_get(f->stage, KV_META, TOTALS, &row);
    *t = (struct pr_fsm_kept){0};
    if (err != 0)
        return err == PR_ENOTFOUND ? 0 : err;
    bool whole = pr_get_le64(&row, &t->messages) == 0 && pr_get_le64(&row, &t->bytes) == 0 &&
                 pr_get_le64(&row, &t->dropped) == 0 && pr_get_le64(&row, &t->last_dropped) == 0;
    return whole ? 0 : PR_ECORRUPT;
}

/* There is no row while all are 0, so that the state is that of a release without kept mail. */
void pr_fsm_kept_totals_stamp(struct fsm *f)
{
    const struct pr_fsm_kept *t = &f->counters.shown.kept;
    struct pr_slice row;
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, t->messages);
    pr_buf_le64(&f->record, t->bytes);
    pr_buf_le64(&f->record, t->dropped);
    pr_buf_le64(&f->record, t->last_dropped);
    if (t->bytes + t->dropped > 0)
        pr_stage_put(f->stage, KV_META, TOTALS, pr_buf_slice(&f->record));
    else if (pr_stage_get(f->stage, KV_META, TOTALS, &row) == 0)
        pr_stage_remove(f->stage, KV_META, TOTALS);
}
