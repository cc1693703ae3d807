#include "common/conf/suppression.h"

_Static_assert((int)PR_STOPS_BULK == (int)MAIL_CLASS_BULK && (int)PR_STOPS_NOTHING == (int)MAIL_CLASS_NR, "a setting names the first class");

bool pr_conf_suppression_on(const struct pr_config *c) { return c->suppression.enabled || c->feedback.unsubscribe.url != NULL; }

bool pr_conf_suppression_refuses(const struct pr_config *c) { return c->suppression.enabled && c->suppression.at_injection == PR_SUPPRESSED_REFUSE; }

struct pr_conf_suppress_cause pr_conf_suppression_of(const struct pr_config *c, enum mail_cause cause)
{
    const struct pr_conf_suppress_cause table[MAIL_CAUSE_NR] = {[MAIL_CAUSE_MANUAL] = {PR_STOPS_ALL, 0},
                                                                [MAIL_CAUSE_BOUNCE] = c->suppression.bounce,
                                                                [MAIL_CAUSE_COMPLAINT] = c->suppression.complaint,
                                                                [MAIL_CAUSE_UNSUBSCRIBE] = c->suppression.unsubscribe};
    return table[cause];
}

struct mail_suppress_rules pr_conf_suppression_rules(const struct pr_config *c)
{
    struct mail_suppress_rules rules;
    for (enum mail_cause cause = 0; cause < MAIL_CAUSE_NR; cause++)
        rules.stops[cause] = (enum mail_class)pr_conf_suppression_of(c, cause).stops;
    return rules;
}

struct own_tenants pr_conf_own_tenants(const struct pr_config *c)
{
    const struct pr_conf_names *own = &c->customers.own_tenants;
    return (struct own_tenants){own->names, own->n + 1};
}
