/* drain.h - an ingress that is stopping does not wait long for policy servers, milters, tables or filters. Mail that
 * they hold up has not reached the queue, so its client is told to try again and no duplicate can follow.
 * Thread: the worker's. */
#ifndef PR_INGRESS_SHELL_DRAIN_H
#define PR_INGRESS_SHELL_DRAIN_H

#include <stdint.h>

struct worker;

/* Call this while the worker drains; passed_ms: since the last call. */
void ing_drain_tick(struct worker *w, uint32_t passed_ms);

#endif
