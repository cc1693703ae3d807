/* level.h - the feature level (common/wire/version.h) that this node agrees to. Thread: any. */
#ifndef PR_SCHEDULER_MEMBER_LEVEL_H
#define PR_SCHEDULER_MEMBER_LEVEL_H

#include "common/base/alloc.h"
#include "common/conf/config.h"
#include "common/wire/version.h"

enum { LEVEL_OF_0_3 = WIRE_LEVEL_STATISTICS };

/* c: as it was at the start. A reload must not finalize: during a rollback the old configuration arrives first.
 * reached: the level of its data, which rollback_to cannot lower again. */
static inline uint32_t sched_level_allowed(const struct pr_config *c, uint32_t reached)
{
    return PR_MAX(reached, (uint32_t)(c->rollback_to != NULL ? LEVEL_OF_0_3 : WIRE_FEATURE_LEVEL));
}

#endif
