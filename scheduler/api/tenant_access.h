/* tenant_access.h - a tenant's credential on the admin API: whose it is, and what belongs to that tenant.
 *
 * Every node that takes part in a request checks the credential itself, because it is passed on as it was given.
 *
 * Owns: nothing. Thread: an HTTP thread. Errors: none; what cannot be read belongs to no tenant. */
#ifndef PR_SCHEDULER_API_TENANT_ACCESS_H
#define PR_SCHEDULER_API_TENANT_ACCESS_H

#include "common/mail/heard.h"
#include "scheduler/api/api.h"
#include "scheduler/shard/tenure.h"

enum tenant_verdict {
    TENANT_WRONG,      /* there is no such credential */
    TENANT_UNKNOWN,    /* this node cannot tell whether it has been revoked */
    TENANT_SENDS_ONLY, /* it lacks may_manage */
    TENANT_ADMITTED,
};
/* Appends the tenant's name if it is admitted. */
enum tenant_verdict sched_tenant_of_secret(struct node *n, struct pr_slice secret, struct pr_buf *ret_tenant);
/* Appends the name for any valid credential. It does not wait, so it may miss a revocation: not for access control. */
void sched_tenant_guess(struct node *n, struct pr_slice secret, struct pr_buf *ret_tenant);

bool sched_tenant_may_use(struct node *n, const struct api_operation *op);
/* The caller's, without its label. If it cannot be read, one without rights. */
struct cust_credential sched_tenant_credential(struct node *n, const struct pr_http_request *req);
/* Of the caller, over the suppression list. */
enum mail_authority sched_tenant_authority(struct node *n, const struct pr_http_request *req);

/* The caller sees nothing that dates from before this time (tenure.h). 0 for an operator. */
uint64_t sched_tenant_since_ms(struct node *n, const struct pr_http_request *req);
/* The tenant that a list is to be filtered by: the caller, or for an operator the one in the query. Empty: all. */
struct pr_slice sched_tenant_asked(const struct pr_http_request *req);
/* True after an error reply: the caller is a tenant, and `named` is another. */
bool sched_tenant_refuse_other(const struct pr_http_request *req, struct pr_slice named, struct pr_http_response *out);

/* Is it that tenant's message, by the queue or the history of this node's replica? Always true for an empty tenant. */
bool sched_tenant_owns(struct node *n, struct pr_slice tenant, uint32_t shard, uint64_t msg_id);

/* A place in a list of all tenants may name another's entry, so a tenant gets it encrypted. Both change the buffer in
 * place, and do nothing for an empty tenant or cursor. PR_EAGAIN: there is no master key yet. */
PR_MUST_USE int sched_tenant_hide_cursor(struct node *n, struct pr_slice tenant, struct pr_buf *cursor);
bool sched_tenant_open_cursor(struct node *n, struct pr_slice tenant, struct pr_buf *cursor);

#endif
