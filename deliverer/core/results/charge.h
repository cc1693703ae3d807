/* charge.h - adds a result to the record, and charges a failure to the narrowest trait that explains it. The
 * destination is charged only when enough failures have nothing in common. Pure. */
#ifndef PR_DELIVERER_CORE_CHARGE_H
#define PR_DELIVERER_CORE_CHARGE_H

#include "common/mail/smtp/classify.h"
#include "deliverer/core/backoff.h"
#include "deliverer/core/results/record.h"

struct dlv_backoff_request {
    const struct dlv_backoff *backoff;
    enum mail_stage stage;
    unsigned threshold, domains; /* the refused messages and recipient domains that it needs */
};
/* TRAIT_DESTINATION: the back-off applies. TRAIT_DOMAIN: it applies to the recipient's domain alone. */
enum dlv_trait dlv_charge_backoff(struct dlv_record *r, const struct dlv_traits *t, const struct dlv_backoff_request *x,
                                  pr_mono now);
/* For a failure without a back-off. True: the destination is charged. */
bool dlv_charge_failure(struct dlv_record *r, const struct dlv_traits *t, pr_mono now);
/* started: when its attempt began. */
void dlv_clear_by_delivery(struct dlv_record *r, const struct dlv_traits *t, pr_mono started, pr_mono now);

#endif
