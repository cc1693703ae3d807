/* wait.h - one bounded wait for several threads or processes, which collects the names of those that were late:
 *
 *   while (!is_done(x))
 *       if (!pr_wait_for(w, "shard %u", x->id))
 *           break;
 *
 * Owns: the names. Thread: one that may block. */
#ifndef PR_SYS_WAIT_H
#define PR_SYS_WAIT_H

#include "common/base/buf.h"
#include "common/base/clock.h"

struct pr_wait {
    pr_mono began, until;
    struct pr_buf missing; /* separated by commas */
};

struct pr_wait pr_wait_begin(uint64_t timeout_ms);
void pr_wait_fini(struct pr_wait *w);
/* Sleeps for a moment. False: the time is over. */
bool pr_wait_pause(const struct pr_wait *w);
void pr_wait_miss(struct pr_wait *w, const char *fmt, ...) PR_PRINTF(2, 3);
#define pr_wait_for(w, ...) (pr_wait_pause(w) || (pr_wait_miss(w, __VA_ARGS__), false))

#endif
