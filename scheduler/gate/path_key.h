/* path_key.h - combines a destination and the source (pool) that sends there into one key for maps. Both may be empty. */
#ifndef PR_SCHEDULER_CORE_PATH_KEY_H
#define PR_SCHEDULER_CORE_PATH_KEY_H

#include <stdbool.h>

#include "common/base/slice.h"

enum { PATH_KEY_MAX = 512 };

/* Writes the key into `buf` (PATH_KEY_MAX bytes); *ret borrows from it. False: too long. */
bool sched_path_key(char *buf, struct pr_slice destination, struct pr_slice pool, struct pr_slice *ret);

#endif
