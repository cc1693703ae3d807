#include "scheduler/gate/path_key.h"

#include <string.h>

bool sched_path_key(char *buf, struct pr_slice destination, struct pr_slice pool, struct pr_slice *ret)
{
    if (destination.len + pool.len + 1 > PATH_KEY_MAX)
        return false;
    if (pool.len > 0)
        memcpy(buf, pool.ptr, pool.len);
    buf[pool.len] = '\0';
    if (destination.len > 0)
        memcpy(buf + pool.len + 1, destination.ptr, destination.len);
    *ret = pr_slice(buf, pool.len + 1 + destination.len);
    return true;
}

uint64_t sched_path_hash(struct pr_slice destination, struct pr_slice pool) { return pr_hash(destination, pr_hash(pool, 0)); }
