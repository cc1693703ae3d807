#include "scheduler/api/stats/request.h"

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/names/terms.h"
#include "scheduler/api/tenant_access.h"
#include "scheduler/shard/customers.h"

enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S, BY_MINUTE_S = 6 * HOUR_S, BY_HOUR_S = 31 * DAY_S };

/* Time zones differ by quarters of an hour, and the shortest day has 23 hours. */
static bool may_be_local_days(const struct stats_selection *of)
{
    return of->from_s % (HOUR_S / 4) == 0 && of->from_s >= sched_stats_horizon_s(STATS_DAY, of->now_s) &&
           of->from_s <= of->now_s && (of->to_s == 0 || of->to_s >= of->from_s + DAY_S - HOUR_S);
}

static bool is_zero(const struct pr_http_request *req, const char *name) { return sched_api_number(req, name, 1) == 0; }

static bool read_range(const struct pr_http_request *req, struct stats_selection *of, struct pr_http_response *out)
{
    const uint32_t since_s = sched_api_number(req, "since_s", 0);
    const uint32_t from_s = sched_api_number(req, "from", 0), to_s = sched_api_number(req, "to", 0);
    uint64_t end_s = since_s == 0 && to_s != 0 ? to_s : of->now_s;
    of->from_s = from_s != 0 ? from_s : end_s - PR_MIN(end_s, since_s != 0 ? since_s : DAY_S);
    of->to_s = to_s;
    of->local_days = from_s != 0 && may_be_local_days(of);
    if (is_zero(req, "since_s") || is_zero(req, "from") || is_zero(req, "to"))
        pr_http_error(out, 400, "bad_range", "since_s, from and to must be at least 1");
    else if (since_s != 0 && from_s != 0)
        pr_http_error(out, 400, "bad_range", "give since_s or from, not both");
    else if (to_s != 0 && to_s <= of->from_s)
        pr_http_error(out, 400, "bad_range", "the range must end after it begins");
    else
        return true;
    return false;
}

bool sched_stats_asks_current(const struct pr_http_request *req)
{
    return pr_slice_eq_str(pr_slice_str(pr_http_query(req, "current")), "true");
}

/* One that is not found stays as it is, because the statistics also have providers that are no longer configured. */
static void name_provider(struct node *n, struct stats_selection *of)
{
    struct pr_slice *asked = &of->filter.names.of[STATS_PROVIDER];
    struct pr_replies *rules = asked->len > 0 ? sched_api_rules(n) : NULL;
    struct pr_slice name = rules == NULL ? PR_SLICE_LIT("") : sched_term_provider(rules, *asked);
    if (name.len > 0)
        *asked = sched_term_copy(name, of->provider);
    pr_replies_free(rules);
}

struct stage *sched_stats_request(struct node *n, const struct pr_http_request *req, struct stats_selection *ret,
                                  struct pr_http_response *out)
{
    struct pr_config *c = sched_node_config(n);
    bool enabled = c->statistics.enabled || sched_stats_asks_current(req);
    pr_config_unref(c);
    *ret = (struct stats_selection){.now_s = pr_clock_now().wall.ms / 1000};
    for (enum stats_dimension d = 0; d < STATS_PUBLIC_DIMENSIONS; d++) {
        const char *name = pr_http_query(req, sched_stats_dimension_names[d]);
        if (name != NULL)
            stats_filter_by(&ret->filter, d, pr_slice_str(name));
    }
    name_provider(n, ret);
    if (sched_tenant_refuse_other(req, ret->filter.names.of[STATS_TENANT], out) || !read_range(req, ret, out))
        return NULL;
    if (sched_api_tenant(req).len > 0)
        stats_filter_by(&ret->filter, STATS_TENANT, sched_api_tenant(req));
    ret->not_before_s = tenure_first_minute_s(sched_tenant_since_ms(n, req));
    if (!enabled)
        pr_http_error(out, 409, "no_statistics", "statistics are off: set statistics.enabled: true and reload");
    else if (!sched_api_has_state(n, 0))
        pr_http_error(out, 503, "starting", "this node has no copy of the statistics yet: ask another, or try again");
    else
        return sched_shard_stage(n->replicas.of[0]);
    return NULL;
}

enum stats_tier sched_stats_auto_step(const struct stats_selection *of)
{
    uint64_t end_s = of->to_s == 0 ? of->now_s : PR_MIN(of->to_s, of->now_s),
             span_s = end_s - PR_MIN(end_s, of->from_s);
    enum stats_tier step = span_s <= BY_MINUTE_S ? STATS_MINUTE : span_s <= BY_HOUR_S ? STATS_HOUR : STATS_DAY;
    return PR_MAX(step, sched_stats_finest_tier(of->from_s, of->now_s));
}

void sched_stats_answer_begin(struct node *n, const struct stats_coverage *c, struct pr_buf *out)
{
    pr_json(out, J_OPEN_OBJECT(NULL), J_UINT("from", c->from_s), J_UINT("to", c->to_s), J_BOOL("bounded", c->bounded),
            J_BOOL("sample_data", c->sample_data), J_UINT("missed_events", c->missed_events),
            J_BOOL("behind", n->join != NULL && !sched_customers_are_fresh(n->customers)));
}
