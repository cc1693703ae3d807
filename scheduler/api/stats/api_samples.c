/* POST /api/v2/stats/samples: made-up figures for the sandbox. */
#include <jansson.h>

#include "common/base/json.h"
#include "common/base/scan.h"
#include "common/delivery/replies/pattern.h"
#include "common/json/tree.h"
#include "scheduler/api/stats/request.h"
#include "scheduler/stats/core/tally.h"

enum { ROW_BYTES = 128 * 1024, TALLY_BYTES_MAX = 16 << 20 };

static uint64_t number_in(const json_t *object, const char *key)
{
    json_int_t n = json_integer_value(json_object_get(object, key));
    return n < 0 || n > UINT32_MAX ? 0 : (uint64_t)n;
}

static struct stats_names names_in(const json_t *object)
{
    struct stats_names names = {0};
    for (unsigned d = 0; d < STATS_PUBLIC_DIMENSIONS; d++)
        names.of[d] = pr_slice_str(pr_tree_text(object, sched_stats_dimension_names[d]));
    return names;
}

static bool add_sample(struct stats_tally *t, const json_t *sample, uint64_t now_s)
{
    struct pr_buf pattern = {0};
    size_t failure = pr_name_index(pr_slice_str(pr_tree_text(sample, "failure")), pr_failure_names, PR_FAILURE_NR);
    pr_reply_pattern(pr_slice_str(pr_tree_text(sample, "reply")), &pattern);
    struct stats_outcome o = {.time_s = number_in(sample, "time"),
                              .names = names_in(sample),
                              .delay_ms = number_in(sample, "delay_ms"),
                              .failure = failure < PR_FAILURE_NR ? (enum pr_failure)failure : PR_FAILURE_OTHER,
                              .pattern = pr_buf_slice(&pattern)};
    for (size_t i = 0; i < STATS_COUNTS; i++)
        o.counts[i] = number_in(sample, sched_stats_count_names[i]);
    sched_stats_tally_outcome(t, &o);
    pr_buf_fini(&pattern);
    return o.time_s >= sched_stats_horizon_s(STATS_DAY, now_s) && o.time_s <= now_s;
}

/* Returns what is wrong, or NULL. */
static const char *read_body(const json_t *body, uint64_t now_s, struct stats_tally *t)
{
    const json_t *samples = json_object_get(body, "samples"), *backoffs = json_object_get(body, "backoffs");
    for (size_t i = 0; i < json_array_size(samples); i++)
        if (!add_sample(t, json_array_get(samples, i), now_s))
            return "each sample needs a time in the last 400 days, in seconds since 1970";
    for (size_t i = 0; i < json_array_size(backoffs); i++) {
        const json_t *backoff = json_array_get(backoffs, i);
        struct stats_names names = names_in(backoff);
        names.of[STATS_TEXT] = pr_slice_str(pr_tree_text(backoff, "reason"));
        sched_stats_tally_backoff(t, &names, number_in(backoff, "from"), number_in(backoff, "to"), now_s);
        if (t->cells.bytes > TALLY_BYTES_MAX)
            return "send fewer back-offs at a time";
    }
    return NULL;
}

static void commit(struct node *n, struct stats_cells *cells, struct pr_http_response *out)
{
    struct pr_buf row = {0};
    int rc = 0;
    sched_stats_cells_sort(cells);
    for (size_t i = 0; rc == 0 && i < cells->n;) {
        i = sched_stats_cells_page(cells, i, ROW_BYTES, &row);
        const struct cmd c = {.type = CMD_STATS, .stats = {CMD_STATS_SAMPLES, .bytes = pr_buf_slice(&row)}};
        rc = sched_write(n->writes, 0, &c, API_TIMEOUT_MS, NULL);
    }
    pr_buf_fini(&row);
    if (rc != 0)
        sched_api_error_reply(out, rc);
    else
        pr_json(&out->body, J_OBJECT(NULL, J_UINT("added", cells->n)), J_END_LINE);
}

static void add_all(struct node *n, const struct pr_config *c, const json_t *body, uint64_t now_s,
                    struct pr_http_response *out)
{
    struct stats_tally t = {0};
    const char *wrong = read_body(body, now_s, &t);
    int rc = wrong == NULL && pr_tree_flag(body, "warmups_on_plan") ? sched_api_invent_warmups(n, c) : 0;
    if (wrong != NULL)
        pr_http_error(out, 400, "bad_sample", "%s", wrong);
    else if (rc != 0)
        sched_api_error_reply(out, rc);
    else
        commit(n, &t.cells, out);
    sched_stats_tally_fini(&t);
}

void sched_api_stats_samples(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct stats_selection of;
    json_t *body = sched_api_read_json(req, "samples backoffs warmups_on_plan", out);
    if (body == NULL)
        return;
    struct pr_config *c = sched_node_config(data);
    if (!c->statistics.sample_data)
        pr_http_error(out, 409, "no_sample_data", "only a sandbox accepts made-up figures: see statistics.sample_data");
    else if (sched_stats_request(data, req, &of, out) != NULL)
        add_all(data, c, body, of.now_s, out);
    pr_config_unref(c);
    json_decref(body);
}
