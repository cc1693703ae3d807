#include "scheduler/shard/limits/shard_monthly.h"

#include "common/base/lru.h"
#include "common/base/shares/fair.h"
#include "common/customers/plan.h"
#include "scheduler/gate/monthly.h"
#include "scheduler/shard/limits/plan_reserve.h"
#include "scheduler/shard/limits/shard_notices.h"
#include "scheduler/state/month.h"
#include "scheduler/storage/queue/customer_read.h"
#include "scheduler/storage/queue/usage_rows.h"

enum { READ_MS = 1000, REVIEW_MS = 3000 };

struct entry {
    struct monthly_account account;
    pr_mono read, asked;
};

struct shard_monthly {
    struct month month;
    struct pr_lru entries; /* of tenants that are sending */
};

static void notify(struct shard *s, const struct cust_object *tenant, uint64_t used)
{
    const struct month *month = &s->monthly->month;
    const struct cust_tenant plan = sched_plan_in_force(s->o.customers, s->config, tenant->name, tenant->as_tenant);
    unsigned reserve = plan_reserve(&plan, MAIL_CLASS_NORMAL, s->config->ingress.transactional_reserve);
    uint64_t quota = plan.monthly_quota, unreserved = pr_fair_unreserved(quota, reserve);
    const struct cust_id id = pr_tenant_id(tenant->name, tenant->created);
    const struct mail_heard event = {
        used < unreserved ? MAIL_EVENT_LIMIT_NEAR : MAIL_EVENT_LIMIT_REACHED, .until_ms = month->to_ms,
        .tenant = tenant->name, .remote = pr_slice_str(id.text),
        .reason =
            pr_slice_str(used >= unreserved && used < quota ? "monthly_quota_non_transactional" : "monthly_quota")};
    if (limit_is_near(used, unreserved))
        sched_shard_notice(s, &event, quota, month->to_ms - month->from_ms);
}

static int read_total(struct shard *s, struct pr_slice name, uint64_t *ret)
{
    struct usage_row row = {.tenant = pr_slice_from(name, pr_slice_rfind(name, ' ') + 1)};
    struct cust_object o = {0};
    int rc = pr_customer_read(s->stage, CUST_TENANT, pr_slice_head(row.tenant, CUST_NAME_MAX), &s->turn, &o);
    PR_TRY(rc == PR_ENOTFOUND ? 0 : rc);
    row.created = o.created;
    PR_TRY(pr_usage_read(s->stage, s->monthly->month.number, &row));
    *ret = row.totals.accepted;
    if (rc == 0)
        notify(s, &o, *ret);
    return 0;
}

static int refresh(struct shard *s, struct entry *e, pr_mono now)
{
    if (pr_mono_since(now, e->read) < READ_MS)
        return 0;
    PR_TRY(read_total(s, pr_lru_key(e), &e->account.stored));
    e->read = now;
    return 0;
}

/* NULL: its total cannot be read. */
static struct monthly_account *find_account(struct shard *s, struct pr_slice name, pr_mono now)
{
    struct entry *e = pr_lru_get(&s->monthly->entries, name);
    if (e == NULL)
        e = pr_lru_add(&s->monthly->entries, name, sizeof *e);
    e->asked = now;
    return refresh(s, e, now) == 0 ? &e->account : NULL;
}

static void forget_all(struct shard *s) { pr_lru_clear(&s->monthly->entries); }

void sched_shard_on_monthly(struct shard *s, const struct peer *from, const struct wire_rate_req *req)
{
    if (s->o.id != 0 || !s->leading || req->term != s->term)
        return;
    struct pr_now now = pr_clock_now();
    struct wire_rate_share *shares = pr_arena_alloc(&s->turn, req->n * sizeof *shares);
    struct wire_msg out = {.type = WIRE_RATE_GRANT, .rate_grant = {0, req->term, req->asked_ms, shares, 0}};
    uint32_t month = s->monthly->month.number;
    if (sched_month_at(s->config, now.wall.ms, &s->monthly->month) != month)
        forget_all(s);
    for (size_t i = 0; i < req->n; i++) {
        const struct wire_rate_item *it = &req->items[i];
        const struct tally_item item = {
            .limit.burst = it->burst, .back = it->back, .first = it->first, .all = it->all, .ahead = it->ahead};
        struct monthly_account *account = find_account(s, it->name, now.mono);
        if (account == NULL)
            continue;
        struct tally_answer a = sched_monthly_take(account, now.mono, &item);
        if (it->asks)
            shares[out.rate_grant.n++] = (struct wire_rate_share){it->name, a.granted, a.wait_ms, a.level};
    }
    if (out.rate_grant.n > 0)
        sched_bus_post_add(sched_shard_out(s), from, &out);
}

static void init(struct shard *s) { pr_lru_init(&s->monthly->entries, 0, NULL); }

static void second(struct shard *s)
{
    struct pr_lru *all = &s->monthly->entries;
    for (struct entry *e;
         (e = pr_lru_oldest(all)) != NULL && pr_mono_since(pr_clock_now().mono, e->asked) / 2 > MONTHLY_SETTLE_MS;)
        pr_lru_remove(all, e);
    /* The totals lag, so the mail that crosses a threshold may have been the tenant's last. */
    for (struct entry *e = NULL; (e = pr_lru_newer(all, e)) != NULL;)
        if (pr_mono_since(pr_clock_now().mono, e->read) >= REVIEW_MS)
            (void)refresh(s, e, pr_clock_now().mono);
}

const struct shard_part sched_shard_monthly_part = {SHARD_STATE(monthly), .init = init, .fini = forget_all,
                                                    .step_down = forget_all, .second = second};
