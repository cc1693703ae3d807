/* The mail of a destination or source is spread over all nodes, while one of them keeps its limits. */
#include <string.h>

#include "common/base/alloc.h"
#include "scheduler/api/merge/merge.h"

enum { OUTCOMES = 50 };

static json_int_t mail_of(const json_t *d)
{
    return pr_tree_number(d, "ready") + pr_tree_number(d, "scheduled") + pr_tree_number(d, "inflight") +
           pr_tree_number(d, "held") + pr_tree_number(d, "suspended");
}

static bool is_idle(const json_t *d) { return pr_tree_flag(d, "idle"); }

/* The node that keeps the limits knows the reason best, unless it sees none of the mail. */
static bool explains_better(const json_t *part, const json_t *into)
{
    if (is_idle(part) != is_idle(into))
        return is_idle(into);
    return is_idle(part) ? strlen(pr_tree_text(part, "why")) > strlen(pr_tree_text(into, "why"))
                         : pr_tree_number(part, "limit") > 0;
}

static void add_destination(json_t *into, const json_t *part)
{
    bool keeps_limits = pr_tree_number(part, "limit") > 0;
    struct pr_buf outcomes = {0};
    if (json_object_get(into, "pauses") != NULL) {
        static const struct merge pause = {.most = "next_probe_ms"};
        json_t *pauses = json_object();
        sched_merge_take(pauses, part, "pauses");
        sched_merge_into(&(struct merge){.rows = "pauses", .key = "text", .row = &pause}, into, pauses);
        json_decref(pauses);
    }
    if (explains_better(part, into))
        sched_merge_take(into, part, "why reason");
    pr_tree_put(into, "idle", json_boolean(is_idle(into) && is_idle(part)));
    if (pr_tree_number(part, "next_due_ms") != 0 && pr_tree_by_members(part, into, "next_due_ms") < 0)
        sched_merge_take(into, part, "next_due_ms");
    if (pr_tree_text(part, "last_error")[0] != '\0' && (keeps_limits || pr_tree_text(into, "last_error")[0] == '\0'))
        sched_merge_take(into, part, "last_error");
    if (keeps_limits)
        sched_merge_take(into, part,
                         "destination connections limit state suspended_until_ms suspension overrides bound per_hour "
                         "if_due");
    pr_buf_printf(&outcomes, "%s%s", pr_tree_text(into, "outcomes"), pr_tree_text(part, "outcomes"));
    pr_tree_put(into, "outcomes",
                json_string(pr_buf_cstr(&outcomes) + outcomes.len - PR_MIN(outcomes.len, (size_t)OUTCOMES)));
    pr_buf_fini(&outcomes);
}

/* No gate knows of a pause. Every time that is shown for it is its one end. */
static void show_pause(json_t *d)
{
    json_t *until = json_object_get(d, "paused_until_ms"), *pause;
    size_t i;
    if (json_integer_value(until) != 0 && pr_tree_number(d, "inflight") == 0 &&
        pr_tree_number(d, "suspended_until_ms") == 0 && !json_is_object(json_object_get(d, "suspension"))) {
        pr_tree_put(d, "state", json_string("paused"));
        (void)json_object_set(d, "suspended_until_ms", until);
        (void)json_object_set(d, "next_due_ms", until);
        json_array_foreach (json_object_get(d, "pauses"), i, pause)
            (void)json_object_set(pause, "next_probe_ms", until);
    }
    (void)json_object_del(d, "paused_until_ms");
}

static void finish_destination(json_t *d)
{
    show_pause(d);
    json_int_t per_hour = pr_tree_number(d, "per_hour"),
               due = pr_tree_number(d, "ready") + pr_tree_number(d, "inflight");
    if (per_hour > 0 && due > 0)
        pr_tree_put(d, "done_in_ms", json_integer((due * 3600 + per_hour - 1) / per_hour * 1000));
}

static const struct merge reply = {.sum = "count", .most = "at_ms"};
const struct merge sched_merge_destination = {.sum = "ready scheduled inflight held suspended",
                                              .most = "paused_until_ms",
                                              .more = add_destination,
                                              .rows = "replies",
                                              .key = "code outcome text",
                                              .row = &reply,
                                              .order = "-at_ms",
                                              .finish = finish_destination};

static int by_mail(const json_t *a, const json_t *b, const char *then)
{
    return mail_of(a) == mail_of(b) ? pr_tree_by_members(a, b, then) : mail_of(a) < mail_of(b) ? 1 : -1;
}

static void sort_destinations(json_t *whole)
{
    pr_tree_sort(json_object_get(whole, "destinations"), by_mail, "destination");
}

const struct merge sched_merge_destinations = {
    .rows = "destinations", .key = "destination", .row = &sched_merge_destination, .finish = sort_destinations};

static const struct merge age = {.sum = "count"};
static const struct merge ages = {.sum = "total unread", .rows = "ages", .key = "le_min", .row = &age};

static void add_total(json_t *into, const json_t *part)
{
    sched_merge_into(&ages, json_object_get(into, "all"), json_object_get(part, "all"));
}

const struct merge sched_merge_shape = {.all = "complete",
                                        .more = add_total,
                                        .rows = "destinations",
                                        .key = "destination",
                                        .row = &ages,
                                        .order = "-total destination"};

static void prefer_usable(json_t *into, const json_t *part)
{
    if (json_array_size(json_object_get(into, "deliverers")) == 0)
        sched_merge_take(into, part, "deliverers state");
}

static const struct merge source = {.sum = "connections waiting", .more = prefer_usable, .rows = "warmup"};
const struct merge sched_merge_sources = {.rows = "sources", .key = "source", .row = &source};
