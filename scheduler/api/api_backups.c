/* api_backups.c - the backups of backup.to (scheduler/backup). */
#include <jansson.h>
#include <stdio.h>

#include "common/base/json.h"
#include "common/json/tree.h"
#include "scheduler/api/routes/routes.h"
#include "scheduler/backup/backups.h"

/* The leader of shard 0 makes the backups. Without one, any node may be making a rescue backup. */
static bool ask_leader(struct node *n, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct pr_http_response answer = {0};
    sched_forward_to_leader(n, 0, req, &answer);
    if (answer.status == 200)
        pr_buf_add(&out->body, pr_buf_slice(&answer.body));
    pr_buf_fini(&answer.body);
    return answer.status == 200;
}

void sched_api_backups(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct backups *x = n->backups;
    const struct backup_state s = x == NULL ? (struct backup_state){0} : sched_backups_state(x);
    const struct backup_result *last = &s.last_requested;
    const bool elsewhere = sched_operation_means_cluster(req) && !sched_api_holds(n, 0);
    if (elsewhere && ask_leader(n, req, out))
        return;
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_STR("node", n->node_id), J_BOOL("running", s.running),
            J_UINT("shards_done", s.progress.shards_done), J_UINT("shards", s.progress.shards),
            J_UINT("bytes", s.progress.bytes), J_OR_NULL(s.newest_s != 0, J_UINT("newest_ms", s.newest_s * 1000)),
            J_UINT("requests", s.requests));
    pr_json(&out->body, J_OR_NULL(s.restorable_ms != 0, J_UINT("restorable_ms", s.restorable_ms)));
    if (elsewhere)
        pr_json(&out->body, J_ARRAY("missing_shards", J_UINT(NULL, 0)));
    if (last->request != 0)
        pr_json(&out->body, J_OBJECT("last_requested", J_UINT("request", last->request), J_STR("name", last->name),
                                     J_UINT("bytes", last->bytes), J_STR("error", last->error),
                                     J_SLICE_IF("report", pr_slice_str(last->report))));
    pr_json(&out->body, J_CLOSE_OBJECT, J_END_LINE);
}

static bool is_switch(const json_t *value) { return value == NULL || json_is_boolean(value); }

/* An empty name, as from an unset variable, must not select everything. */
static bool copy_name(const char *given, char ret[UNDO_NAME_MAX + 1])
{
    return given == NULL || (given[0] != '\0' && snprintf(ret, UNDO_NAME_MAX + 1, "%s", given) <= UNDO_NAME_MAX);
}

static bool read_undo(json_t *given, struct undo_options *ret)
{
    const char *tenant = NULL, *campaign = NULL;
    json_int_t since_ms;
    int dry_run = 0;
    if (json_unpack(given, "{s:I, s?b, s?s, s?s !}", "since_ms", &since_ms, "dry_run", &dry_run, "tenant", &tenant,
                    "campaign", &campaign) != 0)
        return false;
    *ret = (struct undo_options){.since_ms = (uint64_t)since_ms, .dry_run = dry_run != 0};
    return since_ms > 0 && copy_name(tenant, ret->tenant) && copy_name(campaign, ret->campaign);
}

static const char *act_of(const struct backup_options *o)
{
    if (o->undo.since_ms != 0)
        return o->undo.dry_run ? "preview undo" : "undo";
    if (o->repair)
        return "repair and back up";
    return o->claim ? "claim storage and back up" : "back up";
}

void sched_api_backups_start(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    json_t *body = sched_api_read_json(req, "rescue claim repair undo reason", out);
    if (body == NULL)
        return;
    struct backup_options options = {pr_tree_flag(body, "rescue"), pr_tree_flag(body, "claim"),
                                     .repair = pr_tree_flag(body, "repair")};
    json_t *undo = json_object_get(body, "undo");
    uint64_t request;
    struct pr_config *config = sched_node_config(n);
    struct backups *x = n->backups;
    if (!is_switch(json_object_get(body, "rescue")) || !is_switch(json_object_get(body, "claim")) ||
        !is_switch(json_object_get(body, "repair"))) {
        pr_http_error(out, 400, "bad_body", "repair, rescue and claim must be true or false");
    } else if ((undo != NULL) + options.repair + (options.rescue || options.claim) > 1) {
        pr_http_error(out, 400, "bad_body", "repair and undo cannot be combined with other options");
    } else if (undo != NULL && !read_undo(undo, &options.undo)) {
        pr_http_error(out, 400, "bad_body",
                      "undo needs since_ms, and takes dry_run and the name of a tenant or campaign");
    } else if (config->backup.to == NULL) {
        pr_http_error(out, 409, "no_storage", "set backup.to and backup.key_file in the configuration");
    } else if (x == NULL) {
        pr_http_error(out, 503, "no_queue", "this node is starting, or has no place in a cluster yet");
    } else if (!options.rescue && !sched_replicas_leads(&n->replicas, 0)) {
        sched_api_say_leader(n, 0, out);
    } else if ((request = sched_backups_request(x, options)) == 0) {
        pr_http_error(out, 409, "busy", "another request waits for the running backup: try again when it has begun");
    } else {
        pr_json(&out->body, J_OBJECT(NULL, J_STR("node", n->node_id), J_UINT("request", request)), J_END_LINE);
        sched_api_audit(n, req, act_of(&options), pr_slice_str(config->backup.to),
                        pr_slice_str(pr_tree_text(body, "reason")), out->status);
    }
    pr_config_unref(config);
    json_decref(body);
}
