/* cells.h - keys with their figures: a table in memory, and the pages in which it is stored.
 *
 * A page is a run of sorted cells: octets shared with the key before, length of the rest, length of the figures (three
 * varints), the rest of the key, the figures. Owns: copies. Thread: one at a time. */
#ifndef PR_SCHEDULER_STATS_CELLS_H
#define PR_SCHEDULER_STATS_CELLS_H

#include "common/base/arena.h"
#include "scheduler/stats/core/cubes.h"

struct stats_cell {
    struct pr_slice key, figures;
};

/* All zero is empty. */
struct stats_cells {
    struct stats_cell *items;
    size_t n, cap;
    size_t sorted; /* so many at the start */
    size_t bytes;  /* at least what their pages take */
    struct pr_arena arena;
};

void sched_stats_cells_add(struct stats_cells *t, struct stats_cell cell);
/* A cell for each cube of its subject. */
void sched_stats_cells_add_fact(struct stats_cells *t, const struct stats_fact *fact, struct pr_slice figures,
                                struct pr_buf *scratch);
/* Sorts them, and sums those with the same key. The three functions below need that. */
void sched_stats_cells_sort(struct stats_cells *t);
/* Drops cells (precedence.h) until the pages take about max_bytes. Returns a bit for each cube that lost some. */
unsigned sched_stats_cells_trim(struct stats_cells *t, uint64_t max_bytes);
/* The same for cells of the journal. */
void sched_stats_facts_trim(struct stats_cells *t, uint64_t max_bytes);
/* Replaces `out` by the page that begins at that cell and has just reached `bytes`. Returns the next cell. */
size_t sched_stats_cells_page(const struct stats_cells *t, size_t from, size_t bytes, struct pr_buf *out);
void sched_stats_cells_fini(struct stats_cells *t);

/* The cell is borrowed until the call returns. False: it is malformed. */
typedef bool (*stats_cell_fn)(void *data, struct stats_cell cell);
/* Calls back for the keys with this prefix. Several pages may follow each other. PR_ECORRUPT. */
PR_MUST_USE int sched_stats_pages_read(struct pr_slice pages, struct pr_slice prefix, stats_cell_fn fn, void *data);

#endif
