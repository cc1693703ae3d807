/* bus_roster.h - what the context of the bus learns from the cluster while it runs: the roster (common/conf/roster.h),
 * whose schedulers it connects to and accepts besides the listed ones, and the keys that have joined.
 *
 * A roster that says more than the list is kept on disk, so that a daemon can start when its seeds are gone. A daemon
 * that began on a single machine gets its key with the first roster.
 *
 * Owns: the context has references to roster and configuration. Thread: any, unless noted. Errors: logged. */
#ifndef PR_NET_BUS_ROSTER_H
#define PR_NET_BUS_ROSTER_H

#include "common/base/log.h"
#include "common/conf/roster.h"
#include "common/net/bus/bus.h"

/* Call it at the start and after each reload. A context without it learns nothing. */
void pr_bus_ctx_configure(struct pr_bus_ctx *c, struct pr_config *config, enum pr_role role, struct pr_log *log);
/* `stop` is called first when the context is freed. Main thread, once. */
void pr_bus_ctx_on_free(struct pr_bus_ctx *c, void (*stop)(void *data), void *data);

/* The roster must come from a scheduler that we trust. One that is older than ours is ignored. Takes the reference. */
void pr_bus_learn(struct pr_bus_ctx *c, struct pr_roster *r);
/* A reference, or NULL. */
struct pr_roster *pr_bus_roster(struct pr_bus_ctx *c);
/* Changes when the nodes of the roster do. Takes no lock. */
unsigned pr_bus_roster_changes(struct pr_bus_ctx *c);
/* For a daemon that began on a single machine: the name of that machine's scheduler in rosters. Otherwise NULL. */
const char *pr_bus_local_scheduler(const struct pr_bus_ctx *c);

/* For a scheduler that starts: for so long, unknown keys are told to try again, and are not reported. */
void pr_bus_ctx_await_keys(struct pr_bus_ctx *c, uint64_t wait_ms);
/* Replaces the keys that have joined; copied. */
void pr_bus_ctx_admit(struct pr_bus_ctx *c, const struct pr_allowed *list, size_t n);
/* Our public key. False: the bus is not secured. */
bool pr_bus_own_key(struct pr_bus_ctx *c, char ret[PR_KEY_TEXT + 1]);
/* The same with the secret key; the caller clears it. */
bool pr_bus_own_pair(struct pr_bus_ctx *c, struct pr_key_pair *ret);

/* Secures the context of a single machine with the key in cluster.dir. self: our scheduler, if we are one. */
PR_MUST_USE int pr_bus_ctx_secure_late(struct pr_bus_ctx *c, const struct pr_conf_node *self, struct pr_buf *reterr);
/* Then a bound socket can listen on a second address, where keys are required. Thread: that of the socket. */
PR_MUST_USE int pr_bus_bind_secured(struct pr_bus *b, const char *address);

#endif
