#include "tests/sim/receivers/small.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/alloc.h"
#include "tests/sim/receivers/sender.h"

enum {
    START_MS = 24 * HOUR_MS,
    TICK_MS = 100,
    BURST_EVERY_MS = 4000,
    CODE_EVERY_MS = 10000,
    SUBMITTED_PER_HOUR = 48000
};

/* The first quota is used up before anything shows a limit, so no sender gets a code through until it is renewed. */
enum { UNAVOIDABLE_MS = MINUTE_MS + 7000 };

enum load { AT_ONCE, SUBMITTED, STEADY, IN_BURSTS, LOAD_NR };

struct figures {
    double share, refusals, late; /* of the capacity, the deliveries and the codes */
    double shown;                 /* the part of the time after the first cut in which the learned rate was right */
};

static const char *const countings[COUNTING_NR] = {"bucket", "fixed window", "leaky mean", "strict mean",
                                                   "sliding window"};

static bool is_near(uint32_t shown, uint32_t limit) { return shown >= limit / 3 * 2 && shown <= limit / 2 * 3; }

static struct figures mail(struct sender *s, struct host *h, enum load load, uint64_t begins_ms, uint64_t seconds)
{
    uint64_t per_hour = load >= STEADY ? h->per_hour * 6 / 5 : SUBMITTED_PER_HOUR, submitted = 0, before = h->delivered;
    unsigned codes = 0, late_before = 0, looks = 0, right = 0;
    for (uint64_t ms = 0; ms < seconds * 1000; ms += TICK_MS) {
        uint64_t due = load == AT_ONCE ? SUBMITTED_PER_HOUR : ms * per_hour / HOUR_MS;
        if (load == IN_BURSTS && pr_rng_below(&h->rng, BURST_EVERY_MS / TICK_MS) != 0)
            due = submitted;
        sender_submit(s, (uint32_t)(due - submitted));
        submitted = due;
        if (ms % CODE_EVERY_MS == 0 && ms + CODE_LATE_MS < seconds * 1000) {
            sender_submit_code(s);
            codes++;
        }
        sender_run(s, begins_ms + ms + TICK_MS);
        late_before = ms < UNAVOIDABLE_MS ? sender_codes(s).late : late_before;
        if (ms >= 2 * (uint64_t)MINUTE_MS && sender_learned_rate(s) != 0) {
            looks++;
            right += is_near(sender_learned_rate(s), h->per_hour);
        }
    }
    double delivered = (double)(h->delivered - before);
    return (struct figures){delivered * 3600 / (double)(seconds * h->per_hour), (double)h->refusals / delivered,
                            (double)(sender_codes(s).late - late_before + sender_codes(s).waiting) / codes,
                            looks == 0 ? 1 : (double)right / looks};
}

static struct figures run_world(uint64_t seed, uint64_t seconds, bool traces)
{
    static const char *const loads[LOAD_NR] = {"at once", "submitted", "steady", "in bursts"};
    struct pr_rng rng;
    pr_rng_init(&rng, ~seed);
    struct host *h = pr_new(struct host);
    host_init_small(h, seed);
    enum load load = (enum load)(seed / COUNTING_NR % LOAD_NR);
    uint64_t now_ms = START_MS, earlier_codes = pr_rng_below(&rng, 3) == 0 ? 1 + pr_rng_below(&rng, 12) : 0;
    struct sender *s = sender_new(h, 1 + (uint32_t)pr_rng_below(&rng, 3), traces, now_ms);
    sender_empty_queue(s);
    sender_retry_mail(s);
    sender_start(s, now_ms);
    for (uint64_t i = 0; i < earlier_codes; i++) {
        sender_submit_code(s);
        sender_run(s, now_ms += CODE_EVERY_MS);
    }
    const struct figures x = mail(s, h, load, now_ms, seconds);
    printf("seed %3llu %3.0f %%, %3.0f refusals in 1,000, %2.0f %% late codes, rate shown right %3.0f %% of the time; "
           "%u a minute, %s, %s, after %llu codes%s\n",
           (unsigned long long)seed, 100 * x.share, 1000 * x.refusals, 100 * x.late, 100 * x.shown, h->per_hour / 60,
           countings[h->counting], loads[load], (unsigned long long)earlier_codes,
           host_gives_no_reason(h) ? "; it gives no reason" : "");
    sender_stop(s);
    sender_free(s);
    pr_free(h);
    return x;
}

static int by_share(const void *a, const void *b)
{
    double x = ((const struct figures *)a)->share, y = ((const struct figures *)b)->share;
    return (x > y) - (x < y);
}

bool small_run(uint64_t from, uint64_t seeds, uint64_t every, uint64_t seconds, bool traces)
{
    struct figures *all = pr_calloc(seeds, sizeof *all), mean = {0};
    for (uint64_t i = 0; i < seeds; i++) {
        all[i] = run_world(from + i * every, seconds, traces);
        mean.refusals += all[i].refusals / (double)seeds;
        mean.late += all[i].late / (double)seeds;
        mean.shown += all[i].shown / (double)seeds;
    }
    qsort(all, seeds, sizeof *all, by_share);
    double median = all[seeds / 2].share, low = all[seeds / 10].share, worst = all[0].share;
    pr_free(all);
    printf("share of the capacity: median %.0f %%, worst %.0f %%; refusals in 1,000 messages: mean %.2f; "
           "%.1f %% late codes; rate shown right %.0f %% of the time\n",
           100 * median, 100 * worst, 1000 * mean.refusals, 100 * mean.late, 100 * mean.shown);
    return median >= 0.95 && low >= 0.88 && worst >= 0.3 && mean.refusals <= 0.06 && mean.late <= 0.03 &&
           mean.shown >= 0.8;
}
