/* The OpenAPI document, made from table.inc, schemas.json and examples.json. */
#include "common/base/alloc.h"
#include "common/base/embedded.h"
#include "common/net/client/call.h"
#include "scheduler/api/routes/routes.h"

extern const struct pr_embedded sched_api_schemas_json, sched_api_examples_json;

struct document {
    json_t *root, *schemas, *examples;
};

/* The member, which is created if it is missing. */
static json_t *object_at(json_t *parent, struct pr_slice key)
{
    if (json_object_getn(parent, key.ptr, key.len) == NULL)
        (void)json_object_setn_new(parent, key.ptr, key.len, json_object());
    return json_object_getn(parent, key.ptr, key.len);
}

static json_t *reference(const char *kind, struct pr_slice name)
{
    return json_pack("{s:o}", "$ref", json_sprintf("#/components/%s/%.*s", kind, PR_SLICE_ARG(name)));
}

static json_t *parameter(const struct api_param *p)
{
    json_t *schema = json_pack("{s:s, s:o*}", "type",
                               p->type == API_NUMBER    ? "integer"
                               : p->type == API_BOOLEAN ? "boolean"
                                                        : "string",
                               "enum", p->words == NULL ? NULL : json_array());
    for (struct pr_slice rest = pr_slice_str(p->words); rest.len > 0;) {
        struct pr_slice word = pr_slice_cut(rest, ' ', &rest);
        (void)json_array_append_new(json_object_get(schema, "enum"), json_stringn(word.ptr, word.len));
    }
    if (p->most != 0)
        (void)json_object_update_new(
            schema, json_pack("{s:I, s:I}", "minimum", (json_int_t)p->least, "maximum", (json_int_t)p->most));
    if (p->usual != 0)
        pr_tree_put(schema, "default", json_integer(p->usual));
    return json_pack("{s:s, s:s, s:b, s:s, s:o}", "name", p->name, "in",
                     p->type == API_PATH     ? "path"
                     : p->type == API_HEADER ? "header"
                                             : "query",
                     "required", p->required, "description", p->help, "schema", schema);
}

static json_t *schema_named(const struct document *d, const struct api_operation *op, struct pr_slice names)
{
    struct pr_slice second, first = pr_slice_cut(names, '|', &second);
    if (op->merge != NULL)
        (void)json_object_update(json_object_get(json_object_getn(d->schemas, first.ptr, first.len), "properties"),
                                 json_object_get(json_object_get(d->schemas, "Missing"), "properties"));
    if (second.len == 0)
        return reference("schemas", first);
    return json_pack("{s:[oo]}", "oneOf", reference("schemas", first), reference("schemas", second));
}

static json_t *responses(const struct document *d, const struct api_operation *op)
{
    json_t *all = json_object();
    const char *gives = op->gives != NULL ? op->gives : "AnyObject";
    for (struct pr_slice rest = pr_slice_str(gives); rest.len > 0;) {
        struct pr_slice what = pr_slice_cut(rest, ' ', &rest);
        struct pr_slice status =
            pr_slice_find(what, '=') == SIZE_MAX ? PR_SLICE_LIT("200") : pr_slice_cut(what, '=', &what);
        bool is_media = pr_slice_find(what, '/') != SIZE_MAX;
        json_t *response = object_at(all, status);
        pr_tree_put(response, "description", json_string(pr_slice_eq_str(what, "Plan") ? "Dry run" : "Success"));
        if (what.len > 0)
            pr_tree_put(object_at(object_at(response, PR_SLICE_LIT("content")),
                                  is_media ? what : PR_SLICE_LIT("application/json")),
                        "schema", is_media ? json_pack("{s:s}", "type", "string") : schema_named(d, op, what));
    }
    if (op->role != API_OPEN)
        pr_tree_put(all, "default", reference("responses", PR_SLICE_LIT("Error")));
    return all;
}

/* `examples` has a body for "request", and for the status of each response. */
static void add_examples(json_t *operation, json_t *examples)
{
    const char *key = NULL;
    json_t *body = NULL;
    json_object_foreach (examples, key, body) {
        json_t *of = strcmp(key, "request") == 0 ? json_object_get(operation, "requestBody")
                                                 : json_object_get(json_object_get(operation, "responses"), key);
        (void)json_object_set(json_object_get(json_object_get(of, "content"), "application/json"), "example", body);
    }
}

static json_t *operation(const struct document *d, const struct api_operation *op, bool has_body)
{
    static const char *const roles[] = {NULL, "viewer", "operator", "admin"};
    static const char *const scopes[] = {"node", "any", "owner", "nodes", "shards"};
    json_t *params = json_array(), *takes = json_object_get(d->schemas, op->takes != NULL ? op->takes : "AnyObject");
    json_t *o = json_pack("{s:s*, s:s, s:s*, s:s, s:b, s:b, s:o, s:o}", "operationId", op->id, "summary", op->summary,
                          "x-role", roles[op->role], "x-scope", scopes[op->scope], "x-tenant", op->tenants, "x-content",
                          op->content, "parameters", params, "responses", responses(d, op));
    if (op->self_service)
        (void)json_object_set_new(o, "x-self-service", json_true());
    API_PARAMS_EACH (p, op)
        if (p->type != API_INTERNAL)
            (void)json_array_append_new(params, parameter(p));
    if (op->role != API_OPEN)
        pr_tree_put(o, "security", json_pack("[{s:[]}]", "token"));
    if (op->role != API_OPEN && (op->scope == API_NODE || op->one_node) &&
        !pr_slice_eq_str(pr_slice_str(op->gives), "text/event-stream"))
        (void)json_array_append_new(params, reference("parameters", PR_SLICE_LIT("node")));
    if (has_body)
        pr_tree_put(o, "requestBody",
                    json_pack("{s:b, s:{s:{s:O}}}", "required", true, "content", "application/json", "schema", takes));
    add_examples(o, json_object_get(d->examples, op->id));
    return o;
}

/* The stars of a route become its path parameters; two stars take all that are left. */
static void add(const struct document *d, const struct pr_http_route *route, const struct api_operation *op)
{
    struct pr_buf path = {0}, method = {0};
    struct pr_slice rest = pr_slice_str(route->path);
    API_PARAMS_EACH (p, op) {
        if (p->type != API_PATH)
            continue;
        struct pr_slice before = pr_slice_cut(rest, '*', &rest);
        pr_buf_add(&path, before.len == 0 ? PR_SLICE_LIT("/") : before);
        pr_buf_printf(&path, "{%s}", p->name);
    }
    pr_buf_add(&path, pr_slice_cut(rest, '*', &rest));
    for (const char *c = route->method; *c != '\0'; c++)
        pr_buf_char(&method, pr_lower(*c));
    pr_tree_put(object_at(object_at(d->root, PR_SLICE_LIT("paths")), pr_buf_slice(&path)), pr_buf_cstr(&method),
                operation(d, op, pr_http_method_has_body(pr_slice_str(route->method))));
    pr_buf_fini(&path);
    pr_buf_fini(&method);
}

void sched_openapi_write(struct pr_buf *out)
{
    struct document d = {
        .root = pr_tree_parse(pr_slice((const char *)sched_api_schemas_json.bytes, sched_api_schemas_json.len))};
    d.examples = pr_tree_parse(pr_slice((const char *)sched_api_examples_json.bytes, sched_api_examples_json.len));
    d.schemas = json_object_get(json_object_get(d.root, "components"), "schemas");
    for (const struct pr_http_route *r = sched_node_routes; r < sched_node_routes + sched_node_n_routes; r++)
        if (sched_operation_of(r)->id != NULL && !pr_slice_starts(pr_slice_str(r->path), PR_SLICE_LIT(API_V1)))
            add(&d, r, sched_operation_of(r));
    pr_tree_write(d.root, out);
    json_decref(d.root);
    json_decref(d.examples);
}

void sched_api_openapi(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    (void)data;
    (void)req;
    sched_openapi_write(&out->body);
}
