/* key_owners.h - which shard stores a message that has an idempotency key. The key gives the message's token, and only
 * the shard that has stored a token recognises it, so all ingresses must choose the same one: the key's owner.
 *
 * The cluster's record names a set of shards, and the owner is the one whose number gives the highest hash with the
 * token. So each has an equal share, and a shard that comes or goes moves only its own. The empty set stands for the
 * rule of earlier versions: the hash of the token modulo the number of homes.
 *
 * After a change the record also has the set `before`, for as long as tokens are remembered. A key whose owner has
 * changed is taken only from an ingress to which the former owner has said that it neither has the token nor will take
 * it. At other times both sets are equal.
 *
 * Pure. The results must stay the same in every version. */
#ifndef PR_WIRE_KEY_OWNERS_H
#define PR_WIRE_KEY_OWNERS_H

#include "common/base/err.h"
#include "common/wire/messages.h"

struct wire_key_route {
    uint32_t owner, former; /* equal: nobody has to be asked first */
};
/* n_homes > 0. */
struct wire_key_route pr_wire_key_route(const struct wire_key_owners *k, uint32_t n_homes,
                                        const struct wire_token *token);
/* The shard owns keys, or is asked for those that it has owned. It must not retire. */
bool pr_wire_key_owners_need(const struct wire_key_owners *k, uint32_t n_homes, uint32_t shard);

/* Empty while the owners have never changed. */
struct pr_slice pr_wire_key_owners_encode(const struct wire_key_owners *k, struct pr_arena *arena);
PR_MUST_USE int pr_wire_key_owners_decode(struct pr_slice in, struct wire_key_owners *ret);

#endif
