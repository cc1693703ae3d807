/* fsm_suppress.c - the suppression list (suppress_row.h), changed by items that were heard. It lies in the store only.
 *
 * Rows that have ended go a few at a time with each change, and many at a time with an item that names no recipient. Readers leave them out
 * until then. */
#include "scheduler/storage/queue/apply/fsm_internal.h"
#include "scheduler/storage/queue/suppress_index.h"

enum { SWEEP_FEW = 4, SWEEP_MANY = 1000 };

struct list {
    struct fsm *f;
    struct suppress_counts counts;
    struct pr_buf key, end;
    bool drops; /* the change names an entry that goes */
};

static struct pr_slice end_key(struct list *l, uint64_t end_ms, struct pr_slice key)
{
    pr_buf_clear(&l->end);
    pr_buf_add(&l->end, pr_row_prefix(ROW_SUPPRESSION_END));
    pr_buf_be64(&l->end, end_ms);
    pr_buf_add(&l->end, pr_row_name(ROW_SUPPRESSION, key));
    return pr_buf_slice(&l->end);
}

static void count_row(struct list *l, struct pr_slice key, const struct suppress_row_facts *facts, int64_t sign)
{
    l->counts.rows += (uint64_t)sign;
    l->counts.rows_of_all += pr_slice_find(key, '\0') == key.len - 1 ? (uint64_t)sign : 0;
    for (unsigned i = 0; i < MAIL_CAUSE_NR; i++)
        l->counts.entries[i] += (uint64_t)(sign * facts->entries[i]);
}

/* Of the row l->key. */
static int change_row(struct list *l, const struct mail_suppression *change)
{
    struct fsm *f = l->f;
    struct pr_slice key = pr_buf_slice(&l->key), old = PR_SLICE_LIT("");
    struct suppress_row_facts was, is;
    int err = pr_stage_peek(f->stage, pr_row_family(ROW_SUPPRESSION), key, &old);
    bool existed = err == 0;
    if (err != 0 && err != PR_ENOTFOUND)
        return err;
    PR_TRY(pr_suppress_row_facts(old, &was));
    PR_TRY((l->drops && change != NULL ? pr_suppress_row_drop : pr_suppress_row_merge)(old, change, f->now.ms, &f->record));
    PR_TRY(pr_suppress_row_facts(pr_buf_slice(&f->record), &is));
    if (pr_slice_eq(old, pr_buf_slice(&f->record)))
        return 0;
    PR_TRY(pr_suppress_index_change(f, key, old.len, f->record.len));
    if (existed)
        count_row(l, key, &was, -1);
    if (f->record.len == 0) {
        pr_stage_remove(f->stage, pr_row_family(ROW_SUPPRESSION), key);
    } else {
        pr_stage_put(f->stage, pr_row_family(ROW_SUPPRESSION), key, pr_buf_slice(&f->record));
        count_row(l, key, &is, 1);
    }
    if (was.first_end_ms != 0 && was.first_end_ms != is.first_end_ms)
        pr_stage_remove(f->stage, pr_row_family(ROW_SUPPRESSION_END), end_key(l, was.first_end_ms, key));
    if (is.first_end_ms != 0 && was.first_end_ms != is.first_end_ms) {
        pr_stage_insert(f->stage, pr_row_family(ROW_SUPPRESSION_END), end_key(l, is.first_end_ms, key), PR_SLICE_LIT(""));
        if (l->counts.first_end_ms == 0 || is.first_end_ms < l->counts.first_end_ms)
            l->counts.first_end_ms = is.first_end_ms;
    }
    return 0;
}

/* The names, in the entry's arena, of rows in which something has ended. Moves first_end_ms behind them. */
static int find_ended(struct list *l, size_t max, struct pr_slice *ret, size_t *ret_n)
{
    struct fsm *f = l->f;
    struct stage_iter *it =
        pr_stage_iter_new(f->stage, pr_row_family(ROW_SUPPRESSION_END), end_key(l, l->counts.first_end_ms, pr_row_prefix(ROW_SUPPRESSION)),
                          pr_row_key(ROW_SUPPRESSION_END, PR_SLICE_LIT("\xff"), &f->record));
    int err = 0;
    l->counts.first_end_ms = 0;
    for (*ret_n = 0; pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        struct pr_slice name = pr_row_name(ROW_SUPPRESSION_END, pr_stage_iter_key(it));
        uint64_t end_ms = 0;
        err = pr_get_be64(&name, &end_ms) == 0 ? 0 : PR_ECORRUPT;
        if (err != 0 || *ret_n == max || end_ms > f->now.ms) {
            l->counts.first_end_ms = end_ms;
            break;
        }
        ret[(*ret_n)++] = pr_arena_dup(&f->arena, name);
    }
    if (err == 0)
        err = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    return err;
}

static int sweep(struct list *l, size_t max)
{
    size_t n = 0;
    if (l->counts.first_end_ms == 0 || l->counts.first_end_ms > l->f->now.ms)
        return 0;
    struct pr_slice *names = pr_arena_alloc(&l->f->arena, max * sizeof *names);
    int err = find_ended(l, max, names, &n);
    for (size_t i = 0; err == 0 && i < n; i++) {
        pr_buf_clear(&l->key);
        pr_buf_add(&l->key, pr_row_prefix(ROW_SUPPRESSION));
        pr_buf_add(&l->key, names[i]);
        err = change_row(l, NULL);
    }
    return err;
}

static int change_list(struct list *l, const struct mail_suppression *e)
{
    struct fsm *f = l->f;
    struct pr_slice row;
    int err = pr_stage_peek(f->stage, KV_META, PR_SLICE_LIT(SUPPRESS_COUNTS), &row);
    if (err != PR_ENOTFOUND)
        PR_TRY(err != 0 ? err : pr_suppress_counts_decode(row, &l->counts));
    if (e->address.len > 0) {
        pr_suppress_key(e->address, e->tenant, &l->key);
        PR_TRY(change_row(l, e));
    }
    PR_TRY(sweep(l, e->address.len > 0 ? SWEEP_FEW : SWEEP_MANY));
    pr_buf_clear(&f->record);
    pr_suppress_counts_encode(&l->counts, &f->record);
    pr_stage_put(f->stage, KV_META, PR_SLICE_LIT(SUPPRESS_COUNTS), pr_buf_slice(&f->record));
    return 0;
}

int pr_fsm_suppress(struct fsm *f, const struct mail_heard *h)
{
    struct list l = {.f = f, .drops = h->elsewhere};
    struct mail_suppression e;
    if (!pr_mail_suppression_heard(h, &e))
        return 0;
    int err = change_list(&l, &e);
    pr_suppress_news_add(&f->listed, e.removed || l.drops ? PR_SLICE_LIT("") : e.address, &l.key);
    pr_buf_fini(&l.key);
    pr_buf_fini(&l.end);
    return err;
}

const struct suppress_news *pr_fsm_suppress_news(const struct fsm *f) { return &f->listed; }
