/* reach.h - whose fault it is when a new connection gets no answer: the destination's, or this deliverer's.
 *
 * The lane cannot tell by itself. So where there are other deliverers it steps back: it gives its jobs back without an
 * attempt, opens nothing more, and tells the gate, which lets the others try (scheduler/gate/gate_reach.c). Only when
 * they have failed too does a failure count against the destination. If they succeed, the lane probes the destination
 * with a connection that carries no mail, until one passes.
 *
 * A lane that fails at several hosts which are known to work, with no success in between, reaches nothing. It steps
 * back everywhere. Where no other deliverer can take over it goes on trying, with pauses, and blames no destination.
 *
 * The fault may also be the source's. Probes from it and from another source of its pool tell (source_check.c).
 *
 * Part of the lane (lane.h), and pure like it. */
#ifndef PR_DELIVERER_CORE_REACH_H
#define PR_DELIVERER_CORE_REACH_H

#include "deliverer/core/lane.h"

/* What a new connection is trying. Slices are borrowed until return. */
struct dlv_try {
    uint64_t host;         /* dlv_trait_hash of the name that it looks up, or of the address that it connects to */
    bool one_domain;       /* a failure may concern one domain only, of the many that the destination has */
    struct pr_slice route; /* the caller's note of how to make such a connection without a job */
    bool looks_up;         /* it waits for name servers, whatever its source */
    bool by_mx;            /* its hosts are open to every source, which a relay may not be */
    bool by_proxy;         /* it may take its time, because other deliverers would use the same proxy */
};
/* The connection begins to wait for a name server or for the TCP handshake. After a while that counts as a failure. */
void dlv_lane_tries(struct dlv_lane *l, struct dlv_conn *conn, const struct dlv_try *t, pr_mono now);
/* The host has accepted the TCP connection. */
void dlv_lane_answered(struct dlv_conn *conn);

enum dlv_fault {
    DLV_FAULT_SITE,    /* fail a job, and blame the destination */
    DLV_FAULT_OWN,     /* fail a job, blame nobody, and have it tried again after DLV_OWN_FAULT_AGAIN_MS */
    DLV_FAULT_UNKNOWN, /* fail no job: other deliverers try */
};
enum { DLV_OWN_FAULT_AGAIN_MS = 30000 };
/* The connection has failed, and no host has said anything. local: the cause is known to be on this machine. */
enum dlv_fault dlv_lane_unreached(struct dlv_lane *l, struct dlv_conn *conn, bool local, struct pr_slice error,
                                  pr_mono now);

/* True once after the look-up for a site that is known to work has stalled: the domain's fault, or the resolver's. */
bool dlv_lane_doubts_resolver(struct dlv_lane *l);
/* While it lacks one it reaches nothing, whatever it can still do with cached answers. */
void dlv_lane_lacks_resolver(struct dlv_lane *l, bool lacks);

/* For a connection that is a probe: the route of dlv_try. Valid until the next call into the lane. */
struct pr_slice dlv_dest_route(const struct dlv_dest *d);

/* It fails where others succeed, and sends nothing else. Mail for sources that only it has should leave from others. */
bool dlv_lane_is_useless(const struct dlv_lane *l, pr_mono now);

/* When a host last decided one of its jobs; 0: never. */
pr_mono dlv_lane_moved_at(const struct dlv_lane *l);

/* None of these may call the lane. Slices are borrowed until return. */
struct dlv_source_ops {
    /* Draws another usable source of the source's pools; empty: there is none. */
    struct pr_slice (*substitute)(void *data, struct pr_slice source);
    /* The source reaches nobody. This is repeated with each probe that fails. */
    void (*dead)(void *data, struct pr_slice source, struct pr_slice error);
    void (*back)(void *data, struct pr_slice source);
};
void dlv_lane_check_sources(struct dlv_lane *l, const struct dlv_source_ops *ops, void *data);
/* In place of dlv_lane_unreached, for a connection that a proxy could not make. */
void dlv_lane_suspect_source(struct dlv_lane *l, const struct dlv_dest *d, struct pr_slice error, pr_mono now);
/* A failure of this connection says nothing about its host. */
bool dlv_conn_doubts_source(const struct dlv_conn *conn);

/* For the operator. Slices are valid until the next call into the lane. */
struct dlv_trouble {
    enum { DLV_TROUBLE_OVER, DLV_TROUBLE_HERE, DLV_TROUBLE_EVERYWHERE } extent;
    struct pr_slice destination, error; /* of the last failure */
};
/* False: no news. A trouble that lasts is told again with each failure. */
bool dlv_lane_next_trouble(struct dlv_lane *l, struct dlv_trouble *ret);

#endif
