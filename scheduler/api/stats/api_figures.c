/* GET /api/v1/stats */
#include "common/base/alloc.h"
#include "common/base/csv/csv.h"
#include "common/base/json.h"
#include "common/base/scan.h"
#include "scheduler/api/stats/request.h"
#include "scheduler/events/event_json.h"

enum { LIMIT_DEFAULT = 50, STEP_AUTO = STATS_DAY + 1, STEP_ALL };

static const char *const step_names[] = {"minute", "hour", "day", "auto", "all"};
static const char *const percentile_names[STATS_PERCENTILES] = {"p50_ms", "p95_ms", "p99_ms"};

struct asked {
    struct stats_query q;
    enum stats_dimension groups[STATS_DIMENSIONS]; /* in the caller's order */
    size_t n_groups;
    bool csv;
};

/* ---- the request: these return what is wrong with it, or NULL ---- */

static const char *read_groups(struct pr_slice list, struct asked *a)
{
    while (list.len > 0) {
        const struct pr_slice name = pr_slice_trim(pr_slice_cut(list, ',', &list));
        size_t d = pr_name_index(name, sched_stats_dimension_names, STATS_PUBLIC_DIMENSIONS);
        if (pr_slice_eq_str(name, "tag") || pr_slice_eq_str(name, "link")) {
            a->q.of.subject = pr_slice_eq_str(name, "tag") ? STATS_OF_TAGS : STATS_OF_LINKS;
            d = STATS_TEXT;
        }
        if (d == STATS_PUBLIC_DIMENSIONS || (a->q.grouped >> d & 1) != 0)
            return "group by tenant, provider, campaign, source, domain, class, and tag or link: each at most once, "
                   "separated by commas";
        a->q.grouped |= 1U << d;
        a->groups[a->n_groups++] = (enum stats_dimension)d;
    }
    if (a->q.top > 0 && a->n_groups > 2)
        return "top is for one or two groups";
    if (sched_stats_cube_for(a->q.of.subject, a->q.of.filter.dimensions, a->q.grouped) == STATS_CUBES)
        return "this combination is not stored: filters and groups may name tenant, provider and one of campaign, "
               "source, domain and class; or provider, source and class; or tenant, campaign and a tag or link";
    return NULL;
}

static const char *read_sort(struct pr_slice list, struct stats_query *q)
{
    while (list.len > 0) {
        struct pr_slice name = pr_slice_trim(pr_slice_cut(list, ',', &list));
        size_t i = pr_name_index(name, sched_stats_count_names, STATS_COUNTS);
        if (i >= STATS_COUNTS && !pr_slice_eq_str(name, "attempts"))
            return "sort by attempts, accepted, delivered, deferred, bounced, bounced_later, expired, deleted, "
                   "complained, unsubscribed, suppressed, waiting, held_back, opened or clicked";
        q->sort |= i < STATS_COUNTS ? 1U << i : STATS_ATTEMPTS;
    }
    return NULL;
}

static const char *read_step(const char *text, struct stats_query *q)
{
    size_t i = text == NULL ? STEP_ALL : pr_name_index(pr_slice_str(text), step_names, PR_ARRAY_LEN(step_names));
    q->series = i != STEP_ALL;
    q->step = i >= STEP_AUTO ? sched_stats_auto_step(&q->of) : (enum stats_tier)i;
    if (q->step < sched_stats_finest_tier(q->of.from_s, q->of.now_s))
        return "minutes are kept for a day, and hours for a month: choose a longer step or a later start";
    return NULL;
}

static bool read_request(const struct pr_http_request *req, struct asked *a, struct pr_http_response *out)
{
    const char *format = pr_http_query(req, "format");
    a->q.limit = sched_api_number(req, "limit", LIMIT_DEFAULT);
    a->q.top = sched_api_number(req, "top", 0);
    a->csv = format != NULL && strcmp(format, "csv") == 0;
    const char *wrong = read_groups(pr_slice_str(pr_http_query(req, "group")), a);
    if (wrong == NULL)
        wrong = read_sort(pr_slice_str(pr_http_query(req, "sort")), &a->q);
    if (a->q.sort == 0 && a->q.of.subject == STATS_OF_LINKS)
        a->q.sort = 1U << STATS_CLICKED;
    if (wrong == NULL)
        wrong = read_step(pr_http_query(req, "step"), &a->q);
    if (wrong != NULL)
        pr_http_error(out, 400, "bad_query", "%s", wrong);
    return wrong == NULL;
}

/* ---- the answer ---- */

static const char *group_name(const struct asked *a, size_t i)
{
    if (a->groups[i] == STATS_TEXT)
        return a->q.of.subject == STATS_OF_TAGS ? "tag" : "link";
    return sched_stats_dimension_names[a->groups[i]];
}

static bool has_delay(const struct stats_point *p, size_t i)
{
    return p->counts[STATS_DELIVERED] > 0 && p->delay_ms[i] >= 0;
}

static void write_total(const struct stats_figures *f, struct pr_buf *b)
{
    struct stats_point p = sched_stats_point_of(f);
    pr_json(b, J_OPEN_OBJECT("total"));
    for (size_t i = 0; i < STATS_COUNTS; i++)
        pr_json(b, J_UINT(sched_stats_count_names[i], p.counts[i]));
    for (size_t i = 0; i < STATS_PERCENTILES; i++)
        pr_json(b, J_OR_NULL(has_delay(&p, i), J_INT(percentile_names[i], p.delay_ms[i])));
    pr_json(b, J_UINT("opened_with_machines", f->of[STATS_OPENED_WITH_MACHINES]),
            J_UINT("clicked_with_machines", f->of[STATS_CLICKED_WITH_MACHINES]), J_OPEN_OBJECT("bounces"));
    for (enum pr_failure c = PR_FAILURE_NONE + 1; c < PR_FAILURE_NR; c++) {
        uint64_t n = f->of[sched_stats_bounce_figure(c)];
        pr_json(b, J_IF(n > 0, J_UINT(pr_failure_names[c], n)));
    }
    pr_json(b, J_CLOSE_OBJECT, J_CLOSE_OBJECT);
}

static void write_series(const struct stats_point *points, size_t n, struct pr_buf *b)
{
    pr_json(b, J_OPEN_OBJECT("series"));
    for (size_t i = 0; i < STATS_COUNTS; i++) {
        if (!sched_stats_is_of_events(i))
            continue;
        pr_json(b, J_OPEN_ARRAY(sched_stats_count_names[i]));
        for (size_t k = 0; k < n; k++)
            pr_json(b, J_UINT(NULL, points[k].counts[i]));
        pr_json(b, J_CLOSE_ARRAY);
    }
    for (size_t i = 0; i < STATS_PERCENTILES; i++) {
        pr_json(b, J_OPEN_ARRAY(percentile_names[i]));
        for (size_t k = 0; k < n; k++)
            pr_json(b, J_OR_NULL(has_delay(&points[k], i), J_INT(NULL, points[k].delay_ms[i])));
        pr_json(b, J_CLOSE_ARRAY);
    }
    pr_json(b, J_CLOSE_OBJECT);
}

static void write_json(struct node *n, const struct asked *a, const struct stats_result *r, struct pr_buf *b)
{
    uint64_t step_s = a->q.series ? sched_stats_period_s(a->q.step) : r->covers.to_s - r->covers.from_s;
    sched_stats_answer_begin(n, &r->covers, b);
    pr_json(b, J_STR("step", step_names[a->q.series ? (size_t)a->q.step : STEP_ALL]), J_UINT("step_s", step_s),
            J_OPEN_ARRAY("group"));
    for (size_t i = 0; i < a->n_groups; i++)
        pr_json(b, J_STR(NULL, group_name(a, i)));
    pr_json(b, J_CLOSE_ARRAY, J_UINT("groups", r->n_groups), J_IF(a->q.series, J_OPEN_ARRAY("times")));
    for (size_t i = 0; i < r->n_points; i++)
        pr_json(b, J_UINT(NULL, r->times_s[i]));
    pr_json(b, J_IF(a->q.series, J_CLOSE_ARRAY));
    write_total(&r->total, b);
    pr_json(b, J_OPEN_ARRAY("rows"));
    for (size_t i = 0; i < r->n_rows; i++) {
        const struct stats_row *row = r->rows[i];
        pr_json(b, J_OPEN_OBJECT(NULL), J_OPEN_OBJECT("key"));
        for (size_t k = 0; k < a->n_groups; k++)
            pr_json(b, J_SLICE(group_name(a, k), row->names.of[a->groups[k]]));
        pr_json(b, J_CLOSE_OBJECT, J_BOOL("other", row->other));
        write_total(&row->total, b);
        if (a->q.series)
            write_series(row->points, r->n_points, b);
        pr_json(b, J_CLOSE_OBJECT);
    }
    pr_json(b, J_CLOSE_ARRAY, J_CLOSE_OBJECT, J_END_LINE);
}

static void end_line(struct pr_buf *b)
{
    b->len--; /* the last comma */
    pr_buf_str(b, "\r\n");
}

static void write_line(const struct asked *a, const struct stats_row *row, uint64_t time_s, struct stats_point p,
                       struct pr_buf *b)
{
    sched_event_time(time_s * 1000, b);
    pr_buf_char(b, ',');
    for (size_t i = 0; i < a->n_groups; i++)
        pr_csv_cell(b, row->names.of[a->groups[i]]);
    for (size_t i = 0; i < STATS_EVENT_COUNTS; i++)
        pr_buf_printf(b, "%llu,", (unsigned long long)p.counts[i]);
    for (size_t i = 0; i < STATS_PERCENTILES; i++) {
        if (has_delay(&p, i))
            pr_buf_u64(b, (uint64_t)p.delay_ms[i]);
        pr_buf_char(b, ',');
    }
    for (enum pr_failure c = PR_FAILURE_NONE + 1; !a->q.series && c < PR_FAILURE_NR; c++)
        pr_buf_printf(b, "%llu,", (unsigned long long)row->total.of[sched_stats_bounce_figure(c)]);
    pr_buf_printf(b, "%llu,%llu,", (unsigned long long)p.counts[STATS_OPENED],
                  (unsigned long long)p.counts[STATS_CLICKED]);
    end_line(b);
}

static void write_csv(const struct asked *a, const struct stats_result *r, struct pr_buf *b)
{
    pr_buf_str(b, "time,");
    for (size_t i = 0; i < a->n_groups; i++)
        pr_buf_printf(b, "%s,", group_name(a, i));
    for (size_t i = 0; i < STATS_EVENT_COUNTS; i++)
        pr_buf_printf(b, "%s,", sched_stats_count_names[i]);
    for (size_t i = 0; i < STATS_PERCENTILES; i++)
        pr_buf_printf(b, "%s,", percentile_names[i]);
    for (enum pr_failure c = PR_FAILURE_NONE + 1; !a->q.series && c < PR_FAILURE_NR; c++)
        pr_buf_printf(b, "bounces_%s,", pr_failure_names[c]);
    pr_buf_str(b, "opened,clicked,");
    end_line(b);
    for (size_t i = 0; i < r->n_rows; i++) {
        if (!a->q.series)
            write_line(a, r->rows[i], r->covers.from_s, sched_stats_point_of(&r->rows[i]->total), b);
        for (size_t k = 0; k < r->n_points; k++)
            write_line(a, r->rows[i], r->times_s[k], r->rows[i]->points[k], b);
    }
}

void sched_api_stats(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct asked a = {0};
    struct stats_result r;
    struct stage *zero = sched_stats_request(data, req, &a.q.of, out);
    if (zero == NULL || !read_request(req, &a, out))
        return;
    int rc = sched_stats_query(zero, &a.q, &r);
    if (rc == PR_ETOOBIG) {
        pr_http_error(out, 400, "too_many_points",
                      "an answer has at most %d points: lower the limit, or choose a longer step", STATS_POINTS_MAX);
    } else if (rc != 0) {
        sched_api_error_reply(out, rc);
    } else if (a.csv) {
        out->content_type = "text/csv; charset=utf-8";
        write_csv(&a, &r, &out->body);
    } else {
        write_json(data, &a, &r, &out->body);
    }
    sched_stats_result_fini(&r);
}
