#include "scheduler/node/stateful_set.h"

#include <jansson.h>

#include "common/json/read.h"
#include "common/net/client/kubernetes.h"

enum { TIMEOUT_MS = 3000 };

/* A Scale leaves out replicas that are 0. */
static bool read_scale(struct pr_slice text, uint32_t *ret)
{
    json_t *o = pr_tree_read(text, 0, NULL);
    const json_t *replicas = json_object_get(json_object_get(o, "spec"), "replicas");
    json_int_t n = json_integer_value(replicas);
    bool valid = pr_slice_eq_str(pr_slice_str(json_string_value(json_object_get(o, "kind"))), "Scale") &&
                 (replicas == NULL || json_is_integer(replicas)) && n >= 0 && n <= INT32_MAX;
    if (valid)
        *ret = (uint32_t)n;
    json_decref(o);
    return valid;
}

int sched_stateful_set_pods(const struct pr_libcurl *lib, const struct pr_config *c, uint32_t *ret,
                            struct pr_buf *reterr)
{
    struct pr_buf answer = {0};
    const struct pr_kubernetes_request r = {c->cluster.service_account, "GET", c->cluster.stateful_set, NULL,
                                            TIMEOUT_MS};
    long status = pr_kubernetes_call(lib, &r, &answer, reterr);
    bool read = status == 200 && read_scale(pr_buf_slice(&answer), ret);
    pr_buf_fini(&answer);
    if (read)
        return 0;
    if (status == 200)
        pr_buf_str(reterr, "the answer is not the scale of a StatefulSet");
    else if (status != 0)
        pr_buf_printf(reterr, "the answer has the status %ld", status);
    return status == 401 || status == 403 || status == 404 ? PR_EDENIED : PR_EUNAVAIL;
}
