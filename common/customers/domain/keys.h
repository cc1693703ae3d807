/* keys.h - the DKIM keys of a sending domain, and where their records are.
 *
 * With delegation two selectors take turns. The owner points both into our zone once, so rotation needs nothing more.
 *
 * Owns: nothing; results live in the caller's arena. Thread: any. Errors: see each. */
#ifndef PR_CUSTOMERS_DOMAIN_KEYS_H
#define PR_CUSTOMERS_DOMAIN_KEYS_H

#include "common/base/arena.h"
#include "common/customers/objects.h"

extern const char *const pr_domain_delegated_selectors[2];

/* Sets record and private key, in clear. It takes a tenth of a second or more. PR_EIO. */
PR_MUST_USE int pr_domain_key_make(unsigned bits, struct pr_arena *arena, struct cust_key *ret);
/* The same from a PEM text. Errors as pr_dkim_key_parse. */
PR_MUST_USE int pr_domain_key_read(struct pr_slice pem, struct pr_arena *arena, struct cust_key *ret,
                                   const char **reterr_text);

/* False: it has a next key already, or must first drop a retired one. */
bool pr_domain_has_room(const struct cust_domain *d);
/* There must be room. A key without a selector gets one. The first key signs, a later one is the next. */
void pr_domain_key_add(struct cust_domain *d, struct cust_key key, pr_wall now, struct pr_arena *arena);

bool pr_domain_is_delegated(const struct cust_domain *d, struct pr_slice selector);
/* SELECTOR._domainkey.DOMAIN, and the name in our zone that it is an alias of. Both are followed by a NUL. */
struct pr_slice pr_domain_key_name(const struct cust_object *domain, struct pr_slice selector, struct pr_arena *arena);
struct pr_slice pr_domain_key_target(const struct cust_domain *d, struct pr_slice selector, struct pr_arena *arena);

#endif
