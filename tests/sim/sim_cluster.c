/* sim_cluster [--crowd [--hours N] | --strict | --paces | --overload | --bystander [--trouble NAME]] [--seeds N] [--from N] [--seed N] [--mutate NAME] [--trace] [--verbose]
 *
 * The whole queue in virtual time: one to five scheduler nodes with their shards, deliverers, ingresses, senders and
 * destinations, all in this one thread; what is real and what is a model stands in cluster/world.h. Until the end of the
 * faults mail comes in while processes die and come back, machines lose power and with it what was not synced, networks
 * are cut (also one way), connections break, frames are lost, doubled and late, disks are slow or full, clocks are set.
 * Then everything heals, and the queue must empty.
 *
 * What must hold is checked when it could break: at each copy that a destination takes and at the end (cluster/sink.c), at
 * each committed entry (cluster/raft_host.c), and every few seconds over all rows (cluster/check.c).
 *
 * A failing seed prints how to replay it; the same seed gives the same history. Without a seed or mutation it also checks
 * the check: with each of the mutations (rules that a model breaks) some seed must fail. */
#include <stdlib.h>

#include "cluster/accidents.h"
#include "cluster/bystander.h"
#include "cluster/overload.h"
#include "cluster/paces.h"
#include "common/conf/load.h"
#include "scheduler/state/metrics.h"
#include "seeds.h"

enum { SECOND_US = 1000000, SITE_LIMIT = 3, CROWD_LIMIT = 10, CROWD_RATE = 40, CROWD_KILLS = 50 };
#define CROWD_RATE_TEXT "40/s"
/* Time after healing: the longest hold of a lease, plus the longest wait for a retry, plus a reserve. */
static const uint64_t SETTLE_US = 900ULL * SECOND_US;

static void plan(struct world *w)
{
    struct plan *p = &w->plan;
    uint64_t kind = pr_rng_below(&w->rng, 20);
    p->nodes = kind == 0 ? 5 : kind <= 2 ? 1 : 3;
    p->shards = (unsigned)between(w, 1, SHARDS_MAX);
    p->lanes = (unsigned)between(w, 1, LANES_MAX - 1);
    p->ingresses = (unsigned)between(w, 1, INGRESS_MAX);
    p->fault_end_us = between(w, 20, 90) * SECOND_US;
    p->mail_gap_us = between(w, 50, 500) * 1000;
    p->mails = between(w, 40, 250);
    p->sites = p->moves = w->seed % 3 == 0;
    p->mailings = true;
    p->domains = 40;
    p->sinks = SINK_NR;
}

/* 10,000 domains on five sites, with more mail than these take. */
static void plan_crowd(struct world *w, uint32_t rate)
{
    w->plan = (struct plan){.nodes = 3, .shards = 3, .lanes = 3, .ingresses = 2, .sites = true, .domains = 2000, .sinks = 5, .crowd = true, .rate = rate,
                            .fault_end_us = UINT64_MAX, .mail_gap_us = 2000, .mails = 10000};
    w->faults = false;
}

/* More mail than some hosts take. */
static void plan_strict(struct world *w)
{
    plan_crowd(w, 0);
    w->plan.strict = true;
    w->plan.sinks = STRICT_HOSTS + 1;
    w->plan.domains = 4;
    w->plan.fault_end_us = 170ULL * SECOND_US;
    w->plan.mail_gap_us = 100000;
}

static struct pr_config *make_config(struct world *w)
{
    struct pr_buf text = {0};
    struct pr_config *c;
    struct pr_conf_errors *errors = NULL;
    pr_buf_str(&text, w->seed % 2 == 0 && !w->plan.bystander ? "events: {enabled: true}\n" : "");
    pr_buf_printf(&text,
                  "hostname: sim.test\ndata_dir: /nonexistent\n"
                  "bus:\n  address: ipc:///nonexistent/control\n  bulk_address: ipc:///nonexistent/bulk\n"
                  "queue:\n  shards: %u\n  hold_time: 4m\n  lifetime: 3h\n  bounce_lifetime: 3h\n  delay_warning: 5m\n"
                  "  retry: [2s, 5s, 10s, 20s]\n  commit_in_flight: %u\nlimits:\n",
                  w->plan.shards, (unsigned)between(w, 1, 4));
    uint32_t limit = w->plan.crowd ? CROWD_LIMIT : SITE_LIMIT;
    if (w->plan.sites)
        pr_buf_printf(&text, "  - {destination: \"mx:*\", connections: %u, messages_per_connection: %u, rate: %s}\n", limit,
                      w->plan.crowd ? 100 : (unsigned)between(w, 1, 20), w->plan.rate == 0 ? "unlimited" : CROWD_RATE_TEXT);
    for (unsigned i = 0; i < SINKS; i++)
        w->ledger->sinks[i].limit = w->plan.sites ? limit : w->ledger->sinks[i].limit;
    for (unsigned i = 0; i < SINKS && !w->plan.sites; i++)
        pr_buf_printf(&text, "  - destination: %s\n    connections: %u\n    messages_per_connection: %u\n",
                      w->ledger->sinks[i].name, w->ledger->sinks[i].limit, (unsigned)between(w, 1, 20));
    if (w->plan.bystander)
        bystander_config(w, &text);
    if (w->plan.pace != NULL)
        paces_config(w, &text);
    if (pr_config_parse(pr_buf_slice(&text), "sim", &c, &errors) != 0) {
        struct pr_buf out = {0};
        pr_conf_errors_render(errors, &out);
        broken("the configuration: %s", pr_buf_cstr(&out));
    }
    pr_conf_errors_free(errors);
    pr_buf_fini(&text);
    return c;
}

static void name_proc(struct world *w, unsigned id, const char *what, unsigned index)
{
    struct proc *p = &w->procs[id];
    p->id = id;
    (void)snprintf(p->name, sizeof p->name, "%s-%u", what, index + 1);
    p->clock = (struct clock_of){.base_us = between(w, 0, 1000000) * 1000, .ppm = (int64_t)between(w, 0, 2000) - 1000};
}

enum kind { KIND_USUAL, KIND_CROWD, KIND_STRICT, KIND_BYSTANDER, KIND_PACES, KIND_OVERLOAD };

static struct world *world_new(uint64_t seed, enum mutation mutation, bool tracing, enum kind kind, uint32_t rate)
{
    struct world *w = pr_new(struct world);
    w->seed = seed;
    w->mutation = mutation;
    w->tracing = tracing;
    static const char *const options[] = {"", "--crowd ", "--strict ", "--bystander ", "--paces ", "--overload "};
    w->options = options[kind];
    w->faults = true;
    pr_rng_init(&w->rng, seed);
    world_set(w);
    pr_list_init(&w->sessions);
    w->metrics = sched_sm_metrics_new();
    plan(w);
    if (kind == KIND_CROWD)
        plan_crowd(w, rate);
    else if (kind == KIND_STRICT)
        plan_strict(w);
    else if (kind == KIND_BYSTANDER)
        bystander_plan(w);
    else if (kind == KIND_PACES)
        paces_plan(w);
    else if (kind == KIND_OVERLOAD)
        overload_plan(w);
    ledger_init(w);
    raft_init_world(w);
    w->config = make_config(w);
    strict_new(w);
    if (kind == KIND_USUAL && seed % 4 == 2 && w->plan.nodes >= 3)
        accidents_new(w);
    for (unsigned i = 0; i < w->plan.nodes; i++)
        name_proc(w, PROC_NODE + i, "queue", i);
    if (kind != KIND_CROWD)
        nodes_list(w);
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        node_new(w, i);
        node_start(w, i);
    }
    for (unsigned i = 0; i < w->plan.lanes; i++) {
        name_proc(w, PROC_LANE + i, "out", i);
        lane_new(w, i);
        lane_start(w, i);
    }
    for (unsigned i = 0; i < w->plan.ingresses; i++) {
        name_proc(w, PROC_INGRESS + i, "in", i);
        ingress_new(w, i);
        ingress_start(w, i);
    }
    if (kind == KIND_USUAL)
        faults_begin(w);
    return w;
}

static void world_free(struct world *w)
{
    for (unsigned i = 0; i < w->plan.ingresses; i++)
        ingress_free(w, i);
    for (unsigned i = 0; i < w->plan.lanes; i++)
        lane_free(w, i);
    for (unsigned i = 0; i < w->plan.nodes; i++)
        node_free(w, i);
    bus_close_all(w);
    raft_fini_world(w);
    ledger_fini(w);
    strict_free(w);
    bystander_free(w);
    accidents_free(w);
    pr_config_unref(w->config);
    pr_metrics_free(w->metrics);
    pr_free(w->heap);
    world_set(NULL);
    pr_free(w);
}

static void run_until(struct world *w, uint64_t until_us, uint64_t *next_check)
{
    while (world_step(w, until_us))
        if (w->us >= *next_check) {
            check_rows(w);
            *next_check = w->us + 2 * SECOND_US;
        }
}

static bool is_settled(struct world *w)
{
    return ingress_pending(w) == 0 && queue_left(w) == 0 && raft_settled(w);
}

static void settle(struct world *w)
{
    uint64_t next_check = 0, limit = w->us + SETTLE_US;
    for (unsigned second = 1; !is_settled(w); second++) {
        if (w->us >= limit) {
            print_left(w);
            broken("the queue does not empty: %zu left on the nodes, %zu hand-overs, %zu mails unsettled", queue_left(w),
                   ingress_pending(w), ledger_open(w));
        }
        run_until(w, w->us + SECOND_US, &next_check);
        release_held(w);
        if (second % 60 == 0)
            flush_all(w);
    }
}

/* The mailings go on at about the time when their dictionaries are removed, with faults again. */
static void resume_mailings(struct world *w)
{
    uint64_t next_check = UINT64_MAX;
    run_until(w, w->us + between(w, 30, 130) * SECOND_US, &next_check);
    w->faults = true;
    w->plan.fault_end_us = w->us + 10 * SECOND_US;
    faults_begin(w);
    for (next_check = 0; w->us < w->plan.fault_end_us;) {
        unsigned index = (unsigned)pr_rng_below(&w->rng, w->plan.ingresses);
        if (w->procs[PROC_INGRESS + index].up && w->procs[PROC_INGRESS + index].paused_us <= w->us)
            ingress_send(w, index, mail_new(w));
        run_until(w, w->us + between(w, 1, 800) * 1000, &next_check);
    }
    heal(w);
    settle(w);
}

/* An upload that was broken off keeps its dictionaries until it is removed itself, which is checked with the counts. */
static void await_reaps(struct world *w)
{
    uint64_t next_check = UINT64_MAX, limit = w->us + SETTLE_US;
    while (dictionaries_unused(w) > 0 || !raft_settled(w)) {
        if (w->us >= limit)
            broken("%zu dictionaries stay that nothing needs", dictionaries_unused(w));
        run_until(w, w->us + between(w, 3000, 6000) * 1000, &next_check);
    }
}

/* Returns the number of chunks that deliverers have unpacked. */
static uint64_t run_seed(uint64_t seed, enum mutation mutation, bool tracing, bool verbose)
{
    struct world *w = world_new(seed, mutation, tracing, KIND_USUAL, 0);
    uint64_t next_check = 0;
    run_until(w, w->plan.fault_end_us, &next_check);
    heal(w);
    settle(w);
    if (seed % 4 == 1)
        resume_mailings(w);
    if (w->accidents != NULL) {
        accidents_clone_deliverer(w);
        settle(w);
    }
    if (seed % 4 <= 1)
        await_reaps(w);
    check_end(w);
    uint64_t unpacked = w->n.unpacked;
    if (verbose)
        printf("seed %" PRIu64 ": %u nodes, %u shards; %zu mails: %" PRIu64 " accepted, %" PRIu64 " refused, %" PRIu64
               " unknown; %" PRIu64 " delivered, %" PRIu64 " twice, %" PRIu64 " reported; %" PRIu64 " crashes, %" PRIu64
               " cuts, %" PRIu64 " resets, %" PRIu64 " leaders, %" PRIu64 " installs; %" PRIu64 " s, %" PRIu64 " steps\n",
               seed, w->plan.nodes, w->plan.shards, w->ledger->n_mails, w->n.accepted, w->n.refused, w->n.unknown,
               w->n.delivered, w->n.duplicates, w->n.bounced, w->n.crashes, w->n.cuts, w->n.resets, w->n.leaders,
               w->n.installs, w->us / SECOND_US, w->steps);
    world_free(w);
    return unpacked;
}

/* How much of its limit the least busy site uses from second 5 to 20, in thousandths. */
static uint64_t least_use(struct world *w)
{
    uint64_t next_check = UINT64_MAX, least = 1000;
    run_until(w, 5 * SECOND_US, &next_check);
    for (unsigned s = 0; s < w->plan.sinks; s++) {
        (void)sink_use(w, s, 1);
        w->ledger->sinks[s].begun = 0;
    }
    run_until(w, 20 * SECOND_US, &next_check);
    for (unsigned s = 0; s < w->plan.sinks; s++) {
        uint64_t use = sink_use(w, s, 15 * SECOND_US);
        if (w->plan.rate != 0)
            use = w->ledger->sinks[s].begun * 1000 / (15 * w->plan.rate);
        least = PR_MIN(least, use);
    }
    return least;
}

/* A scheduler dies, or each third time a deliverer. */
static void kill_one(struct world *w, unsigned i, uint64_t low_ms, uint64_t high_ms)
{
    uint64_t next_check = UINT64_MAX;
    bool lane = i % 3 == 2;
    unsigned index = i / 3 % (lane ? w->plan.lanes : w->plan.nodes);
    if (lane)
        lane_crash(w, index, false);
    else
        node_crash(w, index);
    run_until(w, w->us + between(w, low_ms, high_ms) * 1000, &next_check);
    if (lane)
        lane_start(w, index);
    else
        node_start(w, index);
    run_until(w, w->us + between(w, low_ms, high_ms) * 1000, &next_check);
}

/* As long as mail waits for any of its domains, a site uses its connections, or its rate if that is lower. Both limits
 * hold when processes die, in the minutes of a rush and in quiet hours. */
static void run_crowd(uint64_t seed, bool tracing, uint32_t rate, uint64_t hours)
{
    struct world *w = world_new(seed, MUT_NONE, tracing, KIND_CROWD, rate);
    uint64_t next_check = UINT64_MAX, least = least_use(w);
    if (least < 950)
        broken("a site with much mail uses %" PRIu64 " thousandths of its limit", least);
    w->plan.mail_gap_us = 40000;
    w->plan.mails += 5000;
    for (unsigned i = 0; hours == 0 && i < CROWD_KILLS; i++)
        kill_one(w, i, 200, 1500);
    for (unsigned i = 0; i < hours; i++) {
        w->plan.mails = w->ledger->n_mails + 100;
        uint64_t end_us = w->us + 3600ULL * SECOND_US;
        kill_one(w, i, 500, 1000000);
        run_until(w, end_us, &next_check);
    }
    w->plan.fault_end_us = w->us;
    for (uint64_t limit = w->us + SETTLE_US; !is_settled(w);) {
        if (w->us >= limit)
            broken("the queue does not empty: %zu left", queue_left(w));
        run_until(w, w->us + SECOND_US, &next_check);
    }
    check_end(w);
    printf("%zu mails for %" PRIu64 " domains on %u sites: %" PRIu64 " delivered, %" PRIu64 ".%" PRIu64 " %% of the %s used, %" PRIu64
           " leaders, %" PRIu64 " s\n",
           w->ledger->n_mails, w->plan.domains * w->plan.sinks, w->plan.sinks, w->n.delivered, least / 10, least % 10,
           rate == 0 ? "connections" : "rate", w->n.leaders, w->us / SECOND_US);
    fflush(stdout);
    world_free(w);
}

/* A domain of a busy site is suspended and resumed. The nodes learn of it one by one, later than its gate. */
static void run_resumes(uint64_t seed, bool tracing)
{
    struct world *w = world_new(seed, MUT_NONE, tracing, KIND_CROWD, 0);
    uint64_t next_check = UINT64_MAX;
    w->plan.sinks = 1;
    w->plan.domains = 4;
    w->plan.mail_gap_us = 8000;
    run_until(w, 4 * SECOND_US, &next_check);
    for (unsigned i = 0; i < 4; i++) {
        nodes_suspend(w, "d0.fast.test", i % 2 == 0);
        for (unsigned node = 0; node < w->plan.nodes; node++) {
            run_until(w, w->us + between(w, 300, 700) * 1000, &next_check);
            node_read_stops(w, node);
        }
    }
    w->plan.fault_end_us = w->us;
    settle(w);
    check_end(w);
    printf("%zu mails: a resumed domain stays within the limit of its site\n", w->ledger->n_mails);
    fflush(stdout);
    world_free(w);
}

/* Of the mail that no host refuses, how much is there, in thousandths: the first one refuses only that of one tenant,
 * unless the mail of all happens to exceed its quota for our address. */
static uint64_t others_delivered(const struct world *w)
{
    uint64_t n = 0, there = 0;
    for (size_t i = 0; i < w->ledger->n_mails; i++) {
        const struct mail *m = w->ledger->mails[i];
        unsigned sink = m->groups[0].rcpts[0].sink;
        if (m->fate != FATE_ACCEPTED || (sink < STRICT_HOSTS && (sink > 0 || strict_tenant(m->id) == 0 || strict_counts(w)->first_refused_all)))
            continue;
        n++;
        there += m->groups[0].rcpts[0].copies > 0;
    }
    return n == 0 ? 0 : there * 1000 / n;
}

/* Large providers have quotas that nobody knows (cluster/strict.c). In each of their silences a leader dies. */
static void run_strict(uint64_t seed, bool tracing)
{
    struct world *w = world_new(seed, MUT_NONE, tracing, KIND_STRICT, 0);
    const struct strict_counts *n = strict_counts(w);
    uint64_t next_check = UINT64_MAX, least = 1000;
    for (unsigned i = 0; w->us < w->plan.fault_end_us; i++) {
        run_until(w, w->us + between(w, 15, 25) * SECOND_US, &next_check);
        least = PR_MIN(least, others_delivered(w));
        node_crash(w, i % w->plan.nodes);
        run_until(w, w->us + between(w, 1, 5) * SECOND_US, &next_check);
        node_start(w, i % w->plan.nodes);
    }
    printf("%zu mails, %" PRIu64 " leaders: %u silences, %u early attempts in one at most; nine tenths of the quota are used again %" PRIu64
           " ms after the refusal at the latest; %" PRIu64 ".%" PRIu64 " %% of others' mail is there at any time\n",
           w->ledger->n_mails, w->n.leaders, n->refusals, n->early, n->back_us / 1000, least / 10, least % 10);
    if (n->early > 1 || n->back != (1U << STRICT_HOSTS) - 1 || n->back_us > 90ULL * SECOND_US || least < 950)
        broken("silences are not kept, or others suffer");
    world_free(w);
}

/* One thing is bad, and other mail must not notice (cluster/bystander.c). */
static void run_bystander(uint64_t seed, const char *trouble, bool tracing, bool verbose)
{
    struct world *w = world_new(seed, MUT_NONE, tracing, KIND_BYSTANDER, 0);
    uint64_t next_check = UINT64_MAX;
    bystander_run(w, trouble, verbose);
    for (uint64_t limit = w->us + SETTLE_US; !is_settled(w);) {
        if (w->us >= limit) {
            print_left(w);
            broken("the queue does not empty: %zu left", queue_left(w));
        }
        run_until(w, w->us + SECOND_US, &next_check);
    }
    check_end(w);
    world_free(w);
}

static void run_mutated(void *mutation, uint64_t seed) { (void)run_seed(seed, *(enum mutation *)mutation, false, false); }

static enum mutation mutation_named(const char *name)
{
    for (int m = 0; name != NULL && m < MUT_NR; m++)
        if (strcmp(name, mutation_names[m]) == 0)
            return (enum mutation)m;
    fprintf(stderr, "no such mutation\n");
    exit(2);
}

int main(int argc, char **argv)
{
    uint64_t seeds = 0, from = 1, mutated_seeds = 0, hours = 0;
    enum mutation mutation = MUT_NONE;
    bool verbose = false, tracing = false, crowd = false, strict = false, bystander = false, paces = false;
    bool overload = false;
    const char *trouble = NULL;
    for (int i = 1; i < argc; i++) {
        const char *value = i + 1 < argc ? argv[i + 1] : NULL;
        if (strcmp(argv[i], "--verbose") == 0) {
            verbose = true;
        } else if (strcmp(argv[i], "--crowd") == 0) {
            crowd = true;
        } else if (strcmp(argv[i], "--hours") == 0) {
            hours = seeds_number(value);
            i++;
        } else if (strcmp(argv[i], "--strict") == 0) {
            strict = true;
        } else if (strcmp(argv[i], "--paces") == 0) {
            paces = true;
        } else if (strcmp(argv[i], "--overload") == 0) {
            overload = true;
        } else if (strcmp(argv[i], "--bystander") == 0) {
            bystander = true;
        } else if (strcmp(argv[i], "--trouble") == 0) {
            trouble = value;
            i++;
        } else if (strcmp(argv[i], "--trace") == 0) {
            tracing = true;
        } else if (strcmp(argv[i], "--seeds") == 0) {
            seeds = seeds_number(value);
            i++;
        } else if (strcmp(argv[i], "--from") == 0) {
            from = seeds_number(value);
            i++;
        } else if (strcmp(argv[i], "--seed") == 0) {
            from = seeds_number(value);
            seeds = 1;
            i++;
        } else if (strcmp(argv[i], "--mutate") == 0) {
            mutation = mutation_named(value);
            i++;
        } else if (strcmp(argv[i], "--mutations") == 0) {
            mutated_seeds = seeds_number(value);
            i++;
        } else {
            fprintf(stderr, "usage: sim_cluster [--crowd [--hours N] | --strict | --paces | --overload | --bystander [--trouble NAME]] [--seeds N] [--from N] [--seed N] [--mutate NAME] [--mutations SEEDS] "
                            "[--trace] [--verbose]\n");
            return 2;
        }
    }
    if (seeds == 0)
        seeds = !bystander ? 200 : trouble == NULL ? n_troubles : 1;
    for (uint64_t s = from; bystander && s < from + seeds; s++)
        run_bystander(s, trouble, tracing, verbose);
    for (uint64_t s = from; (paces || overload) && s < from + seeds; s++) {
        struct world *w = world_new(s, MUT_NONE, tracing, paces ? KIND_PACES : KIND_OVERLOAD, 0);
        (paces ? paces_run : overload_run)(w);
        world_free(w);
    }
    if (bystander || paces || overload)
        return 0;
    if (strict) {
        run_strict(from, tracing);
        return 0;
    }
    if (crowd) {
        run_resumes(from, tracing);
        run_crowd(from, tracing, 0, 0);
        run_crowd(from, tracing, CROWD_RATE, hours); /* both limits */
        return 0;
    }
    uint64_t unpacked = 0;
    for (uint64_t s = from; s < from + seeds; s++)
        unpacked += run_seed(s, mutation, tracing, verbose);
    if (seeds >= 10 && unpacked < 10 * seeds) {
        printf("only %" PRIu64 " chunks were packed\n", unpacked);
        return 1;
    }
    printf("%" PRIu64 " seeds are fine; deliverers have unpacked %" PRIu64 " chunks\n", seeds, unpacked);
    fflush(stdout);
    for (int m = MUT_NONE + 1; mutated_seeds > 0 && m < MUT_NR; m++) {
        enum mutation tried = (enum mutation)m;
        bool caught = seeds_notice(run_mutated, &tried, mutated_seeds);
        printf("mutation %s: %s\n", mutation_names[m], caught ? "caught" : "NOT CAUGHT");
        if (!caught)
            return 1;
        fflush(stdout);
    }
    return 0;
}
