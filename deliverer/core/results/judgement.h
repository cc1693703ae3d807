/* judgement.h - adds the result of an attempt to the record, and charges a failure to the narrowest trait that explains
 * it. The destination is charged only when enough failures have nothing in common. Pure. */
#ifndef PR_DELIVERER_CORE_JUDGEMENT_H
#define PR_DELIVERER_CORE_JUDGEMENT_H

#include "common/mail/client/mail.h"
#include "deliverer/core/results/record.h"

struct dlv_attempt_facts {
    struct dlv_traits traits;
    struct pr_slice source;
    pr_mono started;
    unsigned threshold, domains; /* the refused messages and recipient domains that its rule needs for a back-off */
};

/* The first recipient with that outcome; n_rcpts: none. One that is in doubt counts as deferred. */
size_t dlv_first_with(const struct dlv_mail *m, enum mail_outcome outcome);
/* May lower m->scope, and narrow or remove its back-off. */
void dlv_judge(struct dlv_record *r, const struct dlv_attempt_facts *a, struct dlv_mail *m, pr_mono now);

#endif
