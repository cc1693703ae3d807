#include "scheduler/storage/queue/event_read.h"

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "scheduler/storage/queue/command.h"
#include "scheduler/storage/queue/event_rows.h"
#include "scheduler/storage/store/keyspace.h"
#include "common/wire/messages.h"

enum {
    STEP_BYTES = 256 * 1024, /* copied under the lock at a time */
    ORIGIN_STEP_BYTES = 8 * 1024,
    ORIGIN_STEPS = 1024,
    RECENT_BYTES = 1024 * 1024,
};

/* Lock held. */
static int read_head(struct stage *s, struct event_head *ret)
{
    struct key k = pr_key_events();
    struct pr_slice row;
    *ret = (struct event_head){.first = 1, .next = 1};
    int err = pr_stage_peek(s, KV_META, key_slice(&k), &row);
    return err == PR_ENOTFOUND ? 0 : err != 0 ? err : pr_event_head_decode(row, ret);
}

int pr_events_head(struct stage *s, struct event_head *ret)
{
    pr_stage_lock(s);
    int err = read_head(s, ret);
    pr_stage_unlock(s);
    return err;
}

int pr_events_row_start(struct pr_slice *row, struct event_mark *ret)
{
    uint8_t version;
    return pr_get_u8(row, &version) == 0 && version == EVENT_ROW_VERSION && pr_get_le64(row, &ret->number) == 0 &&
                   pr_get_le64(row, &ret->time_ms) == 0 && pr_get_le64(row, &ret->offset) == 0
               ? 0
               : PR_ECORRUPT;
}

/* ---- reading ---- */

struct reader {
    struct event_query *q;
    event_fn on_event;
    void *data;
    bool done;
    struct event_head head;
    uint64_t newest_id; /* of the messages that were accepted in the blocks so far, wanted or not */
    struct pr_arena arena;
    struct pr_slice stored_envelope; /* of the last block that had one */
    struct mail_envelope envelope;
    bool decoded;
    uint8_t shifts[UINT8_MAX + 1];
};

/* Horspool's search. An octet and its other case share a shift. */
static void prepare_shifts(struct reader *r)
{
    struct pr_slice text = pr_slice_head(r->q->needle, UINT8_MAX);
    memset(r->shifts, (int)text.len, sizeof r->shifts);
    for (size_t i = 0; i + 1 < text.len; i++)
        r->shifts[(uint8_t)text.ptr[i] | 0x20] = (uint8_t)(text.len - 1 - i);
}

static bool has_needle(const struct reader *r, struct pr_slice in)
{
    struct pr_slice text = pr_slice_head(r->q->needle, UINT8_MAX);
    for (size_t end = text.len; end <= in.len; end += r->shifts[(uint8_t)in.ptr[end - 1] | 0x20])
        if ((in.ptr[end - 1] | 0x20) == (text.ptr[text.len - 1] | 0x20) && pr_slice_ieq(pr_slice(in.ptr + end - text.len, text.len), text))
            return true;
    return false;
}

static bool wants_kinds(const struct event_query *q, unsigned kinds) { return q->kinds == 0 || (q->kinds & kinds) != 0; }

static void pass_on(struct reader *r, const struct event *e)
{
    struct event_query *q = r->q;
    if (e->number < q->from || r->done)
        return;
    r->done = e->number >= q->until;
    if (r->done)
        return;
    q->from = e->number + 1;
    r->done = wants_kinds(q, 1U << e->kind) && !r->on_event(r->data, e);
}

static int read_heard(struct reader *r, struct pr_slice in, struct event *e)
{
    struct mail_heard h;
    if (r->q->needle.len > 0 && !has_needle(r, in))
        return 0;
    if (pr_mail_heard_next(&in, &h) != 0)
        return PR_ECORRUPT;
    const struct mail_envelope envelope = {
        .sender = h.sender, .tenant = h.tenant, .class_ = h.class_, .campaign = h.campaign, .list = h.list, .message_id = h.message_id,
        .data = h.data, .signers = h.signers, .subject = h.subject};
    *e = (struct event){.number = e->number, .time_ms = e->time_ms, .kind = h.kind, .msg_id = h.msg_id, .group = h.group, .index = h.index,
                        .envelope = &envelope, .recipient = h.recipient, .orcpt = h.orcpt, .code = h.code, .enhanced = h.enhanced,
                        .diagnostic = h.diagnostic, .remote = h.remote, .reason = h.reason, .until_ms = h.until_ms, .cause = h.cause,
                        .authority = h.authority,
                        .heard_ms = h.time_ms, .former_shard = h.former_shard, .source = h.source, .delivered_to = h.delivered_to};
    if (pr_mail_event_is_read(h.kind)) {
        e->marks = h.code;
        e->code = 0;
    }
    if (r->q->msg_id == 0 || r->q->msg_id == h.msg_id)
        pass_on(r, e);
    e->envelope = NULL;
    return 0;
}

static int read_item(struct pr_slice *in, const struct mail_group *group, struct event *e)
{
    static const struct mail_rcpt unknown;
    uint8_t kind;
    uint16_t index;
    if (pr_get_u8(in, &kind) != 0 || kind >= MAIL_EVENT_BOUNCED_LATER || pr_get_le16(in, &index) != 0 || pr_get_le16(in, &e->code) != 0 ||
        pr_get_len16(in, &e->enhanced) != 0 || pr_get_len16(in, &e->diagnostic) != 0 || pr_get_len16(in, &e->remote) != 0)
        return PR_ECORRUPT;
    const struct mail_rcpt *to = index < group->n_rcpts ? &group->rcpts[index] : &unknown;
    e->kind = (enum mail_event)kind;
    e->index = index;
    e->recipient = to->address;
    e->orcpt = to->orcpt;
    e->owner = to->owner;
    e->notify = to->notify;
    e->way = group->domain;
    e->reason = pr_slice(NULL, 0);
    if (e->kind == MAIL_EVENT_DELETED) {
        e->reason = e->diagnostic;
        e->diagnostic = pr_slice(NULL, 0);
    }
    return 0;
}

/* The queue stores envelope and group as an ingress sent them. One that cannot be decoded must not stop the readers: its events have no names. */
static int read_items(struct reader *r, struct pr_slice in, struct pr_slice stored_group, struct event *e)
{
    struct mail_group group;
    if (!r->decoded && pr_wire_envelope_decode(r->stored_envelope, &r->arena, &r->envelope) != 0)
        r->envelope = (struct mail_envelope){0};
    r->decoded = true;
    if (pr_wire_group_decode(stored_group, &r->arena, &group) != 0)
        group = (struct mail_group){0};
    e->envelope = &r->envelope;
    for (; in.len > 0 && !r->done; e->number++) {
        PR_TRY(read_item(&in, &group, e));
        pass_on(r, e);
    }
    return 0;
}

static int read_group(struct reader *r, struct pr_slice in, bool same, unsigned kinds, bool wanted, struct event *e)
{
    const struct event_query *q = r->q;
    struct pr_slice stored_group;
    uint16_t group;
    uint8_t stage;
    if (pr_get_le64(&in, &e->msg_id) != 0 || pr_get_le16(&in, &group) != 0 || pr_get_le32(&in, &e->attempt) != 0 ||
        pr_get_le64(&in, &e->received_ms) != 0 || (!same && pr_get_len32(&in, &r->stored_envelope) != 0) || pr_get_len32(&in, &stored_group) != 0 ||
        pr_get_len16(&in, &e->source) != 0 || pr_get_len16(&in, &e->local) != 0 || pr_get_len16(&in, &e->tls) != 0 ||
        pr_get_u8(&in, &stage) != 0 || stage >= MAIL_STAGE_NR)
        return PR_ECORRUPT;
    e->stage = (enum mail_stage)stage;
    e->group = group;
    r->decoded = r->decoded && same;
    if ((kinds & 1U << MAIL_EVENT_ACCEPTED) != 0)
        r->newest_id = PR_MAX(r->newest_id, e->msg_id);
    if (!wanted || (q->msg_id != 0 && q->msg_id != e->msg_id) ||
        (q->needle.len > 0 && !has_needle(r, stored_group) && !has_needle(r, r->stored_envelope)))
        return 0;
    return read_items(r, in, stored_group, e);
}

static int read_row(struct reader *r, struct pr_slice row)
{
    struct event_query *q = r->q;
    struct event_mark at;
    PR_TRY(pr_events_row_start(&row, &at));
    if (at.number > q->from) { /* the files of rows that were dropped may go before the log is applied again, after a crash */
        q->missed += pr_events_between(&r->head, q->from, at.number);
        q->from = PR_MIN(at.number, q->until);
    }
    while (row.len > 0 && !r->done) {
        struct event e = {.number = at.number, .time_ms = at.time_ms};
        struct pr_slice in;
        uint8_t form;
        uint16_t kinds;
        uint32_t count;
        if (pr_get_u8(&row, &form) != 0 || pr_get_le16(&row, &kinds) != 0 || pr_get_le32(&row, &count) != 0 || pr_get_len32(&row, &in) != 0 ||
            form < EVENT_OF_GROUP || form > EVENT_ERASED)
            return PR_ECORRUPT;
        at.number += count;
        bool wanted = at.number > q->from && (q->kinds == 0 || (pr_event_block_kinds(q->kinds) & kinds) != 0);
        if (form < EVENT_HEARD)
            PR_TRY(read_group(r, in, form == EVENT_OF_SAME, kinds, wanted, &e));
        else if (form == EVENT_HEARD && wanted)
            PR_TRY(read_heard(r, in, &e));
        if (!r->done && at.number > q->from)
            q->from = PR_MIN(at.number, q->until);
        r->done = r->done || q->from >= q->until;
    }
    return 0;
}

void pr_events_skip_dropped(const struct event_head *head, struct event_query *q)
{
    q->missed += pr_events_between(head, q->from, head->first);
    q->from = pr_events_from(head, PR_MAX(q->from, head->first));
}

/* Copies rows, each behind its length, and fixes the end of the query. */
static int copy_rows(struct stage *s, struct event_query *q, struct event_head *head, size_t bytes, struct pr_buf *out)
{
    pr_stage_lock(s);
    int err = read_head(s, head);
    q->until = q->until == 0 ? head->next : PR_MIN(q->until, head->next);
    if (err == 0)
        pr_events_skip_dropped(head, q);
    if (err == 0 && q->from < q->until) {
        struct key from = pr_key_event(q->from), last = pr_key_event(q->until - 1);
        struct stage_iter *it = pr_stage_iter_new(s, KV_EVENT, key_slice(&from), PR_SLICE_LIT(""));
        for (; pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
            pr_buf_len32(out, pr_stage_iter_value(it));
            if (out->len >= bytes || pr_slice_cmp(pr_stage_iter_key(it), key_slice(&last)) >= 0)
                break;
        }
        err = pr_stage_iter_error(it);
        pr_stage_iter_free(it);
    }
    pr_stage_unlock(s);
    return err;
}

static int read_with(struct stage *s, struct reader *r)
{
    struct event_query *q = r->q;
    struct pr_buf rows = {0};
    uint64_t until = q->until;
    size_t left = q->max_bytes == 0 ? STEP_BYTES : q->max_bytes;
    int err = 0;
    prepare_shifts(r);
    while (err == 0 && left > 0 && !r->done) {
        pr_buf_clear(&rows);
        err = copy_rows(s, q, &r->head, PR_MIN(left, (size_t)STEP_BYTES), &rows);
        left = rows.len == 0 ? 0 : left - PR_MIN(left, rows.len);
        struct pr_slice rest = pr_buf_slice(&rows), row;
        while (err == 0 && !r->done && pr_get_len32(&rest, &row) == 0)
            err = read_row(r, row);
        pr_arena_fini(&r->arena);
    }
    q->more = pr_events_from(&r->head, q->from) < q->until;
    q->until = until;
    pr_buf_fini(&rows);
    return err;
}

int pr_events_read(struct stage *s, struct event_query *q, event_fn on_event, void *data)
{
    return read_with(s, &(struct reader){.q = q, .on_event = on_event, .data = data});
}

/* ---- finding a row ---- */

/* The row that has the number, and the first number behind it. */
static int mark_of(struct stage *s, const struct event_head *head, uint64_t number, struct event_mark *ret, uint64_t *ret_end)
{
    struct key from = pr_key_event(number);
    int err = 0;
    *ret = (struct event_mark){.number = head->next, .offset = head->written};
    *ret_end = head->next;
    pr_stage_lock(s);
    struct stage_iter *it = pr_stage_iter_new(s, KV_EVENT, key_slice(&from), PR_SLICE_LIT(""));
    if (number < head->next && pr_stage_iter_valid(it)) {
        struct pr_slice row = pr_stage_iter_value(it);
        err = pr_events_row_start(&row, ret);
        if (err == 0)
            err = pr_key_event_parse(pr_stage_iter_key(it), ret_end);
        ++*ret_end;
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    pr_stage_unlock(s);
    return err;
}

int pr_events_mark(struct stage *s, enum event_by by, uint64_t value, struct event_mark *ret)
{
    struct event_head head;
    uint64_t end;
    PR_TRY(pr_events_head(s, &head));
    uint64_t low = by == EVENT_BY_NUMBER ? PR_MAX(value, head.first) : head.first, high = by == EVENT_BY_NUMBER ? low : head.next;
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        PR_TRY(mark_of(s, &head, middle, ret, &end));
        if (ret->number < head.next && (by == EVENT_BY_OFFSET ? ret->offset : ret->time_ms) < value) /* no row follows the last jump yet */
            low = end;
        else
            high = PR_MIN(middle, ret->number);
    }
    return mark_of(s, &head, low, ret, &end);
}

struct origin {
    uint32_t group, index;
    event_fn on_event;
    void *data;
    bool found;
};

static bool on_accepted(void *data, const struct event *e)
{
    struct origin *o = data;
    o->found = e->group == o->group && e->index == o->index;
    if (o->found)
        (void)o->on_event(o->data, e);
    return !o->found;
}

/* A redirect accepts recipients long after the id was made, and a message may wait for longer than the log is kept. Most reports
 * follow the delivery within seconds. */
static int find_recent(struct stage *s, uint64_t msg_id, struct origin *o)
{
    struct event_head head;
    struct event_mark at;
    PR_TRY(pr_events_head(s, &head));
    PR_TRY(pr_events_mark(s, EVENT_BY_OFFSET, head.written - PR_MIN(head.written, (uint64_t)RECENT_BYTES), &at));
    struct event_query q = {.from = at.number, .max_bytes = 2 * RECENT_BYTES, .msg_id = msg_id,
                            .kinds = 1U << MAIL_EVENT_ACCEPTED | 1U << MAIL_EVENT_DELIVERED};
    return pr_events_read(s, &q, on_accepted, o);
}

/* An id has the time at which it was made, and messages are committed in the order of their ids, soon after that. */
int pr_events_origin(struct stage *s, uint64_t msg_id, uint32_t group, uint32_t index, event_fn on_event, void *data)
{
    struct origin o = {group, index, on_event, data, false};
    struct event_mark at;
    PR_TRY(pr_events_mark(s, EVENT_BY_TIME, msg_id >> CMD_ID_TIME_SHIFT, &at));
    struct event_query q = {.from = at.number, .max_bytes = ORIGIN_STEP_BYTES, .kinds = 1U << MAIL_EVENT_ACCEPTED, .msg_id = msg_id, .more = true};
    struct reader r = {.q = &q, .on_event = on_accepted, .data = &o};
    for (unsigned i = 0; i < ORIGIN_STEPS && msg_id != 0 && q.more && !o.found && r.newest_id <= msg_id; i++)
        PR_TRY(read_with(s, &r));
    if (!o.found && msg_id != 0)
        PR_TRY(find_recent(s, msg_id, &o));
    return o.found ? 0 : PR_ENOTFOUND;
}

/* ---- balances ---- */

static int copy_balances(struct stage *s, struct pr_slice only, struct pr_buf *out)
{
    struct pr_buf prefix = {0};
    pr_key_balance(only, &prefix);
    struct stage_iter *it = pr_stage_iter_new(s, KV_META, pr_buf_slice(&prefix), PR_SLICE_LIT(""));
    for (; pr_stage_iter_valid(it) && pr_slice_starts(pr_stage_iter_key(it), pr_buf_slice(&prefix)); pr_stage_iter_next(it)) {
        if (only.len > 0 && pr_stage_iter_key(it).len > prefix.len)
            break;
        pr_buf_len16(out, pr_key_balance_tenant(pr_stage_iter_key(it)));
        pr_buf_len16(out, pr_stage_iter_value(it));
    }
    int err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    pr_buf_fini(&prefix);
    return err;
}

int pr_events_balances(struct stage *s, struct event_head *ret_head, event_balance_fn on_tenant, void *data)
{
    return pr_events_balance_of(s, PR_SLICE_LIT(""), ret_head, on_tenant, data);
}

int pr_events_balance_of(struct stage *s, struct pr_slice only, struct event_head *ret_head, event_balance_fn on_tenant, void *data)
{
    struct pr_buf rows = {0};
    pr_stage_lock(s);
    int err = read_head(s, ret_head);
    if (err == 0)
        err = copy_balances(s, only, &rows);
    pr_stage_unlock(s);
    struct pr_slice rest = pr_buf_slice(&rows), tenant, value;
    while (err == 0 && pr_get_len16(&rest, &tenant) == 0 && pr_get_len16(&rest, &value) == 0) {
        struct event_balance b;
        err = pr_event_balance_decode(value, &b);
        if (err == 0)
            on_tenant(data, tenant, &b);
    }
    pr_buf_fini(&rows);
    return err;
}
