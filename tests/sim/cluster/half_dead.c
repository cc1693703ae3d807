/* Login codes flow while one part is slow, hung or flapping. From 15 s on, 95 % of them arrive within 3 s, and no
 * leader changes. After 30 s the part is named. When it has healed, the problem ends and it leads again. If all parts
 * are slow alike, none is named. */
#include "half_dead.h"

#include "scheduler/shard/shard_internal.h"

enum { GRACE_S = 15, BAD_S = 20, CODE_S = 3, HEALS_S = 120, CONNECTIONS = 20 };

static struct proc *leader(struct world *w) { return &w->procs[shard_leader(w, (uint32_t)between(w, 0, 2))]; }

static struct proc *busiest(struct world *w)
{
    struct proc *best = &w->procs[PROC_LANE];
    for (unsigned i = 1; i < w->plan.lanes; i++)
        best = w->procs[PROC_LANE + i].begun > best->begun ? &w->procs[PROC_LANE + i] : best;
    return best;
}

static struct proc *ingress(struct world *w) { return &w->procs[PROC_INGRESS]; }

static void hang_disk(struct world *w, struct proc *p) { p->disk_hangs_us = NEVER; }
static void slow_disk(struct world *w, struct proc *p) { p->slow_disk_us = between(w, 600, 3000) * 1000; }
static void freeze(struct world *w, struct proc *p) { pause_proc(w, p, (GRACE_S + BAD_S + CODE_S + 1ULL) * SECOND_US); }
static void lose_content(struct world *w, struct proc *p) { p->loses_content = true; }
static void throttle(struct world *w, struct proc *p) { stall_proc(w, p, (struct stalls){90000, 100000, NEVER}); }

static void stall(struct world *w, struct proc *p)
{
    uint64_t us = between(w, 2500, 4000) * 1000;
    stall_proc(w, p, (struct stalls){us, us + between(w, 1000, 5000) * 1000, NEVER});
}

static void lose_frames_from(struct world *w, struct proc *p) { w->small_only[p->id][leader(w)->id] = true; }
static void lose_frames_to(struct world *w, struct proc *p) { w->small_only[leader(w)->id][p->id] = true; }

/* The scheduler on its own machine is of no use for a detour. */
static void lose_frames_between_machines(struct world *w, struct proc *p)
{
    unsigned far = leader(w)->id, near = (far + (unsigned)between(w, 1, 2)) % w->plan.nodes;
    w->small_only[p->id][far] = w->small_only[far][p->id] = true;
    w->small_only[near][far] = w->small_only[far][near] = true;
}

static void slow_all_disks(struct world *w, struct proc *p)
{
    for (unsigned i = 0; i < w->plan.nodes; i++)
        w->procs[i].slow_disk_us = 300000;
}

static void throttle_all(struct world *w, struct proc *p)
{
    for (unsigned i = 0; i < w->plan.nodes; i++)
        throttle(w, &w->procs[i]);
}

/* The slow deliverer must do the work. */
static void stall_and_block_others(struct world *w, struct proc *p)
{
    stall(w, p);
    pass_ms(GRACE_S * 1000ULL);
    p->stalls.until_us = 0;
    for (unsigned i = PROC_LANE; i < PROC_LANE + w->plan.lanes; i++)
        w->procs[i].ill = i == p->id ? ILL_NONE : ILL_PORT_REJECTS;
}

static const struct fault {
    const char *name;
    struct proc *(*part)(struct world *w);
    void (*begin)(struct world *w, struct proc *p);
    enum pr_problem_kind problem; /* PR_PROBLEM_KIND_NR: none */
} faults[] = {
    {"a disk hangs", leader, hang_disk, PR_PROBLEM_SCHEDULER_SLOW},
    {"a disk is slow", leader, slow_disk, PR_PROBLEM_SCHEDULER_SLOW},
    {"a scheduler stalls", leader, stall, PR_PROBLEM_SCHEDULER_SLOW},
    {"a scheduler is throttled", leader, throttle, PR_PROBLEM_SCHEDULER_SLOW},
    {"a deliverer stalls", busiest, stall, PR_PROBLEM_DELIVERER_SLOW},
    {"a deliverer is frozen", busiest, freeze, PR_PROBLEM_DELIVERER_SLOW},
    {"a deliverer's content is lost", busiest, lose_content, PR_PROBLEM_DELIVERER_SLOW},
    {"only a slow deliverer connects", busiest, stall_and_block_others, PR_PROBLEM_DELIVERER_FAILING},
    {"large frames of an ingress are lost", ingress, lose_frames_from, PR_PROBLEM_LINK_DOWN},
    {"large frames to a deliverer are lost", busiest, lose_frames_to, PR_PROBLEM_LINK_DOWN},
    {"large frames between two machines are lost", ingress, lose_frames_between_machines, PR_PROBLEM_LINK_DOWN},
    {"all disks are slow", leader, slow_all_disks, PR_PROBLEM_KIND_NR},
    {"all schedulers are throttled", leader, throttle_all, PR_PROBLEM_KIND_NR},
};

static void send_until(struct world *w, uint64_t end_us)
{
    for (; w->us < end_us; pass_ms(between(w, 20, 200))) {
        struct mail *m = mail_new(w);
        m->tenant = "shop";
        m->pool = m->campaign = "";
        m->class_ = MAIL_CLASS_TRANSACTIONAL;
        m->given_us = w->us;
        ingress_send(w, 0, m);
    }
}

static void send_for(struct world *w, uint64_t seconds) { send_until(w, w->us + seconds * SECOND_US); }

static bool is_named(struct world *w, enum pr_problem_kind kind)
{
    for (struct proc *p = w->procs; p < w->procs + PROC_OPERATOR; p++)
        if (p->up && proc_has_problem(p, kind))
            return true;
    return false;
}

static bool leads(struct world *w, const struct proc *p)
{
    for (uint32_t s = 0; p->id < NODES_MAX && s < shards_end(w); s++)
        if (node_shard(w, p->id, s) != NULL && node_shard(w, p->id, s)->leading)
            return true;
    return false;
}

static void check_codes(struct world *w, const struct fault *f, size_t from, size_t to)
{
    size_t late = 0;
    for (size_t i = from; i < to; i++) {
        const struct mail *m = w->ledger->mails[i];
        late += m->taken_us == 0 || m->taken_us - m->given_us > (uint64_t)CODE_S * SECOND_US;
    }
    if (w->verbose)
        (void)fprintf(w->out, "seed %" PRIu64 ", %s: %zu of %zu are late\n", w->seed, f->name, late, to - from);
    if (late * 20 > to - from)
        broken("%s: %zu of %zu login codes are late", f->name, late, to - from);
}

static void check_recovery(struct world *w, const struct fault *f, const struct proc *p)
{
    heal(w);
    for (unsigned s = 0; is_named(w, PR_PROBLEM_SCHEDULER_SLOW) || is_named(w, PR_PROBLEM_DELIVERER_SLOW) ||
                         is_named(w, PR_PROBLEM_LINK_DOWN) || (f->part == leader && !leads(w, p));
         s++) {
        if (s == HEALS_S)
            broken("%s: %s is not trusted again", f->name, p->name);
        pass_us(SECOND_US);
    }
    settle(w, true);
    check_end(w);
}

static void start(struct world *w)
{
    w->plan = (struct plan){
        .nodes = chance(w, 750000) ? 3 : 5, .shards = 3, .ingresses = 1, .sites = true, .domains = 1, .crowd = true};
    w->plan.lanes = (unsigned)between(w, 2, LANES_MAX);
    w->plan.sinks = (unsigned)between(w, 1, 4);
    ledger_init(w);
    pr_buf_printf(&w->settings, "queue: {shards: 3, retry: [1m]}\nlimits: [{destination: \"mx:*\", connections: %d}]\n",
                  CONNECTIONS);
    for (unsigned i = 0; i < SINKS; i++)
        w->ledger->sinks[i].limit = CONNECTIONS;
    machines_start(w);
    pass_ms(30000); /* until the leaders are spread */
    send_for(w, 5);
}

void half_dead_run(struct world *w)
{
    const struct fault *f = &faults[(w->seed - 1) % PR_ARRAY_LEN(faults)];
    start(w);
    struct proc *p = f->part(w);
    uint64_t began_us = w->us;
    trace("%s: %s", f->name, p->name);
    f->begin(w, p);
    send_until(w, PR_MAX(began_us + (uint64_t)GRACE_S * SECOND_US, w->us + 5ULL * SECOND_US));
    size_t from = w->ledger->n_mails;
    send_for(w, GRACE_S);
    uint64_t leaders = w->n.leaders;
    if (f->problem == PR_PROBLEM_KIND_NR ? w->named != 0 : !is_named(w, f->problem))
        broken("%s: the problems are %" PRIx64, f->name, w->named);
    send_for(w, BAD_S);
    pass_ms(CODE_S * 1000ULL);
    check_codes(w, f, from, w->ledger->n_mails);
    if (w->n.leaders != leaders || (f->problem == PR_PROBLEM_SCHEDULER_SLOW && leads(w, p)))
        broken("%s: leaders still change, or the slow one leads", f->name);
    check_recovery(w, f, p);
}
