#include "scheduler/api/operations/survey.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/sys/clock.h"

enum { SILENT_WAIT_MS = 500 };

static void add_node(struct survey *s, struct pr_slice name, uint64_t id)
{
    for (size_t i = 0; i < s->n; i++)
        if (pr_slice_eq_str(name, s->nodes[i].name))
            return;
    s->nodes[s->n++] = (struct survey_node){
        .name = pr_arena_cstr(&s->arena, name), .id = id, .self = pr_slice_eq_str(name, s->node->node_id)};
}

/* The order of the members is the same everywhere, so the merged answer is too. */
static void survey_init(struct survey *s, struct node *n, const struct pr_http_request *req,
                        const struct pr_http_route *route)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    struct pr_config *config = sched_node_config(n);
    size_t members = map == NULL ? 0 : map->c.n;
    size_t listed = n->join != NULL && members == 0 && sched_operation_is_v2(route) ? config->cluster.n_listed : 0;
    *s = (struct survey){.node = n,
                         .req = req,
                         .route = route,
                         .op = sched_operation_of(route),
                         .limit = SIZE_MAX,
                         .end = n->replicas.end,
                         .covered = sched_api_retired(n),
                         .errors = json_object()};
    s->nodes = pr_calloc(members + listed + 1, sizeof *s->nodes);
    for (size_t i = 0; i < members; i++)
        add_node(s, map->c.members[i].name, map->c.members[i].id);
    for (size_t i = 0; i < listed; i++)
        add_node(s, pr_slice_str(config->cluster.listed[i].name), 0);
    add_node(s, pr_slice_str(n->node_id), 0);
    API_PARAMS_EACH (p, s->op) {
        uint32_t given;
        if (p->limits_rows)
            s->limit = pr_parse_u32(pr_slice_str(pr_http_query(req, p->name)), p->most, &given) == 0 ? given : p->usual;
    }
    pr_config_unref(config);
    sched_cluster_map_unref(map);
}

static void survey_fini(struct survey *s)
{
    json_decref(s->whole);
    json_decref(s->errors);
    pr_buf_fini(&s->refusal.body);
    pr_arena_fini(&s->arena);
    pr_free(s->nodes);
}

/* ---- asking ---- */

static void answer_here(struct survey *s, struct survey_node *node)
{
    struct pr_http_response r = {.status = 200};
    struct http_answer *answer = &node->call.pending.answer;
    pr_http_override_query(s->req, s->parameter, node->value);
    if (sched_api_begin(s->node, s->route, &r)) {
        s->route->handler(s->node, s->req, &r);
        sched_api_finish(s->node, s->route, &r);
    }
    pr_http_override_query(s->req, NULL, NULL);
    node->call.reached = true;
    *answer = (struct http_answer){.status = r.status, .body = r.body};
    (void)snprintf(answer->type, sizeof answer->type, "%s",
                   r.content_type == NULL ? "application/json" : r.content_type);
    if (r.mark != NULL)
        pr_http_answer_shards(pr_slice_str(r.mark_value), answer);
}

/* "Not found" answers a question, and "not here" comes from a node that has no queue yet. */
static void note_coverage(struct survey *s, struct survey_node *node)
{
    const struct http_answer *a = &node->call.pending.answer;
    bool may_lack = !sched_operation_is_v2(s->route) || !pr_http_method_changes(pr_http_method(s->req));
    node->failed = !node->call.reached || (a->status / 100 != 2 && a->status != 421 && (a->status != 404 || !may_lack));
    node->shards = a->shards;
    s->end = PR_MAX(s->end, a->n_shards);
    for (uint32_t i = 0; a->n_shards == 0 && s->op->early && node->id != 0 && i < s->end; i++) /* 0.3.0 does not say */
        if (sched_api_leader_of(s->node, i) == node->id)
            pr_bits_add(&node->shards, i);
}

static bool is_due(const struct survey_node *node, const struct survey_node *only)
{
    return only != NULL ? node == only : !node->asked && !node->failed;
}

/* A lost machine must not slow every request until it is removed. */
static uint64_t wait_for(const struct survey *s, const struct survey_node *node)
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

static void ask(struct survey *s, const struct survey_node *only,
                void (*take)(struct survey *s, struct survey_node *node, void *data), void *data)
{
    struct survey_node *node, *end = s->nodes + s->n;
    for (node = s->nodes; node < end; node++)
        if (is_due(node, only) && !node->self)
            sched_forward_start(&node->call, s->node, s->req,
                                &(struct forward_wish){.node = pr_slice_str(node->name),
                                                       .last = true,
                                                       .wait_ms = wait_for(s, node),
                                                       .parameter = s->parameter,
                                                       .value = node->value});
    for (node = s->nodes; node < end; node++)
        if (is_due(node, only) && node->self)
            answer_here(s, node);
    for (node = s->nodes; node < end; node++) {
        if (!is_due(node, only))
            continue;
        if (!node->self)
            sched_forward_wait(&node->call, s->req);
        node->asked = true;
        note_coverage(s, node);
        take(s, node, data);
        if (!node->failed)
            pr_bits_add_all(&s->covered, &node->shards);
        sched_forward_fini(&node->call);
        node->call = (struct forward){0};
    }
}

static const char *message_of(const json_t *error) { return pr_tree_text(json_object_get(error, "error"), "message"); }

/* Any other node would refuse it too. */
static bool is_final(unsigned status) { return status / 100 == 4 && status != 421; }

static void merge_part(struct survey *s, struct survey_node *node, void *data)
{
    const struct http_answer *a = &node->call.pending.answer;
    json_t *part = pr_tree_parse(pr_buf_slice(&a->body));
    (void)data;
    node->failed = node->failed || part == NULL;
    if (node->failed)
        pr_tree_put(s->errors, node->name, json_string(part == NULL ? "its answer is not JSON" : message_of(part)));
    if (a->status / 100 == 2 && part != NULL) {
        node->next = pr_arena_cstr(&s->arena, pr_slice_str(pr_tree_text(part, "next")));
        const json_t *rows = json_is_array(part) ? part : json_object_get(part, s->op->merge->rows);
        node->rows = json_array_size(rows);
        node->last_key = pr_arena_cstr(
            &s->arena, pr_slice_str(pr_tree_text(json_array_get(rows, node->rows - 1), s->op->merge->key)));
        sched_merge_add(s->op->merge, &s->whole, node->name, json_incref(part));
    } else if (part != NULL && a->status != 421 &&
               (!is_final(s->refusal.status) || (node->self && is_final(a->status)))) {
        s->refusal.status = a->status;
        pr_buf_clear(&s->refusal.body);
        pr_buf_add(&s->refusal.body, pr_buf_slice(&a->body));
    }
    json_decref(part);
}

/* A change goes to the others only if this node has not refused it. */
void sched_survey_ask(struct survey *s, struct survey_node *only)
{
    bool changes = pr_http_method_changes(pr_http_method(s->req));
    for (size_t i = 0; changes && i < s->n; i++)
        if (s->nodes[i].self)
            ask(s, &s->nodes[i], merge_part, NULL);
    if (!changes || !is_final(s->refusal.status))
        ask(s, only, merge_part, NULL);
}

json_t *sched_survey_rows(struct survey *s)
{
    sched_merge_finish(s->op->merge, s->whole);
    return json_object_get(s->whole, s->op->merge->rows);
}

/* ---- answering ---- */

static void put_missing(const struct survey *s, bool of_shards, json_t *answer)
{
    json_t *nodes = json_array(), *shards = json_array();
    for (size_t i = 0; i < s->n; i++)
        if (s->nodes[i].failed)
            (void)json_array_append_new(nodes, json_string(s->nodes[i].name));
    for (uint32_t i = s->begin; of_shards && i < s->end; i++)
        if (!pr_bits_has(&s->covered, i))
            (void)json_array_append_new(shards, json_integer(i));
    pr_tree_put(answer, "missing_nodes", nodes);
    pr_tree_put(answer, "missing_shards", shards);
    if (json_object_size(s->errors) > 0)
        pr_tree_put(answer, "node_errors", json_incref(s->errors));
}

static void refuse_unplaced(struct pr_http_response *out)
{
    pr_http_error(out, 503, "starting",
                  "no node that was asked has a place in the cluster yet: see postrider cluster status");
}

/* What was not found may be in a shard that is missing. */
static void write_refusal(struct survey *s, struct pr_http_response *out)
{
    if (s->refusal.status == 0)
        refuse_unplaced(&s->refusal);
    json_t *error = pr_tree_parse(pr_buf_slice(&s->refusal.body));
    out->status = s->refusal.status;
    if (!is_final(out->status) || (out->status == 404 && !pr_http_method_changes(pr_http_method(s->req))))
        put_missing(s, s->op->scope == API_SHARDS, error);
    pr_tree_write(error, &out->body);
    json_decref(error);
}

static void ask_owner(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                      struct pr_http_response *out)
{
    enum { HOPS = 3 }; /* the leader may change meanwhile */
    if (sched_api_begin(n, route, out))
        route->handler(n, req, out);
    for (unsigned i = 0; i < HOPS && out->status == 421 && n->replicas.end > 0; i++) {
        json_t *error = pr_tree_parse(pr_buf_slice(&out->body));
        sched_forward_answer(n, &(struct forward_wish){.node = pr_slice_str(message_of(error)), .last = true}, req,
                             out);
        json_decref(error);
    }
    if (out->status == 421 && n->replicas.end == 0)
        refuse_unplaced(out);
    else if (out->status == 421)
        sched_api_error_reply(out, PR_ENOTLEADER);
}

void sched_survey_answer(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                         struct pr_http_response *out)
{
    struct survey s;
    if (sched_operation_of(route)->scope == API_OWNER) {
        ask_owner(n, req, route, out);
        return;
    }
    survey_init(&s, n, req, route);
    if (s.op->walk != NULL)
        s.op->walk(&s);
    else
        sched_survey_ask(&s, NULL);
    if (s.whole == NULL || (s.end == 0 && !s.op->early)) {
        write_refusal(&s, out);
    } else {
        put_missing(&s, s.op->scope == API_SHARDS, s.whole);
        pr_tree_cut(sched_survey_rows(&s), s.limit);
        pr_tree_write(s.whole, &out->body);
    }
    survey_fini(&s);
}

static void write_part(struct survey *s, struct survey_node *node, void *out)
{
    const struct http_answer *a = &node->call.pending.answer;
    struct pr_slice body = pr_buf_slice(&a->body);
    bool is_json = body.len > 0 && pr_slice_starts(pr_slice_str(a->type), PR_SLICE_LIT("application/json"));
    (void)s;
    if (is_json && body.ptr[body.len - 1] == '\n')
        body.len--;
    pr_json(out, J_OBJECT(NULL, J_STR("node", node->name), J_UINT("status", a->status),
                          is_json ? J_RAW("body", body) : J_SLICE("body", body)));
}

void sched_survey_unmerged(struct node *n, const struct pr_http_request *req, const struct pr_http_route *route,
                           struct pr_http_response *out)
{
    struct survey s;
    survey_init(&s, n, req, route);
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("answers"));
    ask(&s, NULL, write_part, &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_OPEN_ARRAY("missing_nodes"));
    for (size_t i = 0; i < s.n; i++)
        pr_json(&out->body, J_IF(s.nodes[i].failed, J_STR(NULL, s.nodes[i].name)));
    pr_json(&out->body, J_CLOSE_ARRAY);
    struct pr_bits missing = sched_gather_uncovered(&s.covered, s.op->early ? 0 : s.end);
    sched_gather_write_shards("missing_shards", &missing, &out->body);
    pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
    survey_fini(&s);
}
