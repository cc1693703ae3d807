/* secure.h - keys and tables of a small cluster for tests of the bus. */
#ifndef TESTS_UNIT_NET_SECURE_H
#define TESTS_UNIT_NET_SECURE_H

#include <string.h>

#include "common/base/alloc.h"
#include "common/net/bus/bus.h"
#include "common/net/bus/security.h"

#define ROLES_LANES (PR_ROLE_BIT(PR_ROLE_INGRESS) | PR_ROLE_BIT(PR_ROLE_DELIVERER))
#define ROLES_PEERS PR_ROLE_BIT(PR_ROLE_SCHEDULER)

static inline struct pr_key_pair make_keys(enum pr_role role, const char *node)
{
    struct pr_key_pair k;
    assert_int_equal(pr_key_pair_make(role, pr_slice_str(node), &k), 0);
    return k;
}

static inline struct pr_allowed allowed(const struct pr_key_pair *k)
{
    struct pr_allowed a = {.role = k->role};
    memcpy(a.node, k->node, sizeof a.node);
    memcpy(a.key, k->public_key, sizeof a.key);
    return a;
}

/* Our pair stays usable: the security takes a copy. */
static inline struct pr_security *security_of(const struct pr_key_pair *own)
{
    struct pr_key_pair copy = *own;
    return pr_security_new(&copy);
}

static inline void allow(struct pr_security *s, const struct pr_key_pair *k)
{
    struct pr_allowed a = allowed(k);
    assert_int_equal(pr_security_allow(s, &a), 0);
}

#endif
