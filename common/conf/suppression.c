#include "common/conf/suppression.h"

_Static_assert((int)PR_STOPS_BULK == (int)MAIL_CLASS_BULK && (int)PR_STOPS_NOTHING == (int)MAIL_CLASS_NR, "a setting names the first class");

bool pr_conf_suppression_on(const struct pr_config *c) { return c->suppression.enabled || c->feedback.unsubscribe.url != NULL; }

bool pr_conf_suppression_refuses(const struct pr_config *c) { return c->suppression.enabled && c->suppression.at_injection == PR_SUPPRESSED_REFUSE; }

struct mail_suppress_rules pr_conf_suppression_rules(const struct pr_config *c)
{
    return (struct mail_suppress_rules){{[MAIL_CAUSE_MANUAL] = MAIL_CLASS_TRANSACTIONAL,
                                         [MAIL_CAUSE_BOUNCE] = (enum mail_class)c->suppression.bounce.stops,
                                         [MAIL_CAUSE_COMPLAINT] = (enum mail_class)c->suppression.complaint.stops,
                                         [MAIL_CAUSE_UNSUBSCRIBE] = (enum mail_class)c->suppression.unsubscribe.stops}};
}
