/* pushback_internal.h - the state of pushback.h, and what the other files of the lane ask it. */
#ifndef PR_DELIVERER_CORE_PUSHBACK_INTERNAL_H
#define PR_DELIVERER_CORE_PUSHBACK_INTERNAL_H

#include "deliverer/core/pushback.h"

struct dest_pushback {
    struct mail_pushback news;
    uint32_t accepted, told_accepted; /* connections that the host has accepted at the same time */
    uint32_t extra;                   /* connections that are being made beyond those */
    uint32_t resting;                 /* slots that were refused, until rests_until */
    uint32_t setup_ms, message_ms;    /* the usual times */
    uint32_t longest;                 /* most messages over one connection */
    uint32_t clean;                   /* messages in a row that working connections have not deferred */
    uint32_t shut_out;                /* unexplained refusals since the last success, while only other lanes worked */
    uint32_t deferring;               /* recipients since the last success whose deferrals count for the source */
    uint8_t decided, slowed;          /* messages, while the host is new; delays since the last of them */
    bool others_work;                 /* in other lanes, as the gate says */
    bool is_quick;                    /* if it is slow now, that is probably our own load */
    bool refusal_excused;             /* because another connection was not ready yet */
    bool retry_passed;                /* the last message that passed had been deferred before */
    bool may_limit;                   /* the last deferral that counted gave no reason */
    pr_mono limits_until;             /* such mail has passed a moment later, so these deferrals are for volume */
    struct dlv_group_rates rates;
    uint64_t refused_way;
    pr_mono rests_until, paused_until, worked_at;
    uint64_t closing_sender; /* its mail has ended a working connection, and none has passed since; 0: nobody */
    uint64_t closing_domain; /* likewise, for a recipient's domain */
};

void dlv_pushback_opened(struct dlv_conn *conn);
void dlv_pushback_ready(struct dlv_conn *conn, pr_mono now);
void dlv_pushback_closed(struct dlv_conn *conn);
/* Call it before d->slots changes. */
void dlv_pushback_granted(struct dlv_dest *d, const struct dlv_grant *g);
struct mail_pushback dlv_pushback_report(struct dest_pushback *p);
/* The host defers, and a transactional job is next in line or behind the probe. */
bool dlv_pushback_holds_urgent(const struct dlv_dest *d);
/* True: *ret is an action. */
bool dlv_pushback_plan(struct dlv_dest *d, struct dlv_lane_action *ret, pr_mono now);
pr_mono dlv_pushback_deadline(const struct dlv_dest *d, pr_mono now);

#endif
