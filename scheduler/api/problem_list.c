#include "common/json/read.h"
#include "scheduler/api/api.h"

#include <jansson.h>

#include "common/base/alloc.h"
#include "common/net/problems.h"

enum { LISTED_MAX = 500 };

/* Takes only the fields that we know, because the list comes from another process. */
static void add_list(json_t *all, const char *role, struct pr_slice node, struct pr_slice list)
{
    json_t *items = pr_tree_read(list, 0, NULL), *item;
    size_t i;
    json_array_foreach (items, i, item) {
        const char *kind, *subject, *text;
        json_int_t age_ms;
        json_t *warning = json_is_true(json_object_get(item, "warning")) ? json_true() : NULL;
        if (json_array_size(all) < LISTED_MAX && json_unpack(item, "{s:s,s:s,s:s,s:I}", "kind", &kind, "subject",
                                                             &subject, "text", &text, "age_ms", &age_ms) == 0)
            (void)json_array_append_new(all,
                                        json_pack("{s:s,s:s%,s:s,s:s,s:s,s:I,s:s,s:o*}", "role", role, "node", node.ptr,
                                                  node.len, "kind", kind, "subject", subject, "text", text, "age_ms",
                                                  age_ms, "runbook", pr_problem_runbook(kind), "warning", warning));
    }
    json_decref(items);
}

static void add_peer(void *data, const struct lane_facts *of, struct pr_slice list)
{
    add_list(data, of->role == WIRE_ROLE_INGRESS ? "ingress" : "deliverer", pr_slice(of->node, of->node_len), list);
}

void sched_api_write_problems(struct node *n, struct pr_buf *out)
{
    json_t *all = json_array();
    struct pr_buf own = {0};
    pr_problems_json(n->log, &own);
    add_list(all, "scheduler", pr_slice_str(n->node_id), pr_buf_slice(&own));
    sched_bus_server_problems(n->bus, add_peer, all);
    char *text = json_dumps(all, JSON_COMPACT);
    pr_buf_str(out, text);
    pr_free(text);
    pr_buf_fini(&own);
    json_decref(all);
}
