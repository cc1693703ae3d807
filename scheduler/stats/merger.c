/* A large step takes several commands. The first lists the new segments as unused, so that they are removed if the last
 * never comes. Each command holds only while the catalog has the revision that the one before has given it. */
#include "scheduler/stats/merger.h"

#include <stdlib.h>

#include "common/base/array.h"

enum {
    COMMAND_BYTES = 128 * 1024, /* mail of shard 0 shares the log */
    UNUSED_KEPT_S = 30,         /* for queries that are still reading it */
    REMOVALS_MAX = 1000,
    REWRITES_MAX = 16, /* segments in one step */
    MEMORY_PART = 128, /* while they are sorted, cells take some twenty times their stored size */
};

struct output {
    struct stats_merge merge;
    struct stats_cells cells;
};

struct step {
    const struct stats_merger *m;
    struct stats_head head;
    struct stats_catalog catalog;
    uint64_t journal_to;
    struct pr_slice without; /* a tenant; empty: none */
    struct output *outputs;
    size_t n, cap;
    struct pr_buf edits, key, value;
};

static int commit(struct step *s, uint64_t revision)
{
    const struct cmd c = {
        .type = CMD_STATS,
        .stats = {CMD_STATS_EDIT, .from = s->head.revision, .to = revision, .bytes = pr_buf_slice(&s->edits)}};
    PR_TRY(s->m->commit(s->m->data, &c));
    s->head.revision = revision;
    pr_buf_clear(&s->edits);
    return 0;
}

static void edit(struct step *s, enum stats_edit what)
{
    pr_stats_edit_put(what, pr_buf_slice(&s->key), pr_buf_slice(&s->value), &s->edits);
}

static int commit_catalog(struct step *s, uint64_t revision)
{
    pr_buf_clear(&s->value);
    sched_stats_catalog_encode(&s->catalog, &s->value);
    pr_stats_catalog_key(&s->key);
    edit(s, STATS_EDIT_PUT);
    return commit(s, revision);
}

static void retire(const struct step *s, struct stats_segment *x)
{
    x->state = STATS_UNUSED;
    x->start_s = s->m->now_s;
}

/* The stored size of the cells that a step can hold. */
static uint64_t room_bytes(const struct step *s)
{
    return s->m->memory_bytes == 0 ? UINT64_MAX : s->m->memory_bytes / MEMORY_PART;
}

/* ---- reading ---- */

static struct output *add_output(struct step *s, struct stats_merge merge)
{
    PR_ARRAY_GROW(s->outputs, s->n, s->cap, 4);
    s->outputs[s->n] = (struct output){.merge = merge};
    return &s->outputs[s->n++];
}

static struct output *output_for(struct step *s, uint64_t time_s)
{
    enum stats_tier tier = sched_stats_finest_tier(time_s, s->m->safe_now_s);
    uint64_t start_s = sched_stats_period_start(tier, time_s);
    for (size_t i = s->n; i-- > 0;)
        if (s->outputs[i].merge.result.tier == tier && s->outputs[i].merge.result.start_s == start_s)
            return &s->outputs[i];
    return add_output(s, sched_stats_merge_into(&s->catalog, tier, start_s));
}

static bool take_cell(void *data, struct stats_cell cell)
{
    sched_stats_cells_add(data, cell);
    return cell.key.len > 0;
}

static int spread(struct step *s, struct stats_cell cell)
{
    struct stats_fact fact;
    if (!sched_stats_fact_read(cell.key, &fact))
        return PR_ECORRUPT;
    sched_stats_cells_add_fact(&output_for(s, fact.time_s)->cells, &fact, cell.figures, &s->key);
    return 0;
}

static int read_journal(struct step *s)
{
    struct stats_cells facts = {0};
    uint64_t end = PR_MIN(s->head.journal_end, s->journal_to + PR_MIN(room_bytes(s), STATS_JOURNAL_MAX_BYTES / 2));
    int rc = sched_stats_read_journal(s->m->zero, &s->journal_to, end, take_cell, &facts);
    sched_stats_cells_sort(&facts);
    for (size_t i = 0; rc == 0 && i < facts.n; i++)
        rc = spread(s, facts.items[i]);
    sched_stats_cells_fini(&facts);
    return rc;
}

/* ---- writing ---- */

static void drop_tenant(struct stats_cells *t, struct pr_slice tenant)
{
    size_t kept = 0;
    for (size_t i = 0; i < t->n; i++)
        if (!sched_stats_key_has_tenant(t->items[i].key, tenant))
            t->items[kept++] = t->items[i];
    t->n = t->sorted = kept;
}

static int write_segment(struct step *s, struct output *o)
{
    struct stats_segment *result = &o->merge.result;
    for (size_t i = 0; i < o->merge.n; i++) {
        const struct stats_segment *input = &s->catalog.items[o->merge.inputs[i]];
        PR_TRY(sched_stats_read_segment(s->m->zero, input->serial, PR_SLICE_LIT(""), take_cell, &o->cells));
        result->trimmed |= input->trimmed;
        if (o->cells.bytes > room_bytes(s)) {
            sched_stats_cells_sort(&o->cells);
            result->trimmed |= sched_stats_cells_trim(&o->cells, room_bytes(s));
        }
    }
    sched_stats_cells_sort(&o->cells);
    if (s->without.len > 0)
        drop_tenant(&o->cells, s->without);
    result->limit_bytes = sched_stats_segment_limit(result, s->m->size_bytes);
    result->trimmed |= sched_stats_cells_trim(&o->cells, result->limit_bytes);
    for (size_t i = 0; i < o->cells.n;) {
        i = sched_stats_cells_page(&o->cells, i, STATS_PAGE_BYTES, &s->value);
        pr_stats_page_key(result->serial, o->cells.items[i - 1].key, &s->key);
        edit(s, STATS_EDIT_PUT);
        result->bytes += s->value.len;
        if (s->edits.len >= COMMAND_BYTES)
            PR_TRY(commit(s, s->head.revision));
    }
    sched_stats_cells_fini(&o->cells);
    return 0;
}

static int write_outputs(struct step *s)
{
    size_t first = s->catalog.n;
    for (size_t i = 0; i < s->n; i++) {
        s->outputs[i].merge.result.serial = ++s->catalog.last_serial;
        sched_stats_catalog_add(&s->catalog, s->outputs[i].merge.result);
        retire(s, &s->catalog.items[first + i]);
    }
    PR_TRY(commit_catalog(s, ~s->m->random));
    for (size_t i = 0; i < s->n; i++) {
        const struct stats_merge *merge = &s->outputs[i].merge;
        PR_TRY(write_segment(s, &s->outputs[i]));
        s->catalog.items[first + i] = merge->result;
        for (size_t k = 0; k < merge->n; k++) {
            struct stats_segment *input = &s->catalog.items[merge->inputs[k]];
            if (input->tier == merge->result.tier)
                retire(s, input);
            else
                input->state = STATS_ROLLED_UP;
        }
    }
    return 0;
}

/* True if the catalog has changed. */
static bool remove_old(struct step *s)
{
    size_t kept = 0, removed = 0;
    bool expired = false;
    for (size_t i = 0; i < s->catalog.n; i++) {
        struct stats_segment x = s->catalog.items[i];
        if (sched_stats_has_expired(&x, s->m->safe_now_s)) {
            retire(s, &x);
            expired = true;
        }
        bool is_recent = x.start_s + UNUSED_KEPT_S > s->m->now_s && x.start_s < s->m->now_s + UNUSED_KEPT_S;
        if (x.state != STATS_UNUSED || is_recent || removed == REMOVALS_MAX) {
            s->catalog.items[kept++] = x;
            continue;
        }
        pr_stats_page_key(x.serial, PR_SLICE_LIT(""), &s->key);
        pr_stats_page_key(x.serial, STATS_AFTER_CELLS, &s->value);
        edit(s, STATS_EDIT_REMOVE);
        removed++;
    }
    s->catalog.n = kept;
    return expired || removed > 0;
}

/* Merges come before the journal. So under too much load the counting falls behind, and the size stays bounded. */
static int run(struct step *s)
{
    const struct stats_merger *m = s->m;
    struct stats_merge merge;
    PR_TRY(sched_stats_read_catalog(m->zero, &s->head, &s->catalog));
    s->journal_to = s->catalog.journal_from;
    if (sched_stats_next_merge(&s->catalog, m->now_s, m->size_bytes, &merge))
        (void)add_output(s, merge);
    else if (m->journal_is_due || s->head.journal_end - s->journal_to >= STATS_JOURNAL_MERGE_BYTES)
        PR_TRY(read_journal(s));
    if (s->n > 0)
        PR_TRY(write_outputs(s));
    if (s->journal_to > s->catalog.journal_from) {
        pr_stats_journal_key(s->catalog.journal_from, &s->key);
        pr_stats_journal_key(s->journal_to, &s->value);
        edit(s, STATS_EDIT_REMOVE);
        s->catalog.journal_from = s->journal_to;
    }
    return remove_old(s) || s->n > 0 || s->edits.len > 0 ? commit_catalog(s, m->random) : PR_ENOTFOUND;
}

static int by_serial(const void *a, const void *b)
{
    const struct stats_segment *x = a, *y = b;
    return (x->serial > y->serial) - (x->serial < y->serial);
}

/* A merge beside this one may carry the cells into a new segment, but that has a higher serial. */
static int run_removal(struct step *s, struct stats_removal *r)
{
    if (s->catalog.n > 0)
        qsort(s->catalog.items, s->catalog.n, sizeof *s->catalog.items, by_serial);
    for (size_t i = 0; i < s->catalog.n && s->n < REWRITES_MAX; i++) {
        const struct stats_segment *x = &s->catalog.items[i];
        bool has = false;
        if (x->state == STATS_UNUSED || x->serial <= r->clean_serial)
            continue;
        PR_TRY(sched_stats_segment_has_tenant(s->m->zero, x->serial, s->without, &has));
        if (has)
            (void)add_output(s,
                             (struct stats_merge){{.tier = x->tier, .start_s = x->start_s, .state = x->state}, {i}, 1});
        else if (s->n == 0)
            r->clean_serial = x->serial;
    }
    if (s->n == 0)
        return PR_ENOTFOUND;
    PR_TRY(write_outputs(s));
    return commit_catalog(s, s->m->random);
}

static int end_step(struct step *s, int rc)
{
    for (size_t i = 0; i < s->n; i++)
        sched_stats_cells_fini(&s->outputs[i].cells);
    pr_free(s->outputs);
    sched_stats_catalog_fini(&s->catalog);
    pr_buf_fini(&s->edits);
    pr_buf_fini(&s->key);
    pr_buf_fini(&s->value);
    return rc;
}

int sched_stats_merge_step(const struct stats_merger *m)
{
    struct step s = {.m = m};
    return end_step(&s, run(&s));
}

int sched_stats_remove_step(const struct stats_merger *m, struct pr_slice tenant, struct stats_removal *r)
{
    struct step s = {.m = m, .without = tenant};
    struct stats_merger of_journal = *m;
    of_journal.journal_is_due = true;
    int rc = sched_stats_read_catalog(m->zero, &s.head, &s.catalog);
    if (rc == 0 && r->journal_end == 0)
        r->journal_end = s.head.journal_end;
    if (rc != 0 || s.catalog.journal_from >= r->journal_end)
        return end_step(&s, rc != 0 ? rc : run_removal(&s, r));
    rc = sched_stats_merge_step(&of_journal);
    return end_step(&s, rc == PR_ENOTFOUND ? 0 : rc);
}
