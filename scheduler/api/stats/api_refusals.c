/* GET /api/v1/stats/refusals */
#include "common/base/json.h"
#include "scheduler/api/stats/request.h"

enum { LIMIT_DEFAULT = 20, LIMIT_MAX = 200 };

static void on_text(void *data, const struct stats_names *names, struct pr_slice figures)
{
    (void)figures;
    pr_buf_clear(data);
    pr_buf_add(data, names->of[STATS_TEXT]);
}

static int write_refusal(struct stats_snapshot *texts, const struct stats_row *row, struct pr_buf *b)
{
    const struct stats_coverage c = sched_stats_snapshot_covers(texts);
    const uint64_t *n = row->total.of;
    struct stats_filter filter = {0};
    struct pr_buf found = {0};
    stats_filter_by(&filter, STATS_REFUSAL, row->names.of[STATS_REFUSAL]);
    const struct stats_scan scan = {sched_stats_cube_for(STATS_OF_REFUSALS, filter.dimensions, 1U << STATS_TEXT),
                                    &filter, .on_cell = on_text, .data = &found};
    int rc = sched_stats_snapshot_scan(texts, &scan, c.from_s, c.to_s);
    struct pr_slice text,
        failure = pr_slice_cut(found.len > 0 ? pr_buf_slice(&found) : PR_SLICE_LIT("other " STATS_OTHER), ' ', &text);
    pr_json(b, J_OBJECT(NULL, J_SLICE("text", text), J_SLICE("provider", row->names.of[STATS_PROVIDER]),
                        J_SLICE("failure", failure), J_UINT("deferred", n[STATS_DEFERRED]),
                        J_UINT("bounced", n[STATS_BOUNCED]), J_UINT("first", n[STATS_FIRST]),
                        J_UINT("last", n[STATS_LAST])));
    pr_buf_fini(&found);
    return rc;
}

static int write_all(struct stage *zero, const struct stats_selection *of, const struct stats_result *r,
                     struct pr_buf *b)
{
    struct stats_snapshot *texts;
    int rc = sched_stats_snapshot_open(zero, of, STATS_MINUTE, &texts);
    sched_stats_answer_begin(&r->covers, b);
    pr_json(b, J_UINT("groups", r->n_groups), J_OPEN_ARRAY("refusals"));
    for (size_t i = 0; rc == 0 && i < r->n_rows && !r->rows[i]->other; i++)
        rc = write_refusal(texts, r->rows[i], b);
    pr_json(b, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
    return sched_stats_snapshot_close(texts, rc);
}

void sched_api_stats_refusals(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct stats_query q = {.grouped = 1U << STATS_PROVIDER | 1U << STATS_REFUSAL};
    struct stats_result r;
    uint32_t limit = LIMIT_DEFAULT;
    struct stage *zero = sched_stats_request(data, req, &q.of, out);
    if (zero == NULL || !sched_api_number(req, "limit", LIMIT_MAX, &limit, "bad_limit", out))
        return;
    q.of.subject = STATS_OF_REFUSALS;
    q.limit = limit;
    int rc = sched_stats_query(zero, &q, &r);
    if (rc == 0)
        rc = write_all(zero, &q.of, &r, &out->body);
    if (rc == PR_EINVAL)
        pr_http_error(out, 400, "bad_query", "refusals are stored by campaign or by source, not by both");
    else if (rc != 0)
        sched_api_error_reply(out, rc);
    sched_stats_result_fini(&r);
}
