/* sim_quotas [--seeds N] [--from N] [--mutate NAME]
 *
 * Limits for tenants and warm-up budgets (scheduler/core/quota.h). Each history has two parts.
 *
 * Keepers are in the homes. Shard 0 of this model, the one that fails, is in every second history a further shard with a high number,
 * which appears later.
 *
 * First everything changes: shards whose leaders come and go, keepers that go on for a while after they were replaced, frames that are
 * lost or late, and a day that ends. All mail must leave. Then one thing fails for good while tickets are out: a shard, its link to the
 * keepers in either direction, or a deliverer; in half of the histories all keepers are replaced as well. New mail of the other shards
 * must leave in time: at once where the lost part had no tickets, and otherwise when its loans end. Without a failure, a login code must
 * pass the newsletter of its tenant.
 *
 * Checked in each step: what is on its way of a tenant, over all shards, is never more than its quota allows, at a destination and
 * everywhere, nor what left in any time more than its rate, or in a period more than its budget.
 *
 * A run without arguments also checks the check: with each mutation some seed must fail. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/rng.h"
#include "scheduler/core/quota_bounds.h"
#include "scheduler/core/sched.h"
#include "tests/sim/seeds.h"
#include "tests/support/support.h"

enum {
    SHARDS = 3, DESTS = 2, MAILS = 240, TRIES = 2 * MAILS, ROWS = TRIES + 250, FRAMES = 4000, STEP_MS = 5, WORK_MS = 200, AWAY_MS = 800,
    ITEMS_MAX = 64, FAULTS_MS = 15000, CALM_MS = 60000, END_MS = 170000, PERIOD_MS = 2000, MIDNIGHT_MS = 8000, FIRST_DAY = 20000,
    FURTHER = 200, APPEARS_MS = 3000,
    SLOW_MS = 80000, /* a transaction of the lost part may take so long */
};
enum tenant { SLOTS, RATE, FREE, BUDGET, WARM /* its source is new */, AMPLE /* it mostly gets tickets ahead */, LINES,
              LATE /* it sends only after the failure */, TENANTS };
enum { FLOWS = TENANTS * DESTS * 2 /* bulk and transactional */ };
enum failure { NO_FAILURE, DEAD_SHARD, NO_ASKS, NO_GRANTS, LOST_LANE, FAILURES };

enum mutation { MUT_NONE, MUT_NO_FENCE, MUT_NO_BOUNDS, MUT_ANY_BOUNDS, MUT_FORGET_BUSY, MUT_FORGET_SPENT, MUT_NO_CLASS, MUT_NO_LINES, MUT_NR };
static const char *const mutation_names[MUT_NR] = {
    [MUT_NONE] = "none",
    [MUT_NO_FENCE] = "no-fence",         /* a new leader listens to a keeper that was replaced */
    [MUT_NO_BOUNDS] = "no-bounds",       /* a new keeper believes that shards which have not listed have nothing */
    [MUT_ANY_BOUNDS] = "any-bounds",     /* or that they may have anything, so it waits for all */
    [MUT_FORGET_BUSY] = "forget-busy",   /* a new leader does not list what is on its way */
    [MUT_FORGET_SPENT] = "forget-spent", /* a new keeper begins with a whole budget */
    [MUT_NO_CLASS] = "no-class",         /* keepers are not told the class */
    [MUT_NO_LINES] = "no-lines",         /* lanes run the jobs of a line at the same time */
};

/* What a keeper's shard has stored. */
struct rows {
    struct quota_spent spent[2]; /* of BUDGET, and of WARM */
    struct warmup_record warmup;
    char bounds[SHARDS][QUOTA_PLACES];
    bool has_bounds[SHARDS];
};

struct mail {
    struct sched_row row;
    struct sched_issue issue;
    bool filed, leased, done;
    bool lost;        /* with its deliverer */
    uint64_t sent_ms, begins_ms;
    uint64_t ends_ms; /* 0: not on its way */
    uint64_t by_ms;   /* it must have left by then; 0: at any time */
};

struct frame {
    bool ask;
    uint64_t at_ms;
    unsigned to; /* an ask: the index of the keeper */
    struct quota_ask asked;
    struct quota_grant granted;
    struct quota_ask_item items[ITEMS_MAX];
    struct quota_grant_item grants[ITEMS_MAX];
    char names[ITEMS_MAX][32];
};

/* Of each shard there may be two: the present one, and the one before, which does not know that it was replaced. */
struct keeper {
    struct world *world;
    struct quota_keeper *core;
    uint32_t shard;
    unsigned at; /* its place in world.keepers */
    uint64_t ends_ms;
    struct rows storing;
    uint64_t storing_id[2]; /* 0: none */
};

struct shard {
    struct world *world;
    uint32_t id;
    struct sched *sched;
    uint64_t term, away_until, fence[SHARDS];
    struct sched_ref issued[ROWS];
    size_t n_issued;
    uint32_t connection;
    uint64_t holder;
    struct mail mails[ROWS];
    size_t n_mails, n_new, oldest; /* all before the oldest are done */
};

struct world {
    uint64_t seed, ms;
    struct pr_rng rng;
    enum mutation mutation;
    struct shard shards[SHARDS];
    struct keeper *keepers[2 * SHARDS]; /* the present ones first */
    uint64_t epochs[SHARDS];
    struct frame *frames, lost;
    size_t n_frames;
    uint64_t lines[SHARDS][2 * SHARDS][2]; /* latest arrival, so that frames keep their order */
    uint64_t sent_ms[TENANTS][ROWS * SHARDS];
    size_t n_sent[TENANTS], n_plenty;
    struct rows rows[SHARDS];
    uint64_t counted[END_MS / PERIOD_MS + 2][2]; /* of BUDGET, in each period: all, and bulk */
    uint64_t warmed[2];                          /* of WARM, on each day */
    enum failure failure;                        /* of shard 0, once it has happened */
};

static const struct sched_quota everywhere[TENANTS] = {[SLOTS] = {.connections = 3},
                                                       [AMPLE] = {.connections = 16, .rate_count = 100, .rate_per_ms = 1000},
                                                       [RATE] = {.rate_count = 20, .rate_per_ms = 1000},
                                                       [BUDGET] = {.budget = 25, .budget_ms = PERIOD_MS, .reserve = 5}};
static const struct sched_quota at_dest[TENANTS] = {[SLOTS] = {.connections = 2}, [LINES] = {.connections = 2}, [RATE] = {.connections = 4}, [AMPLE] = {.connections = 8}, [LATE] = {.connections = 1, .rate_count = 20, .rate_per_ms = 1000}};
static const unsigned calendar[] = {25, 600};
static const char *const tenants[TENANTS] = {"slots", "rate", "free", "budget", "warm", "ample", "lines", "late"};
static const char *const dests[DESTS] = {"a.example", "b.example"};

static _Noreturn void broken(const struct world *w, const char *what, uint64_t a, uint64_t b)
{
    printf("seed %" PRIu64 " at %" PRIu64 " ms: %s (%" PRIu64 ", %" PRIu64 ")\n", w->seed, w->ms, what, a, b);
    (void)fflush(stdout);
    exit(1);
}

static struct pr_now now_of(const struct world *w) { return (struct pr_now){{w->ms + 1000}, {w->ms + (FIRST_DAY + 1) * warmup_day_ms - MIDNIGHT_MS}}; }
static uint32_t flow_of(unsigned tenant, unsigned dest, bool urgent) { return 1 + tenant + TENANTS * (dest + DESTS * urgent); }
static unsigned tenant_of(uint32_t flow) { return (flow - 1) % TENANTS; }
static unsigned dest_of(uint32_t flow) { return (flow - 1) / TENANTS % DESTS; }
static bool is_urgent(uint32_t flow) { return (flow - 1) / TENANTS / DESTS != 0; }
static struct pr_slice source_of(unsigned tenant) { return pr_slice_str(tenant == WARM ? "new" : ""); }
static bool has_further(const struct world *w) { return w->seed / (2 * FAILURES) % 2 != 0; }
static uint32_t number_of(const struct world *w, uint32_t shard) { return shard == 0 && has_further(w) ? FURTHER : shard; }
static uint32_t index_of(uint32_t number) { return number == FURTHER ? 0 : number; }
static bool is_far(const struct world *w) { return w->seed % 3 == 0; } /* commits are slow, so tickets carry lines */
static bool chance(struct world *w, unsigned of) { return pr_rng_below(&w->rng, of) == 0; }

/* ---- the network ---- */

static struct frame *frame_new(struct world *w, uint32_t shard, unsigned keeper, bool ask)
{
    uint64_t *line = &w->lines[shard][keeper][ask];
    if ((chance(w, 50) && w->ms < FAULTS_MS) || (shard == 0 && w->failure == (ask ? NO_ASKS : NO_GRANTS)))
        return &w->lost;
    if (w->n_frames == FRAMES)
        broken(w, "too many frames", w->n_frames, 0);
    struct frame *f = &w->frames[w->n_frames++];
    uint64_t at = w->ms + 1 + pr_rng_below(&w->rng, chance(w, 30) && w->ms < FAULTS_MS ? 800 : 10);
    *line = PR_MAX(*line, at);
    f->ask = ask;
    f->at_ms = *line;
    f->to = keeper;
    return f;
}

static void on_ask(void *data, const struct quota_ask *ask)
{
    struct shard *s = data;
    struct world *w = s->world;
    if (ask->n > ITEMS_MAX)
        broken(w, "many items", ask->n, 0);
    for (unsigned k = 0; k < 2 * SHARDS; k++) {
        if (w->keepers[k] == NULL || w->keepers[k]->shard != ask->keeper)
            continue;
        struct frame *f = frame_new(w, s->id, k, true);
        f->asked = *ask;
        for (size_t i = 0; i < ask->n; i++) {
            f->items[i] = ask->items[i];
            if (w->mutation == MUT_FORGET_BUSY && ask->seq == 1)
                f->items[i].busy = 0;
            if (w->mutation == MUT_NO_CLASS && ask->items[i].limit.budget == 0)
                f->items[i].class_ = MAIL_CLASS_NORMAL;
            memcpy(f->names[i], ask->items[i].name.ptr == NULL ? "" : ask->items[i].name.ptr, ask->items[i].name.len);
        }
    }
}

static void on_grant(void *data, const struct quota_grant *g)
{
    const struct keeper *k = data;
    struct world *w = k->world;
    struct frame *f = frame_new(w, index_of(g->shard), k->at, false);
    if (g->shard != number_of(w, index_of(g->shard)))
        broken(w, "a keeper waits for a shard that does not exist", g->shard, 0);
    if (g->n > ITEMS_MAX)
        broken(w, "many grants", g->n, 0);
    f->granted = *g;
    for (size_t i = 0; i < g->n; i++) {
        f->grants[i] = g->items[i];
        w->n_plenty += g->items[i].plenty;
    }
}

/* ---- shards ---- */

static void on_scan(void *data, const struct sched_scan *scan, struct sched_row *rows, struct sched_scan_end *ret)
{
    const struct shard *s = data;
    *ret = (struct sched_scan_end){0, UINT64_MAX};
    for (size_t i = s->oldest; i < s->n_mails; i++) {
        const struct mail *m = &s->mails[i];
        const struct sched_key *k = &m->row.key;
        if (!m->filed || m->done || m->row.flow != scan->flow || k->due_ms < scan->from.due_ms ||
            (k->due_ms == scan->from.due_ms && (k->msg_id < scan->from.msg_id || (k->msg_id == scan->from.msg_id && scan->from.group > 0))))
            continue;
        if (ret->n == scan->limit || k->due_ms > scan->until_due_ms) {
            ret->next_due_ms = k->due_ms;
            return;
        }
        rows[ret->n++] = m->row;
    }
}

/* Committed at once; what a replaced leader proposes would not be. */
static void on_issue(void *data, const struct sched_issue *issue)
{
    struct shard *s = data;
    struct mail *m = &s->mails[issue->ref.msg_id - 1];
    m->issue = *issue;
    m->leased = true;
    m->ends_ms = 0;
    s->issued[s->n_issued++] = issue->ref;
}

/* A message counts in the period in which it left. */
static void count(struct world *w, const struct mail *m, int by)
{
    uint64_t *counted = w->counted[m->sent_ms / PERIOD_MS];
    const struct sched_quota *q = &everywhere[BUDGET];
    bool day = m->sent_ms >= MIDNIGHT_MS;
    if (tenant_of(m->row.flow) == WARM && (w->warmed[day] += (uint64_t)by) > calendar[day])
        broken(w, "more has left from the new source than its budget", w->warmed[day], day);
    if (tenant_of(m->row.flow) != BUDGET)
        return;
    counted[0] += (uint64_t)by;
    counted[1] += is_urgent(m->row.flow) ? 0 : (uint64_t)by;
    if (counted[0] > q->budget || counted[1] > q->budget - q->reserve)
        broken(w, "more has left than the budget allows", counted[0], counted[1]);
}

static void on_send(void *data, const struct sched_issue *issue)
{
    struct shard *s = data;
    struct world *w = s->world;
    struct mail *m = &s->mails[issue->ref.msg_id - 1];
    m->issue = *issue;
    m->begins_ms = w->ms;
    for (const struct mail *x = s->mails + s->oldest; issue->line != 0 && w->mutation != MUT_NO_LINES && x < s->mails + s->n_mails; x++)
        if (x->leased && x->issue.line == issue->line)
            m->begins_ms = PR_MAX(m->begins_ms, x->ends_ms);
    m->ends_ms = m->begins_ms + 1 + pr_rng_below(&w->rng, WORK_MS);
    m->sent_ms = w->ms;
    m->by_ms = 0;
    count(w, m, 1);
    unsigned tenant = tenant_of(issue->row.flow);
    w->sent_ms[tenant][w->n_sent[tenant]++] = w->ms;
}

static void on_cancel(void *data, uint32_t lane, const struct sched_ref *ref) { (void)data, (void)lane, (void)ref; }
static void on_free(void *data, const struct sched_ref *ref) { ((struct shard *)data)->mails[ref->msg_id - 1].leased = false; }
static void on_demand(void *data, const struct sched_dest_ref *d, uint32_t n, uint32_t weight) { (void)data, (void)d, (void)n, (void)weight; }
static void on_check(void *data, pr_wall until) { (void)data, (void)until; }
static void on_quarantine(void *data, const struct sched_row *row, uint32_t losses) { (void)data, (void)row, (void)losses; }

static bool on_quota(void *data, struct pr_slice tenant, struct pr_slice destination, struct sched_quota *ret)
{
    (void)data;
    for (unsigned t = 0; t < TENANTS; t++)
        if (pr_slice_eq_str(tenant, tenants[t]))
            *ret = destination.len == 0 ? everywhere[t] : at_dest[t];
    return ret->connections != 0 || ret->rate_count != 0 || ret->budget != 0;
}

static bool on_warmup(void *data, const struct sched_dest_ref *dest, struct pr_buf *ret_name, uint32_t *ret_keeper)
{
    (void)data;
    pr_buf_str(ret_name, "new/other");
    *ret_keeper = 1;
    return dest->pool.len > 0;
}

static struct mail *mail_comes(struct shard *s, uint32_t flow)
{
    struct world *w = s->world;
    struct mail *m = &s->mails[s->n_mails];
    m->row = (struct sched_row){.flow = flow, .key = {now_of(w).wall.ms, s->n_mails + 1, 0}, .n_rcpts = 1, .size_bytes = 1000};
    m->filed = true;
    s->n_mails++;
    sched_row_filed(s->sched, now_of(w), &m->row);
    return m;
}

static void mail_ends(struct shard *s, struct mail *m)
{
    struct world *w = s->world;
    struct sched_result r = {.ref = m->issue.ref, .lane = s->connection};
    struct sched_decision d;
    uint32_t flow = m->row.flow;
    r.pending_left = s->n_mails < TRIES && w->ms < FAULTS_MS && chance(w, 5);
    r.unheard = r.pending_left && chance(w, 2);
    if (tenant_of(flow) == WARM ? r.unheard : r.pending_left)
        count(w, m, -1);
    if (sched_result(s->sched, now_of(s->world), &r, &d) != 0 || !d.current)
        broken(s->world, "a result is not current", s->id, m->issue.ref.msg_id);
    m->done = true;
    m->leased = false;
    sched_row_gone(s->sched, now_of(s->world), m->row.flow, &m->row.key);
    sched_result_done(s->sched, now_of(s->world), &r.ref, true);
    if (r.pending_left)
        (void)mail_comes(s, flow); /* as another one, so that all are in order of time */
}

static void shard_settle(struct shard *s)
{
    while (s->n_issued > 0) {
        struct sched_ref ref = s->issued[--s->n_issued];
        sched_commit_took(s->sched, is_far(s->world) ? WORK_MS / 2 : 1);
        sched_issue_done(s->sched, now_of(s->world), &ref, true);
    }
}

static void lane_start(struct shard *s, const struct sched_inventory_item *items, size_t n)
{
    struct pr_now now = now_of(s->world);
    sched_lane_up(s->sched, now, ++s->connection, s->holder, 1, 1000);
    sched_inventory(s->sched, now, s->connection, items, n, true);
    for (unsigned d = 0; d < DESTS; d++) {
        sched_credit(s->sched, now, s->connection, pr_slice_str(dests[d]), source_of(FREE), 1000000);
        sched_credit(s->sched, now, s->connection, pr_slice_str(dests[d]), source_of(WARM), 1000000);
    }
}

static void shard_start(struct shard *s)
{
    static const struct sched_actions actions = {.scan = on_scan, .issue = on_issue, .send_job = on_send, .cancel = on_cancel,
                                                 .free_lease = on_free, .demand = on_demand, .check = on_check,
                                                 .quarantine = on_quarantine, .quota = on_quota, .quota_ask = on_ask, .warmup = on_warmup};
    struct world *w = s->world;
    struct pr_now now = now_of(w);
    struct sched_inventory_item items[ROWS];
    size_t n = 0;
    if (s->sched == NULL) {
        struct sched_config c;
        sched_config_default(&c);
        c.shard = number_of(w, s->id);
        c.n_shards = SHARDS;
        s->sched = sched_new(&c, &actions, s);
    }
    sched_start(s->sched, now, ++s->term);
    for (uint32_t f = 1; f <= FLOWS; f++) {
        struct sched_flow_spec spec = {.flow = f, .tenant = pr_slice_str(tenants[tenant_of(f)]), .pool = source_of(tenant_of(f)),
                                       .class_ = is_urgent(f) ? MAIL_CLASS_TRANSACTIONAL : MAIL_CLASS_BULK,
                                       .destination = pr_slice_str(dests[dest_of(f)]), .cold = true};
        sched_flow_added(s->sched, now, &spec);
    }
    for (size_t i = 0; i < s->n_mails; i++) {
        const struct mail *m = &s->mails[i];
        struct sched_lease lease = {.row = m->row, .attempt_id = m->issue.ref.attempt_id, .holder = s->holder, .boot_id = 1};
        if (!m->leased)
            continue;
        sched_lease_found(s->sched, now, &lease);
        if (m->ends_ms != 0)
            items[n++] = (struct sched_inventory_item){.ref = m->issue.ref};
    }
    for (uint32_t k = 0; k < SHARDS; k++) {
        if (w->mutation == MUT_NO_FENCE)
            s->fence[k] = 0;
        else if (s->fence[k] != 0)
            sched_quota_keeper_known(s->sched, now, k, s->fence[k]);
    }
    sched_leases_done(s->sched, now);
    lane_start(s, items, n);
}

static void shard_step(struct shard *s)
{
    struct world *w = s->world;
    if (w->ms < s->away_until)
        return;
    if (s->away_until != 0) {
        s->away_until = 0;
        shard_start(s);
    }
    if (s->n_new < MAILS && w->ms < FAULTS_MS && chance(w, 8)) {
        s->n_new++;
        (void)mail_comes(s, flow_of((unsigned)pr_rng_below(&w->rng, LATE), chance(w, 2), chance(w, 4)));
    }
    for (size_t i = s->oldest; i < s->n_mails; i++) {
        struct mail *m = &s->mails[i];
        if (m->leased && !m->lost && m->ends_ms != 0 && m->ends_ms <= w->ms)
            mail_ends(s, m);
        if (m->by_ms != 0 && w->ms > m->by_ms)
            broken(w, "mail has not left in time; tenant and failure", tenant_of(m->row.flow), w->failure);
        s->oldest += m->done && i == s->oldest;
    }
    if (sched_deadline(s->sched).ms <= now_of(w).mono.ms)
        sched_tick(s->sched, now_of(w));
    sched_quotas_ask(s->sched, now_of(w));
    shard_settle(s);
    if (w->ms % 500 == 0)
        sched_check_invariants(s->sched);
    if (w->ms < FAULTS_MS && chance(w, 400)) {
        sched_stop(s->sched);
        s->away_until = w->ms + 1 + pr_rng_below(&w->rng, AWAY_MS);
    }
}

/* ---- keepers ---- */

static bool on_store(void *data, uint64_t id, const struct quota_spent *spent)
{
    struct keeper *k = data;
    bool warm = spent->warmup != NULL;
    if (k->storing_id[warm] != 0 || (k->world->ms < FAULTS_MS && chance(k->world, 20)))
        return false;
    k->storing_id[warm] = id;
    k->storing.spent[warm] = *spent;
    k->storing.spent[warm].name = pr_slice_str(warm ? "new/other" : "budget\x1d");
    if (warm)
        k->storing.warmup = *spent->warmup;
    return true;
}

static bool on_store_bounds(void *data, uint32_t shard, struct pr_slice bounds)
{
    struct keeper *k = data;
    shard = index_of(shard);
    memcpy(k->storing.bounds[shard], bounds.ptr, bounds.len);
    return k->storing.has_bounds[shard] = k->world->ms >= FAULTS_MS || !chance(k->world, 20);
}

static bool on_calendar(void *data, struct pr_slice name, struct quota_calendar *ret)
{
    (void)data, (void)name;
    *ret = (struct quota_calendar){.days = calendar, .n_days = PR_ARRAY_LEN(calendar), .first_day = FIRST_DAY};
    return true;
}

static void on_tell(void *data, struct pr_slice name, const struct warmup_record *r, uint64_t budget) { (void)data, (void)name, (void)r, (void)budget; }

/* What a replaced leader wants stored is not committed. */
static void store_step(struct world *w, struct keeper *k)
{
    struct rows unstored, *rows = k->at == k->shard ? &w->rows[k->shard] : &unstored;
    if (!chance(w, 3))
        return;
    for (int warm = 0; warm < 2; warm++) {
        uint64_t id = k->storing_id[warm];
        if (id == 0)
            continue;
        rows->spent[warm] = k->storing.spent[warm];
        if (warm)
            rows->warmup = k->storing.warmup;
        k->storing_id[warm] = 0;
        sched_quota_keeper_stored(k->core, now_of(w), id, rows->spent[warm].period, rows->spent[warm].spent, rows != &unstored);
    }
    for (uint32_t s = 0; s < SHARDS; s++) {
        if (!k->storing.has_bounds[s])
            continue;
        memcpy(rows->bounds[s], k->storing.bounds[s], QUOTA_PLACES);
        rows->has_bounds[s] = true;
        k->storing.has_bounds[s] = false;
        sched_quota_keeper_bounds_stored(k->core, now_of(w), number_of(w, s), rows != &unstored);
    }
}

static void read_rows(const struct world *w, struct keeper *k)
{
    static const char nothing[QUOTA_PLACES];
    const struct rows *rows = &w->rows[k->shard];
    for (int warm = 0; warm < 2 && w->mutation != MUT_FORGET_SPENT; warm++) {
        struct quota_spent row = rows->spent[warm];
        row.warmup = warm ? &rows->warmup : NULL;
        sched_quota_keeper_spent(k->core, &row);
    }
    for (uint32_t s = 0; s < SHARDS && w->mutation != MUT_ANY_BOUNDS; s++)
        if (rows->has_bounds[s])
            sched_quota_keeper_bounds(k->core, number_of(w, s), pr_slice(w->mutation == MUT_NO_BOUNDS ? nothing : rows->bounds[s], QUOTA_PLACES));
}

static void keeper_free(struct keeper *k)
{
    if (k != NULL)
        sched_quota_keeper_free(k->core);
    pr_free(k);
}

static void keeper_start(struct world *w, uint32_t shard)
{
    static const struct quota_keeper_actions actions = {.grant = on_grant, .store = on_store, .store_bounds = on_store_bounds, .calendar = on_calendar, .tell = on_tell};
    struct keeper *k = pr_new(struct keeper), *old = w->keepers[shard];
    keeper_free(w->keepers[SHARDS + shard]);
    w->keepers[SHARDS + shard] = old;
    if (old != NULL) {
        old->at = SHARDS + shard;
        old->ends_ms = w->ms + pr_rng_below(&w->rng, 4 * AWAY_MS);
    }
    *k = (struct keeper){.world = w, .shard = shard, .at = shard};
    w->keepers[shard] = k;
    k->core = sched_quota_keeper_new(shard, ++w->epochs[shard], has_further(w) ? 0 : SHARDS, now_of(w).mono, &actions, k);
    read_rows(w, k);
}

static void keepers_step(struct world *w)
{
    for (uint32_t i = 0; i < 2 * SHARDS; i++) {
        struct keeper *k = w->keepers[i];
        if (k == NULL)
            continue;
        if (i >= SHARDS && w->ms >= k->ends_ms) {
            keeper_free(k);
            w->keepers[i] = NULL;
            continue;
        }
        store_step(w, k);
        sched_quota_keeper_tick(k->core, now_of(w));
        if (w->ms % 500 == 0)
            sched_quota_keeper_check(k->core);
    }
    if (w->ms < FAULTS_MS && chance(w, 100))
        keeper_start(w, (uint32_t)pr_rng_below(&w->rng, SHARDS));
}

/* The shard stores the epoch of a keeper before it lists. */
static void grant_comes(struct shard *s, const struct quota_grant *g)
{
    uint64_t *fence = &s->fence[g->keeper];
    if (s->world->ms < s->away_until || s->away_until != 0 || g->epoch < *fence)
        return;
    if (g->epoch > *fence) {
        *fence = g->epoch;
        sched_quota_keeper_known(s->sched, now_of(s->world), g->keeper, g->epoch);
    } else {
        sched_quota_grant(s->sched, now_of(s->world), g);
    }
    shard_settle(s);
}

static void frames_step(struct world *w)
{
    size_t n = w->n_frames, kept = 0;
    if (n == 0)
        return;
    struct frame *now = pr_malloc(n * sizeof *now);
    size_t due = 0;
    for (size_t i = 0; i < n; i++) {
        if (w->frames[i].at_ms <= w->ms)
            now[due++] = w->frames[i];
        else
            w->frames[kept++] = w->frames[i];
    }
    w->n_frames = kept;
    for (size_t i = 0; i < due; i++) {
        struct frame *f = &now[i];
        for (size_t k = 0; f->ask && k < f->asked.n; k++)
            f->items[k].name.ptr = f->names[k];
        f->asked.items = f->items;
        f->granted.items = f->grants;
        if (!f->ask)
            grant_comes(&w->shards[index_of(f->granted.shard)], &f->granted);
        else if (w->keepers[f->to] != NULL)
            sched_quota_keeper_ask(w->keepers[f->to]->core, now_of(w), &f->asked);
    }
    pr_free(now);
}

/* ---- checks ---- */

static void check_slots(const struct world *w)
{
    unsigned busy[TENANTS][DESTS] = {{0}};
    for (unsigned s = 0; s < SHARDS; s++)
        for (size_t i = w->shards[s].oldest; i < w->shards[s].n_mails; i++) {
            const struct mail *m = &w->shards[s].mails[i];
            busy[tenant_of(m->row.flow)][dest_of(m->row.flow)] += !m->done && m->leased && m->begins_ms <= w->ms && m->ends_ms > w->ms;
        }
    for (unsigned t = 0; t < TENANTS; t++) {
        if (everywhere[t].connections != 0 && busy[t][0] + busy[t][1] > everywhere[t].connections)
            broken(w, "more on its way than the tenant may have", t, busy[t][0] + busy[t][1]);
        for (unsigned d = 0; d < DESTS; d++)
            if (at_dest[t].connections != 0 && busy[t][d] > at_dest[t].connections)
                broken(w, "more on its way than the tenant may have there", t, busy[t][d]);
    }
}

/* Some may come at once: what the rate allows in 100 ms, and one in its place. */
static void check_rate(const struct world *w, unsigned tenant)
{
    const struct sched_quota *q = &everywhere[tenant];
    const uint64_t *sent_ms = w->sent_ms[tenant];
    for (size_t i = 0; i < w->n_sent[tenant]; i++)
        for (size_t k = i + 1; k < w->n_sent[tenant]; k++)
            if ((k - i) * q->rate_per_ms > (sent_ms[k] - sent_ms[i] + 100 + 2 * STEP_MS) * q->rate_count)
                broken(w, "more has left than the rate allows", k - i, sent_ms[k] - sent_ms[i]);
}

/* Mail that is not done. timed: only that with a deadline. */
static size_t left(const struct world *w, bool timed)
{
    size_t n = 0;
    for (unsigned s = 0; s < SHARDS; s++)
        for (size_t i = w->shards[s].oldest; i < w->shards[s].n_mails; i++)
            n += timed ? w->shards[s].mails[i].by_ms != 0 : !w->shards[s].mails[i].done;
    return n;
}

/* ---- histories ---- */

static void run_for(struct world *w, uint64_t ms, uint64_t step_ms)
{
    for (uint64_t end = w->ms + ms; w->ms < end; w->ms += step_ms) {
        frames_step(w);
        for (unsigned s = 0; s < SHARDS; s++)
            shard_step(&w->shards[s]);
        keepers_step(w);
        check_slots(w);
    }
}

static void mailing(struct shard *s, unsigned tenant, unsigned n)
{
    for (unsigned i = 0; i < n; i++)
        (void)mail_comes(s, flow_of(tenant, 0, false));
}

static void login_code(struct world *w, unsigned tenant, uint64_t within_ms)
{
    mail_comes(&w->shards[1], flow_of(tenant, 0, true))->by_ms = w->ms + within_ms;
}

/* All that is on its way at shard 0 takes long. */
static void fail(struct world *w, enum failure failure)
{
    struct shard *s = &w->shards[0];
    w->failure = failure;
    for (size_t i = s->oldest; i < s->n_mails; i++) {
        struct mail *m = &s->mails[i];
        m->lost = m->leased && failure == LOST_LANE;
        if (m->leased && (m->begins_ms > w->ms || m->ends_ms <= w->ms)) /* it is not the first of its line */
            m->begins_ms = w->ms + SLOW_MS;
        if (m->leased)
            m->ends_ms = w->ms + SLOW_MS;
    }
    if (failure == DEAD_SHARD)
        s->away_until = UINT64_MAX;
    if (failure == LOST_LANE) {
        sched_lane_down(s->sched, now_of(w), s->connection);
        s->holder++;
        lane_start(s, NULL, 0);
    }
    for (uint32_t k = 0; k < SHARDS && w->seed / FAILURES % 2 != 0; k++)
        keeper_start(w, k);
}

static void second_part(struct world *w, enum failure failure)
{
    for (unsigned t = 0; t < LATE; t++)
        mailing(&w->shards[0], t, failure == NO_FAILURE ? 0 : 20);
    for (unsigned s = 0; s < SHARDS && failure == NO_FAILURE; s++)
        for (unsigned i = 0; i < 90; i++)
            (void)mail_comes(&w->shards[s], flow_of(i % 3 == 0 ? SLOTS : i % 3 == 1 ? RATE : LINES, i / 3 % DESTS, false));
    run_for(w, 300 + pr_rng_below(&w->rng, 300), STEP_MS);
    if (failure == NO_FAILURE) {
        login_code(w, RATE, 2 * WORK_MS + 100);
        login_code(w, SLOTS, 2 * WORK_MS + 100);
        login_code(w, LINES, 6 * WORK_MS + 100);
    } else {
        fail(w, failure);
        login_code(w, FREE, 100);
        login_code(w, LATE, 2000);
        login_code(w, WARM, 2000);
        login_code(w, BUDGET, 2000 + PERIOD_MS);
        mail_comes(&w->shards[1], flow_of(RATE, 1, true))->by_ms = w->ms + QUOTA_LOAN_MS + 2000;
        login_code(w, SLOTS, QUOTA_LOAN_MS + 2000);
    }
    run_for(w, 2000, STEP_MS);
    while (left(w, true) > 0)
        run_for(w, 1000, 10 * STEP_MS);
    run_for(w, 2000, 10 * STEP_MS);
    login_code(w, SLOTS, 2000); /* the lost part has not taken the tickets again */
    run_for(w, 2500, 10 * STEP_MS);
}

static uint64_t lent_ahead;

static void run_seed(void *data, uint64_t seed)
{
    struct world *w = pr_new(struct world);
    w->seed = seed;
    w->mutation = *(const enum mutation *)data;
    w->frames = pr_calloc(FRAMES, sizeof *w->frames);
    pr_rng_init(&w->rng, seed);
    for (uint32_t s = 0; s < SHARDS; s++) {
        w->shards[s].world = w;
        w->shards[s].id = s;
        w->shards[s].holder = 1;
        if (number_of(w, s) == FURTHER)
            w->shards[s].away_until = APPEARS_MS;
        else
            shard_start(&w->shards[s]);
        keeper_start(w, s);
    }
    run_for(w, FAULTS_MS + 2 * AWAY_MS + 2000, STEP_MS);
    while (left(w, false) > 0) {
        if (w->ms > CALM_MS)
            broken(w, "mail is stranded", left(w, false), 0);
        run_for(w, 500, STEP_MS);
    }
    second_part(w, (enum failure)(seed % FAILURES));
    check_rate(w, RATE);
    check_rate(w, AMPLE);
    lent_ahead += w->n_plenty;
    for (uint32_t i = 0; i < 2 * SHARDS; i++)
        keeper_free(w->keepers[i]);
    for (unsigned s = 0; s < SHARDS; s++)
        sched_free(w->shards[s].sched);
    pr_free(w->frames);
    pr_free(w);
}

int main(int argc, char **argv)
{
    uint64_t seeds = 60, from = 1;
    enum mutation mutation = MUT_NONE;
    bool all = true;
    for (int i = 1; i + 1 < argc; i += 2) {
        if (strcmp(argv[i], "--seeds") == 0)
            seeds = seeds_number(argv[i + 1]);
        else if (strcmp(argv[i], "--from") == 0)
            from = seeds_number(argv[i + 1]);
        for (int m = 0; strcmp(argv[i], "--mutate") == 0 && m < MUT_NR; m++)
            if (strcmp(argv[i + 1], mutation_names[m]) == 0)
                mutation = (enum mutation)m;
        all = all && strcmp(argv[i], "--seeds") == 0;
    }
    for (uint64_t s = from; s < from + seeds; s++)
        run_seed(&mutation, s);
    if (all && lent_ahead == 0) {
        fputs("no tickets were lent ahead\n", stderr);
        return 1;
    }
    for (enum mutation m = MUT_NONE + 1; all && m < MUT_NR; m++)
        if (!seeds_notice(run_seed, &m, 200)) {
            fprintf(stderr, "mutation %s is not caught\n", mutation_names[m]);
            return 1;
        }
    printf("%" PRIu64 " seeds are fine\n", seeds);
    return 0;
}
