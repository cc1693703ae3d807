/* relay.h - passes frames between a lane and another node that the lane cannot reach (common/wire/detour.h).
 *
 * Each socket of the lane gets a socket of its own to that node, so the frames stay as they are, and in order. Lost
 * ones are noticed by the two ends. The routing id there names the lane's key, so the other node checks the lane as if
 * it had connected itself.
 *
 * Owns: its sockets, and a reference to the configuration. Thread: that of the bus. */
#ifndef PR_SCHEDULER_BUS_RELAY_H
#define PR_SCHEDULER_BUS_RELAY_H

#include "common/base/clock.h"
#include "common/conf/config.h"
#include "common/net/bus/bus.h"

struct relay;
struct relay *sched_relay_new(struct pr_bus_ctx *ctx, uv_loop_t *loop, struct pr_config *config);
/* Closes its sockets. */
void sched_relay_free(struct relay *r);
void sched_relay_configure(struct relay *r, struct pr_config *config);
/* There are other nodes that lanes could use. */
bool sched_relay_has_peers(const struct relay *r);
/* True: the frame is for another node, and the message is taken. `from` is borrowed for the life of the relay. */
bool sched_relay_take(struct relay *r, struct pr_bus *from, bool bulk, struct pr_bus_msg *msg);
void sched_relay_tick(struct relay *r, pr_mono now);

#endif
