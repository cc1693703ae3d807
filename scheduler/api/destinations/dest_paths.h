/* dest_paths.h - the paths of one destination in its gate, one for each source, with what has been learned about them.
 * Owns: copies. Thread: one. */
#ifndef PR_SCHEDULER_API_DEST_PATHS_H
#define PR_SCHEDULER_API_DEST_PATHS_H

#include "common/base/arena.h"
#include "common/base/buf.h"
#include "scheduler/gate/gate.h"

extern const char *const sched_bound_names[GATE_BOUND_NR];

struct dest_paths {
    struct dest_path *first; /* in the arena */
    size_t n;
};

/* Returns the copy, which has no destination. Its other slices end with a NUL. */
const struct gate_path_info *sched_dest_paths_add(struct dest_paths *l, struct pr_arena *arena,
                                                  const struct gate_path_info *p);
/* The busiest path of those with the bound that holds back most mail, and their number. Suspensions and back-offs count
 * only if no path sends. NULL: there are no paths. */
const struct gate_path_info *sched_dest_paths_typical(const struct dest_paths *l, unsigned *ret_alike);
/* Writes the field "sources": back-offs first, then by learned connections, the fewest first. */
void sched_dest_paths_write(const struct dest_paths *l, struct pr_buf *out);

#endif
