/* GET and POST /api/v1/notes: what ingress nodes have learned about clients, in the shards that this node leads. Clients ask all nodes. */
#include <jansson.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/json/tree.h"
#include "scheduler/storage/queue/queue_read.h"
#include "scheduler/api/api.h"

enum { LIMIT = 100 };

struct listing {
    struct pr_buf *out;
    struct pr_slice after;
    uint32_t left;
    uint64_t now_ms;
};

static bool on_note(void *data, struct pr_slice key, struct pr_slice value, const struct pr_qread_note *n)
{
    struct listing *l = data;
    if (pr_slice_eq(key, l->after))
        return true;
    pr_json(l->out, J_OBJECT(NULL, J_SLICE("key", key), J_SLICE("value", value), J_UINT("age_ms", l->now_ms - PR_MIN(n->written_ms, l->now_ms)),
                             J_UINT("left_ms", n->until_ms - l->now_ms)));
    return --l->left > 0;
}

void sched_api_notes(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    const char *prefix = pr_http_query(req, "prefix");
    uint32_t limit = sched_api_number(req, "limit", LIMIT);
    int rc = 0;
    struct listing l = {.out = &out->body, .after = pr_slice_str(pr_http_query(req, "cursor"))};
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("notes"));
    for (uint32_t s = 0; rc == 0 && s < n->replicas.end; s++) {
        if (!sched_api_holds(n, s))
            continue;
        l.left = limit; /* of each shard: the caller merges them */
        l.now_ms = sched_shard_stored_now_ms(n->replicas.of[s]);
        rc = pr_qread_notes(sched_shard_stage(n->replicas.of[s]), pr_slice_str(prefix), l.after, l.now_ms, on_note, &l);
    }
    pr_json(&out->body, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    if (rc != 0)
        sched_api_error_reply(out, rc);
}

static int forget(struct node *n, const char *key, bool dry_run, size_t *ret_changed)
{
    uint32_t shard = pr_wire_gate_shard(pr_slice_str(key), n->replicas.homes);
    *ret_changed = 0;
    if (!sched_api_holds(n, shard))
        return 0;
    struct admin_request *r = sched_admin_request_new(ADMIN_FORGET_NOTE);
    r->destination = pr_strdup(key);
    r->dry_run = dry_run;
    int rc = sched_admin_request_run(n->replicas.of[shard], r, API_TIMEOUT_MS);
    *ret_changed = rc == 0 ? r->changed : 0;
    sched_admin_request_unref(r);
    return rc == PR_ENOTLEADER && n->join != NULL ? 0 : rc;
}

void sched_api_note_forget(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    json_t *body = sched_api_read_json(req, "forget dry_run reason", out);
    size_t changed;
    if (body == NULL)
        return;
    const char *key = pr_tree_text(body, "forget");
    bool dry_run = json_is_true(json_object_get(body, "dry_run"));
    if (key[0] == '\0') {
        pr_http_error(out, 400, "invalid", "like {\"forget\": \"screen/192.0.2.1\"}");
        json_decref(body);
        return;
    }
    int rc = forget(data, key, dry_run, &changed);
    if (rc == 0)
        pr_json(&out->body, J_OBJECT(NULL, J_UINT("forgotten", changed)), J_END_LINE);
    else
        sched_api_error_reply(out, rc);
    if (rc == 0 && changed > 0 && !dry_run) /* all nodes are asked, but only one has it */
        sched_api_audit(data, req, "forget note", pr_slice_str(key), pr_slice_str(pr_tree_text(body, "reason")), out->status);
    json_decref(body);
}
