/* Reads of rows whose keys are names: the gate's and notes. Keys can be longer than struct key. */
#include "scheduler/storage/queue/queue_read_internal.h"
#include "scheduler/storage/queue/records.h"
#include "scheduler/storage/queue/rows.h"

int pr_qread_gate(struct stage *s, struct pr_slice key, struct pr_buf *out)
{
    struct pr_slice row;
    pr_stage_lock(s);
    int err = pr_stage_peek(s, KV_GATE, key, &row);
    if (err == 0)
        pr_buf_add(out, row);
    pr_stage_unlock(s);
    return err;
}

int pr_qread_note(struct stage *s, struct pr_slice key, uint64_t now_ms, struct pr_buf *value, struct pr_qread_note *ret)
{
    struct pr_buf name = {0};
    struct pr_slice row, text;
    struct pr_qread_note n;
    pr_row_key(ROW_NOTE, key, &name);
    pr_stage_lock(s);
    int err = pr_stage_peek(s, pr_row_family(ROW_NOTE), pr_buf_slice(&name), &row);
    if (err == 0)
        err = pr_rec_note_decode(row, &n, &text);
    if (err == 0 && n.until_ms <= now_ms)
        err = PR_ENOTFOUND;
    if (err == 0) {
        pr_buf_add(value, text);
        *ret = n;
    }
    pr_stage_unlock(s);
    pr_buf_fini(&name);
    return err;
}

/* Keys of these rows can be longer than struct key, so the position is kept in a buffer, which is used up. */
typedef bool (*named_fn)(void *data, struct pr_slice key, struct pr_slice value, int *ret_err);
static int scan_named(struct stage *s, enum kv_cf cf, struct pr_buf *from, struct pr_slice prefix, named_fn on_row, void *data)
{
    bool go_on = true;
    int err = 0;
    while (go_on && err == 0) {
        struct qread_row rows[QREAD_STEP];
        struct pr_arena arena = {0};
        size_t n;
        err = pr_qread_rows(s, cf, pr_buf_slice(from), PR_SLICE_LIT(""), QREAD_STEP, &arena, rows, &n);
        for (size_t i = 0; err == 0 && go_on && i < n; i++)
            go_on = pr_slice_starts(rows[i].key, prefix) && on_row(data, rows[i].key, rows[i].value, &err);
        go_on = go_on && n == QREAD_STEP;
        if (go_on) {
            pr_buf_clear(from);
            pr_buf_add(from, rows[n - 1].key);
            pr_buf_char(from, '\0');
        }
        pr_arena_fini(&arena);
    }
    pr_buf_fini(from);
    return err;
}

struct gates_ctx {
    qread_gate_fn fn;
    void *data;
};

static bool on_gate(void *data, struct pr_slice key, struct pr_slice value, int *ret_err)
{
    const struct gates_ctx *c = data;
    (void)ret_err;
    return c->fn(c->data, key, value);
}

int pr_qread_gates(struct stage *s, struct pr_slice prefix, qread_gate_fn on_row, void *data)
{
    struct gates_ctx c = {on_row, data};
    struct pr_buf from = {0};
    pr_buf_add(&from, prefix);
    return scan_named(s, KV_GATE, &from, prefix, on_gate, &c);
}

struct notes_ctx {
    qread_note_fn fn;
    void *data;
    uint64_t now_ms;
};

static bool on_note(void *data, struct pr_slice key, struct pr_slice row, int *ret_err)
{
    const struct notes_ctx *c = data;
    struct pr_slice name = pr_row_name(ROW_NOTE, key), value;
    struct pr_qread_note n;
    *ret_err = pr_rec_note_decode(row, &n, &value);
    return *ret_err == 0 && (n.until_ms <= c->now_ms || c->fn(c->data, name, value, &n));
}

int pr_qread_notes(struct stage *s, struct pr_slice prefix, struct pr_slice from, uint64_t now_ms, qread_note_fn on_row, void *data)
{
    struct notes_ctx c = {on_row, data, now_ms};
    struct pr_buf first = {0}, start = {0};
    pr_row_key(ROW_NOTE, prefix, &first);
    pr_row_key(ROW_NOTE, pr_slice_cmp(from, prefix) > 0 ? from : prefix, &start);
    int err = scan_named(s, pr_row_family(ROW_NOTE), &start, pr_buf_slice(&first), on_note, &c);
    pr_buf_fini(&first);
    return err;
}
