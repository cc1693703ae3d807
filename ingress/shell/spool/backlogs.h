/* backlogs.h - decides whether an accepted message may expire while it waits for daily budgets.
 *
 * A mailing arrives faster than the shards tell each other of it. So the counts in their acknowledgements are added up
 * here.
 *
 * Owns: a bounded cache. Thread: one. Errors: none. */
#ifndef PR_INGRESS_SHELL_SPOOL_BACKLOGS_H
#define PR_INGRESS_SHELL_SPOOL_BACKLOGS_H

#include "common/wire/messages.h"

struct ing_backlogs *ing_backlogs_new(void);
void ing_backlogs_free(struct ing_backlogs *all);
/* Notes what the shard says. True: more mail waits than there is room for. */
bool ing_backlogs_hear(struct ing_backlogs *all, uint32_t shard, const struct wire_backlog *b, pr_mono now);

#endif
