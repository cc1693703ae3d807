/* agent.h - the delivery agent: a process that speaks LMTP on its standard input and gives each message to a Maildir, a program or a URL.
 *
 * The deliverer starts one for each connection to such a next hop, from its own executable, and treats it as any mailbox server. So limits,
 * retries, the crash journal and reports are those of all mail, and a disk or program that hangs holds up no loop. */
#ifndef PR_DELIVERER_AGENT_AGENT_H
#define PR_DELIVERER_AGENT_AGENT_H

#include "common/base/arena.h"
#include "common/conf/config.h"

/* Command line and environment of the agent for a next hop; they live in the arena. */
char **dlv_agent_arguments(const struct pr_config *c, const struct pr_conf_route *hop, struct pr_arena *arena);
char **dlv_agent_environment(const struct pr_conf_route *hop, struct pr_arena *arena);

/* How the agent for a URL passes on the field Retry-After: "HTTP status 429, retry after 120 s". */
#define DLV_AGENT_RETRY_AFTER ", retry after "

/* How postrider-local says that a delivery has not begun, followed by the seconds after which its turn may come. */
#define DLV_AGENT_NO_TURN "Waiting for earlier deliveries to end" DLV_AGENT_RETRY_AFTER

/* For main: was this process started as an agent? */
bool dlv_agent_is_meant(int argc, char **argv);
int dlv_agent_run(char **argv);

#endif
