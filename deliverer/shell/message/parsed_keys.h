/* parsed_keys.h - the signing keys of the sending domains that a lane has used last, ready to sign.
 *
 * Owns: one reference to each; a domain lives as long as anybody has one. Thread: the lane's. Errors: none. */
#ifndef PR_DELIVERER_SHELL_PARSED_KEYS_H
#define PR_DELIVERER_SHELL_PARSED_KEYS_H

#include "common/base/lru.h"
#include "common/customers/objects.h"
#include "common/mailauth/dkim/key.h"

struct dlv_domain {
    struct pr_slice name, selector;
    struct pr_slice return_path; /* empty unless its record is good */
    struct dkim_key *key;        /* NULL: it came without a key that can be used */
    uint64_t fingerprint;        /* of selector and public key */
};

struct dlv_parsed_keys {
    struct pr_lru by_name;
};

void dlv_parsed_keys_init(struct dlv_parsed_keys *k, uint64_t seed);
void dlv_parsed_keys_fini(struct dlv_parsed_keys *k);
/* Returns a reference. At most keys_max (not 0) are kept. */
const struct dlv_domain *dlv_parsed_keys_get(struct dlv_parsed_keys *k, const struct cust_object *domain,
                                             size_t keys_max);
/* Takes NULL. */
void dlv_domain_unref(const struct dlv_domain *domain);

#endif
