/* reply.h - the handlers of the routes for tenants, sending domains, credentials and webhooks, and what they share.
 *
 * Thread: a worker of the HTTP server. Errors: false, or an error reply. */
#ifndef PR_SCHEDULER_API_CUSTOMERS_REPLY_H
#define PR_SCHEDULER_API_CUSTOMERS_REPLY_H

#include "scheduler/api/api.h"
#include "scheduler/api/customers/fault.h"
#include "scheduler/api/customers/in_file.h"
#include "scheduler/shard/customers.h"

enum { CUSTOMER_COMMIT_MS = 10000, CUSTOMER_TRIES = 5 };

/* They take the kind and the name from the path. */
void sched_api_customers_list(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_customers_get(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_customers_change(void *data, const struct pr_http_request *req, struct pr_http_response *out);
void sched_api_customers_delete(void *data, const struct pr_http_request *req, struct pr_http_response *out);

/* Answers with a stored object. */
void sched_api_customer_reply(struct node *n, const struct pr_http_request *req, const struct cust_object *o,
                              struct pr_http_response *out);
/* Answers an error of scheduler/shard/customers.h or scheduler/state/seal.h, and says what to do. */
void sched_api_customer_error(int rc, struct pr_http_response *out);

/* One request. */
struct customer_call {
    struct node *node;
    struct pr_config *config;
    enum cust_kind kind;
    bool v2;
    struct pr_slice name;       /* as in the path; empty for the collection */
    struct pr_slice caller;     /* as sched_api_tenant */
    struct pr_slice tenant;     /* the caller, or the one in the query: whose claim on a domain is meant */
    struct cust_credential own; /* the caller's, if a tenant asks about credentials */
    struct in_file file;
    struct pr_arena arena;
};
void sched_customer_call_init(struct customer_call *c, struct node *n, const struct pr_http_request *req);
void sched_customer_call_fini(struct customer_call *c);

/* Looks up the object that the path names. PR_ENOTFOUND: none is stored that the caller may see; then *ret_place is set
 * if *ret is one of the configuration, and NULL otherwise. */
PR_MUST_USE int sched_customer_named(struct customer_call *c, struct cust_object *ret, const char **ret_place);

/* Adds the members of an object to the open JSON object. defined_in and new_secret may be NULL. */
void sched_customer_write(struct customer_call *c, const struct cust_object *o, const char *defined_in,
                          const char *new_secret, struct pr_buf *out);
void sched_customer_set_tag(const struct cust_object *o, struct pr_http_response *out);
/* Returns false. */
bool sched_customer_fail(int rc, struct customer_fault *f);
void sched_customer_say_fault(const struct customer_fault *f, struct pr_http_response *out);

#endif
