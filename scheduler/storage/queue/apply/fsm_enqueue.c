/* fsm_enqueue.c - new mail: ENQUEUE (also nested in a RESULT or REPORT), PART, BODY_REAP.
 *
 * A body is either inline (one chunk, under the message's id) or was uploaded in parts under an id of its own. The
 * upload's record in meta counts the parts; each part is stored only once, and a resent part is recognised by its
 * number. An upload that no ENQUEUE uses is dropped through its expq row. */
#include "common/base/assert.h"
#include "common/base/plant.h"
#include "common/pack/pack.h"
#include "scheduler/storage/queue/apply/fsm_campaigns.h"
#include "scheduler/storage/queue/apply/fsm_dictionary.h"
#include "scheduler/storage/queue/apply/fsm_kept.h"
#include "scheduler/storage/queue/apply/fsm_readers.h"
#include "scheduler/storage/queue/apply/fsm_requests.h"
#include "scheduler/storage/queue/apply/fsm_tenants.h"

static bool has_token(const struct cmd_token *t)
{
    static const struct cmd_token none;
    return memcmp(t, &none, sizeof none) != 0;
}

static int load_upload(struct fsm *f, uint64_t body_id, struct rec_upload *ret)
{
    struct key k = pr_key_upload(body_id);
    struct pr_slice row;
    int err = pr_stage_get(f->stage, KV_META, key_slice(&k), &row);
    return err == 0 ? pr_rec_upload_decode(row, ret) : err;
}

/* Removes the upload's record and its expq row; the chunks stay. */
static void close_upload(struct fsm *f, uint64_t body_id, const struct rec_upload *u)
{
    struct key k = pr_key_upload(body_id);
    pr_stage_remove(f->stage, KV_META, key_slice(&k));
    k = pr_key_expq(u->reap_minute, EXPQ_BODY, body_id);
    pr_stage_remove(f->stage, KV_EXPQ, key_slice(&k));
    f->counters.shown.uploads--;
    f->counters.shown.upload_bytes -= u->bytes;
}

/* Checks whether the command itself is valid; fills *upload if the body was uploaded in parts. */
static int check_enqueue(struct fsm *f, const struct cmd_enqueue *e, struct rec_upload *upload, enum fsm_status *ret)
{
    *ret = FSM_OK;
    if (e->n_groups == 0 || e->msg_id <= f->counters.last_id || (e->body_id != 0 && e->body.len > 0) ||
        (e->packed_with.len > 0 && e->body.len == 0)) {
        *ret = FSM_INVALID;
        return 0;
    }
    if (e->body_id == 0)
        return 0;
    int err = load_upload(f, e->body_id, upload);
    if (err == PR_ENOTFOUND)
        *ret = FSM_GONE;
    else if (err == 0 && upload->n_parts != e->n_chunks)
        *ret = FSM_INVALID;
    return err == PR_ENOTFOUND ? 0 : err;
}

static void issue_at_once(struct fsm *f, const struct cmd_enqueue *e, const struct cmd_group *from,
                          const struct fsm_msg *m, const struct fsm_group *g)
{
    struct rec_lease lease = {
        .attempt_id = from->attempt_id,
        .attempt = 1,
        .node_id = e->issue_node,
        .boot_id = e->issue_boot_id,
        .lane = e->issue_lane,
        .issued_ms = f->now.ms,
    };
    pr_fsm_put_lease(f, m->id, g->index, &lease);
    struct fsm_effect *x = pr_fsm_emit(f, FSM_ISSUED, FSM_OK);
    x->attempt.ref = (struct cmd_attempt_ref){m->id, g->index, from->attempt_id};
    x->attempt.row = pr_fsm_row_of(m, g);
}

static void add_group(struct fsm *f, const struct cmd_enqueue *e, const struct cmd_group *from, const struct fsm_msg *m,
                      uint16_t index)
{
    struct fsm_group g = {.msg_id = m->id, .index = index};
    g.rec.flow_id = pr_fsm_flow_id(f, e->class_, e->tenant, e->pool, from->domain);
    g.rec.due_ms = from->due_ms == 0 ? f->now.ms : from->due_ms;
    g.rec.n_rcpts = g.rec.n_pending = (uint16_t)from->n_rcpts;
    g.rec.domain = from->domain;
    g.rec.encoded = from->encoded;
    struct key k = pr_key_rcpt(m->id, index);
    pr_rec_group_encode(&g.rec, &f->record);
    pr_stage_insert(f->stage, KV_RCPT, key_slice(&k), pr_buf_slice(&f->record));
    pr_fsm_put_sched(f, m, &g);
    f->counters.shown.groups_waiting++;
    pr_fsm_count_waiting(f, m, g.rec.n_pending);
    pr_fsm_event_of_pending(f, m, &g, MAIL_EVENT_ACCEPTED, NULL);
    if (from->attempt_id == 0)
        pr_fsm_emit(f, FSM_ROW_FILED, FSM_OK)->row = pr_fsm_row_of(m, &g);
    else
        issue_at_once(f, e, from, m, &g);
}

void pr_fsm_add_groups(struct fsm *f, const struct cmd_enqueue *e, const struct fsm_msg *m, uint32_t first)
{
    for (uint32_t i = 0; i < e->n_groups; i++)
        add_group(f, e, &e->groups[i], m, (uint16_t)(first + i));
}

static struct fsm_msg new_message(const struct cmd_enqueue *e, const struct rec_upload *upload)
{
    struct fsm_msg m = {.id = e->msg_id};
    m.rec = (struct rec_msg){
        .kind = e->kind,
        .class_ = e->class_,
        .received_ms = e->received_ms,
        .expiry_ms = e->expiry_ms,
        .check_ms = e->check_ms,
        .check_minute = key_minute(e->check_ms),
        .size_bytes = e->size_bytes,
        .body_id = e->body_id != 0 ? e->body_id : e->msg_id,
        .n_chunks = e->body_id != 0 ? e->n_chunks : e->body.len > 0,
        .n_groups = (uint16_t)e->n_groups,
        .groups_left = (uint16_t)e->n_groups,
        .keep_s = e->keep_s,
        .tenant = e->tenant,
        .pool = e->pool,
        .envelope = e->envelope,
        .packed_with = e->body_id != 0 ? upload->packed_with : e->packed_with,
        .stored_bytes = e->body_id != 0 ? upload->bytes : e->body.len,
    };
    return m;
}

static void store_message(struct fsm *f, const struct cmd_enqueue *e, const struct fsm_msg *m)
{
    struct key k = pr_key_msg(m->id);
    pr_rec_msg_encode(&m->rec, &f->record);
    pr_stage_insert(f->stage, KV_MSG, key_slice(&k), pr_buf_slice(&f->record));
    k = pr_key_expq(m->rec.check_minute, EXPQ_CHECK, m->id);
    pr_stage_insert(f->stage, KV_EXPQ, key_slice(&k), PR_SLICE_LIT(""));
    if (e->body.len > 0) {
        k = pr_key_body(m->id, 0);
        pr_stage_insert(f->stage, KV_BODY, key_slice(&k), e->body);
    }
    if (m->rec.packed_with.len > 0) {
        f->counters.shown.packing.real_bytes += m->rec.size_bytes;
        f->counters.shown.packing.stored_bytes += m->rec.stored_bytes;
    }
}

/* The row has pairs of a token and a message. If the fingerprint of the request is known, a second pair with the same token has it. */
static void remember_token(struct fsm *f, const struct cmd_enqueue *e)
{
    pr_dedup_add(&f->dedup, &(struct dedup_entry){e->token, e->request, e->msg_id, f->counters.dedup_ms, f->index});
    pr_buf_append(&f->dedup_row, e->token.bytes, sizeof e->token.bytes);
    pr_buf_le64(&f->dedup_row, e->msg_id);
    if (e->request == 0)
        return;
    pr_buf_append(&f->dedup_row, e->token.bytes, sizeof e->token.bytes);
    pr_buf_le64(&f->dedup_row, e->request);
    if (e->request_row)
        (void)pr_fsm_request_store(f, e);
}

bool pr_fsm_take_token(struct fsm *f, const struct cmd_token *token)
{
    if (!has_token(token))
        return true;
    if (pr_dedup_find(&f->dedup, token) != NULL)
        return false;
    remember_token(f, &(struct cmd_enqueue){.token = *token});
    return true;
}

static struct fsm_effect *emit_stored(struct fsm *f, const struct cmd_enqueue *e, bool nested, enum fsm_status status)
{
    struct fsm_effect *x = pr_fsm_emit(f, FSM_MSG_STORED, status);
    x->msg.token = e->token;
    x->msg.msg_id = e->msg_id;
    x->msg.nested = nested;
    x->msg.n_groups = e->n_groups;
    x->msg.size_bytes = e->size_bytes;
    x->msg.expiry_ms = e->expiry_ms;
    x->msg.check_ms = e->check_ms;
    return x;
}

int pr_fsm_do_enqueue(struct fsm *f, const struct cmd_enqueue *e, bool nested, enum fsm_status *ret_status)
{
    bool token = !e->lasting && e->key_life != WIRE_KEY_READER && has_token(&e->token);
    const struct dedup_entry *first = token ? pr_dedup_find(&f->dedup, &e->token) : NULL;
    struct dedup_entry stored;
    int err = PR_ENOTFOUND;
    if (first == NULL)
        err = e->key_life == WIRE_KEY_READER ? pr_fsm_reader_find(f, e, &stored) : pr_fsm_request_find(f, e, &stored);
    if (err == 0)
        first = &stored;
    else if (err != PR_ENOTFOUND)
        return err;
    if (first != NULL) {
        *ret_status = first->request != 0 && e->request != 0 && first->request != e->request ? FSM_TAKEN : FSM_DUPLICATE;
        f->counters.shown.duplicates += *ret_status == FSM_DUPLICATE;
        emit_stored(f, e, nested, *ret_status)->msg.msg_id = first->msg_id;
        return 0;
    }
    struct rec_upload upload = {0};
    PR_TRY(check_enqueue(f, e, &upload, ret_status));
    if (*ret_status == FSM_OK)
        PR_TRY(pr_fsm_dictionary_take(f, e->packed_with, ret_status));
    emit_stored(f, e, nested, *ret_status);
    if (*ret_status != FSM_OK)
        return 0;
    pr_plant("apply", e->envelope);
    f->counters.last_id = e->msg_id;
    struct fsm_msg m = new_message(e, &upload);
    if (e->key_life == WIRE_KEY_READER)
        m.rec.reader_key = pr_fsm_reader_store(f, e);
    pr_fsm_add_groups(f, e, &m, 0);
    store_message(f, e, &m);
    pr_fsm_note_wait(f, &m);
    pr_fsm_tenant_add(f, &m);
    pr_fsm_campaigns_accept(f->campaigns, &m, e);
    if (e->body_id != 0)
        close_upload(f, e->body_id, &upload);
    if (token)
        remember_token(f, e);
    else if (e->lasting)
        (void)pr_fsm_request_store(f, e);
    f->counters.shown.messages++;
    pr_ages_add(&f->ages, e->received_ms);
    f->counters.shown.bytes += e->size_bytes;
    f->counters.shown.enqueued++;
    return e->resends == 0 ? 0 : pr_fsm_kept_note_resend(f, e->resends, e->msg_id);
}

/* --------------------------------------------------------------------------------------------------------- uploads */

static void open_upload(struct fsm *f, const struct cmd_part *p, struct rec_upload *u)
{
    *u = (struct rec_upload){.reap_ms = p->reap_ms, .reap_minute = key_minute(p->reap_ms)};
    struct key k = pr_key_expq(u->reap_minute, EXPQ_BODY, p->body_id);
    pr_stage_insert(f->stage, KV_EXPQ, key_slice(&k), PR_SLICE_LIT(""));
    f->counters.last_id = p->body_id;
    f->counters.shown.uploads++;
}

/* Each part postpones the time at which the upload is dropped, so that slow clients can finish. */
static void prolong_upload(struct fsm *f, const struct cmd_part *p, struct rec_upload *u)
{
    if (p->reap_ms <= u->reap_ms)
        return;
    u->reap_ms = p->reap_ms;
    uint32_t minute = key_minute(p->reap_ms);
    if (minute <= u->reap_minute)
        return;
    struct key k = pr_key_expq(u->reap_minute, EXPQ_BODY, p->body_id);
    pr_stage_remove(f->stage, KV_EXPQ, key_slice(&k));
    u->reap_minute = minute;
    k = pr_key_expq(minute, EXPQ_BODY, p->body_id);
    pr_stage_insert(f->stage, KV_EXPQ, key_slice(&k), PR_SLICE_LIT(""));
}

/* The chunks since the last packed one get zeros. */
static void list_dictionary(struct fsm *f, const struct cmd_part *p, struct rec_upload *u)
{
    size_t at = (size_t)p->seq * PACK_ID_LEN;
    char *list = pr_arena_zalloc(&f->arena, at + PACK_ID_LEN);
    if (u->packed_with.len > 0)
        memcpy(list, u->packed_with.ptr, pr_slice_head(u->packed_with, at).len);
    memcpy(list + at, p->packed_with.ptr, PACK_ID_LEN);
    u->packed_with = pr_slice(list, at + PACK_ID_LEN);
}

static void store_part(struct fsm *f, const struct cmd_part *p, struct rec_upload *u)
{
    if (p->packed_with.len > 0)
        list_dictionary(f, p, u);
    prolong_upload(f, p, u);
    struct key k = pr_key_body(p->body_id, p->seq);
    pr_stage_insert(f->stage, KV_BODY, key_slice(&k), p->bytes);
    u->n_parts++;
    u->bytes += p->bytes.len;
    f->counters.shown.upload_bytes += p->bytes.len;
    k = pr_key_upload(p->body_id);
    pr_rec_upload_encode(u, &f->record);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
}

int pr_fsm_apply_part(struct fsm *f, const struct cmd_part *p)
{
    struct rec_upload u;
    enum fsm_status status = FSM_OK;
    int err = load_upload(f, p->body_id, &u);
    if (err == PR_ENOTFOUND) {
        if (p->seq != 0 || p->body_id <= f->counters.last_id)
            status = FSM_GONE;
    } else if (err != 0) {
        return err;
    } else if (p->seq != u.n_parts) {
        status = p->seq < u.n_parts ? FSM_DUPLICATE : FSM_INVALID;
    }
    if (status == FSM_OK)
        PR_TRY(pr_fsm_dictionary_take(f, p->packed_with, &status));
    if (status == FSM_OK && err == PR_ENOTFOUND)
        open_upload(f, p, &u);
    if (status == FSM_OK)
        store_part(f, p, &u);
    struct fsm_effect *x = pr_fsm_emit(f, FSM_PART_STORED, status);
    x->part.body_id = p->body_id;
    x->part.seq = p->seq;
    return 0;
}

int pr_fsm_apply_body_reap(struct fsm *f, uint64_t body_id)
{
    struct rec_upload u;
    enum fsm_status status = FSM_OK;
    int err = load_upload(f, body_id, &u);
    if (err == PR_ENOTFOUND)
        status = FSM_GONE;
    else if (err != 0)
        return err;
    else if (u.reap_ms > f->now.ms)
        status = FSM_CONFLICT; /* another part arrived meanwhile */
    if (status == FSM_OK) {
        for (uint32_t i = 0; i < u.n_parts; i++) {
            struct key k = pr_key_body(body_id, i);
            pr_stage_remove(f->stage, KV_BODY, key_slice(&k));
        }
        pr_fsm_dictionaries_release(f, u.packed_with);
        close_upload(f, body_id, &u);
    }
    struct fsm_effect *x = pr_fsm_emit(f, FSM_ADMIN_DONE, status);
    x->admin.type = CMD_BODY_REAP;
    x->admin.id = body_id;
    x->admin.count = status == FSM_OK;
    return 0;
}
