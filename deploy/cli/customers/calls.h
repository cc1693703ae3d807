/* calls.h - requests about tenants, sending domains, credentials and webhooks. Any node can answer them.
 *
 * A change is sent once, to one node: if it were repeated, the answer with its secrets could be lost.
 *
 * Owns: the api. Thread: main. Errors: exit codes, after saying why. */
#ifndef PR_DEPLOY_CLI_CUSTOMERS_CALLS_H
#define PR_DEPLOY_CLI_CUSTOMERS_CALLS_H

#include "common/customers/objects.h"
#include "deploy/cli/client/api.h"

/* Zero it, and initialize `api`. */
struct customer_api {
    struct api api;
    struct cli_node node; /* takes the changes; `at` is NULL until the first */
    const char *claimant; /* the tenant whose claim on a domain is meant; NULL: its holder */
    const char *reason;   /* for deletions; may be NULL */
};

/* Appends the path of an object. */
void cli_customer_path(enum cust_kind kind, const char *name, struct pr_buf *out);
/* Appends the name that people use: for a stored credential TENANT/LABEL. */
void cli_customer_title(enum cust_kind kind, const json_t *object, struct pr_buf *out);

/* *ret is a new reference, and NULL after an answer without a body. If reterr is not NULL, the `error` of a 400, 404 or
 * 409 goes there and is not printed. */
int cli_customers_send(struct customer_api *a, const char *method, const char *path, json_t *body, json_t **ret,
                       json_t **reterr);
int cli_customers_delete(struct customer_api *a, enum cust_kind kind, const char *name, const char *query,
                         json_t **ret);

struct customer_filter {
    const char *tenant, *prefix, *state, *applied_by; /* NULL: any */
    uint64_t limit;                                   /* 0: none */
    bool more;                                        /* set if the limit has cut the list */
};
/* Appends the objects to an array. */
int cli_customers_list(struct customer_api *a, enum cust_kind kind, struct customer_filter *f, json_t *into);

#endif
