/* node.c - the machines and their configuration, and what is watched in the schedulers. */
#include <sys/stat.h>

#include "scheduler/api/context.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/storage/raft/raft_internal.h"
#include "submission.h"
#include "system.h"

enum { SITE_LIMIT = 3, CROWD_LIMIT = 10 };

static const char features[] =
    "backup: {to: " ROOT "/backups, key_file: " ROOT "/recovery.key, keep: 1}\n"
    "customers: {self_service: true, webhooks: {allowed_networks: [198.51.100.0/24], retry_max: 5s}}\n"
    "reputation: {guard: {enabled: true}}\n"
    "events:\n  consumers:\n"
    "    - {name: archive, type: file, file: {format: csv}}\n"
    "    - name: operator\n      type: webhook\n      kinds: [delivered]\n      retry_max: 5s\n"
    "      webhook: {url: \"" OPERATORS_WEBHOOK "\", secret: only-for-the-simulation}\n";

void configure_queue(struct world *w)
{
    const struct plan *p = &w->plan;
    uint32_t limit = p->few_connections ? 2 : p->crowd ? CROWD_LIMIT : SITE_LIMIT;
    pr_buf_printf(
        &w->settings,
        "%squeue:\n  shards: %u\n  hold_time: 4m\n  lifetime: 3h\n  bounce_lifetime: 3h\n  delay_warning: 5m\n"
        "  retry: [2s, 5s, 10s, 20s]\n  commit_in_flight: %u\nlimits:\n",
        p->features ? features : "", p->shards, (unsigned)between(w, 1, 4));
    if (p->sites)
        pr_buf_printf(
            &w->settings, "  - {destination: \"mx:*\", connections: %u, messages_per_connection: %u, rate: %s}\n",
            limit, p->crowd ? 100 : (unsigned)between(w, 1, 20), p->rate == 0 ? "unlimited" : format("%u/s", p->rate));
    for (struct sink *s = w->ledger->sinks; s < w->ledger->sinks + SINKS; s++)
        if (p->sites)
            s->limit = limit;
        else
            pr_buf_printf(&w->settings, "  - {destination: %s, connections: %u, messages_per_connection: %u}\n",
                          s->name, s->limit, (unsigned)between(w, 1, 20));
}

void machine_write_config(struct world *w, struct proc *p)
{
    struct pr_buf c = {0};

    pr_buf_str(&c, submission_settings);
    pr_buf_printf(&c,
                  "hostname: sim.test\ndata_dir: %s\ndelivery: {threads: 1, dns: {servers: [127.0.0.1]}, timeouts: "
                  "{dot: 1m%s}}\n%s",
                  p->dir, w->plan.no_idling ? ", idle: 0s" : "", pr_buf_cstr(&w->settings));
    if (w->plan.nodes == 1)
        pr_buf_str(&c, "bus: {address: \"ipc://" ROOT "/bus\", bulk_address: \"ipc://" ROOT "/bulk\"}\n"
                       "admin: {scheduler: \"unix:" ROOT "/queue-1.http\"}\n");
    else
        pr_buf_printf(&c, "cluster:\n  %s\n  %s\n  nodes:\n", p->id < PROC_LANE ? format("node: %s", p->name) : "",
                      w->plan.cluster != NULL ? w->plan.cluster : "");
    for (unsigned n = 1; n <= w->plan.nodes && w->plan.nodes > 1; n++)
        pr_buf_printf(
            &c, "    - {name: queue-%u, address: \"ipc://" ROOT "/%u\", admin: \"unix:" ROOT "/queue-%u.http\"}\n", n,
            n, n);
    p->config_file = format(ROOT "/%u.yaml", p->id);
    file_write(p->config_file, pr_buf_slice(&c));
    pr_buf_fini(&c);
}

static void start_machine(struct world *w, unsigned id, const char *program, const char *name)
{
    struct proc *p = &w->procs[id];
    (void)snprintf(p->name, sizeof p->name, "%s", name);
    p->program = program;
    p->dir = format(ROOT "/%s", w->plan.one_directory ? "machine" : name);
    (void)mkdir(p->dir, 0700);
    machine_write_config(w, p);
    proc_start(w, p);
}

static void init_procs(struct world *w)
{
    for (unsigned id = 0; id < PROC_NR; id++) {
        struct proc *p = &w->procs[id];
        *p = (struct proc){.id = id, .life = 1, .clock.base_us = between(w, 0, 1000000) * 1000};
        p->clock.ppm = (int64_t)between(w, 0, 2000) - 1000;
        pr_list_init(&p->threads);
        if (id >= PROC_OPERATOR)
            (void)snprintf(p->name, sizeof p->name, "%s", id < PROC_CHILD ? "operator" : "upload");
    }
    w->running = &w->procs[PROC_OPERATOR];
    w->running->up = true;
    file_write("recovery.key", PR_SLICE_LIT("5f0c9e1b7a3d48e2b6c41f9a0d7e3852c1a94b6e8f2d7035a9c3e61b4d80f7e2"));
    submission_write_key();
    (void)mkdir("backups", 0700);
}

void machines_start(struct world *w)
{
    if (w->running == NULL)
        init_procs(w);
    for (unsigned i = 0; i < w->plan.nodes; i++)
        start_machine(w, PROC_NODE + i, "scheduler", format("queue-%u", i + 1));
    for (unsigned i = 0; i < w->plan.lanes; i++)
        start_machine(w, PROC_LANE + i, "deliverer", format("out-%u", i + 1));
    for (unsigned i = 0; i < w->plan.ingresses; i++)
        start_machine(w, PROC_INGRESS + i, NULL, format("in-%u", i + 1));
}

void machine_replace(struct world *w, struct proc *p, const char *name) { start_machine(w, p->id, p->program, name); }

void machine_clone(struct world *w, struct proc *copy, const struct proc *of, const char *dir)
{
    memcpy(copy->name, of->name, sizeof copy->name);
    copy->program = of->program;
    copy->dir = dir;
    machine_write_config(w, copy);
    (void)snprintf(copy->name, sizeof copy->name, "clone");
    proc_start(w, copy);
}

/* --- shards --- */

struct shard *node_shard(struct world *w, unsigned node, uint32_t shard)
{
    const struct node *n = w->procs[PROC_NODE + node].daemon;
    return n != NULL && sched_replicas_has(&n->replicas, shard) ? n->replicas.of[shard] : NULL;
}

uint32_t shards_end(struct world *w)
{
    uint32_t end = w->plan.shards;
    for (unsigned i = 0; i < w->plan.nodes; i++) {
        const struct node *n = w->procs[PROC_NODE + i].daemon;
        end = n != NULL && n->replicas.end > end ? n->replicas.end : end;
    }
    return end;
}

unsigned shard_leader(struct world *w, uint32_t shard)
{
    for (unsigned n = 0; n < w->plan.nodes; n++)
        if (node_shard(w, n, shard) != NULL && sched_shard_leads(node_shard(w, n, shard)))
            return n;
    return NODES_MAX;
}

bool shard_is_idle(const struct shard *s) { return s->raft != NULL && loop_is_idle(s->raft->loop); }

/* --- Raft --- */

static struct pr_map hosted;                                             /* the shard of each thread */
static struct pr_map leaders[WIRE_SHARDS_MAX], entries[WIRE_SHARDS_MAX]; /* by term; by index */

void logs_forget(void)
{
    for (size_t s = 0; s < WIRE_SHARDS_MAX; s++) {
        pr_map_fini(&leaders[s]);
        pr_map_fini(&entries[s]);
    }
}

/* With a log so short, a little mail is enough for followers to need a checkpoint. */
WRAP(int, pr_raft_host_start, const struct raft_host_config *config, struct raft_host **ret, struct pr_buf *reterr)
{
    struct world *w = the_world();
    struct raft_host_config c = *config;
    c.settings.segment_bytes = 2 << 20;
    if (w->plan.domains >= 1000) /* or most of the time goes into reading the log at each start */
        c.settings.flush_bytes = c.settings.trailing_bytes = 512 << 10;
    if (w->plan.mailings) {
        c.settings.flush_bytes = between(w, 20, 200) << 10;
        c.settings.trailing_bytes = between(w, 1, 50) << 10;
        c.settings.left_least = 1000;
        pr_fsm_set_spill(c.fsm, 64 << 10, (size_t)between(w, 50, 2000));
    }
    (void)pr_map_put(&hosted, (uintptr_t)thread_self(), c.callbacks.data);
    return REAL(pr_raft_host_start)(&c, ret, reterr);
}

WRAP(int, pr_fsm_apply, struct fsm *f, uint64_t index, uint64_t term, struct pr_slice entry,
     struct fsm_effects *effects)
{
    const struct shard *s = pr_map_get(&hosted, (uintptr_t)thread_self());
    void *hash = (void *)(uintptr_t)(pr_hash(pr_slice_head(entry, 128), term << 32 | entry.len) | 1);
    void *before = s == NULL ? NULL : pr_map_put(&entries[s->o.id], index, hash);
    if (before != NULL && before != hash)
        broken("shard %u: entry %" PRIu64 " was committed, and is another on %s", s->o.id, index,
               the_world()->running->name);
    return REAL(pr_fsm_apply)(f, index, term, entry, effects);
}

/* The view is what the API shows. */
WRAP(void, sched_shard_update_view, struct shard *s)
{
    struct world *w = the_world();
    REAL(sched_shard_update_view)(s);
    const struct proc *before = s->view.leader ? pr_map_put(&leaders[s->o.id], s->view.term, w->running) : w->running;
    w->n.leaders += before == NULL;
    if (before != NULL && before != w->running)
        broken("%s and %s both claim to lead shard %u in term %" PRIu64, before->name, w->running->name, s->o.id,
               s->view.term);
}
