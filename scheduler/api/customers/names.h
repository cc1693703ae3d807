/* names.h - the names of objects, as people write them and as they are stored. Pure.
 *
 * Owns: nothing; results are in the arena. Thread: any. Errors: a static text that says how to write it; NULL: none. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_NAMES_H
#define PR_SCHEDULER_API_CUSTOMERS_NAMES_H

#include "common/base/arena.h"
#include "common/customers/objects.h"

#define CUSTOMER_LABEL_DEFAULT "default"
/* The tenant of all mail that names none. It can have only templates and lists: a credential would open that mail to a
 * customer.
 */
#define RESERVED_TENANT "default"

enum { TEMPLATES_PER_PAGE = 25 }; /* they are large */

/* As in paths and in the answers of lists. */
extern const char *const sched_customer_plurals[CUST_KIND_NR];

/* What is known of an object before it is looked up. The tenant of a domain may be unknown, and the tenant and label of
 * a credential that is named by its ID. */
struct customer_name {
    enum cust_kind kind;
    struct pr_slice name, tenant, label;
};

/* For the name of a tenant, and for a label. */
const char *sched_customer_word_problem(struct pr_slice text);
/* Converts to lower case and A-labels. */
const char *sched_customer_domain_name(struct pr_slice text, struct pr_arena *arena, struct pr_slice *ret);
/* Sets the name of a credential, webhook or template from its tenant and label. */
void sched_customer_name_by_label(struct customer_name *n, struct pr_arena *arena);
/* From the end of a path: a tenant, a domain, a credential's ID, or TENANT/LABEL. */
const char *sched_customer_name_parse(enum cust_kind kind, struct pr_slice text, struct pr_arena *arena,
                                      struct customer_name *ret);

/* Empty for a tenant or domain. */
struct pr_slice sched_customer_label(const struct cust_object *o);
/* The name for people: for a credential TENANT/LABEL. */
const char *sched_customer_title(const struct cust_object *o, struct pr_arena *arena);

#endif
