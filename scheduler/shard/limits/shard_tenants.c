/* A leader reads a stored tenant from this node's replica of shard 0 when mail needs it, and follows the changes there.
 * So the cost depends on the mail and the changes, and not on the number of tenants.
 *
 * While that replica cannot be read, a tenant's limits could be exceeded, so the shard sends nothing. A row of its own
 * says whether the cluster has stored tenants at all: without them, no mail depends on shard 0. */
#include "scheduler/shard/limits/shard_tenants.h"

#include "common/base/shares/fair.h"
#include "common/customers/plan.h"
#include "common/net/problems.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/limits/plan_reserve.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"

enum { CACHED_MAX = 4096, NEWS_MAX = 8192, LOOK_MS = 100, MISSED_MS = 1000, STUCK_MS = 15000, PROBLEM_MS = 5000 };

/* All zero if the tenant is not stored. */
struct stored_tenant {
    bool exists, warned;
    struct cust_tenant limits;
    unsigned reserve_percent; /* of its limits on queued mail */
};

struct shard_tenants {
    struct pr_map cache; /* name -> struct stored_tenant */
    uint64_t revision;   /* the cache and the core know the changes up to it */
    bool in_use;         /* as the row says */
    bool failed;         /* a read, since the last turn */
    bool holding;
    pr_mono missed_since, next_look; /* 0: they are not missed */
};

static void forget_all(struct shard_tenants *t)
{
    pr_map_fini_all(&t->cache);
    pr_map_init(&t->cache, pr_random_seed());
}

/* ---- look-ups ---- */

static struct stored_tenant look_up(struct shard *s, struct pr_slice name)
{
    struct shard_tenants *t = s->tenants;
    struct stored_tenant found = {0};
    const struct customers_facts f = sched_customers_facts(s->o.customers);
    if (f.totals.count[CUST_TENANT] == 0 || f.gone || name.len == 0)
        return found;
    bool is_current = f.totals.revision == t->revision;
    const struct stored_tenant *cached = is_current ? pr_map_get_str(&t->cache, name) : NULL;
    if (cached != NULL)
        return *cached;
    int rc = sched_customers_limits(s->o.customers, name, &found.limits);
    found.exists = rc == 0;
    if (found.limits.queue_messages != 0 || found.limits.queue_bytes != 0) {
        const struct cust_tenant plan = sched_plan_in_force(s->o.customers, s->config, name, found.limits);
        found.reserve_percent = plan_reserve(&plan, MAIL_CLASS_NORMAL, s->config->ingress.transactional_reserve);
    }
    if (rc != 0 && rc != PR_ENOTFOUND) {
        t->failed = true;
    } else if (is_current) {
        if (pr_map_count(&t->cache) == CACHED_MAX)
            forget_all(t);
        (void)pr_map_put_str(&t->cache, name, pr_memdup(&found, sizeof found));
    }
    return found;
}

void sched_shard_tenant_terms(struct shard *s, struct pr_slice tenant, struct pr_tenant_terms *ret)
{
    const struct stored_tenant stored = look_up(s, tenant);
    pr_config_tenant_terms(s->config, tenant, &stored.limits, ret);
    bool replaced = stored.exists && pr_config_tenant_entry(s->config, tenant) != NULL;
    struct stored_tenant *cached = replaced && !stored.warned ? pr_map_get_str(&s->tenants->cache, tenant) : NULL;
    if (cached == NULL)
        return;
    cached->warned = true;
    pr_warn(s->o.log, "stored_tenant_replaced", PR_SL("tenant", tenant), PR_S("hint", "see postrider config diff"));
}

uint64_t sched_shard_tenant_lifetime(struct shard *s, struct pr_slice tenant, enum mail_class class_)
{
    return pr_config_tenant_lifetime(s->config, tenant, class_, look_up(s, tenant).limits.lifetime_ms[class_]);
}

struct wire_queued sched_shard_tenant_queue_limits(struct shard *s, struct pr_slice tenant, enum mail_class class_)
{
    const struct stored_tenant stored = look_up(s, tenant);
    unsigned reserve = class_ == MAIL_CLASS_TRANSACTIONAL ? 0 : stored.reserve_percent;
    return (struct wire_queued){.messages = pr_fair_unreserved(stored.limits.queue_messages, reserve),
                                .bytes = pr_fair_unreserved(stored.limits.queue_bytes, reserve)};
}

/* ---- changes ---- */

static void start_anew(struct shard *s, uint64_t revision)
{
    forget_all(s->tenants);
    s->tenants->revision = revision;
    sched_quotas_configure(s->sched, sched_shard_now(s));
}

static void follow(struct shard *s, uint64_t revision)
{
    struct shard_tenants *t = s->tenants;
    struct pr_arena arena = {0};
    struct cust_news *news = NULL;
    size_t n = 0;
    uint64_t behind = revision - t->revision; /* after a restore it wraps */
    if (behind > NEWS_MAX || sched_customers_since(s->o.customers, t->revision, behind, &arena, &news, &n) != 0)
        start_anew(s, revision);
    t->revision = revision;
    for (size_t i = 0; i < n; i++) {
        if (news[i].kind == CUST_CREDENTIAL && pr_map_count(&t->cache) > 0) /* it may change some tenant's reserve */
            forget_all(t);
        if (news[i].kind != CUST_TENANT)
            continue;
        pr_free(pr_map_del_str(&t->cache, news[i].name));
        sched_quotas_configure_tenant(s->sched, sched_shard_now(s), news[i].name);
    }
    pr_arena_fini(&arena);
}

static void note_use(struct shard *s, bool in_use)
{
    const struct pr_row row = {ROW_TENANTS, .gone = !in_use, .bytes = PR_SLICE_LIT("1")};
    if (in_use != s->tenants->in_use && sched_shard_put(s, &row, NULL, NULL) == 0)
        s->tenants->in_use = in_use;
}

/* ---- a replica that cannot be read ---- */

static bool is_readable(const struct customers_facts *f)
{
    return f->gone || (f->was_usable && f->state != FRESHNESS_EMPTY);
}

static bool are_missed(const struct shard *s, const struct customers_facts *f)
{
    return (s->tenants->in_use || f->totals.count[CUST_TENANT] > 0) && !is_readable(f);
}

bool sched_shard_misses_tenants(const struct shard *s)
{
    pr_mono since = s->tenants->missed_since;
    return since.ms != 0 && pr_mono_since(pr_clock_now().mono, since) >= MISSED_MS;
}

static void hold(struct shard *s, bool holding)
{
    const struct pr_slice all = PR_SLICE_LIT(SCHED_UNREAD_TENANTS);
    if (holding == s->tenants->holding)
        return;
    s->tenants->holding = holding;
    if (holding)
        sched_suspend_tenant(s->sched, sched_shard_now(s), all, PR_MONO_NEVER);
    else
        sched_resume_tenant(s->sched, sched_shard_now(s), all);
}

static bool read_use(struct shard *s)
{
    return pr_row_read(s->stage, &(struct pr_row){.kind = ROW_TENANTS}, &s->turn) == 0;
}

/* Followers too, so that they are not chosen to lead. */
static void watch(struct shard *s)
{
    struct shard_tenants *t = s->tenants;
    const struct customers_facts f = sched_customers_facts(s->o.customers);
    pr_mono now = pr_clock_now().mono;
    if (s->o.id == 0 || s->o.customers == NULL || s->raft == NULL || s->failed)
        return;
    if (!s->leading && !is_readable(&f))
        t->in_use = read_use(s);
    if (!t->holding && !are_missed(s, &f))
        t->missed_since = (pr_mono){0};
    else if (t->missed_since.ms == 0)
        t->missed_since = now;
    else if (t->holding && pr_mono_since(now, t->missed_since) >= STUCK_MS)
        pr_problem(s->o.log, PR_PROBLEM_MAIL_STUCK, PR_SLICE_LIT("limits of stored tenants"), PROBLEM_MS,
                   "This node cannot read its replica of shard 0, which has the limits of tenants. The mail of the "
                   "shards that it leads waits until the replica is rebuilt.");
}

/* ---- life ---- */

static void turn(struct shard *s)
{
    struct shard_tenants *t = s->tenants;
    const struct customers_facts f = sched_customers_facts(s->o.customers);
    pr_mono now = pr_clock_now().mono;
    if (t->holding && now.ms < t->next_look.ms)
        return;
    t->next_look = pr_mono_add(now, LOOK_MS);
    if (are_missed(s, &f) || t->failed) {
        t->failed = false;
        hold(s, true);
        return;
    }
    if (t->holding)
        start_anew(s, f.totals.revision);
    else if (f.totals.revision != t->revision)
        follow(s, f.totals.revision);
    hold(s, t->failed);
    if (is_readable(&f))
        note_use(s, f.totals.count[CUST_TENANT] > 0 && !f.gone);
}

static pr_mono deadline(const struct shard *s) { return s->tenants->holding ? s->tenants->next_look : PR_MONO_NEVER; }

static void take_over(struct shard *s)
{
    const struct customers_facts f = sched_customers_facts(s->o.customers);
    forget_all(s->tenants);
    s->tenants->revision = f.totals.revision;
    s->tenants->in_use = s->o.customers != NULL && read_use(s);
    hold(s, are_missed(s, &f));
}

static void configure(struct shard *s) { forget_all(s->tenants); }

static void step_down(struct shard *s)
{
    forget_all(s->tenants);
    s->tenants->holding = s->tenants->failed = false;
}

const struct shard_part sched_shard_tenants_part = {
    SHARD_STATE(tenants),   .fini = step_down, .watch = watch,       .take_over = take_over,
    .step_down = step_down, .turn = turn,      .deadline = deadline, .configure = configure,
};
