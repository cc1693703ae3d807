/* level.h - the feature level (common/wire/version.h) that this node agrees to. Thread: any. */
#ifndef PR_SCHEDULER_MEMBER_LEVEL_H
#define PR_SCHEDULER_MEMBER_LEVEL_H

#include "common/base/alloc.h"
#include "common/conf/config.h"
#include "common/wire/version.h"

enum { LEVEL_OF_0_6 = 18 };

/* The highest level that the release in rollback_to can read. */
static inline uint32_t sched_level_ceiling(const struct pr_config *c)
{
    return pr_slice_eq_str(pr_slice_str(c->rollback_to), "0.6.0") ? LEVEL_OF_0_6 : WIRE_FEATURE_LEVEL;
}

/* c: as it was at the start. A reload must not finalize: during a rollback the old configuration arrives first.
 * reached: the level of its data, which rollback_to cannot lower again. */
static inline uint32_t sched_level_allowed(const struct pr_config *c, uint32_t reached)
{
    uint32_t ceiling = sched_level_ceiling(c);
    return PR_MAX(reached, ceiling);
}

#endif
