#include "deliverer/shell/message/kept_signatures.h"

enum { VERSION = 1, HEAD_LEN = 1 + 8 + 8 };

static uint64_t digest_of(uint64_t covered, uint64_t made_s, struct pr_slice fields)
{
    return pr_hash(fields, covered ^ pr_hash_u64(made_s));
}

void dlv_kept_make(uint64_t covered, uint64_t now_s, struct pr_slice fields, struct pr_buf *out)
{
    if (HEAD_LEN + fields.len > DLV_KEPT_MAX)
        return;
    pr_buf_u8(out, VERSION);
    pr_buf_le64(out, now_s);
    pr_buf_le64(out, digest_of(covered, now_s, fields));
    pr_buf_add(out, fields);
}

static bool is_fresh(uint64_t made_s, uint64_t now_s, uint64_t expire_s)
{
    return made_s <= now_s && now_s - made_s <= DLV_KEPT_AGE_MAX_S && (expire_s == 0 || now_s - made_s <= expire_s / 2);
}

struct pr_slice dlv_kept_fields(struct pr_slice kept, uint64_t covered, uint64_t now_s, uint64_t expire_s)
{
    uint8_t version = 0;
    uint64_t made_s = 0, digest = 0;
    if (pr_get_u8(&kept, &version) != 0 || pr_get_le64(&kept, &made_s) != 0 || pr_get_le64(&kept, &digest) != 0)
        return pr_slice(NULL, 0);
    bool valid = version == VERSION && is_fresh(made_s, now_s, expire_s) && digest == digest_of(covered, made_s, kept);
    return valid ? kept : pr_slice(NULL, 0);
}
