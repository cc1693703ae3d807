#include "scheduler/journal/segment.h"

#include <inttypes.h>
#include <zlib.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/wire/cluster.h"
#include "scheduler/storage/queue/queue_read_internal.h"

enum {
    VERSION_OF_0_4 = 1,
    VERSION = 2,
    ROWS_BYTES = 4 << 20, /* it takes no further rows */
    ROWS_BYTES_MAX = ROWS_BYTES + 2 * CMD_ENTRY_HARD_MAX,
    STEP = 16, /* rows under the stage's lock at a time */
};

static int take_some(struct stage *stage, uint64_t next, struct pr_arena *arena, struct segment *s)
{
    struct pr_buf from = {0}, to = {0};
    struct qread_row rows[STEP];
    struct journal_row row = {0};
    size_t n = 0;
    int rc =
        pr_qread_rows(stage, KV_DEDUP, pr_journal_key(s->end, &from), pr_journal_key(next, &to), STEP, arena, rows, &n);
    if (rc == 0 && n == 0)
        rc = PR_EAGAIN; /* another leader has dropped them meanwhile */
    for (size_t i = 0; rc == 0 && i < n && s->rows.len < ROWS_BYTES; i++) {
        bool follows = pr_slice_eq(rows[i].key, pr_journal_key(s->end++, &from));
        rc = follows ? pr_journal_row_decode(rows[i].value, &row) : PR_EAGAIN;
        pr_buf_len32(&s->rows, rows[i].value);
        s->bytes += rows[i].value.len;
        s->term = row.term;
    }
    pr_buf_fini(&from);
    pr_buf_fini(&to);
    return rc;
}

int sched_segment_take(struct stage *s, uint64_t now_ms, struct segment *ret)
{
    struct journal_head head;
    PR_TRY(pr_journal_head(s, &head));
    if (!head.on)
        return PR_ENOTFOUND;
    *ret = (struct segment){.fresh = head.fresh,
                            .since_ms = head.since_ms,
                            .start = head.start,
                            .first = head.first,
                            .end = head.first,
                            .rows = ret->rows};
    pr_buf_clear(&ret->rows);
    int rc = 0;
    while (rc == 0 && ret->end < head.next && ret->rows.len < ROWS_BYTES) {
        struct pr_arena arena = {0};
        rc = take_some(s, head.next, &arena, ret);
        pr_arena_fini(&arena);
    }
    ret->until_ms = ret->end == head.next ? now_ms : 0;
    return rc;
}

struct cmd sched_segment_drop(const struct segment *s)
{
    return (struct cmd){.type = CMD_JOURNAL,
                        .journal = {.op = CMD_JOURNAL_DROP, .from = s->first, .to = s->end, .bytes = s->bytes}};
}

void sched_segment_encode(const struct segment *s, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    pr_buf_clear(out);
    pr_buf_u8(out, s->writer.run == 0 ? VERSION_OF_0_4 : VERSION);
    if (s->writer.run != 0)
        pr_buf_len32(out, pr_wire_row_encode(&pr_wire_row_writer, &s->writer, &arena));
    pr_arena_fini(&arena);
    pr_buf_u8(out, s->fresh);
    pr_buf_le32(out, s->n_shards);
    pr_buf_le64(out, s->since_ms);
    pr_buf_le64(out, s->start);
    pr_buf_le64(out, s->first);
    pr_buf_le64(out, s->until_ms);
    pr_buf_le32(out, (uint32_t)s->rows.len);
    if (s->rows.len == 0)
        return;
    uLongf len = compressBound(s->rows.len);
    int rc = compress2((Bytef *)pr_buf_reserve(out, len), &len, (const Bytef *)s->rows.ptr, s->rows.len, Z_BEST_SPEED);
    pr_assert(rc == Z_OK); /* else it lacks memory */
    out->len += len;
}

/* So that a replay never stops in the middle of a segment. */
static int check_rows(struct pr_slice rest)
{
    while (rest.len > 0) {
        struct pr_slice bytes;
        struct journal_row row;
        struct journal_record record;
        PR_TRY(pr_get_len32(&rest, &bytes) == 0 ? pr_journal_row_decode(bytes, &row) : PR_ECORRUPT);
        while (row.records.len > 0)
            PR_TRY(pr_journal_record_next(&row.records, &record));
    }
    return 0;
}

static int take_writer(struct pr_slice *in, struct wire_writer *ret)
{
    struct pr_arena arena = {0};
    struct pr_slice bytes;
    bool ok = pr_get_len32(in, &bytes) == 0 && pr_wire_row_decode(&pr_wire_row_writer, bytes, &arena, ret) == 0;
    pr_arena_fini(&arena);
    return ok ? 0 : PR_ECORRUPT;
}

int sched_segment_decode(struct pr_slice in, struct segment *ret)
{
    uint8_t version, fresh;
    uint32_t size;
    *ret = (struct segment){.rows = ret->rows};
    pr_buf_clear(&ret->rows);
    if (pr_get_u8(&in, &version) != 0)
        return PR_ECORRUPT;
    if (version == VERSION)
        PR_TRY(take_writer(&in, &ret->writer));
    else if (version != VERSION_OF_0_4)
        return PR_EVERSION;
    if (pr_get_u8(&in, &fresh) != 0 || pr_get_le32(&in, &ret->n_shards) != 0 || pr_get_le64(&in, &ret->since_ms) != 0 ||
        pr_get_le64(&in, &ret->start) != 0 || pr_get_le64(&in, &ret->first) != 0 ||
        pr_get_le64(&in, &ret->until_ms) != 0 || pr_get_le32(&in, &size) != 0 || size > ROWS_BYTES_MAX ||
        ret->n_shards > WIRE_SHARDS_MAX)
        return PR_ECORRUPT;
    ret->fresh = fresh != 0;
    if (size == 0)
        return in.len == 0 ? 0 : PR_ECORRUPT;
    uLongf len = size;
    uLong used = in.len;
    if (uncompress2((Bytef *)pr_buf_reserve(&ret->rows, size), &len, (const Bytef *)in.ptr, &used) != Z_OK ||
        len != size || used != in.len)
        return PR_ECORRUPT;
    ret->rows.len = size;
    return check_rows(pr_buf_slice(&ret->rows));
}

/* ---- names ---- */

struct segment_name sched_segment_name(const struct segment *s, uint64_t cluster_id, uint32_t shard, uint64_t now_ms)
{
    return (struct segment_name){cluster_id, shard, s->rows.len == 0, s->since_ms, s->term, s->end, now_ms};
}

const char *sched_segment_name_format(const struct segment_name *n, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_printf(out, JOURNAL_FOLDER "%016" PRIx64 "/%02" PRIx64 "-", n->cluster_id, n->shard);
    if (n->idle)
        pr_buf_str(out, "idle");
    else
        pr_buf_printf(out, "%012" PRIx64 "-%08" PRIx64 "-%012" PRIx64 "-%012" PRIx64, n->since_ms, n->term, n->end,
                      n->written_ms);
    return pr_buf_cstr(out);
}

static bool take_number(struct pr_slice *rest, char end, uint64_t *ret)
{
    return rest->len > 0 && pr_parse_hex64(pr_slice_cut(*rest, end, rest), ret) == 0;
}

bool sched_segment_name_parse(const char *text, struct segment_name *ret)
{
    struct pr_slice rest = pr_slice_str(text);
    *ret = (struct segment_name){0};
    if (!pr_slice_starts(rest, PR_SLICE_LIT(JOURNAL_FOLDER)))
        return false;
    rest = pr_slice_from(rest, strlen(JOURNAL_FOLDER));
    if (!take_number(&rest, '/', &ret->cluster_id) || !take_number(&rest, '-', &ret->shard) ||
        ret->shard >= WIRE_SHARDS_MAX)
        return false;
    ret->idle = pr_slice_eq_str(rest, "idle");
    return ret->idle ||
           (take_number(&rest, '-', &ret->since_ms) && take_number(&rest, '-', &ret->term) &&
            take_number(&rest, '-', &ret->end) && take_number(&rest, '-', &ret->written_ms) && rest.ptr == NULL);
}
