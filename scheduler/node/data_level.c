#include "scheduler/node/data_level.h"

#include "scheduler/member/level.h"

static uint32_t level_due(struct node *n)
{
    if (n->join == NULL)
        return sched_level_allowed(n->first_config, n->identity.level);
    struct cluster_map *map = sched_join_known(n->join);
    uint32_t level = map == NULL ? 0 : map->c.feature_level;
    sched_cluster_map_unref(map);
    return level;
}

void sched_data_level_tend(struct node *n)
{
    uint32_t level = level_due(n);
    if (level >= WIRE_LEVEL_OLDEST && level > n->identity.level) {
        struct identity raised = n->identity;
        struct pr_buf error = {0};
        raised.level = level;
        if (sched_identity_save(n->dir, &raised, &error) == 0)
            n->identity.level = level;
        else
            pr_error(n->log, "identity_not_saved", PR_S("error", pr_buf_cstr(&error)));
        pr_buf_fini(&error);
    }
    n->lone_level = PR_MAX(n->identity.level, (uint32_t)WIRE_LEVEL_OLDEST);
}
