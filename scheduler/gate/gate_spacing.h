/* gate_spacing.h - keeps a low rate through a restart. A lane begins a share of a rate by sending a message, so the
 * next gate must know when the last one went. That time is stored like a learned limit. */
#ifndef PR_SCHEDULER_GATE_SPACING_H
#define PR_SCHEDULER_GATE_SPACING_H

#include "scheduler/gate/gate_internal.h"

/* Stands for the group in the key of such a row. Earlier versions find no rate in it, and delete it. */
#define SPACING_GROUP "last message"

void sched_spacing_sent(struct gate *g, const struct path *p);
void sched_spacing_forget(struct gate *g, const struct path *p);
/* Lets the path's rate rest until its next message is due. False: it is due already. */
bool sched_spacing_recall(struct gate *g, struct path *p, uint64_t age_ms);

#endif
