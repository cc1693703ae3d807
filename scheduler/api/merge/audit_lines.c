/* A row with the member `part` is one node's part in an action. Any other is a line already. */
#include "scheduler/api/merge/audit_lines.h"

#include <inttypes.h>

#include "scheduler/api/merge/merge.h"

void sched_audit_describe(enum audit_form form, const uint64_t counts[AUDIT_COUNTS], struct pr_slice target,
                          struct pr_slice sample, struct pr_buf *out)
{
    if (form == AUDIT_MESSAGES)
        pr_buf_printf(out, "%" PRIu64 " of %" PRIu64, counts[AUDIT_CHANGED], counts[AUDIT_MATCHED]);
    if (form == AUDIT_MESSAGES && counts[AUDIT_RECIPIENTS] > counts[AUDIT_CHANGED])
        pr_buf_printf(out, " (%" PRIu64 " recipients)", counts[AUDIT_RECIPIENTS]);
    if (form == AUDIT_LIST)
        pr_buf_add(out, sample);
    if (form == AUDIT_LIST && counts[AUDIT_CHANGED] > 1)
        pr_buf_printf(out, " and %" PRIu64 " more", counts[AUDIT_CHANGED] - 1);
    pr_buf_add(out, target);
    if (form == AUDIT_OBJECTS)
        pr_buf_printf(out, " and %" PRIu64 " more", counts[AUDIT_CHANGED] - 1);
    if (form == AUDIT_MESSAGES || form == AUDIT_OBJECTS)
        pr_buf_printf(out, ": %.*s", PR_SLICE_ARG(sample));
}

static json_t *part_of(const json_t *row) { return json_object_get(row, "part"); }

/* A part may be both stored and waiting, and then the waiting one may have more steps. */
static json_t *latest_versions(const json_t *rows)
{
    json_t *by_id = json_object(), *row;
    size_t i;
    json_array_foreach (rows, i, row) {
        const char *id = pr_tree_text(part_of(row), "id");
        const json_t *known = json_object_get(by_id, id);
        if (known == NULL || pr_tree_number(part_of(known), "steps") < pr_tree_number(part_of(row), "steps"))
            (void)json_object_set(by_id, id, row);
    }
    return by_id;
}

/* The node that the caller asked knows best who that is. What one node has done has happened, even if another failed.
 */
static void add_part(json_t *line, const json_t *row)
{
    static const struct merge counts = {.sum = "changed matched recipients", .all = "relayed"};
    if (pr_tree_flag(part_of(line), "relayed") && !pr_tree_flag(part_of(row), "relayed"))
        sched_merge_take(line, row, "who");
    if (pr_tree_number(row, "status") < pr_tree_number(line, "status"))
        sched_merge_take(line, row, "status");
    sched_merge_into(&counts, part_of(line), part_of(row));
}

static void end_line(json_t *line)
{
    const json_t *part = part_of(line);
    const uint64_t counts[AUDIT_COUNTS] = {(uint64_t)pr_tree_number(part, "changed"),
                                           (uint64_t)pr_tree_number(part, "matched"),
                                           (uint64_t)pr_tree_number(part, "recipients")};
    struct pr_buf target = {0};
    if (part == NULL)
        return;
    sched_audit_describe((enum audit_form)pr_tree_number(part, "form"), counts,
                         pr_slice_str(pr_tree_text(part, "target")), pr_slice_str(pr_tree_text(part, "sample")),
                         &target);
    pr_tree_put(line, "target", json_string(pr_buf_cstr(&target)));
    (void)json_object_del(line, "part");
    pr_buf_fini(&target);
}

/* Oldest first. */
static json_t *lines_of(const json_t *rows)
{
    json_t *versions = latest_versions(rows), *by_id = json_object(), *lines = json_array(), *row;
    size_t i;
    json_array_foreach (rows, i, row) {
        const json_t *part = part_of(row);
        if (part != NULL && json_object_get(versions, pr_tree_text(part, "id")) != row)
            continue;
        json_t *line = part == NULL ? NULL : json_object_get(by_id, pr_tree_text(part, "line"));
        if (line != NULL) {
            add_part(line, row);
            continue;
        }
        (void)json_object_set(by_id, pr_tree_text(part, "line"), row);
        (void)json_array_append(lines, row);
    }
    json_decref(versions);
    json_decref(by_id);
    return lines;
}

/* Until the cluster has the feature level, a missing node has the only copy of its lines. */
static void finish(json_t *whole)
{
    json_t *lines = lines_of(json_object_get(whole, "audit")), *newest_first = json_array();
    for (size_t i = json_array_size(lines); i-- > 0;) {
        end_line(json_array_get(lines, i));
        (void)json_array_append(newest_first, json_array_get(lines, i));
    }
    json_decref(lines);
    pr_tree_put(whole, "audit", newest_first);
    const bool all_answer = json_array_size(json_object_get(whole, "missing_nodes")) == 0;
    pr_tree_put(whole, "whole",
                json_boolean(pr_tree_flag(whole, "current") && (all_answer || pr_tree_flag(whole, "replicated"))));
    sched_merge_take(whole, NULL, "current replicated");
}

const struct merge sched_merge_audit = {.rows = "audit", .order = "at_ms", .finish = finish};
