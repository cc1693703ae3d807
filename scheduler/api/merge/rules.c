#include <string.h>

#include "common/base/alloc.h"
#include "scheduler/api/merge/merge.h"

#define SUSPENDED "scope destination source tenant provider campaign origin"

const struct merge sched_merge_counts = {.sum = "messages reset reports forgotten shards changed"};
const struct merge sched_merge_nodes = {.rows = "nodes", .by_node = true};
const struct merge sched_merge_messages = {
    .sum = "total", .rows = "messages", .verbatim = true, .key = "id", .order = "id"};
const struct merge sched_merge_history = {.sum = "total", .most = "since_ms", .rows = "messages", .order = "-at_ms id"};
const struct merge sched_merge_events = {.any = "lost", .rows = "events", .order = "at_ms"};
const struct merge sched_merge_suspensions = {.rows = "suspensions", .key = SUSPENDED};
const struct merge sched_merge_overrides = {.rows = "overrides", .key = SUSPENDED};
const struct merge sched_merge_silences = {.rows = "silences", .order = "destination about name"};
const struct merge sched_merge_tls_reports = {.rows = "reports", .order = "day domain"};
const struct merge sched_merge_notes = {.rows = "notes", .order = "key"};

static void cut_sample(json_t *whole) { pr_tree_cut(json_object_get(whole, "sample"), 5); }

static void join_cursors(json_t *into, const json_t *part)
{
    (void)json_object_update(json_object_get(into, "cursor"), json_object_get(part, "cursor"));
    (void)json_object_update(json_object_get(into, "selection"), json_object_get(part, "selection"));
}

const struct merge sched_merge_actions = {.sum = "matched recipients changed changed_recipients busy ending others "
                                                 "expired too_soon remaining",
                                          .more = join_cursors,
                                          .rows = "sample",
                                          .finish = cut_sample};

/* Only nodes that have found a domain's MX hosts know whose limits it shares; the others guess. */
static void prefer_known_limits(json_t *into, const json_t *part)
{
    bool knows = json_object_get(part, "shared_with") != NULL && !pr_tree_flag(part, "guessed");
    if (knows)
        sched_merge_take(into, part, "limits shared_with");
    pr_tree_put(into, "guessed", json_boolean(!knows && pr_tree_flag(into, "guessed")));
}

/* All nodes are asked at once, so one may find as the previous limits what another has just set. */
static void prefer_previous_limits(json_t *into, const json_t *part)
{
    bool late = pr_tree_flag(into, "repeated"), part_late = pr_tree_flag(part, "repeated");
    if (late && !part_late)
        sched_merge_take(into, part, "limits shared_with guessed");
    pr_tree_put(into, "repeated", json_boolean(late && part_late));
    prefer_known_limits(into, part);
}

/* In a dry run every node counts all shards. */
static void finish_change(json_t *whole)
{
    json_int_t of = pr_tree_number(whole, "of");
    pr_tree_put(whole, "shards", json_integer(PR_MIN(pr_tree_number(whole, "shards"), of)));
    pr_tree_put(whole, "changed", json_integer(PR_MIN(pr_tree_number(whole, "changed"), of)));
    if (!pr_tree_flag(whole, "guessed"))
        (void)json_object_del(whole, "guessed");
    (void)json_object_del(whole, "repeated");
}

const struct merge sched_merge_change = {.sum = "shards changed",
                                         .most = "of",
                                         .any = "everywhere",
                                         .more = prefer_previous_limits,
                                         .finish = finish_change};

static void prefer_leader(json_t *into, const json_t *part)
{
    if (pr_tree_flag(part, "leads"))
        sched_merge_take(into, part, "node leads since_ms");
}

/* Only the leader of its shard can tell whether a message still waits, unless its end is remembered. */
static void finish_trace(json_t *whole)
{
    const json_t *events = json_object_get(whole, "events");
    const bool lacks = json_array_size(json_object_get(whole, "missing_shards")) > 0;
    bool gone = false;
    for (size_t i = 0; i < json_array_size(events); i++)
        gone = gone || strcmp(pr_tree_text(json_array_get(events, i), "event"), "gone") == 0;
    const bool led = pr_tree_flag(whole, "leads") && json_array_size(events) > 0;
    pr_tree_put(whole, "unknown", json_boolean(lacks && !gone && !led));
}

const struct merge sched_merge_trace = {
    .any = "begins", .more = prefer_leader, .rows = "events", .order = "at_ms", .finish = finish_trace};

static double share_used(const json_t *rate)
{
    return (double)pr_tree_number(rate, "used") / (double)PR_MAX(pr_tree_number(rate, "burst"), 1LL);
}

static int by_share(const json_t *a, const json_t *b, const char *then)
{
    return share_used(a) == share_used(b) ? pr_tree_by_members(a, b, then) : share_used(a) < share_used(b) ? 1 : -1;
}

static void sort_rates(json_t *whole) { pr_tree_sort(json_object_get(whole, "rates"), by_share, "limit by who"); }

const struct merge sched_merge_rates = {.rows = "rates", .finish = sort_rates};

static bool is_failing(const json_t *consumer) { return strcmp(pr_tree_text(consumer, "state"), "failing") == 0; }

/* The nodes where a consumer runs know most about it. Of several, `node` is one where it fails, if there is any. */
static void add_runner(json_t *into, const json_t *part)
{
    if (json_object_get(part, "node") == NULL)
        return;
    if (json_object_get(into, "node") == NULL) {
        (void)json_object_clear(into);
        return;
    }
    if (json_object_get(into, "nodes") == NULL)
        pr_tree_put(into, "nodes", json_pack("[s]", pr_tree_text(into, "node")));
    (void)json_array_append(json_object_get(into, "nodes"), json_object_get(part, "node"));
    if (is_failing(part) != is_failing(into) ? is_failing(part) : pr_tree_by_members(part, into, "error_ms") > 0)
        sched_merge_take(into, part, "state node error_ms error");
}

/* Its shard has no leader, or one whose configuration lacks it. */
static void finish_consumer(json_t *consumer)
{
    if (json_object_get(consumer, "node") == NULL)
        pr_tree_put(consumer, "state", json_string("nowhere"));
}

static const struct merge consumer = {.sum = "sent failures", .more = add_runner, .finish = finish_consumer};
const struct merge sched_merge_consumers = {.rows = "consumers", .key = "name", .row = &consumer};
