#include "scheduler/api/api_master_keys.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/json/tree.h"
#include "scheduler/api/api.h"
#include "scheduler/backup/saved_keys.h"
#include "scheduler/shard/customers.h"
#include "scheduler/state/keyring.h"
#include "scheduler/state/secret_census.h"

static int list_customers(void *data, const struct cust_query *q, struct pr_arena *arena, struct cust_page *ret)
{
    return sched_customers_list(data, q, arena, ret);
}

static int take_census(struct node *n, struct secret_census *ret)
{
    return sched_census_take(&(struct census_source){.list = list_customers, .data = n->customers}, ret);
}

/* ---- the list ---- */

struct key_listing {
    struct keyring_view view;
    struct secret_census census;
    bool counted;
};

static void write_lacking(struct node *n, const struct keyring_key *key, struct pr_buf *b)
{
    struct cluster_map *map = n->join == NULL ? NULL : sched_join_known(n->join);
    pr_json(b, J_OPEN_ARRAY("not_on"), J_IF(!key->here, J_STR(NULL, n->node_id)));
    for (size_t i = 0; map != NULL && i < map->c.n; i++) {
        const struct wire_member *m = &map->c.members[i];
        if (!pr_slice_eq_str(m->name, n->node_id) && !sched_keyring_is_with(n->keyring, m->id, key->id))
            pr_json(b, J_SLICE(NULL, m->name));
    }
    pr_json(b, J_CLOSE_ARRAY);
    sched_cluster_map_unref(map);
}

static void write_key(struct node *n, const struct key_listing *l, const struct keyring_key *key, struct pr_buf *b)
{
    const char *state = key->state == MASTER_NEW ? "new" : "old";
    if (!key->here || key->id == l->view.current)
        state = key->here ? "current" : "missing";
    pr_json(b, J_OPEN_OBJECT(NULL), J_HEX("id", key->id), J_STR("state", state), J_BOOL("supplied", key->supplied),
            J_IF(l->counted, J_UINT("secrets", sched_census_of(&l->census, key->id))));
    write_lacking(n, key, b);
    pr_json(b, J_CLOSE_OBJECT);
}

static void write_keys(struct node *n, const struct key_listing *l, struct pr_buf *b)
{
    pr_json(b, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("keys"));
    for (size_t i = 0; i < l->view.n; i++)
        write_key(n, l, &l->view.keys[i], b);
    for (size_t i = 0; i < l->census.n; i++) {
        size_t k = 0;
        while (k < l->view.n && l->view.keys[k].id != l->census.of[i].id)
            k++;
        if (k == l->view.n)
            write_key(n, l, &(struct keyring_key){.id = l->census.of[i].id}, b);
    }
    pr_json(b, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

void sched_api_master_keys(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct key_listing *l = pr_new(struct key_listing);
    l->counted = pr_http_query(req, "count") != NULL;
    int rc = l->counted ? take_census(n, &l->census) : 0;
    sched_keyring_view(n->keyring, &l->view);
    if (rc == 0)
        write_keys(n, l, &out->body);
    else
        sched_api_error_reply(out, rc);
    pr_free(l);
}

/* ---- changes ---- */

static int remove_unused(struct node *n, uint64_t id, struct pr_buf *reterr)
{
    struct secret_census *census = pr_new(struct secret_census);
    int rc = sched_customers_are_fresh(n->customers) ? take_census(n, census) : PR_EAGAIN;
    uint64_t secrets = sched_census_of(census, id);
    pr_free(census);
    if (rc != 0 || secrets == 0)
        return rc != 0 ? rc : sched_keyring_remove(n->keyring, id, reterr);
    pr_buf_printf(reterr, "this key still encrypts %" PRIu64 " of the stored secrets", secrets);
    return PR_ECONFLICT;
}

static void edit_keys(struct node *n, const struct pr_http_request *req, const json_t *body, uint64_t id,
                      struct pr_http_response *out)
{
    struct pr_buf why = {0};
    char text[17];
    bool removes = id != 0;
    int rc = removes ? remove_unused(n, id, &why) : sched_keyring_rotate(n->keyring, &id, &why);
    if (rc == 0)
        pr_json(&out->body, J_OBJECT(NULL, J_HEX("id", id)), J_END_LINE);
    else if (why.len == 0)
        sched_api_error_reply(out, rc);
    else if (rc == PR_ENOTFOUND)
        pr_http_error(out, 404, "not_found", "%s", pr_buf_cstr(&why));
    else
        pr_http_error(out, rc == PR_EIO ? 500 : 409, rc == PR_EIO ? "internal" : "conflict", "%s", pr_buf_cstr(&why));
    (void)snprintf(text, sizeof text, "%016" PRIx64, id);
    sched_api_audit(n, req, removes ? "remove master key" : "rotate master key", pr_slice_str(id == 0 ? "" : text),
                    pr_slice_str(pr_tree_text(body, "reason")), out->status);
    pr_buf_fini(&why);
}

static void note_saved(struct node *n, const struct pr_http_request *req, const json_t *body, uint64_t id,
                       struct pr_http_response *out)
{
    struct keyring_view view;
    size_t i = 0;
    sched_keyring_view(n->keyring, &view);
    while (i < view.n && view.keys[i].id != id)
        i++;
    int rc = i == view.n ? PR_ENOTFOUND : PR_EAGAIN;
    if (i < view.n && n->writes != NULL)
        rc = sched_saved_keys_note(n->writes, id, API_TIMEOUT_MS);
    if (rc == 0)
        pr_json(&out->body, J_OBJECT(NULL, J_HEX("id", id)), J_END_LINE);
    else
        sched_api_error_reply(out, rc);
    sched_api_audit(n, req, "master key saved", pr_slice_str(pr_tree_text(body, "id")),
                    pr_slice_str(pr_tree_text(body, "reason")), out->status);
}

void sched_api_master_keys_edit(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    json_t *body = sched_api_read_json(req, "action id reason", out);
    if (body == NULL)
        return;
    uint64_t id = 0;
    const char *action = pr_tree_text(body, "action");
    bool saved = strcmp(action, "saved") == 0, has_id = saved || strcmp(action, "remove") == 0;
    if (!has_id && strcmp(action, "rotate") != 0)
        pr_http_error(out, 400, "bad_action", "action must be rotate, remove or saved");
    else if (has_id ? pr_parse_hex64(pr_slice_str(pr_tree_text(body, "id")), &id) != 0 || id == 0
                    : json_object_get(body, "id") != NULL)
        pr_http_error(out, 400, "bad_id",
                      "id (16 hexadecimal digits) is required for remove and saved, and only for them");
    else if (saved)
        note_saved(data, req, body, id, out);
    else
        edit_keys(data, req, body, id, out);
    json_decref(body);
}
