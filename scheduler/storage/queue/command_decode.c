/* command_decode.c - strict decoding of log entries: every field must keep its limit, and no byte may be left over.
 *
 * The bytes were written by one of our leaders, but they come back from disks and peers, and a replica that misreads
 * one entry differs from the others for ever. */
#include "common/mail/heard.h"
#include "common/mail/rcpt_set.h"
#include "common/wire/customer.h"
#include "common/wire/old_callout.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/queue/dictionary_rows.h"

static int get_str(struct pr_slice *in, size_t max, struct pr_slice *ret)
{
    uint16_t n;
    PR_TRY(pr_get_le16(in, &n));
    return n > max ? PR_ETOOBIG : pr_get_bytes(in, n, ret);
}

static int get_blob(struct pr_slice *in, size_t max, struct pr_slice *ret)
{
    uint32_t n;
    PR_TRY(pr_get_le32(in, &n));
    return n > max ? PR_ETOOBIG : pr_get_bytes(in, n, ret);
}

static int get_bool(struct pr_slice *in, bool *ret)
{
    uint8_t v;
    PR_TRY(pr_get_u8(in, &v));
    if (v > 1)
        return PR_EPARSE;
    *ret = v == 1;
    return 0;
}

static int get_dictionary_id(struct pr_slice *in, struct pr_slice *ret)
{
    PR_TRY(pr_get_bytes(in, PACK_ID_LEN, ret));
    return pr_dictionary_of(*ret, 0).len > 0 ? 0 : PR_EPARSE;
}

static int get_groups(struct pr_slice *in, struct pr_arena *arena, struct cmd_enqueue *e)
{
    enum { GROUP_MIN = 2 + 4 + 4 + 8 + 8 };
    uint16_t n;
    PR_TRY(pr_get_le16(in, &n));
    if (n > CMD_GROUPS_MAX)
        return PR_ETOOBIG;
    if ((size_t)n * GROUP_MIN > in->len)
        return PR_EPARSE;
    e->n_groups = n;
    e->groups = pr_arena_zalloc(arena, (size_t)n * sizeof *e->groups);
    for (uint32_t i = 0; i < n; i++) {
        struct cmd_group *g = &e->groups[i];
        PR_TRY(get_str(in, CMD_NAME_MAX, &g->domain));
        PR_TRY(get_blob(in, CMD_GROUP_BYTES_MAX, &g->encoded));
        PR_TRY(pr_get_le32(in, &g->n_rcpts));
        if (g->n_rcpts == 0 || g->n_rcpts > CMD_RCPTS_MAX)
            return PR_EPARSE;
        PR_TRY(pr_get_le64(in, &g->due_ms));
        PR_TRY(pr_get_le64(in, &g->attempt_id));
    }
    return 0;
}

/* The class, and with bit 0x80 the fingerprint of the request; bit 0x40 is request_row; with bit 0x20 the kind comes first;
 * with bit 0x10 the id of a dictionary comes last; bit 0x08 is `lasting`; with bit 0x04 key_life follows the kind.
 * The class 3 stands for the real one, keep_s and resends, which come before all of these. */
static int get_class(struct pr_slice *in, struct cmd_enqueue *e)
{
    uint8_t class_, kind = 0, life = 0;
    PR_TRY(pr_get_u8(in, &class_));
    uint8_t real = class_ & 0x03;
    if (real == 0x03 && (pr_get_u8(in, &real) != 0 || pr_get_le32(in, &e->keep_s) != 0 || pr_get_le64(in, &e->resends) != 0 ||
                         (e->keep_s == 0 && e->resends == 0)))
        return PR_EPARSE;
    e->states_kind = (class_ & 0x20) != 0;
    if (e->states_kind)
        PR_TRY(pr_get_u8(in, &kind));
    if ((class_ & 0x04) != 0 && (pr_get_u8(in, &life) != 0 || life == WIRE_KEY_BRIEF))
        return PR_EPARSE;
    if (real >= MAIL_CLASS_NR || kind >= MAIL_KIND_NR || life >= WIRE_KEY_LIFE_NR)
        return PR_EPARSE;
    e->class_ = (enum mail_class)real;
    e->key_life = (enum wire_key_life)life;
    e->kind = (enum mail_kind)kind;
    e->request_row = (class_ & 0x40) != 0;
    e->lasting = (class_ & 0x08) != 0;
    if ((class_ & 0x80) != 0)
        PR_TRY(pr_get_le64(in, &e->request));
    if (e->request == 0 && (class_ & 0xc0) != 0)
        return PR_EPARSE;
    return (class_ & 0x10) != 0 ? get_dictionary_id(in, &e->packed_with) : 0;
}

static int get_enqueue(struct pr_slice *in, struct pr_arena *arena, struct cmd_enqueue *e)
{
    struct pr_slice token;
    PR_TRY(pr_get_le64(in, &e->msg_id));
    PR_TRY(pr_get_bytes(in, sizeof e->token.bytes, &token));
    memcpy(e->token.bytes, token.ptr, sizeof e->token.bytes);
    PR_TRY(pr_get_le64(in, &e->received_ms));
    PR_TRY(pr_get_le64(in, &e->expiry_ms));
    PR_TRY(pr_get_le64(in, &e->check_ms));
    PR_TRY(get_class(in, e));
    PR_TRY(get_str(in, CMD_NAME_MAX, &e->tenant));
    PR_TRY(get_str(in, CMD_NAME_MAX, &e->pool));
    PR_TRY(get_blob(in, CMD_ENVELOPE_MAX, &e->envelope));
    PR_TRY(pr_get_le64(in, &e->size_bytes));
    if (!e->states_kind)
        e->kind = pr_wire_kind_by_size(e->size_bytes);
    else if (e->kind == pr_wire_kind_by_size(e->size_bytes))
        return PR_EPARSE; /* each command has one encoding */
    PR_TRY(pr_get_le64(in, &e->body_id));
    PR_TRY(pr_get_le32(in, &e->n_chunks));
    if (e->n_chunks > CMD_CHUNKS_MAX)
        return PR_ETOOBIG;
    PR_TRY(get_str(in, CMD_NAME_MAX, &e->issue_node));
    PR_TRY(pr_get_le64(in, &e->issue_boot_id));
    PR_TRY(pr_get_le32(in, &e->issue_lane));
    PR_TRY(get_groups(in, arena, e));
    return get_blob(in, CMD_BODY_CHUNK_MAX, &e->body);
}

static int get_optional_enqueue(struct pr_slice *in, struct pr_arena *arena, const struct cmd_enqueue **ret)
{
    bool present;
    PR_TRY(get_bool(in, &present));
    *ret = NULL;
    if (!present)
        return 0;
    struct cmd_enqueue *e = pr_arena_zalloc(arena, sizeof *e);
    *ret = e;
    return get_enqueue(in, arena, e);
}

static int get_part(struct pr_slice *in, struct cmd_part *p)
{
    enum { IS_PACKED = 1 << 30 };
    PR_TRY(pr_get_le64(in, &p->body_id));
    PR_TRY(pr_get_le32(in, &p->seq));
    bool packed = (p->seq & IS_PACKED) != 0;
    p->seq &= ~(uint32_t)IS_PACKED;
    if (p->seq >= (packed ? (uint32_t)PACK_CHUNKS_MAX : (uint32_t)CMD_CHUNKS_MAX))
        return PR_ETOOBIG;
    if (packed)
        PR_TRY(get_dictionary_id(in, &p->packed_with));
    PR_TRY(pr_get_le64(in, &p->reap_ms));
    PR_TRY(get_blob(in, CMD_BODY_CHUNK_MAX, &p->bytes));
    return p->bytes.len == 0 ? PR_EPARSE : 0;
}

static int get_dictionary(struct pr_slice *in, struct cmd_dictionary *d)
{
    PR_TRY(get_dictionary_id(in, &d->id));
    PR_TRY(pr_get_le64(in, &d->body_id));
    PR_TRY(get_blob(in, PACK_PACKED_MAX, &d->packed));
    return d->packed.len == 0 ? PR_EPARSE : 0;
}

static int get_issue(struct pr_slice *in, struct cmd_issue *i)
{
    PR_TRY(pr_get_le64(in, &i->msg_id));
    PR_TRY(pr_get_le16(in, &i->group));
    PR_TRY(pr_get_le64(in, &i->due_ms));
    PR_TRY(pr_get_le32(in, &i->attempt));
    PR_TRY(pr_get_le64(in, &i->attempt_id));
    PR_TRY(get_str(in, CMD_NAME_MAX, &i->node_id));
    PR_TRY(pr_get_le64(in, &i->boot_id));
    PR_TRY(pr_get_le32(in, &i->lane));
    return pr_get_le64(in, &i->issued_ms);
}

static int get_ref(struct pr_slice *in, struct cmd_attempt_ref *r)
{
    PR_TRY(pr_get_le64(in, &r->msg_id));
    PR_TRY(pr_get_le16(in, &r->group));
    return pr_get_le64(in, &r->attempt_id);
}

static int get_rcpt_result(struct pr_slice *in, struct cmd_rcpt_result *x)
{
    uint16_t index;
    uint8_t outcome;
    PR_TRY(pr_get_le16(in, &index));
    PR_TRY(pr_get_u8(in, &outcome));
    x->index = index;
    x->no_report = (outcome & 0x80) != 0;
    outcome &= 0x7f;
    if (outcome >= MAIL_OUTCOME_NR)
        return PR_EPARSE;
    x->outcome = (enum mail_outcome)outcome;
    PR_TRY(pr_get_le16(in, &x->code));
    PR_TRY(get_str(in, CMD_TEXT_MAX, &x->enhanced));
    return get_str(in, CMD_TEXT_MAX, &x->diagnostic);
}

static int get_result_pool(struct pr_slice *in, struct cmd_result *r)
{
    uint8_t flags;
    PR_TRY(pr_get_u8(in, &flags));
    PR_TRY(get_str(in, CMD_NAME_MAX, &r->pool));
    if ((flags & ~(CMD_RESULT_FOR_EVENTS | CMD_RESULT_SIGNED | CMD_RESULT_TENANT | CMD_RESULT_INTERIM)) != 0)
        return PR_EPARSE;
    if ((flags & CMD_RESULT_TENANT) != 0 && (get_str(in, CMD_NAME_MAX, &r->tenant) != 0 || r->tenant.len == 0))
        return PR_EPARSE;
    r->for_events = (flags & CMD_RESULT_FOR_EVENTS) != 0;
    r->interim = (flags & CMD_RESULT_INTERIM) != 0;
    if ((flags & CMD_RESULT_SIGNED) == 0)
        return r->pool.len + r->tenant.len > 0 || r->interim ? 0 : PR_EPARSE;
    PR_TRY(get_str(in, CMD_SIGNED_MAX, &r->signed_as));
    return r->signed_as.len > 0 ? 0 : PR_EPARSE;
}

static int get_result(struct pr_slice *in, struct pr_arena *arena, struct cmd_result *r)
{
    enum { RCPT_MIN = 2 + 1 + 2 + 2 + 2 };
    uint16_t n;
    uint8_t stage;
    PR_TRY(get_ref(in, &r->ref));
    PR_TRY(pr_get_le64(in, &r->next_due_ms));
    PR_TRY(get_str(in, CMD_TEXT_MAX, &r->remote));
    PR_TRY(pr_get_le16(in, &n));
    if (n > CMD_RCPTS_MAX)
        return PR_ETOOBIG;
    if ((size_t)n * RCPT_MIN > in->len)
        return PR_EPARSE;
    r->n_rcpts = n;
    r->rcpts = pr_arena_zalloc(arena, (size_t)n * sizeof *r->rcpts);
    for (uint32_t i = 0; i < n; i++)
        PR_TRY(get_rcpt_result(in, &r->rcpts[i]));
    PR_TRY(get_optional_enqueue(in, arena, &r->bounce));
    r->for_events = in->len > 0;
    if (!r->for_events)
        return 0;
    PR_TRY(get_str(in, CMD_NAME_MAX, &r->source));
    PR_TRY(get_str(in, CMD_NAME_MAX, &r->local));
    PR_TRY(get_str(in, CMD_NAME_MAX, &r->tls));
    PR_TRY(pr_get_u8(in, &stage));
    r->stage = (enum mail_stage)stage;
    if (in->len > 0)
        PR_TRY(get_result_pool(in, r));
    return stage < MAIL_STAGE_NR ? 0 : PR_EPARSE;
}

static int get_report(struct pr_slice *in, struct pr_arena *arena, struct cmd_report *r)
{
    enum { ITEM_LEN = 4 };
    uint16_t n, index;
    uint8_t kind;
    PR_TRY(pr_get_le64(in, &r->msg_id));
    PR_TRY(pr_get_u8(in, &kind));
    if ((kind & CMD_REPORT_HAS_EXPIRY) != 0 && (pr_get_le64(in, &r->expiry_ms) != 0 || r->expiry_ms == 0))
        return PR_EPARSE;
    kind &= CMD_REPORT_HAS_EXPIRY - 1;
    if (kind >= CMD_REPORT_KIND_NR)
        return PR_EPARSE;
    r->kind = (enum cmd_report_kind)kind;
    PR_TRY(pr_get_le64(in, &r->next_check_ms));
    PR_TRY(pr_get_le16(in, &n));
    if ((size_t)n * ITEM_LEN > in->len)
        return PR_EPARSE;
    r->n_items = n;
    r->items = pr_arena_zalloc(arena, (size_t)n * sizeof *r->items);
    for (uint32_t i = 0; i < n; i++) {
        PR_TRY(pr_get_le16(in, &r->items[i].group));
        PR_TRY(pr_get_le16(in, &index));
        r->items[i].index = index;
    }
    return get_optional_enqueue(in, arena, &r->dsn);
}

static int get_gate(struct pr_slice *in, enum cmd_type type, struct cmd_gate *g)
{
    PR_TRY(get_str(in, CMD_GATE_KEY_MAX, &g->key));
    if (g->key.len == 0)
        return PR_EPARSE;
    return type == CMD_GATE_PUT ? get_blob(in, CMD_GATE_VALUE_MAX, &g->value) : 0;
}

static int get_part_of(struct pr_slice *in, struct pr_slice *ret_only, bool *ret_lets_finish)
{
    if (in->len == 0)
        return 0;
    PR_TRY(get_bool(in, ret_lets_finish));
    PR_TRY(get_blob(in, CMD_ENTRY_HARD_MAX, ret_only));
    return pr_rcpt_set_valid(*ret_only) && (ret_only->len > 0 || *ret_lets_finish) ? 0 : PR_EPARSE;
}

static int get_replace(struct pr_slice *in, struct pr_arena *arena, struct cmd_replace *r)
{
    struct cmd_enqueue *by = pr_arena_zalloc(arena, sizeof *by);
    r->by = by;
    PR_TRY(pr_get_le32(in, &r->seen_groups));
    PR_TRY(pr_get_le32(in, &r->seen_pending));
    PR_TRY(get_enqueue(in, arena, by));
    bool lets_finish = false;
    PR_TRY(get_part_of(in, &r->only, &lets_finish));
    return lets_finish ? PR_EPARSE : 0;
}

static int get_notes(struct pr_slice *in, struct pr_arena *arena, struct cmd_notes *n)
{
    PR_TRY(pr_get_le32(in, &n->keep));
    PR_TRY(pr_get_le32(in, &n->n));
    if (n->n > CMD_NOTES_MAX)
        return PR_EPARSE;
    n->items = pr_arena_zalloc(arena, n->n * sizeof *n->items);
    for (uint32_t i = 0; i < n->n; i++) {
        PR_TRY(get_str(in, CMD_NOTE_KEY_MAX, &n->items[i].key));
        PR_TRY(get_str(in, CMD_NOTE_VALUE_MAX, &n->items[i].value));
        PR_TRY(pr_get_le64(in, &n->items[i].written_ms));
        PR_TRY(pr_get_le64(in, &n->items[i].until_ms));
        if (n->items[i].key.len == 0)
            return PR_EPARSE;
    }
    return 0;
}

static int get_events(struct pr_slice *in, struct cmd_events *e)
{
    uint8_t op;
    PR_TRY(pr_get_u8(in, &op));
    if (op >= CMD_EVENTS_OP_NR)
        return PR_EPARSE;
    e->op = (enum cmd_events_op)op;
    PR_TRY(pr_get_le64(in, &e->first));
    return pr_get_le64(in, &e->dropped);
}

static int get_heard(struct pr_slice *in, struct cmd_heard *h)
{
    struct pr_slice token;
    PR_TRY(pr_get_bytes(in, sizeof h->token.bytes, &token));
    memcpy(h->token.bytes, token.ptr, token.len);
    PR_TRY(get_blob(in, MAIL_HEARD_BYTES_MAX, &h->items));
    return pr_mail_heard_valid(h->items) ? 0 : PR_EPARSE;
}

static int get_stats(struct pr_slice *in, struct cmd_stats *c)
{
    uint8_t op;
    PR_TRY(pr_get_u8(in, &op));
    PR_TRY(pr_get_u8(in, &c->shard));
    PR_TRY(pr_get_le64(in, &c->from));
    PR_TRY(pr_get_le64(in, &c->to));
    PR_TRY(pr_get_le64(in, &c->missed));
    c->op = (enum cmd_stats_op)op;
    PR_TRY(op < CMD_STATS_OP_NR ? pr_get_len32(in, &c->bytes) : PR_EPARSE);
    return op == CMD_STATS_USAGE ? pr_get_len32(in, &c->usage) : 0;
}

static int get_customers(struct pr_slice *in, struct cmd_customers *c)
{
    struct pr_slice token;
    PR_TRY(pr_get_bytes(in, sizeof c->token.bytes, &token));
    memcpy(c->token.bytes, token.ptr, token.len);
    PR_TRY(pr_get_le64(in, &c->wall_ms));
    PR_TRY(get_blob(in, CUST_COMMIT_MAX, &c->changes));
    PR_TRY(get_blob(in, MAIL_HEARD_BYTES_MAX, &c->heard));
    return pr_wire_changes_valid(c->changes) && (c->heard.len == 0 || pr_mail_heard_valid(c->heard)) ? 0 : PR_EPARSE;
}

/* Its commands must be valid, and none may be another replay. */
static int get_nested_entry(struct pr_slice *in, struct pr_arena *arena, struct pr_slice *ret)
{
    struct cmd_reader reader;
    PR_TRY(pr_get_len32(in, ret));
    PR_TRY(pr_cmd_reader_init(&reader, *ret));
    for (bool more = true; more;) {
        struct cmd_reader ahead = reader;
        struct pr_slice payload;
        struct cmd c;
        if (ahead.left > 0 && pr_cmd_reader_skip(&ahead, &c.type, &payload) == 0 && c.type == CMD_JOURNAL && payload.len > 0 &&
            payload.ptr[0] == CMD_JOURNAL_REPLAY)
            return PR_EPARSE;
        PR_TRY(pr_cmd_reader_next(&reader, arena, &c, &more));
    }
    return 0;
}

static int get_journal(struct pr_slice *in, struct pr_arena *arena, struct cmd_journal *c)
{
    uint8_t op;
    PR_TRY(pr_get_u8(in, &op));
    PR_TRY(pr_get_le64(in, &c->from));
    PR_TRY(pr_get_le64(in, &c->to));
    PR_TRY(pr_get_le64(in, &c->bytes));
    PR_TRY(pr_get_le64(in, &c->msg_id));
    PR_TRY(pr_get_le16(in, &c->group));
    PR_TRY(pr_get_le16(in, &c->index));
    PR_TRY(pr_get_u8(in, &c->event));
    c->op = (enum cmd_journal_op)op;
    if (op == CMD_JOURNAL_REPLAY)
        PR_TRY(get_nested_entry(in, arena, &c->entry));
    return op < CMD_JOURNAL_OP_NR && (op != CMD_JOURNAL_FINISH || pr_mail_event_is_final((enum mail_event)c->event)) ? 0 : PR_EPARSE;
}

static int get_readers(struct pr_slice *in, struct cmd_readers *c)
{
    uint8_t op;
    PR_TRY(pr_get_u8(in, &op));
    PR_TRY(get_str(in, CMD_NAME_MAX, &c->key));
    PR_TRY(pr_get_le64(in, &c->time_ms));
    PR_TRY(pr_get_le64(in, &c->msg_id));
    c->op = (enum cmd_readers_op)op;
    return op < CMD_READERS_OP_NR ? 0 : PR_EPARSE;
}

static int get_kept(struct pr_slice *in, struct cmd_kept *c)
{
    uint8_t op;
    PR_TRY(pr_get_u8(in, &op));
    PR_TRY(get_blob(in, CMD_ENTRY_SOFT_MAX, &c->ids));
    c->op = (enum cmd_kept_op)op;
    return op < CMD_KEPT_OP_NR && c->ids.len % sizeof(uint64_t) == 0 ? 0 : PR_EPARSE;
}

static int get_payload(struct pr_slice *in, struct pr_arena *arena, struct cmd *c)
{
    switch (c->type) {
    case CMD_ENQUEUE:
        return get_enqueue(in, arena, &c->enqueue);
    case CMD_PART:
        return get_part(in, &c->part);
    case CMD_ISSUE:
        return get_issue(in, &c->issue);
    case CMD_RELEASE_LEASE:
        return get_ref(in, &c->release);
    case CMD_RESULT:
        return get_result(in, arena, &c->result);
    case CMD_REPORT:
        return get_report(in, arena, &c->report);
    case CMD_HOLD:
    case CMD_UNHOLD:
    case CMD_DELETE:
    case CMD_RETRY:
        PR_TRY(pr_get_le64(in, &c->admin.msg_id));
        PR_TRY(pr_get_le64(in, &c->admin.due_ms));
        return get_part_of(in, &c->admin.only, &c->admin.lets_finish);
    case CMD_GATE_PUT:
    case CMD_GATE_DEL:
        return get_gate(in, c->type, &c->gate);
    case CMD_EPOCH:
        PR_TRY(pr_get_le64(in, &c->epoch.term));
        return pr_get_le64(in, &c->epoch.ahead_ms);
    case CMD_INDEX:
        return pr_get_le16(in, &c->n_messages);
    case CMD_BODY_REAP:
        return pr_get_le64(in, &c->body_id);
    case CMD_FLOW_DROP:
        return pr_get_le32(in, &c->flow_id);
    case CMD_REPLACE:
        return get_replace(in, arena, &c->replace);
    case CMD_ERASE:
        return pr_get_len32(in, &c->erase);
    case CMD_NOTES:
        return get_notes(in, arena, &c->notes);
    case CMD_EVENTS:
        return get_events(in, &c->events);
    case CMD_HEARD:
        return get_heard(in, &c->heard);
    case CMD_DICTIONARY:
        return get_dictionary(in, &c->dictionary);
    case CMD_DICTIONARY_REAP:
        return get_dictionary_id(in, &c->dictionary.id);
    case CMD_CUSTOMERS:
        return get_customers(in, &c->customers);
    case CMD_STATS:
        return get_stats(in, &c->stats);
    case CMD_KEPT:
        return get_kept(in, &c->kept);
    case CMD_READERS:
        return get_readers(in, &c->readers);
    case CMD_JOURNAL:
        return get_journal(in, arena, &c->journal);
    case CMD_NONE:
    case CMD_TYPE_NR:
        break;
    }
    return PR_EVERSION;
}

int pr_cmd_reader_init(struct cmd_reader *r, struct pr_slice entry)
{
    uint8_t version, flags;
    uint16_t count;
    uint32_t zero;
    uint64_t now_ms, acked;
    if (entry.len > CMD_ENTRY_HARD_MAX)
        return PR_ETOOBIG;
    PR_TRY(pr_get_u8(&entry, &version));
    if (version != CMD_VERSION)
        return PR_EVERSION;
    PR_TRY(pr_get_u8(&entry, &flags));
    if (flags != 0)
        return PR_EVERSION;
    PR_TRY(pr_get_le16(&entry, &count));
    PR_TRY(pr_get_le32(&entry, &zero));
    PR_TRY(pr_get_le64(&entry, &now_ms));
    PR_TRY(pr_get_le64(&entry, &acked));
    if (zero != 0)
        return PR_EVERSION;
    if (count == 0 || count > CMD_COUNT_MAX)
        return PR_EPARSE;
    *r = (struct cmd_reader){.rest = entry, .left = count, .now = {now_ms}};
    return 0;
}

static int check_padding(struct pr_slice rest)
{
    if (rest.len > 7)
        return PR_EPARSE;
    for (size_t i = 0; i < rest.len; i++)
        if (rest.ptr[i] != 0)
            return PR_EPARSE;
    return 0;
}

int pr_cmd_reader_skip(struct cmd_reader *r, enum cmd_type *ret_type, struct pr_slice *ret_payload)
{
    uint8_t type;
    PR_TRY(pr_get_u8(&r->rest, &type));
    if (type == CMD_NONE || type >= CMD_TYPE_NR || pr_cmd_type_names[type] == NULL)
        return PR_EVERSION;
    *ret_type = (enum cmd_type)type;
    PR_TRY(get_blob(&r->rest, CMD_ENTRY_HARD_MAX, ret_payload));
    r->left--;
    return 0;
}

int pr_cmd_reader_next(struct cmd_reader *r, struct pr_arena *arena, struct cmd *ret, bool *ret_more)
{
    *ret_more = r->left > 0;
    if (r->left == 0)
        return check_padding(r->rest);
    struct pr_slice payload;
    memset(ret, 0, sizeof *ret);
    PR_TRY(pr_cmd_reader_skip(r, &ret->type, &payload));
    PR_TRY(get_payload(&payload, arena, ret));
    return payload.len == 0 ? 0 : PR_EPARSE;
}

uint64_t pr_cmd_subject(enum cmd_type type, struct pr_slice payload)
{
    static const bool has_subject[CMD_TYPE_NR] = {
        [CMD_ENQUEUE] = true, [CMD_ISSUE] = true,  [CMD_RELEASE_LEASE] = true, [CMD_RESULT] = true, [CMD_REPORT] = true,
        [CMD_HOLD] = true,    [CMD_UNHOLD] = true, [CMD_DELETE] = true,        [CMD_RETRY] = true,  [CMD_REPLACE] = true,
    };
    uint64_t id = 0;
    if (type >= CMD_TYPE_NR || !has_subject[type])
        return 0;
    if (type == CMD_REPLACE && payload.len >= 8)
        payload = pr_slice_from(payload, 8); /* msg_id comes after seen_groups and seen_pending */
    return pr_get_le64(&payload, &id) == 0 ? id : 0;
}
