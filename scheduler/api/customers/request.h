/* request.h - a POST, PUT or PATCH of an object, from its JSON to the changes that it makes. Pure.
 *
 *   1. sched_request_read    checks everything that does not depend on what is stored
 *   2. the caller looks the objects up, and fills in what is marked as found
 *   3. sched_request_plan    decides what happens to each; after a lost race, 2 and 3 are repeated
 *
 * A POST or PUT of a tenant may carry its domains, credentials, webhooks, templates and lists. Objects that it does not
 * name stay.
 *
 * Owns: the JSON and its arena. Thread: one at a time. Errors: false, with `fault`. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_REQUEST_H
#define PR_SCHEDULER_API_CUSTOMERS_REQUEST_H

#include "common/customers/domain/domain.h"
#include "scheduler/api/customers/fields.h"
#include "scheduler/api/customers/names.h"

enum { REQUEST_LIST_MAX = 100, TENANT_DOMAINS_MAX = 10000, TENANT_CREDENTIALS_MAX = 1000, TENANT_TEMPLATES_MAX = 300 };
enum { TENANT_LISTS_MAX = 200 };
/* The most objects of each kind that a tenant may have. */
extern const size_t sched_customer_most[CUST_KIND_NR];

enum request_method { REQUEST_POST, REQUEST_PUT, REQUEST_PATCH };
enum request_action { REQUEST_KEEP, REQUEST_CREATE, REQUEST_CHANGE };

struct request_item {
    const json_t *json;
    char at[32]; /* as in struct customer_blame */
    struct customer_name named;
    bool new_secret;
    struct domain_wish domain; /* without tenant and time */
    /* Found. */
    bool stored;
    struct cust_object before; /* secrets that the JSON gives are in clear here, if they can be decrypted */
    const char *place;         /* of an object with this name in the configuration; NULL: none */
    bool claims;               /* it is stored, or to be stored, as a claim (common/customers/claim.h) */
    bool contests;             /* a new claim on a domain that another tenant has proved */
    bool moves;                /* `before` is another tenant's domain, and this tenant gets it */
    /* Planned. */
    enum request_action action;
    struct cust_object after; /* without the key or secret that is still to be made */
    bool needs_secret;
    struct pr_slice fields; /* the members of a JSON object, as sched_fields_compare writes them */
};

struct customer_request {
    /* Given by the caller. */
    const struct pr_config *config;
    enum request_method method;
    enum cust_kind kind;
    struct pr_slice path_name; /* PUT and PATCH */
    struct pr_slice caller;    /* the tenant whose credential asks; empty: an operator */
    uint64_t revision;         /* from If-Match, then from the JSON too; 0: none; CUST_ANY: it must exist */
    /* Read. */
    struct request_item *items; /* the first is the object that the path is about */
    size_t n;
    bool has_list[CUST_KIND_NR];
    bool dry_run, take_over, move, claim, sets_applied_by;
    struct pr_slice reason, applied_by;
    /* Found. */
    struct cust_credential own; /* the caller's, if a tenant asks about credentials */
    bool tenant_stored, tenant_in_file;
    size_t held[CUST_KIND_NR]; /* by the tenant; needed only for kinds of which an item is not stored */

    struct customer_fault fault;
    struct pr_arena arena;
    json_t *json;
};

PR_MUST_USE bool sched_request_read(struct customer_request *q, struct pr_slice body);
/* Whose objects they are; empty if that is not known. Call it when the first item has been looked up. */
struct pr_slice sched_request_tenant(const struct customer_request *q);
/* Completes what was found for a domain, whose `before` is the holder's. claim: the tenant's, or NULL. */
void sched_request_choose_domain(const struct customer_request *q, struct request_item *item,
                                 const struct cust_object *claim);
PR_MUST_USE bool sched_request_plan(struct customer_request *q);
/* For sched_request_plan: what a tenant may not do, although an operator may. */
PR_MUST_USE bool sched_request_tenant_may(struct customer_request *q, const struct request_item *item);
/* The answer to a dry run. */
void sched_request_write_plan(struct customer_request *q, struct pr_buf *out);
void sched_request_fini(struct customer_request *q);

/* Reads the value of If-Match, which may be NULL. */
PR_MUST_USE bool sched_request_if_match(const char *header, uint64_t *ret_revision, struct customer_fault *fault);
/* stored: NULL if there is no such object. */
PR_MUST_USE bool sched_request_revision_holds(uint64_t revision, const struct cust_object *stored,
                                              struct customer_fault *fault);
/* May a tenant that uses `own` create, rotate or delete the other? */
PR_MUST_USE bool sched_request_rights_hold(const struct cust_credential *own, const struct cust_credential *other,
                                           struct customer_fault *fault);

#endif
