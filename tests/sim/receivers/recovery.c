#include "tests/sim/receivers/recovery.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "tests/sim/receivers/sender.h"

enum { START_MS = 24 * HOUR_MS, MAILING = 1000000, JUDGED_S = 60, LEAST_PERCENT = 75 };

struct world {
    struct pr_rng rng;
    struct host host;
    struct sender *sender;
    uint64_t now_ms;
    uint32_t trickle_ms; /* the mean time between single messages; 0: there are none */
    bool traces;
};

static uint32_t between(struct world *w, uint32_t low, uint32_t high)
{
    return low + (uint32_t)pr_rng_below(&w->rng, high - low + 1);
}

static void pass(struct world *w, uint32_t seconds)
{
    enum { TICK_MS = 100 };
    for (uint32_t i = 0; i < seconds * (1000 / TICK_MS); i++) {
        if (w->trickle_ms != 0 && between(w, 1, w->trickle_ms) <= TICK_MS)
            sender_submit(w->sender, 1);
        w->now_ms += TICK_MS;
        sender_run(w->sender, w->now_ms);
    }
    if (w->traces) {
        printf("%llu ", (unsigned long long)(w->now_ms - START_MS) / 1000);
        sender_trace(w->sender);
    }
}

static void defer(struct world *w, uint32_t percent, uint32_t seconds)
{
    w->host.failing_percent = percent;
    pass(w, seconds);
    w->host.failing_percent = 0;
}

/* Compilers differ in the order in which they draw two arguments, and a seed must mean one world. */
static void fail_partly(struct world *w, uint32_t seconds) { defer(w, between(w, 20, 70), seconds); }

static void go_down(struct world *w, uint32_t seconds)
{
    w->host.down = true;
    pass(w, seconds);
    w->host.down = false;
}

static void trickle(struct world *w)
{
    w->trickle_ms = between(w, 500, 2000);
    pass(w, between(w, 45, 300));
}

static void begin_mailing(struct world *w)
{
    sender_submit(w->sender, MAILING);
    pass(w, 5U << between(w, 0, 7));
}

/* ---- the stories ---- */

static void login_codes(struct world *w)
{
    w->trickle_ms = between(w, 2000, 40000);
    pass(w, between(w, 60, 900));
}

static void hiccups(struct world *w)
{
    trickle(w);
    for (uint32_t n = between(w, 1, 4); n > 0; n--) {
        pass(w, between(w, 30, 120));
        defer(w, 100, between(w, 5, 15));
    }
    pass(w, between(w, 15, 60));
}

static void partial_failure(struct world *w)
{
    trickle(w);
    fail_partly(w, between(w, 10, 60));
    pass(w, between(w, 30, 60));
}

static void quiet_minutes(struct world *w)
{
    sender_submit(w->sender, between(w, 40, 100));
    pass(w, between(w, 20, 60));
    sender_submit(w->sender, between(w, 5, 8));
    defer(w, 100, 10);
    pass(w, between(w, 60, 280));
}

static void outage_in_trickle(struct world *w)
{
    trickle(w);
    defer(w, 100, between(w, 60, 150));
    pass(w, 90);
}

static void hiccup_in_mailing(struct world *w)
{
    begin_mailing(w);
    defer(w, 100, between(w, 5, 15));
    pass(w, 45);
}

static void outage_in_mailing(struct world *w)
{
    begin_mailing(w);
    defer(w, 100, between(w, 60, 150));
    pass(w, 180);
}

static void down_in_mailing(struct world *w)
{
    begin_mailing(w);
    go_down(w, between(w, 60, 150));
    pass(w, 180);
}

static void down_in_trickle(struct world *w)
{
    trickle(w);
    go_down(w, between(w, 5, 120));
    pass(w, 120);
}

static void partial_failure_in_mailing(struct world *w)
{
    begin_mailing(w);
    fail_partly(w, between(w, 10, 120));
    pass(w, 240);
}

static const struct story {
    const char *name;
    void (*tell)(struct world *w);
} stories[] = {
    {"login codes", login_codes},
    {"hiccups", hiccups},
    {"partial failure", partial_failure},
    {"quiet minutes", quiet_minutes},
    {"outage in a trickle", outage_in_trickle},
    {"hiccup in a mailing", hiccup_in_mailing},
    {"outage in a mailing", outage_in_mailing},
    {"down in a mailing", down_in_mailing},
    {"down in a trickle", down_in_trickle},
    {"partial failure in a mailing", partial_failure_in_mailing},
};

/* The messages that arrive in the minute after the story. NULL: nothing happens before the mailing. */
static uint64_t delivered_after(const struct story *story, uint64_t seed, bool has_rate, bool traces)
{
    struct world *w = pr_new(struct world);
    w->now_ms = START_MS;
    w->traces = traces;
    pr_rng_init(&w->rng, ~seed);
    host_init_relay(&w->host, seed, has_rate);
    w->sender = sender_new(&w->host, between(w, 1, 3), traces, START_MS);
    sender_empty_queue(w->sender);
    sender_start(w->sender, START_MS);
    if (story != NULL)
        story->tell(w);
    if (story != NULL && between(w, 1, 4) == 1)
        sender_kill_gate(w->sender);
    uint64_t before = w->host.delivered;
    sender_submit(w->sender, MAILING);
    pass(w, JUDGED_S);
    uint64_t delivered = w->host.delivered - before;
    sender_stop(w->sender);
    sender_free(w->sender);
    pr_free(w);
    return delivered;
}

bool recovery_run(uint64_t seed, bool traces)
{
    const struct story *story = &stories[seed % PR_ARRAY_LEN(stories)];
    bool has_rate = seed / PR_ARRAY_LEN(stories) % 2 == 1;
    uint64_t usual = delivered_after(NULL, seed, has_rate, false);
    uint64_t percent = 100 * delivered_after(story, seed, has_rate, traces) / (usual + 1);
    printf("seed %3llu %3llu %% of %4llu messages: %s, %s%s\n", (unsigned long long)seed, (unsigned long long)percent,
           (unsigned long long)usual, story->name, has_rate ? "rate limit" : "no rate limit",
           percent < LEAST_PERCENT ? "; TOO SLOW" : "");
    return percent >= LEAST_PERCENT;
}
