#include "scheduler/api/log/log_age.h"

#include "common/base/json.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/events/retention.h"
#include "scheduler/stats/query.h"

enum { DAY_S = 24 * 3600 };

int sched_log_whole_ms(struct shard_log log, const struct event_head *head, uint64_t *ret)
{
    PR_TRY(sched_events_dropped_until(log, head, ret));
    if (!head->on)
        *ret = pr_clock_now().wall.ms;
    else if (head->since_id != 0) /* there was mail before it was turned on */
        *ret = PR_MAX(*ret, head->since_ms + (uint64_t)log.ahead_ms);
    if (head->n_jumps > 0) /* a restore continues at the time in microseconds */
        *ret = PR_MAX(*ret, head->jumps[head->n_jumps - 1].to / 1000);
    return 0;
}

/* UINT64_MAX: the statistics cannot say. */
static uint64_t accepted_between(struct node *n, const struct log_filter *f, uint64_t from_s, uint64_t to_s)
{
    struct stats_query q = {.of = {.from_s = from_s, .to_s = to_s, .now_s = pr_clock_now().wall.ms / 1000}};
    struct stats_result r;
    stats_filter_by(&q.of.filter, STATS_CAMPAIGN, f->campaign);
    if (f->tenant.len > 0)
        stats_filter_by(&q.of.filter, STATS_TENANT, f->tenant);
    const bool known = sched_stats_query(sched_shard_stage(n->replicas.of[0]), &q, &r) == 0 && !r.covers.bounded;
    const uint64_t accepted = known ? r.total.of[STATS_ACCEPTED] : UINT64_MAX;
    sched_stats_result_fini(&r);
    return accepted;
}

/* The statistics outlast the log. */
static bool campaign_began_after(struct node *n, const struct log_filter *f, uint64_t ms)
{
    const uint64_t s = ms / 1000 + 1;
    if (f->campaign.len == 0 || !sched_api_has_state(n, 0) || accepted_between(n, f, DAY_S, s) != 0)
        return false;
    const uint64_t later = accepted_between(n, f, s, 0);
    return later != 0 && later != UINT64_MAX;
}

void sched_log_write_aged(struct node *n, const struct pr_http_request *req, const struct log_filter *f,
                          uint64_t whole_ms, struct pr_buf *out)
{
    const uint64_t now_ms = pr_clock_now().wall.ms, ago_ms = sched_api_number(req, "since_s", 0) * UINT64_C(1000);
    uint64_t from_ms = PR_MAX(PR_MAX(f->from_ms, f->since_ms), f->msg_id >> CMD_ID_TIME_SHIFT);
    if (pr_http_query(req, "since_s") != NULL)
        from_ms = PR_MAX(from_ms, now_ms - PR_MIN(now_ms, ago_ms));
    const bool aged = whole_ms > from_ms && !campaign_began_after(n, f, whole_ms);
    pr_json(out, J_BOOL("aged", aged), J_IF(aged, J_UINT("whole_ms", whole_ms)));
}
