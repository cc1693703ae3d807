/* The same bytes as a reply, as pages of cells and as a catalog. */
#include "common/base/assert.h"
#include "common/delivery/replies/pattern.h"
#include "scheduler/stats/core/catalog.h"
#include "scheduler/stats/core/cells.h"
#include "scheduler/stats/core/figures.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool take(void *data, struct stats_cell cell)
{
    struct stats_fact fact;
    struct stats_figures figures = {0};
    sched_stats_figures_add(&figures, cell.figures);
    if (sched_stats_fact_read(cell.key, &fact) || sched_stats_key_read(cell.key, &fact.names))
        sched_stats_cells_add(data, cell);
    return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct pr_slice in = pr_slice(data, size);
    struct pr_buf out = {0};
    struct stats_cells cells = {0}, again = {0};
    struct stats_catalog catalog;
    struct stats_merge merge;

    pr_reply_pattern(in, &out);
    pr_assert(out.len <= PR_REPLY_PATTERN_MAX && pr_utf8_valid(pr_buf_slice(&out)));
    for (size_t i = 0; i < out.len; i++)
        pr_assert(out.ptr[i] != '@' && !pr_is_ctl(out.ptr[i]));

    (void)!sched_stats_pages_read(in, PR_SLICE_LIT(""), take, &cells);
    sched_stats_cells_sort(&cells);
    (void)sched_stats_cells_trim(&cells, size / 2);
    (void)sched_stats_cells_page(&cells, 0, SIZE_MAX, &out);
    pr_assert(sched_stats_pages_read(pr_buf_slice(&out), PR_SLICE_LIT(""), take, &again) == 0 && again.n == cells.n);

    if (sched_stats_catalog_decode(in, &catalog) == 0 && sched_stats_next_merge(&catalog, 1000000, 1 << 24, &merge))
        pr_assert(merge.n > 0 && merge.n <= STATS_INPUTS_MAX);
    sched_stats_catalog_fini(&catalog);
    sched_stats_cells_fini(&cells);
    sched_stats_cells_fini(&again);
    pr_buf_fini(&out);
    return 0;
}
