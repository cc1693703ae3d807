/* token.h - join tokens and join secrets, and what is derived from them (README.md).
 *
 * Owns: nothing. Thread: any. Errors: as stated. */
#ifndef PR_JOIN_TOKEN_H
#define PR_JOIN_TOKEN_H

#include "common/net/bus/keys.h"

enum { PR_JOIN_HASH_BYTES = 32, PR_JOIN_ROLES = 7 /* scheduler, ingress and deliverer */ };

struct pr_join_hash {
    uint8_t bytes[PR_JOIN_HASH_BYTES];
};

/* Appends a new token. It names its roles, so that `postrider join` knows which keys to make; the cluster does not
 * rely on that. */
void pr_join_token_make(unsigned roles, struct pr_buf *out);
/* 0: it is no token. */
unsigned pr_join_token_roles(struct pr_slice token);

struct pr_join_hash pr_join_hash(struct pr_slice secret);
/* In constant time. */
bool pr_join_hash_eq(const uint8_t *a, const uint8_t *b);
/* The public name of a token, from its hash; never 0. */
uint64_t pr_join_id(const uint8_t hash[PR_JOIN_HASH_BYTES]);

/* The key that all ingresses, or all deliverers, with this secret share. PR_EINVAL: bad name. */
PR_MUST_USE int pr_join_shared_key(struct pr_slice secret, enum pr_role role, const char *name,
                                   struct pr_key_pair *ret);

/* "scheduler,ingress" as bits, and back. 0: a word is no role. */
unsigned pr_join_roles_parse(struct pr_slice text);
void pr_join_roles_print(unsigned roles, struct pr_buf *out);

#endif
