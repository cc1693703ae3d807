/* Finds what holds a batch back, and when its last message will leave. Each limit on its way must pass the mail in
 * question, and the share of other mail that is served meanwhile. The limit that takes longest decides. */
#include <math.h>

#include "common/base/alloc.h"
#include "common/conf/delivery/pool_rules.h"
#include "common/sys/clock.h"
#include "scheduler/api/destinations/why.h"
#include "scheduler/api/wait/wait.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/storage/queue/campaigns/campaign_rows.h"

enum {
    MINUTE_MS = 60 * 1000,
    HOUR_MS = 60 * MINUTE_MS,
    ASSUMED_PER_HOUR = 36000, /* the least that a receiver is taken to accept until its limits are met */
    ASSUMED_AT_ONCE = 10,     /* small destinations */
    MEASURED_PER_HOUR = 900,  /* a lower throughput rests on too few messages */
    TURN_MESSAGES = 8,        /* flows that take turns may be so far apart, */
    TURN_PART = 20,           /* plus this part */
    DEFERRED_PART = 10,
    DEVIATIONS = 3, /* standard deviations that a random draw may be off */
};

/* The mail that shares a limit has the same ... */
enum sharing { DESTINATION, LIMITS_ENTRY, TENANT, TENANT_AND_DESTINATION, SUSPENSION, BUDGET, POOL, SHARING_NR };

struct member_budget {
    struct forecast_budget budget;
    bool exists, found;
};

struct wait_batch {
    const json_t *json;
    struct pr_slice destination, tenant; /* the tenant as flows have it */
    const struct pr_conf_pool *pool;
    enum mail_class class_;
    const struct suspension *stop, *slowed;
    const struct campaign_hours *hours;
    bool closed;                              /* it would start outside those hours */
    uint64_t rows, shards, earlier, start_ms; /* earlier: those of its rows that are due well before the start */
    uint64_t ids[SHARING_NR];
    bool own;
    struct member_budget *budgets; /* one for each member of its pool; NULL: they are not examined */
};

struct estimation {
    struct wait_facts *facts;
    struct wait_batch *batches;
    size_t n;
    const struct wait_batch *batch; /* the one being examined */
    const json_t *destination;      /* of that one, or NULL */
    struct wait_estimate *result;
    bool explained; /* something holds it back now, so limits further on do not replace the reason */
};

struct range {
    uint64_t low, high;
};

/* ---- batches ---- */

static void note_suspension(struct wait_facts *f, struct wait_batch *b, enum suspension_scope scope,
                            struct pr_slice name)
{
    const struct pr_slice names[] = {name, sched_suspension_guard_name(name, &f->arena)};
    for (size_t i = 0; i < PR_ARRAY_LEN(names); i++) {
        const struct suspension *x = sched_suspensions_find(&f->suspensions, scope, names[i]);
        if (x == NULL || (sched_suspension_leeway(x->limits).transactional && b->class_ == MAIL_CLASS_TRANSACTIONAL))
            continue;
        if (sched_suspension_leeway(x->limits).rate.count != 0) {
            b->slowed = x;
        } else if (x->until_ms > b->start_ms) {
            b->stop = x;
            b->start_ms = x->until_ms;
        }
    }
}

static void find_suspensions(struct wait_facts *f, struct wait_batch *b)
{
    const struct pr_conf_provider *provider = pr_config_provider(f->config, b->destination);
    const struct pr_slice owners[] = {pr_mail_tenant_of(b->tenant), PR_SLICE_LIT("")};
    struct pr_slice campaign = wait_text(b->json, "campaign"); /* a message's flow may have many */
    note_suspension(f, b, SUSPENSION_DESTINATION, b->destination);
    note_suspension(f, b, SUSPENSION_DESTINATION, PR_SLICE_LIT("*"));
    note_suspension(f, b, SUSPENSION_PROVIDER, pr_slice_str(provider == NULL ? "" : provider->name));
    note_suspension(f, b, SUSPENSION_SOURCE, wait_text(b->json, "source"));
    note_suspension(f, b, SUSPENSION_TENANT, owners[0]);
    for (size_t i = 0; i < PR_ARRAY_LEN(owners); i++) {
        struct pr_buf name = {0};
        pr_mail_flow_campaign(owners[i], campaign.len > 0 ? campaign : pr_mail_campaign_of(b->tenant), &name);
        note_suspension(f, b, SUSPENSION_CAMPAIGN, pr_arena_take(&f->arena, &name));
    }
}

static void find_hours(struct wait_facts *f, struct wait_batch *b)
{
    struct pr_slice campaign = wait_text(b->json, "campaign");
    campaign = campaign.len > 0 ? campaign : pr_mail_campaign_of(b->tenant);
    b->hours = sched_hours_book_find(&f->hours, pr_campaign_name(pr_mail_tenant_of(b->tenant), campaign, &f->arena));
    uint64_t start_ms = sched_hours_after(sched_hours_of(b->hours), b->start_ms, 0);
    b->closed = start_ms > b->start_ms;
    b->start_ms = start_ms;
}

static bool budget_of(const struct wait_facts *f, const struct wait_batch *b, size_t member, struct pr_warmup *ret)
{
    struct pr_slice source = pr_slice_str(b->pool->members[member].source->name);
    return pr_config_warmup(f->config, source, wait_text(b->json, "receiver"), ret);
}

static struct wait_batch read_batch(struct wait_facts *f, const json_t *json)
{
    struct wait_batch b = {.json = json,
                           .destination = wait_text(json, "destination"),
                           .tenant = wait_text(json, "tenant"),
                           .pool = pr_config_pool_named(f->config, wait_text(json, "pool")),
                           .class_ = (enum mail_class)(wait_number(json, "class") % MAIL_CLASS_NR),
                           .rows = wait_number(json, "rows"),
                           .shards = wait_number(json, "shards"),
                           .earlier = wait_number(json, "earlier"),
                           .start_ms = PR_MAX(f->now_ms, wait_number(json, "due_ms")),
                           .own = pr_tree_flag(json, "own")};
    struct pr_warmup w;
    find_suspensions(f, &b);
    find_hours(f, &b);
    b.ids[DESTINATION] = pr_hash(b.destination, 0);
    b.ids[LIMITS_ENTRY] = (uintptr_t)pr_config_limit(f->config, b.destination);
    b.ids[TENANT] = pr_hash(pr_mail_tenant_of(b.tenant), 0);
    b.ids[TENANT_AND_DESTINATION] = pr_hash(b.destination, b.ids[TENANT]);
    b.ids[SUSPENSION] = (uintptr_t)b.slowed;
    b.ids[POOL] = b.ids[BUDGET] = pr_tree_flag(json, "needs_budget") ? (uintptr_t)b.pool : 0;
    for (size_t i = 0; b.pool != NULL && i < b.pool->n_members; i++)
        if (budget_of(f, &b, i, &w))
            b.ids[BUDGET] = pr_hash(w.budget, pr_hash_u64(b.ids[BUDGET]));
    return b;
}

static void read_budgets(struct wait_facts *f, struct wait_batch *b)
{
    struct pr_warmup w;
    if (b->pool == NULL || !pr_tree_flag(b->json, "needs_budget"))
        return;
    b->budgets = pr_arena_zalloc(&f->arena, (b->pool->n_members + 1) * sizeof *b->budgets);
    for (size_t i = 0; i < b->pool->n_members; i++) {
        struct member_budget *m = &b->budgets[i];
        m->exists = budget_of(f, b, i, &w);
        m->found = m->exists && sched_api_read_budget(f->node, b->pool->members[i].source->name, &w, &m->budget);
    }
}

/* ---- the mail that a limit must pass ---- */

/* Those of x that meet the same limit, and become due between from_ms and the start of the examined batch. */
static uint64_t rows_at(const struct estimation *e, const struct wait_batch *x, enum sharing by, uint64_t from_ms)
{
    if (x->ids[by] != e->batch->ids[by] || x->start_ms < from_ms - MINUTE_MS ||
        x->start_ms - MINUTE_MS > e->batch->start_ms)
        return 0;
    return from_ms > e->facts->now_ms && x->stop == NULL && !x->closed ? x->rows - x->earlier : x->rows;
}

/* The other mail that passes in the time of `own` messages. Tenants take turns, and so do a tenant's campaigns, and a
 * campaign's destinations. */
static uint64_t served_meanwhile(const struct estimation *e, enum sharing by, uint64_t from_ms, uint64_t own)
{
    struct sched_config core;
    struct pr_map served;
    uint64_t sum = 0;
    sched_config_default(&core);
    pr_map_init(&served, 0);
    for (const struct wait_batch *b = e->batch, *x = e->batches; x < e->batches + e->n; x++) {
        uint64_t rows = x->own ? 0 : rows_at(e, x, by, from_ms);
        if (rows == 0)
            continue;
        struct pr_slice rival = pr_mail_turns_of(x->tenant);
        if (pr_slice_eq(rival, pr_mail_turns_of(b->tenant)))
            rival = pr_slice_eq(x->tenant, b->tenant) ? x->destination : x->tenant;
        uint64_t id = pr_hash(rival, pr_hash_u64(x->class_)), before = (uintptr_t)pr_map_get(&served, id);
        if (!pr_slice_eq_str(rival, WAIT_SMALL_DESTINATIONS))
            rows = PR_MIN(rows, own * core.class_weight[x->class_] / core.class_weight[b->class_] - before);
        if (rows > 0)
            (void)pr_map_put(&served, id, (void *)(uintptr_t)(before + rows));
        sum += rows;
    }
    pr_map_fini(&served);
    return sum;
}

static uint64_t own_rows(const struct estimation *e, enum sharing by, uint64_t from_ms)
{
    uint64_t own = 0;
    for (const struct wait_batch *x = e->batches; x < e->batches + e->n; x++)
        own += x->own ? rows_at(e, x, by, from_ms) : 0;
    return own;
}

static uint64_t shards_in_use(const struct estimation *e)
{
    uint64_t shards = 1;
    for (const struct wait_batch *x = e->batches; x < e->batches + e->n; x++)
        shards = PR_MAX(shards, x->shards);
    return shards;
}

static uint64_t own_flows(const struct estimation *e, enum sharing by, uint64_t from_ms)
{
    uint64_t flows = 0;
    for (const struct wait_batch *x = e->batches; x < e->batches + e->n; x++)
        flows += x->own && rows_at(e, x, by, from_ms) > 0 ? wait_number(x->json, "flows") : 0;
    return PR_MAX(flows, UINT64_C(1));
}

static uint64_t longest_own_flow(const struct estimation *e, enum sharing by, uint64_t from_ms)
{
    uint64_t rows = 0;
    for (const struct wait_batch *x = e->batches; x < e->batches + e->n; x++)
        if (x->own && rows_at(e, x, by, from_ms) > 0)
            rows = PR_MAX(rows, wait_number(x->json, "in_flow"));
    return rows;
}

/* The mail before a message may be deferred too, and then leaves it its place. */
static bool much_is_deferred(const struct estimation *e, uint64_t own)
{
    uint64_t deferred = 0;
    for (const struct wait_batch *x = e->batches; x < e->batches + e->n; x++) {
        enum wait_reason reason = wait_reason_of(x->json);
        if (x->ids[DESTINATION] == e->batch->ids[DESTINATION] && (reason == WAIT_DEFERRED || reason == WAIT_BACKOFF))
            deferred += x->rows;
    }
    return json_object_get(e->batch->json, "ahead") != NULL && deferred > 0 && deferred * DEFERRED_PART >= own;
}

/* Flows that share a source leave in the order of arrival, and chance has decided how many of the others' messages
 * came before this one. */
static uint64_t luck_of_draw(const struct estimation *e, uint64_t place, uint64_t in_flow, uint64_t elsewhere)
{
    if (wait_text(e->batch->json, "drawn").len == 0)
        return 0;
    double ratio = (double)elsewhere / (double)in_flow, share = (double)place / (double)in_flow;
    return (uint64_t)(DEVIATIONS * sqrt((double)place * (1 - share) * ratio * (1 + ratio)));
}

/* A flow is only in one shard. Of the campaign's other flows, the same share or the same number may go before a
 * message as of its own. At least the share goes that this number is of the longest flow. */
static struct range work_at(const struct estimation *e, enum sharing by, uint64_t from_ms)
{
    const json_t *json = e->batch->json;
    uint64_t place = wait_number(json, "ahead") + 1, in_flow = PR_MAX(wait_number(json, "in_flow"), place);
    uint64_t own = own_rows(e, by, from_ms), shards = shards_in_use(e);
    struct range r = {own, own};
    if (pr_tree_flag(json, "flushing") || much_is_deferred(e, own)) {
        r.low = 1;
    } else if (json_object_get(json, "ahead") != NULL && in_flow > 0) {
        uint64_t elsewhere = own - PR_MIN(own, in_flow), before = elsewhere * place / in_flow;
        uint64_t luck = luck_of_draw(e, place, in_flow, elsewhere);
        uint64_t doubt = TURN_MESSAGES + PR_MAX(before / TURN_PART, luck) + elsewhere / in_flow;
        uint64_t in_turn = PR_MIN(elsewhere, place * (own_flows(e, by, from_ms) - 1));
        uint64_t longest = longest_own_flow(e, by, from_ms);
        uint64_t least = PR_MIN(elsewhere * place / PR_MAX(longest, in_flow), in_turn);
        r.low = place + least - PR_MIN(least, doubt);
        before = PR_MAX(before, in_turn);
        r.high = pr_tree_flag(json, "more_ahead") ? in_flow + elsewhere : place + PR_MIN(elsewhere, before + doubt);
    }
    r.low += served_meanwhile(e, by, from_ms, r.low - PR_MIN(r.low, TURN_MESSAGES + r.low / TURN_PART));
    /* Shards take turns too. Where the batch has less than in its fullest one, rivals get their turns and its own. */
    uint64_t evenly = wait_number(json, "most_in_shard") * shards, forgone = evenly - PR_MIN(evenly, e->batch->rows);
    r.high += served_meanwhile(e, by, from_ms, r.high + 2 * forgone + TURN_MESSAGES + r.high / TURN_PART);
    return r;
}

/* ---- limits ---- */

struct limit {
    enum sharing by;
    struct pr_rate rate;
    bool at_least;           /* mail may leave faster */
    uint64_t until_ms;       /* the rate ends then; 0: never */
    bool is_quota;           /* the rate's count is available at the start of each period */
    struct range used;       /* of the present period */
    struct forecast budgets; /* instead of a rate */
    uint64_t rivals;         /* the mail of other budgets, which may take a relay's cap */
    uint64_t counted_twice;  /* messages that the budgets may have been charged for */
    struct forecast own;     /* the budgets without those caps */
    struct forecast drawn;   /* the budgets of the sources that the mail has drawn, or may have */
};

/* The destinations were read after the batches and the budgets. So what no longer waits there may be in both. */
static uint64_t counted_twice(const struct estimation *e)
{
    uint64_t issued = 0, left = 0;
    const char *name;
    const json_t *d;
    for (const struct wait_batch *x = e->batches; x < e->batches + e->n; x++)
        issued += x->ids[BUDGET] == e->batch->ids[BUDGET] ? wait_number(x->json, "issued") : 0;
    json_object_foreach (e->facts->destinations, name, d) {
        uint64_t id = pr_hash(pr_slice_str(name), 0), counted = 0;
        uint64_t waiting = wait_number(d, "ready") + wait_number(d, "scheduled") + wait_number(d, "suspended");
        bool shares = false;
        for (const struct wait_batch *x = e->batches; x < e->batches + e->n; x++) {
            counted += x->ids[DESTINATION] == id && wait_number(x->json, "flows") > 0 ? x->rows : 0; /* not planned */
            shares = shares || (x->ids[DESTINATION] == id && x->ids[BUDGET] == e->batch->ids[BUDGET]);
        }
        if (shares && strcmp(name, WAIT_SMALL_DESTINATIONS) != 0)
            left += PR_MAX(counted - PR_MIN(counted, waiting), wait_number(d, "inflight"));
    }
    return PR_MAX(issued, left);
}

static uint64_t end_of_budgets(const struct estimation *e, struct limit l, uint64_t from_ms, uint64_t n, bool latest)
{
    bool now = from_ms == e->facts->now_ms;
    l.budgets.from.ms = l.own.from.ms = from_ms;
    l.budgets.hours = l.own.hours = sched_hours_of(e->batch->hours);
    pr_wall end = latest ? sched_forecast_latest(l.budgets, n + l.rivals, now)
                         : sched_forecast_earliest(l.budgets, n - PR_MIN(n - 1, l.counted_twice));
    if (latest && l.rivals > 0) { /* however many they are, they can take no more than the caps */
        pr_wall unaided = sched_forecast_latest(l.own, n, now);
        end = unaided.ms != 0 && (end.ms == 0 || unaided.ms < end.ms) ? unaided : end;
    }
    return end.ms == 0 ? UINT64_MAX : end.ms;
}

/* The mail that has drawn a source gets that source's budget first. So a message, or a batch's longest flow, may leave
 * at the pace of that budget instead of the pool's, though not after all the rest. */
static uint64_t end_of_drawn(const struct estimation *e, struct limit l, uint64_t from_ms, uint64_t n, bool latest)
{
    uint64_t own = PR_MAX(own_rows(e, l.by, from_ms), UINT64_C(1));
    uint64_t alike = PR_MIN(own, wait_number(e->batch->json, "in_flow") * shards_in_use(e));
    uint64_t pooled_ms = end_of_budgets(e, l, from_ms, n, latest), alone_ms = 0;
    if (!latest && json_object_get(e->batch->json, "ahead") == NULL)
        return pooled_ms;
    for (const struct forecast_budget *b = l.drawn.budgets; b < l.drawn.budgets + l.drawn.n; b++) {
        const struct limit alone = {l.by, .budgets = {b, 1, .class_ = l.drawn.class_},
                                    .rivals = b->calendar.cap ? l.rivals : 0, .counted_twice = l.counted_twice};
        uint64_t end_ms = end_of_budgets(e, alone, from_ms, PR_MAX(n * alike / own, UINT64_C(1)), latest);
        alone_ms = PR_MAX(alone_ms, end_ms);
    }
    if (!latest)
        return PR_MIN(pooled_ms, alone_ms);
    uint64_t all_ms = end_of_budgets(e, l, from_ms, own + served_meanwhile(e, l.by, from_ms, UINT32_MAX), true);
    return PR_MAX(pooled_ms, PR_MIN(alone_ms, all_ms));
}

/* Periods that lie outside the campaign's hours pass unused. */
static uint64_t end_of_quota(const struct sched_hours *hours, struct pr_rate quota, uint64_t from_ms, uint64_t n)
{
    enum { PERIODS_MAX = 10000 };
    uint64_t periods = (n - 1) / quota.count, at_ms = sched_hours_after(hours, from_ms, 0);
    if (hours == NULL || periods > PERIODS_MAX)
        return sched_hours_after(hours, from_ms, periods == 0 ? 0 : periods * quota.per_ms - from_ms % quota.per_ms);
    for (; periods > 0 && at_ms != UINT64_MAX; periods--)
        at_ms = sched_hours_after(hours, (at_ms / quota.per_ms + 1) * quota.per_ms, 0);
    return at_ms;
}

static uint64_t end_at(const struct estimation *e, struct limit l, uint64_t from_ms, bool latest)
{
    /* Until the hours begin, it is other mail that uses the limit. */
    const struct sched_hours *hours = from_ms < e->batch->start_ms ? NULL : sched_hours_of(e->batch->hours);
    struct range work = work_at(e, l.by, from_ms);
    uint64_t n = PR_MAX(latest ? work.high : work.low, UINT64_C(1));
    if (l.budgets.n > 0)
        return (l.drawn.n > 0 ? end_of_drawn : end_of_budgets)(e, l, from_ms, n, latest);
    if (l.is_quota) {
        uint64_t period = from_ms / l.rate.per_ms, used = latest ? l.used.high : l.used.low;
        n += period == e->facts->now_ms / l.rate.per_ms ? PR_MIN(used, l.rate.count) : 0;
        return end_of_quota(hours, l.rate, from_ms, n);
    }
    uint64_t end_ms = sched_hours_after(
        hours, from_ms, latest || !l.at_least ? (latest ? n : n - 1) * l.rate.per_ms / l.rate.count : 0);
    return l.until_ms == 0 ? end_ms : PR_MIN(end_ms, l.until_ms);
}

/* True: the limit takes longest so far, and the caller should give it as the reason. */
static bool apply(struct estimation *e, struct limit l)
{
    const uint64_t starts[] = {e->facts->now_ms, e->batch->start_ms}, before = e->result->latest_ms;
    for (size_t i = starts[0] == starts[1]; (l.rate.count > 0 || l.budgets.n > 0) && i < PR_ARRAY_LEN(starts); i++) {
        uint64_t earliest_ms = sched_hours_after(sched_hours_of(e->batch->hours), end_at(e, l, starts[i], false), 0);
        uint64_t latest_ms = sched_hours_after(sched_hours_of(e->batch->hours), end_at(e, l, starts[i], true), 0);
        e->result->earliest_ms = PR_MAX(e->result->earliest_ms, earliest_ms);
        e->result->latest_ms = PR_MAX(e->result->latest_ms, latest_ms);
    }
    return !e->explained && e->result->latest_ms > before;
}

/* why NULL: the reason's summary says all. */
static void give(struct estimation *e, enum wait_reason reason, const char *why)
{
    e->result->reason = reason;
    e->result->why = why == NULL ? sched_reasons[reason].summary : why;
}

/* In the words that a destination has for it. */
static void explain(struct estimation *e, struct why w)
{
    struct pr_buf text = {0};
    w.config = e->facts->config;
    w.limits = &e->facts->overrides;
    w.now_ms = e->facts->now_ms;
    w.destination = e->batch->destination;
    w.state = "normal";
    enum wait_reason reason = sched_why_write(&w, &text);
    give(e, reason, pr_arena_take_cstr(&e->facts->arena, &text));
    e->result->stop = w.suspension;
}

static bool may_have_drawn(const struct wait_batch *b, const struct pr_pool_member *member)
{
    if (json_object_get(b->json, "ahead") != NULL)
        return pr_slice_eq_str(wait_text(b->json, "drawn"), member->source->name);
    return member->weight > 0 && wait_text(b->json, "drawn").len > 0;
}

static void apply_budgets(struct estimation *e)
{
    struct wait_facts *f = e->facts;
    const struct wait_batch *b = e->batch;
    struct forecast_budget *budgets = pr_arena_alloc(&f->arena, (b->pool->n_members + 1) * sizeof *budgets);
    struct forecast_budget *own = pr_arena_alloc(&f->arena, (b->pool->n_members + 1) * sizeof *own);
    struct forecast_budget *drawn = pr_arena_alloc(&f->arena, (b->pool->n_members + 1) * sizeof *drawn);
    struct limit l = {BUDGET, .budgets = {budgets, .class_ = b->class_}, .own = {own, .class_ = b->class_},
                      .drawn = {drawn, .class_ = b->class_}};
    for (size_t i = 0; i < b->pool->n_members; i++) {
        struct pr_slice source = pr_slice_str(b->pool->members[i].source->name);
        const struct member_budget *m = &b->budgets[i];
        if (!sched_source_book_has(f->node->sources, source, pr_clock_now().mono) ||
            sched_suspensions_find(&f->suspensions, SUSPENSION_SOURCE, source) != NULL)
            continue;
        if (!m->exists)
            return;
        budgets[l.budgets.n++] = m->budget;
        if (!m->found)
            e->result->latest_ms = UINT64_MAX;
        if (may_have_drawn(b, &b->pool->members[i]))
            drawn[l.drawn.n++] = m->budget;
        if (m->budget.calendar.cap)
            l.rivals = work_at(e, POOL, f->now_ms).high - work_at(e, BUDGET, f->now_ms).high;
        else
            own[l.own.n++] = budgets[l.budgets.n - 1];
    }
    l.counted_twice = counted_twice(e);
    if (apply(e, l))
        give(e, WAIT_WARMUP, NULL);
}

static void apply_rates(struct estimation *e)
{
    const struct wait_batch *b = e->batch;
    const struct suspension *override =
        sched_suspensions_limit_by(&e->facts->overrides, e->facts->config, b->destination, "rate");
    struct pr_conf_limit l;
    unsigned sources = b->pool == NULL ? 0 : (unsigned)b->pool->n_members;
    sched_suspensions_limits(&e->facts->overrides, e->facts->config, b->destination, &l);
    l.rate_per_source.count *= sources;
    const struct gate_path_info path = {.pool = wait_text(b->json, "pool")};
    const struct why rated = {.ready = 1, .rated = true, .path = &path, .n_paths = sources};
    if (apply(e, (struct limit){DESTINATION, l.rate, .until_ms = override == NULL ? 0 : override->until_ms}))
        explain(e, rated);
    if (apply(e, (struct limit){DESTINATION, .rate = l.rate_per_source}))
        explain(e, rated);
    if (apply(e, (struct limit){LIMITS_ENTRY, .rate = l.total_rate}))
        explain(e, (struct why){.limited = 1});
}

static struct range quota_used(struct wait_facts *f, const char *tenant, struct pr_rate quota)
{
    struct pr_row row = {ROW_BUDGET, .name = pr_arena_format(&f->arena, "%s%c", tenant, QUOTA_NAME_MARK)};
    uint32_t keeper = (uint32_t)(pr_hash(row.name, 0) % f->node->replicas.homes); /* as the core chooses it */
    if (quota.count == 0 || !sched_api_can_read(f->node, keeper))
        return (struct range){0, quota.count};
    if (pr_row_read(sched_shard_stage(f->node->replicas.of[keeper]), &row, &f->arena) != 0 ||
        row.budget.period != f->now_ms / quota.per_ms)
        return (struct range){0, 0};
    return (struct range){row.budget.spent, row.budget.spent};
}

/* True: the tenant's connections hold the mail back, so only the measured throughput tells its pace. */
static bool apply_tenant(struct estimation *e, bool one_destination)
{
    struct wait_facts *f = e->facts;
    const struct wait_batch *b = e->batch;
    struct pr_slice name = pr_mail_tenant_of(b->tenant);
    struct cust_tenant stored;
    struct pr_tenant_terms terms;
    struct pr_tenant_share share;
    struct why w = {.limited = 1, .limited_tenant = pr_arena_cstr(&f->arena, name)};
    w.stored = sched_customers_limits(f->node->customers, name, &stored) == 0 ? &stored : NULL;
    pr_config_tenant_terms(f->config, name, w.stored, &terms);
    pr_tenant_terms_share(f->config, &terms, b->destination, &share);
    bool at_quota = pr_tree_flag(b->json, "at_quota");
    bool at_connections = pr_tree_flag(b->json, "limited") && !at_quota && share.connections > 0 &&
                          wait_number(e->destination, "inflight") * 2 >= share.connections;
    if ((one_destination && apply(e, (struct limit){TENANT_AND_DESTINATION, .rate = share.rate})) ||
        (at_connections && !e->explained))
        explain(e, w);
    struct limit quota = {TENANT, terms.limits.quota, .is_quota = true};
    quota.used = at_quota ? (struct range){UINT64_MAX, UINT64_MAX} : quota_used(f, w.limited_tenant, quota.rate);
    if (b->class_ != MAIL_CLASS_TRANSACTIONAL && !terms.reserve_if_used)
        quota.rate.count -= pr_config_tenant_reserve(&terms.limits);
    w.limited_everywhere = true;
    if (apply(e, quota))
        explain(e, w);
    e->explained = e->explained || at_connections;
    return at_connections;
}

/* The throughput shows what a destination can take only while mail queues for it. */
static void apply_throughput(struct estimation *e, bool one_destination, bool saturated)
{
    const json_t *if_due = json_object_get(e->destination, "if_due");
    uint64_t measured = wait_number(e->destination, "per_hour"), allowed = wait_number(if_due, "per_hour");
    uint64_t assumed = (uint64_t)ASSUMED_PER_HOUR * (one_destination ? 1 : ASSUMED_AT_ONCE);
    struct limit l = {DESTINATION, .rate = {allowed > 0 ? allowed : measured, HOUR_MS}};
    bool unhindered = e->result->reason == WAIT_DELIVERING;
    bool unproven = unhindered && measured == 0 && wait_number(e->destination, "inflight") > 0;
    /* A back-off for some of the destination's mail may concern this batch. */
    bool backoff = pr_tree_flag(if_due, "backoff") && (unhindered || pr_tree_flag(e->batch->json, "limited"));
    saturated = saturated || unproven || backoff || pr_tree_flag(if_due, "saturated");
    if (allowed == 0 && !saturated && (measured < assumed || wait_number(e->destination, "ready") == 0)) {
        (void)apply(e, (struct limit){DESTINATION, {assumed, HOUR_MS}, .at_least = true});
        return;
    }
    l.at_least = pr_slice_eq_str(wait_text(e->destination, "bound"), "learning") && measured < assumed;
    bool unmeasured = allowed == 0 && measured < MEASURED_PER_HOUR;
    if (apply(e, l) || (unmeasured && unhindered))
        give(e, wait_reason_of(if_due), pr_tree_text(if_due, "why"));
    if (unmeasured)
        e->result->latest_ms = UINT64_MAX;
}

static void apply_limits(struct estimation *e)
{
    const struct wait_batch *b = e->batch;
    bool one_destination = !pr_slice_eq_str(b->destination, WAIT_SMALL_DESTINATIONS);
    if (b->budgets != NULL)
        apply_budgets(e);
    if (e->explained && e->result->earliest_ms == e->facts->now_ms) /* the stored budget has room, yet it is refused */
        e->result->latest_ms = UINT64_MAX;
    if (one_destination)
        apply_rates(e);
    if (b->slowed != NULL && apply(e, (struct limit){SUSPENSION, sched_suspension_leeway(b->slowed->limits).rate,
                                                     .until_ms = b->slowed->until_ms}))
        explain(e, (struct why){.suspension = b->slowed});
    apply_throughput(e, one_destination, apply_tenant(e, one_destination));
    uint64_t due_ms = wait_number(b->json, "due_ms");
    if (e->result->reason == WAIT_DELIVERING && one_destination && due_ms > 0 &&
        due_ms + MINUTE_MS < e->facts->now_ms &&
        wait_number(e->destination, "per_hour") + wait_number(e->destination, "inflight") == 0) {
        give(e, WAIT_UNKNOWN, "The mail is due but does not move, and no limit explains that.");
        e->result->latest_ms = UINT64_MAX;
    }
}

/* ---- obstacles ---- */

static void explain_hours(struct estimation *e)
{
    const struct campaign_hours *h = e->batch->hours;
    struct pr_buf text = {0};
    pr_buf_str(&text, "The campaign waits for its sending hours, ");
    sched_hours_write(&h->hours, &text);
    pr_buf_printf(&text, " %.*s.", PR_SLICE_ARG(h->time_zone));
    give(e, WAIT_HOURS, pr_arena_take_cstr(&e->facts->arena, &text));
}

/* Gives the reason for which the batch cannot leave at all now. False: there is none. */
static bool find_obstacle(struct estimation *e)
{
    const json_t *json = e->batch->json, *if_due = json_object_get(e->destination, "if_due");
    const struct pr_conf_source *source = pr_config_source_named(e->facts->config, wait_text(json, "source"));
    enum wait_reason own = wait_reason_of(json), there = wait_reason_of(if_due);
    if (own == WAIT_HELD)
        give(e, own, NULL);
    else if (e->batch->stop != NULL)
        explain(e, (struct why){.suspension = e->batch->stop});
    else if (e->batch->closed && !pr_tree_flag(json, "inflight") && (own == WAIT_NONE || own == WAIT_SCHEDULED))
        explain_hours(e);
    else if (own != WAIT_SCHEDULED && (there == WAIT_NO_DELIVERER || there == WAIT_BACKOFF))
        give(e, there, pr_tree_text(if_due, "why"));
    else if (pr_tree_flag(json, "inflight") && wait_number(e->destination, "held") > 0)
        explain(e, (struct why){.held = 1});
    else if (pr_tree_flag(json, "inflight"))
        give(e, WAIT_DELIVERING, "A deliverer is sending it now.");
    else if (own != WAIT_NONE)
        explain(e, (struct why){.scheduled = 1,
                                .later = own,
                                .next_due_ms = wait_number(json, "due_ms"),
                                .last_error = wait_text(json, "reply")});
    else if (pr_tree_flag(json, "blocked") && source != NULL)
        explain(e, (struct why){.ready = 1, .lost = source});
    else if (pr_tree_flag(json, "unanswered"))
        give(e, WAIT_NO_KEEPER, NULL);
    else
        return false;
    return true;
}

static void examine(struct estimation *e, bool with_limits)
{
    const struct wait_batch *b = e->batch;
    e->destination = json_object_get(e->facts->destinations, b->destination.ptr);
    e->result->earliest_ms = e->result->latest_ms = b->start_ms;
    e->result->hours = b->hours;
    give(e, WAIT_DELIVERING, NULL);
    e->explained = find_obstacle(e);
    enum wait_reason reason = e->result->reason;
    if (e->explained && reason != WAIT_SUSPENDED && reason != WAIT_SCHEDULED && reason != WAIT_WARMUP &&
        reason != WAIT_HOURS)
        e->result->latest_ms = UINT64_MAX;
    if (with_limits && e->result->latest_ms != UINT64_MAX)
        apply_limits(e);
}

void sched_wait_read_budgets(struct wait_facts *f)
{
    size_t n = json_array_size(f->batches);
    struct wait_batch *batches = pr_arena_alloc(&f->arena, (n + 1) * sizeof *batches);
    for (size_t i = 0, examined = 0; i < n; i++) {
        batches[i] = read_batch(f, json_array_get(f->batches, i));
        if (pr_tree_flag(batches[i].json, "asked") && examined++ < WAIT_EXAMINED)
            read_budgets(f, &batches[i]);
    }
    f->read = batches;
}

struct wait_estimate *sched_wait_estimate(struct wait_facts *f)
{
    struct estimation e = {f, f->read, .n = json_array_size(f->batches)};
    struct wait_estimate *all = pr_arena_zalloc(&f->arena, (e.n + 1) * sizeof *all);
    for (size_t i = 0, examined = 0; i < e.n; i++) {
        e.batch = &e.batches[i];
        e.result = &all[i];
        if (pr_tree_flag(e.batch->json, "asked"))
            examine(&e, examined++ < WAIT_EXAMINED);
    }
    return all;
}
