/* The newest record of members, and each shard as its leader reports it. */
#include "scheduler/api/merge/merge.h"

/* A node that is starting has a record, but lists no shards yet. */
static void prepare(json_t *part)
{
    json_t *node = json_object();
    bool lists = json_array_size(json_object_get(part, "shards")) > 0;
    sched_merge_take(node, part, "node id incarnation ready quorum_plus_one");
    sched_merge_take(part, NULL, "node id incarnation");
    pr_tree_put(part, "nodes", json_pack("[o]", node));
    pr_tree_put(part, "listed_at", json_integer(lists ? pr_tree_number(part, "revision") : -1));
}

/* A former leader that was cut off may still report that it leads, with an older term. */
static void prefer_leader(json_t *listed, json_t *report)
{
    size_t i;
    json_t *known;
    json_array_foreach (listed, i, known) {
        if (pr_tree_number(known, "shard") != pr_tree_number(report, "shard") ||
            (pr_tree_flag(known, "leads") && pr_tree_number(known, "term") >= pr_tree_number(report, "term")))
            continue;
        sched_merge_take(report, known, "life");
        (void)json_array_set(listed, i, report);
    }
}

static void add_view(json_t *into, const json_t *part)
{
    bool newer = pr_tree_number(part, "listed_at") > pr_tree_number(into, "listed_at");
    json_t *other = json_incref(json_object_get(newer ? into : part, "shards")), *report;
    size_t i;
    if (newer)
        sched_merge_take(into, part, "shards listed_at");
    json_array_foreach (other, i, report)
        if (pr_tree_flag(report, "leads"))
            prefer_leader(json_object_get(into, "shards"), report);
    json_decref(other);
    if (pr_tree_number(part, "revision") > pr_tree_number(into, "revision"))
        sched_merge_take(into, part,
                         "cluster revision level copies placed members pending feature_level feature_levels");
}

static void finish(json_t *whole) { (void)json_object_del(whole, "listed_at"); }

const struct merge sched_merge_cluster = {
    .prepare = prepare, .all = "ready quorum_plus_one", .more = add_view, .rows = "nodes", .finish = finish};
