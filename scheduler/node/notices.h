/* notices.h - decides when the operator is told that a problem has begun or ended, and in which words. Pure.
 *
 * Kind and subject identify a problem, whichever processes report it. It begins when it has been present for `after_ms`
 * in all, and ends when it has been absent for as long without a break. So one that comes and goes is told once. */
#ifndef PR_SCHEDULER_NODE_NOTICES_H
#define PR_SCHEDULER_NODE_NOTICES_H

#include "common/json/tree.h"

/* Both are objects, by kind and subject. */
struct notices {
    json_t *told;  /* what has begun and not ended; the caller stores it */
    json_t *times; /* for how long each has been present or absent */
};
struct notice_look {
    const json_t *problems; /* see sched_health_problems */
    const json_t *status;   /* says who cannot report now; may be NULL */
    uint64_t elapsed_ms, after_ms;
};
/* Returns the body of the next request, or NULL. It is returned again until it is passed to sched_notices_sent. */
json_t *sched_notices_next(struct notices *n, const struct notice_look *look, const char *hostname);
void sched_notices_sent(struct notices *n, const json_t *body);

#endif
