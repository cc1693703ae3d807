/* Machines that are emptied, reverted to a snapshot, or cloned, amid the other faults. The witnesses are real
 * (scheduler/member/witness.h); their requests, and the replacement of a member, are modelled.
 *
 * What must hold: a stale directory never takes part in Raft, and no other one is ever fenced. One machine at a time
 * has an accident, and only once all others have stored a count beyond its snapshot: without a witness, the real
 * cluster cannot tell either. */
#include "accidents.h"

#include "deliverer.h"
#include "replica.h"
#include "scheduler/member/witness.h"
#include "tests/support/kv_mem.h"

enum { SECOND_US = 1000000, WAITING_US = 200000, LATEST_FRAME_US = 4 * SECOND_US };
enum phase { CALM, SNAPSHOT_TAKEN, STALE, CLONED, LEARNING };

struct machine {
    uint64_t incarnation;
    struct witness running, stored;
    bool testified[NODES_MAX];
};

struct accidents {
    struct machine machines[NODES_MAX], clone;
    enum phase phase;
    unsigned victim;
    bool emptied;
    uint64_t since_us, incarnations;
    uint64_t goal[SHARDS_MAX]; /* that the new member must reach before it votes */
    struct {
        struct witness witness;
        struct rm_disk logs[SHARDS_MAX];
        struct kv *stores[SHARDS_MAX];
    } snapshot;
};

static struct proc *proc_of(struct world *w, unsigned node) { return &w->procs[PROC_NODE + node]; }

/* ---- witnesses ---- */

static void ask(struct world *w, struct machine *m, unsigned self, unsigned node)
{
    struct machine *other = &w->accidents->machines[node];
    struct proc *p = proc_of(w, node);
    struct wire_run run = sched_witness_run(&m->running);
    if (!p->up || p->paused_us > w->us || w->cut[PROC_NODE + self][p->id] || chance(w, w->loss_ppm))
        return;
    (void)sched_witness_hear(&other->running, m->incarnation, &run, proc_now(p).mono);
    if (w->cut[p->id][PROC_NODE + self] || chance(w, w->loss_ppm))
        return;
    const struct wire_run seen = sched_witness_testify(&other->running, m->incarnation);
    run = sched_witness_run(&other->running);
    (void)sched_witness_hear(&m->running, other->incarnation, &run, proc_now(proc_of(w, self)).mono);
    sched_witness_told(&m->running, &seen);
    m->testified[node] = !run.fenced;
}

static void turn(struct world *w, struct machine *m, unsigned self)
{
    const struct accidents *a = w->accidents;
    size_t answered = 0;
    m->running.count += sched_witness_may_vote(&m->running);
    m->stored = m->running;
    for (unsigned n = 0; n < w->plan.nodes; n++) {
        bool is_member = !(a->phase == STALE && a->emptied && n == a->victim);
        if (n != self && is_member)
            ask(w, m, self, n);
        answered += m->testified[n];
    }
    sched_witness_answered(&m->running, answered, w->plan.nodes - 1, proc_now(proc_of(w, self)).mono);
}

static void on_turn(struct world *w, void *ptr, uint64_t node)
{
    struct accidents *a = w->accidents;
    struct machine *m = ptr;
    bool stale = a->phase == STALE && node == a->victim;
    if (!stale || !a->emptied)
        turn(w, m, (unsigned)node);
    if (stale && sched_witness_may_vote(&m->running))
        broken("node %" PRIu64 " votes with a stale directory", node);
    if (!stale && m->running.fence != WITNESS_UNFENCED)
        broken("node %" PRIu64 " is fenced without a reason", node);
    after(w, proc_of(w, (unsigned)node), m->running.vouched ? SECOND_US : WAITING_US, on_turn, m, node);
}

static void boot(struct world *w, struct machine *m, unsigned node)
{
    m->running = m->stored;
    memset(m->testified, 0, sizeof m->testified);
    sched_witness_begin(&m->running, pr_rng_next(&w->rng) | 1, proc_now(proc_of(w, node)).mono);
}

void accidents_node_starts(struct world *w, unsigned node)
{
    if (w->accidents == NULL)
        return;
    boot(w, &w->accidents->machines[node], node);
    after(w, proc_of(w, node), between(w, 1, WAITING_US), on_turn, &w->accidents->machines[node], node);
}

static bool takes_part(struct world *w, unsigned node, bool in_election)
{
    const struct accidents *a = w->accidents;
    if (node == a->victim && (a->phase == STALE || (a->phase == LEARNING && in_election)))
        return false;
    return !proc_of(w, node)->up || sched_witness_may_vote(&a->machines[node].running);
}

bool accidents_pass(struct world *w, unsigned from, unsigned to, bool of_election)
{
    return w->accidents == NULL || (takes_part(w, from, of_election) && takes_part(w, to, of_election));
}

bool accidents_took_disk(const struct world *w, unsigned node)
{
    const struct accidents *a = w->accidents;
    return a != NULL && node == a->victim && (a->phase == STALE || a->phase == LEARNING);
}

/* ---- disks ---- */

static void copy_log(struct rm_disk *to, const struct rm_disk *from)
{
    rm_disk_fini(to);
    *to = *from;
    to->log = pr_calloc(from->cap + 1, sizeof *to->log);
    for (size_t i = 0; i < from->n; i++)
        to->log[i] = (struct rm_entry){from->log[i].term, rm_bytes_ref(from->log[i].bytes)};
}

static void halt(struct world *w)
{
    if (proc_of(w, w->accidents->victim)->up)
        node_crash(w, w->accidents->victim);
}

static void enter(struct world *w, enum phase phase, const char *what)
{
    struct accidents *a = w->accidents;
    trace("node %u %s", a->victim, what);
    a->phase = phase;
    a->since_us = w->us;
    if (!proc_of(w, a->victim)->up) {
        proc_of(w, a->victim)->clock.wall_ms = 0; /* as in faults.c */
        node_start(w, a->victim);
    }
}

static void take_snapshot(struct world *w)
{
    struct accidents *a = w->accidents;
    halt(w);
    a->snapshot.witness = a->machines[a->victim].stored;
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        copy_log(&a->snapshot.logs[s], &w->raft->replicas[a->victim][s].disk);
        pr_kv_mem_copy(a->snapshot.stores[s], w->raft->replicas[a->victim][s].kv);
    }
    enter(w, SNAPSHOT_TAKEN, "has a snapshot");
}

static void revert(struct world *w)
{
    struct accidents *a = w->accidents;
    halt(w);
    a->machines[a->victim].stored = a->snapshot.witness;
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        copy_log(&w->raft->replicas[a->victim][s].disk, &a->snapshot.logs[s]);
        pr_kv_mem_copy(w->raft->replicas[a->victim][s].kv, a->snapshot.stores[s]);
    }
    a->emptied = false;
    enter(w, STALE, "is reverted");
}

static void wipe(struct world *w)
{
    struct accidents *a = w->accidents;
    struct kv *empty = pr_kv_mem_new();
    halt(w);
    a->machines[a->victim] = (struct machine){.incarnation = ++a->incarnations};
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        struct replica *r = &w->raft->replicas[a->victim][s];
        rm_disk_fini(&r->disk);
        rm_disk_init(&r->disk);
        pr_kv_mem_copy(r->kv, empty);
    }
    kv_close(empty);
}

/* The model has no changes of members. So the new member keeps the number of the old one, leaders forget what that had,
 * and it has no vote in any term that has begun. */
static void replace(struct world *w)
{
    struct accidents *a = w->accidents;
    wipe(w);
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        struct rm_disk *disk = &w->raft->replicas[a->victim][s].disk;
        disk->vote = a->victim + 1;
        a->goal[s] = w->raft->n_committed[s];
        for (unsigned n = 0; n < w->plan.nodes; n++) {
            struct replica *r = &w->raft->replicas[n][s];
            disk->term = PR_MAX(disk->term, r->disk.term);
            if (r->host == NULL)
                continue;
            a->goal[s] = PR_MAX(a->goal[s], r->host->rm.commit);
            r->host->rm.match[a->victim] = 0;
            r->host->rm.probing[a->victim] = false;
        }
    }
    enter(w, LEARNING, "is replaced");
}

/* ---- the course of an accident ---- */

static bool all_have_seen_more(struct world *w)
{
    const struct accidents *a = w->accidents;
    uint64_t incarnation = a->machines[a->victim].incarnation;
    for (unsigned n = 0; n < w->plan.nodes; n++)
        if (n != a->victim &&
            sched_witness_testify(&a->machines[n].stored, incarnation).count <= a->snapshot.witness.count)
            return false;
    return true;
}

/* No frame of the old member is still on its way. */
static bool is_forgotten(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        if (proc_of(w, n)->paused_us + SECOND_US > w->us)
            return false;
    return w->us > w->accidents->since_us + LATEST_FRAME_US;
}

static bool has_caught_up(struct world *w)
{
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        const struct replica *r = &w->raft->replicas[w->accidents->victim][s];
        if (r->host == NULL || PR_MIN(r->host->rm.commit, r->disk.synced) < w->accidents->goal[s])
            return false;
    }
    return true;
}

static void begin_accident(struct world *w)
{
    struct accidents *a = w->accidents;
    a->victim = (unsigned)pr_rng_below(&w->rng, w->plan.nodes);
    if (chance(w, 750000)) {
        take_snapshot(w);
        return;
    }
    wipe(w);
    a->emptied = true;
    enter(w, STALE, "has an empty disk");
}

static void start_clone(struct world *w)
{
    struct accidents *a = w->accidents;
    a->clone = (struct machine){.incarnation = a->machines[a->victim].incarnation, .stored = a->snapshot.witness};
    boot(w, &a->clone, a->victim);
    enter(w, CLONED, "is cloned");
}

static void on_step(struct world *w, void *ptr, uint64_t value)
{
    struct accidents *a = w->accidents;
    switch (a->phase) {
    case CALM:
        if (w->faults && chance(w, 300000))
            begin_accident(w);
        break;
    case SNAPSHOT_TAKEN:
        if (w->faults && all_have_seen_more(w))
            (chance(w, 600000) ? revert : start_clone)(w);
        break;
    case CLONED:
        turn(w, &a->clone, a->victim);
        if (sched_witness_may_vote(&a->clone.running))
            broken("the clone of node %u votes", a->victim);
        a->phase = chance(w, 150000) ? CALM : CLONED;
        break;
    case STALE:
        if (is_forgotten(w) && (a->emptied || a->machines[a->victim].running.fence != WITNESS_UNFENCED))
            replace(w);
        break;
    case LEARNING:
        a->phase = has_caught_up(w) ? CALM : LEARNING;
        break;
    }
    after(w, NULL, between(w, 200, 1500) * 1000, on_step, ptr, value);
}

void accidents_new(struct world *w)
{
    struct accidents *a = w->accidents = pr_new(struct accidents);
    for (unsigned n = 0; n < w->plan.nodes; n++)
        a->machines[n].incarnation = ++a->incarnations;
    for (uint32_t s = 0; s < w->plan.shards; s++)
        a->snapshot.stores[s] = pr_kv_mem_new();
    after(w, NULL, 2ULL * SECOND_US, on_step, NULL, 0);
}

void accidents_free(struct world *w)
{
    for (uint32_t s = 0; w->accidents != NULL && s < w->plan.shards; s++) {
        rm_disk_fini(&w->accidents->snapshot.logs[s]);
        kv_close(w->accidents->snapshot.stores[s]);
    }
    pr_free(w->accidents);
}

/* ---- a deliverer ---- */

static void send_for(struct world *w, uint64_t us)
{
    for (uint64_t end_us = w->us + us; w->us < end_us;) {
        ingress_send(w, 0, mail_new(w));
        for (uint64_t next_us = w->us + between(w, 100, 600) * 1000; world_step(w, next_us);)
            continue;
    }
}

void accidents_clone_deliverer(struct world *w)
{
    unsigned clone = w->plan.lanes, node = (unsigned)pr_rng_below(&w->rng, w->plan.nodes);
    if (w->n.conflicts > 0)
        broken("a deliverer that restarted was taken for a clone");
    w->procs[PROC_LANE + clone] = w->procs[PROC_LANE];
    w->procs[PROC_LANE + clone].id = PROC_LANE + clone;
    send_for(w, SECOND_US);
    lane_new(w, clone);
    lane_start(w, clone);
    send_for(w, 6ULL * SECOND_US);
    node_crash(w, node); /* afterwards the clone may be the first to reach it */
    node_start(w, node);
    send_for(w, 6ULL * SECOND_US);
    if (lane_begun(w, clone) > 0 || w->n.conflicts == 0)
        broken("a cloned deliverer has got mail, or nobody was told of it");
    if (!w->lanes[0]->links[node].registered)
        broken("node %u has taken a cloned deliverer for the original", node);
    lane_free(w, clone);
}
