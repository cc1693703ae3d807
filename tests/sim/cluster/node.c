/* node.c - a scheduler process: the real shards and the real bus server, started and stopped as in
 * scheduler/node/node.c. It always ends suddenly: first its messages stop, then its memory is freed, then its disks
 * lose what was not synced. */
#include "scheduler/bus/bus_server.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/state/stop_book.h"
#include "common/net/problems.h"
#include "accidents.h"
#include "bystander.h"

struct node {
    struct world *w;
    unsigned index;
    struct proc *proc;
    struct shard *shards[SHARDS_MAX];
    struct bus_server *_Atomic bus;
    struct pr_log log;
    struct stop_book *stops;
    bool ending;
};

static void emit(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log;
    (void)level;
    the_world()->n.conflicts += pr_slice_find_slice(fields, pr_slice_str(pr_problem_kinds[PR_PROBLEM_IDENTITY_CONFLICT])) != SIZE_MAX;
    bystander_logged(the_world(), event, fields);
    trace("%s%.*s", event, PR_SLICE_ARG(fields));
}

/* A process may stop for a while at any moment. The moment between a commit and its answers would be hit too rarely by
 * chance, so it is chosen here. The pause is long enough for another leader, but too short for lanes to give this node
 * up, so its late answers belong to an old term. */
static void maybe_pause(struct node *n)
{
    if (n->w->faults && chance(n->w, 1000))
        pause_proc(n->w, n->proc, between(n->w, 1000, 2900) * 1000);
}

static void to_bus(void *data, struct bus_post *post)
{
    struct node *n = data;
    struct bus_server *bus = atomic_load(&n->bus);
    if (post->kind == BUS_POST_SEND)
        maybe_pause(n);
    if (bus == NULL || n->ending)
        sched_bus_post_free(post);
    else
        sched_bus_server_post(bus, post);
}

static int to_shard(void *data, uint32_t shard, struct sched_shard_post *item)
{
    struct node *n = data;
    return shard >= PR_ARRAY_LEN(n->shards) || n->shards[shard] == NULL || n->ending ? PR_ECLOSED : sched_shard_post(n->shards[shard], item);
}

static void on_fatal(void *data, const char *text)
{
    struct node *n = data;
    broken("node %u stops: %s", n->index, text);
}

static bool read_books(void *data, uint32_t home, uint64_t index)
{
    const struct node *n = data;
    node_read_stops(n->w, n->index);
    return pr_fsm_applied(n->shards[home]->fsm) >= index;
}

static void start_shard(struct node *n, uint32_t s)
{
    struct pr_buf text = {0};
    char dir[32];
    (void)snprintf(dir, sizeof dir, "sim/%u/%u", n->index, s);
    struct shard_options o = {.id = s,
                              .n_homes = n->w->plan.shards,
                              .n_local = n->w->plan.shards,
                              .config = n->w->config,
                              .log = &n->log,
                              .metrics = n->w->metrics,
                              .node_id = pr_slice_str(n->proc->name),
                              .dir = dir,
                              .stops = n->stops,
                              .read_books = read_books,
                              .to_bus = to_bus,
                              .on_fatal = on_fatal,
                              .data = n};
    if (n->w->plan.bystander || n->w->plan.strict) {
        o.to_shard = to_shard;
        members_join(n->w, n->index, &o);
    }
    if (sched_shard_start(&o, &n->shards[s], &text) != 0)
        broken("node %u, shard %u does not start: %s", n->index, s, pr_buf_cstr(&text));
    sched_cluster_map_unref(o.founding);
    pr_buf_fini(&text);
}

static void start_bus(struct node *n)
{
    struct bus_server_options o = {.config = n->w->config,
                                   .log = &n->log,
                                   .metrics = n->w->metrics,
                                   .node_id = pr_slice_str(n->proc->name),
                                   .boot_id = pr_rng_next(&n->w->rng) | 1,
                                   .to_shard = to_shard,
                                   .data = n};
    if (sched_bus_server_start(&o, &n->bus) != 0)
        broken("node %u: its bus does not start", n->index);
}

static void tell_bus(struct node *n, enum bus_post_kind kind)
{
    struct bus_post *p = sched_bus_post_new(kind);
    p->shard = n->w->plan.shards;
    sched_bus_server_post(n->bus, p);
}

void node_new(struct world *w, unsigned index)
{
    struct node *n = w->nodes[index] = pr_new(struct node);
    n->w = w;
    n->index = index;
    n->stops = sched_stop_book_new();
    n->proc = &w->procs[PROC_NODE + index];
    n->log = (struct pr_log){.level = w->tracing ? PR_LOG_DEBUG : PR_LOG_WARN, .emit = emit, .problems = pr_problems_new()};
}

void node_free(struct world *w, unsigned index)
{
    if (w->procs[PROC_NODE + index].up)
        node_crash(w, index);
    pr_problems_free(w->nodes[index]->log.problems);
    sched_stop_book_free(w->nodes[index]->stops);
    pr_free(w->nodes[index]);
}

void node_start(struct world *w, unsigned index)
{
    struct node *n = w->nodes[index];
    pr_assert(!n->proc->up);
    n->proc->up = true;
    n->proc->life++;
    struct proc *before = dlv_client_enter(n->proc);
    trace("starts");
    n->ending = false;
    accidents_node_starts(w, index);
    start_bus(n);
    tell_bus(n, BUS_POST_SHARDS);
    for (uint32_t s = 0; s < w->plan.shards; s++)
        start_shard(n, s);
    tell_bus(n, BUS_POST_OPEN);
    leave(before);
}

void node_crash(struct world *w, unsigned index)
{
    struct node *n = w->nodes[index];
    struct proc *before = dlv_client_enter(n->proc);
    pr_assert(n->proc->up);
    trace("dies");
    n->proc->up = false;
    n->proc->paused_us = 0;
    n->proc->life++;
    n->ending = true;
    for (uint32_t s = 0; s < w->plan.shards; s++)
        n->shards[s]->failed = true; /* it must write nothing while it stops */
    for (uint32_t s = 0; s < w->plan.shards; s++) {
        sched_shard_stop(n->shards[s]);
        sched_shard_join(n->shards[s]);
        n->shards[s] = NULL;
    }
    struct bus_server *bus = atomic_load(&n->bus);
    sched_bus_server_stop(bus);
    sched_bus_server_join(bus);
    atomic_store(&n->bus, NULL);
    bus_reset(w, n->proc, NULL);
    raft_crash(w, index);
    leave(before);
}

void node_read_stops(struct world *w, unsigned index)
{
    struct node *n = w->nodes[index];
    struct suspensions l = {0};
    for (uint32_t s = 0; s < w->plan.shards; s++)
        if (sched_suspensions_read(&l, n->shards[s]->stage, 0) != 0)
            broken("node %u cannot read the suspensions of shard %u", index, s);
    sched_stop_book_set(n->stops, &l, 0);
}

static void ask_home(struct world *w, enum admin_action action, const char *destination, const char *limits,
                     uint64_t for_ms)
{
    uint32_t home = pr_wire_gate_shard(pr_slice_str(destination), w->plan.shards);
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        struct proc *before = dlv_client_enter(w->nodes[i]->proc);
        struct admin_request *r = sched_admin_request_new(action);
        r->destination = pr_strdup(destination);
        r->suspension = (struct admin_suspension){.scope = SUSPENSION_DESTINATION, .for_ms = for_ms};
        if (limits != NULL) {
            r->suspension.of = SUSPENSION_OF_LIMITS;
            r->suspension.limits = pr_strdup(limits);
        }
        if (sched_admin_request_start(w->nodes[i]->shards[home], r) != 0)
            broken("node %u takes no request", i);
        sched_admin_request_unref(r);
        leave(before);
    }
}

void nodes_suspend(struct world *w, const char *destination, bool suspend)
{
    ask_home(w, suspend ? ADMIN_SUSPEND : ADMIN_RESUME, destination, NULL, UINT64_MAX);
}

void nodes_override(struct world *w, const char *destination, const char *limits, uint64_t for_ms)
{
    ask_home(w, ADMIN_SUSPEND, destination, limits, for_ms);
}

void nodes_list(struct world *w)
{
    for (unsigned n = 0; n < w->plan.nodes; n++) {
        bus_address(n, false, w->addresses[n][0], sizeof w->addresses[n][0]);
        bus_address(n, true, w->addresses[n][1], sizeof w->addresses[n][1]);
        w->listed[n] = (struct pr_conf_node){
            .name = w->procs[PROC_NODE + n].name, .address = w->addresses[n][0], .bulk_address = w->addresses[n][1]};
    }
    w->config->cluster.nodes = w->config->cluster.listed = w->listed;
    w->config->cluster.n_nodes = w->config->cluster.n_listed = w->plan.nodes;
}

struct shard *node_shard(struct world *w, unsigned node, uint32_t shard)
{
    return w->nodes[node]->proc->up ? w->nodes[node]->shards[shard] : NULL;
}
