/* The gate's controller against receivers with hidden limits. Each seed is a world: a mailing on each of three days,
 * with kills of the gate and of deliverers. The share of the capacity counts from the first connection; refusals count
 * on the last day.
 *
 *   sim_receivers [--from SEED] [--seeds N] [--sources MOST] [--least SOURCES]
 *                 [--first SECONDS] [--outage SECONDS] [--trace SECONDS] [--small 1|2] [--every STEP] [--steady N]
 *   sim_receivers --recovery 1 [--from SEED] [--seeds N] [--every STEP] [--trace 1]
 *
 * --recovery has the worlds of receivers/recovery.h instead.
 * --small 1 has those of receivers/small.h, and 2 only servers with a connection rate.
 * --steady, with --sources 1, submits N messages a second. Without it, the queue is always full.
 * --every 8 stays with one kind of receiver.
 * --first ends each world so soon, to show how quickly it is learned. With --outage the receiver takes no new
 * connection for so long in each mailing; its capacity meanwhile is what the open ones deliver. */
#include <string.h>

#include "common/base/alloc.h"
#include "tests/sim/receivers/recovery.h"
#include "tests/sim/receivers/sender.h"
#include "tests/sim/receivers/small.h"
#include "tests/sim/seeds.h"

enum { DAYS = 3, DAY_MS = 24 * HOUR_MS, KILL_EVERY_S = 1200, LARGE_EVERY = 25 };

struct options {
    uint64_t from, seeds, sources, least, first, outage, trace, small, every, steady, recovery;
};

struct outcome {
    double share, refusals; /* in 1,000 messages */
    unsigned starved;       /* sources with less than a tenth of the mean */
    double allowed;         /* refusals: it takes several to show a rate */
    bool like_greylisting;  /* all mail is tried after five minutes, so the refusals are not judged */
};

static uint32_t draw_sources(uint64_t seed, struct pr_rng *rng)
{
    static const uint32_t few[] = {1, 1, 2, 3, 4, 8, 8, 16}, many[] = {100, SOURCES_MAX, 300};
    return seed % LARGE_EVERY == 0 && seed % HOST_KIND_NR != HOST_QUOTA ? many[seed / LARGE_EVERY % PR_ARRAY_LEN(many)]
                                                                        : few[pr_rng_below(rng, PR_ARRAY_LEN(few))];
}

static unsigned count_starved(const struct host *h)
{
    unsigned n = 0;
    for (uint32_t i = 0; i < h->sources; i++)
        n += h->of[i].delivered * h->sources < h->delivered / 10;
    return n;
}

static struct outcome run_world(const struct options *o, uint64_t seed)
{
    static const uint32_t fleets[] = {1, 3, 8, DELIVERERS_MAX};
    struct pr_rng rng;
    pr_rng_init(&rng, ~seed);
    struct host *h = pr_new(struct host);
    uint64_t sources = draw_sources(seed, &rng);
    uint64_t least = o->small == 0 && seed % HOST_KIND_NR == HOST_QUOTA ? 0 : o->least; /* or it would take an hour */
    uint32_t deliverers = seed % LARGE_EVERY == 0 ? DELIVERERS_MAX : fleets[pr_rng_below(&rng, PR_ARRAY_LEN(fleets))];
    (o->small > 0 ? host_init_connection_rate : host_init)(
        h, seed, (uint32_t)PR_MIN(PR_MAX(sources, least), PR_MIN(o->sources, (uint64_t)SOURCES_MAX)));
    struct sender *s = sender_new(h, deliverers, o->trace > 0, DAY_MS);
    uint64_t seconds = (h->kind == HOST_QUOTA ? 6 * HOUR_MS
                        : h->sources >= 100   ? HOUR_MS / 3
                                              : HOUR_MS) /
                       1000,
             before = 0;
    double capacity = 0;
    if (o->steady > 0)
        sender_empty_queue(s);
    for (uint64_t day = 1; day <= (o->first > 0 ? 1 : DAYS); day++) {
        before = h->delivered;
        h->refusals = 0;
        sender_start(s, day * DAY_MS);
        for (uint64_t t = 1; t <= (o->first > 0 ? o->first : seconds); t++) {
            uint64_t delivered = h->delivered;
            h->outage = t >= seconds / 6 && t < seconds / 6 + o->outage;
            if (o->steady > 0)
                sender_submit(s, (uint32_t)o->steady);
            sender_run(s, day * DAY_MS + t * 1000);
            capacity += h->outage ? (double)(h->delivered - delivered) : host_capacity(h) * 1000;
            host_tick(h);
            if (o->trace > 0 && t % o->trace == 0) {
                printf("%llu/%llu ", (unsigned long long)day, (unsigned long long)t);
                sender_trace(s);
            }
            if (day < DAYS && t == seconds / 2)
                host_change(h);
            if (pr_rng_below(&rng, KILL_EVERY_S) == 0)
                sender_kill_deliverer(s, (uint32_t)pr_rng_below(&rng, deliverers));
            if (pr_rng_below(&rng, seconds) == 0)
                sender_kill_gate(s);
        }
        sender_stop(s);
    }
    /* The limit of messages over a connection has faded overnight. */
    double cuts = h->per_connection < OUR_PER_CONNECTION ? (3 + h->per_source) * h->sources : 0;
    double allowed = o->small > 0 ? 100 : h->kind == HOST_QUOTA ? 3 : h->per_hour != 0 ? 20 : 1;
    allowed += h->sources >= 100; /* the mailing is shorter, with the same probes */
    const struct outcome x = {(double)h->delivered / capacity,
                              1000 * (double)h->refusals / (double)(h->delivered - before + 1), count_starved(h),
                              allowed + 1000 * cuts / (double)(h->delivered - before + 1),
                              h->kind == HOST_QUOTA && host_gives_no_reason(h)};
    printf("seed %3llu %-9s %3.0f %% %5.2f refusals, %u starved; manner %d, %u sources, %u deliverers, limits %u, "
           "%u/h (counting %d), %d; %u tenants, %u + %u in 1,000 deferred anyway%s\n",
           (unsigned long long)seed, host_kind_names[h->kind], 100 * x.share, x.refusals, x.starved, (int)h->manner,
           h->sources, deliverers, h->per_source, h->per_hour, (int)h->counting, (int)h->network, h->tenants,
           h->background_permille, h->busy_permille, x.like_greylisting ? "; it gives no reason" : "");
    (void)fflush(stdout);
    sender_free(s);
    pr_free(h);
    return x;
}

static int ascending(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

static int run_recoveries(const struct options *o)
{
    unsigned slow = 0;
    for (uint64_t i = 0; i < o->seeds; i++)
        slow += !recovery_run(o->from + i * o->every, o->trace > 0);
    if (slow > 0)
        printf("too slow in %u worlds; replay: sim_receivers --recovery 1 --seeds 1 --trace 1 --from SEED\n", slow);
    return slow > 0;
}

int main(int argc, char **argv)
{
    struct options o = {.from = 1, .every = 1, .seeds = HOST_KIND_NR, .sources = SOURCES_MAX};
    for (int i = 1; i < argc; i += 2) {
        uint64_t *to = strcmp(argv[i], "--from") == 0       ? &o.from
                       : strcmp(argv[i], "--seeds") == 0    ? &o.seeds
                       : strcmp(argv[i], "--sources") == 0  ? &o.sources
                       : strcmp(argv[i], "--first") == 0    ? &o.first
                       : strcmp(argv[i], "--least") == 0    ? &o.least
                       : strcmp(argv[i], "--outage") == 0   ? &o.outage
                       : strcmp(argv[i], "--small") == 0    ? &o.small
                       : strcmp(argv[i], "--every") == 0    ? &o.every
                       : strcmp(argv[i], "--trace") == 0    ? &o.trace
                       : strcmp(argv[i], "--steady") == 0   ? &o.steady
                       : strcmp(argv[i], "--recovery") == 0 ? &o.recovery
                                                            : NULL;
        if (to == NULL || seeds_number(argv[i + 1]) == 0) {
            (void)fputs("usage: sim_receivers [--from SEED] [--seeds N] [--sources MOST] [--least SOURCES] [--first "
                        "SECONDS] [--outage SECONDS] [--trace SECONDS] [--small 1|2] [--every STEP] [--steady N] "
                        "[--recovery 1]\n",
                        stderr);
            return 2;
        }
        *to = seeds_number(argv[i + 1]);
    }
    if (o.recovery > 0)
        return run_recoveries(&o);
    if (o.small == 1)
        return !small_run(o.from, o.seeds, o.every, o.first > 0 ? o.first : 240, o.trace > 0);
    double *shares = pr_calloc(o.seeds, sizeof *shares), refusals = 0, most = 0;
    unsigned above = 0, starved = 0;
    for (uint64_t i = 0; i < o.seeds; i++) {
        struct outcome x = run_world(&o, o.from + i * o.every);
        shares[i] = x.share;
        starved += x.starved;
        if (x.like_greylisting)
            continue;
        refusals += x.refusals / (double)o.seeds;
        most = PR_MAX(most, x.refusals);
        above += x.refusals >= x.allowed;
    }
    qsort(shares, o.seeds, sizeof *shares, ascending);
    printf("share of the capacity: median %.0f %%, worst %.0f %%; refusals in 1,000 messages: mean %.2f, worst %.2f, "
           "too many in %u worlds\n",
           100 * shares[o.seeds / 2], 100 * shares[0], refusals, most, above);
    bool good =
        shares[o.seeds / 2] >= 0.9 && shares[0] >= 0.7 && ((o.first > 0 && o.small == 0) || above + starved == 0);
    pr_free(shares);
    return good ? 0 : 1;
}
