#include "scheduler/api/api_join.h"

#include <inttypes.h>
#include <jansson.h>

#include "common/base/hex.h"
#include "common/base/json.h"
#include "common/conf/joined.h"
#include "common/join/token.h"
#include "common/json/tree.h"
#include "common/net/bus/bus_roster.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/record_edit.h"

enum { EDIT_MS = 8000, FOR_S = 3600, FOR_MAX_S = 7 * 24 * 3600, USES_MAX = 1000 };

const struct wire_join_token *sched_api_join_token(const struct wire_cluster *c, uint64_t id)
{
    for (size_t i = 0; i < c->n_tokens; i++)
        if (pr_join_id(c->tokens[i].hash) == id)
            return &c->tokens[i];
    return NULL;
}

/* The shard may use the request after a timeout. */
static struct admin_request *request_for(const struct access_edit *e)
{
    struct admin_request *r = sched_admin_request_new(ADMIN_CLUSTER);
    struct access_edit *copy = pr_arena_alloc(&r->edit_arena, sizeof *copy);
    *copy = *e;
    copy->name = pr_arena_dup(&r->edit_arena, e->name);
    for (size_t i = 0; i < e->n_keys; i++) {
        copy->keys[i].key = pr_arena_dup(&r->edit_arena, e->keys[i].key);
        copy->keys[i].node = pr_arena_dup(&r->edit_arena, e->keys[i].node);
    }
    r->cluster.edit.access = copy;
    return r;
}

int sched_api_access_edit(struct node *n, const struct access_edit *e, const char **ret_refusal)
{
    struct admin_request *r = request_for(e);
    int rc = sched_api_edit_record(n, r, EDIT_MS);
    *ret_refusal = rc != 0 && rc != PR_ETIMEOUT ? r->cluster.refusal : NULL;
    sched_admin_request_unref(r);
    return rc;
}

static void write_token(const struct wire_join_token *t, struct pr_buf *b)
{
    pr_json(b, J_HEX("id", pr_join_id(t->hash)), J_UINT("uses", t->uses), J_UINT("expires_ms", t->expires_ms));
    size_t begin = pr_json_begin_string(b, "roles");
    pr_join_roles_print(t->roles, b);
    pr_json_end_string(b, begin);
}

void sched_api_join(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_buf *b = &out->body;
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    (void)req;
    pr_json(b, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("tokens"));
    for (size_t i = 0; map != NULL && i < map->c.n_tokens; i++) {
        if (sched_access_token_refusal(&map->c.tokens[i], 0, pr_clock_now().wall.ms) != NULL)
            continue;
        pr_json(b, J_OPEN_OBJECT(NULL));
        write_token(&map->c.tokens[i], b);
        pr_json(b, J_CLOSE_OBJECT);
    }
    pr_json(b, J_CLOSE_ARRAY, J_OPEN_ARRAY("keys"));
    for (size_t i = 0; map != NULL && i < map->c.n_keys; i++) {
        const struct wire_admitted *k = &map->c.keys[i];
        pr_json(b, J_OBJECT(NULL, J_SLICE("key", k->key),
                            J_STR("role", k->role < PR_ROLE_NR ? pr_role_names[k->role] : ""), J_SLICE("node", k->node),
                            J_UINT("at_ms", k->at_ms), J_IF(k->token != 0, J_HEX("token", k->token))));
    }
    pr_json(b, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    sched_cluster_map_unref(map);
}

/* ---- changes ---- */

struct wish {
    struct node *node;
    const json_t *body;
    struct pr_http_response *out;
    struct access_edit edit;
    struct pr_buf target; /* for the audit log */
};

static bool read_number(const json_t *body, const char *key, uint64_t max, uint64_t *value)
{
    const json_t *v = json_object_get(body, key);
    if (v != NULL)
        *value = (uint64_t)json_integer_value(v);
    return *value >= 1 && *value <= max;
}

static bool open_to_others(struct wish *w)
{
    struct pr_arena arena = {0};
    struct pr_buf why = {0};
    struct pr_config *config = sched_node_config(w->node);
    const char *given = pr_tree_text(w->body, "address");
    const char *address = pr_joined_address(&arena, pr_slice_str(given[0] != '\0' ? given : config->cluster.address));
    bool usable = address != NULL && strstr(address, "//0.0.0.0:") == NULL && strstr(address, "[::]") == NULL;
    int rc = usable ? w->node->grow(w->node, address, &why) : PR_EINVAL;
    if (!usable)
        pr_http_error(w->out, 400, "bad_address",
                      "this is a single machine: say at which address the others reach it (--address HOST[:PORT])");
    else if (rc != 0)
        pr_http_error(w->out, 409, "refused", "%s", why.len > 0 ? pr_buf_cstr(&why) : pr_strerror(rc));
    pr_config_unref(config);
    pr_buf_fini(&why);
    pr_arena_fini(&arena);
    return rc == 0;
}

static bool read_create(struct wish *w)
{
    struct wire_join_token *t = &w->edit.token;
    char key[PR_KEY_TEXT + 1];
    uint64_t for_s = FOR_S, uses = 1;
    w->edit.op = ACCESS_ADD_TOKEN;
    t->roles = pr_join_roles_parse(pr_slice_str(pr_tree_text(w->body, "roles")));
    if (t->roles == 0 || !pr_hex_read(pr_slice_str(pr_tree_text(w->body, "hash")), sizeof t->hash, t->hash) ||
        !read_number(w->body, "for_s", FOR_MAX_S, &for_s) || !read_number(w->body, "uses", USES_MAX, &uses)) {
        pr_http_error(w->out, 400, "bad_token", "a token needs roles, a hash, a lifetime of 1s to 7d, and 1 to %d uses",
                      USES_MAX);
        return false;
    }
    t->uses = (uint32_t)uses;
    t->expires_ms = w->edit.now_ms + for_s * 1000;
    pr_buf_printf(&w->target, "%016" PRIx64 " for ", pr_join_id(t->hash));
    pr_join_roles_print(t->roles, &w->target);
    if (w->node->join == NULL)
        return open_to_others(w);
    if (pr_bus_own_key(w->node->bus_ctx, key))
        return true;
    pr_http_error(w->out, 409, "no_keys", "this cluster has no keys (cluster.keys), so nobody can join with a token");
    return false;
}

static bool read_revoke_token(struct wish *w)
{
    struct cluster_map *map = w->node->join == NULL ? NULL : sched_join_known(w->node->join);
    const struct wire_join_token *t = NULL;
    uint64_t id;
    if (map != NULL && pr_parse_hex64(pr_slice_str(pr_tree_text(w->body, "name")), &id) == 0) {
        t = sched_api_join_token(&map->c, id);
        pr_buf_printf(&w->target, "%016" PRIx64, id); /* not the text, which may be the token by mistake */
    }
    w->edit.op = ACCESS_DROP_TOKEN;
    if (t != NULL)
        w->edit.token = *t;
    else
        pr_http_error(w->out, 404, "no_such_token", "no token has this id");
    sched_cluster_map_unref(map);
    return t != NULL;
}

static bool read_revoke_key(struct wish *w)
{
    w->edit.op = ACCESS_REVOKE;
    w->edit.name = pr_slice_str(pr_tree_text(w->body, "name"));
    pr_buf_add(&w->target, w->edit.name);
    if (w->node->join == NULL)
        pr_http_error(w->out, 404, "no_cluster", "this is a single machine: no key has joined");
    return w->node->join != NULL;
}

static void say_done(struct wish *w)
{
    struct cluster_map *map = sched_join_known(w->node->join);
    const struct wire_member *self = sched_cluster_by_name(&map->c, pr_slice_str(w->node->node_id));
    pr_json(&w->out->body, J_OPEN_OBJECT(NULL));
    if (w->edit.op == ACCESS_ADD_TOKEN) {
        write_token(&w->edit.token, &w->out->body);
        pr_json(&w->out->body, J_SLICE("address", self == NULL ? pr_slice(NULL, 0) : self->address));
    }
    pr_json(&w->out->body, J_CLOSE_OBJECT, J_END_LINE);
    sched_cluster_map_unref(map);
}

/* False: the leader has dealt with it. */
static bool commit(struct wish *w, const struct pr_http_request *req)
{
    const char *why;
    int rc = sched_api_access_edit(w->node, &w->edit, &why);
    if (rc == 0)
        say_done(w);
    else if (why != NULL)
        pr_http_error(w->out, rc == PR_ENOTFOUND ? 404 : 409, "refused", "%s", why);
    else if (rc == PR_ENOTLEADER)
        sched_forward_to_leader(w->node, 0, req, w->out);
    else
        sched_api_error_reply(w->out, rc);
    if (rc == 0)
        (void)sched_api_await_in_force(w->node, req, (struct committed_change){0});
    return rc != PR_ENOTLEADER;
}

void sched_api_join_edit(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    static const struct {
        const char *op, *act;
        bool (*read)(struct wish *w);
    } ops[] = {{"create_token", "join-token create", read_create},
               {"revoke_token", "join-token revoke", read_revoke_token},
               {"revoke_key", "keys revoke", read_revoke_key}};
    json_t *body = sched_api_read_json(req, "op hash roles for_s uses address name reason", out);
    if (body == NULL)
        return;
    struct wish w = {.node = data, .body = body, .out = out, .edit.now_ms = pr_clock_now().wall.ms};
    size_t i = 0;
    while (i < sizeof ops / sizeof *ops && strcmp(pr_tree_text(body, "op"), ops[i].op) != 0)
        i++;
    if (i == sizeof ops / sizeof *ops)
        pr_http_error(out, 400, "bad_op", "op must be create_token, revoke_token or revoke_key");
    else if (!ops[i].read(&w) || commit(&w, req))
        sched_api_audit(w.node, req, ops[i].act, pr_buf_slice(&w.target), pr_slice_str(pr_tree_text(body, "reason")),
                        out->status);
    pr_buf_fini(&w.target);
    json_decref(body);
}
