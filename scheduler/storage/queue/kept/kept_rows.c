#include "scheduler/storage/queue/kept/kept_rows.h"

#include "common/base/alloc.h"
#include "common/base/endian.h"
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/rows.h"

static void add_number(struct key *k, uint64_t number, unsigned octets)
{
    while (octets-- > 0)
        k->bytes[k->len++] = (char)(number >> (8 * octets) & UINT8_MAX);
}

static struct key key_of(enum pr_row_kind kind, uint64_t number)
{
    const struct pr_slice prefix = pr_row_prefix(kind);
    struct key k = {.len = (uint8_t)prefix.len};
    memcpy(k.bytes, prefix.ptr, prefix.len);
    add_number(&k, number, sizeof number);
    return k;
}

struct key pr_kept_key(uint64_t msg_id) { return key_of(ROW_KEPT, msg_id); }

struct key pr_kept_group_key(uint64_t msg_id, uint16_t group)
{
    struct key k = key_of(ROW_KEPT, msg_id);
    add_number(&k, group, sizeof group);
    return k;
}

struct key pr_kept_end_key(uint64_t until_ms, uint64_t msg_id)
{
    struct key k = key_of(ROW_KEPT_END, until_ms);
    add_number(&k, msg_id, sizeof msg_id);
    return k;
}

uint64_t pr_kept_key_number(struct pr_slice key)
{
    uint64_t number = 0;
    for (size_t at = pr_row_prefix(ROW_KEPT).len, end = PR_MIN(key.len, at + sizeof number); at < end; at++)
        number = number << 8 | (unsigned char)key.ptr[at];
    return number;
}

bool pr_kept_is_group_key(struct pr_slice key) { return key.len > pr_kept_key(0).len; }

void pr_kept_encode(const struct kept_mail *k, struct pr_buf *out)
{
    pr_rec_msg_encode(&k->rec, out);
    pr_buf_add(out, k->resends);
    pr_buf_le64(out, k->until_ms);
    pr_buf_u8(out, (unsigned)(k->resends.len / sizeof(uint64_t)));
}

/* From its end, because a message's record takes all that it is given. */
int pr_kept_decode(struct pr_slice in, struct kept_mail *ret)
{
    const size_t resends = in.len == 0 ? 0 : (unsigned char)in.ptr[in.len - 1] * sizeof(uint64_t);
    const size_t tail = resends + sizeof ret->until_ms + 1;
    if (in.len < tail)
        return PR_ECORRUPT;
    ret->resends = pr_slice(in.ptr + in.len - tail, resends);
    ret->until_ms = pr_load_le(ret->resends.ptr + resends, sizeof ret->until_ms);
    return pr_rec_msg_decode(pr_slice_head(in, in.len - tail), &ret->rec);
}

void pr_kept_group_encode(const struct kept_group *g, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_len16(out, g->sent);
    pr_buf_add(out, g->encoded);
}

int pr_kept_group_decode(struct pr_slice in, struct kept_group *ret)
{
    const int rc = pr_get_len16(&in, &ret->sent);
    ret->encoded = in;
    return rc == 0 ? 0 : PR_ECORRUPT;
}

static int read_row(struct stage *s, struct key key, struct pr_arena *arena, struct pr_slice *ret)
{
    pr_stage_lock(s);
    int rc = pr_stage_peek(s, pr_row_family(ROW_KEPT), key_slice(&key), ret);
    if (rc == 0)
        *ret = pr_arena_dup(arena, *ret);
    pr_stage_unlock(s);
    return rc;
}

int pr_kept_read(struct stage *s, uint64_t msg_id, struct pr_arena *arena, struct kept_mail *ret)
{
    struct pr_slice row;
    PR_TRY(read_row(s, pr_kept_key(msg_id), arena, &row));
    return pr_kept_decode(row, ret);
}

int pr_kept_or_queued(struct stage *s, uint64_t msg_id, struct pr_arena *arena, struct qread_msg *ret,
                      struct kept_mail *ret_kept)
{
    *ret_kept = (struct kept_mail){0};
    int rc = pr_qread_message(s, msg_id, arena, ret);
    if (rc != PR_ENOTFOUND)
        return rc;
    PR_TRY(pr_kept_read(s, msg_id, arena, ret_kept));
    *ret = pr_qread_msg_of(msg_id, &ret_kept->rec);
    return 0;
}

int pr_kept_recipients(struct stage *s, const struct qread_msg *m, struct pr_arena *arena, struct mail_group *ret)
{
    struct mail_group *groups = pr_arena_zalloc(arena, m->n_groups * sizeof *groups);
    struct kept_group *rows = pr_arena_zalloc(arena, m->n_groups * sizeof *rows);
    size_t most = 0;
    for (uint32_t g = 0; g < m->n_groups; g++) {
        struct pr_slice row;
        int rc = read_row(s, pr_kept_group_key(m->msg_id, (uint16_t)g), arena, &row);
        if (rc == PR_ENOTFOUND)
            continue;
        PR_TRY(rc);
        PR_TRY(pr_kept_group_decode(row, &rows[g]));
        PR_TRY(pr_wire_group_decode(rows[g].encoded, arena, &groups[g]));
        most += groups[g].n_rcpts;
    }
    *ret = (struct mail_group){.rcpts = pr_arena_alloc(arena, most * sizeof *ret->rcpts)};
    for (uint32_t g = 0; g < m->n_groups; g++)
        for (size_t i = 0; i < PR_MIN(groups[g].n_rcpts, rows[g].sent.len); i++)
            if (rows[g].sent.ptr[i] != 0)
                ret->rcpts[ret->n_rcpts++] = groups[g].rcpts[i];
    return 0;
}
