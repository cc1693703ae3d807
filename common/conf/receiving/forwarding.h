/* forwarding.h - the section `forwarding`: which mail gets another sender, and which key seals. Thread: any. */
#ifndef PR_CONF_FORWARDING_H
#define PR_CONF_FORWARDING_H

#include "common/conf/config.h"

/* Is the sender replaced (SRS) when its mail leaves for this routing domain? Both domains are normalised. */
bool pr_config_rewrites_sender(const struct pr_config *c, bool submitted, struct pr_slice sender_domain, struct pr_slice to_domain);

#endif
