/* The status of the cluster, and the one verdict that the command and the dashboard show. */
#include <string.h>

#include "common/base/scan.h"
#include "scheduler/api/merge/health.h"
#include "scheduler/api/merge/merge.h"

enum { DISK_FULL = 4 /* of admission */, NAMED_MAX = 5 };

static bool has_peer(const json_t *whole, const char *role)
{
    size_t i;
    json_t *peer;
    json_array_foreach (json_object_get(whole, "peers"), i, peer)
        if (strcmp(pr_tree_text(peer, "role"), role) == 0)
            return true;
    return false;
}

static json_t *counted(json_int_t n, const char *noun, const char *rest)
{
    return json_sprintf("%lld %s%s %s", n, noun, n == 1 ? "" : "s", rest);
}

/* "a, b and 3 more": the different texts of a list, or of a member of its rows. */
static json_t *named(const char *before, const json_t *list, const char *member)
{
    struct pr_buf text = {0};
    json_t *seen = json_object(), *row;
    size_t i;
    json_array_foreach (list, i, row) {
        const char *name = member == NULL ? json_string_value(row) : pr_tree_text(row, member);
        if (json_object_get(seen, name) == NULL && json_object_size(seen) < NAMED_MAX)
            pr_buf_printf(&text, "%s%s", i == 0 ? before : ", ", name);
        pr_tree_put(seen, name, json_true());
    }
    if (json_object_size(seen) > NAMED_MAX)
        pr_buf_printf(&text, " and %zu more", json_object_size(seen) - NAMED_MAX);
    for (i = 0; member != NULL && i < text.len; i++)
        if (text.ptr[i] == '_')
            text.ptr[i] = ' ';
    json_t *result = json_string(pr_buf_cstr(&text));
    json_decref(seen);
    pr_buf_fini(&text);
    return result;
}

/* Nothing fails yet, or only a small share of the mail, so these leave the health good. */
static bool is_warning(const json_t *problem)
{
    static const char *const kinds[] = {"master_key_unsaved", "certificate_expiring", "single_sender",
                                        "still_suspended"};
    return pr_tree_flag(problem, "warning") || PR_IS_ONE_OF(pr_slice_str(pr_tree_text(problem, "kind")), kinds);
}

static void add_problem(json_t *list, const char *kind, const char *subject, json_t *text)
{
    (void)json_array_append_new(list, json_pack("{s:s, s:s, s:o}", "kind", kind, "subject", subject, "text", text));
}

/* The worst comes first. */
json_t *sched_health_problems(const json_t *status)
{
    json_t *all = json_array(), *silent = json_object_get(status, "missing_nodes"), *node;
    size_t i, leaderless = json_array_size(json_object_get(status, "missing_shards"));
    json_int_t short_of_copies = pr_tree_number(status, "short_of_copies"),
               quarantined = pr_tree_number(status, "quarantined");
    if (pr_tree_number(status, "admission") >= DISK_FULL)
        add_problem(all, "disk_full", "queue", json_string("disk nearly full"));
    if (leaderless > 0)
        add_problem(all, "no_leader", "queue", counted((json_int_t)leaderless, "shard", "without a leader"));
    bool unready_explained = json_array_size(all) > 0;
    if (!has_peer(status, "deliverer"))
        add_problem(all, "daemon_missing", "deliverer", json_string("no deliverer"));
    if (!has_peer(status, "ingress"))
        add_problem(all, "daemon_missing", "ingress", json_string("no ingress"));
    json_array_foreach (silent, i, node)
        add_problem(all, "node_down", json_string_value(node), named("no answer from ", silent, NULL));
    (void)json_array_extend(all, json_object_get(status, "problems"));
    if (short_of_copies > 0 && json_array_size(silent) == 0)
        add_problem(all, "few_copies", "queue", counted(short_of_copies, "shard", "with too few copies"));
    if (quarantined > 0)
        add_problem(all, "quarantine", "queue", counted(quarantined, "message", "in quarantine"));
    if (!pr_tree_flag(status, "ready") && !unready_explained)
        add_problem(all, "not_ready", "scheduler", json_string("a scheduler is not ready"));
    return all;
}

/* The worst thing that is wrong; NULL: nothing. */
static json_t *trouble_of(const json_t *whole)
{
    json_t *all = sched_health_problems(whole), *trouble = NULL, *p;
    size_t i;
    json_array_foreach (all, i, p) {
        if (trouble != NULL || is_warning(p))
            continue;
        trouble = json_object_get(p, "role") == NULL ? json_incref(json_object_get(p, "text"))
                                                     : named("", json_object_get(whole, "problems"), "kind");
    }
    json_decref(all);
    return trouble;
}

/* Each ingress and deliverer is connected to all schedulers, and reports its problems to all. */
static void add_node(json_t *whole, const json_t *node)
{
    static const struct merge queue = {.sum = "ready scheduled inflight held messages bytes stored_bytes dictionaries "
                                              "kept_messages kept_bytes kept_dropped",
                                       .most = "due_ms"},
                              figures = {.sum = "short_of_copies quarantined",
                                         .most = "admission commit_us cluster_shards",
                                         .all = "ready"},
                              problems = {.rows = "problems", .key = "role node kind subject"},
                              peers = {.rows = "peers", .key = "role boot lane"};
    json_t *part = json_object();
    sched_merge_take(part, node, "ready admission commit_us cluster_shards short_of_copies quarantined problems peers");
    sched_merge_into(&figures, whole, part);
    sched_merge_into(&problems, whole, part);
    sched_merge_into(&peers, whole, part);
    sched_merge_into(&queue, json_object_get(whole, "queue"), json_object_get(node, "queue"));
    json_decref(part);
    if (json_object_get(whole, "objective") == NULL) /* each node has the figures of all shards */
        sched_merge_take(whole, node, "objective");
}

/* A scheduler that the others cannot reach misses their shards, but the leaders have just answered. */
static void correct_lost_shards(json_t *whole)
{
    size_t i;
    json_t *p;
    if (json_array_size(json_object_get(whole, "missing_shards")) > 0)
        return;
    json_array_foreach (json_object_get(whole, "problems"), i, p) {
        const char *shard = strstr(pr_tree_text(p, "subject"), "shard ");
        if (shard == NULL || strcmp(pr_tree_text(p, "kind"), "shard_down") != 0)
            continue;
        pr_tree_put(p, "text",
                    json_sprintf("This scheduler does not hear the leader of %s, which works. Check that the other "
                                 "schedulers can connect to its cluster ports.",
                                 shard));
        pr_tree_put(p, "kind", json_string("link_down"));
        pr_tree_put(p, "runbook", json_string("docs/runbooks.md#a-link-between-two-nodes-is-down"));
    }
}

static void finish_status(json_t *whole)
{
    size_t i;
    json_t *node, *problem;
    (void)json_object_update_new(whole, json_pack("{s:{}, s:[], s:[]}", "queue", "problems", "peers"));
    json_array_foreach (json_object_get(whole, "nodes"), i, node)
        add_node(whole, node);
    correct_lost_shards(whole);
    json_array_foreach (json_object_get(whole, "problems"), i, problem)
        if (is_warning(problem))
            pr_tree_put(problem, "warning", json_true());
    json_t *trouble = trouble_of(whole);
    pr_tree_put(whole, "health",
                json_pack("{s:s, s:o?}", "state", trouble == NULL ? "good" : "degraded", "reason", trouble));
}

const struct merge sched_merge_status = {.rows = "nodes", .by_node = true, .finish = finish_status};
