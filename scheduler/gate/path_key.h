/* path_key.h - combines a destination and the source (pool) that sends there into one key for maps. Both may be empty. */
#ifndef PR_SCHEDULER_CORE_PATH_KEY_H
#define PR_SCHEDULER_CORE_PATH_KEY_H

#include <stdbool.h>

#include "common/base/slice.h"

enum { PATH_KEY_MAX = 512 };

/* Writes the key into `buf` (PATH_KEY_MAX bytes); *ret borrows from it. False: too long. */
bool sched_path_key(char *buf, struct pr_slice destination, struct pr_slice pool, struct pr_slice *ret);

/* The order in which lanes serve a path, the highest rank first. It is the same in every process, and below 2^62. */
uint64_t sched_path_hash(struct pr_slice destination, struct pr_slice pool);
static inline uint64_t sched_path_rank(uint64_t path_hash, uint64_t holder) { return pr_hash_u64(path_hash ^ holder) >> 2; }

#endif
