/* command.c - encoding of log entries. The decoder is command_decode.c. */
#include "scheduler/storage/queue/command.h"

#include "common/base/assert.h"
#include "common/base/endian.h"
#include "common/mail/heard.h"
#include "common/mail/rcpt_set.h"
#include "common/pack/pack.h"
#include "common/wire/customer.h"
#include "common/wire/old_callout.h"

const char *const pr_cmd_type_names[CMD_TYPE_NR] = {
    [CMD_NONE] = "none",
    [CMD_ENQUEUE] = "enqueue",
    [CMD_PART] = "part",
    [CMD_ISSUE] = "issue",
    [CMD_RELEASE_LEASE] = "release_lease",
    [CMD_RESULT] = "result",
    [CMD_REPORT] = "report",
    [CMD_HOLD] = "hold",
    [CMD_UNHOLD] = "unhold",
    [CMD_DELETE] = "delete",
    [CMD_RETRY] = "retry",
    [CMD_GATE_PUT] = "gate_put",
    [CMD_GATE_DEL] = "gate_del",
    [CMD_EPOCH] = "epoch",
    [CMD_BODY_REAP] = "body_reap",
    [CMD_INDEX] = "index",
    [CMD_FLOW_DROP] = "flow_drop",
    [CMD_REPLACE] = "replace",
    [CMD_ERASE] = "erase",
    [CMD_NOTES] = "notes",
    [CMD_EVENTS] = "events",
    [CMD_HEARD] = "heard",
    [CMD_DICTIONARY] = "dictionary",
    [CMD_DICTIONARY_REAP] = "dictionary_reap",
    [CMD_CUSTOMERS] = "customers",
    [CMD_STATS] = "stats",
    [CMD_JOURNAL] = "journal",
    [CMD_READERS] = "readers",
    [CMD_KEPT] = "kept",
};

enum { HEADER_LEN = 24, NOW_AT = 8, ACKED_AT = 16, PAD = 8, HAS_REQUEST = 0x80, REQUEST_ROW = 0x40, HAS_KIND = 0x20 };
enum { CLASS_FOLLOWS = 0x03 };
enum { IS_PACKED = 0x10, IS_LASTING = 0x08, HAS_KEY_LIFE = 0x04, PART_IS_PACKED = 1 << 30 /* in seq */ };

static bool id_ok(struct pr_slice id)
{
    static const struct pack_id none;
    return id.len == PACK_ID_LEN && memcmp(id.ptr, none.bytes, PACK_ID_LEN) != 0;
}

static bool name_ok(struct pr_slice s)
{
    return s.len <= CMD_NAME_MAX;
}

static int put_groups(struct pr_buf *b, const struct cmd_enqueue *e)
{
    pr_buf_le16(b, (uint16_t)e->n_groups);
    for (uint32_t i = 0; i < e->n_groups; i++) {
        const struct cmd_group *g = &e->groups[i];
        if (!name_ok(g->domain) || g->encoded.len > CMD_GROUP_BYTES_MAX || g->n_rcpts == 0 ||
            g->n_rcpts > CMD_RCPTS_MAX)
            return PR_ETOOBIG;
        pr_buf_len16(b, g->domain);
        pr_buf_len32(b, g->encoded);
        pr_buf_le32(b, g->n_rcpts);
        pr_buf_le64(b, g->due_ms);
        pr_buf_le64(b, g->attempt_id);
    }
    return 0;
}

static int put_enqueue(struct pr_buf *b, const struct cmd_enqueue *e)
{
    if (!name_ok(e->tenant) || !name_ok(e->pool) || !name_ok(e->issue_node) || e->envelope.len > CMD_ENVELOPE_MAX ||
        e->body.len > CMD_BODY_CHUNK_MAX || e->n_chunks > CMD_CHUNKS_MAX || e->n_groups > CMD_GROUPS_MAX)
        return PR_ETOOBIG;
    unsigned is_packed = e->packed_with.len > 0 ? IS_PACKED : 0;
    if (is_packed != 0 && !id_ok(e->packed_with))
        return PR_ETOOBIG;
    pr_buf_le64(b, e->msg_id);
    pr_buf_append(b, e->token.bytes, sizeof e->token.bytes);
    pr_buf_le64(b, e->received_ms);
    pr_buf_le64(b, e->expiry_ms);
    pr_buf_le64(b, e->check_ms);
    unsigned has_kind = e->states_kind && e->kind != pr_wire_kind_by_size(e->size_bytes) ? HAS_KIND : 0;
    const bool has_keep = e->keep_s != 0 || e->resends != 0;
    pr_buf_u8(b, (has_keep ? CLASS_FOLLOWS : (unsigned)e->class_) | has_kind | is_packed | (e->lasting ? IS_LASTING : 0) |
                     (e->key_life != WIRE_KEY_BRIEF ? HAS_KEY_LIFE : 0) |
                     (e->request == 0 ? 0 : e->request_row ? HAS_REQUEST | REQUEST_ROW : HAS_REQUEST));
    if (has_keep) {
        pr_buf_u8(b, (unsigned)e->class_);
        pr_buf_le32(b, e->keep_s);
        pr_buf_le64(b, e->resends);
    }
    if (has_kind != 0)
        pr_buf_u8(b, e->kind);
    if (e->key_life != WIRE_KEY_BRIEF)
        pr_buf_u8(b, e->key_life);
    if (e->request != 0)
        pr_buf_le64(b, e->request);
    pr_buf_add(b, e->packed_with);
    pr_buf_len16(b, e->tenant);
    pr_buf_len16(b, e->pool);
    pr_buf_len32(b, e->envelope);
    pr_buf_le64(b, e->size_bytes);
    pr_buf_le64(b, e->body_id);
    pr_buf_le32(b, e->n_chunks);
    pr_buf_len16(b, e->issue_node);
    pr_buf_le64(b, e->issue_boot_id);
    pr_buf_le32(b, e->issue_lane);
    PR_TRY(put_groups(b, e));
    pr_buf_len32(b, e->body);
    return 0;
}

static int put_optional_enqueue(struct pr_buf *b, const struct cmd_enqueue *e)
{
    pr_buf_u8(b, e != NULL);
    return e == NULL ? 0 : put_enqueue(b, e);
}

static int put_part(struct pr_buf *b, const struct cmd_part *p)
{
    if (p->bytes.len == 0 || p->bytes.len > CMD_BODY_CHUNK_MAX || p->seq >= CMD_CHUNKS_MAX)
        return PR_ETOOBIG;
    if (p->packed_with.len > 0 && (!id_ok(p->packed_with) || p->seq >= PACK_CHUNKS_MAX))
        return PR_ETOOBIG;
    pr_buf_le64(b, p->body_id);
    pr_buf_le32(b, p->seq | (p->packed_with.len > 0 ? PART_IS_PACKED : 0U));
    pr_buf_add(b, p->packed_with);
    pr_buf_le64(b, p->reap_ms);
    pr_buf_len32(b, p->bytes);
    return 0;
}

static int put_dictionary(struct pr_buf *b, enum cmd_type type, const struct cmd_dictionary *d)
{
    if (!id_ok(d->id) || (type == CMD_DICTIONARY && (d->packed.len == 0 || d->packed.len > PACK_PACKED_MAX)))
        return PR_ETOOBIG;
    pr_buf_add(b, d->id);
    if (type == CMD_DICTIONARY_REAP)
        return 0;
    pr_buf_le64(b, d->body_id);
    pr_buf_len32(b, d->packed);
    return 0;
}

static int put_issue(struct pr_buf *b, const struct cmd_issue *i)
{
    if (!name_ok(i->node_id))
        return PR_ETOOBIG;
    pr_buf_le64(b, i->msg_id);
    pr_buf_le16(b, i->group);
    pr_buf_le64(b, i->due_ms);
    pr_buf_le32(b, i->attempt);
    pr_buf_le64(b, i->attempt_id);
    pr_buf_len16(b, i->node_id);
    pr_buf_le64(b, i->boot_id);
    pr_buf_le32(b, i->lane);
    pr_buf_le64(b, i->issued_ms);
    return 0;
}

static void put_ref(struct pr_buf *b, const struct cmd_attempt_ref *r)
{
    pr_buf_le64(b, r->msg_id);
    pr_buf_le16(b, r->group);
    pr_buf_le64(b, r->attempt_id);
}

static int put_result(struct pr_buf *b, const struct cmd_result *r)
{
    if (r->n_rcpts > CMD_RCPTS_MAX || !name_ok(r->pool) || !name_ok(r->tenant) || r->signed_as.len > CMD_SIGNED_MAX)
        return PR_ETOOBIG;
    put_ref(b, &r->ref);
    pr_buf_le64(b, r->next_due_ms);
    pr_buf_len16(b, pr_slice_head(r->remote, CMD_TEXT_MAX));
    pr_buf_le16(b, (uint16_t)r->n_rcpts);
    for (uint32_t i = 0; i < r->n_rcpts; i++) {
        const struct cmd_rcpt_result *x = &r->rcpts[i];
        pr_buf_le16(b, (uint16_t)x->index);
        pr_buf_u8(b, (unsigned)x->outcome | (x->no_report ? 0x80U : 0));
        pr_buf_le16(b, x->code);
        pr_buf_len16(b, pr_slice_head(x->enhanced, CMD_TEXT_MAX));
        pr_buf_len16(b, pr_slice_head(x->diagnostic, CMD_TEXT_MAX));
    }
    PR_TRY(put_optional_enqueue(b, r->bounce));
    bool has_flags = r->pool.len > 0 || r->signed_as.len > 0 || r->tenant.len > 0 || r->interim;
    if (!r->for_events && !has_flags)
        return 0;
    pr_buf_len16(b, pr_slice_head(r->source, CMD_NAME_MAX));
    pr_buf_len16(b, pr_slice_head(r->local, CMD_NAME_MAX));
    pr_buf_len16(b, pr_slice_head(r->tls, CMD_NAME_MAX));
    pr_buf_u8(b, r->stage);
    if (!has_flags)
        return 0;
    pr_buf_u8(b, (r->for_events ? CMD_RESULT_FOR_EVENTS : 0U) | (r->signed_as.len > 0 ? CMD_RESULT_SIGNED : 0U) |
                     (r->tenant.len > 0 ? CMD_RESULT_TENANT : 0U) | (r->interim ? CMD_RESULT_INTERIM : 0U));
    pr_buf_len16(b, r->pool);
    if (r->tenant.len > 0)
        pr_buf_len16(b, r->tenant);
    if (r->signed_as.len > 0)
        pr_buf_len16(b, r->signed_as);
    return 0;
}

static int put_report(struct pr_buf *b, const struct cmd_report *r)
{
    enum { ITEMS_MAX = 65535 };
    if (r->n_items > ITEMS_MAX)
        return PR_ETOOBIG;
    pr_buf_le64(b, r->msg_id);
    pr_buf_u8(b, (unsigned)r->kind | (r->expiry_ms != 0 ? CMD_REPORT_HAS_EXPIRY : 0));
    if (r->expiry_ms != 0)
        pr_buf_le64(b, r->expiry_ms);
    pr_buf_le64(b, r->next_check_ms);
    pr_buf_le16(b, (uint16_t)r->n_items);
    for (uint32_t i = 0; i < r->n_items; i++) {
        pr_buf_le16(b, r->items[i].group);
        pr_buf_le16(b, (uint16_t)r->items[i].index);
    }
    return put_optional_enqueue(b, r->dsn);
}

static int put_gate(struct pr_buf *b, enum cmd_type type, const struct cmd_gate *g)
{
    if (g->key.len == 0 || g->key.len > CMD_GATE_KEY_MAX || g->value.len > CMD_GATE_VALUE_MAX)
        return PR_ETOOBIG;
    pr_buf_len16(b, g->key);
    if (type == CMD_GATE_PUT)
        pr_buf_len32(b, g->value);
    return 0;
}

static int put_notes(struct pr_buf *b, const struct cmd_notes *n)
{
    if (n->n > CMD_NOTES_MAX)
        return PR_ETOOBIG;
    pr_buf_le32(b, n->keep);
    pr_buf_le32(b, n->n);
    for (uint32_t i = 0; i < n->n; i++) {
        const struct cmd_note *x = &n->items[i];
        if (x->key.len == 0 || x->key.len > CMD_NOTE_KEY_MAX || x->value.len > CMD_NOTE_VALUE_MAX)
            return PR_ETOOBIG;
        pr_buf_len16(b, x->key);
        pr_buf_len16(b, x->value);
        pr_buf_le64(b, x->written_ms);
        pr_buf_le64(b, x->until_ms);
    }
    return 0;
}

static void put_stats(struct pr_buf *b, const struct cmd_stats *c)
{
    pr_buf_u8(b, c->op);
    pr_buf_u8(b, c->shard);
    pr_buf_le64(b, c->from);
    pr_buf_le64(b, c->to);
    pr_buf_le64(b, c->missed);
    pr_buf_len32(b, c->bytes);
    if (c->op == CMD_STATS_USAGE)
        pr_buf_len32(b, c->usage);
}

static int put_customers(struct pr_buf *b, const struct cmd_customers *c)
{
    if (!pr_wire_changes_valid(c->changes) || (c->heard.len > 0 && !pr_mail_heard_valid(c->heard)))
        return PR_ETOOBIG;
    pr_buf_append(b, c->token.bytes, sizeof c->token.bytes);
    pr_buf_le64(b, c->wall_ms);
    pr_buf_len32(b, c->changes);
    pr_buf_len32(b, c->heard);
    return 0;
}

static void put_journal(struct pr_buf *b, const struct cmd_journal *c)
{
    pr_buf_u8(b, c->op);
    pr_buf_le64(b, c->from);
    pr_buf_le64(b, c->to);
    pr_buf_le64(b, c->bytes);
    pr_buf_le64(b, c->msg_id);
    pr_buf_le16(b, c->group);
    pr_buf_le16(b, c->index);
    pr_buf_u8(b, c->event);
    if (c->op == CMD_JOURNAL_REPLAY)
        pr_buf_len32(b, c->entry);
}

static int put_readers(struct pr_buf *b, const struct cmd_readers *c)
{
    if (!name_ok(c->key))
        return PR_ETOOBIG;
    pr_buf_u8(b, c->op);
    pr_buf_len16(b, c->key);
    pr_buf_le64(b, c->time_ms);
    pr_buf_le64(b, c->msg_id);
    return 0;
}

/* Nothing is written for a command that 0.6.0 knows. */
static int put_part_of(struct pr_buf *b, struct pr_slice only, bool lets_finish)
{
    if (only.len == 0 && !lets_finish)
        return 0;
    pr_buf_u8(b, lets_finish);
    pr_buf_len32(b, only);
    return pr_rcpt_set_valid(only) ? 0 : PR_ETOOBIG;
}

static int put_payload(struct pr_buf *b, const struct cmd *c)
{
    switch (c->type) {
    case CMD_ENQUEUE:
        return put_enqueue(b, &c->enqueue);
    case CMD_PART:
        return put_part(b, &c->part);
    case CMD_ISSUE:
        return put_issue(b, &c->issue);
    case CMD_RELEASE_LEASE:
        put_ref(b, &c->release);
        return 0;
    case CMD_RESULT:
        return put_result(b, &c->result);
    case CMD_REPORT:
        return put_report(b, &c->report);
    case CMD_HOLD:
    case CMD_UNHOLD:
    case CMD_DELETE:
    case CMD_RETRY:
        pr_buf_le64(b, c->admin.msg_id);
        pr_buf_le64(b, c->admin.due_ms);
        return put_part_of(b, c->admin.only, c->admin.lets_finish);
    case CMD_GATE_PUT:
    case CMD_GATE_DEL:
        return put_gate(b, c->type, &c->gate);
    case CMD_EPOCH:
        pr_buf_le64(b, c->epoch.term);
        pr_buf_le64(b, c->epoch.ahead_ms);
        return 0;
    case CMD_INDEX:
        pr_buf_le16(b, c->n_messages);
        return 0;
    case CMD_BODY_REAP:
        pr_buf_le64(b, c->body_id);
        return 0;
    case CMD_FLOW_DROP:
        pr_buf_le32(b, c->flow_id);
        return 0;
    case CMD_REPLACE:
        pr_buf_le32(b, c->replace.seen_groups);
        pr_buf_le32(b, c->replace.seen_pending);
        PR_TRY(put_enqueue(b, c->replace.by));
        return put_part_of(b, c->replace.only, false);
    case CMD_ERASE:
        pr_buf_len32(b, c->erase);
        return 0;
    case CMD_NOTES:
        return put_notes(b, &c->notes);
    case CMD_EVENTS:
        pr_buf_u8(b, c->events.op);
        pr_buf_le64(b, c->events.first);
        pr_buf_le64(b, c->events.dropped);
        return 0;
    case CMD_HEARD:
        if (!pr_mail_heard_valid(c->heard.items))
            return PR_ETOOBIG;
        pr_buf_append(b, c->heard.token.bytes, sizeof c->heard.token.bytes);
        pr_buf_len32(b, c->heard.items);
        return 0;
    case CMD_DICTIONARY:
    case CMD_DICTIONARY_REAP:
        return put_dictionary(b, c->type, &c->dictionary);
    case CMD_CUSTOMERS:
        return put_customers(b, &c->customers);
    case CMD_STATS:
        put_stats(b, &c->stats);
        return 0;
    case CMD_KEPT:
        pr_buf_u8(b, c->kept.op);
        pr_buf_len32(b, c->kept.ids);
        return 0;
    case CMD_READERS:
        return put_readers(b, &c->readers);
    case CMD_JOURNAL:
        put_journal(b, &c->journal);
        return 0;
    case CMD_NONE:
    case CMD_TYPE_NR:
        break;
    }
    return PR_EINVAL;
}

static void put_zeros(struct pr_buf *b, size_t n)
{
    memset(pr_buf_reserve(b, n), 0, n);
    b->len += n;
}

int pr_cmd_batch_add(struct cmd_batch *b, const struct cmd *c)
{
    if (b->count >= CMD_COUNT_MAX)
        return PR_ETOOBIG;
    size_t before = b->buf.len;
    if (before == 0)
        put_zeros(&b->buf, HEADER_LEN);
    pr_buf_u8(&b->buf, (unsigned)c->type);
    size_t at = b->buf.len;
    put_zeros(&b->buf, 4);
    int err = put_payload(&b->buf, c);
    if (err == 0 && b->buf.len + PAD > CMD_ENTRY_HARD_MAX)
        err = PR_ETOOBIG;
    if (err != 0) {
        b->buf.len = before;
        return err;
    }
    pr_store_le(b->buf.ptr + at, b->buf.len - at - 4, 4);
    b->count++;
    return 0;
}

struct pr_slice pr_cmd_batch_finish(struct cmd_batch *b, pr_wall now)
{
    if (b->count == 0)
        return PR_SLICE_LIT("");
    pr_store_le(b->buf.ptr, CMD_VERSION, 1);
    pr_store_le(b->buf.ptr + 2, b->count, 2);
    pr_store_le(b->buf.ptr + NOW_AT, now.ms, 8);
    put_zeros(&b->buf, (PAD - b->buf.len % PAD) % PAD);
    return pr_buf_slice(&b->buf);
}

void pr_cmd_batch_clear(struct cmd_batch *b)
{
    pr_buf_clear(&b->buf);
    b->count = 0;
}

void pr_cmd_entry_set_acked(char *entry, size_t len, uint64_t acked)
{
    pr_assert(len >= HEADER_LEN);
    pr_store_le(entry + ACKED_AT, acked, 8);
}

uint64_t pr_cmd_entry_acked(struct pr_slice entry)
{
    uint64_t acked;
    if (entry.len < HEADER_LEN || entry.ptr[0] != CMD_VERSION)
        return 0;
    entry = pr_slice_from(entry, ACKED_AT);
    return pr_get_le64(&entry, &acked) == 0 ? acked : 0;
}
