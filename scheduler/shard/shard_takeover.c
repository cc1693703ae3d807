/* The steps of a new leader, in this order: it starts the core with the term and passes on suspended tenants; announces
 * every flow (cold: its rows are read in the background while others are dispatched); hands over the leases, which are
 * kept until their holders send inventories; and adds the connected lanes. Entries committed afterwards reach the core
 * as effects. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/shard/shard_quarantine.h"
#include "scheduler/shard/shard_damage.h"
#include "scheduler/shard/shard_internal.h"
#include "scheduler/shard/reports/shard_tls_reports.h"
#include "scheduler/state/source_book.h"

enum { LEASE_SCAN_ROWS = 1024 };

uint64_t sched_shard_holder(struct pr_slice node, uint32_t lane)
{
    uint64_t h = pr_hash(node, 0x706f737472696465ULL) ^ pr_hash_u64(lane + 1);
    return h == 0 ? 1 : h;
}

void sched_shard_sched_config(const struct pr_config *c, uint64_t seed, struct sched_config *ret)
{
    sched_config_default(ret);
    ret->n_retry = PR_MIN(c->queue.n_retry, (size_t)SCHED_RETRY_MAX);
    for (size_t i = 0; i < ret->n_retry; i++)
        ret->retry_ms[i] = c->queue.retry_ms[i];
    ret->retry_jitter_percent = c->queue.retry_jitter_percent;
    ret->hold_time_ms = c->queue.hold_time_ms;
    ret->seed = seed;
}

struct sched_row sched_shard_row(const struct fsm_row *row)
{
    return (struct sched_row){
        .flow = row->flow_id,
        .key = {.due_ms = row->due_ms, .msg_id = row->msg_id, .group = row->group},
        .attempt = row->attempt,
        .n_rcpts = row->n_rcpts,
        .size_bytes = row->size_bytes,
    };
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
    return x->s->has_source[source - x->s->config->sources] != 0 && !sched_shard_is_unwanted(x->s, x->f, x->destination, source->name) &&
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
    const struct pr_conf_source *source = f->tried.len == 0 ? NULL : pr_config_source(s->config, f->pool, f->domain, has_counted, &x);
    if (source == NULL || !has_counted(&x, source))
        source = pr_config_source(s->config, f->pool, f->domain, can_be_used, &x);
    sched_shard_warmup_list(s, f, x.depends || f->tried.len > 0);
    if (source != NULL && sched_shard_warmup_spent(s, f, source, destination))
        source = source->warmup.later;
    return source == NULL ? "" : source->name;
}

/* Finds where the flow's mail goes and what it leaves from. The caller frees the names. */
static void find_way(struct shard *s, struct flow_entry *f, char **ret_destination, char **ret_source, char **ret_refusing)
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

static void flow_forget(struct shard *s, const struct pr_fsm_flow *flow)
{
    struct flow_entry *f = pr_map_del(&s->flow_ids, flow->flow_id);
    if (f != NULL)
        flow_free(s, f);
}

void sched_shard_flow_dropped(struct shard *s, const struct pr_fsm_flow *flow)
{
    sched_flow_gone(s->sched, sched_shard_now(s), flow->flow_id);
    flow_forget(s, flow);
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
    if (f->tried.len > 0 && !counted) /* before it reaches a source that has not counted it */
        sched_flow_counted(s->sched, sched_shard_now(s), f->flow_id, false);
    if (moved)
        sched_flow_moved(s->sched, sched_shard_now(s), f->flow_id, pr_slice_str(f->destination), pr_slice_str(f->source));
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

bool sched_shard_sources_look(struct shard *s)
{
    size_t n = s->config->n_sources;
    uint8_t *has = pr_calloc(n + 1, sizeof *has);
    pr_mono now = pr_clock_now().mono;
    for (size_t i = 0; i < n; i++)
        has[i] =
            s->o.sources == NULL || sched_source_book_has(s->o.sources, pr_slice_str(s->config->sources[i].name), now);
    if (n > 0)
        sched_shard_suspend_sources(s, has);
    bool changed = n != s->n_sources || (n > 0 && memcmp(has, s->has_source, n) != 0);
    pr_free(s->has_source);
    s->has_source = has;
    s->n_sources = n;
    return changed;
}

static bool on_lease(void *data, const struct pr_qread_lease *l)
{
    struct shard *s = data;
    struct pr_qread_group g;
    int rc = pr_qread_group(s->stage, l->msg_id, l->group, &s->turn, &g);
    if (rc != 0 && rc != PR_ENOTFOUND)
        sched_shard_read_failed(s);
    if (rc != 0)
        return true;
    struct sched_lease lease = {
        .row = {.flow = g.flow_id,
                .key = {.due_ms = g.due_ms, .msg_id = l->msg_id, .group = l->group},
                .attempt = g.attempt,
                .n_rcpts = g.n_pending},
        .attempt_id = l->attempt_id,
        .holder = sched_shard_holder(l->node_id, l->lane),
        .boot_id = l->boot_id,
    };
    sched_lease_found(s->sched, sched_shard_now(s), &lease);
    return true;
}

static void find_leases(struct shard *s)
{
    struct qread_lease_cursor cursor = {0};
    for (bool more = true; more;)
        if (pr_qread_leases(s->stage, &cursor, LEASE_SCAN_ROWS, on_lease, s, &more) != 0) {
            sched_shard_fatal(s, kv_error(s->kv));
            return;
        }
}

static void deliverer_up(struct shard *s, const struct lane_facts *l)
{
    sched_lane_up(s->sched, sched_shard_now(s), l->lane_id, sched_shard_holder(pr_slice(l->node, l->node_len), l->lane),
                  l->boot_id, l->max_jobs);
    sched_shard_member_up(s, l);
    sched_shard_silences_tell(s, l);
}

void sched_shard_on_leader(void *data, uint64_t term)
{
    struct shard *s = data;
    size_t it = 0;
    s->leading = true;
    atomic_store(&s->leads, true);
    s->term = term;
    sched_shard_clock_lead(s);
    struct pr_now now = sched_shard_now(s);
    s->led_since = now.mono;
    s->last_id = pr_fsm_last_id(s->fsm);
    sched_start(s->sched, now, term);
    sched_shard_suspend_tenants(s);
    sched_shard_cluster_lead(s); /* which features all members know */
    sched_shard_quotas_lead(s);
    sched_shard_events_configure(s);
    (void)sched_shard_sources_look(s);
    sched_shard_warmup_lead(s);
    for (const struct pr_fsm_flow *f; (f = pr_fsm_flow_next(s->fsm, &it)) != NULL;)
        sched_shard_flow_added(s, f, true);
    find_leases(s);
    sched_shard_quotas_led(s);
    sched_leases_done(s->sched, now);
    sched_shard_aside_look(s); /* hold quarantined messages before any job is issued */
    sched_shard_members_lead(s);
    sched_shard_held_lead(s);
    it = 0;
    for (struct lane_facts *l; (l = pr_map_next(&s->lanes, &it, NULL)) != NULL;)
        if (l->role == WIRE_ROLE_DELIVERER)
            deliverer_up(s, l);
    pr_metric_set(s->o.metrics, SM_RAFT_IS_LEADER, s->o.id, 0, 0, 1);
    pr_metric_set(s->o.metrics, SM_RAFT_HAS_LEADER, s->o.id, 0, 0, 1);
    pr_metric_inc1(s->o.metrics, SM_RAFT_LEADER_CHANGES, s->o.id);
    pr_info(s->o.log, "shard_leading", PR_U("shard", s->o.id), PR_U("term", term),
            PR_U("messages", pr_fsm_counters(s->fsm)->messages), PR_U("leases", pr_fsm_counters(s->fsm)->leases));
    sched_shard_tell_bus_state(s);
}

void sched_shard_on_follower(void *data)
{
    struct shard *s = data;
    size_t it = 0;
    if (!s->leading)
        return;
    s->leading = false;
    atomic_store(&s->leads, false);
    sched_shard_cluster_follow(s);
    sched_shard_batch_drop_all(s, PR_ENOTLEADER);
    sched_stop(s->sched);
    sched_shard_quotas_end(s);
    sched_shard_providers_tell(s);
    sched_shard_forget_late(s);
    sched_shard_again_forget(s);
    sched_shard_warmup_end(s);
    sched_shard_notes_end(s);
    sched_shard_suppress_end(s);
    sched_shard_tls_reports_end(s);
    s->n_jobs = s->n_demands = 0;
    for (struct flow_entry *f; (f = pr_map_next(&s->flow_ids, &it, NULL)) != NULL;)
        flow_free(s, f);
    pr_map_fini(&s->flow_ids);
    pr_metric_set(s->o.metrics, SM_RAFT_IS_LEADER, s->o.id, 0, 0, 0);
    pr_metric_set(s->o.metrics, SM_RAFT_HAS_LEADER, s->o.id, 0, 0, 0);
    pr_warn(s->o.log, "shard_following", PR_U("shard", s->o.id), PR_U("term", s->term));
    sched_shard_tell_bus_state(s);
}

void sched_shard_lane_up(struct shard *s, const struct lane_facts *lane)
{
    struct lane_facts *old = pr_map_put(&s->lanes, lane->lane_id, pr_memdup(lane, sizeof *lane));
    pr_assert(old == NULL);
    if (s->leading && lane->role == WIRE_ROLE_DELIVERER)
        deliverer_up(s, lane);
}

void sched_shard_lane_down(struct shard *s, const struct lane_facts *lane)
{
    pr_free(pr_map_del(&s->lanes, lane->lane_id));
    if (lane->role == WIRE_ROLE_DELIVERER)
        sched_shard_member_down(s, lane);
    if (s->leading && lane->role == WIRE_ROLE_DELIVERER)
        sched_lane_down(s->sched, sched_shard_now(s), lane->lane_id);
}
