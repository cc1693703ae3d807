/* closed_files.h - the files that a consumer has rotated: NAME-20261225T220000123Z.jsonl, and .gz after that. The time is that of
 * the last write, so names sort by age. The caller holds the lock of the files. Functions return 0 or an errno. */
#ifndef PR_SCHEDULER_EVENTS_CLOSED_FILES_H
#define PR_SCHEDULER_EVENTS_CLOSED_FILES_H

#include <stdatomic.h>

#include "common/base/buf.h"

struct closed_files {
    const char *name, *extension; /* borrowed */
    bool compress;
    unsigned keep; /* 0: all */
    uint64_t latest_ms;
};

/* Renames the file `current` of the folder. */
PR_MUST_USE int sched_closed_files_add(struct closed_files *c, int dir, const char *current, uint64_t written_ms);
/* Deletes the oldest beyond `keep`, and compresses one file. *ret_more: another one waits for that. ECANCELED: interrupted. */
PR_MUST_USE int sched_closed_files_tidy(const struct closed_files *c, int dir, const _Atomic bool *interrupt, bool *ret_more);
/* Deletes the oldest until they have freed `wanted` bytes. False: all together have less than `needed`, and stay. */
bool sched_closed_files_yield(const struct closed_files *c, int dir, uint64_t needed, uint64_t wanted);

#endif
