#include "scheduler/api/api_caller.h"

#include "common/base/json.h"
#include "scheduler/api/api.h"

void sched_api_show_caller(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    static const char *const roles[] = {[API_VIEWER] = "viewer", [API_OPERATOR] = "operator", [API_ADMIN] = "admin"};
    struct sched_api_caller caller;
    sched_api_caller(data, req, &caller);
    if (caller.role == API_OPEN)
        pr_http_error(out, 403, "role", "a reload has just removed this token");
    else
        pr_json(&out->body, J_OBJECT(NULL, J_STR("role", roles[caller.role]), J_BOOL("content", caller.content)),
                J_END_LINE);
    sched_api_caller_fini(&caller);
}
