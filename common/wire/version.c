#include "common/wire/version.h"

bool pr_wire_version_supported(uint32_t version) { return version >= WIRE_VERSION_OLDEST && version <= WIRE_VERSION; }

uint32_t pr_wire_cluster_level(uint32_t present, const uint32_t *levels, size_t n)
{
    uint32_t least = n == 0 ? 0 : levels[0];
    for (size_t i = 1; i < n; i++)
        if (levels[i] < least)
            least = levels[i];
    return least > present ? least : present;
}

bool pr_wire_level_admits(uint32_t present, uint32_t level) { return level >= present && level >= WIRE_LEVEL_OLDEST; }

bool pr_wire_level_runs_beside(uint32_t present, uint32_t level)
{
    return (level != 0 ? level : present) >= WIRE_LEVEL_OLDEST;
}
