#include "scheduler/api/api.h"

#include "common/base/alloc.h"
#include "common/net/client/call.h"
#include "common/sys/clock.h"

/* Timeouts: a question can be repeated after a short time. An action may affect many messages, so it gets as long as on
 * the other node. */
enum { ASK_MS = 5000, ACT_MS = API_TIMEOUT_MS + 5000, CONNECT_MS = 5000 /* a machine that is switched off does not answer */ };
enum { ANSWER_MAX = 64 << 20 };

/* Content types must be static texts, so only those that the API itself sends are accepted. */
static const char *static_type(struct pr_slice type)
{
    static const char *const known[] = {"application/json", "message/rfc822", "text/plain; charset=utf-8"};
    for (size_t i = 0; i < PR_ARRAY_LEN(known); i++)
        if (pr_slice_eq_str(type, known[i]))
            return known[i];
    return "application/octet-stream";
}

static void call(const struct pr_hostport *to, struct pr_http_call *c, const char *whom, struct pr_http_response *out)
{
    struct http_answer answer;
    const char *why;
    bool acts = pr_slice_eq_str(c->method, "POST");
    c->to = PR_SOCKET_OURS(to);
    c->deadline_ms = pr_clock_now().mono.ms + (acts ? ACT_MS : ASK_MS);
    c->connect_ms = CONNECT_MS;
    c->body_max = ANSWER_MAX;
    int rc = pr_http_call(c, &answer, &why);
    if (rc != 0) {
        pr_http_error(out, rc == PR_ETIMEOUT ? 504 : 503, "no_answer", "%s does not answer%s", whom,
                      rc == PR_ETIMEOUT && acts ? " in time: it may still do what was asked" : "");
        return;
    }
    pr_buf_fini(&out->body);
    out->body = answer.body;
    out->status = answer.status;
    out->content_type = static_type(pr_slice_str(answer.type));
}

/* Writes the target without its parameter `node`. */
static void strip(struct pr_slice target, struct pr_buf *out)
{
    struct pr_slice query, path = pr_slice_cut(target, '?', &query);
    char before = '?';
    pr_buf_add(out, path);
    while (query.len > 0) {
        struct pr_slice one = pr_slice_cut(query, '&', &query);
        if (one.len == 0 || pr_slice_starts(one, PR_SLICE_LIT("node=")))
            continue;
        pr_buf_char(out, before);
        pr_buf_add(out, one);
        before = '&';
    }
}

void sched_forward_to_node(struct node *n, const char *name, const struct pr_http_request *req,
                           const struct sched_api_caller *c, struct pr_http_response *out)
{
    struct pr_config *config = sched_node_config(n);
    const struct pr_conf_node *to = NULL;
    struct pr_buf target = {0}, headers = {0};
    const char *token = pr_http_header(req, "Authorization");
    for (size_t i = 0; i < config->cluster.n_listed; i++)
        if (strcmp(config->cluster.listed[i].name, name) == 0)
            to = &config->cluster.listed[i];
    strip(pr_http_target(req), &target);
    if (token != NULL)
        pr_buf_printf(&headers, "Authorization: %s\r\n", token);
    else
        pr_buf_printf(&headers, "X-Postrider-By: %.*s\r\n", PR_SLICE_ARG(pr_buf_slice(&c->who)));
    struct pr_http_call x = {
        .method = pr_http_method(req), .target = pr_buf_slice(&target), .headers = pr_buf_slice(&headers), .body = pr_http_body(req)};
    if (to == NULL)
        pr_http_error(out, 404, "no_such_node", "cluster.nodes has no node of this name");
    else if (to->admin.host == NULL && to->admin.unix_path == NULL)
        pr_http_error(out, 503, "no_admin", "cluster.nodes says no admin address of node %s", name);
    else
        call(&to->admin, &x, name, out);
    pr_buf_fini(&target);
    pr_buf_fini(&headers);
    pr_config_unref(config);
}

void sched_api_inbox(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct pr_config *config = sched_node_config(data);
    struct pr_buf target = {0};
    const struct pr_hostport *to = &config->admin.inbox;
    strip(pr_http_target(req), &target);
    struct pr_http_call x = {.method = PR_SLICE_LIT("GET"), .target = pr_buf_slice(&target)};
    if (to->host == NULL && to->unix_path == NULL)
        pr_http_error(out, 404, "no_inbox", "there is no trial sink: only `postrider dev` has one");
    else
        call(to, &x, "the trial sink", out);
    pr_buf_fini(&target);
    pr_config_unref(config);
}
