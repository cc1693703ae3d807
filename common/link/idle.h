/* idle.h - links without traffic send no heartbeats. Lane 0 never is idle: what it hears of a node counts for the idle
 * links of the process's other lanes, and the node takes its heartbeats for theirs.
 *
 * A lane says in a heartbeat that its link is idle. Any other frame, in either direction, ends that, and so does any
 * doubt about lane 0's link. So a link that is in use is watched by itself, and fails over as fast as ever.
 *
 * Thread: that of the lane. Errors: none. */
#ifndef PR_LINK_IDLE_H
#define PR_LINK_IDLE_H

#include "common/link/link.h"

void pr_link_idle_prepare(struct pr_bus_ctx *ctx);
/* Call it with each HELLO_OK of a link that is up, */
void pr_link_idle_heard(const struct pr_link *l, const struct wire_hello_ok *h, pr_mono now);
/* and with each frame that is neither that, HELLO nor a heartbeat. */
void pr_link_idle_used(struct pr_link *l, pr_mono now);
/* Before a heartbeat. True: the link is idle from now on, and the heartbeat must say so. */
bool pr_link_idle_begins(struct pr_link *l, pr_mono now);
/* Takes over what lane 0 has heard. False: the link is not idle, or no longer. */
bool pr_link_idle_lasts(struct pr_link *l, pr_mono now);

#endif
