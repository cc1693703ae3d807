/* overrides.h - settings of the ingress that a listener may replace. Results borrow from the configuration. */
#ifndef PR_CONF_OVERRIDES_H
#define PR_CONF_OVERRIDES_H

#include "common/conf/config.h"

/* The domain of the content filter's route; NULL: none. */
const char *pr_conf_listener_filter(const struct pr_config *c, const struct pr_conf_listener *l);
struct pr_conf_names pr_conf_listener_owners(const struct pr_config *c, const struct pr_conf_listener *l);
/* False: they are those of ingress.checks. */
bool pr_conf_listener_checks(const struct pr_config *c, const struct pr_conf_listener *l, struct pr_conf_checks *ret);

#endif
