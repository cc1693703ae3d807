#include "scheduler/storage/queue/erasure_rows.h"

#include <openssl/hmac.h>

#include "common/base/assert.h"
#include "common/base/endian.h"
#include "common/base/hex.h"
#include "common/mail/suppression.h"
#include "scheduler/storage/store/keyspace.h"
#include "scheduler/storage/store/stage.h"

struct cmd pr_erasure_command(const struct wire_edit *e, struct pr_arena *arena)
{
    return (struct cmd){.type = CMD_ERASE, .erase = pr_wire_row_encode(&pr_wire_row_edit, e, arena)};
}

bool pr_erasure_has_member(const struct wire_erasure *e, uint64_t member)
{
    for (size_t i = 0; i < e->members.n; i++)
        if (e->members.of[i] == member)
            return true;
    return false;
}

struct pr_slice pr_erasure_subject(struct pr_slice key, struct pr_slice address, struct pr_buf *out)
{
    unsigned char mac[EVP_MAX_MD_SIZE];
    pr_buf_clear(out);
    pr_mail_suppression_address(address, out);
    bool hashed =
        HMAC(EVP_sha256(), key.ptr, (int)key.len, (const unsigned char *)out->ptr, out->len, mac, NULL) != NULL;
    pr_assert(hashed);
    pr_buf_clear(out);
    pr_buf_char(out, '#');
    pr_hex_encode(pr_slice(mac, ERASURE_SUBJECT_LEN / 2), out);
    return pr_buf_slice(out);
}

uint64_t pr_erasure_mark(struct stage *s, uint32_t which)
{
    struct key k = pr_key_erasure_mark(which);
    struct pr_slice row;
    uint64_t index = 0;
    pr_stage_lock(s);
    if (pr_stage_peek(s, KV_META, key_slice(&k), &row) == 0)
        (void)!pr_get_le64(&row, &index);
    pr_stage_unlock(s);
    return index;
}

void pr_erasure_set_mark(struct stage *s, uint32_t which, uint64_t index)
{
    struct key k = pr_key_erasure_mark(which);
    char value[sizeof index];
    pr_store_le(value, index, sizeof value);
    pr_stage_put(s, KV_META, key_slice(&k), pr_slice(value, sizeof value));
}
