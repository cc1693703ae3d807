/* The status of the cluster, and the one verdict that the command and the dashboard show. */
#include <string.h>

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

/* An unsaved master key is a warning: it must not change the health of a cluster that has only been upgraded. */
static bool has_trouble(const json_t *problems)
{
    size_t i;
    json_t *p;
    json_array_foreach (problems, i, p)
        if (strcmp(pr_tree_text(p, "kind"), "master_key_unsaved") != 0)
            return true;
    return false;
}

/* The worst thing that is wrong; NULL: nothing. */
static json_t *trouble_of(const json_t *whole)
{
    const json_t *silent = json_object_get(whole, "missing_nodes"), *problems = json_object_get(whole, "problems");
    size_t leaderless = json_array_size(json_object_get(whole, "missing_shards"));
    if (pr_tree_number(whole, "admission") >= DISK_FULL)
        return json_string("disk nearly full");
    if (leaderless > 0)
        return counted((json_int_t)leaderless, "shard", "without a leader");
    if (!has_peer(whole, "deliverer") || !has_peer(whole, "ingress"))
        return json_string(has_peer(whole, "deliverer") ? "no ingress" : "no deliverer");
    if (json_array_size(silent) > 0)
        return named("no answer from ", silent, NULL);
    if (has_trouble(problems))
        return named("", problems, "kind");
    if (pr_tree_number(whole, "short_of_copies") > 0)
        return counted(pr_tree_number(whole, "short_of_copies"), "shard", "with too few copies");
    if (pr_tree_number(whole, "quarantined") > 0)
        return counted(pr_tree_number(whole, "quarantined"), "message", "in quarantine");
    return pr_tree_flag(whole, "ready") ? NULL : json_string("a scheduler is not ready");
}

/* Each ingress and deliverer is connected to all schedulers, and reports its problems to all. */
static void add_node(json_t *whole, const json_t *node)
{
    static const struct merge queue = {.sum = "ready scheduled inflight held messages bytes stored_bytes dictionaries",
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
    json_t *node;
    (void)json_object_update_new(whole, json_pack("{s:{}, s:[], s:[]}", "queue", "problems", "peers"));
    json_array_foreach (json_object_get(whole, "nodes"), i, node)
        add_node(whole, node);
    correct_lost_shards(whole);
    json_t *trouble = trouble_of(whole);
    pr_tree_put(whole, "health",
                json_pack("{s:s, s:o?}", "state", trouble == NULL ? "good" : "degraded", "reason", trouble));
}

const struct merge sched_merge_status = {.rows = "nodes", .by_node = true, .finish = finish_status};
