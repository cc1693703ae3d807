/* level.h - the feature level (common/wire/version.h) that this node agrees to. Thread: any. */
#ifndef PR_SCHEDULER_MEMBER_LEVEL_H
#define PR_SCHEDULER_MEMBER_LEVEL_H

#include "common/base/alloc.h"
#include "common/conf/config.h"
#include "common/wire/version.h"

enum { LEVEL_OF_0_3 = WIRE_LEVEL_STATISTICS, LEVEL_OF_0_4 = WIRE_LEVEL_SERVICE, LEVEL_OF_0_5 = WIRE_LEVEL_REFUSALS };

/* The highest level that the release in rollback_to can read. */
static inline uint32_t sched_level_ceiling(const struct pr_config *c)
{
    static const struct {
        const char *release;
        uint32_t level;
    } levels[] = {{"0.3.0", LEVEL_OF_0_3}, {"0.4.0", LEVEL_OF_0_4}, {"0.5.0", LEVEL_OF_0_5}};
    for (size_t i = 0; i < PR_ARRAY_LEN(levels); i++)
        if (pr_slice_eq_str(pr_slice_str(c->rollback_to), levels[i].release))
            return levels[i].level;
    return WIRE_FEATURE_LEVEL;
}

/* c: as it was at the start. A reload must not finalize: during a rollback the old configuration arrives first.
 * reached: the level of its data, which rollback_to cannot lower again. */
static inline uint32_t sched_level_allowed(const struct pr_config *c, uint32_t reached)
{
    uint32_t ceiling = sched_level_ceiling(c);
    return PR_MAX(reached, ceiling);
}

#endif
