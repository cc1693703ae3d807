/* request.h - writes what a request has done to the audit log. sched_api_audit (api.h) is the short form.
 *
 * Thread: an HTTP worker. */
#ifndef PR_SCHEDULER_API_AUDIT_REQUEST_H
#define PR_SCHEDULER_API_AUDIT_REQUEST_H

#include "scheduler/api/context.h"
#include "scheduler/api/merge/audit_lines.h"

/* Between nodes: the result of sched_api_action_of. */
#define API_ACTION_HEADER "X-Postrider-Action"

/* The same number for all requests of one action, on all nodes. */
uint64_t sched_api_action_of(struct node *n, const struct pr_http_request *req);
/* The caller sets act, target, reason, status, form, counts, sample and about. token: a text that all steps of the
 * action have, for clients that do not name it; may be empty. */
void sched_api_audit_counted(struct node *n, const struct pr_http_request *req, struct wire_audit part,
                             struct pr_slice token);

/* One line for a request that changes several objects at once. The first one names it. */
struct audit_object {
    const char *act, *title;
};
void sched_api_audit_objects(struct node *n, const struct pr_http_request *req, const struct audit_object *objects,
                             size_t count, struct pr_slice reason, unsigned status);

#endif
