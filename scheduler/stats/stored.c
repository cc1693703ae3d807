#include "scheduler/stats/stored.h"

enum { LOCKED_BYTES = 112 * 1024 }; /* the shard waits while so much is read */

int sched_stats_read_catalog(struct stage *zero, struct stats_head *ret_head, struct stats_catalog *ret)
{
    struct pr_slice row;
    struct pr_buf key = {0}, copy = {0};
    *ret = (struct stats_catalog){0};
    pr_stage_lock(zero);
    int rc = pr_stats_head_read(zero, ret_head);
    if (rc == 0)
        rc = pr_stage_peek(zero, STATS_FAMILY, pr_stats_catalog_key(&key), &row);
    if (rc == 0)
        pr_buf_add(&copy, row);
    pr_stage_unlock(zero);
    if (rc == 0 || rc == PR_ENOTFOUND)
        rc = sched_stats_catalog_decode(pr_buf_slice(&copy), ret);
    pr_buf_fini(&key);
    pr_buf_fini(&copy);
    return rc;
}

int sched_stats_read_journal(struct stage *zero, uint64_t *offset, uint64_t end, stats_cell_fn fn, void *data)
{
    struct pr_buf key = {0}, copy = {0};
    int rc = 0;
    while (rc == 0 && *offset < end) {
        struct pr_slice row;
        pr_stats_journal_key(*offset, &key);
        pr_buf_clear(&copy);
        pr_stage_lock(zero);
        rc = pr_stage_peek(zero, STATS_FAMILY, pr_buf_slice(&key), &row);
        if (rc == 0)
            pr_buf_add(&copy, row);
        pr_stage_unlock(zero);
        if (rc == 0)
            rc = copy.len == 0 ? PR_ECORRUPT : sched_stats_pages_read(pr_buf_slice(&copy), PR_SLICE_LIT(""), fn, data);
        *offset += copy.len;
    }
    pr_buf_fini(&key);
    pr_buf_fini(&copy);
    return rc == PR_ENOTFOUND ? PR_EAGAIN : rc;
}

/* A page is filed under its last key, so the first one without the prefix is the last that is needed. Empties `from` at
 * the end. */
static int copy_pages(struct stage *zero, struct pr_slice prefix, struct pr_buf *from, struct pr_slice end,
                      struct pr_buf *pages)
{
    pr_buf_clear(pages);
    pr_stage_lock(zero);
    struct stage_iter *it = pr_stage_iter_new(zero, STATS_FAMILY, pr_buf_slice(from), end);
    pr_buf_clear(from);
    for (; pr_stage_iter_valid(it); pr_stage_iter_next(it)) {
        pr_buf_add(pages, pr_stage_iter_value(it));
        if (!pr_slice_starts(pr_stage_iter_key(it), prefix))
            break;
        if (pages->len >= LOCKED_BYTES) {
            pr_buf_add(from, pr_stage_iter_key(it));
            pr_buf_char(from, '\0');
            break;
        }
    }
    int rc = pr_stage_iter_error(it);
    pr_stage_iter_free(it);
    pr_stage_unlock(zero);
    return rc;
}

int sched_stats_read_segment(struct stage *zero, uint64_t serial, struct pr_slice prefix, stats_cell_fn fn, void *data)
{
    struct pr_buf first = {0}, from = {0}, end = {0}, pages = {0};
    pr_stats_page_key(serial, prefix, &first);
    pr_stats_page_key(serial, prefix, &from);
    pr_stats_page_key(serial, STATS_AFTER_CELLS, &end);
    int rc = 0;
    while (rc == 0 && from.len > 0) {
        rc = copy_pages(zero, pr_buf_slice(&first), &from, pr_buf_slice(&end), &pages);
        if (rc == 0)
            rc = sched_stats_pages_read(pr_buf_slice(&pages), prefix, fn, data);
    }
    pr_buf_fini(&first);
    pr_buf_fini(&from);
    pr_buf_fini(&end);
    pr_buf_fini(&pages);
    return rc;
}

/* ---- where a tenant is ---- */

struct search {
    struct pr_slice tenant;
    uint64_t until_s, now_s;
    bool found;
};

bool sched_stats_key_has_tenant(struct pr_slice key, struct pr_slice tenant)
{
    struct stats_names names = {0};
    return sched_stats_key_read(key, &names) && pr_slice_eq(names.of[STATS_TENANT], tenant);
}

static bool search_cell(void *data, struct stats_cell cell)
{
    struct search *s = data;
    s->found = s->found || sched_stats_key_has_tenant(cell.key, s->tenant);
    return true;
}

int sched_stats_segment_has_tenant(struct stage *zero, uint64_t serial, struct pr_slice tenant, bool *ret)
{
    struct search s = {.tenant = tenant};
    struct pr_buf prefix = {0};
    int rc = 0;
    for (unsigned cube = 0; cube < STATS_CUBES && rc == 0 && !s.found; cube++) {
        for (unsigned i = 0; i < sched_stats_cubes[cube].n; i++) {
            if (sched_stats_cubes[cube].dimensions[i] != STATS_TENANT)
                continue;
            sched_stats_key(cube, &(struct stats_names){.of[STATS_TENANT] = tenant}, i == 0, &prefix);
            rc = sched_stats_read_segment(zero, serial, pr_buf_slice(&prefix), search_cell, &s);
        }
    }
    pr_buf_fini(&prefix);
    *ret = s.found;
    return rc;
}

static bool search_fact(void *data, struct stats_cell cell)
{
    struct search *s = data;
    struct stats_fact fact;
    s->found = sched_stats_fact_read(cell.key, &fact) && pr_slice_eq(fact.names.of[STATS_TENANT], s->tenant);
    return !s->found;
}

static bool search_waiting(void *data, const struct pr_row *row)
{
    struct search *s = data;
    if (row->waiting.counted_s <= s->until_s && row->waiting.counted_s + STATS_WAITING_VALID_S > s->now_s)
        (void)!sched_stats_pages_read(row->waiting.page, PR_SLICE_LIT(""), search_fact, s);
    return !s->found;
}

bool sched_stats_shows_waiting(struct stage *zero, struct pr_slice tenant, uint64_t until_s, uint64_t now_s)
{
    struct search s = {tenant, until_s, now_s, false};
    return pr_rows_each(zero, ROW_WAITING, "", search_waiting, &s) != 0 || s.found;
}
