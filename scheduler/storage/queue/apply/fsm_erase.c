/* The leader's node searches and decides; applying only checks that nothing has changed since. */
#include "scheduler/storage/queue/apply/fsm_erase.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/apply/fsm_campaigns.h"
#include "scheduler/storage/queue/apply/fsm_dictionary.h"
#include "scheduler/storage/queue/apply/fsm_journal.h"
#include "scheduler/storage/queue/apply/fsm_kept.h"
#include "scheduler/storage/queue/apply/fsm_marks.h"
#include "scheduler/storage/queue/apply/fsm_tenants.h"
#include "scheduler/storage/queue/dictionary_rows.h"

static int overwrite(struct fsm *f, enum kv_cf family, struct pr_slice key, const struct wire_edit *e)
{
    struct pr_slice old;
    PR_TRY(pr_stage_peek(f->stage, family, key, &old));
    if (old.len != e->value.len || pr_hash(old, 0) != e->seen)
        return PR_ECONFLICT;
    pr_stage_put(f->stage, family, key, e->value);
    return 0;
}

/* A row may begin in the range before. The marks do not depend on the row, because after a crash a replica may lack the
 * files of events that a later entry drops. */
static int edit_events(struct fsm *f, const struct wire_edit *e)
{
    uint64_t last;
    if (pr_key_event_parse(e->key, &last) != 0 || last < f->log.head.first)
        return PR_ENOTFOUND;
    pr_erasure_set_mark(f->stage, pr_erasure_mark_of_event(e->part), f->index);
    pr_erasure_set_mark(f->stage, pr_erasure_mark_of_event(last), f->index);
    return overwrite(f, KV_EVENT, e->key, e);
}

/* The mask may change the name of its campaign. */
static int edit_message(struct fsm *f, const struct wire_edit *e)
{
    uint64_t msg_id;
    if (pr_key_msg_parse(e->key, &msg_id) != 0)
        return PR_ENOTFOUND;
    pr_fsm_campaigns_recount(f->campaigns, msg_id, false);
    int err = overwrite(f, KV_MSG, e->key, e);
    pr_fsm_campaigns_recount(f->campaigns, msg_id, true);
    pr_fsm_note_edit(f, msg_id, FSM_EDIT_ADDRESSES);
    return err;
}

static int edit_row(struct fsm *f, const struct wire_edit *e)
{
    if (e->family == KV_EVENT)
        return edit_events(f, e);
    if (e->family == KV_MSG)
        return edit_message(f, e);
    return e->family == KV_GATE ? overwrite(f, KV_GATE, e->key, e) : PR_ECONFLICT;
}

/* ---- waiting mail ---- */

static int check_idle(struct fsm *f, uint64_t msg_id, uint16_t group)
{
    struct rec_lease lease;
    int err = pr_fsm_load_lease(f, msg_id, group, &lease);
    return err == PR_ENOTFOUND ? 0 : err == 0 ? PR_ECONFLICT : err;
}

/* True if it was pending. */
static bool end_recipient(struct fsm *f, const struct fsm_msg *m, struct fsm_group *g, uint32_t index)
{
    struct qread_rcpt *to = &g->rec.rcpts[index];
    to->reported = true;
    if (to->status != MAIL_RCPT_PENDING)
        return false;
    *to =
        (struct qread_rcpt){.status = MAIL_RCPT_FAILED, .reported = true, .diagnostic = PR_SLICE_LIT(CMD_ERASED_TEXT)};
    pr_fsm_event(f, m, g, &(struct fsm_event){.kind = MAIL_EVENT_DELETED, .index = index, .said = to});
    return true;
}

static int edit_recipients(struct fsm *f, const struct wire_edit *e)
{
    struct fsm_msg m;
    struct fsm_group g;
    struct key k = pr_key_rcpt(e->msg_id, (uint16_t)e->part);
    uint32_t ended = 0;
    PR_TRY(check_idle(f, e->msg_id, (uint16_t)e->part));
    PR_TRY(pr_fsm_load_msg(f, e->msg_id, &m));
    PR_TRY(overwrite(f, KV_RCPT, key_slice(&k), e));
    pr_fsm_note_edit(f, e->msg_id, FSM_EDIT_ADDRESSES);
    PR_TRY(pr_fsm_load_group(f, e->msg_id, (uint16_t)e->part, &g));
    pr_fsm_need_statuses(f, &g);
    for (size_t i = 0; i < e->recipients.n; i++)
        ended += e->recipients.of[i] < g.rec.n_rcpts && end_recipient(f, &m, &g, (uint32_t)e->recipients.of[i]);
    if (ended > 0 && ended == g.rec.n_pending && !g.rec.parked) {
        pr_fsm_emit(f, FSM_ROW_GONE, FSM_GONE)->row = pr_fsm_row_of(&m, &g);
        pr_fsm_drop_sched(f, &g);
    }
    pr_fsm_reschedule(f, &m, &g);
    pr_fsm_store_group(f, &m, &g);
    pr_fsm_store_msg(f, &m);
    return 0;
}

/* Keys of bodies are written only once, so all chunks move. */
static int move_chunks(struct fsm *f, const struct wire_edit *e, struct rec_msg *m)
{
    m->stored_bytes = 0;
    for (uint32_t i = 0; i < m->n_chunks; i++) {
        struct key from = pr_key_body(m->body_id, i), to = pr_key_body(e->body_id, i);
        struct pr_slice chunk = e->value;
        int err = i == e->part ? 0 : pr_stage_peek(f->stage, KV_BODY, key_slice(&from), &chunk);
        if (err != 0)
            return err == PR_ENOTFOUND ? PR_ECORRUPT : err;
        pr_stage_insert_copy(f->stage, key_slice(&to), chunk);
        pr_stage_remove(f->stage, KV_BODY, key_slice(&from));
        m->stored_bytes += chunk.len;
    }
    m->body_id = f->counters.last_id = e->body_id;
    return 0;
}

static void relist_chunk(struct fsm *f, const struct wire_edit *e, struct rec_msg *m)
{
    char *list = pr_arena_cstr(&f->arena, m->packed_with), *id = list + e->part * PACK_ID_LEN;
    pr_fsm_dictionaries_release(f, pr_slice(id, PACK_ID_LEN));
    memset(id, 0, PACK_ID_LEN);
    if (e->key.len > 0)
        memcpy(id, e->key.ptr, PACK_ID_LEN);
    m->packed_with.ptr = list;
}

static bool is_listed(const struct wire_edit *e, const struct rec_msg *m)
{
    return e->part < m->packed_with.len / PACK_ID_LEN;
}

static int admit_chunk(struct fsm *f, const struct wire_edit *e, const struct rec_msg *m)
{
    enum fsm_status status = FSM_OK;
    if (m->body_id != e->seen || e->body_id <= f->counters.last_id || e->part >= m->n_chunks ||
        (e->key.len > 0 && (e->key.len != PACK_ID_LEN || !is_listed(e, m))))
        return PR_ECONFLICT;
    PR_TRY(pr_fsm_dictionary_take(f, e->key, &status));
    return status == FSM_OK ? 0 : PR_ECONFLICT;
}

static int edit_kept_chunk(struct fsm *f, const struct wire_edit *e)
{
    struct kept_mail before;
    PR_TRY(pr_fsm_kept_load(f, e->msg_id, &before));
    PR_TRY(admit_chunk(f, e, &before.rec));
    struct kept_mail now = before;
    PR_TRY(move_chunks(f, e, &now.rec));
    if (is_listed(e, &now.rec))
        relist_chunk(f, e, &now.rec);
    pr_fsm_kept_replace(f, e->msg_id, &before, &now);
    return 0;
}

static int edit_chunk(struct fsm *f, const struct wire_edit *e)
{
    struct fsm_msg m;
    int err = pr_fsm_load_msg(f, e->msg_id, &m);
    if (err != 0)
        return err == PR_ENOTFOUND ? edit_kept_chunk(f, e) : err;
    for (uint16_t i = 0; i < m.rec.n_groups; i++)
        PR_TRY(check_idle(f, m.id, i));
    PR_TRY(admit_chunk(f, e, &m.rec));
    uint64_t stored_bytes = m.rec.stored_bytes;
    pr_fsm_tenant_remove(f, &m);
    PR_TRY(move_chunks(f, e, &m.rec));
    pr_fsm_tenant_add(f, &m);
    if (is_listed(e, &m.rec)) {
        relist_chunk(f, e, &m.rec);
        f->counters.shown.packing.stored_bytes += m.rec.stored_bytes - stored_bytes;
    }
    pr_fsm_store_msg(f, &m);
    return 0;
}

/* ---- the rest ---- */

static int retire_dictionary(struct fsm *f, const struct wire_edit *e)
{
    return e->key.len == PACK_ID_LEN ? pr_fsm_dictionary_retire(f, e->key) : PR_ENOTFOUND;
}

static int edit_suppressions(struct fsm *f, const struct wire_edit *e)
{
    if (!pr_mail_heard_valid(e->value))
        return PR_ECONFLICT;
    if (e->key.len > 0)
        pr_stage_put(f->stage, KV_META, ERASURE_LIST_KEY, e->key);
    return pr_fsm_hear(f, e->value);
}

static int edit_note(struct fsm *f, const struct wire_edit *e)
{
    struct cmd_note note = {.key = e->key, .written_ms = f->now.ms, .until_ms = f->now.ms + e->part};
    return pr_fsm_apply_notes(f, &(struct cmd_notes){UINT32_MAX, &note, 1});
}

static int ask_for_purge(struct fsm *f, const struct wire_edit *e)
{
    (void)e;
    pr_fsm_journal_purge(f);
    pr_erasure_set_mark(f->stage, ERASURE_PURGE, f->index);
    return 0;
}

int pr_fsm_apply_erase(struct fsm *f, struct pr_slice edit)
{
    static int (*const ops[ERASE_OP_NR])(struct fsm *, const struct wire_edit *) = {
        [ERASE_HASH_KEY] = pr_fsm_erasure_key,
        [ERASE_ORDER] = pr_fsm_erasure_order,
        [ERASE_PROGRESS] = pr_fsm_erasure_progress,
        [ERASE_ROW] = edit_row,
        [ERASE_RECIPIENTS] = edit_recipients,
        [ERASE_CHUNK] = edit_chunk,
        [ERASE_DICTIONARY] = retire_dictionary,
        [ERASE_SUPPRESSIONS] = edit_suppressions,
        [ERASE_PURGE] = ask_for_purge,
        [ERASE_NOTE] = edit_note,
    };
    struct wire_edit e;
    PR_TRY(pr_wire_row_decode(&pr_wire_row_edit, edit, &f->arena, &e));
    int err = e.op < ERASE_OP_NR ? ops[e.op](f, &e) : PR_EVERSION;
    if (err != 0 && err != PR_ENOTFOUND && err != PR_ECONFLICT)
        return err;
    /* A restored cluster carries out the orders again, so it needs neither their progress nor the other edits. */
    if (err == 0 && (e.op == ERASE_HASH_KEY || e.op == ERASE_ORDER || e.op == ERASE_SUPPRESSIONS))
        pr_fsm_journal_command(f, &(struct cmd){.type = CMD_ERASE, .erase = edit});
    pr_fsm_emit(f, FSM_ADMIN_DONE, err == 0 ? FSM_OK : FSM_CONFLICT)->admin.type = CMD_ERASE;
    return 0;
}
