/* suppression.h - what follows from the settings of the suppression list. Thread: any. */
#ifndef PR_CONF_SUPPRESSION_H
#define PR_CONF_SUPPRESSION_H

#include "common/conf/config.h"
#include "common/mail/suppression.h"

/* Is the list kept and obeyed? One-click unsubscribe needs it, whatever suppression.enabled says. */
bool pr_conf_suppression_on(const struct pr_config *c);
/* New mail for a listed address is refused. */
bool pr_conf_suppression_refuses(const struct pr_config *c);
/* Which classes an entry stops, and for how long. pr_mail_suppression_yields says who may lift it. */
struct pr_conf_suppress_cause pr_conf_suppression_of(const struct pr_config *c, enum mail_cause cause);
struct mail_suppress_rules pr_conf_suppression_rules(const struct pr_config *c);
struct own_tenants pr_conf_own_tenants(const struct pr_config *c);

#endif
