/* fsm_held.c - the number of held messages and their octets. The octets are stored in a separate row, together with the
 * number they belong to. Versions that do not know this row leave it outdated; the numbers then differ, and the octets
 * are counted again. */
#include "common/base/alloc.h"
#include "scheduler/storage/queue/apply/fsm_internal.h"

void pr_held_count(struct fsm *f, const struct fsm_msg *m, bool held)
{
    struct pr_fsm_counters *c = &f->counters.shown;
    if (held)
        pr_fsm_note_edit(f, m->id, FSM_EDIT_HELD);
    c->held += held ? 1 : UINT64_MAX;
    c->held_bytes = held ? c->held_bytes + m->rec.size_bytes : c->held_bytes - PR_MIN(c->held_bytes, m->rec.size_bytes);
}

void pr_fsm_set_held(struct fsm *f, struct fsm_msg *m, bool held)
{
    if (m->rec.held != held && m->rec.n_held == 0)
        pr_held_count(f, m, held);
    m->rec.held = held;
}

void pr_fsm_set_held_recipients(struct fsm *f, struct fsm_msg *m, uint32_t n)
{
    if ((m->rec.n_held > 0) != (n > 0) && !m->rec.held)
        pr_held_count(f, m, n > 0);
    m->rec.n_held = n;
}

void pr_held_encode(const struct pr_fsm_counters *c, struct pr_buf *out)
{
    pr_buf_clear(out);
    pr_buf_le64(out, c->held);
    pr_buf_le64(out, c->held_bytes);
}

static bool decode(struct pr_fsm_counters *c, struct pr_slice row)
{
    uint64_t held;
    return pr_get_le64(&row, &held) == 0 && held == c->held && pr_get_le64(&row, &c->held_bytes) == 0 && row.len == 0;
}

static int count_all(struct fsm *f)
{
    struct stage_iter *it = pr_stage_iter_new(f->stage, KV_MSG, PR_SLICE_LIT(""), PR_SLICE_LIT(""));
    int err = 0;
    f->counters.shown.held_bytes = 0;
    for (; err == 0 && pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct rec_msg m;
        err = pr_rec_msg_decode(pr_stage_iter_value(it), &m);
        if (err == 0 && fsm_has_hold(&m))
            f->counters.shown.held_bytes += m.size_bytes;
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

int pr_held_load(struct fsm *f)
{
    struct key k = pr_key_held();
    struct pr_slice row;
    int err = pr_stage_get(f->stage, KV_META, key_slice(&k), &row);
    if (err == 0 && decode(&f->counters.shown, row))
        return 0;
    f->counters.shown.held_bytes = 0;
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    return f->counters.shown.held == 0 ? 0 : count_all(f);
}
