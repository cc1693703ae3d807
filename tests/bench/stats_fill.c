/* stats_fill DATABASE TENANTS SIZE_MIB: writes 400 days of statistics into shard 0 of a stopped scheduler, for
 * statistics_speed.py. One period of each length is counted and bounded as usual, and stored for all such periods. */
#include <stdio.h>
#include <time.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/rng.h"
#include "scheduler/stats/core/tally.h"
#include "scheduler/stats/stored.h"
#include "scheduler/storage/store/kv_rocks.h"

enum { PROVIDERS = 6, SOURCES = 32, REFUSALS = 40, DAY_S = 86400 };

struct filling {
    struct kv *kv;
    struct pr_rng rng;
    struct stats_catalog catalog;
    uint64_t tenants, size_bytes, now_s;
};

/* A tenant uses two sources, and starts a campaign in each eight days. */
static void add_outcome(struct filling *f, struct stats_tally *t, unsigned tenant, uint64_t period_s, uint64_t messages)
{
    static const char *const providers[PROVIDERS] = {"google", "outlook", "microsoft365", "yahoo", "apple", ""};
    char name[32], campaign[32], source[32], domain[48], reply[160];
    bool refused = pr_rng_below(&f->rng, 10) == 0;
    (void)snprintf(name, sizeof name, "tenant-%u", tenant);
    (void)snprintf(campaign, sizeof campaign, "news-%u-%u", tenant,
                   (unsigned)pr_rng_below(&f->rng, 1 + period_s / 8 / DAY_S));
    (void)snprintf(source, sizeof source, "ip%u", (tenant + (unsigned)pr_rng_below(&f->rng, 2)) % SOURCES);
    (void)snprintf(domain, sizeof domain, "mail.tenant-%u.example", tenant);
    (void)snprintf(
        reply, sizeof reply,
        "421 4.7.%u Mail from <ip> is deferred for now, because there is too much of it. Try again later. <id>",
        (unsigned)pr_rng_below(&f->rng, REFUSALS));
    const struct stats_outcome o = {.time_s = f->now_s,
                                    .names.of = {pr_slice_str(name),
                                                 pr_slice_str(providers[pr_rng_below(&f->rng, PROVIDERS)]),
                                                 pr_slice_str(campaign), pr_slice_str(source), pr_slice_str(domain),
                                                 pr_slice_str(tenant % 3 == 0 ? "transactional" : "bulk")},
                                    .counts = {messages + refused, messages, refused * messages, refused},
                                    .delay_ms = 300 + pr_rng_below(&f->rng, refused ? 3600000 : 3000),
                                    .failure = PR_FAILURE_RATE,
                                    .pattern = pr_slice_str(reply)};
    sched_stats_tally_outcome(t, &o);
}

/* The n-th tenant sends a million messages a day, divided by n. */
static struct stats_cells count_period(struct filling *f, uint64_t period_s)
{
    struct stats_tally t = {0};
    struct stats_cells cells = {0};
    struct stats_fact fact;
    for (unsigned tenant = 1; tenant <= f->tenants; tenant++) {
        uint64_t messages = (1000000 * period_s / tenant + pr_rng_below(&f->rng, DAY_S)) / DAY_S,
                 parts = PR_MIN(messages, 60);
        for (uint64_t i = 0; i < parts; i++)
            add_outcome(f, &t, tenant, period_s, messages / parts);
    }
    sched_stats_cells_sort(&t.cells);
    for (size_t i = 0; i < t.cells.n && sched_stats_fact_read(t.cells.items[i].key, &fact); i++)
        sched_stats_cells_add_fact(&cells, &fact, t.cells.items[i].figures, &t.key);
    sched_stats_tally_fini(&t);
    sched_stats_cells_sort(&cells);
    return cells;
}

static void put(struct filling *f, struct pr_slice key, const struct pr_buf *value)
{
    struct kv_batch *batch = f->kv->ops->batch_new(f->kv);
    f->kv->ops->batch_put(batch, STATS_FAMILY, key, pr_buf_slice(value));
    pr_assert(f->kv->ops->write(f->kv, batch) == 0);
    f->kv->ops->batch_free(batch);
}

static void fill_tier(struct filling *f, enum stats_tier tier)
{
    struct stats_segment s = {.tier = tier, .state = tier + 1 == STATS_TIERS ? STATS_OPEN : STATS_ROLLED_UP};
    uint64_t period_s = sched_stats_period_s(tier), horizon_s = sched_stats_horizon_s(tier, f->now_s);
    struct stats_cells cells = count_period(f, period_s);
    struct pr_buf key = {0}, page = {0};
    s.limit_bytes = sched_stats_segment_limit(&s, f->size_bytes);
    s.trimmed = sched_stats_cells_trim(&cells, s.limit_bytes);
    for (s.start_s = sched_stats_period_start(tier, horizon_s); s.start_s <= f->now_s; s.start_s += period_s) {
        s.serial = ++f->catalog.last_serial;
        s.state = s.start_s + period_s > f->now_s ? STATS_OPEN : s.state;
        s.bytes = 0;
        for (size_t i = 0; i < cells.n; s.bytes += page.len) {
            i = sched_stats_cells_page(&cells, i, STATS_PAGE_BYTES, &page);
            pr_stats_page_key(s.serial, cells.items[i - 1].key, &key);
            put(f, pr_buf_slice(&key), &page);
        }
        sched_stats_catalog_add(&f->catalog, s);
    }
    printf("periods of %llu s: %zu cells, %llu KiB, trimmed cubes %#x\n", (unsigned long long)period_s, cells.n,
           (unsigned long long)s.bytes >> 10, s.trimmed);
    sched_stats_cells_fini(&cells);
    pr_buf_fini(&key);
    pr_buf_fini(&page);
}

int main(int argc, char **argv)
{
    struct kv_rocks_settings settings;
    struct filling f = {.now_s = (uint64_t)time(NULL)};
    struct pr_buf text = {0};
    pr_kv_rocks_settings_default(&settings);
    if (argc != 4 || pr_parse_u64(pr_slice_str(argv[2]), 1000000, &f.tenants) != 0 ||
        pr_parse_u64(pr_slice_str(argv[3]), 65536, &f.size_bytes) != 0 ||
        pr_kv_rocks_open(argv[1], &settings, &f.kv, &text) != 0) {
        (void)fprintf(stderr, "usage: stats_fill DATABASE TENANTS SIZE_MIB\n%s\n", pr_buf_cstr(&text));
        return 2;
    }
    f.size_bytes <<= 20;
    pr_rng_init(&f.rng, 1);
    for (int tier = STATS_TIERS - 1; tier >= 0; tier--)
        fill_tier(&f, (enum stats_tier)tier);
    sched_stats_catalog_encode(&f.catalog, &text);
    struct pr_buf key = {0};
    put(&f, pr_stats_catalog_key(&key), &text);
    pr_buf_fini(&key);
    kv_close(f.kv);
    sched_stats_catalog_fini(&f.catalog);
    pr_buf_fini(&text);
    return 0;
}
