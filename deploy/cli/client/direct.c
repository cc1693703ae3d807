#include "deploy/cli/client/direct.h"

#include "common/base/alloc.h"
#include "common/conf/member_admin.h"
#include "scheduler/api/operations/survey.h"

enum { PROBE_MS = 1000 };

struct asking {
    struct survey survey; /* first */
    struct api *api;
    struct pr_slice body;
};

bool cli_direct_reaches_more(struct api *a, const json_t *answer)
{
    const struct api brief = {.config = a->config, .timeout_ms = PROBE_MS, .quiet = true};
    struct http_answer r = {0};
    for (size_t i = 0; i < a->config->cluster.n_listed && r.status != 200; i++) {
        const struct pr_conf_node *listed = &a->config->cluster.listed[i];
        if (json_object_get(json_object_get(answer, "node_errors"), listed->name) == NULL ||
            !pr_hostport_is_set(&listed->admin))
            continue;
        (void)cli_api_try(&brief, &(struct cli_node){.at = &listed->admin}, "GET", "/api/v1/cluster?members",
                          (struct pr_slice){0}, &r);
        json_t *view = pr_tree_parse(pr_buf_slice(&r.body));
        r.status = strcmp(cli_api_str(view, "node"), listed->name) == 0 ? r.status : 0;
        json_decref(view);
        pr_buf_fini(&r.body);
    }
    return r.status == 200;
}

static void take(struct survey *s, struct survey_node *node, struct cli_question *q)
{
    struct http_answer *answer = &q->pending.answer;
    bool reached = cli_question_wait(q, &(const struct api){.quiet = true}) == CLI_OK;
    if (!reached) {
        struct pr_http_response r = {.body = answer->body};
        pr_http_error(&r, 503, "no_answer", "%s does not answer", node->name);
        *answer = (struct http_answer){.status = r.status, .body = r.body};
    }
    sched_survey_take(s, node, answer, reached);
    pr_buf_fini(&answer->body);
}

static void ask(struct survey *s)
{
    const struct asking *a = (const struct asking *)s;
    struct cli_question *q = pr_calloc(s->n, sizeof *q);
    for (size_t i = 0; i < s->n; i++) {
        struct pr_buf target = {0};
        if (!s->nodes[i].due)
            continue;
        sched_operation_target(s->target, true, s->parameter, s->nodes[i].value, &target);
        cli_question_start(&q[i], a->api, cli_api_node_named(a->api, s->nodes[i].name), s->op->method,
                           pr_buf_cstr(&target), a->body);
        pr_buf_fini(&target);
    }
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].due)
            take(s, &s->nodes[i], &q[i]);
    pr_free(q);
}

bool cli_direct_ask(struct api *a, const char *method, const char *path, const char *body, struct http_answer *ret)
{
    const struct api_operation *op = sched_operation_find(pr_slice_str(method), pr_slice_str(path));
    if (op == NULL || op->merge == NULL)
        return false;
    const struct cli_nodes *nodes = cli_api_nodes(a);
    struct asking asking = {.api = a, .body = pr_slice_str(body)};
    struct pr_http_response out = {.status = 200};
    sched_survey_init(&asking.survey, op, pr_slice_str(path), nodes->n);
    asking.survey.ask = ask;
    for (size_t i = 0; i < nodes->n; i++)
        sched_survey_add(&asking.survey, pr_slice_str(nodes->items[i].name), nodes->items[i].id, false);
    sched_survey_run(&asking.survey, &out);
    sched_survey_fini(&asking.survey);
    *ret = (struct http_answer){.status = out.status, .type = "application/json", .body = out.body};
    return true;
}
