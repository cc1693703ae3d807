#include "scheduler/storage/queue/records.h"

#include <stddef.h>

#include "common/pack/pack.h"
#include "common/wire/old_callout.h"

enum { REC_VERSION = 1 };

#define READ(call)                \
    do {                         \
        if ((call) != 0)         \
            return PR_ECORRUPT;  \
    } while (0)

static void begin(struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_u8(out, REC_VERSION);
}

static int get_version(struct pr_slice *in)
{
    uint8_t v;
    READ(pr_get_u8(in, &v));
    return v == REC_VERSION ? 0 : PR_ECORRUPT;
}

static int get_class(struct pr_slice *in, enum mail_class *ret)
{
    uint8_t v;
    READ(pr_get_u8(in, &v));
    if (v >= MAIL_CLASS_NR)
        return PR_ECORRUPT;
    *ret = (enum mail_class)v;
    return 0;
}

static int get_packed_with(struct pr_slice *in, struct pr_slice *ret)
{
    READ(pr_get_len16(in, ret));
    return ret->len > 0 && ret->len % PACK_ID_LEN == 0 && ret->len / PACK_ID_LEN <= PACK_CHUNKS_MAX ? 0 : PR_ECORRUPT;
}

static int end(struct pr_slice in)
{
    return in.len == 0 ? 0 : PR_ECORRUPT;
}

/* --------------------------------------------------------------------------------------------------------- message */

enum { MSG_HELD = 1, MSG_WARNED = 2, MSG_KIND = 4 /* it ends with its kind; only after a command that states it */ };
enum { MSG_PACKED = 8 }; /* its dictionaries and stored size come last */
enum { MSG_READER = 16, MSG_SOME_HELD = 32, MSG_KEEP = 64 };
enum { MSG_PURGES = 128 };

void pr_rec_msg_encode(const struct rec_msg *m, struct pr_buf *out)
{
    bool has_kind = m->kind != pr_wire_kind_by_size(m->size_bytes);
    begin(out);
    pr_buf_u8(out, (m->held ? MSG_HELD : 0U) | (m->delay_warned ? MSG_WARNED : 0U) | (has_kind ? MSG_KIND : 0U) |
                       (m->packed_with.len > 0 ? MSG_PACKED : 0U) | (m->purges ? MSG_PURGES : 0U) |
                       (m->reader_key.len > 0 ? MSG_READER : 0U) | (m->n_held > 0 ? MSG_SOME_HELD : 0U) |
                       (m->keep_s > 0 ? MSG_KEEP : 0U));
    pr_buf_u8(out, (unsigned)m->class_);
    pr_buf_le64(out, m->received_ms);
    pr_buf_le64(out, m->expiry_ms);
    pr_buf_le64(out, m->check_ms);
    pr_buf_le64(out, m->size_bytes);
    pr_buf_le64(out, m->body_id);
    pr_buf_le32(out, m->n_chunks);
    pr_buf_le16(out, m->n_groups);
    pr_buf_le16(out, m->groups_left);
    pr_buf_le16(out, m->groups_unreported);
    pr_buf_le32(out, m->check_minute);
    pr_buf_le32(out, m->report_minute);
    pr_buf_len16(out, m->tenant);
    pr_buf_len16(out, m->pool);
    pr_buf_len32(out, m->envelope);
    if (has_kind)
        pr_buf_u8(out, m->kind);
    if (m->reader_key.len > 0) {
        pr_buf_len16(out, m->reader_key);
        pr_buf_le16(out, m->reader_group);
    }
    if (m->n_held > 0)
        pr_buf_le32(out, m->n_held);
    if (m->keep_s > 0) {
        pr_buf_le32(out, m->keep_s);
        pr_buf_u8(out, m->has_kept_groups);
    }
    if (m->packed_with.len == 0)
        return;
    pr_buf_len16(out, m->packed_with);
    pr_buf_le64(out, m->stored_bytes);
}

int pr_rec_msg_decode(struct pr_slice in, struct rec_msg *m)
{
    uint8_t flags;
    READ(get_version(&in));
    READ(pr_get_u8(&in, &flags));
    m->purges = (flags & MSG_PURGES) != 0;
    m->held = (flags & MSG_HELD) != 0;
    m->delay_warned = (flags & MSG_WARNED) != 0;
    READ(get_class(&in, &m->class_));
    READ(pr_get_le64(&in, &m->received_ms));
    READ(pr_get_le64(&in, &m->expiry_ms));
    READ(pr_get_le64(&in, &m->check_ms));
    READ(pr_get_le64(&in, &m->size_bytes));
    READ(pr_get_le64(&in, &m->body_id));
    READ(pr_get_le32(&in, &m->n_chunks));
    READ(pr_get_le16(&in, &m->n_groups));
    READ(pr_get_le16(&in, &m->groups_left));
    READ(pr_get_le16(&in, &m->groups_unreported));
    READ(pr_get_le32(&in, &m->check_minute));
    READ(pr_get_le32(&in, &m->report_minute));
    READ(pr_get_len16(&in, &m->tenant));
    READ(pr_get_len16(&in, &m->pool));
    READ(pr_get_len32(&in, &m->envelope));
    uint8_t kind = (uint8_t)pr_wire_kind_by_size(m->size_bytes);
    if ((flags & MSG_KIND) != 0)
        READ(pr_get_u8(&in, &kind));
    m->kind = (enum mail_kind)kind;
    m->reader_key = PR_SLICE_LIT("");
    m->reader_group = 0;
    if ((flags & MSG_READER) != 0) {
        READ(pr_get_len16(&in, &m->reader_key));
        READ(pr_get_le16(&in, &m->reader_group));
    }
    m->n_held = 0;
    if ((flags & MSG_SOME_HELD) != 0 && (pr_get_le32(&in, &m->n_held) != 0 || m->n_held == 0))
        return PR_ECORRUPT;
    uint8_t has_groups = 0;
    m->keep_s = 0;
    if ((flags & MSG_KEEP) != 0 && (pr_get_le32(&in, &m->keep_s) != 0 || m->keep_s == 0 || pr_get_u8(&in, &has_groups) != 0 || has_groups > 1))
        return PR_ECORRUPT;
    m->has_kept_groups = has_groups != 0;
    m->packed_with = PR_SLICE_LIT("");
    m->stored_bytes = m->size_bytes;
    if ((flags & MSG_PACKED) != 0) {
        READ(get_packed_with(&in, &m->packed_with));
        READ(pr_get_le64(&in, &m->stored_bytes));
    }
    return kind < MAIL_KIND_NR ? end(in) : PR_ECORRUPT;
}

/* ----------------------------------------------------------------------------------------------------------- group */

enum { GROUP_PARKED = 1, GROUP_SIGNED = 2, GROUP_RESTS = 4 };
/* First byte of a recipient: status and flags. SAME_TEXT: code and texts equal those of the previous recipient, as
 * is usual when a whole group fails on its connection. */
enum { RCPT_STATUS = 0x07, RCPT_REPORTED = 0x40, RCPT_SAME_TEXT = 0x80 };
enum { RCPT_HELD = 0x08, RCPT_RESTING = 0x10, RCPT_DELETED = 0x20 };

static bool same_text(const struct qread_rcpt *a, const struct qread_rcpt *b)
{
    return a->code == b->code && pr_slice_eq(a->enhanced, b->enhanced) && pr_slice_eq(a->diagnostic, b->diagnostic) &&
           pr_slice_eq(a->remote, b->remote);
}

static void put_rcpts(struct pr_buf *out, const struct qread_rcpt *rcpts, uint32_t n)
{
    for (uint32_t i = 0; i < n; i++) {
        const struct qread_rcpt *r = &rcpts[i];
        bool same = i > 0 && same_text(r, r - 1);
        pr_buf_u8(out, (unsigned)r->status | (r->reported ? RCPT_REPORTED : 0U) | (same ? RCPT_SAME_TEXT : 0U) |
                           (r->held ? RCPT_HELD : 0U) | (r->resting ? RCPT_RESTING : 0U) | (r->deleted ? RCPT_DELETED : 0U));
        if (same)
            continue;
        pr_buf_le16(out, r->code);
        pr_buf_len16(out, r->enhanced);
        pr_buf_len16(out, r->diagnostic);
        pr_buf_len16(out, r->remote);
    }
}

void pr_rec_group_encode(const struct rec_group *g, struct pr_buf *out)
{
    bool is_signed = g->signed_as.len > 0 && g->n_pending > 0;
    begin(out);
    pr_buf_u8(out, (g->parked ? GROUP_PARKED : 0U) | (is_signed ? GROUP_SIGNED : 0U) | (g->rest_due_ms != 0 ? GROUP_RESTS : 0U));
    pr_buf_le32(out, g->flow_id);
    pr_buf_le64(out, g->due_ms);
    pr_buf_le32(out, g->seq);
    pr_buf_le32(out, g->attempt);
    pr_buf_le16(out, g->n_rcpts);
    pr_buf_le16(out, g->n_pending);
    pr_buf_le16(out, g->n_unreported);
    pr_buf_len16(out, g->domain);
    pr_buf_len32(out, g->encoded);
    if (is_signed)
        pr_buf_len16(out, g->signed_as);
    if (g->rest_due_ms != 0)
        pr_buf_le64(out, g->rest_due_ms);
    if (g->rcpts != NULL)
        put_rcpts(out, g->rcpts, g->n_rcpts);
}

static int get_rcpts(struct pr_slice *in, struct pr_arena *arena, struct rec_group *g)
{
    g->rcpts = pr_arena_zalloc(arena, g->n_rcpts * sizeof *g->rcpts);
    for (uint32_t i = 0; i < g->n_rcpts; i++) {
        struct qread_rcpt *r = &g->rcpts[i];
        uint8_t first;
        READ(pr_get_u8(in, &first));
        unsigned status = first & RCPT_STATUS;
        if (status >= MAIL_RCPT_STATUS_NR)
            return PR_ECORRUPT;
        if ((first & RCPT_SAME_TEXT) != 0) {
            if (i == 0)
                return PR_ECORRUPT;
            *r = r[-1];
        } else {
            READ(pr_get_le16(in, &r->code));
            READ(pr_get_len16(in, &r->enhanced));
            READ(pr_get_len16(in, &r->diagnostic));
            READ(pr_get_len16(in, &r->remote));
        }
        r->status = (enum mail_rcpt_status)status;
        r->reported = (first & RCPT_REPORTED) != 0;
        r->held = (first & RCPT_HELD) != 0;
        r->resting = (first & RCPT_RESTING) != 0;
        r->deleted = (first & RCPT_DELETED) != 0;
    }
    return 0;
}

int pr_rec_group_decode(struct pr_slice in, struct pr_arena *arena, struct rec_group *g)
{
    uint8_t flags;
    READ(get_version(&in));
    READ(pr_get_u8(&in, &flags));
    if ((flags & ~(GROUP_PARKED | GROUP_SIGNED | GROUP_RESTS)) != 0)
        return PR_ECORRUPT;
    g->parked = (flags & GROUP_PARKED) != 0;
    READ(pr_get_le32(&in, &g->flow_id));
    READ(pr_get_le64(&in, &g->due_ms));
    READ(pr_get_le32(&in, &g->seq));
    READ(pr_get_le32(&in, &g->attempt));
    READ(pr_get_le16(&in, &g->n_rcpts));
    READ(pr_get_le16(&in, &g->n_pending));
    READ(pr_get_le16(&in, &g->n_unreported));
    READ(pr_get_len16(&in, &g->domain));
    READ(pr_get_len32(&in, &g->encoded));
    g->signed_as = pr_slice(NULL, 0);
    if ((flags & GROUP_SIGNED) != 0)
        READ(pr_get_len16(&in, &g->signed_as));
    g->rest_due_ms = 0;
    if ((flags & GROUP_RESTS) != 0 && (pr_get_le64(&in, &g->rest_due_ms) != 0 || g->rest_due_ms == 0 || in.len == 0))
        return PR_ECORRUPT;
    g->rcpts = NULL;
    if (in.len == 0 || arena == NULL)
        return 0;
    READ(get_rcpts(&in, arena, g));
    return end(in);
}

/* --------------------------------------------------------------------------------------------------- small records */

void pr_rec_lease_encode(const struct rec_lease *l, struct pr_buf *out)
{
    begin(out);
    pr_buf_le64(out, l->attempt_id);
    pr_buf_le32(out, l->attempt);
    pr_buf_len16(out, l->node_id);
    pr_buf_le64(out, l->boot_id);
    pr_buf_le32(out, l->lane);
    pr_buf_le64(out, l->issued_ms);
}

int pr_rec_lease_decode(struct pr_slice in, struct rec_lease *l)
{
    READ(get_version(&in));
    READ(pr_get_le64(&in, &l->attempt_id));
    READ(pr_get_le32(&in, &l->attempt));
    READ(pr_get_len16(&in, &l->node_id));
    READ(pr_get_le64(&in, &l->boot_id));
    READ(pr_get_le32(&in, &l->lane));
    READ(pr_get_le64(&in, &l->issued_ms));
    return end(in);
}

void pr_rec_sched_encode(const struct rec_sched *s, struct pr_buf *out)
{
    begin(out);
    pr_buf_le64(out, s->size_bytes);
    pr_buf_le32(out, s->n_rcpts);
    pr_buf_le32(out, s->attempt);
}

int pr_rec_sched_decode(struct pr_slice in, struct rec_sched *s)
{
    READ(get_version(&in));
    READ(pr_get_le64(&in, &s->size_bytes));
    READ(pr_get_le32(&in, &s->n_rcpts));
    READ(pr_get_le32(&in, &s->attempt));
    return end(in);
}

void pr_rec_upload_encode(const struct rec_upload *u, struct pr_buf *out)
{
    begin(out);
    pr_buf_le32(out, u->n_parts);
    pr_buf_le64(out, u->bytes);
    pr_buf_le64(out, u->reap_ms);
    pr_buf_le32(out, u->reap_minute);
    if (u->packed_with.len > 0)
        pr_buf_len16(out, u->packed_with);
}

int pr_rec_upload_decode(struct pr_slice in, struct rec_upload *u)
{
    READ(get_version(&in));
    READ(pr_get_le32(&in, &u->n_parts));
    READ(pr_get_le64(&in, &u->bytes));
    READ(pr_get_le64(&in, &u->reap_ms));
    READ(pr_get_le32(&in, &u->reap_minute));
    u->packed_with = PR_SLICE_LIT("");
    if (in.len > 0)
        READ(get_packed_with(&in, &u->packed_with));
    return end(in);
}

void pr_rec_flow_encode(const struct pr_fsm_flow *f, struct pr_buf *out)
{
    begin(out);
    pr_buf_u8(out, (unsigned)f->class_);
    pr_buf_len16(out, f->tenant);
    pr_buf_len16(out, f->pool);
    pr_buf_len16(out, f->domain);
}

int pr_rec_flow_decode(struct pr_slice in, struct pr_fsm_flow *f)
{
    READ(get_version(&in));
    READ(get_class(&in, &f->class_));
    READ(pr_get_len16(&in, &f->tenant));
    READ(pr_get_len16(&in, &f->pool));
    READ(pr_get_len16(&in, &f->domain));
    return end(in);
}

/* One list of counters for encoder and decoder, so that both use the same order. held_bytes has a row of its own
 * (fsm_held.c), because older versions accept exactly the counters in this list. */
enum { N_SHOWN = offsetof(struct pr_fsm_counters, held_bytes) / sizeof(uint64_t) };

void pr_rec_counters_encode(const struct rec_counters *c, struct pr_buf *out)
{
    uint64_t shown[N_SHOWN];
    memcpy(shown, &c->shown, sizeof shown);
    begin(out);
    pr_buf_u8(out, N_SHOWN);
    for (size_t i = 0; i < N_SHOWN; i++)
        pr_buf_le64(out, shown[i]);
    pr_buf_le64(out, c->last_id);
    pr_buf_le64(out, c->dedup_ms);
    pr_buf_le64(out, c->dedup_first);
    pr_buf_le32(out, c->flow_next);
    /* Because of these, an older version does not open a store whose mail it could not read. */
    const struct pr_fsm_packing *p = &c->shown.packing;
    if (p->dictionaries > 0) {
        pr_buf_le64(out, p->dictionaries);
        pr_buf_le64(out, p->dictionary_bytes);
        pr_buf_le64(out, p->real_bytes);
        pr_buf_le64(out, p->stored_bytes);
    }
    if (c->has_customers)
        pr_buf_u8(out, 1);
}

static int get_packing(struct pr_slice *in, struct pr_fsm_packing *p)
{
    READ(pr_get_le64(in, &p->dictionaries));
    READ(pr_get_le64(in, &p->dictionary_bytes));
    READ(pr_get_le64(in, &p->real_bytes));
    READ(pr_get_le64(in, &p->stored_bytes));
    return p->dictionaries > 0 ? 0 : PR_ECORRUPT;
}

int pr_rec_counters_decode(struct pr_slice in, struct rec_counters *c)
{
    uint64_t shown[N_SHOWN];
    uint8_t n;
    READ(get_version(&in));
    READ(pr_get_u8(&in, &n));
    if (n != N_SHOWN)
        return PR_ECORRUPT;
    for (size_t i = 0; i < N_SHOWN; i++)
        READ(pr_get_le64(&in, &shown[i]));
    memcpy(&c->shown, shown, sizeof shown);
    READ(pr_get_le64(&in, &c->last_id));
    READ(pr_get_le64(&in, &c->dedup_ms));
    READ(pr_get_le64(&in, &c->dedup_first));
    READ(pr_get_le32(&in, &c->flow_next));
    c->shown.packing = (struct pr_fsm_packing){0};
    if (in.len > 1)
        READ(get_packing(&in, &c->shown.packing));
    c->has_customers = pr_slice_eq(in, PR_SLICE_LIT("\1"));
    return c->has_customers ? 0 : end(in);
}

void pr_rec_applied_encode(uint64_t index, uint64_t term, struct pr_buf *out)
{
    begin(out);
    pr_buf_le64(out, index);
    pr_buf_le64(out, term);
}

int pr_rec_applied_decode(struct pr_slice in, uint64_t *ret_index, uint64_t *ret_term)
{
    READ(get_version(&in));
    READ(pr_get_le64(&in, ret_index));
    READ(pr_get_le64(&in, ret_term));
    return end(in);
}

void pr_rec_note_encode(const struct pr_qread_note *n, struct pr_slice value, struct pr_buf *out)
{
    begin(out);
    pr_buf_le64(out, n->written_ms);
    pr_buf_le64(out, n->until_ms);
    pr_buf_add(out, value);
}

int pr_rec_note_decode(struct pr_slice in, struct pr_qread_note *ret, struct pr_slice *ret_value)
{
    READ(get_version(&in));
    READ(pr_get_le64(&in, &ret->written_ms));
    READ(pr_get_le64(&in, &ret->until_ms));
    *ret_value = in;
    return 0;
}
