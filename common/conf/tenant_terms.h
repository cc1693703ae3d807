/* tenant_terms.h - the limits and lifetimes that hold for a tenant, of which the cluster may have stored some.
 *
 * An entry of tenants[] with its name wins against all that is stored, and an entry of queue.lifetimes[] against the
 * stored lifetime. What a stored tenant leaves unset comes from the entry "*".
 *
 * Borrows: the configuration. Thread: any. Errors: none. */
#ifndef PR_CONF_TENANT_TERMS_H
#define PR_CONF_TENANT_TERMS_H

#include "common/conf/config.h"

enum tenant_term { TERM_CONNECTIONS, TERM_RATE, TERM_QUOTA, TERM_RESERVE, TERM_NR };

struct pr_tenant_terms {
    struct pr_conf_tenant limits;       /* without a name */
    bool stored[TERM_NR];               /* the cluster has stored it */
    const struct pr_conf_tenant *entry; /* of the file, which gives the others; may be NULL */
    bool reserve_if_used; /* no setting asks for the reserve, or says that the tenant sends transactional mail */
};

/* stored: its `limits` and `stored` say what the cluster has for the tenant; NULL: nothing. */
void pr_config_tenant_terms(const struct pr_config *c, struct pr_slice tenant, const struct pr_tenant_terms *stored,
                            struct pr_tenant_terms *ret);
/* Appends "tenants[].rate, FILE:12" or "rate of the stored tenant". */
void pr_tenant_terms_where(const struct pr_config *c, const struct pr_tenant_terms *t, enum tenant_term term,
                           struct pr_buf *out);
/* What a tenant with these limits may use of the destination. */
void pr_tenant_terms_share(const struct pr_config *c, const struct pr_tenant_terms *t, struct pr_slice destination,
                           struct pr_tenant_share *ret);
/* stored_ms 0: none is stored for the class. */
uint64_t pr_config_tenant_lifetime(const struct pr_config *c, struct pr_slice tenant, unsigned class_,
                                   uint64_t stored_ms);

#endif
