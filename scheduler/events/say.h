/* say.h - commits something in a shard that this node leads, from a thread that may wait.
 *
 * Errors: PR_ENOTLEADER; PR_ETOOBIG; PR_ETIMEOUT, PR_EUNKNOWN: it may be committed all the same. */
#ifndef PR_SCHEDULER_EVENTS_SAY_H
#define PR_SCHEDULER_EVENTS_SAY_H

#include "scheduler/shard/replicas.h"

/* A HEARD, EVENTS, STATS, GATE_PUT or GATE_DEL; it is copied. With timeout_ms 0 it returns at once. */
PR_MUST_USE int sched_events_write(struct shard *s, const struct cmd *c, uint64_t timeout_ms);
/* The same for sched_admin_request_wait; the caller has one reference. */
struct admin_request *sched_events_write_start(struct shard *s, const struct cmd *c);

#endif
