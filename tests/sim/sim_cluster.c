/* The whole queue in virtual time: schedulers, deliverers, ingresses, senders, destinations and an operator, all in one
 * thread. README.md says what is real, what goes wrong and what must hold. The same seed gives the same history. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/statfs.h>

#include "cluster/accidents.h"
#include "cluster/bystander.h"
#include "cluster/half_dead.h"
#include "cluster/operator.h"
#include "cluster/overload.h"
#include "cluster/paces.h"
#include "cluster/reloads.h"
#include "cluster/stops.h"
#include "common/sys/file.h"
#include "seeds.h"

#define USAGE                                                                                                          \
    "usage: sim_cluster [--seeds N] [--from N] [--seed N] [--trace] [--verbose]\n"                                     \
    "    [--crowd | --strict | --paces | --overload | --reloads | --half-dead | --stops | --slow-volumes |\n"       \
    "     --bystander [--trouble NAME] | --stories [--story NAME]]\n"

enum { CROWD_RATE = 40, CROWD_KILLS = 18 };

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
    p->features = w->seed % 4 != 1;
    p->domains = 40;
    p->sinks = SINK_NR;
}

/* 10,000 domains on five sites, with more mail than these take. */
static void plan_crowd(struct world *w, uint32_t rate)
{
    w->plan = (struct plan){.nodes = 3, .shards = 3, .lanes = 3, .ingresses = 2, .sites = true, .domains = 2000, .sinks = 5, .crowd = true, .rate = rate,
                            .fault_end_us = UINT64_MAX, .mail_gap_us = 2000, .mails = rate == 0 ? 10000 : 5000};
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

static void begin(struct world *w)
{
    ledger_init(w);
    configure_queue(w);
    if (w->plan.strict)
        strict_new(w);
    machines_start(w);
}

/* The mailings go on at about the time when their dictionaries are removed, with faults again. */
static void resume_mailings(struct world *w)
{
    pass_us(between(w, 30, 130) * SECOND_US);
    w->faults = true;
    w->plan.fault_end_us = w->us + 10 * SECOND_US;
    faults_begin(w);
    while (w->us < w->plan.fault_end_us) {
        unsigned index = (unsigned)pr_rng_below(&w->rng, w->plan.ingresses);
        if (w->procs[PROC_INGRESS + index].up && w->procs[PROC_INGRESS + index].paused_us <= w->us)
            ingress_send(w, index, mail_new(w));
        pass_ms(between(w, 1, 800));
    }
    heal(w);
    settle(w, true);
}

/* An upload that was broken off keeps its dictionaries until it is removed itself, which is checked with the counts. */
static void await_reaps(struct world *w)
{
    for (uint64_t limit = w->us + 900ULL * SECOND_US; dictionaries_unused(w) > 0; pass_ms(5000))
        if (w->us >= limit)
            broken("%zu dictionaries stay that nothing needs", dictionaries_unused(w));
}

static void run_faults(struct world *w, const char *name)
{
    plan(w);
    begin(w);
    w->faults = true;
    faults_begin(w);
    if (w->plan.features)
        operator_begin(w);
    if (w->seed % 4 == 2 && w->plan.nodes >= 3)
        accidents_begin(w);
    while (w->us < w->plan.fault_end_us) {
        pass_ms(2000);
        check_rows(w);
    }
    heal(w);
    accidents_end(w);
    if (w->plan.features)
        operator_end(w);
    settle(w, true);
    if (w->plan.features)
        operator_check(w);
    if (w->seed % 8 == 1)
        resume_mailings(w);
    if (w->seed % 16 == 1)
        await_reaps(w);
    check_end(w);
    if (w->seed % 4 != 2 && (w->named & NAMED(PR_PROBLEM_IDENTITY_CONFLICT)) != 0)
        broken("a process that restarted was taken for a clone");
    if (w->verbose)
        fprintf(w->out,
                "seed %" PRIu64 ": %u nodes, %u shards; %zu mails: %" PRIu64 " accepted, %" PRIu64 " refused, %" PRIu64
                " unknown; %" PRIu64 " delivered, %" PRIu64 " twice, %" PRIu64 " reported, %" PRIu64 " unpacked; %" PRIu64
                " requests, %" PRIu64 " crashes, %" PRIu64 " cuts, %" PRIu64 " resets, %" PRIu64 " leaders, %" PRIu64
                " installs; %" PRIu64 " s, %" PRIu64 " steps\n",
                w->seed, w->plan.nodes, w->plan.shards, w->ledger->n_mails, w->n.accepted, w->n.refused, w->n.unknown,
                w->n.delivered, w->n.duplicates, w->n.bounced, w->n.unpacked, w->n.operations, w->n.crashes, w->n.cuts,
                w->n.resets, w->n.leaders, w->n.installs, w->us / SECOND_US, w->steps);
}

/* How much of its limit the least busy site uses from second 5 to 20, in thousandths. */
static uint64_t least_use(struct world *w)
{
    uint64_t least = 1000;
    pass_ms(5000);
    for (unsigned s = 0; s < w->plan.sinks; s++) {
        (void)sink_use(w, s, 1);
        w->ledger->sinks[s].begun = 0;
    }
    pass_ms(15000);
    for (unsigned s = 0; s < w->plan.sinks; s++) {
        uint64_t use = sink_use(w, s, 15 * SECOND_US);
        if (w->plan.rate != 0)
            use = w->ledger->sinks[s].begun * 1000 / (15 * w->plan.rate);
        least = PR_MIN(least, use);
    }
    return least;
}

/* A scheduler dies, or each third time a deliverer. */
static void kill_one(struct world *w, unsigned i)
{
    struct proc *p = &w->procs[i % 3 == 2 ? PROC_LANE + i / 3 % w->plan.lanes : PROC_NODE + i / 3 % w->plan.nodes];
    proc_kill(w, p);
    pass_ms(between(w, 200, 1500));
    proc_start(w, p);
    pass_ms(between(w, 200, 1500));
}

/* As long as mail waits for any of its domains, a site uses its connections, or its rate if that is lower. Both limits
 * hold when processes die. */
static void run_rush(struct world *w, uint32_t rate)
{
    plan_crowd(w, rate);
    begin(w);
    uint64_t least = least_use(w);
    if (least < 950)
        broken("a site with much mail uses %" PRIu64 " thousandths of its limit", least);
    w->plan.mail_gap_us = 40000;
    w->plan.mails += 100 * CROWD_KILLS;
    for (unsigned i = 0; i < CROWD_KILLS; i++)
        kill_one(w, i);
    w->plan.fault_end_us = w->us;
    settle(w, false);
    check_end(w);
    fprintf(w->out, "%zu mails for %" PRIu64 " domains on %u sites: %" PRIu64 ".%" PRIu64 " %% of the %s used, %" PRIu64 " s\n",
            w->ledger->n_mails, w->plan.domains * w->plan.sinks, w->plan.sinks, least / 10, least % 10,
            rate == 0 ? "connections" : "rate", w->us / SECOND_US);
}

/* A domain of a busy site is suspended and resumed, and stays within the limit of its site. */
static void run_resumes(struct world *w)
{
    plan_crowd(w, 0);
    w->plan.sinks = 1;
    w->plan.domains = 4;
    w->plan.mail_gap_us = 16000;
    begin(w);
    pass_ms(5000);
    for (unsigned i = 0; i < 4; i++) {
        const char *action = i % 2 == 0 ? "suspend" : "resume";
        (void)api_confirmed(w, "POST suspensions", format("{'action':'%s','destination':'d0.fast.test'}", action));
        pass_ms(between(w, 900, 2100));
    }
    w->plan.fault_end_us = w->us;
    settle(w, false);
    check_end(w);
}

static void run_crowd(struct world *w, const char *name)
{
    if (w->seed % 3 == 1)
        run_resumes(w);
    else
        run_rush(w, w->seed % 3 == 0 ? CROWD_RATE : 0);
}

/* Of the first mails that no host refuses, how many are there, in thousandths: the first host refuses only those of one
 * tenant, unless the mail of all happens to exceed its quota for our address. */
static uint64_t others_delivered(const struct world *w, size_t first)
{
    uint64_t n = 0, there = 0;
    for (size_t i = 0; i < first; i++) {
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
static void run_strict(struct world *w, const char *name)
{
    plan_strict(w);
    begin(w);
    const struct strict_counts *n = strict_counts(w);
    uint64_t least = 1000;
    for (unsigned i = 0; w->us < w->plan.fault_end_us; i++) {
        pass_us(between(w, 14, 24) * SECOND_US);
        size_t sent = w->ledger->n_mails;
        pass_us(SECOND_US);
        least = PR_MIN(least, others_delivered(w, sent));
        proc_kill(w, &w->procs[PROC_NODE + i % w->plan.nodes]);
        pass_us(between(w, 1, 5) * SECOND_US);
        proc_start(w, &w->procs[PROC_NODE + i % w->plan.nodes]);
    }
    fprintf(w->out, "%zu mails, %" PRIu64 " leaders: %u silences, %u early attempts in one at most; nine tenths of the quota are used again %" PRIu64
           " ms after the refusal at the latest; %" PRIu64 ".%" PRIu64 " %% of others' mail is there after a second\n",
           w->ledger->n_mails, w->n.leaders, n->refusals, n->early, n->back_us / 1000, least / 10, least % 10);
    if (n->early > 1 || n->back != (1U << STRICT_HOSTS) - 1 || n->back_us > 96ULL * SECOND_US || least < 980)
        broken("silences are not kept, or others suffer");
}

static void run_paces(struct world *w, const char *name) { paces_run(w); }

static void run_half_dead(struct world *w, const char *name) { half_dead_run(w); }

static void run_reloads(struct world *w, const char *name) { reloads_run(w); }

static void run_overload(struct world *w, const char *name) { overload_run(w); }

/* --- a process and a directory for each run --- */

struct options {
    const struct kind {
        const char *option;
        void (*run)(struct world *w, const char *name);
        uint64_t seeds;
    } *kind;
    const char *name_option, *name;
    uint64_t from, seeds;
    bool tracing, verbose;
};

static void run_here(const struct options *o, uint64_t seed)
{
    struct world *w = pr_new(struct world);
    *w = (struct world){.seed = seed, .tracing = o->tracing, .verbose = o->verbose, .out = fdopen(dup(STDOUT_FILENO), "w")};
    if (!o->tracing && freopen("output", "w", stdout) != NULL)
        (void)dup2(STDOUT_FILENO, STDERR_FILENO);
    setlinebuf(stdout);
    (void)clearenv();
    (void)setenv("TZ", "UTC0", 1);
    pr_rng_init(&w->rng, seed);
    world_set(w);
    o->kind->run(w, o->name);
    for (unsigned p = 0; p < PROC_NR; p++) /* so that LeakSanitizer finds their stacks */
        proc_kill(w, &w->procs[p]);
    exit(0);
}

static const char *scratch_space(void)
{
    struct statfs fs;
    if (statfs("/dev/shm", &fs) == 0 && fs.f_bavail * (uint64_t)fs.f_bsize > 1U << 30)
        return "/dev/shm";
    return getenv("TMPDIR") != NULL ? getenv("TMPDIR") : "/tmp";
}

static bool passes(const struct options *o, uint64_t seed)
{
    char dir[PATH_MAX];
    struct pr_buf output = {0};
    int status = -1;
    (void)snprintf(dir, sizeof dir, "%s/sim_cluster-XXXXXX", scratch_space());
    if (mkdtemp(dir) == NULL || chdir(dir) != 0) {
        perror(dir);
        exit(2);
    }
    fflush(NULL);
    pid_t pid = fork();
    if (pid == 0)
        run_here(o, seed);
    (void)waitpid(pid, &status, 0);
    if (status != 0 && WEXITSTATUS(status) != EXIT_BROKEN && pr_file_read("output", SIZE_MAX, &output) == 0)
        fputs(pr_buf_cstr(&output), stdout);
    if (WIFSIGNALED(status))
        printf("seed %" PRIu64 " ends with signal %d\n", seed, WTERMSIG(status));
    if (status != 0)
        printf("replay: sim_cluster --seed %" PRIu64 " --trace %s %s %s\n", seed, o->kind->option,
               o->name != NULL ? o->name_option : "", o->name != NULL ? o->name : "");
    pr_buf_fini(&output);
    (void)pr_file_remove_tree(dir);
    return status == 0;
}

/* Returns the number of words that it has used; 0: there is no such option. */
static int take_option(struct options *o, char *const *words)
{
    if (strcmp(words[0], "--verbose") == 0)
        return o->verbose = true;
    if (strcmp(words[0], "--trace") == 0)
        return o->tracing = true;
    if (strcmp(words[0], "--trouble") == 0 || strcmp(words[0], "--story") == 0) {
        o->name_option = words[0];
        o->name = words[1];
    } else if (strcmp(words[0], "--seeds") == 0) {
        o->seeds = seeds_number(words[1]);
    } else if (strcmp(words[0], "--from") == 0) {
        o->from = seeds_number(words[1]);
    } else if (strcmp(words[0], "--seed") == 0) {
        o->from = seeds_number(words[1]);
        o->seeds = 1;
    } else {
        return 0;
    }
    return 2;
}

int main(int argc, char **argv)
{
    const struct kind kinds[] = {
        {"", run_faults, 200},           {"--crowd", run_crowd, 3},        {"--strict", run_strict, 1},
        {"--paces", run_paces, 12},      {"--overload", run_overload, 18}, {"--bystander", bystander_run, n_troubles},
        {"--stories", story_run, n_stories}, {"--reloads", run_reloads, 4}, {"--half-dead", run_half_dead, 13},
        {"--stops", stops_run, 12},      {"--slow-volumes", slow_volumes_run, 12},
    };
    struct options o = {.kind = kinds, .from = 1};
    for (int i = 1, used; i < argc; i += used) {
        used = take_option(&o, argv + i);
        for (size_t k = 0; k < PR_ARRAY_LEN(kinds) && used == 0; k++)
            used = strcmp(argv[i], (o.kind = &kinds[k])->option) == 0;
        if (used == 0) {
            fputs(USAGE, stderr);
            return 2;
        }
    }
    if (o.seeds == 0)
        o.seeds = o.name != NULL ? 1 : o.kind->seeds;
    for (uint64_t seed = o.from; seed < o.from + o.seeds; seed++)
        if (!passes(&o, seed))
            return 1;
    printf("%" PRIu64 " seeds are fine\n", o.seeds);
    return 0;
}
