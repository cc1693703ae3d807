#include "scheduler/api/audit/request.h"

#include "common/base/scan.h"
#include "common/http/workers.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/keeper.h"
#include "scheduler/api/gather.h"

enum { NAMED = 1 }; /* this bit says that the client has named the action */

/* With the caller in it, nobody adds to another's line. */
uint64_t sched_api_action_of(struct node *n, const struct pr_http_request *req)
{
    const struct pr_slice name = pr_slice_str(pr_http_header(req, PR_HTTP_ACTION));
    struct sched_api_caller c;
    uint64_t action;
    if (pr_parse_hex64(pr_slice_str(pr_http_header(req, API_ACTION_HEADER)), &action) == 0)
        return action;
    if (name.len == 0)
        return pr_http_request_id(req) << 1;
    sched_api_caller(n, req, &c);
    action = pr_hash(name, pr_hash(pr_buf_slice(&c.who), 0));
    sched_api_caller_fini(&c);
    return action | NAMED;
}

void sched_api_audit_counted(struct node *n, const struct pr_http_request *req, struct wire_audit part,
                             struct pr_slice token)
{
    const uint64_t action = sched_api_action_of(n, req);
    struct sched_api_caller c;
    sched_api_caller(n, req, &c);
    part.tenant = c.tenant;
    part.who = pr_buf_slice(&c.who);
    part.relayed = sched_forward_hop(req) != PR_HTTP_DIRECT;
    sched_audit_add(n->audit, (action & NAMED) == 0 && token.len > 0 ? pr_hash(token, 0) : action, part);
    sched_api_caller_fini(&c);
    sched_audit_keeper_await(n);
}

void sched_api_audit(struct node *n, const struct pr_http_request *req, const char *act, struct pr_slice target,
                     struct pr_slice reason, unsigned status)
{
    const struct wire_audit part = {.status = status, .act = pr_slice_str(act), .target = target, .reason = reason};
    sched_api_audit_counted(n, req, part, PR_SLICE_LIT(""));
}

void sched_api_audit_objects(struct node *n, const struct pr_http_request *req, const struct audit_object *objects,
                             size_t count, struct pr_slice reason, unsigned status)
{
    struct sched_api_caller c;
    struct pr_buf others = {0};
    if (count == 0)
        return;
    sched_api_caller(n, req, &c);
    struct wire_audit part = {.status = status, .who = pr_buf_slice(&c.who), .reason = reason};
    for (size_t i = 1; i < count; i++) {
        part.act = pr_slice_str(objects[i].act);
        part.target = pr_slice_str(objects[i].title);
        sched_audit_log(n->audit, &part);
        pr_buf_printf(&others, "%s%s %s", i == 1 ? "" : ", ", objects[i].act, objects[i].title);
    }
    part.act = pr_slice_str(objects[0].act);
    part.target = pr_slice_str(objects[0].title);
    part.form = count > 1 ? AUDIT_OBJECTS : AUDIT_PLAIN;
    part.counts = (struct wire_numbers){1, (const uint64_t[]){count}};
    part.sample = pr_buf_slice(&others);
    sched_api_audit_counted(n, req, part, PR_SLICE_LIT(""));
    sched_api_caller_fini(&c);
    pr_buf_fini(&others);
}
