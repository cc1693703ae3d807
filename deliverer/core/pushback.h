/* pushback.h - tells a receiver's "no more" from a failure, and collects what the gate's controller learns from.
 *
 * A connection that is refused while others work costs no message an attempt. Within a transaction the mail may be the
 * cause instead, and one bad domain must not slow the others. So unless its words are clear, such a refusal is reported
 * only when the same message has passed over another connection. Other deferrals count towards a rate (group_rates.h).
 *
 * Part of the lane (lane.h), and pure like it. */
#ifndef PR_DELIVERER_CORE_PUSHBACK_H
#define PR_DELIVERER_CORE_PUSHBACK_H

#include "deliverer/core/lane.h"
#include "deliverer/core/results/group_rates.h"

enum { DLV_SPARED_MAX = 4 }; /* sessions of a job that do not count */

/* The job that this connection has just taken was not sent, so the next one gets its turn under the rate. */
void dlv_lane_refund_turn(struct dlv_lane *l, struct dlv_conn *conn);

/* From now on the usual time-outs apply. An early one during the TLS handshake would lead to cleartext. */
static inline void dlv_lane_heard(struct dlv_conn *conn) { conn->use.heard = true; }
/* A new connection has failed before it was ready. True: the host only wants no more of them, so fail no job. */
bool dlv_lane_refused(struct dlv_lane *l, struct dlv_conn *conn, struct pr_slice error, pr_mono now);

enum dlv_sign {
    DLV_SIGN_DELIVERED,
    DLV_SIGN_REJECTED, /* permanently */
    DLV_SIGN_DEFERRED, /* and the connection stays */
    DLV_SIGN_CLOSED,   /* by the host, with 421 or without a word */
};
struct dlv_reply {
    enum dlv_sign sign;
    enum refusal_cause cause;
    struct pr_slice text;
    struct dlv_subject mail;
    bool retried;     /* the message has been deferred in an earlier attempt */
    bool before_rcpt; /* so the recipient is not the cause */
    bool uncounted;   /* no rate is learned from it */
};
/* A transaction of the job has ended. True: the job should go over another connection, which is no attempt. */
bool dlv_lane_replied(struct dlv_lane *l, struct dlv_job *job, const struct dlv_reply *r, pr_mono now);
/* As dlv_groups_wait_ms, for a job that has just arrived. */
uint64_t dlv_lane_wait_ms(struct dlv_job *job, const struct dlv_trait_names *m, pr_mono now, const char **ret_group);
/* The host has taken no mail for longer than a limit by the minute would explain. */
bool dlv_dest_is_stalled(const struct dlv_dest *d, pr_mono now);
/* The cause is volume, or is unknown at a host that has just shown a limit in that way. */
bool dlv_dest_means_volume(const struct dlv_dest *d, enum refusal_cause cause, pr_mono now);
/* The wait after an attempt that the host has deferred for volume. 0: the retry schedule applies. */
uint64_t dlv_dest_early_retry_ms(const struct dlv_dest *d, uint32_t attempt, uint64_t age_ms, pr_mono now);
/* It still defers the probes of the longest pause, so slowing down is not enough. */
bool dlv_dest_is_shut_out(const struct dlv_dest *d);

#endif
