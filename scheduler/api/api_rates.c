/* GET and POST /api/v1/rates: the counts for ingress.rates in the shards that this node leads. */
#include <jansson.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/json/tree.h"
#include "scheduler/api/api.h"

enum { TOP = 20, SIMILAR_MAX = 1000, NAMES_MAX = 1 << 20 /* of all shards together */ };

static int by_share(const void *a, const void *b)
{
    double x = ((const struct bus_rate_view *)a)->share, y = ((const struct bus_rate_view *)b)->share;
    return (x < y) - (x > y);
}

/* "messages client 192.0.2.1" */
static void write_rate(struct pr_buf *b, const struct bus_rate_view *v)
{
    struct pr_slice who, by;
    struct pr_slice limit = pr_slice_cut(pr_slice_str(v->name), ' ', &by);
    by = pr_slice_cut(by, ' ', &who);
    pr_json(b, J_OBJECT(NULL, J_SLICE("limit", limit), J_SLICE("by", by), J_SLICE("who", who), J_UINT("used", v->level),
                        J_UINT("burst", v->burst), J_UINT("count", v->count), J_UINT("per_ms", v->per_ms), J_UINT("taken", v->taken),
                        J_UINT("refused", v->refused)));
}

void sched_api_rates(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    const char *limit = pr_http_query(req, "limit"), *by = pr_http_query(req, "by");
    uint32_t top = sched_api_number(req, "top", TOP);
    if (by != NULL && limit == NULL) {
        pr_http_error(out, 400, "invalid", "by needs limit");
        return;
    }
    struct pr_buf prefix = {NULL, 0, 0};
    if (limit != NULL)
        pr_buf_printf(&prefix, "%s %s%s", limit, by == NULL ? "" : by, by == NULL ? "" : " ");
    size_t max = PR_MIN((size_t)top * PR_MAX(n->replicas.homes, 1U), (size_t)NAMES_MAX);
    struct bus_rate_view *v = pr_calloc(max, sizeof *v);
    size_t count = sched_bus_server_rates(n->bus, pr_buf_slice(&prefix), top, v, max);
    if (count > 0)
        qsort(v, count, sizeof *v, by_share);
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("rates"));
    for (size_t i = 0; i < PR_MIN(count, (size_t)top); i++)
        write_rate(&out->body, &v[i]);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    pr_buf_fini(&prefix);
    pr_free(v);
}

/* Looks for the exact name, because one name may begin with another one: user1, user10. */
static bool is_counted(struct node *n, const char *name)
{
    size_t max = (size_t)SIMILAR_MAX * PR_MAX(n->replicas.homes, 1U);
    struct bus_rate_view *v = pr_calloc(max, sizeof *v);
    size_t count = sched_bus_server_rates(n->bus, pr_slice_str(name), SIMILAR_MAX, v, max);
    bool found = false;
    for (size_t i = 0; i < count && !found; i++)
        found = strcmp(v[i].name, name) == 0;
    pr_free(v);
    return found;
}

void sched_api_rates_reset(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    json_t *body = sched_api_read_json(req, "reset dry_run reason", out);
    if (body == NULL)
        return;
    const char *name = json_string_value(json_object_get(body, "reset"));
    if (name == NULL) {
        pr_http_error(out, 400, "invalid", "like {\"reset\": \"messages client 192.0.2.1\"}");
    } else {
        bool dry_run = json_is_true(json_object_get(body, "dry_run"));
        bool found = dry_run ? is_counted(n, name) : sched_bus_server_rate_reset(n->bus, pr_slice_str(name));
        pr_json(&out->body, J_OBJECT(NULL, J_UINT("reset", found)), J_END_LINE);
        if (found && !dry_run) /* all nodes are asked, but only one has the count */
            sched_api_audit(n, req, "reset rate", pr_slice_str(name), pr_slice_str(pr_tree_text(body, "reason")),
                            out->status);
    }
    json_decref(body);
}
