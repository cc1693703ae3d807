/* group_rates.h - tells from the record whether deferrals concern all mail, or only some domains, senders or tenants,
 * and keeps those to the gate's rates. A limit on the source hits each of them in proportion to its share of the mail.
 * So if a few get nearly all deferrals while much other mail passes, the limit is theirs.
 *
 * Owns: `groups`; all zero is the start. Thread: a lane's. */
#ifndef PR_DELIVERER_CORE_GROUP_RATES_H
#define PR_DELIVERER_CORE_GROUP_RATES_H

#include "common/mail/smtp/throttle.h"
#include "deliverer/core/results/record.h"

enum { DLV_GROUP_KINDS = 3 };
struct dlv_group_rates {
    pr_mono since;                         /* results from before an idle time say nothing about a rate */
    pr_mono shared_until[DLV_GROUP_KINDS]; /* several were deferred alike, so a newcomer will be too */
    struct dlv_groups *groups;
};

/* Both return true if the source's throttle should count it: a deferral of a new recipient that no group explains; a
 * success of mail that the deferrals have spared, while the source is `paced`. */
bool dlv_groups_deferred(struct dlv_group_rates *x, const struct dlv_subject *m, bool volume, pr_mono now);
bool dlv_groups_passed(struct dlv_group_rates *x, const struct dlv_subject *m, bool paced, pr_mono now);
/* Mail of this domain and sender has passed lately. */
bool dlv_groups_is_usual(struct dlv_group_rates *x, const struct dlv_subject *m, pr_mono now);
/* 0: the message may go, and is counted. Otherwise its group is slowed, and it should come again after this time. */
uint64_t dlv_groups_wait_ms(struct dlv_group_rates *x, const struct dlv_trait_names *m, pr_mono now,
                            const char **ret_group);
/* Valid until the next call. */
struct gate_groups dlv_groups_report(struct dlv_group_rates *x);
void dlv_groups_granted(struct dlv_group_rates *x, struct gate_groups rates);

#endif
