/* own_keys.h - the keys of a daemon that may have join secrets. Thread: the main one. */
#ifndef PR_JOIN_OWN_KEYS_H
#define PR_JOIN_OWN_KEYS_H

#include "common/net/bus/security.h"

/* As pr_security_load. But where a daemon joins by itself and has no key file, a scheduler makes one in cluster.dir,
 * and the others derive their key from the secret. A scheduler accepts the keys that follow from its secrets. */
PR_MUST_USE int pr_join_security_load(const struct pr_config *c, enum pr_role role, struct pr_security **ret,
                                      struct pr_buf *reterr);

#endif
