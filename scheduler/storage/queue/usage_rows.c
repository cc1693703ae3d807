#include "scheduler/storage/queue/usage_rows.h"

#include "scheduler/storage/queue/customer_rows.h"

enum { MONTH_BYTES = 5, CREATED_BYTES = 9 }; /* before and after the tenant */

struct pr_slice pr_usage_key(uint32_t month, struct pr_slice tenant, struct pr_buf *out)
{
    pr_row_key(ROW_STATS, PR_SLICE_LIT("m"), out);
    pr_buf_be32(out, month);
    pr_buf_add(out, tenant);
    return pr_buf_slice(out);
}

struct pr_slice pr_usage_mark_key(uint32_t shard, struct pr_buf *out)
{
    pr_row_key(ROW_STATS, PR_SLICE_LIT("k"), out);
    pr_buf_u8(out, shard);
    return pr_buf_slice(out);
}

static struct pr_slice end_key(pr_wall created, struct pr_buf *key)
{
    pr_buf_u8(key, 0);
    pr_buf_be64(key, created.ms);
    return pr_buf_slice(key);
}

/* Only the numbers of the result are valid. */
static int decode(const struct wire_row_codec *codec, struct pr_slice value, void *ret)
{
    struct pr_arena arena = {0};
    int rc = pr_wire_row_decode(codec, value, &arena, ret);
    pr_arena_fini(&arena);
    return rc == 0 ? 0 : PR_ECORRUPT;
}

static int peek(struct stage *s, enum kv_cf family, struct pr_slice key, const struct wire_row_codec *codec, void *ret)
{
    struct pr_slice value;
    int rc = pr_stage_peek(s, family, key, &value);
    memset(ret, 0, codec->size);
    return rc == 0 ? decode(codec, value, ret) : rc == PR_ENOTFOUND ? 0 : rc;
}

/* A deleted tenant keeps its name until its last event has been counted. */
static int find_holder(struct stage *s, struct pr_slice tenant, pr_wall *ret_created)
{
    const struct customer_key key = pr_customer_key(CUST_TENANT, tenant);
    struct wire_customer_head head;
    struct wire_tombstone deleted;
    struct pr_slice value;
    struct pr_buf room = {0};
    int rc = pr_stage_peek(s, key.family, customer_key_slice(&key), &value);
    if (rc == 0 && pr_wire_customer_head_decode(value, &head) == 0)
        *ret_created = head.created;
    if (rc != PR_ENOTFOUND)
        return rc;
    rc = peek(s, pr_row_family(ROW_TOMBSTONE), pr_row_key(ROW_TOMBSTONE, tenant, &room), &pr_wire_row_tombstone,
              &deleted);
    ret_created->ms = deleted.created_ms;
    if (rc == 0 && deleted.deleted_ms == 0) {
        pr_buf_clear(&room);
        rc =
            peek(s, pr_row_family(ROW_FORMER), pr_row_key(ROW_FORMER, tenant, &room), &pr_wire_row_tombstone, &deleted);
        ret_created->ms = deleted.data_left ? deleted.created_ms : 0;
    }
    pr_buf_fini(&room);
    return rc;
}

/* A refund is negative, and its mail may have come before counting began. */
static uint64_t plus(uint64_t sum, uint64_t more) { return (int64_t)(sum + more) < 0 ? 0 : sum + more; }

int pr_usage_add(struct stage *s, struct pr_slice key, struct pr_slice value)
{
    struct pr_slice name = pr_row_name(ROW_STATS, key);
    struct wire_usage sum, more;
    struct pr_arena arena = {0};
    struct pr_buf whole = {0};
    pr_wall created = {0};
    if (name.len <= MONTH_BYTES || name.len > MONTH_BYTES + CUST_NAME_MAX ||
        decode(&pr_wire_row_usage, value, &more) != 0)
        return 0;
    PR_TRY(find_holder(s, pr_slice_from(name, MONTH_BYTES), &created));
    pr_buf_add(&whole, key);
    int rc = peek(s, STATS_FAMILY, end_key(created, &whole), &pr_wire_row_usage, &sum);
    sum.accepted = plus(sum.accepted, more.accepted);
    sum.bytes = plus(sum.bytes, more.bytes);
    sum.delivered += more.delivered;
    sum.bounced += more.bounced;
    if (rc == 0)
        pr_stage_put(s, STATS_FAMILY, pr_buf_slice(&whole), pr_wire_row_encode(&pr_wire_row_usage, &sum, &arena));
    pr_arena_fini(&arena);
    pr_buf_fini(&whole);
    return rc;
}

/* Frees the key. */
static int read_row(struct stage *s, struct pr_buf *key, const struct wire_row_codec *codec, void *ret)
{
    pr_stage_lock(s);
    int rc = peek(s, STATS_FAMILY, pr_buf_slice(key), codec, ret);
    pr_stage_unlock(s);
    pr_buf_fini(key);
    return rc;
}

int pr_usage_read(struct stage *s, uint32_t month, struct usage_row *row)
{
    struct pr_buf key = {0};
    pr_usage_key(month, row->tenant, &key);
    end_key(row->created, &key);
    return read_row(s, &key, &pr_wire_row_usage, &row->totals);
}

int pr_usage_read_mark(struct stage *s, uint32_t shard, struct wire_usage_mark *ret)
{
    struct pr_buf key = {0};
    pr_usage_mark_key(shard, &key);
    return read_row(s, &key, &pr_wire_row_usage_mark, ret);
}

bool pr_usage_has_gap(struct stage *s, uint32_t month)
{
    struct pr_buf key = {0};
    struct pr_slice value;
    pr_stage_lock(s);
    int rc = pr_stage_peek(s, STATS_FAMILY, pr_usage_key(month, PR_SLICE_LIT(""), &key), &value);
    pr_stage_unlock(s);
    pr_buf_fini(&key);
    return rc != PR_ENOTFOUND;
}

static int scan(struct stage_iter *it, usage_row_fn fn, void *data)
{
    for (; pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct pr_slice name = pr_row_name(ROW_STATS, pr_stage_iter_key(it));
        if (name.len <= MONTH_BYTES + CREATED_BYTES)
            continue;
        struct pr_slice created = pr_slice_from(name, name.len - sizeof(uint64_t));
        struct usage_row row = {.tenant = pr_slice(name.ptr + MONTH_BYTES, name.len - MONTH_BYTES - CREATED_BYTES)};
        PR_TRY(pr_get_be64(&created, &row.created.ms));
        PR_TRY(decode(&pr_wire_row_usage, pr_stage_iter_value(it), &row.totals));
        if (!fn(data, &row))
            break;
    }
    return pr_stage_iter_error(it);
}

int pr_usage_each(struct stage *s, uint32_t month, struct pr_slice from, usage_row_fn fn, void *data)
{
    struct pr_buf lower = {0}, upper = {0};
    pr_stage_lock(s);
    struct stage_iter *it = pr_stage_iter_new(s, STATS_FAMILY, pr_usage_key(month, from, &lower),
                                              pr_usage_key(month + 1, PR_SLICE_LIT(""), &upper));
    int rc = scan(it, fn, data);
    pr_stage_iter_free(it);
    pr_stage_unlock(s);
    pr_buf_fini(&lower);
    pr_buf_fini(&upper);
    return rc;
}
