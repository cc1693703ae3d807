#include "scheduler/shard/shard_flows.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/conf/delivery/pool_relay.h"
#include "common/conf/delivery/pool_rules.h"
#include "scheduler/shard/limits/shard_blocked.h"
#include "scheduler/shard/limits/shard_pools.h"
#include "scheduler/shard/limits/shard_room.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/limits/shard_stops.h"
#include "scheduler/shard/limits/shard_suspend.h"
#include "scheduler/shard/limits/shard_warmup.h"
#include "scheduler/shard/paths/path_table.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/shard_raft.h"
#include "scheduler/state/silence_book.h"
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
    const struct pr_conf_source *failed; /* the relay at which the mail has failed, or NULL */
    bool depends;                        /* on what may leave from a new source */
    uint64_t slow_ms;                    /* for is_quick */
};

/* As the core sees it, which would otherwise release mail before it has moved. */
static bool is_suspended(struct shard *s, const char *destination)
{
    const struct sched_dest_ref dest = {.destination = pr_slice_str(destination), .pool = PR_SLICE_LIT("")};
    return sched_shard_is_suspended(s, &dest);
}

static bool is_open_relay(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return pr_source_is_relay(source) && sched_shard_has_source(x->s, source) &&
           !is_suspended(x->s, source->via.text) && !sched_shard_warmup_spent(x->s, x->f, source, x->destination);
}

static bool can_be_used(void *data, const struct pr_conf_source *source)
{
    struct search *x = data;
    if (source->nobody)
        return false;
    x->depends = x->depends || source->warmup.later != NULL;
    if (pr_source_is_relay(source)) /* what needs no budget, such as our own bounces, does not need a relay */
        return source != x->failed && is_open_relay(x, source) &&
               !sched_shard_warmup_counted(x->s, x->f, source->name) &&
               !sched_silence_book_has(x->s->o.silences, pr_slice_str(source->via.text), pr_slice_str(source->name));
    return sched_shard_has_source(x->s, source) && !sched_shard_is_unwanted(x->s, x->f, x->destination, source->name) &&
           !sched_shard_warmup_spent(x->s, x->f, source, x->destination);
}

static bool has_counted(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return can_be_used(data, source) && sched_shard_warmup_counted(x->s, x->f, source->name);
}

static bool is_unblocked(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return can_be_used(data, source) && !sched_shard_waits_out_block(x->s, x->f, x->destination, source->name);
}

/* NULL: no source of the pool fits. */
static const struct pr_conf_source *find_source(struct search *x, pr_source_has_fn fits)
{
    const struct pr_conf_source *source = pr_config_source(x->s->config, x->f->pool, x->f->domain, fits, x);
    return source != NULL && fits(x, source) ? source : NULL;
}

static bool is_quick(void *data, const struct pr_conf_source *source)
{
    const struct search *x = data;
    return can_be_used(data, source) && !sched_shard_path_is_slow(x->s, x->destination, source, x->slow_ms);
}

/* If all sources are slow, any is better than the one that has just been found so. NULL: there is none. */
static const struct pr_conf_source *find_quick(struct search *x)
{
    x->slow_ms = UINT64_MAX;
    const struct pr_conf_source *source = find_source(x, is_quick);
    x->slow_ms = SLOW_PATH_PATIENCE_MS;
    return source != NULL ? source : find_source(x, is_quick);
}

static bool is_present(void *data, const struct pr_conf_source *source)
{
    return sched_shard_has_source(((const struct search *)data)->s, source);
}

/* The mail of a blocked address does not spill over to a relay, and the overflow of the others does not wait behind
 * that block. If nothing can be used, a failing relay may be back before the next day's budgets. */
static const struct pr_conf_source *choose_source(struct search *x)
{
    const struct pr_conf_source *usual = pr_config_source(x->s->config, x->f->pool, x->f->domain, can_be_used, x);
    const struct pr_conf_source *relay = pr_config_has_pool_relays(x->s->config) ? find_source(x, is_open_relay) : NULL;
    if (relay == NULL)
        return usual;
    const struct pr_conf_source *drawn = find_source(x, is_present);
    if (drawn != NULL && !pr_source_is_relay(drawn) &&
        sched_shard_waits_out_block(x->s, x->f, x->destination, drawn->name))
        return drawn;
    const struct pr_conf_source *unblocked = find_source(x, is_unblocked);
    return unblocked != NULL ? unblocked : relay;
}

static const struct pr_conf_source *failed_relay(const struct shard *s, const struct flow_entry *f)
{
    struct pr_slice source;
    (void)pr_slice_cut(f->tried, '/', &source);
    return pr_config_pool_relay(s->config, source);
}

static bool is_own_address(void *data, const struct pr_conf_source *source)
{
    (void)data;
    return !source->nobody && !pr_source_is_relay(source);
}

/* A relay accepts any recipient, so a callout rather waits for one of the pool's own addresses. */
static const struct pr_conf_source *unless_callout(struct search *x, const struct pr_conf_source *relay)
{
    if (pr_slice_find_slice(x->f->pool, PR_SLICE_LIT(SHARD_CALLOUT_MARK)) == SIZE_MAX)
        return relay;
    const struct pr_conf_source *own = find_source(x, is_own_address);
    return own != NULL ? own : relay;
}

/* A host that greylists takes a message only from the address that has tried it before. */
static const struct pr_conf_source *source_for(struct shard *s, struct flow_entry *f, const char *destination)
{
    struct search x = {s, f, destination, .failed = failed_relay(s, f)};
    const struct pr_conf_source *source = f->tried.len == 0 ? NULL : find_source(&x, has_counted);
    if (source == NULL && f->class_ == MAIL_CLASS_TRANSACTIONAL)
        source = find_quick(&x);
    if (source == NULL)
        source = choose_source(&x);
    if (source != NULL && pr_source_is_relay(source))
        source = unless_callout(&x, source);
    sched_shard_warmup_list(s, f, x.depends || f->tried.len > 0);
    return source != NULL && sched_shard_warmup_spent(s, f, source, destination) ? source->warmup.later : source;
}

bool sched_shard_flow_fails_over(struct shard *s, const struct flow_entry *f, const struct pr_conf_source *relay)
{
    struct search x = {s, f, sched_shard_flow_receiver(f), .failed = relay};
    return failed_relay(s, f) == NULL && find_source(&x, is_unblocked) != NULL;
}

bool sched_shard_flow_has_quicker(struct shard *s, const struct flow_entry *f)
{
    struct search x = {s, f, .destination = sched_shard_flow_receiver(f)};
    return sched_shard_flow_is_watched(f) && find_quick(&x) != NULL;
}

/* Mail stays at its own destination, which holds it back, while that is suspended or its site is not known yet. */
static bool may_leave_for_relay(struct shard *s, const struct flow_entry *f, const char *destination)
{
    return (f->home == NULL || (f->home->known && !f->home->withheld)) && !is_suspended(s, destination);
}

/* Finds where the flow's mail goes and what it leaves from. The caller frees the names. */
static void find_way(struct shard *s, struct flow_entry *f, char **ret_destination, char **ret_source,
                     char **ret_refusing)
{
    sched_shard_keep_alive(s);
    char *own = sched_shard_destination(s, f);
    const struct pr_conf_source *source = source_for(s, f, own);
    const char *name = source == NULL ? "" : source->name, *relay = NULL;
    if (source == NULL || !pr_source_is_relay(source))
        relay = sched_shard_relay(s, f, own, name);
    else if (may_leave_for_relay(s, f, own))
        relay = source->via.text;
    *ret_source = pr_strdup(name);
    *ret_destination = relay == NULL ? own : pr_strdup(relay);
    *ret_refusing = relay == NULL ? NULL : own;
    sched_shard_flow_list(s, f);
}

static bool same(const char *a, const char *b) { return a == b || (a != NULL && b != NULL && strcmp(a, b) == 0); }

static void label(struct shard *s, const struct flow_entry *f)
{
    const struct pr_conf_pool *pool = pr_config_pool_of(s->config, f->pool, f->domain);
    const struct pr_slice receiver = pr_slice_str(sched_shard_flow_receiver(f));
    uint64_t way = pr_hash(pr_slice_str(f->source), pr_hash(f->tried, sched_shard_warmup_is_exempt(f)));
    way = pr_hash(pr_slice_str(pool == NULL ? "" : pool->name), way);
    way = pr_hash(pr_slice_str(f->refusing == NULL ? "" : f->destination), way);
    sched_flow_label(
        s->sched, f->flow_id,
        (struct sched_flow_label){(uint32_t)way, pr_config_provider(s->config, receiver) != NULL, f->refusing != NULL});
}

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
    pr_list_init(&f->of_watched);
    find_way(s, f, &f->destination, &f->source, &f->refusing);
    sched_shard_slow_paths_list(s, f, false);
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
    label(s, f);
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
    pr_list_remove(&f->of_watched);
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
    label(s, f);
    sched_shard_slow_paths_list(s, f, moved);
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

static int ascending(const void *a, const void *b)
{
    return (*(const uint32_t *)a > *(const uint32_t *)b) - (*(const uint32_t *)a < *(const uint32_t *)b);
}

/* The core reads them in this order, which is the store's. It also begins with the large ones, which came early. */
static void take_over(struct shard *s)
{
    SHARD_ARRAY(uint32_t) ids = {0};
    size_t it = 0;
    (void)find_sources(s);
    for (const struct pr_fsm_flow *f; (f = pr_fsm_flow_next(s->fsm, &it)) != NULL;)
        *SHARD_APPEND(ids) = f->flow_id;
    if (ids.n > 0)
        qsort(ids.items, ids.n, sizeof *ids.items, ascending);
    for (size_t i = 0; i < ids.n; i++)
        sched_shard_flow_added(s, pr_fsm_flow(s->fsm, ids.items[i]), true);
    pr_free(ids.items);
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
