/* GET /api/v1/audit. The node that the client asks lists the stored parts. The others add those that still wait. */
#include <inttypes.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/http/workers.h"
#include "common/wire/version.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/retention.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/merge/audit_lines.h"

/* `target` outside of `part` is for a node of 0.6.0, which takes the row for a line. */
static void write_part(const struct wire_audit *w, struct pr_buf *out)
{
    uint64_t counts[AUDIT_COUNTS] = {0};
    struct pr_buf target = {0};
    for (size_t i = 0; i < PR_MIN(w->counts.n, (size_t)AUDIT_COUNTS); i++)
        counts[i] = w->counts.of[i];
    sched_audit_describe((enum audit_form)w->form, counts, w->target, w->sample, &target);
    pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("at_ms", w->at_ms), J_UINT("status", w->status), J_SLICE("who", w->who),
            J_SLICE("act", w->act), J_SLICE("target", pr_buf_slice(&target)), J_SLICE("reason", w->reason),
            J_OPEN_OBJECT("part"));
    pr_json_printf(out, "id", "%" PRIx64, w->part);
    pr_json_printf(out, "line", "%" PRIx64, w->line);
    pr_json(out, J_UINT("steps", w->steps), J_BOOL("relayed", w->relayed != 0), J_UINT("form", w->form),
            J_UINT("changed", counts[AUDIT_CHANGED]), J_UINT("matched", counts[AUDIT_MATCHED]),
            J_UINT("recipients", counts[AUDIT_RECIPIENTS]), J_SLICE("target", w->target), J_SLICE("sample", w->sample),
            J_CLOSE_OBJECT, J_CLOSE_OBJECT);
    pr_buf_fini(&target);
}

/* The parts of the lines that began last. */
static void write_newest(const struct audit_rows *all, size_t limit, struct pr_buf *out)
{
    struct pr_map ranks; /* by line: its first part */
    size_t n = 0;
    pr_map_init(&ranks, 0);
    for (size_t i = 0; i < all->n; i++)
        if (pr_map_get(&ranks, all->of[i].audit.line) == NULL)
            (void)pr_map_put(&ranks, all->of[i].audit.line, &all->of[i]);
    size_t first = all->n;
    while (first > 0 && n < limit) {
        first--;
        n += pr_map_get(&ranks, all->of[first].audit.line) == &all->of[first];
    }
    for (size_t i = first; i < all->n; i++)
        if (!all->of[i].malformed && (struct pr_row *)pr_map_get(&ranks, all->of[i].audit.line) >= &all->of[first])
            write_part(&all->of[i].audit, out);
    pr_map_fini(&ranks);
}

/* False: this node's replica may lack some. */
static bool write_stored(struct node *n, const struct pr_http_request *req, struct pr_buf *out)
{
    struct pr_arena arena = {0};
    struct audit_rows all = {0};
    if (!sched_replicas_has(&n->replicas, 0))
        return false;
    pr_http_away(req, true);
    const bool current = sched_api_catch_up(n) == 0;
    pr_http_away(req, false);
    const bool read = sched_audit_read(sched_shard_stage(n->replicas.of[0]), &arena, &all) == 0;
    write_newest(&all, sched_api_number(req, "limit", UINT32_MAX), out);
    pr_free(all.of);
    pr_arena_fini(&arena);
    return current && read;
}

static void make_lines(const struct pr_http_request *req, struct pr_buf *body)
{
    json_t *answer = pr_tree_parse(pr_buf_slice(body));
    sched_merge_finish(&sched_merge_audit, answer);
    pr_tree_cut(json_object_get(answer, "audit"), sched_api_number(req, "limit", UINT32_MAX));
    pr_buf_clear(body);
    pr_tree_write(answer, body);
    json_decref(answer);
}

void sched_api_audit_list(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct node *n = data;
    struct pr_arena arena = {0};
    struct wire_audit *waiting;
    const bool adds = sched_forward_hop(req) == PR_HTTP_LAST_HOP;
    const size_t n_waiting = sched_audit_waiting(n->audit, false, &arena, &waiting); /* first, as they may move */
    pr_json(&out->body, J_OPEN_OBJECT(NULL), J_OPEN_ARRAY("audit"));
    const bool current = !adds && write_stored(n, req, &out->body);
    for (size_t i = 0; i < n_waiting; i++)
        write_part(&waiting[i], &out->body);
    pr_json(&out->body, J_CLOSE_ARRAY, J_IF(current, J_BOOL("current", true)),
            J_IF(!adds, J_BOOL("replicated", sched_node_may_use(n, WIRE_LEVEL_0_7))), J_CLOSE_OBJECT, J_END_LINE);
    if (!adds && pr_slice_starts(pr_http_path(req), PR_SLICE_LIT(API_V1)))
        make_lines(req, &out->body);
    pr_arena_fini(&arena);
}
