#include "scheduler/storage/queue/dictionary_rows.h"

#include "common/base/assert.h"

enum { USE_VERSION = 1, USE_RETIRED = 2 };

_Static_assert((int)KEY_DICTIONARY_ID_LEN == (int)PACK_ID_LEN, "keys have the whole id");

struct key pr_key_dictionary_use(struct pr_slice id)
{
    struct pr_slice prefix = pr_row_prefix(ROW_DICTIONARY_USE);
    struct key k = {.len = (uint8_t)(prefix.len + id.len)};
    pr_assert(id.len == PACK_ID_LEN && prefix.len <= KEY_MAX - PACK_ID_LEN);
    memcpy(k.bytes, prefix.ptr, prefix.len);
    memcpy(k.bytes + prefix.len, id.ptr, id.len);
    return k;
}

void pr_dictionary_use_encode(const struct dictionary_use *u, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_u8(out, u->retired ? USE_RETIRED : USE_VERSION);
    pr_buf_le64(out, u->chunks);
    pr_buf_le64(out, u->body_id);
    pr_buf_le64(out, u->keep_ms);
    pr_buf_le32(out, u->reap_minute);
    pr_buf_le32(out, u->bytes);
}

int pr_dictionary_use_decode(struct pr_slice in, struct dictionary_use *ret)
{
    uint8_t version = 0;
    bool whole = pr_get_u8(&in, &version) == 0 && pr_get_le64(&in, &ret->chunks) == 0 &&
                 pr_get_le64(&in, &ret->body_id) == 0 && pr_get_le64(&in, &ret->keep_ms) == 0 &&
                 pr_get_le32(&in, &ret->reap_minute) == 0 && pr_get_le32(&in, &ret->bytes) == 0;
    ret->retired = version == USE_RETIRED;
    return whole && (version == USE_VERSION || ret->retired) && in.len == 0 ? 0 : PR_ECORRUPT;
}

int pr_dictionary_use_read(struct stage *s, struct pr_slice id, struct dictionary_use *ret)
{
    struct key k = pr_key_dictionary_use(id);
    int err = PR_ECORRUPT;
    for (unsigned copy = 0; err == PR_ECORRUPT && copy < DICTIONARY_COPIES; copy++) {
        struct pr_slice row;
        err = pr_stage_peek(s, dictionary_use_family(copy), key_slice(&k), &row);
        if (err == 0)
            err = pr_dictionary_use_decode(row, ret);
    }
    return err;
}

int pr_dictionary_read(struct stage *s, struct pr_slice id, unsigned copy, struct pr_slice *ret)
{
    struct dictionary_use u;
    struct key k = pr_key_dictionary(id);
    if (copy > 0)
        return pr_stage_peek(s, KV_RCPT, key_slice(&k), ret);
    PR_TRY(pr_dictionary_use_read(s, id, &u));
    k = pr_key_body(u.body_id, 0);
    return pr_stage_peek(s, KV_BODY, key_slice(&k), ret);
}

struct pr_slice pr_dictionary_of(struct pr_slice packed_with, uint32_t chunk)
{
    static const struct pack_id none;
    if (chunk >= packed_with.len / PACK_ID_LEN)
        return PR_SLICE_LIT("");
    struct pr_slice id = pr_slice(packed_with.ptr + (size_t)chunk * PACK_ID_LEN, PACK_ID_LEN);
    return pr_slice_eq(id, pr_slice(none.bytes, PACK_ID_LEN)) ? PR_SLICE_LIT("") : id;
}
