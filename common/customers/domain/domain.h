/* domain.h - a new sending domain, its keys, and the DNS records that its owner has to publish.
 *
 * Owns: nothing; results live in the caller's arena, and borrow from the object. Thread: any. Errors: PR_E*, with the
 * field that is wrong and a static text. */
#ifndef PR_CUSTOMERS_DOMAIN_DOMAIN_H
#define PR_CUSTOMERS_DOMAIN_DOMAIN_H

#include "common/base/arena.h"
#include "common/conf/config.h"
#include "common/customers/objects.h"

extern const char *const pr_domain_state_names[3], *const pr_domain_key_state_names[3],
                                                       *const pr_domain_finding_names[4];
extern const char *const pr_domain_record_names[CUST_RECORD_NR];

struct domain_wish {
    struct pr_slice name; /* lower case, A-labels, without trailing dot */
    struct pr_slice tenant;
    struct pr_slice return_path;           /* one label in front of the name; empty: by the configuration */
    struct pr_slice private_key, selector; /* a key that is brought along, as PEM; or empty */
    const struct cust_key *made;           /* otherwise one of pr_domain_key_make; NULL: it is made here */
    bool new_targets; /* CNAME records that were published for this tenant name must prove nothing */
    pr_wall now;
};

struct domain_fault {
    const char *field, *text; /* name, return_path, selector or private_key */
};

/* A pending domain with one signing key. The private key is in clear: the caller encrypts it. Making a key takes a
 * tenth of a second or more, so do not call this on a loop. PR_EPARSE: the wish is wrong; PR_EIO: no key could be made.
 */
PR_MUST_USE int pr_domain_new(const struct pr_config *c, const struct domain_wish *wish, struct pr_arena *arena,
                              struct cust_object *ret, struct domain_fault *reterr);
/* Only judges the wish. *ret has the names, and no key. */
PR_MUST_USE int pr_domain_check(const struct pr_config *c, const struct domain_wish *wish, struct pr_arena *arena,
                                struct cust_object *ret, struct domain_fault *reterr);

struct domain_record {
    enum cust_record purpose;
    const char *type; /* TXT, MX, CNAME */
    struct pr_slice name, value;
    bool required; /* the domain is not verified without it */
    enum cust_finding finding;
    struct pr_slice text; /* what is wrong */
};

/* tenant: NULL if the cluster stores none. Returns the number of records. */
size_t pr_domain_records(const struct pr_config *c, const struct cust_object *domain, const struct cust_tenant *tenant,
                         struct pr_arena *arena, struct domain_record **ret);

/* NULL: it has none in this state. */
static inline const struct cust_key *pr_domain_key(const struct cust_domain *d, enum cust_key_state state)
{
    for (size_t i = 0; i < d->n_keys; i++)
        if (d->keys[i].state == state)
            return &d->keys[i];
    return NULL;
}

#endif
