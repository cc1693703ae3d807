/* It keeps no position in memory. A count that starts from an outdated one is refused when it is applied. */
#include "scheduler/stats/statistics.h"

#include "common/base/alloc.h"
#include "common/net/problems.h"
#include "common/sys/clock.h"
#include "scheduler/events/follower.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/writes.h"
#include "scheduler/state/published.h"
#include "scheduler/stats/merger.h"
#include "scheduler/stats/waiting.h"
#include "scheduler/storage/queue/event_read.h"

enum {
    PAUSE_MS = 1000,
    PAUSE_PER_SHARD_MS = 50, /* every node applies every count */
    BUSY_PAUSE_MS = 2,
    COMMIT_MS = 3000,
    JOURNAL_MS = 30000,
    BACKOFFS_MS = 5000,
    WAITING_MS = 5000,
    WAITING_MAX_MS = STATS_WAITING_VALID_S * 1000 / 4,
    WAITING_REST_FACTOR = 30, /* the pause grows with the time that the count took */
    WAITING_BYTES_PER_MS = 4, /* and with what it sent to all nodes */
    BEHIND_MS = 300000,
    PROBLEM_MS = 60000,
};

struct statistics {
    struct event_node node;
    struct follower follower;
    _Atomic bool counts_tags;

    /* Of the thread. */
    struct stats_counter counter;
    pr_mono counted, journal_merged, backoffs_counted, waiting_due;
    bool has_backlog;
};

static int add(struct statistics *x, struct cmd_stats c)
{
    return sched_write(x->node.writes, 0, &(struct cmd){.type = CMD_STATS, .stats = c}, COMMIT_MS, NULL);
}

static int count_events(struct statistics *x, uint32_t shard, uint64_t from)
{
    struct replicas *shards = x->node.shards;
    struct cmd_stats c;
    bool more = false;
    sched_usage_init(&x->counter.usage, x->follower.config);
    int rc = sched_stats_count_events(&x->counter, shards, shard, from, &c, &more);
    if (rc == 0)
        rc = sched_usage_attach(&x->counter.usage, sched_shard_stage(shards->of[0]), sched_shard_log(shards, shard),
                                pr_clock_now().wall, &c);
    /* A damaged shard reports itself, and must not hold up the others. */
    bool has_news = rc == 0 && (c.to > c.from || c.usage.len > 0);
    rc = has_news ? add(x, c) : 0;
    sched_usage_fini(&x->counter.usage);
    x->has_backlog = x->has_backlog || (has_news && rc == 0 && more);
    return rc;
}

static int count_backoffs(struct statistics *x, struct shard *home)
{
    struct silences l = {.map = {0}};
    (void)!sched_silences_read(&l, sched_shard_stage(home), sched_shard_ahead_ms(home));
    struct cmd_stats c = sched_stats_count_backoffs(&x->counter, &l, pr_clock_now().wall.ms / 1000);
    sched_silences_fini(&l);
    return c.bytes.len == 0 ? 0 : add(x, c);
}

static int check_room(struct stage *zero)
{
    struct stats_head head;
    struct stats_catalog catalog;
    int rc = sched_stats_read_catalog(zero, &head, &catalog);
    bool full = rc == 0 && head.journal_end - catalog.journal_from >= STATS_JOURNAL_MAX_BYTES;
    sched_stats_catalog_fini(&catalog);
    return full ? PR_EAGAIN : rc;
}

static void check_lag(struct statistics *x, struct shard *s, uint64_t next, int error)
{
    struct event_mark oldest;
    uint64_t now_ms = sched_shard_stored_now_ms(s);
    if (pr_events_mark(sched_shard_stage(s), EVENT_BY_NUMBER, next, &oldest) != 0 || oldest.time_ms == 0 ||
        oldest.time_ms + BEHIND_MS > now_ms)
        return;
    const char *why = error == 0           ? "they are catching up"
                      : error == PR_EAGAIN ? "the leader of shard 0 cannot merge them fast enough"
                                           : "shard 0 cannot be read or written";
    pr_problem(x->node.log, PR_PROBLEM_STATISTICS_BEHIND, PR_SLICE_LIT("statistics"), PROBLEM_MS,
               "The statistics are %llu minutes behind: %s. Mail is not affected.",
               (unsigned long long)((now_ms - oldest.time_ms) / 60000), why);
}

static void count(struct statistics *x, pr_mono now)
{
    struct replicas *shards = x->node.shards;
    struct event_position at;
    int rc = sched_position_read(shards->of[0], POSITION_OF_STATISTICS, &at);
    if (rc == 0 || rc == PR_ENOTFOUND)
        rc = check_room(sched_shard_stage(shards->of[0]));
    bool with_backoffs = pr_mono_since(now, x->backoffs_counted) >= BACKOFFS_MS;
    x->backoffs_counted = with_backoffs ? now : x->backoffs_counted;
    x->counted = now;
    x->has_backlog = false;
    for (uint32_t i = 0; i < shards->end; i++) {
        if (!sched_replicas_leads(shards, i))
            continue;
        if (rc == 0)
            rc = count_events(x, i, at.next[i]);
        if (rc == 0 && with_backoffs && i < shards->homes)
            rc = count_backoffs(x, shards->of[i]);
        if (rc != 0 || x->has_backlog)
            check_lag(x, shards->of[i], at.next[i], rc);
    }
}

/* Returns the octets written. */
static size_t store_waiting(struct statistics *x, uint32_t shard, struct pr_slice page)
{
    struct pr_arena arena = {0};
    uint64_t now_s = pr_clock_now().wall.ms / 1000;
    const struct pr_row row = {ROW_WAITING, pr_arena_format(&arena, "%u", shard), .gone = page.len == 0,
                               .waiting = {now_s, page}};
    struct pr_row old = row;
    bool found = pr_row_read(sched_shard_stage(x->node.shards->of[0]), &old, &arena) != PR_ENOTFOUND;
    bool is_news =
        !pr_slice_eq(old.waiting.page, page) || (found && now_s - old.waiting.counted_s > STATS_WAITING_VALID_S / 4);
    if (is_news)
        (void)!sched_write_row(x->node.writes, 0, &row, COMMIT_MS);
    pr_arena_fini(&arena);
    return is_news ? page.len : 0;
}

static void count_waiting(struct statistics *x)
{
    struct replicas *shards = x->node.shards;
    struct silences backoffs = {.map = {0}};
    struct pr_buf page = {0};
    uint64_t pause_ms = WAITING_MS;
    for (uint32_t i = 0; i < shards->homes; i++) {
        if (sched_replicas_has(shards, i))
            (void)!sched_silences_read(&backoffs, sched_shard_stage(shards->of[i]), 0);
        else
            (void)!sched_published_silences(&backoffs, sched_shard_stage(shards->of[0]), i,
                                            sched_shard_stored_now_ms(shards->of[0]), 0);
    }
    for (uint32_t i = 0; i < shards->end; i++) {
        pr_mono start = pr_clock_now().mono;
        if (!sched_replicas_leads(shards, i) ||
            sched_stats_count_waiting(&x->counter, shards->of[i], &backoffs, &page) != 0)
            continue;
        pause_ms += page.len == 0 ? 0 : WAITING_REST_FACTOR * pr_mono_since(pr_clock_now().mono, start);
        pause_ms += store_waiting(x, i, pr_buf_slice(&page)) / WAITING_BYTES_PER_MS;
    }
    x->waiting_due = pr_mono_add(pr_clock_now().mono, PR_MIN(pause_ms, (uint64_t)WAITING_MAX_MS));
    sched_silences_fini(&backoffs);
    pr_buf_fini(&page);
}

static int commit_here(void *data, const struct cmd *c) { return sched_events_write(data, c, COMMIT_MS); }

/* True if it has done something. */
static bool merge(struct statistics *x, struct shard *zero)
{
    struct pr_now now = pr_clock_now();
    uint64_t stored_ms = sched_shard_stored_now_ms(zero);
    const struct stats_merger m = {.zero = sched_shard_stage(zero),
                                   .size_bytes = x->follower.config->statistics.size_bytes,
                                   .memory_bytes = x->follower.config->budget.memory_bytes,
                                   .now_s = now.wall.ms / 1000,
                                   .safe_now_s = PR_MIN(now.wall.ms, stored_ms) / 1000,
                                   .random = pr_random_seed(),
                                   .journal_is_due = pr_mono_since(now.mono, x->journal_merged) >= JOURNAL_MS,
                                   .commit = commit_here,
                                   .data = zero};
    int rc = sched_stats_merge_step(&m);
    if (rc != 0 && m.journal_is_due)
        x->journal_merged = now.mono;
    return rc == 0;
}

static uint64_t work(void *data)
{
    struct statistics *x = data;
    struct replicas *shards = x->node.shards;
    pr_mono now = pr_clock_now().mono;
    if (!x->follower.config->statistics.enabled || !sched_replicas_has(shards, 0) || sched_shard_is_lost(shards->of[0]))
        return PAUSE_MS;
    x->counter.shards = shards;
    x->counter.counts_tags = x->counts_tags;
    x->counter.rules = x->follower.rules;
    if (x->has_backlog ||
        pr_mono_since(now, x->counted) >= PR_MAX(PAUSE_MS / 2, (uint64_t)shards->end * PAUSE_PER_SHARD_MS))
        count(x, now);
    if (now.ms >= x->waiting_due.ms)
        count_waiting(x);
    bool merged = sched_replicas_leads(shards, 0) && merge(x, shards->of[0]);
    return merged || x->has_backlog ? BUSY_PAUSE_MS : PAUSE_MS;
}

void sched_statistics_tend(struct statistics **x, struct event_node node, struct pr_config *config, bool counts_tags)
{
    static const struct follower_ops ops = {.thread_name = "statistics", .needs_rules = true, .read = work};
    if (node.shards->homes == 0)
        return;
    if (*x == NULL) {
        *x = pr_new(struct statistics);
        (*x)->node = node;
        sched_follower_init(&(*x)->follower, &ops, *x, node.shards);
    }
    (*x)->counts_tags = counts_tags;
    if (!sched_follower_tend(&(*x)->follower, config, config->statistics.enabled))
        pr_problem(node.log, PR_PROBLEM_STATISTICS_BEHIND, PR_SLICE_LIT("statistics"), PROBLEM_MS,
                   "Nothing is counted, because no thread can be started. Raise the limit on tasks.");
}

void sched_statistics_stop(struct statistics *x)
{
    if (x == NULL)
        return;
    sched_follower_fini(&x->follower);
    sched_stats_counter_fini(&x->counter);
    pr_free(x);
}
