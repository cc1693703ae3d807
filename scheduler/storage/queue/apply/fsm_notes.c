/* fsm_notes.c - what ingress nodes have learned about clients, such as who has passed a test: short values by key that end by themselves.
 *
 * Each note has a second row under the time of its end. Ended notes are removed, a few at a time, whenever others are
 * written; readers leave them out until then. If a shard has more than the leader wants to keep, those go that would end
 * first: of a flood of strangers that is what was learned of the strangers. */
#include "common/base/alloc.h"
#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "scheduler/storage/queue/rows.h"

enum { DROP_MIN = 64 }; /* and two for each note that is written, so that they cannot pile up */

static struct pr_slice key_of(struct fsm *f, struct pr_slice name)
{
    return pr_row_key(ROW_NOTE, name, &f->name);
}

static struct pr_slice end_of(struct fsm *f, uint64_t until_ms, struct pr_slice name)
{
    pr_row_key(ROW_NOTE_END, PR_SLICE_LIT(""), &f->name);
    pr_buf_be64(&f->name, until_ms);
    pr_buf_add(&f->name, name);
    return pr_buf_slice(&f->name);
}

static void write_note(struct fsm *f, const struct cmd_note *x, bool exists)
{
    const struct pr_qread_note n = {.written_ms = x->written_ms, .until_ms = x->until_ms};
    pr_rec_note_encode(&n, x->value, &f->record);
    if (exists)
        pr_stage_put(f->stage, pr_row_family(ROW_NOTE), key_of(f, x->key), pr_buf_slice(&f->record));
    else
        pr_stage_insert(f->stage, pr_row_family(ROW_NOTE), key_of(f, x->key), pr_buf_slice(&f->record));
    pr_stage_insert(f->stage, pr_row_family(ROW_NOTE_END), end_of(f, x->until_ms, x->key), PR_SLICE_LIT(""));
    f->notes.n++;
    f->notes.from_ms = PR_MIN(f->notes.from_ms, x->until_ms);
}

static int apply_note(struct fsm *f, const struct cmd_note *x)
{
    struct pr_slice row, value;
    struct pr_qread_note old;
    int err = pr_stage_peek(f->stage, pr_row_family(ROW_NOTE), key_of(f, x->key), &row);
    bool exists = err == 0;
    if (exists)
        err = pr_rec_note_decode(row, &old, &value);
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    if (exists) {
        pr_stage_remove(f->stage, pr_row_family(ROW_NOTE_END), end_of(f, old.until_ms, x->key));
        f->notes.n--;
    }
    if (x->until_ms > f->now.ms)
        write_note(f, x, exists);
    else if (exists)
        pr_stage_remove(f->stage, pr_row_family(ROW_NOTE), key_of(f, x->key));
    return 0;
}

/* The names, in the entry's arena, of notes that must go. */
static int find_ended(struct fsm *f, uint32_t keep, size_t max, struct cmd_note *ret, size_t *ret_n)
{
    struct stage_iter *it = pr_stage_iter_new(f->stage, pr_row_family(ROW_NOTE_END), end_of(f, f->notes.from_ms, PR_SLICE_LIT("")),
                                              pr_row_keys_end(ROW_NOTE_END, &f->record));
    uint64_t n = f->notes.n;
    int err = 0;
    f->notes.from_ms = UINT64_MAX;
    for (*ret_n = 0; pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct cmd_note *x = &ret[*ret_n];
        x->key = pr_row_name(ROW_NOTE_END, pr_stage_iter_key(it));
        err = pr_get_be64(&x->key, &x->until_ms) == 0 ? 0 : PR_ECORRUPT;
        if (err != 0)
            break;
        f->notes.from_ms = x->until_ms;
        if (*ret_n == max || (x->until_ms > f->now.ms && n <= keep))
            break;
        x->key = pr_arena_dup(&f->arena, x->key);
        ++*ret_n;
        n--;
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

int pr_fsm_apply_notes(struct fsm *f, const struct cmd_notes *n)
{
    size_t max = DROP_MIN + 2 * (size_t)n->n, n_ended;
    struct cmd_note *ended = pr_arena_alloc(&f->arena, (max + 1) * sizeof *ended);
    f->notes.used = true;
    for (uint32_t i = 0; i < n->n; i++) {
        int err = apply_note(f, &n->items[i]);
        if (err != 0)
            return err;
    }
    int err = find_ended(f, n->keep, max, ended, &n_ended);
    for (size_t i = 0; err == 0 && i < n_ended; i++) {
        pr_stage_remove(f->stage, pr_row_family(ROW_NOTE_END), end_of(f, ended[i].until_ms, ended[i].key));
        pr_stage_remove(f->stage, pr_row_family(ROW_NOTE), key_of(f, ended[i].key));
        f->notes.n--;
    }
    return err;
}

void pr_notes_stamp(struct fsm *f)
{
    struct key k = pr_key_notes();
    if (!f->notes.used)
        return;
    pr_buf_clear(&f->record);
    pr_buf_le64(&f->record, f->notes.n);
    pr_stage_put(f->stage, KV_META, key_slice(&k), pr_buf_slice(&f->record));
}

int pr_notes_load(struct fsm *f)
{
    struct key k = pr_key_notes();
    struct pr_slice row;
    f->notes = (struct note_count){0};
    int err = pr_stage_get(f->stage, KV_META, key_slice(&k), &row);
    if (err != 0)
        return err == PR_ENOTFOUND ? 0 : err;
    f->notes.used = true;
    return pr_get_le64(&row, &f->notes.n) == 0 && row.len == 0 ? 0 : PR_ECORRUPT;
}
