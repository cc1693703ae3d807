#include "scheduler/storage/queue/suppress_index.h"

#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/tenant_mail.h"

static struct pr_slice pair_key(enum pr_row_kind kind, struct pr_slice first, struct pr_slice second,
                                struct pr_arena *arena)
{
    struct pr_buf key = {0};
    pr_row_key(kind, first, &key);
    pr_buf_u8(&key, 0);
    pr_buf_add(&key, second);
    return pr_arena_take(arena, &key);
}

/* These two need the lock. */
static int peek_space(struct stage *s, struct pr_slice key, uint64_t *ret)
{
    struct pr_slice row;
    int err = pr_stage_peek(s, KV_DEDUP, key, &row);
    *ret = 0;
    if (err == 0 && pr_get_le64(&row, ret) != 0)
        return PR_ECORRUPT;
    return err == PR_ENOTFOUND ? 0 : err;
}

static struct pr_slice first_uncovered(struct stage *s)
{
    struct pr_slice key;
    bool begun = pr_stage_peek(s, KV_GATE, pr_row_prefix(ROW_SUPPRESSION_CURSOR), &key) == 0;
    return begun ? key : pr_row_prefix(ROW_SUPPRESSION);
}

/* ---- writing ---- */

static int move_space(struct fsm *f, struct pr_slice tenant, uint64_t less, uint64_t more)
{
    struct pr_buf key = {0}, value = {0};
    uint64_t old;
    int err = peek_space(f->stage, pr_row_key(ROW_SUPPRESSION_SPACE, tenant, &key), &old);
    uint64_t sum = old - PR_MIN(old, less) + more;
    pr_buf_le64(&value, sum);
    if (err == 0 && sum > 0)
        pr_stage_put(f->stage, KV_DEDUP, pr_buf_slice(&key), pr_buf_slice(&value));
    else if (err == 0 && old > 0)
        pr_stage_remove(f->stage, KV_DEDUP, pr_buf_slice(&key));
    pr_buf_fini(&key);
    pr_buf_fini(&value);
    return err;
}

static uint64_t space_of(struct pr_slice key, size_t bytes)
{
    return bytes == 0 ? 0 : SUPPRESS_ROW_OVERHEAD + 2 * key.len + bytes;
}

static int index_row(struct fsm *f, struct pr_slice key, size_t old_bytes, size_t new_bytes)
{
    struct mail_suppression e;
    PR_TRY(pr_suppress_key_parse(key, &e));
    if (e.tenant.len == 0 || old_bytes == new_bytes)
        return 0;
    struct pr_slice owned = pair_key(ROW_SUPPRESSION_OWNED, e.tenant, e.address, &f->arena);
    if (old_bytes == 0)
        pr_stage_put(f->stage, KV_DEDUP, owned, PR_SLICE_LIT(""));
    if (new_bytes == 0)
        pr_stage_remove(f->stage, KV_DEDUP, owned);
    PR_TRY(move_space(f, e.tenant, space_of(key, old_bytes), space_of(key, new_bytes)));
    return move_space(f, PR_SLICE_LIT(""), space_of(key, old_bytes), space_of(key, new_bytes));
}

int pr_suppress_index_change(struct fsm *f, struct pr_slice key, size_t old_bytes, size_t new_bytes)
{
    bool covered = pr_fsm_indexed(f) != 0 || pr_slice_cmp(key, first_uncovered(f->stage)) < 0;
    return covered ? index_row(f, key, old_bytes, new_bytes) : 0;
}

struct uncovered {
    struct pr_slice *keys;
    size_t *bytes, n;
};

static int read_uncovered(struct stage *s, size_t max, struct pr_arena *arena, struct uncovered *ret)
{
    struct pr_buf end = {0};
    struct stage_iter *it = pr_stage_iter_new(s, KV_DEDUP, first_uncovered(s), pr_row_keys_end(ROW_SUPPRESSION, &end));
    *ret = (struct uncovered){.keys = pr_arena_alloc(arena, max * sizeof *ret->keys),
                              .bytes = pr_arena_alloc(arena, max * sizeof *ret->bytes)};
    for (; ret->n < max && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        ret->keys[ret->n] = pr_arena_dup(arena, pr_stage_iter_key(it));
        ret->bytes[ret->n++] = pr_stage_iter_value(it).len;
    }
    int err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    pr_buf_fini(&end);
    return err;
}

int pr_suppress_index_build(struct fsm *f, size_t n_rows, bool *ret_complete)
{
    struct uncovered rows;
    *ret_complete = true;
    if (pr_fsm_indexed(f) != 0)
        return 0;
    PR_TRY(read_uncovered(f->stage, n_rows + 1, &f->arena, &rows));
    for (size_t i = 0; i < PR_MIN(rows.n, n_rows); i++)
        PR_TRY(index_row(f, rows.keys[i], 0, rows.bytes[i]));
    *ret_complete = rows.n <= n_rows;
    if (!*ret_complete)
        pr_stage_put(f->stage, KV_GATE, pr_row_prefix(ROW_SUPPRESSION_CURSOR), rows.keys[n_rows]);
    else if (!pr_slice_eq(first_uncovered(f->stage), pr_row_prefix(ROW_SUPPRESSION)))
        pr_stage_remove(f->stage, KV_GATE, pr_row_prefix(ROW_SUPPRESSION_CURSOR));
    return 0;
}

/* ---- reading ---- */

int pr_suppress_index_probe(struct stage *s, size_t n_rows)
{
    struct pr_arena arena = {0};
    struct uncovered rows;
    if (pr_row_number(s, ROW_INDEXED) != 0)
        return 0;
    pr_stage_lock(s);
    int err = read_uncovered(s, n_rows + 1, &arena, &rows);
    pr_stage_unlock(s);
    pr_arena_fini(&arena);
    return err;
}

int pr_suppress_space(struct stage *s, struct pr_slice tenant, uint64_t *ret_bytes)
{
    struct pr_buf key = {0};
    pr_stage_lock(s);
    int err = peek_space(s, pr_row_key(ROW_SUPPRESSION_SPACE, tenant, &key), ret_bytes);
    pr_stage_unlock(s);
    pr_buf_fini(&key);
    return err;
}

struct tenant_scan {
    struct pr_slice tenant;
    uint64_t now_ms;
    suppress_entry_fn fn;
    void *data;
    bool go_on;
};

static int scan_step(struct stage *s, struct tenant_scan *x, struct pr_buf *cursor, struct pr_arena *arena)
{
    struct qread_row rows[QREAD_STEP];
    struct mail_suppression at = {0};
    size_t n = 0, i = 0;
    if (cursor->len > 0)
        PR_TRY(pr_suppress_key_parse(pr_buf_slice(cursor), &at));
    at.address.len += pr_slice_cmp(at.tenant, x->tenant) > 0; /* with its NUL, it sorts after the address itself */
    struct pr_slice from = pair_key(ROW_SUPPRESSION_OWNED, x->tenant, at.address, arena);
    struct pr_slice to = pair_key(ROW_SUPPRESSION_OWNED, x->tenant, PR_SLICE_LIT("\xff"), arena);
    PR_TRY(pr_qread_rows(s, KV_DEDUP, from, to, QREAD_STEP, arena, rows, &n));
    for (; x->go_on && i < n; i++) {
        struct pr_slice key = pair_key(ROW_SUPPRESSION, pr_slice_from(rows[i].key, to.len - 1), x->tenant, arena);
        PR_TRY(pr_suppress_read_row(s, key, x->now_ms, x->fn, x->data, &x->go_on));
        pr_buf_clear(cursor);
        pr_buf_add(cursor, key);
        pr_buf_u8(cursor, 0);
    }
    if (i == n && n < QREAD_STEP) {
        pr_buf_clear(cursor);
        x->go_on = false;
    }
    return 0;
}

int pr_suppress_scan_tenant(struct stage *s, struct pr_slice tenant, struct pr_buf *cursor, size_t max_rows,
                            uint64_t now_ms, suppress_entry_fn fn, void *data)
{
    struct tenant_scan x = {tenant, now_ms, fn, data, true};
    int err = 0;
    if (pr_row_number(s, ROW_INDEXED) == 0)
        return pr_suppress_scan(s, PR_SLICE_LIT(""), cursor, max_rows, now_ms, fn, data);
    for (size_t seen = 0; err == 0 && x.go_on && seen < max_rows; seen += QREAD_STEP) {
        struct pr_arena arena = {0};
        err = scan_step(s, &x, cursor, &arena);
        pr_arena_fini(&arena);
    }
    return err;
}
