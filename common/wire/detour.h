/* detour.h - when a lane talks to a scheduler node through another node, because the link between the two is cut.
 *
 * A lane that hears nothing from a node opens one more socket, the scout, to a node that it does hear. That node passes
 * the frames on (scheduler/bus/relay.c). The scout sends heartbeats, which any node answers. If it gets an answer while
 * the direct socket stays quiet, the lane begins a new session on it. From then on a scout tries the direct link, and
 * the lane goes back when that one gets an answer after the link's probation. Pure: the lane opens and closes the
 * sockets.
 *
 * Owns: nothing. Thread: one at a time. Errors: none. */
#ifndef PR_WIRE_DETOUR_H
#define PR_WIRE_DETOUR_H

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/slow/probation.h"
#include "common/base/tick/tick.h"

/* Nodes of a cluster send HELLO_OK so often; a link is quiet when two are missing. */
enum { WIRE_CLUSTER_BEAT_MS = PR_TICK_SLOW_MS, WIRE_DETOUR_QUIET_MS = 700 };

/* A link may pass small packets only. So some heartbeats, and their answers, have a payload above any usual MTU. */
void pr_wire_detour_pad(struct pr_buf *payload);

/* Nodes are numbered by the lane, below 32. All zero: direct, and no scout. */
struct wire_detour {
    bool taken, scouting;
    uint32_t via;       /* the node that the session goes through if taken; otherwise the scout does */
    uint64_t node_boot; /* of the node, when it was last heard; 0: never */
    bool noticed;       /* its silence needs no timer: it is known, or nobody could help */
    pr_mono heard, since, next_ping;
    pr_mono switch_at; /* 0: the scout has had no answer */
    struct pr_probation direct;
};

/* Call this for each frame on the control socket of the session. */
static inline void pr_wire_detour_heard(struct wire_detour *d, pr_mono now) { d->heard = now; }
/* And this for its HELLO_OK. */
static inline void pr_wire_detour_node(struct wire_detour *d, uint64_t boot_id) { d->node_boot = boot_id; }
void pr_wire_detour_scout_answered(struct wire_detour *d, uint64_t boot_id, pr_mono now);
/* The node could pass frames on to others. */
bool pr_wire_detour_can_help(const struct wire_detour *d, pr_mono now);
/* The direct link has been down for long enough to tell the operator. */
bool pr_wire_detour_lasts(const struct wire_detour *d, pr_mono now);

enum wire_detour_step {
    WIRE_DETOUR_NOTHING,
    WIRE_DETOUR_OPEN,   /* open the scout: to the node itself if `taken`, otherwise through `via` */
    WIRE_DETOUR_PING,   /* send a HEARTBEAT without content on it */
    WIRE_DETOUR_CLOSE,  /* close it */
    WIRE_DETOUR_SWITCH, /* begin a new session, with the scout as its control socket; `taken` is up to date */
    WIRE_DETOUR_LEAVE,  /* the detour has failed too: close the scout, and begin a new direct session */
};
/* Call it until it returns NOTHING. helpers: one bit for each other node that can help. */
enum wire_detour_step pr_wire_detour_next(struct wire_detour *d, uint32_t helpers, pr_mono now);
pr_mono pr_wire_detour_deadline(const struct wire_detour *d);

/* The routing id of a socket whose frames are for the node of that name; NULL: for the node that it connects to. */
void pr_wire_detour_identity(const char *target, uint64_t random, struct pr_buf *out);
bool pr_wire_detour_is_wanted(struct pr_slice identity);
bool pr_wire_detour_leads_to(struct pr_slice identity, const char *target);

#endif
