#include "scheduler/storage/queue/campaigns/reader_rows.h"

#include "common/base/alloc.h"
#include "common/base/endian.h"
#include "common/mail/envelope.h"
#include "scheduler/storage/store/stage.h"

struct readers_id pr_readers_id(struct pr_slice name)
{
    struct readers_id id;
    pr_store_le(id.bytes, pr_hash(pr_mail_tenant_of(name), 0), READERS_TENANT_BYTES);
    pr_store_le(id.bytes + READERS_TENANT_BYTES, pr_hash(name, 0), sizeof id.bytes - READERS_TENANT_BYTES);
    return id;
}

int pr_readers_peek(struct stage *s, struct readers *r)
{
    struct pr_arena arena = {0};
    struct pr_buf key = {0};
    struct pr_slice value;
    r->is = (struct wire_campaign){0};
    int rc =
        pr_stage_peek(s, pr_row_family(ROW_READERS), pr_row_key(ROW_READERS, readers_id_slice(&r->id), &key), &value);
    if (rc == 0 && pr_wire_row_decode(&pr_wire_row_campaign, value, &arena, &r->is) != 0)
        rc = PR_ECORRUPT;
    pr_buf_fini(&key);
    pr_arena_fini(&arena);
    return rc == PR_ENOTFOUND ? 0 : rc;
}

struct cmd pr_readers_lost(pr_wall now, struct pr_arena *arena)
{
    return pr_row_command(&(struct pr_row){ROW_READERS_LOST, .number = now.ms}, arena);
}

uint64_t pr_readers_since_ms(struct stage *s)
{
    struct pr_slice value;
    uint64_t since_ms;
    bool has = pr_stage_peek(s, pr_row_family(ROW_READERS_SINCE), pr_row_prefix(ROW_READERS_SINCE), &value) == 0 &&
               pr_get_le64(&value, &since_ms) == 0;
    return has ? since_ms : 0;
}

uint64_t pr_readers_old_from_ms(uint64_t at_ms)
{
    return (PR_MAX(at_ms / WIRE_KEY_READER_MS, UINT64_C(1)) - 1) * WIRE_KEY_READER_MS;
}

struct pr_slice pr_reader_key(const struct readers *r, const struct cmd_token *token, struct pr_buf *out)
{
    pr_row_key(ROW_READER, readers_id_slice(&r->id), out);
    pr_buf_le64(out, r->is.first_ms);
    if (token != NULL)
        pr_buf_append(out, token->bytes, sizeof token->bytes);
    return pr_buf_slice(out);
}

struct pr_slice pr_readers_keys_end(struct pr_slice prefix, struct pr_buf *out)
{
    enum { LONGER_THAN_ANY = 64 };
    pr_buf_clear(out);
    pr_buf_add(out, prefix);
    while (out->len < LONGER_THAN_ANY)
        pr_buf_u8(out, 0xff);
    return pr_buf_slice(out);
}

bool pr_reader_key_parse(struct pr_slice key, struct readers *ret, struct cmd_token *ret_token)
{
    struct pr_slice id;
    if (!pr_slice_starts(key, pr_row_prefix(ROW_READER)))
        return false;
    *ret = (struct readers){0};
    key = pr_row_name(ROW_READER, key);
    if (pr_get_bytes(&key, sizeof ret->id.bytes, &id) != 0 || pr_get_le64(&key, &ret->is.first_ms) != 0 ||
        key.len != sizeof ret_token->bytes)
        return false;
    memcpy(ret->id.bytes, id.ptr, id.len);
    memcpy(ret_token->bytes, key.ptr, key.len);
    return true;
}

/* The value is empty if the reader was freed; otherwise it begins with a time and the message. */
static int find_old(struct stage *s, uint64_t from_ms, const struct cmd_token *token, struct pr_buf *key,
                    struct pr_slice *ret)
{
    uint64_t first = pr_readers_old_from_ms(pr_readers_since_ms(s)) / WIRE_KEY_READER_MS, time_ms;
    int rc = PR_ENOTFOUND;
    for (uint64_t period = first + 2; rc == PR_ENOTFOUND && period-- > first;) {
        pr_row_key(ROW_READER_KEY, PR_SLICE_LIT(""), key);
        pr_buf_be64(key, period);
        pr_buf_append(key, token->bytes, sizeof token->bytes);
        rc = pr_stage_peek(s, pr_row_family(ROW_READER_KEY), pr_buf_slice(key), ret);
    }
    return rc == 0 && (pr_get_le64(ret, &time_ms) != 0 || time_ms < from_ms) ? PR_ENOTFOUND : rc;
}

int pr_reader_find(struct stage *s, struct reader_search *q, const struct cmd_token *token, uint64_t *ret_msg_id)
{
    if (!q->loaded) {
        PR_TRY(pr_readers_peek(s, &q->own));
        PR_TRY(pr_readers_peek(s, &q->old));
        q->loaded = true;
    }
    struct pr_buf key = {0};
    struct pr_slice value;
    int rc = PR_ENOTFOUND;
    if (q->own.is.first_ms != 0)
        rc = pr_stage_peek(s, pr_row_family(ROW_READER), pr_reader_key(&q->own, token, &key), &value);
    if (rc == PR_ENOTFOUND && q->old.is.first_ms != 0) {
        rc = find_old(s, q->old_from_ms, token, &key, &value);
        q->found_old |= rc == 0;
    }
    pr_buf_fini(&key);
    return rc == 0 && pr_get_le64(&value, ret_msg_id) != 0 ? PR_ECORRUPT : rc;
}
