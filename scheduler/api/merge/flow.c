/* The throughput of the cluster: the sum of what the leaders have seen, or what one node has seen of all shards. */
#include "common/base/alloc.h"
#include "scheduler/api/merge/merge.h"

static void add_numbers(json_t *ours, const json_t *theirs, size_t summed)
{
    json_t *number;
    size_t k;
    json_array_foreach (ours, k, number) {
        const json_int_t a = json_integer_value(number), b = json_integer_value(json_array_get(theirs, k));
        (void)json_integer_set(number, k < summed ? a + b : PR_MAX(a, b));
    }
}

/* The series of all nodes end now, but begin when each was started. */
static void add_series(json_t *into, const json_t *part, const char *member, size_t summed)
{
    json_t *ours = json_object_get(into, member), *theirs = json_object_get(part, member);
    for (size_t ago = 1; ours != NULL && ago <= json_array_size(theirs); ago++) {
        json_t *row = json_array_get(theirs, json_array_size(theirs) - ago);
        if (ago > json_array_size(ours))
            (void)json_array_insert(ours, 0, row);
        else
            add_numbers(json_array_get(ours, json_array_size(ours) - ago), row, summed);
    }
}

static bool is_whole(const json_t *series, size_t ago)
{
    const json_t *all = json_object_get(series, "shards");
    const json_t *shards = json_array_get(all, json_array_size(all) - ago);
    const json_int_t of = json_integer_value(json_array_get(shards, 1));
    return of > 0 && json_integer_value(json_array_get(shards, 0)) >= of;
}

static size_t whole_samples(const json_t *series)
{
    size_t n = 0;
    for (size_t ago = 1; ago <= json_array_size(json_object_get(series, "samples")); ago++)
        n += is_whole(series, ago);
    return n;
}

static json_int_t seen_in_incomplete_samples(const json_t *series)
{
    const json_t *samples = json_object_get(series, "samples");
    const size_t n = json_array_size(samples);
    json_int_t seen = 0;
    for (size_t i = 0; i < n; i++) {
        const json_t *sample = is_whole(series, n - i) ? NULL : json_array_get(samples, i);
        for (size_t k = 0; k + 1 < json_array_size(sample); k++) /* the last column is the length of the queue */
            seen += json_integer_value(json_array_get(sample, k));
    }
    return seen;
}

/* One that is whole now is preferred, because the rates are of the last seconds. An incomplete sample may lack one
 * second of a shard, or all ten. */
static bool is_better(const json_t *a, const json_t *b)
{
    if (is_whole(a, 1) != is_whole(b, 1))
        return is_whole(a, 1);
    if (whole_samples(a) != whole_samples(b))
        return whole_samples(a) > whole_samples(b);
    return seen_in_incomplete_samples(a) > seen_in_incomplete_samples(b);
}

static void add_flow(json_t *into, const json_t *part)
{
    static const struct merge rates = {.sum = "accepted delivered deferred failed"};
    sched_merge_into(&rates, json_object_get(into, "rates"), json_object_get(part, "rates"));
    add_series(into, part, "samples", SIZE_MAX);
    add_series(into, part, "shards", 1);
    if (is_better(json_object_get(part, "replicas"), json_object_get(into, "replicas")))
        sched_merge_take(into, part, "replicas");
}

static void finish(json_t *whole)
{
    json_t *incomplete = json_array();
    if (is_better(json_object_get(whole, "replicas"), whole))
        sched_merge_take(whole, json_object_get(whole, "replicas"), "samples shards rates");
    const size_t n = json_array_size(json_object_get(whole, "samples"));
    for (size_t i = 0; i < n; i++)
        if (!is_whole(whole, n - i))
            (void)json_array_append_new(incomplete, json_integer((json_int_t)i));
    pr_tree_put(whole, "whole", json_boolean(json_array_size(incomplete) == 0));
    pr_tree_put(whole, "incomplete", incomplete);
    sched_merge_take(whole, NULL, "shards replicas");
}

const struct merge sched_merge_flow = {.most = "now_ms", .more = add_flow, .finish = finish};
