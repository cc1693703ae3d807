/* extent.h - tells whether a host's deferrals concern all mail, or only some domains, senders or tenants, and keeps
 * those to the gate's rates. A limit on the source hits each of them in proportion to its share of the mail. So if a
 * few get nearly all deferrals while much other mail passes, the limit is theirs.
 *
 * Owns: `groups`; all zero is the start. Thread: any one. */
#ifndef PR_DELIVERER_CORE_EXTENT_H
#define PR_DELIVERER_CORE_EXTENT_H

#include "common/base/clock.h"
#include "common/mail/smtp/throttle.h"

/* From narrow to wide. */
enum dlv_trait { DLV_TRAIT_RECIPIENT, DLV_TRAIT_DOMAIN, DLV_TRAIT_SENDER, DLV_TRAIT_TENANT, DLV_TRAIT_NR };
struct dlv_traits {
    struct pr_slice of[DLV_TRAIT_NR];
};

enum { DLV_EXTENT_KEPT = 24 };
struct dlv_extent {
    struct dlv_recent {
        uint16_t mail[DLV_EXTENT_KEPT][DLV_TRAIT_NR]; /* hashes */
        uint8_t n, next;
    } passed, deferred;
    pr_mono shared_until[DLV_TRAIT_NR]; /* several were deferred alike, so a newcomer will be too */
    struct dlv_groups *groups;
};

/* Both return true if the source's throttle should count it: a deferral of a new recipient that no group explains; a
 * success of mail that the deferrals have spared, while the source is `paced`. */
bool dlv_extent_deferred(struct dlv_extent *x, const struct dlv_traits *m, bool volume, pr_mono now);
bool dlv_extent_passed(struct dlv_extent *x, const struct dlv_traits *m, bool paced, pr_mono now);
/* Mail of this domain, sender and tenant has passed lately. */
bool dlv_extent_is_usual(const struct dlv_extent *x, const struct dlv_traits *m);
/* 0: the message may go, and is counted. Otherwise its group is slowed, and it should come again after this time. */
uint64_t dlv_extent_wait_ms(struct dlv_extent *x, const struct dlv_traits *m, pr_mono now, const char **ret_group);
/* Valid until the next call. */
struct gate_groups dlv_extent_report(struct dlv_extent *x);
void dlv_extent_granted(struct dlv_extent *x, struct gate_groups rates);

#endif
