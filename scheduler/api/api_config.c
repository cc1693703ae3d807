/* GET /api/v1/config: the configuration in use, and the changes that need a restart. POST: reads the file again. The
 * API cannot change the file; that takes write access on the machine. */
#include <jansson.h>

#include "common/base/json.h"
#include "common/conf/load.h"
#include "common/conf/running.h"
#include "common/json/tree.h"
#include "scheduler/api/api.h"

enum { RELOAD_MS = 20000 };

void sched_api_config(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_config *config = sched_node_config(n);
    struct pr_buf yaml = {0};
    struct pr_conf_diff *since = pr_config_diff(n->first_config, pr_config_written(config));
    (void)req;
    pr_config_show(pr_config_written(config), PR_CONF_SHOW_MARKS, &yaml);
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_SLICE("yaml", pr_buf_slice(&yaml)), J_OPEN_ARRAY("restart"));
    for (size_t i = 0; i < since->n; i++)
        if (since->items[i].reload == PR_CONF_RESTART)
            pr_conf_change_json(&since->items[i], &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    pr_conf_diff_free(since);
    pr_config_unref(config);
    pr_buf_fini(&yaml);
}

void sched_api_config_reload(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    json_t *body = sched_api_read_json(req, "reason", out);
    if (body == NULL)
        return;
    int rc = pr_daemon_reload(n->daemon, RELOAD_MS, &out->body);
    if (rc != 0)
        sched_api_error_reply(out, rc);
    sched_api_audit(n, req, "reload", PR_SLICE_LIT("configuration"), pr_slice_str(pr_tree_text(body, "reason")),
                    out->status);
    json_decref(body);
}

void sched_api_config_schema(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    (void)data;
    (void)req;
    pr_conf_json_schema(&out->body);
}
