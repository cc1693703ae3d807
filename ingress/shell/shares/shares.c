#include "ingress/shell/shares/shares.h"

#include <pthread.h>
#include <uv.h>

#include "common/base/alloc.h"
#include "common/base/shares/fair.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"

enum { HALF_LIFE_MS = 100, SLOW_PART = 16, SMALL_BYTES = 160 << 10, SLOTS_PER_WORKER = 1024, SLOT_BYTES = 16 << 10 };
enum { RIVALS_MS = 60000 };

struct shares {
    const struct budget *budget;
    struct pr_log *log;
    uint64_t workers, processors;
    _Atomic uint64_t first_tenant; /* a hash; 0: none has come yet */
    _Atomic bool several;
    _Atomic uint64_t last_tenant, rivals_until_ms; /* the operator is a rival too */
    _Atomic uint64_t slow_until_ms;
    pthread_mutex_t lock;
    struct pr_fair of[SHARE_NR];
};

struct shares *ing_shares_new(const struct budget *budget, struct pr_log *log, unsigned workers)
{
    struct shares *s = pr_new(struct shares);
    *s = (struct shares){.budget = budget, .log = log, .workers = workers, .processors = uv_available_parallelism()};
    pthread_mutex_init(&s->lock, NULL);
    for (unsigned i = 0; i < SHARE_NR; i++)
        pr_fair_init(&s->of[i], i < SHARE_HELD_NR ? 0 : HALF_LIFE_MS);
    return s;
}

void ing_shares_free(struct shares *s)
{
    if (s == NULL)
        return;
    for (unsigned i = 0; i < SHARE_NR; i++)
        pr_fair_fini(&s->of[i]);
    pthread_mutex_destroy(&s->lock);
    pr_free(s);
}

void ing_shares_expect_several(struct shares *s) { s->several = true; }

void ing_shares_slow_down(struct shares *s, pr_mono until)
{
    if (until.ms > s->slow_until_ms)
        s->slow_until_ms = until.ms;
}

void ing_share_begin(struct share_use *u, struct shares *s, struct pr_slice tenant)
{
    uint64_t first = 0, hash = pr_hash(tenant, 0) | 1, last = atomic_exchange(&s->last_tenant, hash);
    if (last != 0 && last != hash)
        s->rivals_until_ms = pr_clock_now().mono.ms + RIVALS_MS;
    if (tenant.len == 0 || pr_slice_eq_str(tenant, "default"))
        return;
    if (!atomic_compare_exchange_strong(&s->first_tenant, &first, hash) && first != hash)
        s->several = true;
    *u = (struct share_use){s, pr_slice(pr_memdup(tenant.ptr, tenant.len), tenant.len), .slice_us = SHARE_SLICE_US,
                            .since = pr_clock_now().mono};
}

void ing_share_end(struct share_use *u)
{
    if (u->shares == NULL)
        return;
    pthread_mutex_lock(&u->shares->lock);
    for (unsigned i = 0; i < SHARE_HELD_NR; i++)
        pr_fair_return(&u->shares->of[i], u->tenant, u->held[i]);
    pthread_mutex_unlock(&u->shares->lock);
    pr_free((void *)(uintptr_t)u->tenant.ptr);
    *u = (struct share_use){0};
}

bool ing_share_applies(const struct share_use *u) { return u->shares != NULL && u->shares->several; }

const char *ing_share_blame(const struct share_use *u, enum share_resource resource)
{
    static const char *const names[SHARE_NR] = {
        [SHARE_CONNECTIONS] = "SMTP connections",  [SHARE_REQUESTS] = "HTTP submissions",
        [SHARE_MEMORY] = "ingress memory",         [SHARE_SLOTS] = "messages in transit",
        [SHARE_SMTP_TIME] = "SMTP processor time", [SHARE_HTTP_TIME] = "HTTP processor time",
    };
    pr_problem_over_share(u->shares->log, u->tenant, names[resource]);
    return names[resource];
}

/* ---- what is held ---- */

static bool admits(const struct share_use *u, enum share_resource resource, uint64_t amount, uint64_t capacity)
{
    const struct pr_fair *f = &u->shares->of[resource];
    uint64_t more = amount - u->held[resource];
    if (pr_fair_admits(f, u->tenant, more, capacity)) /* it grants every tenant one, and connections must remain */
        return resource != SHARE_REQUESTS || pr_fair_total(f) < 2 * capacity - capacity / 4;
    if (resource != SHARE_MEMORY)
        return false;
    /* Small messages have a further quarter in equal parts. The largest message allowed must fit when all is quiet. */
    return amount <= SMALL_BYTES ? pr_fair_used(f, u->tenant) + more <= pr_fair_floor(f, capacity / 2)
                                 : pr_fair_total(f) - u->held[resource] <= capacity / 8;
}

static bool hold(struct share_use *u, enum share_resource resource, uint64_t amount, uint64_t capacity)
{
    struct shares *s = u->shares;
    uint64_t held = u->held[resource];
    if (amount == held)
        return true;
    pthread_mutex_lock(&s->lock);
    bool admitted = amount < held || !ing_share_applies(u) || admits(u, resource, amount, capacity);
    if (amount < held)
        pr_fair_return(&s->of[resource], u->tenant, held - amount);
    else if (admitted)
        pr_fair_take(&s->of[resource], u->tenant, amount - held);
    pthread_mutex_unlock(&s->lock);
    u->held[resource] = admitted ? amount : held;
    return admitted;
}

bool ing_share_memory(struct share_use *u, uint64_t bytes)
{
    return u->shares == NULL || hold(u, SHARE_MEMORY, bytes, budget_ceiling(u->shares->budget, false) / 8 * 7);
}

bool ing_share_slots(struct share_use *u, uint64_t messages, uint64_t bytes)
{
    return u->shares == NULL ||
           hold(u, SHARE_SLOTS, messages + bytes / SLOT_BYTES, u->shares->workers * SLOTS_PER_WORKER);
}

bool ing_share_request(struct share_use *u, uint64_t capacity)
{
    return u->shares == NULL || hold(u, SHARE_REQUESTS, 1, capacity);
}

/* Connections last long, so a small tenant cannot wait for a large one to end some. */
bool ing_share_connection(struct share_use *u, uint64_t left, uint64_t capacity, struct pr_buf *out_evict)
{
    struct shares *s = u->shares;
    if (s == NULL)
        return true;
    struct pr_fair *f = &s->of[SHARE_CONNECTIONS];
    pthread_mutex_lock(&s->lock);
    uint64_t used = pr_fair_used(f, u->tenant) + 1, small = pr_fair_floor(f, capacity) + 1;
    bool is_short = ing_share_applies(u) && left <= capacity / 4;
    bool admitted = !is_short || used <= small || used <= pr_fair_limit(left, capacity);
    struct pr_slice largest = admitted && is_short && left <= capacity / 8 ? pr_fair_largest(f) : u->tenant;
    if (pr_fair_used(f, largest) > PR_MAX(used, small))
        pr_buf_add(out_evict, largest);
    if (admitted)
        pr_fair_take(f, u->tenant, 1);
    pthread_mutex_unlock(&s->lock);
    u->held[SHARE_CONNECTIONS] = admitted;
    return admitted;
}

/* ---- what is spent ---- */

/* A slice is charged in advance, or all that wait would start at once. Time that nobody uses is lost, so none is kept
 * for tenants that do not send. */
bool ing_share_time(struct share_use *u, enum share_resource resource, uint64_t spent_us)
{
    struct shares *s = u->shares;
    if (spent_us < u->slice_us) {
        u->slice_us -= spent_us;
        return true;
    }
    struct pr_fair *f = &s->of[resource];
    uint64_t half_processors = resource == SHARE_SMTP_TIME ? 2 * s->workers : s->processors;
    uint64_t now_ms = pr_clock_now().mono.ms, part = now_ms < s->slow_until_ms ? SLOW_PART : 1;
    pthread_mutex_lock(&s->lock);
    pr_fair_age(f, now_ms);
    pr_fair_take(f, u->tenant, spent_us - u->slice_us);
    bool alone = part == 1 && now_ms >= s->rivals_until_ms && pr_fair_used(f, u->tenant) == pr_fair_total(f);
    bool admitted = alone || pr_fair_admits(f, u->tenant, SHARE_SLICE_US, half_processors * HALF_LIFE_MS * 1000 / part);
    u->slice_us = admitted ? SHARE_SLICE_US : 0;
    pr_fair_take(f, u->tenant, u->slice_us);
    pthread_mutex_unlock(&s->lock);
    if (!admitted && spent_us > 0)
        ing_share_blame(u, resource);
    return admitted;
}
