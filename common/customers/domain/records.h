/* records.h - what the records of a sending domain have to say. Owns: nothing. Thread: any. Errors: none. */
#ifndef PR_CUSTOMERS_DOMAIN_RECORDS_H
#define PR_CUSTOMERS_DOMAIN_RECORDS_H

#include "common/customers/domain/domain.h"
#include "common/delivery/sender/sender.h"

enum { DOMAIN_ADDRESSES_MAX = 20 }; /* in a proposed SPF record */

/* In the text of a finding, before the value that extends the SPF record that was found. */
#define DOMAIN_PROPOSAL "; replace it with: "

struct domain_wanted {
    const char *mx;
    struct pr_slice spf_terms;           /* with blanks between them */
    const struct sender_source *sources; /* of its mail, with public addresses; if there are many, only the first */
    size_t n_sources;
};

/* Borrows from the configuration. tenant may be NULL. */
void pr_domain_wanted(const struct pr_config *c, const struct cust_object *domain, const struct cust_tenant *tenant,
                      struct pr_arena *arena, struct domain_wanted *ret);
/* The record that the owner publishes for a key. */
struct domain_record pr_domain_key_record(const struct cust_object *domain, const struct cust_key *key,
                                          struct pr_arena *arena);

#endif
