/* combined.h - look-ups in tables that ask other tables in turn (first, union, pipe); inside common/table only.
 *
 * Owns: the look-ups under way. Thread: that of the tables. Errors: if one table fails, the whole look-up does. */
#ifndef PR_TABLE_COMBINED_H
#define PR_TABLE_COMBINED_H

#include "common/base/map.h"
#include "common/table/table.h"

struct table_combiner {
    struct pr_tables *tables;
    const struct pr_config *config;
    struct pr_map waiting; /* by id */
};

/* Like pr_table_find: returns the id, or 0 if it has called back already. */
uint64_t pr_combiner_find(struct table_combiner *c, uint64_t id, const struct pr_conf_table *conf, struct pr_slice key,
                          pr_table_fn fn, void *data);
void pr_combiner_cancel(struct table_combiner *c, uint64_t id);
/* For tables that close, and so cancel their own look-ups. */
void pr_combiner_fini(struct table_combiner *c);

#endif
