/* path_table.h - the paths that are known to be slow, and the flows that are watched for that. */
#ifndef PR_SCHEDULER_SHARD_PATH_TABLE_H
#define PR_SCHEDULER_SHARD_PATH_TABLE_H

#include "scheduler/shard/shard_flows.h"

struct shard_slow_paths {
    struct pr_map paths;    /* sched_shard_path_key -> struct slow_path */
    struct pr_list watched; /* flows, in the order in which they are looked at */
    pr_mono found;          /* the latest path */
};

uint64_t sched_shard_path_key(const char *destination, const struct pr_conf_source *source);
/* NULL: it is not in the table. */
struct slow_path *sched_shard_slow_path(const struct shard *s, const char *destination,
                                        const struct pr_conf_source *source);
/* Called whenever the flow is arranged. */
void sched_shard_slow_paths_list(struct shard *s, struct flow_entry *f, bool moved);
/* The flow is transactional, and its pool has several sources. */
static inline bool sched_shard_flow_is_watched(const struct flow_entry *f) { return pr_list_linked(&f->of_watched); }
/* The source has been found slow within that time. destination: the recipients' own. */
bool sched_shard_path_is_slow(struct shard *s, const char *destination, const struct pr_conf_source *source,
                              uint64_t within_ms);

#endif
