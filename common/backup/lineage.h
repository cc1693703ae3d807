/* lineage.h - the clusters that have owned a storage, in that order, and which of them have copies of the same queue.
 *
 * A restored cluster inherits the *origin* of its source. Any other is its own origin. Releases up to 0.5.0 recorded
 * nothing, so their clusters all have the origin 0. The object `lineage` has a line "CLUSTER ORIGIN" for each owner.
 *
 * Owns: nothing. Thread and errors: as in storage.h. */
#ifndef PR_BACKUP_LINEAGE_H
#define PR_BACKUP_LINEAGE_H

#include "common/backup/storage.h"

enum { LINEAGE_MAX = 256 };

struct lineage {
    struct lineage_entry {
        uint64_t cluster_id, origin;
    } owners[LINEAGE_MAX];
    size_t n;
};

/* A missing or damaged object counts as empty. */
PR_MUST_USE int pr_lineage_read(struct pr_storage *s, struct lineage *ret, struct pr_buf *reterr);
PR_MUST_USE int pr_lineage_write(struct pr_storage *s, const struct lineage *l, struct pr_buf *reterr);

bool pr_lineage_has(const struct lineage *l, uint64_t cluster_id);
uint64_t pr_lineage_origin(const struct lineage *l, uint64_t cluster_id);
/* Makes the cluster the latest owner. source: the cluster whose queue it has, or 0. A known one keeps its origin. */
void pr_lineage_add(struct lineage *l, uint64_t cluster_id, uint64_t source);
/* Keeps only the later owners that have copies of its queue. */
void pr_lineage_keep_successors(struct lineage *l, uint64_t cluster_id);
/* For a cluster that has lost the storage: has another copy of its queue owned it since? */
bool pr_lineage_is_replaced(const struct lineage *l, uint64_t cluster_id);

#endif
