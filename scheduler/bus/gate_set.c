#include "scheduler/bus/gate_set.h"

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/map.h"
#include "common/conf/delivery/site.h"
#include "common/daemon/daemon_metrics.h"
#include "common/sys/choices.h"
#include "common/sys/clock.h"
#include "common/wire/stand_in.h"
#include "scheduler/gate/gate.h"
#include "scheduler/shard/shard.h"
#include "scheduler/state/metrics.h"
#include "scheduler/state/leases.h"

/* Numbers of destinations by state, and by the limit that holds back due mail, and of wanted connections. */
struct gate_counts {
    int64_t normal, backoff, suspended;
    int64_t wants[PR_POOL_LABELS + 1];                      /* indexed by pool label */
    int64_t throttled[SM_LIMIT_NR][PR_PROVIDER_LABELS + 1];
    int64_t learned[PR_PROVIDER_LABELS + 1];
};

struct gate_set {
    struct gate_server *gates[2 * WIRE_HOMES_MAX]; /* see place_of; NULL: it does not run here */
    struct pr_config *config;
    struct pr_log *log;
    struct pr_metrics *metrics;
    struct leases *leases;
    int (*to_shard)(void *data, uint32_t shard, struct sched_shard_post *item);
    void *data;
    uint32_t n_shards, n_gates;
    pr_mono counted;
    struct gate_counts sums; /* of the round under way */
    int64_t told_wants[PR_POOL_LABELS + 1];
    uint32_t counting, cursor; /* where it goes on: gate, and destination in it */
};

enum { COUNT_EVERY_MS = 1000, VIEW_LOOKS = 16384, MOVING_MS = 5000 };

/* ---- one gate: converts requests, grants, configuration and time ---- */

struct gate_server {
    struct gate *gate;
    struct gate_config gate_config;
    const struct gate_set *set;
    uint32_t shard;
    bool drains;
    struct pr_map lanes;  /* holder -> struct lane_facts, for the connected lanes */
    struct silences silences;  /* about sources and sites, in monotonic time */
    struct suspensions limits; /* overrides of limits by operators, in monotonic time */
    struct bus_post *out; /* set during a call */
};

static uint64_t holder_of(const struct lane_facts *l)
{
    return sched_shard_holder(pr_slice(l->node, l->node_len), l->lane);
}

/* Combines two rates with different periods by converting both to the longer one. Messages are spaced evenly, so the
 * period itself has no effect. */
static void limit_source(struct gate_limit *l, const struct pr_rate *rate)
{
    struct pr_rate own = *rate;
    if (l->rate_count != 0 && l->rate_per_ms < own.per_ms)
        l->all_rate_count = l->rate_count * own.per_ms / l->rate_per_ms;
    else if (l->rate_count != 0)
        own = (struct pr_rate){PR_MAX(own.count * l->rate_per_ms / own.per_ms, (uint64_t)1), l->rate_per_ms};
    l->rate_per_ms = own.per_ms;
    l->rate_count = l->all_rate_count == 0 ? own.count : PR_MIN(own.count, l->all_rate_count);
}

/* A domain that belongs to a site has a destination of its own while its exchangers are unknown. One slot is enough to find that
 * out: its jobs go back if there are any exchangers. */
static bool is_astray(const struct gate_server *g, struct pr_slice destination)
{
    return pr_config_lacks_site(g->set->config, destination) && sched_suspensions_find(&g->limits, SUSPENSION_DESTINATION, destination) == NULL;
}

static void on_limit(void *data, struct pr_slice destination, struct pr_slice pool, struct gate_limit *ret)
{
    struct gate_server *g = data;
    struct pr_conf_limit l;
    const struct pr_conf_provider *provider = pr_config_provider(g->set->config, destination);
    bool per_source = pool.len > 0;
    const struct silence *of_site = sched_silences_rate(&g->silences, MAIL_SILENCE_SITE, PR_SLICE_LIT(""), destination);
    const struct silence *of_source = sched_silences_rate(&g->silences, MAIL_SILENCE_SOURCE, pool, destination);
    sched_suspensions_limits(&g->limits, g->set->config, destination, &l);
    if (is_astray(g, destination))
        l.connections = 1;
    if (!per_source)
        l.rate_per_source.count = 0;
    if (of_site != NULL && sched_suspensions_limit_by(&g->limits, g->set->config, destination, "rate") == NULL) /* operators know better */
        sched_silence_slow_down(&of_site->heed, &l.rate);
    if (of_source != NULL)
        sched_silence_slow_down(&of_source->heed, &l.rate_per_source);
    *ret = (struct gate_limit){
        .connections = l.connections,
        .all_connections = l.connections,
        .messages_per_connection = l.messages_per_connection,
        .recipients_per_message = l.recipients_per_message,
        .rate_count = l.rate.count,
        .all_rate_count = l.rate.count,
        .rate_per_ms = l.rate.per_ms,
        .fixed = !l.learning,
        .provider = pr_slice_str(provider == NULL ? NULL : provider->name),
    };
    if (l.connection_rate.count != 0)
        ret->open_every_us = (l.connection_rate.per_ms * 1000 + l.connection_rate.count - 1) / l.connection_rate.count;
    if ((per_source || l.was_auto) && l.connections_per_source != 0)
        ret->connections = PR_MIN(l.connections_per_source, l.connections);
    if (l.rate_per_source.count != 0)
        limit_source(ret, &l.rate_per_source);
}

/* Without its lease a gate still listens: a lane that has nothing sends its table only once, and would be waited for. */
static bool is_mute(const struct gate_server *g)
{
    return !pr_wire_is_stand_in(sched_gate_epoch(g->gate)) && !sched_leases_home_may_lend(g->set->leases, g->shard, pr_clock_now().mono);
}

static void on_grant(void *data, uint64_t holder, uint64_t t_seq, const struct gate_slot *items, size_t n)
{
    struct gate_server *g = data;
    const struct lane_facts *lane = pr_map_get(&g->lanes, holder);
    struct gate_slot slots[GATE_GRANT_BATCH];
    if (lane == NULL || g->out == NULL || is_mute(g))
        return;
    memcpy(slots, items, n * sizeof *items);
    struct wire_msg m = {.type = WIRE_GATE_GRANT,
                         .gate_grant = {g->shard, sched_gate_epoch(g->gate), t_seq, g->drains ? 0 : (uint32_t)g->gate_config.lease_ms, slots, n}};
    sched_bus_post_add(g->out, &lane->control, &m);
}

static pr_mono on_silence(void *data, struct pr_slice destination, struct pr_slice pool, struct pr_slice *ret_error)
{
    const struct gate_server *g = data;
    const struct silence *all = sched_silences_find(&g->silences, MAIL_SILENCE_SITE, PR_SLICE_LIT(""), destination);
    const struct silence *x = sched_silences_find(&g->silences, MAIL_SILENCE_SOURCE, pool, destination);
    x = x == NULL || (all != NULL && all->until_ms > x->until_ms) ? all : x;
    if (x == NULL)
        return (pr_mono){0};
    *ret_error = x->reply;
    return (pr_mono){x->until_ms};
}

static void silence_over(struct gate_server *g, enum mail_silence about, struct pr_slice name, struct pr_slice destination)
{
    const struct silence *x = sched_silences_find(&g->silences, about, name, destination);
    if (x != NULL)
        sched_silences_remove(&g->silences, x);
}

static void on_moved(void *data, struct pr_slice destination, struct pr_slice pool, enum gate_state from, enum gate_state to,
                     const char *reason, uint64_t for_ms)
{
    struct gate_server *g = data;
    pr_info(g->set->log, "destination_state", PR_SL("dest", destination), PR_SL("pool", pool),
            PR_S("from", sched_gate_state_names[from]), PR_S("to", sched_gate_state_names[to]), PR_S("reason", reason),
            PR_U("for_ms", for_ms));
    if (to == GATE_NORMAL) {
        silence_over(g, MAIL_SILENCE_SOURCE, pool, destination);
        silence_over(g, MAIL_SILENCE_SITE, PR_SLICE_LIT(""), destination);
    }
}

static void on_changed(void *data, struct pr_slice destination, struct pr_slice pool, const char *limit,
                       const char *group, uint32_t from, uint32_t to, const char *reason)
{
    const struct gate_server *g = data;
    pr_info(g->set->log, "learned_limit", PR_SL("dest", destination), PR_SL("pool", pool),
            PR_S("limit", limit), PR_SL_IF("group", pr_slice_str(group)), PR_U("from", from),
            PR_U("to", to), PR_S("reason", reason));
}

static bool on_record(void *data, const struct gate_record *items, size_t n, bool covered)
{
    const struct gate_server *g = data;
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_HELD;
    item->term = sched_gate_epoch(g->gate);
    item->held = pr_memdup(items, n * sizeof *items);
    item->n_held = n;
    item->covered = covered;
    if (g->set->to_shard(g->set->data, g->shard, item) == 0)
        return true;
    sched_shard_post_free(item);
    return false;
}

static void on_learned(void *data, struct learned_rows *rows)
{
    const struct gate_server *g = data;
    struct sched_shard_post *item = pr_new(struct sched_shard_post);
    item->kind = SHARD_POST_LEARNED;
    item->term = sched_gate_epoch(g->gate);
    item->learned = *rows;
    *rows = (struct learned_rows){0};
    if (g->set->to_shard(g->set->data, g->shard, item) != 0)
        sched_shard_post_free(item);
}

static struct gate_server *server_new(const struct gate_set *s, const struct bus_post *lead, struct pr_now now)
{
    static const struct gate_actions actions = {
        .limit = on_limit, .grant = on_grant, .moved = on_moved, .silence = on_silence, .record = on_record,
        .learned = on_learned, .changed = on_changed};
    struct gate_server *g = pr_new(struct gate_server);
    g->set = s;
    g->shard = lead->shard;
    sched_gate_config_default(&g->gate_config);
    pr_assert(g->gate_config.lease_ms + g->gate_config.hold_ms < LEASES_LENT_MS);
    g->gate_config.seed = pr_choices_seed("gate", lead->shard);
    pr_map_init(&g->lanes, g->gate_config.seed);
    g->gate = sched_gate_new(&g->gate_config, &actions, g, now, lead->term, lead->members, lead->n_members, true);
    return g;
}

static void server_free(struct gate_server *g)
{
    if (g == NULL)
        return;
    pr_map_fini_all(&g->lanes);
    sched_gate_free(g->gate);
    sched_suspensions_fini(&g->limits);
    sched_silences_fini(&g->silences);
    pr_free(g);
}

/* Adds grants to `out`, also for other lanes. Ignores destinations of other shards. */
static void server_request(struct gate_server *g, const struct lane_facts *lane, const struct wire_gate_req *req,
                          struct pr_now now, struct bus_post *out)
{
    struct gate_want *wants = pr_calloc(req->n, sizeof *wants);
    size_t n = 0;
    for (size_t i = 0; i < req->n; i++)
        if (pr_wire_gate_shard(req->items[i].destination, g->set->n_shards) == g->shard)
            wants[n++] = req->items[i];
    g->out = out;
    sched_gate_lane_slow(g->gate, now, holder_of(lane), lane->slow);
    sched_gate_request(g->gate, now, holder_of(lane), lane->boot_id, req->gate_epoch, req->t_seq, req->full, wants, n);
    g->out = NULL;
    pr_free(wants);
}

/* SM_LIMIT_NR: no mail is held back by a limit, or an operator has suspended it. */
static enum sm_limit limit_of(const struct gate_path_info *p)
{
    if (p->stopped)
        return SM_LIMIT_NR;
    if (p->wants > p->window && p->window < p->limit && p->state != GATE_NORMAL)
        return SM_LIMIT_BACKOFF;
    if (p->rated && p->wants > p->open && (p->wants <= p->limit || PR_MIN(p->window, p->open) < p->limit))
        return SM_LIMIT_RATE;
    return p->wants > p->window ? SM_LIMIT_CONNECTIONS : SM_LIMIT_NR;
}

static void count_path(void *data, const struct gate_path_info *p)
{
    struct gate_set *s = data;
    struct gate_counts *c = &s->sums;
    if (sched_bus_path_is_idle(p))
        return;
    c->normal += p->state == GATE_NORMAL && !p->stopped;
    c->suspended += p->stopped;
    c->backoff += p->state != GATE_NORMAL && !p->stopped;
    uint32_t wants = PR_MIN(p->wants, p->window);
    if (wants > 0)
        c->wants[pr_pool_label(s->config, s->metrics, p->pool)] += wants;
    enum sm_limit limit = limit_of(p);
    if (limit != SM_LIMIT_NR)
        c->throttled[limit][pr_provider_label(s->config, s->metrics, p->destination)]++;
    if (p->learned[GATE_LESSON_CONNECTIONS].level > 0)
        c->learned[pr_provider_label(s->config, s->metrics, p->destination)] +=
            p->learned[GATE_LESSON_CONNECTIONS].level;
}

/* A domain whose own limits end returns to its site. Without slots, lanes give back its jobs, and do not send them beside the site's. */
static void limits_changed(struct gate_server *g, const struct suspensions *before, struct pr_now now)
{
    for (size_t i = 0; i < before->n; i++) {
        const struct suspension *x = before->items[i];
        if (x->scope == SUSPENSION_DESTINATION && x->until_ms > before->now_ms && is_astray(g, x->name))
            sched_gate_suspend(g->gate, now, GATE_STOP_MOVING, x->name, pr_mono_add(now.mono, MOVING_MS));
    }
    sched_gate_limits_changed(g->gate, now);
}

static void server_tick(struct gate_server *g, struct pr_now now, struct bus_post *out)
{
    bool limits = sched_suspensions_next(&g->limits) <= now.mono.ms;
    if (sched_gate_deadline(g->gate).ms > now.mono.ms && !limits)
        return;
    g->out = out;
    const struct suspensions before = g->limits;
    g->limits.now_ms = now.mono.ms;
    if (limits)
        limits_changed(g, &before, now);
    sched_gate_tick(g->gate, now);
    g->out = NULL;
}

/* Applies the suspensions listed in the post, and ends them. */
static void server_suspend(struct gate_server *g, const struct bus_post *p, struct pr_now now)
{
    static const enum gate_stop stops[SUSPENSION_SCOPE_NR] = {
        [SUSPENSION_DESTINATION] = GATE_STOP_DESTINATION,
        [SUSPENSION_SOURCE] = GATE_STOP_SOURCE,
        [SUSPENSION_PROVIDER] = GATE_STOP_PROVIDER,
    };
    for (size_t i = 0; i < p->n_suspends; i++) {
        const struct bus_suspend *x = &p->suspends[i];
        pr_assert(x->scope != SUSPENSION_TENANT);
        if (x->until.ms == 0)
            sched_gate_resume(g->gate, now, stops[x->scope], pr_slice_str(x->name));
        else
            sched_gate_suspend(g->gate, now, stops[x->scope], pr_slice_str(x->name), x->until);
    }
    if (p->limits != NULL) {
        struct suspensions old = g->limits;
        g->limits = *p->limits;
        *p->limits = old; /* freed with the post */
        limits_changed(g, &old, now);
        for (size_t i = 0; i < g->limits.n; i++)
            if (sched_suspensions_find(&old, g->limits.items[i]->scope, g->limits.items[i]->name) == NULL)
                sched_gate_resume(g->gate, now, GATE_STOP_MOVING, g->limits.items[i]->name);
    }
}

/* Applies the silences listed in the post: new paths begin with them. Those that are over end now. */
static void server_silence(struct gate_server *g, const struct bus_post *p, struct pr_now now)
{
    size_t it = 0;
    bool rates = false;
    for (const struct silence *x; p->silences != NULL && (x = sched_silences_next(p->silences, &it)) != NULL;) {
        rates = rates || x->heed.how == MAIL_HEED_SLOW;
        if (x->until_ms > 0) {
            sched_silences_put(&g->silences, x);
            continue;
        }
        sched_silences_remove(&g->silences, x);
        if (x->heed.how == MAIL_HEED_SLOW)
            continue;
        if (x->about == MAIL_SILENCE_SITE)
            (void)sched_gate_flush(g->gate, now, x->destination);
        else
            sched_gate_flush_path(g->gate, now, x->destination, x->name);
    }
    if (rates)
        sched_gate_limits_changed(g->gate, now);
}

/* ---- all gates ---- */

/* The gates that stand in come after the others. */
static uint32_t place_of(const struct gate_set *s, uint32_t shard, uint64_t term)
{
    return pr_wire_is_stand_in(term) ? s->n_shards + shard : shard;
}

static struct gate_server *server_of(const struct gate_set *s, uint32_t shard, uint64_t term)
{
    return shard < s->n_shards ? s->gates[place_of(s, shard, term)] : NULL;
}

struct gate_set *sched_gate_set_new(const struct bus_server_options *o)
{
    struct gate_set *s = pr_new(struct gate_set);
    s->config = pr_config_ref(o->config);
    s->log = o->log;
    s->metrics = o->metrics;
    s->leases = o->leases;
    s->to_shard = o->to_shard;
    s->data = o->data;
    return s;
}

void sched_gate_set_free(struct gate_set *s)
{
    if (s == NULL)
        return;
    for (uint32_t i = 0; i < s->n_gates; i++)
        server_free(s->gates[i]);
    pr_config_unref(s->config);
    pr_free(s);
}

void sched_gate_set_shards(struct gate_set *s, uint32_t n_shards)
{
    s->n_shards = n_shards;
    s->n_gates = 2 * n_shards;
}

void sched_gate_set_config(struct gate_set *s, struct pr_config *config, struct pr_now now, struct bus_post *out)
{
    pr_config_unref(s->config);
    s->config = pr_config_ref(config);
    for (uint32_t i = 0; i < s->n_gates; i++) {
        struct gate_server *g = s->gates[i];
        if (g == NULL)
            continue;
        g->out = out;
        sched_gate_limits_changed(g->gate, now);
        g->out = NULL;
    }
}

void sched_gate_set_lead(struct gate_set *s, const struct bus_post *lead, struct pr_now now)
{
    struct gate_server **g = &s->gates[place_of(s, lead->shard, lead->term)];
    server_free(*g);
    *g = server_new(s, lead, now);
    server_suspend(*g, lead, now);
    server_silence(*g, lead, now);
    sched_gate_recall((*g)->gate, now, &lead->learned);
}

void sched_gate_set_drain(struct gate_set *s, uint32_t shard, struct pr_now now, struct bus_post *out)
{
    struct gate_server *g = s->gates[s->n_shards + shard];
    g->drains = true;
    g->out = out;
    sched_gate_suspend(g->gate, now, GATE_STOP_DESTINATION, PR_SLICE_LIT("*"), PR_MONO_NEVER);
    g->out = NULL;
}

bool sched_gate_set_stand_in_has_lent(const struct gate_set *s, uint32_t shard)
{
    return sched_gate_has_lent(s->gates[s->n_shards + shard]->gate);
}

void sched_gate_set_end_stand_in(struct gate_set *s, uint32_t shard) { sched_gate_set_end(s, s->n_shards + shard); }

void sched_gate_set_end(struct gate_set *s, uint32_t shard)
{
    server_free(s->gates[shard]);
    s->gates[shard] = NULL;
}

bool sched_gate_set_lane_up(struct gate_set *s, uint32_t shard, uint64_t term, const struct lane_facts *lane,
                            struct pr_now now)
{
    struct gate_server *g = server_of(s, shard, term);
    if (g == NULL || sched_gate_epoch(g->gate) != term)
        return false;
    pr_free(pr_map_put(&g->lanes, holder_of(lane), pr_memdup(lane, sizeof *lane)));
    sched_gate_lane_up(g->gate, now, holder_of(lane), lane->boot_id);
    return true;
}

/* True if the gate has heard of this connection of the lane. */
static bool knows(const struct gate_server *g, const struct lane_facts *lane)
{
    const struct lane_facts *l = pr_map_get(&g->lanes, holder_of(lane));
    return l != NULL && l->lane_id == lane->lane_id;
}

void sched_gate_set_lane_down(struct gate_set *s, const struct lane_facts *lane)
{
    /* The sockets may still exist on the other side, so do not take back the slots: the lease ends by itself. */
    for (uint32_t i = 0; i < s->n_gates; i++)
        if (s->gates[i] != NULL && knows(s->gates[i], lane))
            pr_free(pr_map_del(&s->gates[i]->lanes, holder_of(lane)));
}

int sched_gate_set_request(struct gate_set *s, const struct lane_facts *lane, const struct wire_gate_req *req,
                           struct pr_now now, struct bus_post *out)
{
    struct gate_server *g = server_of(s, req->shard, req->gate_epoch);
    if (g == NULL)
        return PR_ENOTFOUND;
    if (!knows(g, lane))
        return PR_EAGAIN;
    server_request(g, lane, req, now, out);
    return 0;
}

static void tell_counts(struct gate_set *s, const struct gate_counts *c)
{
    pr_metric_set(s->metrics, SM_QUEUE_DESTINATIONS, 0, 0, 0, c->normal);
    pr_metric_set(s->metrics, SM_QUEUE_DESTINATIONS, 1, 0, 0, c->backoff);
    pr_metric_set(s->metrics, SM_QUEUE_DESTINATIONS, 2, 0, 0, c->suspended);
    for (unsigned i = 0; i <= PR_POOL_LABELS; i++) { /* the shards add to it too */
        pr_metric_add(s->metrics, SM_WANTED_CONNECTIONS, i, 0, 0, c->wants[i] - s->told_wants[i]);
        s->told_wants[i] = c->wants[i];
    }
    for (unsigned p = 0; p <= PR_PROVIDER_LABELS; p++) {
        for (unsigned i = 0; i < SM_LIMIT_NR; i++)
            pr_metric_set(s->metrics, SM_THROTTLED, i, p, 0, c->throttled[i][p]);
        pr_metric_set(s->metrics, SM_LEARNED, p, 0, 0, c->learned[p]);
    }
}

/* Counts some thousand destinations a second, because all gates share this thread with the mail. With more of them the gauges are
 * older. */
static void count(struct gate_set *s, struct pr_now now)
{
    if (sched_gate_set_view(s, now, &s->counting, &s->cursor, count_path, s))
        return;
    tell_counts(s, &s->sums);
    s->sums = (struct gate_counts){0};
    s->counting = s->cursor = 0;
}

void sched_gate_set_tick(struct gate_set *s, struct pr_now now, struct bus_post *out)
{
    for (uint32_t i = 0; i < s->n_gates; i++)
        if (s->gates[i] != NULL)
            server_tick(s->gates[i], now, out);
    if (pr_mono_since(now.mono, s->counted) < COUNT_EVERY_MS)
        return;
    s->counted = now.mono;
    count(s, now);
}

void sched_gate_set_flush(struct gate_set *s, const char *destination, struct pr_now now, struct bus_post *out)
{
    for (uint32_t i = 0; i < s->n_gates; i++) {
        struct gate_server *g = s->gates[i];
        if (g == NULL)
            continue;
        g->out = out;
        (void)sched_gate_flush(g->gate, now, pr_slice_str(destination));
        if (destination != NULL)
            sched_gate_relearn(g->gate, now, pr_slice_str(destination));
        g->out = NULL;
    }
}

void sched_gate_set_post(struct gate_set *s, const struct bus_post *p, struct pr_now now, struct bus_post *out)
{
    struct gate_server *g = server_of(s, p->shard, p->term);
    if (g == NULL || sched_gate_epoch(g->gate) != p->term)
        return;
    g->out = out;
    if (p->kind == BUS_POST_KEEP)
        sched_gate_keep(g->gate, now, p->held, p->n_held, p->covered);
    else if (p->kind == BUS_POST_RECORDED)
        sched_gate_recorded(g->gate, now, p->ok);
    else if (p->kind == BUS_POST_SILENCE)
        server_silence(g, p, now);
    else
        server_suspend(g, p, now);
    g->out = NULL;
}

bool sched_gate_set_view(struct gate_set *s, struct pr_now now, uint32_t *shard, uint32_t *cursor, bus_path_fn each, void *data)
{
    struct gate_path_info page[64];
    for (size_t looks = 0; *shard < s->n_gates && looks < VIEW_LOOKS;) {
        const struct gate_server *g = s->gates[*shard];
        size_t n = g == NULL ? 0 : sched_gate_path_list(g->gate, now, cursor, page, PR_ARRAY_LEN(page));
        for (size_t i = 0; i < n; i++)
            each(data, &page[i]);
        looks += n;
        if (g == NULL || *cursor == 0) {
            ++*shard;
            *cursor = 0;
        }
    }
    return *shard < s->n_gates;
}
