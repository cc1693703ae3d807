/* restore_machine.h - gives a machine that restores what `join` would: keys, an address and a roster
 * (common/conf/joined.h). So it starts as a cluster of one, without cluster.nodes.
 *
 * Owns: nothing; results are in the arena. Thread: that of the restore. Errors: PR_EIO, with a sentence. */
#ifndef PR_SCHEDULER_NODE_RESTORE_MACHINE_H
#define PR_SCHEDULER_NODE_RESTORE_MACHINE_H

#include "common/conf/config.h"
#include "common/net/bus/keys.h"
#include "common/wire/cluster.h"

enum { RESTORE_OWN_KEYS = 2 };

struct restore_machine {
    const char *address, *zone; /* from the operator; NULL: not given */
    struct pr_conf_node self;
    struct wire_admitted keys[RESTORE_OWN_KEYS]; /* of its ingress and deliverer */
};

/* Chooses the address, and makes the keys that it lacks. */
PR_MUST_USE int sched_restore_machine_plan(struct restore_machine *m, const struct pr_config *c, struct pr_arena *arena,
                                           struct pr_buf *reterr);
PR_MUST_USE int sched_restore_machine_save(const struct restore_machine *m, const struct pr_config *c,
                                           const struct wire_cluster *record, struct pr_buf *reterr);

#endif
