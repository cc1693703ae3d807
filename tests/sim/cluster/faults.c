/* faults.c - faults that the seed chooses, until plan.fault_end_us: one after the other or several at once, and none
 * for a quarter of the time. Each ends by itself. */
#include "world.h"

static void start_again(struct world *w, void *ptr, uint64_t proc) { proc_start(w, &w->procs[proc]); }

static void crash(struct world *w, unsigned proc, uint64_t back_us)
{
    if (!w->procs[proc].up)
        return;
    w->n.crashes++;
    if (proc >= PROC_LANE && proc < PROC_INGRESS)
        lane_crash(w, proc - PROC_LANE, chance(w, 250000));
    else
        proc_kill(w, &w->procs[proc]);
    after(w, NULL, back_us, start_again, NULL, proc);
}

static unsigned some_node(struct world *w)
{
    return PROC_NODE + (unsigned)pr_rng_below(&w->rng, w->plan.nodes);
}

static unsigned some_proc(struct world *w)
{
    uint64_t i = pr_rng_below(&w->rng, w->plan.nodes + w->plan.lanes + w->plan.ingresses);
    if (i < w->plan.nodes)
        return PROC_NODE + (unsigned)i;
    i -= w->plan.nodes;
    return i < w->plan.lanes ? PROC_LANE + (unsigned)i : PROC_INGRESS + (unsigned)(i - w->plan.lanes);
}

static void crash_one(struct world *w)
{
    unsigned proc = some_proc(w);
    crash(w, proc, between(w, 50, 8000) * 1000);
}

static void restart_one(struct world *w) { proc_restart(&w->procs[some_proc(w)]); }

/* The power of all nodes goes within five milliseconds. */
static void power(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        crash(w, PROC_NODE + n, between(w, 100, 4000) * 1000);
}

static void uncut(struct world *w, void *ptr, uint64_t value)
{
    (void)ptr;
    w->cut[value / PROC_NR][value % PROC_NR] = false;
}

static void cut(struct world *w, unsigned from, unsigned to, uint64_t for_us)
{
    if (from == to)
        return;
    w->n.cuts++;
    trace("cut: %s to %s for %" PRIu64 " ms", w->procs[from].name, w->procs[to].name, for_us / 1000);
    w->cut[from][to] = true;
    after(w, NULL, for_us, uncut, NULL, from * PROC_NR + to);
}

static void cut_pair(struct world *w)
{
    unsigned a = some_proc(w), b = some_node(w);
    uint64_t us = between(w, 100, 20000) * 1000;
    bool one_way = chance(w, 400000);
    cut(w, a, b, us);
    if (!one_way)
        cut(w, b, a, us);
}

/* Cuts a node off: from everything, from the other nodes, or from deliverers and ingresses. */
static void isolate(struct world *w)
{
    unsigned a = some_node(w);
    uint64_t us = between(w, 500, 30000) * 1000, kind = pr_rng_below(&w->rng, 3);
    bool out_only = chance(w, 200000);
    for (unsigned p = 0; p < PROC_OPERATOR; p++) {
        bool is_node = p < PROC_LANE;
        if (w->procs[p].name[0] == '\0' || (kind == 1 && !is_node) || (kind == 2 && is_node))
            continue;
        cut(w, a, p, us);
        if (!out_only)
            cut(w, p, a, us);
    }
}

/* A node dies, and in the same moment a deliverer is cut off from all others. It does not know that it is missing, and uses what it
 * was lent until that ends. */
static void lose_two(struct world *w)
{
    unsigned lane = PROC_LANE + (unsigned)pr_rng_below(&w->rng, w->plan.lanes);
    uint64_t us = between(w, 5, 110) * 1000 * 1000;
    unsigned node = some_node(w);
    crash(w, node, between(w, 50, 8000) * 1000);
    for (unsigned n = 0; n < w->plan.nodes; n++) {
        cut(w, lane, PROC_NODE + n, us);
        cut(w, PROC_NODE + n, lane, us);
    }
}

static void fast_again(struct world *w, void *ptr, uint64_t value)
{
    (void)ptr;
    w->procs[value].slow_disk_us = 0;
}

/* Like SIGSTOP, and SIGCONT after other nodes may have taken over. */
void pause_proc(struct world *w, struct proc *p, uint64_t us)
{
    trace("%s stands still for %" PRIu64 " ms", p->name, us / 1000);
    p->paused_us = PR_MAX(p->paused_us, w->us + us);
}

static void pause_one(struct world *w)
{
    struct proc *p = &w->procs[chance(w, 700000) ? some_node(w) : some_proc(w)];
    pause_proc(w, p, chance(w, 700000) ? between(w, 1000, 5000) * 1000 : between(w, 10, 20000) * 1000);
}

static void stall_again(struct world *w, void *proc, uint64_t until_us)
{
    struct proc *p = proc;
    if (w->us >= until_us || p->stalls.until_us != until_us)
        return;
    pause_proc(w, p, p->stalls.for_us);
    after(w, NULL, p->stalls.every_us, stall_again, p, until_us);
}

void stall_proc(struct world *w, struct proc *p, struct stalls stalls)
{
    p->stalls = stalls;
    stall_again(w, p, stalls.until_us);
}

static void stall_one(struct world *w)
{
    struct proc *p = &w->procs[some_proc(w)];
    struct stalls s = {.for_us = between(w, 50, 4000) * 1000};
    s.every_us = s.for_us * between(w, 11, 30) / 10;
    s.until_us = w->us + between(w, 5, 30) * SECOND_US;
    stall_proc(w, p, s);
}

static void hang_disk(struct world *w)
{
    struct proc *p = &w->procs[some_node(w)];
    p->disk_hangs_us = w->us + between(w, 1, 25) * SECOND_US;
    trace("the disk of %s hangs", p->name);
}

static void pass_large_frames(struct world *w, void *small_only, uint64_t value) { *(bool *)small_only = false; }

static void lose_large_frames(struct world *w)
{
    unsigned from = some_proc(w), to = some_proc(w);
    trace("large frames from %s to %s are lost", w->procs[from].name, w->procs[to].name);
    w->small_only[from][to] = true;
    after(w, NULL, between(w, 1, 25) * SECOND_US, pass_large_frames, &w->small_only[from][to], 0);
}

static void slow_disk(struct world *w)
{
    unsigned n = some_node(w) - PROC_NODE;
    w->procs[n].slow_disk_us = between(w, 20, 2000) * 1000;
    trace("the disk of %s is slow", w->procs[n].name);
    after(w, NULL, between(w, 500, 15000) * 1000, fast_again, NULL, n);
}

static void room_again(struct world *w, void *ptr, uint64_t value)
{
    (void)ptr;
    w->procs[value].disk = DISK_FREE;
    proc_start(w, &w->procs[value]); /* if it could not */
}

static void disk_full(struct world *w)
{
    unsigned n = some_node(w) - PROC_NODE;
    w->procs[n].disk = chance(w, 500000) ? DISK_LOW : DISK_FULL;
    trace("the disk of %s is full", w->procs[n].name);
    after(w, NULL, between(w, 500, 10000) * 1000, room_again, NULL, n);
}

/* The wall clock is changed, by seconds or by a week. Mail must neither expire early nor wait longer because of it. */
static void set_clock(struct world *w)
{
    static const int64_t jumps[] = {-7 * 86400000LL, -3600000, -60000, -5000, 5000, 120000, 3600000, 7 * 86400000LL};
    struct proc *p = &w->procs[some_proc(w)];
    int64_t jump = jumps[pr_rng_below(&w->rng, PR_ARRAY_LEN(jumps))];
    p->clock.wall_ms = p->clock.wall_ms == 0 ? jump : 0;
    trace("the clock of %s is off by %" PRId64 " ms", p->name, p->clock.wall_ms);
}

static void reset_some(struct world *w)
{
    unsigned a = some_proc(w), b = some_node(w);
    bus_reset(w, &w->procs[a], chance(w, 700000) ? &w->procs[b] : NULL);
}

static void lossy_end(struct world *w, void *ptr, uint64_t value)
{
    (void)ptr;
    (void)value;
    w->loss_ppm = 0;
}

static void lossy(struct world *w)
{
    w->loss_ppm = between(w, 1000, 300000);
    after(w, NULL, between(w, 500, 10000) * 1000, lossy_end, NULL, 0);
}

static void flap(struct world *w)
{
    struct sink *s = &w->ledger->sinks[SINK_FLAPPING];
    s->up = !s->up;
}

static void one_fault(struct world *w)
{
    static const struct {
        unsigned weight;
        void (*run)(struct world *w);
    } faults[] = {{30, crash_one}, {4, power},    {20, cut_pair},   {12, isolate}, {8, slow_disk},
                  {5, disk_full},  {5, set_clock}, {15, reset_some}, {8, lossy},   {10, flap},     {15, pause_one},
                  {8, lose_two},   {6, stall_one}, {6, hang_disk},   {6, lose_large_frames},
                  {8, restart_one}};
    unsigned total = 0;
    for (size_t i = 0; i < PR_ARRAY_LEN(faults); i++)
        total += faults[i].weight;
    unsigned at = (unsigned)pr_rng_below(&w->rng, total);
    for (size_t i = 0; i < PR_ARRAY_LEN(faults); i++) {
        if (at < faults[i].weight) {
            faults[i].run(w);
            return;
        }
        at -= faults[i].weight;
    }
}

static void on_fault(struct world *w, void *ptr, uint64_t value)
{
    (void)ptr;
    (void)value;
    if (w->us >= w->plan.fault_end_us)
        return;
    one_fault(w);
    after(w, NULL, chance(w, 250000) ? between(w, 4000, 15000) * 1000 : between(w, 20, 4000) * 1000, on_fault, NULL, 0);
}

void faults_begin(struct world *w)
{
    after(w, NULL, between(w, 1000, 5000) * 1000, on_fault, NULL, 0);
}

void heal(struct world *w)
{
    trace("all is healed");
    w->faults = false;
    memset(w->cut, 0, sizeof w->cut);
    memset(w->small_only, 0, sizeof w->small_only);
    w->loss_ppm = 0;
    for (struct proc *p = w->procs; p < w->procs + PROC_OPERATOR; p++) {
        p->paused_us = p->slow_disk_us = p->disk_hangs_us = p->stalls.until_us = 0;
        p->loses_content = false;
        p->clock.wall_ms = 0;
        p->disk = DISK_FREE;
        p->ill = ILL_NONE;
        if (p->config_file != NULL && p->id != PROC_CLONE)
            proc_start(w, p);
    }
    for (unsigned i = 0; i < SINKS; i++)
        w->ledger->sinks[i].up = true;
}
