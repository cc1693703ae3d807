/* sts_absent.h - the domains that are known to have no MTA-STS policy, for all lanes of a process.
 *
 * Most domains have none, and the lane that looks one up is often not the lane that gets its mail. A domain takes one
 * word, and may displace another, which is then looked up again.
 *
 * Thread: any. A NULL table knows nothing. Free it with pr_free. */
#ifndef PR_DELIVERER_NEXTHOP_STS_ABSENT_H
#define PR_DELIVERER_NEXTHOP_STS_ABSENT_H

#include "common/base/slice.h"

struct dlv_sts_absent;
struct dlv_sts_absent *dlv_sts_absent_new(void);
void dlv_sts_absent_put(struct dlv_sts_absent *t, struct pr_slice domain, uint32_t for_s);
void dlv_sts_absent_forget(struct dlv_sts_absent *t, struct pr_slice domain);
/* grace_s: an entry counts for so long after its end. */
bool dlv_sts_absent_has(const struct dlv_sts_absent *t, struct pr_slice domain, uint32_t grace_s);

#endif
