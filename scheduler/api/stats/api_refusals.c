/* GET /api/v1/stats/refusals */
#include "common/base/json.h"
#include "common/base/map.h"
#include "scheduler/api/stats/request.h"

enum { LIMIT_DEFAULT = 20, SEEKS_MAX = 20 /* for more rows, all texts are read once */ };

static void on_text(void *texts, const struct stats_names *names, struct pr_slice figures)
{
    struct pr_buf *text = pr_map_get_str(texts, names->of[STATS_REFUSAL]);
    (void)figures;
    if (text == NULL)
        return;
    pr_buf_clear(text);
    pr_buf_add(text, names->of[STATS_TEXT]);
}

/* Fills the buffers in `texts`, by refusal. `only` names one of them, or is NULL for all. */
static int read_texts(struct stats_snapshot *snapshot, const struct stats_row *only, struct pr_map *texts)
{
    const struct stats_coverage c = sched_stats_snapshot_covers(snapshot);
    struct stats_filter filter = {0};
    if (only != NULL)
        stats_filter_by(&filter, STATS_REFUSAL, only->names.of[STATS_REFUSAL]);
    const struct stats_scan scan = {sched_stats_cube_for(STATS_OF_REFUSALS, 1U << STATS_REFUSAL, 1U << STATS_TEXT),
                                    &filter, .on_cell = on_text, .data = texts};
    return sched_stats_snapshot_scan(snapshot, &scan, c.from_s, c.to_s);
}

static void write_refusal(const struct pr_map *texts, const struct stats_row *row, struct pr_buf *b)
{
    const uint64_t *n = row->total.of;
    const struct pr_slice found = pr_buf_slice(pr_map_get_str(texts, row->names.of[STATS_REFUSAL]));
    struct pr_slice text,
        failure = pr_slice_cut(found.len > 0 ? found : PR_SLICE_LIT("other " STATS_OTHER), ' ', &text);
    pr_json(b, J_OBJECT(NULL, J_SLICE("text", text), J_SLICE("provider", row->names.of[STATS_PROVIDER]),
                        J_SLICE("failure", failure), J_UINT("deferred", n[STATS_DEFERRED]),
                        J_UINT("bounced", n[STATS_BOUNCED]), J_UINT("first", n[STATS_FIRST]),
                        J_UINT("last", n[STATS_LAST])));
}

static int write_all(struct node *node, struct stage *zero, const struct stats_selection *of,
                     const struct stats_result *r, struct pr_buf *b)
{
    struct stats_snapshot *snapshot;
    struct pr_buf *buffers = pr_calloc(r->n_rows + 1, sizeof *buffers);
    struct pr_map texts = {0};
    size_t n = 0;
    for (; n < r->n_rows && !r->rows[n]->other; n++)
        (void)pr_map_put_str(&texts, r->rows[n]->names.of[STATS_REFUSAL], &buffers[n]);
    int rc = sched_stats_snapshot_open(zero, of, STATS_MINUTE, &snapshot);
    if (rc == 0 && n > SEEKS_MAX)
        rc = read_texts(snapshot, NULL, &texts);
    sched_stats_answer_begin(node, &r->covers, b);
    pr_json(b, J_UINT("groups", r->n_groups), J_OPEN_ARRAY("refusals"));
    for (size_t i = 0; rc == 0 && i < n; i++) {
        rc = n > SEEKS_MAX ? 0 : read_texts(snapshot, r->rows[i], &texts);
        write_refusal(&texts, r->rows[i], b);
    }
    pr_json(b, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    for (size_t i = 0; i < n; i++)
        pr_buf_fini(&buffers[i]);
    pr_free(buffers);
    pr_map_fini(&texts);
    return sched_stats_snapshot_close(snapshot, rc);
}

void sched_api_stats_refusals(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct stats_query q = {.grouped = 1U << STATS_PROVIDER | 1U << STATS_REFUSAL};
    struct stats_result r;
    uint32_t limit = sched_api_number(req, "limit", LIMIT_DEFAULT);
    struct stage *zero = sched_stats_request(data, req, &q.of, out);
    if (zero == NULL)
        return;
    q.of.subject = STATS_OF_REFUSALS;
    q.limit = limit;
    int rc = sched_stats_query(zero, &q, &r);
    if (rc == 0)
        rc = write_all(data, zero, &q.of, &r, &out->body);
    if (rc == PR_EINVAL)
        pr_http_error(out, 400, "bad_query", "refusals are stored by campaign or by source, not by both");
    else if (rc != 0)
        sched_api_error_reply(out, rc);
    sched_stats_result_fini(&r);
}
