/* sim_shares [--seeds N] [--from N]: 1 or 100 tenants fill a shard's job pool with mail that cannot leave.
 *
 * The invariant: another tenant's message is issued in the very step in which it is filed. And once the obstacles are
 * gone, all mail leaves. */
#include <string.h>

#include "common/base/rng.h"
#include "scheduler/core/internal.h"
#include "scheduler/core/share.h"
#include "tests/sim/seeds.h"
#include "tests/support/support.h"

enum { FLOWS = 600, ROWS = 24, STEPS = 300, POOL_JOBS = 2048, IN_FLIGHT = 1024, BYSTANDER = FLOWS, CREDIT = 1 << 30 };

/* The first letter of a tenant's name, and of its destinations' names. */
enum { QUOTA = 'q', RATE = 'r', SUSPENDED = 's', SUSPENDED_DESTINATION = 'x', DEAD = 'd', SLOW = 'w' };
static const char obstacles[] = {QUOTA, RATE, SUSPENDED, SUSPENDED_DESTINATION, DEAD, SLOW};

struct model_flow {
    char tenant[16], destination[16];
    uint32_t filed;
    bool done[STEPS];
};

struct world {
    struct sched *sched;
    struct pr_now now;
    struct pr_rng rng;
    bool healed;
    struct model_flow flows[FLOWS + 1];
    struct sched_issue issues[IN_FLIGHT];
    size_t n_issues;
};

static struct sched_row row_of(uint32_t flow, uint32_t i)
{
    return (struct sched_row){.flow = flow, .key = {1 + i, (uint64_t)flow * STEPS + i, 0}, .n_rcpts = 1};
}

static void on_scan(void *data, const struct sched_scan *scan, struct sched_row *rows, struct sched_scan_end *ret)
{
    const struct model_flow *f = &((struct world *)data)->flows[scan->flow];
    for (uint32_t i = 0; i < f->filed && ret->next_due_ms == UINT64_MAX; i++) {
        const struct sched_row row = row_of(scan->flow, i);
        if (f->done[i] || key_cmp(&row.key, &scan->from) < 0)
            continue;
        if (ret->n == scan->limit)
            ret->next_due_ms = row.key.due_ms;
        else
            rows[ret->n++] = row;
    }
}

static void on_issue(void *data, const struct sched_issue *issue)
{
    struct world *w = data;
    pr_assert(w->n_issues < IN_FLIGHT);
    w->issues[w->n_issues++] = *issue;
}

/* No keeper answers, so there are no tickets. */
static bool on_quota(void *data, struct pr_slice tenant, struct pr_slice destination, struct sched_quota *ret)
{
    *ret = (struct sched_quota){.budget = 10, .budget_ms = 86400000};
    return !((struct world *)data)->healed && tenant.ptr[0] == QUOTA && destination.len == 0;
}

static bool on_suspended(void *data, const struct sched_dest_ref *dest)
{
    return !((struct world *)data)->healed && dest->destination.ptr[0] == SUSPENDED_DESTINATION;
}

static void on_send(void *data, const struct sched_issue *issue) { (void)data, (void)issue; }
static void on_check(void *data, pr_wall until) { (void)data, (void)until; }
static void on_demand(void *data, const struct sched_dest_ref *dest, uint32_t backlog, uint32_t weight)
{
    (void)data, (void)dest, (void)backlog, (void)weight;
}

static void give_credit(struct world *w, const struct model_flow *f)
{
    sched_credit(w->sched, w->now, 1, pr_slice_str(f->destination), PR_SLICE_LIT(""), CREDIT);
}

/* Mail that waits for its tenant goes to the bystander's destination. */
static void add_flow(struct world *w, uint32_t id, char obstacle, unsigned tenant)
{
    struct model_flow *f = &w->flows[id];
    char campaign[32];
    bool own = obstacle == DEAD || obstacle == SLOW || obstacle == SUSPENDED_DESTINATION;
    (void)snprintf(f->tenant, sizeof f->tenant, "%c%u", obstacle, tenant);
    (void)snprintf(f->destination, sizeof f->destination, "%c%u", own ? obstacle : 'b', own ? id / 3 : 0);
    (void)snprintf(campaign, sizeof campaign, "%s\x1e%u", f->tenant, id);
    const struct sched_flow_spec spec = {.flow = id,
                                         .tenant = pr_slice_str(campaign),
                                         .class_ = (enum mail_class)pr_rng_below(&w->rng, MAIL_CLASS_NR),
                                         .pool = PR_SLICE_LIT(""),
                                         .destination = pr_slice_str(f->destination)};
    sched_flow_added(w->sched, w->now, &spec);
    if (obstacle != DEAD)
        give_credit(w, f);
    if (id == tenant && (obstacle == SUSPENDED || obstacle == RATE))
        sched_restrain_tenant(w->sched, w->now, pr_slice_str(f->tenant), PR_MONO_NEVER,
                              (struct sched_leeway){.rate_count = obstacle == RATE, .rate_per_ms = 60000});
}

static void file(struct world *w, uint32_t flow)
{
    const struct sched_row row = row_of(flow, w->flows[flow].filed++);
    sched_row_filed(w->sched, w->now, &row);
}

static void deliver(struct world *w, size_t i)
{
    const struct sched_issue x = w->issues[i];
    struct sched_decision decision;
    w->issues[i] = w->issues[--w->n_issues];
    sched_issue_done(w->sched, w->now, &x.ref, true);
    pr_assert(sched_result(w->sched, w->now, &(struct sched_result){.ref = x.ref, .lane = 1}, &decision) == 0);
    w->flows[x.row.flow].done[x.ref.msg_id % STEPS] = true;
    sched_row_gone(w->sched, w->now, x.row.flow, &x.row.key);
    sched_result_done(w->sched, w->now, &x.ref, true);
}

static bool bystander_is_served(struct world *w)
{
    size_t i = w->n_issues;
    for (file(w, BYSTANDER); i < w->n_issues; i++) {
        if (w->issues[i].row.flow == BYSTANDER) {
            deliver(w, i);
            return true;
        }
    }
    return false;
}

static void step(struct world *w)
{
    uint32_t flow = (uint32_t)pr_rng_below(&w->rng, FLOWS);
    while (w->flows[flow].filed < ROWS)
        file(w, flow);
    if (w->n_issues > 0)
        deliver(w, pr_rng_below(&w->rng, w->n_issues));
    w->now.mono.ms += 100;
    w->now.wall.ms += 100;
    sched_tick(w->sched, w->now);
}

static void heal(struct world *w)
{
    w->healed = true;
    sched_quotas_configure(w->sched, w->now);
    sched_suspensions_changed(w->sched, w->now);
    for (const struct model_flow *f = w->flows; f < w->flows + FLOWS; f++) {
        sched_resume_tenant(w->sched, w->now, pr_slice_str(f->tenant));
        give_credit(w, f);
    }
    sched_check_invariants(w->sched);
    while (w->n_issues > 0)
        deliver(w, pr_rng_below(&w->rng, w->n_issues));
}

/* Returns what went wrong, or NULL. */
static const char *run(struct world *w, uint64_t seed)
{
    unsigned tenants = seed % 2 == 0 ? 100 : 1;
    uint64_t kind = seed / 2 % (sizeof obstacles + 1); /* the last: all of them */
    pr_rng_init(&w->rng, seed);
    sched_start(w->sched, w->now, 1);
    sched_share_jobs(w->sched, IN_FLIGHT);
    sched_leases_done(w->sched, w->now);
    sched_lane_up(w->sched, w->now, 1, 1, 1, IN_FLIGHT);
    sched_inventory(w->sched, w->now, 1, NULL, 0, true);
    for (uint32_t i = 0; i < FLOWS; i++)
        add_flow(w, i, obstacles[kind < sizeof obstacles ? kind : i % tenants % sizeof obstacles], i % tenants);
    add_flow(w, BYSTANDER, 'b', 0);
    for (unsigned i = 0; i < STEPS; i++) {
        step(w);
        if (!bystander_is_served(w))
            return "the bystander's message waits";
        if (i % 50 == 49)
            sched_check_invariants(w->sched);
    }
    heal(w);
    sched_check_invariants(w->sched);
    return w->sched->rows == 0 ? NULL : "mail is left";
}

int main(int argc, char **argv)
{
    static const struct sched_actions actions = {.scan = on_scan,
                                                 .issue = on_issue,
                                                 .send_job = on_send,
                                                 .demand = on_demand,
                                                 .check = on_check,
                                                 .quota = on_quota,
                                                 .suspended = on_suspended};
    uint64_t from = 1, seeds = 14;
    struct sched_config config;
    sched_config_default(&config);
    config.jobs_max = POOL_JOBS;
    config.inflight_max = IN_FLIGHT;
    for (int i = 1; i < argc; i += 2)
        *(strcmp(argv[i], "--from") == 0 ? &from : &seeds) = seeds_number(argv[i + 1]);
    for (uint64_t seed = from; seed < from + seeds; seed++) {
        struct world *w = pr_new(struct world);
        w->now = (struct pr_now){{1000}, {1700000000000}};
        w->sched = sched_new(&config, &actions, w);
        const char *fault = run(w, seed);
        sched_free(w->sched);
        pr_free(w);
        if (fault != NULL) {
            (void)fprintf(stderr, "seed %llu: %s\n", (unsigned long long)seed, fault);
            return 1;
        }
    }
    return 0;
}
