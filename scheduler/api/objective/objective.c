#include "scheduler/api/objective/objective.h"

#include <inttypes.h>

#include "common/base/json.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/objective/burn.h"
#include "scheduler/state/metrics.h"

enum { PROBLEM_MS = 10000 /* outlasts the election of another shard's leader */ };

struct goal {
    uint64_t within_ms;
    unsigned share; /* of BURN_WHOLE */
};

static struct goal goal_of(struct node *n)
{
    struct pr_config *c = sched_node_config(n);
    const struct goal g = {c->queue.objective_within_ms, c->queue.objective_share};
    pr_config_unref(c);
    return g;
}

static struct mail_timeliness add_up_shards(struct node *n)
{
    struct mail_timeliness sum = {0};
    const pr_mono now = pr_clock_now().mono;
    for (uint32_t i = 0; i < n->replicas.end; i++) {
        struct wire_shard_report r = {0};
        if (sched_api_holds(n, i))
            (void)sched_shard_report(n->replicas.of[i], &r);
        else if (n->join == NULL || !sched_directory_shard(n->directory, i, now, &r))
            continue;
        sum.waiting += r.timeliness.waiting;
        for (unsigned p = 0; p < MAIL_PERIOD_NR; p++) {
            sum.on_time[p] += r.timeliness.on_time[p];
            sum.late[p] += r.timeliness.late[p];
        }
    }
    return sum;
}

static bool is_missed(struct burn b) { return b.waiting || b.period != MAIL_PERIOD_NR; }

void sched_objective_write(struct node *n, struct pr_buf *out)
{
    const struct goal g = goal_of(n);
    const struct mail_timeliness t = add_up_shards(n);
    pr_json(out,
            J_OBJECT("objective", J_UINT("within_ms", g.within_ms), J_UINT("basis_points", g.share),
                     J_OBJECT("hour", J_UINT("on_time", t.on_time[MAIL_LAST_1H]), J_UINT("late", t.late[MAIL_LAST_1H])),
                     J_OBJECT("day", J_UINT("on_time", t.on_time[MAIL_LAST_1D]), J_UINT("late", t.late[MAIL_LAST_1D])),
                     J_UINT("waiting", t.waiting), J_BOOL("problem", is_missed(sched_burn_judge(&t, g.share)))));
}

void sched_objective_metrics(struct node *n)
{
    const struct goal g = goal_of(n);
    uint64_t late[MAIL_CLASS_NR] = {0}, oldest_ms[MAIL_CLASS_NR] = {0};
    REPLICAS_EACH (i, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[i], &v);
        for (unsigned c = 0; v.leader && c < MAIL_CLASS_NR; c++) {
            late[c] += v.late[c];
            oldest_ms[c] = PR_MAX(oldest_ms[c], v.oldest_due_ms[c]);
        }
    }
    for (unsigned c = 0; c < MAIL_CLASS_NR; c++) {
        pr_metric_set(n->metrics, SM_QUEUE_LATE, c, 0, 0, (int64_t)late[c]);
        pr_metric_set(n->metrics, SM_QUEUE_OLDEST_DUE, c, 0, 0, (int64_t)oldest_ms[c]);
    }
    pr_metric_set(n->metrics, SM_OBJECTIVE_TIME, 0, 0, 0, (int64_t)g.within_ms);
    pr_metric_set(n->metrics, SM_OBJECTIVE_SHARE, 0, 0, 0, g.share);
}

static void describe(const struct mail_timeliness *t, enum mail_period period, struct goal g, struct pr_buf *out)
{
    if (period != MAIL_PERIOD_NR)
        pr_buf_printf(out, "%" PRIu64 " of %" PRIu64 " transactional messages were late in the last %s. ",
                      t->late[period], t->late[period] + t->on_time[period],
                      period == MAIL_LAST_1H ? "hour" : "six hours");
    if (t->waiting > 0)
        pr_buf_printf(out, "%" PRIu64 " transactional %s late and still in the queue; `postrider dest list` says why. ",
                      t->waiting, t->waiting == 1 ? "message is" : "messages are");
    pr_buf_printf(out, "The objective is %g%% within %g s.", g.share * 100.0 / BURN_WHOLE, (double)g.within_ms / 1000);
}

void sched_objective_watch(struct node *n)
{
    if (!sched_replicas_leads(&n->replicas, 0))
        return;
    const struct goal g = goal_of(n);
    const struct mail_timeliness t = add_up_shards(n);
    const struct burn b = sched_burn_judge(&t, g.share);
    struct pr_buf text = {0};
    if (!is_missed(b))
        return;
    describe(&t, b.period, g, &text);
    pr_problem(n->log, PR_PROBLEM_MAIL_LATE, PR_SLICE_LIT("transactional"), PROBLEM_MS, "%s", pr_buf_cstr(&text));
    pr_buf_fini(&text);
}
