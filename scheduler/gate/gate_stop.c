/* gate_stop.c - suspensions by the operator. A suspension does not change the state that failures gave a path: when it
 * ends, the path continues in that state. It writes nothing and touches no job; lanes just get no slots. The shell
 * stores suspensions and replicates them. They end at their time, or when the shell ends them. */
#include "scheduler/gate/gate_internal.h"

struct stop {
    pr_mono until;
    char *name;
};

static bool is_named(const struct gate *g, enum gate_stop what, struct pr_slice name)
{
    return g->stops[what].count > 0 && pr_map_get_str(&g->stops[what], name) != NULL;
}

void sched_path_stop(const struct gate *g, struct path *p)
{
    p->stopped = is_named(g, GATE_STOP_DESTINATION, p->destination) || is_named(g, GATE_STOP_DESTINATION, PR_SLICE_LIT("*")) ||
                 is_named(g, GATE_STOP_SOURCE, p->pool) || is_named(g, GATE_STOP_PROVIDER, pr_slice_str(p->provider)) ||
                 is_named(g, GATE_STOP_MOVING, p->destination);
}

static void apply(struct gate *g)
{
    for (size_t i = 0; i < g->n_ids; i++) {
        struct path *p = g->by_id[i];
        bool before = p != NULL && p->stopped;
        if (p == NULL)
            continue;
        sched_path_stop(g, p);
        if (p->stopped != before)
            sched_path_flag(g, p);
    }
}

static void drop(struct stop *s)
{
    if (s == NULL)
        return;
    pr_free(s->name);
    pr_free(s);
}

void sched_stops_init(struct gate *g)
{
    for (int what = 0; what < GATE_STOP_NR; what++)
        pr_map_init(&g->stops[what], g->cfg.seed);
}

void sched_stops_set(struct gate *g, enum gate_stop what, struct pr_slice name, pr_mono until)
{
    struct stop *s = pr_new(struct stop);
    s->until = until;
    s->name = pr_strndup(name.ptr, name.len);
    drop(pr_map_put_str(&g->stops[what], name, s));
    apply(g);
}

void sched_stops_end(struct gate *g, enum gate_stop what, struct pr_slice name)
{
    drop(pr_map_del_str(&g->stops[what], name));
    apply(g);
}

void sched_stops_expire(struct gate *g)
{
    bool any = false;
    for (int what = 0; what < GATE_STOP_NR; what++) {
        size_t it = 0;
        for (struct stop *s; (s = pr_map_next(&g->stops[what], &it, NULL)) != NULL;) {
            if (s->until.ms > g->now.mono.ms)
                continue;
            (void)pr_map_del_str(&g->stops[what], pr_slice_str(s->name));
            drop(s);
            any = true;
        }
    }
    if (any)
        apply(g);
}

uint64_t sched_stops_next(const struct gate *g)
{
    uint64_t next = UINT64_MAX;
    for (int what = 0; what < GATE_STOP_NR; what++) {
        size_t it = 0;
        for (const struct stop *s; (s = pr_map_next(&g->stops[what], &it, NULL)) != NULL;)
            next = s->until.ms < next ? s->until.ms : next;
    }
    return next;
}

void sched_stops_fini(struct gate *g)
{
    for (int what = 0; what < GATE_STOP_NR; what++) {
        size_t it = 0;
        for (struct stop *s; (s = pr_map_next(&g->stops[what], &it, NULL)) != NULL;)
            drop(s);
        pr_map_fini(&g->stops[what]);
    }
}
