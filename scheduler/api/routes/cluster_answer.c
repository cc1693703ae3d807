/* Runs a survey (operations/survey.h) in a scheduler. */
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/operations/survey.h"
#include "scheduler/api/routes/routes.h"

enum { SILENT_WAIT_MS = 500 };

struct asking {
    struct survey survey; /* first */
    struct node *node;
    const struct pr_http_request *req;
    const struct pr_http_route *route;
    struct pr_slice method, target; /* empty: those of the request */
    struct pr_buf *unmerged;        /* gets the parts; NULL: they are merged */
};

static void answer_here(const struct asking *s, const struct survey_node *node, struct forward *call)
{
    struct pr_http_response r = {.status = 200};
    struct http_answer *answer = &call->pending.answer;
    pr_http_override_query(s->req, s->survey.parameter, node->value);
    if (sched_api_begin(s->node, s->route, &r)) {
        s->route->handler(s->node, s->req, &r);
        sched_api_finish(s->node, s->route, &r);
    }
    pr_http_override_query(s->req, NULL, NULL);
    call->reached = true;
    *answer = (struct http_answer){.status = r.status, .body = r.body};
    (void)snprintf(answer->type, sizeof answer->type, "%s",
                   r.content_type == NULL ? "application/json" : r.content_type);
    if (r.mark != NULL)
        pr_http_answer_shards(pr_slice_str(r.mark_value), answer);
}

/* A lost machine must not slow every request until it is removed. */
static uint64_t wait_for(const struct asking *s, const struct survey_node *node)
{
    struct pr_bits retired = sched_api_retired(s->node);
    bool replaced =
        sched_operation_is_v2(s->route) && node->id != 0 && s->node->replicas.end > 0 &&
        sched_directory_node(s->node->directory, node->id, pr_clock_now().mono).silent_ms > DIRECTORY_FRESH_MS;
    for (uint32_t i = 0; replaced && i < s->node->replicas.end; i++) {
        uint64_t leader = sched_api_leader_of(s->node, i);
        replaced = pr_bits_has(&retired, i) || (leader != 0 && leader != node->id);
    }
    return replaced ? SILENT_WAIT_MS : 0;
}

static void write_part(const struct survey_node *node, const struct http_answer *a, struct pr_buf *out)
{
    struct pr_slice body = pr_buf_slice(&a->body);
    bool is_json = body.len > 0 && pr_slice_starts(pr_slice_str(a->type), PR_SLICE_LIT("application/json"));
    if (is_json && body.ptr[body.len - 1] == '\n')
        body.len--;
    pr_json(out, J_OBJECT(NULL, J_STR("node", node->name), J_UINT("status", a->status),
                          is_json ? J_RAW("body", body) : J_SLICE("body", body)));
}

static void ask(struct survey *s)
{
    const struct asking *a = (const struct asking *)s;
    struct forward *calls = pr_calloc(s->n, sizeof *calls);
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].due && !s->nodes[i].self)
            sched_forward_start(&calls[i], a->node, a->req,
                                &(struct forward_wish){.node = pr_slice_str(s->nodes[i].name),
                                                       .method = a->method,
                                                       .target = a->target,
                                                       .last = true,
                                                       .wait_ms = wait_for(a, &s->nodes[i]),
                                                       .parameter = s->parameter,
                                                       .value = s->nodes[i].value});
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].due && s->nodes[i].self)
            answer_here(a, &s->nodes[i], &calls[i]);
    for (size_t i = 0; i < s->n; i++) {
        if (!s->nodes[i].due)
            continue;
        if (!s->nodes[i].self)
            sched_forward_wait(&calls[i], a->req);
        if (a->unmerged == NULL) {
            sched_survey_take(s, &s->nodes[i], &calls[i].pending.answer, calls[i].reached);
        } else {
            sched_survey_note(s, &s->nodes[i], &calls[i].pending.answer, calls[i].reached);
            write_part(&s->nodes[i], &calls[i].pending.answer, a->unmerged);
        }
        sched_forward_fini(&calls[i]);
    }
    pr_free(calls);
}

/* The order of the members is the same everywhere, so the merged answer is too. */
static struct survey *prepare(struct asking *a)
{
    struct node *n = a->node;
    struct survey *s = &a->survey;
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    struct pr_config *config = sched_node_config(n);
    size_t members = map == NULL ? 0 : map->c.n;
    size_t listed = n->join != NULL && members == 0 && sched_operation_is_v2(a->route) ? config->cluster.n_listed : 0;
    struct pr_slice target = a->target.len > 0 ? a->target : pr_http_target(a->req);
    sched_survey_init(s, sched_operation_of(a->route), target, members + listed + 1);
    s->ask = ask;
    json_t *body = s->op->steps ? pr_tree_parse(pr_http_body(a->req)) : NULL;
    s->urgent = json_is_object(json_object_get(body, "cursor"));
    json_decref(body);
    s->end = n->replicas.end;
    s->covered = sched_api_retired(n);
    for (uint32_t i = 0; i < s->end; i++)
        s->leaders[i] = sched_api_leader_of(n, i);
    for (size_t i = 0; i < members + listed; i++) {
        struct pr_slice name = i < members ? map->c.members[i].name : pr_slice_str(config->cluster.listed[i].name);
        sched_survey_add(s, name, i < members ? map->c.members[i].id : 0, pr_slice_eq_str(name, n->node_id));
    }
    sched_survey_add(s, pr_slice_str(n->node_id), 0, true);
    pr_config_unref(config);
    sched_cluster_map_unref(map);
    return s;
}

static void ask_owner(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                      struct pr_http_response *out)
{
    enum { HOPS = 3 }; /* the leader may change meanwhile */
    if (sched_api_begin(n, route, out))
        route->handler(n, req, out);
    for (unsigned i = 0; i < HOPS && out->status == 421 && n->replicas.end > 0; i++) {
        json_t *answer = pr_tree_parse(pr_buf_slice(&out->body)), *error = json_object_get(answer, "error");
        const struct forward_wish wish = {.node = pr_slice_str(pr_tree_text(error, "leader")), .last = true};
        sched_forward_answer(n, &wish, req, out);
        json_decref(answer);
    }
    if (out->status == 421 && n->replicas.end == 0)
        sched_survey_refuse_unplaced(out);
    else if (out->status == 421)
        sched_api_error_reply(out, PR_ENOTLEADER);
}

void sched_survey_answer(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                         struct pr_http_response *out)
{
    struct asking a = {.node = n, .req = req, .route = route};
    if (sched_operation_of(route)->scope == API_OWNER) {
        ask_owner(n, req, route, out);
        return;
    }
    sched_survey_run(prepare(&a), out);
    sched_survey_fini(&a.survey);
}

void sched_survey_get(struct node *n, const struct pr_http_request *req, struct pr_slice target,
                      struct pr_http_response *out)
{
    struct asking a = {.node = n, .req = req, .method = PR_SLICE_LIT("GET"), .target = target};
    a.route = &sched_node_routes[sched_operation_find(a.method, target) - sched_operations];
    sched_survey_run(prepare(&a), out);
    sched_survey_fini(&a.survey);
}

void sched_survey_unmerged(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                           struct pr_http_response *out)
{
    struct asking a = {.node = n, .req = req, .route = route, .unmerged = &out->body};
    struct survey *s = prepare(&a);
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("answers"));
    for (size_t i = 0; i < s->n; i++)
        s->nodes[i].due = true;
    ask(s);
    pr_json(&out->body, J_CLOSE_ARRAY, J_OPEN_ARRAY("missing_nodes"));
    for (size_t i = 0; i < s->n; i++)
        pr_json(&out->body, J_IF(s->nodes[i].failed, J_STR(NULL, s->nodes[i].name)));
    pr_json(&out->body, J_CLOSE_ARRAY);
    struct pr_bits missing = sched_gather_uncovered(&s->covered, s->op->early ? 0 : s->end);
    sched_gather_write_shards("missing_shards", &missing, &out->body);
    pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
    sched_survey_fini(s);
}
