/* pool_rules.h - whether the configuration chooses the pool of a message.
 *
 * Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_CONF_POOL_RULES_H
#define PR_CONF_POOL_RULES_H

#include "common/conf/config.h"

/* True if the message names a pool, or pools[].senders or pools[].tenants have one for it. sender: an address. */
bool pr_config_chooses_pool(const struct pr_config *c, struct pr_slice named, struct pr_slice sender,
                            struct pr_slice tenant);
/* The pool of mail to this domain, given the text that was drawn for it; NULL: none. */
const struct pr_conf_pool *pr_config_pool_of(const struct pr_config *c, struct pr_slice drawn, struct pr_slice domain);
/* NULL: there is none. */
const struct pr_conf_pool *pr_config_pool_named(const struct pr_config *c, struct pr_slice name);

#endif
