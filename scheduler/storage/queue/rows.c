#include "scheduler/storage/queue/rows.h"

#include <stdarg.h>

#include "common/base/assert.h"
#include "scheduler/storage/queue/queue_read.h"

static const struct row_type {
    const char *key;
    const struct wire_row_codec *proto;
    size_t le64_bytes;
    enum { ANY, HOMES, ZERO, COPIED } placement;
    enum { TIMED, TIMELESS } time;
    enum { NO, YES, OWN } journalled, addresses;
    enum kv_cf family;
} types[] = {
#define PROTO(member) &pr_wire_row_##member, 0
#define LE64(member) NULL, sizeof((struct pr_row *)0)->member
#define BYTES NULL, 0
#define ROW(kind, family, key, codec, placement, time, journalled, addresses, hook)                                    \
    {key, codec, placement, time, journalled, addresses, KV_##family},
#include "scheduler/storage/queue/rows.inc"
    [ROW_UNKNOWN] = {"*", BYTES, ANY, TIMED, NO, NO, KV_GATE},
};

enum { VALUE_AT = offsetof(struct pr_row, bytes) };

enum kv_cf pr_row_family(enum pr_row_kind kind) { return types[kind].family; }

struct pr_slice pr_row_prefix(enum pr_row_kind kind)
{
    return pr_slice(types[kind].key, strcspn(types[kind].key, "*"));
}

struct pr_slice pr_row_key(enum pr_row_kind kind, struct pr_slice name, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_add(out, pr_row_prefix(kind));
    pr_buf_add(out, name);
    return pr_buf_slice(out);
}

struct pr_slice pr_row_keys_end(enum pr_row_kind kind, struct pr_buf *out)
{
    struct pr_slice prefix = pr_row_prefix(kind);
    pr_buf_clear(out);
    pr_buf_add(out, pr_slice_head(prefix, prefix.len - 1));
    pr_buf_char(out, (char)(prefix.ptr[prefix.len - 1] + 1));
    return pr_buf_slice(out);
}

struct pr_slice pr_row_name(enum pr_row_kind kind, struct pr_slice key)
{
    return pr_slice_from(key, pr_row_prefix(kind).len);
}

static struct pr_slice key_of(enum pr_row_kind kind, struct pr_slice name, struct pr_arena *arena)
{
    struct pr_buf key = {0};
    pr_assert(types[kind].family == KV_GATE);
    pr_row_key(kind, name, &key);
    return pr_arena_take(arena, &key);
}

struct pr_row pr_row_at(struct pr_slice key, struct pr_slice bytes)
{
    for (enum pr_row_kind kind = 0;; kind++) {
        struct pr_slice prefix = pr_row_prefix(kind);
        if (types[kind].family == KV_GATE && pr_slice_starts(key, prefix) &&
            (key.len == prefix.len || prefix.ptr[prefix.len] == '*'))
            return (struct pr_row){kind, pr_slice_from(key, prefix.len), bytes.len == 0, .key = key, .bytes = bytes};
    }
}

bool pr_row_belongs(enum pr_row_kind kind, uint32_t shard, uint32_t n_homes)
{
    return types[kind].placement == ANY || shard < (types[kind].placement == HOMES ? n_homes : 1);
}

bool pr_row_is_copied(enum pr_row_kind kind) { return types[kind].placement == COPIED; }

bool pr_row_is_journalled(enum pr_row_kind kind) { return types[kind].journalled == YES; }

bool pr_row_holds_addresses(enum pr_row_kind kind) { return types[kind].addresses == YES; }

/* ---- values ---- */

static struct pr_slice encode(const struct pr_row *row, struct pr_arena *arena)
{
    const struct row_type *t = &types[row->kind];
    const void *value = (const char *)row + VALUE_AT;
    struct pr_buf out = {0};
    if (t->proto != NULL)
        return pr_wire_row_encode(t->proto, value, arena);
    for (size_t i = 0; i < t->le64_bytes / sizeof(uint64_t); i++)
        pr_buf_le64(&out, ((const uint64_t *)value)[i]);
    return t->le64_bytes > 0 ? pr_arena_take(arena, &out) : pr_arena_dup(arena, row->bytes);
}

static void decode(struct pr_row *row, struct pr_slice in, struct pr_arena *arena)
{
    const struct row_type *t = &types[row->kind];
    void *value = memset((char *)row + VALUE_AT, 0, sizeof *row - VALUE_AT);
    row->malformed = t->proto != NULL ? pr_wire_row_decode(t->proto, in, arena, value) != 0 : in.len < t->le64_bytes;
    for (size_t i = 0; !row->malformed && i < t->le64_bytes / sizeof(uint64_t); i++)
        (void)!pr_get_le64(&in, (uint64_t *)value + i);
    if (t->proto == NULL && t->le64_bytes == 0)
        row->bytes = in;
}

struct cmd pr_row_command(const struct pr_row *row, struct pr_arena *arena)
{
    return (struct cmd){
        .type = row->gone ? CMD_GATE_DEL : CMD_GATE_PUT,
        .gate = {key_of(row->kind, row->name, arena), row->gone ? PR_SLICE_LIT("") : encode(row, arena)}};
}

bool pr_row_of_command(const struct cmd *c, struct pr_arena *arena, struct pr_row *ret)
{
    if (c->type != CMD_GATE_PUT && c->type != CMD_GATE_DEL)
        return false;
    *ret = pr_row_at(c->gate.key, PR_SLICE_LIT(""));
    ret->gone = c->type == CMD_GATE_DEL;
    if (!ret->gone)
        decode(ret, c->gate.value, arena);
    return true;
}

/* ---- reads ---- */

int pr_row_read(struct stage *s, struct pr_row *row, struct pr_arena *arena)
{
    struct pr_buf value = {0};
    row->key = key_of(row->kind, row->name, arena);
    int rc = pr_qread_gate(s, row->key, &value);
    decode(row, pr_arena_take(arena, &value), arena);
    return rc == 0 && row->malformed ? PR_ECORRUPT : rc;
}

uint64_t pr_row_number(struct stage *s, enum pr_row_kind kind)
{
    struct pr_arena arena = {0};
    struct pr_row row = {.kind = kind};
    (void)!pr_row_read(s, &row, &arena);
    pr_arena_fini(&arena);
    return row.number;
}

struct each {
    enum pr_row_kind kind;
    pr_row_fn fn;
    void *data;
};

static bool on_row(void *data, struct pr_slice key, struct pr_slice value)
{
    const struct each *e = data;
    struct pr_arena arena = {0};
    struct pr_row row = {e->kind, pr_row_name(e->kind, key), .key = key};
    decode(&row, value, &arena);
    bool more = e->fn(e->data, &row);
    pr_arena_fini(&arena);
    return more;
}

int pr_rows_each(struct stage *s, enum pr_row_kind kind, const char *under, pr_row_fn fn, void *data)
{
    struct pr_arena arena = {0};
    int rc = pr_qread_gates(s, key_of(kind, pr_slice_str(under), &arena), on_row, &(struct each){kind, fn, data});
    pr_arena_fini(&arena);
    return rc;
}

static bool until_timed(void *data, struct pr_slice key, struct pr_slice value)
{
    bool *timed = data;
    *timed = types[pr_row_at(key, value).kind].time == TIMED;
    return !*timed;
}

bool pr_rows_any_timed(struct stage *s)
{
    bool timed = false;
    return pr_qread_gates(s, PR_SLICE_LIT(""), until_timed, &timed) != 0 || timed;
}

/* ---- copies ---- */

struct comparison {
    enum pr_row_kind kind;
    struct stage *other;
    bool in_copy;
    struct pr_arena *arena;
    struct pr_row_changes *out;
    int rc;
};

/* Values are not decoded, so a copy keeps the fields of later versions. */
static bool compare_row(void *data, struct pr_slice key, struct pr_slice value)
{
    struct comparison *c = data;
    struct pr_buf other = {0};
    if (c->out->n == ROW_CHANGES_MAX || c->out->bytes >= ROW_CHANGES_BYTES || pr_row_at(key, value).kind != c->kind)
        return false;
    int rc = pr_qread_gate(c->other, key, &other);
    if (rc == PR_ENOTFOUND || (rc == 0 && !c->in_copy && !pr_slice_eq(value, pr_buf_slice(&other)))) {
        value = c->in_copy ? PR_SLICE_LIT("") : pr_arena_dup(c->arena, value);
        c->out->bytes += key.len + value.len;
        c->out->gone[c->out->n] = c->in_copy;
        c->out->of[c->out->n++] = (struct cmd_gate){pr_arena_dup(c->arena, key), value};
    }
    pr_buf_fini(&other);
    c->rc = rc == PR_ENOTFOUND ? 0 : rc;
    return c->rc == 0;
}

int pr_rows_compare(struct stage *original, struct stage *copy, enum pr_row_kind kind, struct pr_arena *arena,
                    struct pr_row_changes *out)
{
    struct comparison written = {kind, copy, false, arena, out, 0}, deleted = {kind, original, true, arena, out, 0};
    PR_TRY(pr_qread_gates(original, pr_row_prefix(kind), compare_row, &written));
    PR_TRY(pr_qread_gates(copy, pr_row_prefix(kind), compare_row, &deleted));
    return written.rc != 0 ? written.rc : deleted.rc;
}
