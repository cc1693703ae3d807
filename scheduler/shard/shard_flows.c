#include "scheduler/shard/shard_flows.h"

#include "common/base/assert.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/state/source_book.h"

struct shard_flows {
    uint8_t *has_source; /* by index in config->sources: usable when the flows were last arranged */
    size_t n_sources;
};

bool sched_shard_has_source(const struct shard *s, const struct pr_conf_source *source)
{
    return !source->nobody && s->flows->has_source[source - s->config->sources] != 0;
}

struct flow_entry *sched_shard_flow_find(struct shard *s, enum mail_class class_, struct pr_slice tenant,
                                         struct pr_slice pool, struct pr_slice domain)
{
    const struct pr_fsm_flow *flow = pr_fsm_flow_named(s->fsm, class_, tenant, pool, domain);
    return flow == NULL ? NULL : pr_map_get(&s->flow_ids, flow->flow_id);
}

struct search {
    struct shard *s;
    const struct flow_entry *f;
    const char *destination;
    bool depends; /* on what may leave from a new source */
};

static bool can_be_used(void *data, const struct pr_conf_source *source)
{
    struct search *x = data;
    if (source->nobody)
        return false;
    x->depends = x->depends || source->warmup.later != NULL;
    return sched_shard_has_source(x->s, source) && !sched_shard_is_unwanted(x->s, x->f, x->destination, source->name) &&
           !sched_shard_warmup_spent(x->s, x->f, source, x->destination);
}

static bool has_counted(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return can_be_used(data, source) && sched_shard_warmup_counted(x->s, x->f, source->name);
}

/* A host that greylists takes a message only from the address that has tried it before. */
static const char *source_for(struct shard *s, struct flow_entry *f, const char *destination)
{
    struct search x = {s, f, destination, false};
    const struct pr_conf_source *source =
        f->tried.len == 0 ? NULL : pr_config_source(s->config, f->pool, f->domain, has_counted, &x);
    if (source == NULL || !has_counted(&x, source))
        source = pr_config_source(s->config, f->pool, f->domain, can_be_used, &x);
    sched_shard_warmup_list(s, f, x.depends || f->tried.len > 0);
    if (source != NULL && sched_shard_warmup_spent(s, f, source, destination))
        source = source->warmup.later;
    return source == NULL ? "" : source->name;
}

/* Finds where the flow's mail goes and what it leaves from. The caller frees the names. */
static void find_way(struct shard *s, struct flow_entry *f, char **ret_destination, char **ret_source,
                     char **ret_refusing)
{
    char *own = sched_shard_destination(s, f);
    const char *source = source_for(s, f, own), *relay = sched_shard_relay(s, f, own, source);
    *ret_source = pr_strdup(source);
    *ret_destination = relay == NULL ? own : pr_strdup(relay);
    *ret_refusing = relay == NULL ? NULL : own;
    sched_shard_flow_list(s, f);
}

static bool same(const char *a, const char *b) { return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0); }

void sched_shard_flow_added(struct shard *s, const struct pr_fsm_flow *flow, bool cold)
{
    struct flow_entry *f = pr_new(struct flow_entry);
    f->flow_id = flow->flow_id;
    f->domain = flow->domain;
    sched_shard_warmup_parse(f, flow->pool);
    f->tenant = flow->tenant;
    f->class_ = flow->class_;
    pr_list_init(&f->of_home);
    pr_list_init(&f->of_movable);
    pr_list_init(&f->of_warmup);
    find_way(s, f, &f->destination, &f->source, &f->refusing);
    pr_assert(pr_map_put(&s->flow_ids, f->flow_id, f) == NULL);
    sched_shard_room_count(s, flow->tenant, true);
    struct sched_flow_spec spec = {
        .flow = flow->flow_id,
        .tenant = flow->tenant,
        .class_ = flow->class_,
        .pool = pr_slice_str(f->source),
        .destination = pr_slice_str(f->destination),
        .cold = cold,
    };
    sched_flow_added(s->sched, sched_shard_now(s), &spec);
    if (sched_shard_warmup_counted(s, f, f->source))
        sched_flow_counted(s->sched, sched_shard_now(s), f->flow_id, true);
    if (!cold)
        sched_shard_site_use(s, f);
}

static void free_way(struct flow_entry *f)
{
    pr_free(f->destination);
    pr_free(f->source);
    pr_free(f->refusing);
}

static void flow_free(struct shard *s, struct flow_entry *f)
{
    sched_shard_site_leave(s, f);
    pr_list_remove(&f->of_movable);
    pr_list_remove(&f->of_warmup);
    free_way(f);
    pr_free(f);
}

void sched_shard_flow_dropped(struct shard *s, const struct pr_fsm_flow *flow)
{
    sched_shard_room_count(s, flow->tenant, false);
    sched_flow_gone(s->sched, sched_shard_now(s), flow->flow_id);
    struct flow_entry *f = pr_map_del(&s->flow_ids, flow->flow_id);
    if (f != NULL)
        flow_free(s, f);
}

bool sched_shard_flow_arrange(struct shard *s, struct flow_entry *f)
{
    struct flow_entry now = {.source = NULL};
    find_way(s, f, &now.destination, &now.source, &now.refusing);
    bool moved = !same(now.destination, f->destination) || !same(now.source, f->source);
    free_way(f);
    f->destination = now.destination;
    f->source = now.source;
    f->refusing = now.refusing;
    bool counted = sched_shard_warmup_counted(s, f, f->source);
    if (!counted) /* before it reaches a source that has not counted it */
        sched_flow_counted(s->sched, sched_shard_now(s), f->flow_id, false);
    if (moved)
        sched_flow_moved(s->sched, sched_shard_now(s), f->flow_id, pr_slice_str(f->destination),
                         pr_slice_str(f->source));
    if (counted)
        sched_flow_counted(s->sched, sched_shard_now(s), f->flow_id, true);
    return moved;
}

void sched_shard_flows_configure(struct shard *s)
{
    size_t it = 0;
    for (struct flow_entry *f; (f = pr_map_next(&s->flow_ids, &it, NULL)) != NULL;)
        (void)sched_shard_flow_arrange(s, f);
}

struct sources {
    const struct pr_config *config;
    uint64_t now_ms;
    uint8_t *usable;
};

static bool on_source(void *data, const struct suspension *x)
{
    const struct sources *u = data;
    const struct pr_conf_source *s = pr_config_source_named(u->config, x->name);
    if (x->scope == SUSPENSION_SOURCE && x->until_ms > u->now_ms && s != NULL)
        u->usable[s - u->config->sources] = 0;
    return true;
}

static void clear_suspended(struct shard *s, uint8_t *usable)
{
    struct sources u = {s->config, sched_shard_now(s).wall.ms, usable};
    if (sched_suspension_each_of_gate(s->stage, SUSPENSION_OF_MAIL, on_source, &u) != 0)
        sched_shard_fatal(s, SUSPENSIONS_DAMAGED);
}

/* Checks which sources can be used now; returns true if that has changed. */
static bool find_sources(struct shard *s)
{
    size_t n = s->config->n_sources;
    uint8_t *has = pr_calloc(n + 1, sizeof *has);
    pr_mono now = pr_clock_now().mono;
    for (size_t i = 0; i < n; i++)
        has[i] =
            s->o.sources == NULL || sched_source_book_has(s->o.sources, pr_slice_str(s->config->sources[i].name), now);
    if (n > 0)
        clear_suspended(s, has);
    bool changed = n != s->flows->n_sources || (n > 0 && memcmp(has, s->flows->has_source, n) != 0);
    pr_free(s->flows->has_source);
    s->flows->has_source = has;
    s->flows->n_sources = n;
    return changed;
}

void sched_shard_sources_look(struct shard *s)
{
    if (find_sources(s))
        sched_shard_flows_configure(s);
}

static void init(struct shard *s) { pr_map_init(&s->flow_ids, pr_rng_next(&s->rng)); }

static void take_over(struct shard *s)
{
    size_t it = 0;
    (void)find_sources(s);
    for (const struct pr_fsm_flow *f; (f = pr_fsm_flow_next(s->fsm, &it)) != NULL;)
        sched_shard_flow_added(s, f, true);
}

static void configure(struct shard *s)
{
    (void)find_sources(s);
    sched_shard_flows_configure(s);
}

static void step_down(struct shard *s)
{
    size_t it = 0;
    for (struct flow_entry *f; (f = pr_map_next(&s->flow_ids, &it, NULL)) != NULL;)
        flow_free(s, f);
    pr_map_fini(&s->flow_ids);
}

static void fini(struct shard *s)
{
    step_down(s);
    pr_free(s->flows->has_source);
}

const struct shard_part sched_shard_flows_part = {
    SHARD_STATE(flows),
    .init = init,
    .fini = fini,
    .take_over = take_over,
    .step_down = step_down,
    .configure = configure,
    .second = sched_shard_sources_look,
};
