/* pushback.h - tells a receiver's "no more" from a failure, and collects what the gate's controller learns from.
 *
 * A connection that is refused while others work costs no message an attempt. Within a transaction the mail may be the
 * cause instead, and one bad domain must not slow the others. So unless its words are clear, such a refusal is reported
 * only when the same message has passed over another connection; one that is about the rate, when similar mail has
 * passed after it.
 *
 * Part of the lane (lane.h), and pure like it. */
#ifndef PR_DELIVERER_CORE_PUSHBACK_H
#define PR_DELIVERER_CORE_PUSHBACK_H

#include "deliverer/core/lane.h"

/* From now on the usual time-outs apply. An early one during the TLS handshake would lead to cleartext. */
static inline void dlv_lane_heard(struct dlv_conn *conn) { conn->use.heard = true; }
/* A new connection has failed before it was ready. True: the host only wants no more of them, so fail no job. */
bool dlv_lane_refused(struct dlv_lane *l, struct dlv_conn *conn, struct pr_slice error, pr_mono now);

enum dlv_sign {
    DLV_SIGN_DELIVERED,
    DLV_SIGN_REJECTED,    /* permanently */
    DLV_SIGN_DEFERRED,    /* and the connection stays */
    DLV_SIGN_CLOSED,      /* by the host, with 421 or without a word */
    DLV_SIGN_CONNECTIONS, /* the reply says that there are too many */
    DLV_SIGN_RATE,        /* the reply says that mail comes too fast */
};
enum { DLV_KINDS = 2 };
struct dlv_reply {
    enum dlv_sign sign;
    struct pr_slice text;
    uint32_t kinds[DLV_KINDS]; /* hashes of the recipient's domain and of the sender */
};
/* A transaction of the job has ended. True: the job should go over another connection, which is no attempt. */
bool dlv_lane_replied(struct dlv_lane *l, struct dlv_job *job, const struct dlv_reply *r, pr_mono now);

#endif
