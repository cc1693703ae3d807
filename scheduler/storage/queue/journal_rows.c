#include "scheduler/storage/queue/journal_rows.h"

#include "common/base/alloc.h"
#include "scheduler/storage/queue/rows.h"

void pr_journal_head_encode(const struct journal_head *h, struct pr_buf *out)
{
    const uint64_t v[] = {h->since_ms, h->start, h->first, h->next, h->bytes, h->max_bytes, h->purge_at};
    pr_buf_clear(out);
    pr_buf_u8(out, h->on);
    pr_buf_u8(out, h->fresh);
    pr_buf_u8(out, h->loss);
    for (size_t i = 0; i < PR_ARRAY_LEN(v); i++)
        pr_buf_le64(out, v[i]);
}

static int decode_head(struct pr_slice in, struct journal_head *h)
{
    uint64_t *const v[] = {&h->since_ms, &h->start, &h->first, &h->next, &h->bytes, &h->max_bytes, &h->purge_at};
    uint8_t on, fresh, loss;
    if (pr_get_u8(&in, &on) != 0 || pr_get_u8(&in, &fresh) != 0 || pr_get_u8(&in, &loss) != 0 ||
        loss >= JOURNAL_LOSS_NR)
        return PR_ECORRUPT;
    h->on = on != 0;
    h->fresh = fresh != 0;
    h->loss = (enum journal_loss)loss;
    for (size_t i = 0; i < PR_ARRAY_LEN(v); i++)
        if (pr_get_le64(&in, v[i]) != 0)
            return PR_ECORRUPT;
    return in.len == 0 ? 0 : PR_ECORRUPT;
}

int pr_journal_head_peek(struct stage *s, struct journal_head *ret)
{
    struct pr_slice row;
    *ret = (struct journal_head){0};
    int err = pr_stage_peek(s, KV_META, JOURNAL_HEAD, &row);
    if (err != 0)
        return err == PR_ENOTFOUND ? 0 : err;
    return decode_head(row, ret);
}

int pr_journal_head(struct stage *s, struct journal_head *ret)
{
    pr_stage_lock(s);
    int err = pr_journal_head_peek(s, ret);
    pr_stage_unlock(s);
    return err;
}

struct pr_slice pr_journal_key(uint64_t number, struct pr_buf *out)
{
    (void)pr_row_key(ROW_JOURNAL, PR_SLICE_LIT(""), out);
    pr_buf_be64(out, number);
    return pr_buf_slice(out);
}

enum { FINISHED_READER = 0x80 | JOURNAL_FINISHED }; /* `bytes` follow: the key of its ROW_READER_KEY */

void pr_journal_record_encode(const struct journal_record *r, struct pr_buf *out)
{
    bool of_reader = r->type == JOURNAL_FINISHED && r->bytes.len > 0;
    pr_buf_u8(out, of_reader ? FINISHED_READER : (unsigned)r->type);
    if (r->type == JOURNAL_ACCEPTED || r->type == JOURNAL_FINISHED) {
        pr_buf_le64(out, r->msg_id);
        pr_buf_le16(out, r->group);
        pr_buf_le16(out, r->index);
    }
    if (r->type == JOURNAL_ACCEPTED)
        pr_buf_len32(out, r->envelope);
    if (r->type == JOURNAL_ACCEPTED || r->type == JOURNAL_COMMAND)
        pr_buf_len32(out, r->bytes);
    else
        pr_buf_u8(out, r->type == JOURNAL_FINISHED ? (unsigned)r->event : (unsigned)r->loss);
    if (of_reader)
        pr_buf_len16(out, r->bytes);
}

static bool get_recipients(struct pr_slice *in, struct journal_record *r)
{
    return pr_get_le64(in, &r->msg_id) == 0 && pr_get_le16(in, &r->group) == 0 && pr_get_le16(in, &r->index) == 0;
}

int pr_journal_record_next(struct pr_slice *in, struct journal_record *ret)
{
    uint8_t type = 0, value = 0;
    bool ok = pr_get_u8(in, &type) == 0;
    *ret = (struct journal_record){.type = type == FINISHED_READER ? JOURNAL_FINISHED : (enum journal_type)type};
    switch (type) {
    case JOURNAL_ACCEPTED:
        ok = get_recipients(in, ret) && pr_get_len32(in, &ret->envelope) == 0 && pr_get_len32(in, &ret->bytes) == 0;
        break;
    case JOURNAL_FINISHED:
    case FINISHED_READER:
        ok = get_recipients(in, ret) && pr_get_u8(in, &value) == 0 && pr_mail_event_is_final((enum mail_event)value);
        ok = ok && (type != FINISHED_READER || (pr_get_len16(in, &ret->bytes) == 0 && ret->bytes.len > 0));
        ret->event = (enum mail_event)value;
        break;
    case JOURNAL_COMMAND:
        ok = ok && pr_get_len32(in, &ret->bytes) == 0;
        break;
    case JOURNAL_LOSS:
        ok = pr_get_u8(in, &value) == 0 && value < JOURNAL_LOSS_NR;
        ret->loss = (enum journal_loss)value;
        break;
    default:
        ok = false;
    }
    return ok ? 0 : PR_ECORRUPT;
}

int pr_journal_row_decode(struct pr_slice in, struct journal_row *ret)
{
    if (pr_get_le64(&in, &ret->term) != 0 || pr_get_le64(&in, &ret->time_ms) != 0)
        return PR_ECORRUPT;
    ret->records = in;
    return 0;
}
