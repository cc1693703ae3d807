/* GET /api/v1/destinations, /api/v1/destinations/NAME. A destination's mail is spread over all shards, while one gate
 * keeps its limits. Each node reports its part, and the client that asks all nodes adds them up. */
#include <stdlib.h>

#include "common/base/alloc.h"
#include "common/base/json.h"
#include "common/base/map.h"
#include "common/conf/delivery/site.h"
#include "common/mail/address.h"
#include "common/mail/smtp/classify.h"
#include "common/sys/clock.h"
#include "scheduler/api/api.h"
#include "scheduler/api/destinations/resolve.h"
#include "scheduler/api/destinations/dest_paths.h"
#include "scheduler/api/gather.h"
#include "scheduler/api/limit_rows.h"
#include "scheduler/api/destinations/largest.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/state/last_replies.h"
#include "scheduler/state/stop_book.h"
#include "scheduler/state/suspension.h"
#include "scheduler/api/destinations/why.h"
#include "scheduler/api/wait/wait.h"

#define MX_UNKNOWN "Its MX hosts are unknown, so back-offs and limits of their provider or site are not shown."

struct destination {
    const struct silence *asked; /* as in struct why */
    char *name;
    uint64_t rows, later, ready, inflight, held, next_due_ms; /* ready: reported to the lanes; for long queues only a part */
    uint32_t next_shard, next_flow; /* of the mail that is due at next_due_ms */
    uint64_t stopped; /* part of rows: those whose tenant or source is suspended, due or not */
    const struct suspension *stop; /* the suspension that most of them wait for */
    struct pr_slice closed;        /* or the campaign whose sending hours they wait for */
    uint64_t most;
    uint64_t limited, limited_most; /* part of rows: those that wait for a quota of their tenant */
    const char *limited_tenant;     /* the one with most of them */
    bool limited_everywhere, limited_unanswered;
    uint64_t n_lost; /* part of ready: those whose source no deliverer can use */
    const struct pr_conf_source *lost;
    /* From the gate, if this node runs it; summed over several pools. */
    struct dest_paths paths; /* without idle ones */
    bool rated, some_normal;
    uint32_t connections, limit, window, wants;
    uint64_t suspended_ms, per_hour;
    const char *state, *last_error;
    /* Its sources, if only some of them are suspended after failures; the others still send. */
    unsigned n_apart;
    const struct gate_path_info *apart; /* the one of these sources with the most mail */
    uint64_t apart_ready, apart_backlog, apart_later, apart_most;
};

struct view {
    struct node *n;
    struct pr_config *config;
    struct pr_map map;
    struct pr_map apart; /* "destination source" -> struct gate_path_info, for each source that is suspended after failures */
    struct pr_arena arena;
    struct silences silences;
    struct suspensions suspensions, limits;
    uint64_t now_ms;
    bool no_deliverer;
    bool for_wait; /* see sched_api_wait_destinations */
    bool on_hold; /* operators hold messages, which no destination counts */
    const struct largest *chosen; /* only their mail is read; NULL: that of all */
    const char *only; /* sources, with commas between them: what waits for others is left out; NULL: all */
    struct pr_map in_only;
    struct pr_slice shown;     /* the destination whose sources are listed */
    enum resolved_by shown_by;
    struct dest_paths sources; /* also idle ones */
};

static bool is_asked_for(const struct view *v, struct pr_slice source)
{
    const struct pr_conf_source *s = v->only == NULL ? NULL : pr_config_source_named(v->config, source);
    source = s != NULL && s->spent != NULL ? pr_slice_str(s->spent->name) : source; /* its mail waits for the next day */
    return v->only == NULL || pr_map_get_str(&v->in_only, source) != NULL;
}

static struct destination *destination_of(struct pr_map *map, const char *name)
{
    struct destination *d = pr_map_get_str(map, pr_slice_str(name));
    if (d == NULL) {
        d = pr_new(struct destination);
        d->name = pr_strdup(name);
        d->next_due_ms = UINT64_MAX;
        d->state = "normal";
        d->last_error = "";
        pr_map_put_str(map, pr_slice_str(name), d);
    }
    return d;
}

/* Adds mail that waits although the destination does not: its source, tenant or campaign is suspended. Mail for a suspended
 * source has no other source to use. */
static void add_stopped(struct view *v, struct destination *d, const struct admin_destination *a)
{
    const struct suspension *s = sched_suspensions_find(&v->suspensions, SUSPENSION_SOURCE, pr_slice_str(a->source));
    uint64_t n = s == NULL ? a->stopped : a->rows - PR_MIN(a->rows, a->inflight + a->held);
    if (s == NULL && a->stopped > 0)
        s = sched_suspensions_find(&v->suspensions, pr_mail_campaign_of(pr_slice_str(a->stopped_tenant)).len > 0 ? SUSPENSION_CAMPAIGN : SUSPENSION_TENANT,
                                   pr_slice_str(a->stopped_tenant));
    else if (s == NULL)
        return;
    d->stopped += n;
    bool closed = s == NULL && pr_slice_starts(pr_slice_str(a->stopped_tenant), PR_SLICE_LIT(SCHED_HOURS_MARK));
    if ((s != NULL || closed) && n > d->most) {
        d->most = n;
        d->stop = s;
        d->closed = pr_arena_dup(&v->arena, pr_slice_str(closed ? a->stopped_tenant + 1 : ""));
    }
}

static void add_limited(struct view *v, struct destination *d, const struct admin_destination *a)
{
    d->limited += a->limited;
    if (a->limited <= d->limited_most)
        return;
    d->limited_most = a->limited;
    d->limited_tenant = pr_arena_cstr(&v->arena, pr_slice_str(a->limited_tenant));
    d->limited_everywhere = a->limited_everywhere;
    d->limited_unanswered = a->unanswered > a->limited / 2;
}

/* Adds mail without a usable source. If its pool had another usable source, the mail would have moved to that. */
static void add_lost(const struct view *v, struct destination *d, const struct admin_destination *a)
{
    const struct pr_conf_source *s = pr_config_source_named(v->config, pr_slice_str(a->source));
    if (s == NULL || a->backlog == 0 ||
        (!s->nobody && sched_source_book_has(v->n->sources, pr_slice_str(a->source), pr_clock_now().mono)))
        return;
    d->n_lost += a->backlog;
    d->lost = s;
}

/* The mail has left a source that reaches nobody, and its failures there say nothing about the destination. */
static bool is_abandoned(const struct view *v, const struct gate_path_info *g)
{
    return g->pool.len > 0 && g->wants <= 1 && (g->state == GATE_SUSPENDED || g->state == GATE_PROBE) &&
           !sched_source_book_has(v->n->sources, g->pool, pr_clock_now().mono);
}

/* A destination has a path for each source. Connections are added up, and the worst state is shown. A source suspended
 * after failures does not change the destination's state, as long as other sources still send. */
static void add_path(void *data, const struct gate_path_info *g)
{
    struct view *v = data;
    bool idle = sched_bus_path_is_idle(g) || is_abandoned(v, g);
    if ((v->chosen == NULL ? idle : !sched_largest_has(v->chosen, g->destination)) || !is_asked_for(v, g->pool))
        return;
    struct destination *d = destination_of(&v->map, pr_arena_cstr(&v->arena, g->destination));
    if (idle)
        return;
    g = sched_dest_paths_add(&d->paths, &v->arena, g);
    d->connections += g->open;
    d->limit += g->limit;
    d->window += g->window;
    d->wants += g->wants;
    d->per_hour = v->only == NULL ? PR_MAX(d->per_hour, g->all_per_hour) : d->per_hour + g->per_hour;
    d->rated = d->rated || g->bound == GATE_BOUND_RATE || (g->rated && g->bound != GATE_BOUND_LEARNED_RATE);
    if (g->pool.len > 0 && (g->state == GATE_SUSPENDED || g->state == GATE_PROBE)) {
        struct pr_buf key = {0};
        pr_buf_printf(&key, "%s %s", d->name, g->pool.ptr);
        (void)pr_map_put_str(&v->apart, pr_buf_slice(&key), (void *)(uintptr_t)g);
        pr_buf_fini(&key);
        d->n_apart++;
        d->apart = g;
        return;
    }
    if (g->state == GATE_NORMAL)
        d->some_normal = true;
    else
        d->state = sched_gate_state_names[g->state];
    d->suspended_ms = PR_MAX(d->suspended_ms, g->left_ms);
    if (g->last_error.len > 0)
        d->last_error = g->last_error.ptr;
}

static void add_source(void *data, const struct gate_path_info *g)
{
    struct view *v = data;
    if (pr_slice_eq(g->destination, v->shown) && is_asked_for(v, g->pool))
        (void)sched_dest_paths_add(&v->sources, &v->arena, g);
}

static void add_gate(struct view *v)
{
    sched_bus_server_gate(v->n->bus, add_path, v);
    size_t it = 0;
    for (struct destination *d; (d = pr_map_next(&v->map, &it, NULL)) != NULL;)
        if (d->n_apart > 0 && d->n_apart == d->paths.n) {
            d->state = sched_gate_state_names[d->apart->state];
            d->suspended_ms = d->apart->left_ms;
            d->last_error = d->apart->last_error.ptr;
        }
}

static const struct gate_path_info *apart_of(const struct view *v, const char *destination, const char *source)
{
    struct pr_buf key = {0};
    pr_buf_printf(&key, "%s %s", destination, source);
    const struct gate_path_info *g = pr_map_get_str(&v->apart, pr_buf_slice(&key));
    pr_buf_fini(&key);
    return g;
}

static void add_apart(const struct view *v, struct destination *d, const struct admin_destination *a)
{
    const struct gate_path_info *g = apart_of(v, a->destination, a->source);
    if (g == NULL)
        return;
    d->apart_backlog += a->backlog;
    d->apart_later += a->later;
    d->apart_ready += a->rows - PR_MIN(a->rows, a->inflight + a->held);
    if (a->rows > d->apart_most) {
        d->apart_most = a->rows;
        d->apart = g;
    }
}

static int collect(struct view *v)
{
    struct node *n = v->n;
    for (uint32_t s = 0; s < n->replicas.end; s++) {
        if (!sched_api_holds(n, s))
            continue;
        struct admin_request *r = sched_admin_request_new(ADMIN_DESTINATIONS);
        if (v->chosen != NULL) {
            r->listing.only = pr_calloc(v->chosen->n + 1, sizeof *r->listing.only);
            for (; r->listing.n_only < v->chosen->n; r->listing.n_only++)
                r->listing.only[r->listing.n_only] = v->chosen->hashes[r->listing.n_only];
        }
        int rc = sched_admin_request_run(n->replicas.of[s], r, API_TIMEOUT_MS);
        for (size_t i = 0; rc == 0 && i < r->listing.n_destinations; i++) {
            const struct admin_destination *a = &r->listing.destinations[i];
            if (!is_asked_for(v, pr_slice_str(a->source)))
                continue;
            struct destination *d = destination_of(&v->map, a->destination);
            bool stopped = sched_suspensions_find(&v->suspensions, SUSPENSION_SOURCE, pr_slice_str(a->source)) != NULL;
            d->rows += a->rows;
            d->later += stopped ? 0 : a->later;
            d->ready += stopped ? 0 : a->backlog;
            d->inflight += a->inflight;
            d->held += a->held;
            if (!stopped && a->next_due_ms < d->next_due_ms) {
                d->next_due_ms = a->next_due_ms;
                d->next_shard = s;
                d->next_flow = a->next_flow;
            }
            add_stopped(v, d, a);
            add_limited(v, d, a);
            if (!stopped)
                add_lost(v, d, a);
            if (!stopped)
                add_apart(v, d, a);
        }
        sched_admin_request_unref(r);
        if (rc != 0 && (rc != PR_ENOTLEADER || n->join == NULL))
            return rc;
    }
    return 0;
}

/* The suspension that stops all mail of a destination. */
static const struct suspension *suspension_of(const struct view *v, struct pr_slice destination)
{
    const struct pr_conf_provider *p = pr_config_provider(v->config, destination);
    const struct suspension *s = sched_suspensions_find(&v->suspensions, SUSPENSION_DESTINATION, destination);
    if (s == NULL)
        s = sched_suspensions_find(&v->suspensions, SUSPENSION_DESTINATION, PR_SLICE_LIT("*"));
    return s != NULL || p == NULL ? s
                                  : sched_suspensions_find(&v->suspensions, SUSPENSION_PROVIDER, pr_slice_str(p->name));
}

static bool has_on_hold(struct node *n)
{
    bool found = false;
    REPLICAS_EACH(s, &n->replicas) {
        struct sched_shard_view v;
        sched_shard_view(n->replicas.of[s], &v);
        found = found || v.counters.held > 0;
    }
    return found;
}

static bool has_deliverer(struct node *n)
{
    struct bus_lane_view *lanes = pr_calloc(API_LANES_MAX, sizeof *lanes);
    size_t count = sched_bus_server_lanes(n->bus, lanes, API_LANES_MAX);
    bool found = false;
    for (size_t i = 0; i < count; i++)
        found = found || lanes[i].facts.role == WIRE_ROLE_DELIVERER;
    pr_free(lanes);
    return found;
}

/* Adds suspended destinations, so that they are listed even if no mail waits there. */
static void add_named(struct view *v, const struct suspensions *l)
{
    for (size_t i = 0; i < l->n; i++) {
        const struct suspension *x = l->items[i];
        if (x->scope == SUSPENSION_DESTINATION && !sched_suspension_is_all(x->scope, x->name))
            (void)destination_of(&v->map, pr_arena_cstr(&v->arena, x->name));
    }
}

/* A silence of a source or a site shows in the state; anything else that a host has asked for is said beside that. */
static void add_asked(struct view *v)
{
    size_t it = 0;
    sched_api_known_silences(v->n, &v->silences);
    for (const struct silence *x; (x = sched_silences_next(&v->silences, &it)) != NULL;) {
        if (x->until_ms <= v->now_ms)
            continue;
        struct destination *d = destination_of(&v->map, pr_arena_cstr(&v->arena, x->destination));
        if ((x->about > MAIL_SILENCE_SITE || x->heed.how == MAIL_HEED_SLOW) && (d->asked == NULL || d->asked->until_ms < x->until_ms))
            d->asked = x;
    }
}

static int view_open(struct view *v, struct node *n, const char *only, const struct largest *chosen)
{
    *v = (struct view){.n = n,
                       .config = sched_node_config(n),
                       .now_ms = pr_clock_now().wall.ms,
                       .no_deliverer = !has_deliverer(n),
                       .on_hold = has_on_hold(n),
                       .chosen = chosen,
                       .only = only};
    pr_map_init(&v->in_only, 0);
    for (struct pr_slice rest = pr_slice_str(only); rest.len > 0;)
        (void)pr_map_put_str(&v->in_only, pr_slice_cut(rest, ',', &rest), v);
    pr_map_init(&v->map, 0);
    pr_map_init(&v->apart, 0);
    int rc = sched_api_suspensions_read(n, SUSPENSION_OF_MAIL, &v->suspensions);
    if (rc == 0)
        rc = sched_api_suspensions_read(n, SUSPENSION_OF_LIMITS, &v->limits);
    add_gate(v);
    if (rc == 0)
        rc = collect(v);
    add_named(v, &v->suspensions);
    add_named(v, &v->limits);
    add_asked(v);
    return rc;
}

static void view_close(struct view *v)
{
    size_t it = 0;
    for (struct destination *d; (d = pr_map_next(&v->map, &it, NULL)) != NULL;) {
        pr_free(d->name);
        pr_free(d);
    }
    pr_map_fini(&v->map);
    pr_map_fini(&v->apart);
    pr_arena_fini(&v->arena);
    sched_suspensions_fini(&v->suspensions);
    sched_suspensions_fini(&v->limits);
    sched_silences_fini(&v->silences);
    pr_map_fini(&v->in_only);
    pr_config_unref(v->config);
}

/* The latest failure, "" if there is none. waits: only temporary failures, after which mail still waits. */
static struct pr_slice last_failure(const struct destination *d, const struct replies *r, bool waits)
{
    for (size_t i = 0; i < r->n; i++)
        if (r->seen[i].outcome != MAIL_OUTCOME_DELIVERED && (!waits || r->seen[i].outcome != MAIL_OUTCOME_PERM) && r->seen[i].len > 0)
            return pr_slice(r->seen[i].text, r->seen[i].len);
    return pr_slice_str(d->last_error);
}

/* ---- writing ---- */

/* Mail that waits, due or not, without mail of suspended tenants and sources. */
static uint64_t waiting_of(const struct destination *d)
{
    uint64_t others = d->inflight + d->held + d->stopped;
    return d->rows > others ? d->rows - others : 0;
}

static uint64_t scheduled_of(const struct destination *d) { return PR_MIN(d->later, waiting_of(d)); }

/* 0: some mail is due, or none waits for a pause or a back-off. */
static uint64_t paused_until_ms(const struct destination *d, const struct reply_seen *pause)
{
    const struct silence *x = d->asked;
    if (d->ready + d->inflight > 0 || waiting_of(d) == 0 || d->suspended_ms > 0)
        return 0;
    if (x != NULL && x->heed.how == MAIL_HEED_WAIT && x->about != MAIL_SILENCE_ALERT && x->about != MAIL_SILENCE_RECIPIENT)
        return x->until_ms;
    return pause == NULL ? 0 : PR_MAX(pause->at_ms, d->next_due_ms == UINT64_MAX ? 0 : d->next_due_ms);
}

/* The largest number of connections that the configuration and overrides allow now. */
static uint32_t allowed(const struct view *v, const struct destination *d)
{
    struct pr_conf_limit now;
    sched_suspensions_limits(&v->limits, v->config, pr_slice_str(d->name), &now);
    return now.connections;
}

/* Mail is listed under its domain until its site is known. */
static bool is_mx_unknown(const struct view *v, const struct destination *d)
{
    struct pr_slice name = pr_slice_str(d->name);
    if (v->shown.len > 0)
        return v->shown_by == RESOLVED_UNKNOWN;
    return d->rows > 0 && pr_mail_domain_valid(name, true) && pr_config_lacks_site(v->config, name) &&
           !sched_stop_book_has_destination(v->n->stops, name);
}

/* The messages per hour that the receiver allows all mail; 0: it has set no rate. */
static uint64_t allowed_per_hour(const struct why *w)
{
    const struct silence *x = w->asked;
    if (w->path != NULL && w->path->bound == GATE_BOUND_LEARNED_RATE)
        return (uint64_t)w->path->learned[GATE_LESSON_RATE].level * w->n_alike;
    if (x == NULL || x->about > MAIL_SILENCE_SITE || x->heed.how != MAIL_HEED_SLOW)
        return 0;
    return x->heed.rate_count * (x->about == MAIL_SILENCE_SITE ? 1 : w->n_paths) * 3600 * 1000 / x->heed.rate_per_ms;
}

static void write_if_due(struct why w, struct pr_buf *b)
{
    struct pr_buf text = {0};
    bool saturated = !w.rated && w.path != NULL && w.path->bound >= GATE_BOUND_CONNECTIONS;
    bool backoff = w.asked != NULL && w.asked->about != MAIL_SILENCE_RECIPIENT && w.asked->about != MAIL_SILENCE_ALERT;
    w.ready = w.apart_ready > 0 ? 0 : 1; /* the mail of a paused source ends last */
    w.scheduled = w.inflight = w.more = w.held = w.limited = 0;
    w.stop = NULL;
    w.lost = NULL;
    enum wait_reason reason = sched_why_write(&w, &text);
    if (reason == WAIT_DELIVERING && allowed_per_hour(&w) > 0)
        reason = WAIT_THROTTLED;
    pr_json(b, J_OBJECT("if_due", J_UINT("reason", reason), J_SLICE("why", pr_buf_slice(&text)),
                        J_UINT("per_hour", allowed_per_hour(&w)), J_BOOL("saturated", saturated),
                        J_BOOL("backoff", backoff)));
    pr_buf_fini(&text);
}

static void write_why(const struct view *v, const struct destination *d, const struct suspension *s,
                      const struct replies *r, const struct reply_seen *pause, struct pr_buf *b)
{
    struct pr_buf text = {0};
    bool others = d->n_apart > 0 && d->n_apart < d->paths.n;
    /* Due times are counted to some seconds, so mail can count as due before it is. Until it is ready it has been put off. */
    uint64_t put_off = others ? scheduled_of(d) - PR_MIN(d->apart_later, scheduled_of(d)) : waiting_of(d) - PR_MIN(d->ready, waiting_of(d));
    struct why w = {
        .config = v->config,
        .destination = pr_slice_str(d->name),
        .now_ms = v->now_ms,
        .ready = d->ready - (others ? PR_MIN(d->apart_backlog, d->ready) : 0),
        .more = v->n->join == NULL || d->wants <= d->connections ? 0 : d->wants - d->connections,
        .scheduled = put_off - PR_MIN(d->limited, put_off),
        .inflight = d->inflight,
        .held = d->held,
        .on_hold = v->on_hold,
        .next_due_ms = d->next_due_ms == UINT64_MAX ? 0 : d->next_due_ms,
        .state = d->state,
        .state_until_ms = d->suspended_ms == 0 ? 0 : v->now_ms + d->suspended_ms,
        .connections = d->connections,
        .limit = d->paths.n > 0 ? PR_MIN(d->limit, allowed(v, d)) : allowed(v, d),
        .window = d->window,
        .rated = d->rated,
        .some_normal = d->some_normal,
        .n_paths = (unsigned)d->paths.n,
        .limits = &v->limits,
        .suspension = s,
        .stopped = d->stopped,
        .stop = d->stop,
        .closed = d->closed,
        .limited = d->limited,
        .limited_tenant = d->limited_tenant,
        .limited_everywhere = d->limited_everywhere,
        .limited_unanswered = d->limited_unanswered,
        .asked = d->asked,
        .last_error = last_failure(d, r, true),
        .pause = pause == NULL ? PR_SLICE_LIT("") : pr_slice(pause->text, pause->len),
        .paused = paused_until_ms(d, pause) != 0,
        .unproven = d->per_hour == 0,
        .no_deliverer = v->no_deliverer,
        .lost = d->n_lost == d->ready ? d->lost : NULL,
        .source = d->n_apart == 1 && !others ? d->apart->pool.ptr : NULL,
    };
    for (size_t i = 0; i < r->n; i++)
        w.unproven = w.unproven && r->seen[i].outcome != MAIL_OUTCOME_DELIVERED;
    w.path = sched_dest_paths_typical(&d->paths, &w.n_alike);
    if (others) {
        w.apart = d->apart->pool.ptr;
        w.apart_ready = d->apart_ready;
        w.apart_until_ms = d->apart->left_ms == 0 ? 0 : v->now_ms + d->apart->left_ms;
        w.apart_error = d->apart->last_error;
    }
    struct cust_tenant stored;
    if (d->limited > 0 && d->limited_tenant != NULL && sched_customers_limits(v->n->customers, pr_slice_str(d->limited_tenant), &stored) == 0)
        w.stored = &stored;
    if (w.ready == 0 && w.next_due_ms != 0 && sched_api_holds(v->n, d->next_shard)) {
        json_t *next = sched_wait_sample(v->n->replicas.of[d->next_shard], d->next_flow, d->next_due_ms);
        w.later = wait_reason_of(next);
        json_decref(next);
    }
    enum wait_reason reason = sched_why_write(&w, &text);
    if (v->for_wait) {
        pr_json(b, J_UINT("reason", reason));
        write_if_due(w, b);
    }
    if (is_mx_unknown(v, d)) {
        pr_buf_str(&text, " " MX_UNKNOWN);
        pr_json(b, J_BOOL("mx_unknown", true));
    }
    pr_json(b, J_SLICE("why", pr_buf_slice(&text)), J_BOOL("idle", reason == WAIT_NONE));
    if (w.path != NULL)
        pr_json(b, J_STR("bound", sched_bound_names[w.path->bound]), J_UINT("per_hour", d->per_hour));
    pr_buf_fini(&text);
}

/* Writes the destination's own override, which has precedence, and that of its provider. */
static void write_overrides(const struct view *v, struct pr_slice name, struct pr_buf *b)
{
    const struct pr_conf_provider *p = pr_config_provider(v->config, name);
    const struct suspension *all[] = {
        sched_suspensions_find(&v->limits, SUSPENSION_DESTINATION, name),
        p == NULL ? NULL : sched_suspensions_find(&v->limits, SUSPENSION_PROVIDER, pr_slice_str(p->name)),
    };
    pr_json(b, J_OPEN_ARRAY("overrides"));
    for (size_t i = 0; i < PR_ARRAY_LEN(all); i++)
        if (all[i] != NULL)
            sched_api_write_suspension(all[i], b);
    pr_json(b, J_CLOSE_ARRAY);
}

static void write_silences(const struct view *v, struct pr_slice name, struct pr_buf *b)
{
    struct pr_buf list = {0};
    if (sched_api_write_silences(v->n, name, false, &list) == 0)
        pr_json(b, J_RAW("silences", pr_buf_slice(&list)));
    pr_buf_fini(&list);
}

/* Returns the one that ends last; NULL: all have ended. */
static const struct reply_seen *read_pauses(const struct view *v, const char *name, struct replies *ret)
{
    struct pr_arena arena = {0};
    const struct reply_seen *last = NULL;
    sched_dest_replies(v->n, pr_arena_format(&arena, "%s" REPLIES_OF_PAUSES, name), ret);
    pr_arena_fini(&arena);
    for (const struct reply_seen *p = ret->seen; p < ret->seen + ret->n; p++)
        last = p->at_ms > (last == NULL ? v->now_ms : last->at_ms) ? p : last;
    return last;
}

static void write_pauses(const struct view *v, const struct replies *pauses, struct pr_buf *b)
{
    pr_json(b, J_OPEN_ARRAY("pauses"));
    for (const struct reply_seen *p = pauses->seen; p < pauses->seen + pauses->n; p++)
        if (p->at_ms > v->now_ms)
            pr_json(b, J_OBJECT(NULL, J_SLICE("text", pr_slice(p->text, p->len)), J_UINT("next_probe_ms", p->at_ms)));
    pr_json(b, J_CLOSE_ARRAY);
}

static void write_destination(const struct view *v, const struct destination *d, bool all, struct pr_buf *b)
{
    struct replies *r = pr_new(struct replies);
    const struct suspension *s = suspension_of(v, pr_slice_str(d->name));
    sched_dest_replies(v->n, pr_slice_str(d->name), r);
    struct pr_slice error = last_failure(d, r, false);
    struct replies pauses;
    const struct reply_seen *pause = read_pauses(v, d->name, &pauses);
    uint64_t until_ms = s != NULL ? s->until_ms : d->suspended_ms > 0 ? v->now_ms + d->suspended_ms : UINT64_MAX;
    pr_json(b, J_OPEN_OBJECT(NULL), J_STR("destination", d->name), J_UINT("ready", waiting_of(d) - scheduled_of(d)),
            J_UINT("scheduled", scheduled_of(d)), J_UINT("inflight", d->inflight), J_UINT("held", d->held), J_UINT("suspended", d->stopped),
            J_IF(d->next_due_ms != UINT64_MAX, J_UINT("next_due_ms", d->next_due_ms)), J_UINT("connections", d->connections),
            J_UINT("limit", PR_MIN(d->limit, allowed(v, d))), J_UINT("allowed", allowed(v, d)), J_STR("state", s != NULL ? "suspended" : d->state),
            J_OR_NULL(until_ms != UINT64_MAX, J_UINT("suspended_until_ms", until_ms)), J_KEY(PR_SLICE_LIT("suspension")));
    if (s == NULL)
        pr_json(b, J_NULL(NULL));
    else
        sched_api_write_suspension(s, b);
    write_overrides(v, pr_slice_str(d->name), b);
    pr_json(b, J_SLICE("last_error", error));
    const struct pr_conf_provider *provider = pr_config_provider(v->config, pr_slice_str(d->name));
    if (provider != NULL)
        pr_json(b, J_STR("provider", provider->name));
    sched_dest_paths_write(&v->sources, b);
    sched_dest_replies_write(r, all, b);
    if (all)
        write_silences(v, pr_slice_str(d->name), b);
    write_pauses(v, &pauses, b);
    pr_json(b, J_IF(paused_until_ms(d, pause) != 0, J_UINT("paused_until_ms", paused_until_ms(d, pause))));
    write_why(v, d, s, r, pause, b);
    pr_json(b, J_CLOSE_OBJECT);
    pr_free(r);
}

/* Sorts by number of messages, largest first. */
static int by_rows(const void *a, const void *b)
{
    const struct destination *x = *(struct destination *const *)a, *y = *(struct destination *const *)b;
    return x->rows != y->rows ? (x->rows < y->rows) - (x->rows > y->rows) : strcmp(x->name, y->name);
}

static int by_name(const void *a, const void *b) { return strcmp((*(struct destination *const *)a)->name, (*(struct destination *const *)b)->name); }

/* With a cursor: those after it, by name. */
static struct destination **sorted(const struct view *v, const char *cursor)
{
    struct destination **list = pr_calloc(pr_map_count(&v->map) + 1, sizeof(struct destination *));
    size_t it = 0, n = 0;
    for (struct destination *d; (d = pr_map_next(&v->map, &it, NULL)) != NULL;)
        if (cursor == NULL || strcmp(d->name, cursor) > 0)
            list[n++] = d;
    if (n > 1)
        qsort(list, n, sizeof(struct destination *), cursor == NULL ? by_rows : by_name);
    return list;
}

/* names: with commas between them. */
static void choose_named(struct node *n, const char *names, struct largest *ret)
{
    struct pr_slice rest = pr_slice_str(names);
    struct pr_buf scratch = {0};
    struct pr_config *c = sched_node_config(n);
    while (rest.len > 0)
        sched_largest_add(ret, sched_api_destination_plain(c, pr_slice_cut(rest, ',', &rest), &scratch));
    pr_config_unref(c);
    pr_buf_fini(&scratch);
}

void sched_api_destinations(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct view v;
    struct largest chosen = {.hashes = NULL};
    const char *names = pr_http_query(req, "names"), *cursor = pr_http_query(req, "cursor");
    uint64_t top = pr_http_query(req, "top") == NULL ? UINT64_MAX : sched_api_number(req, "top", 0);
    int rc = 0;
    bool some = names != NULL || (cursor == NULL && sched_largest_pays(data, top));
    if (names != NULL)
        choose_named(data, names, &chosen);
    else if (some)
        rc = sched_largest_choose(data, (size_t)top, &chosen);
    int opened = view_open(&v, data, NULL, some ? &chosen : NULL);
    struct destination **list = sorted(&v, cursor);
    rc = rc != 0 ? rc : opened;
    pr_json(&out->body, J_OPEN_ARRAY(NULL));
    for (size_t i = 0, n = 0; rc == 0 && list[i] != NULL && n < top; i++) {
        if (names != NULL && !sched_largest_has(&chosen, pr_slice_str(list[i]->name)))
            continue;
        write_destination(&v, list[i], false, &out->body);
        n++;
    }
    pr_json(&out->body, J_CLOSE_ARRAY, J_END_LINE);
    pr_free(list);
    view_close(&v);
    sched_largest_fini(&chosen);
    if (rc != 0)
        sched_api_error_reply(out, rc);
}

json_t *sched_api_wait_destinations(struct node *n, struct pr_slice names)
{
    struct view v;
    struct largest chosen = {.hashes = NULL};
    struct pr_buf text = {0};
    size_t it = 0;
    for (struct pr_slice rest = names; rest.len > 0;)
        sched_largest_add(&chosen, pr_slice_cut(rest, '\n', &rest));
    int rc = view_open(&v, n, NULL, &chosen);
    v.for_wait = true;
    for (struct pr_slice rest = names; rest.len > 0;)
        (void)destination_of(&v.map, pr_arena_cstr(&v.arena, pr_slice_cut(rest, '\n', &rest)));
    pr_json(&text, J_OPEN_ARRAY(NULL));
    for (const struct destination *d; (d = pr_map_next(&v.map, &it, NULL)) != NULL;)
        if (d->name[0] != '\0' && sched_largest_has(&chosen, pr_slice_str(d->name)))
            write_destination(&v, d, false, &text);
    pr_json(&text, J_CLOSE_ARRAY);
    json_t *part = rc == 0 ? pr_tree_parse(pr_buf_slice(&text)) : NULL;
    pr_buf_fini(&text);
    view_close(&v);
    sched_largest_fini(&chosen);
    return part;
}

/* Mail that has these sources only would wait, though none does yet. */
static const struct suspension *stop_of_sources(const struct view *v)
{
    const struct suspension *s = NULL;
    struct pr_slice rest = pr_slice_str(v->only);
    bool all = rest.len > 0;
    while (all && rest.len > 0) {
        s = sched_suspensions_find(&v->suspensions, SUSPENSION_SOURCE, pr_slice_cut(rest, ',', &rest));
        all = s != NULL;
    }
    return all ? s : NULL;
}

/* Have operators suspended the destination, or set limits for it? That holds for mail that comes later. */
static bool has_changes(const struct view *v, struct pr_slice name)
{
    const struct pr_conf_provider *p = pr_config_provider(v->config, name);
    if (!pr_slice_eq(pr_config_destination(v->config, name), name))
        return false; /* its mail waits for the next hop */
    return suspension_of(v, name) != NULL || stop_of_sources(v) != NULL ||
           sched_suspensions_find(&v->limits, SUSPENSION_DESTINATION, name) != NULL ||
           (p != NULL && sched_suspensions_find(&v->limits, SUSPENSION_PROVIDER, pr_slice_str(p->name)) != NULL);
}

/* Mail for a domain waits under the name of the next hop that its route gives. */
static void refuse_unknown(const struct view *v, struct pr_slice name, struct pr_slice hop, struct pr_http_response *out)
{
    if (v->shown_by == RESOLVED_UNKNOWN)
        pr_http_error(out, 404, "not_found", "no mail waits for this domain. " MX_UNKNOWN);
    else if (pr_slice_eq(hop, name))
        pr_http_error(out, 404, "not_found", "no mail waits for this destination, and none went there lately%s",
                      v->on_hold ? "; mail on hold is in `postrider queue list --state held`" : "");
    else
        pr_http_error(out, 404, "not_found", "mail for %.*s goes by %.*s, so it waits and is counted there: postrider dest show '%.*s'",
                      PR_SLICE_ARG(name), PR_SLICE_ARG(hop), PR_SLICE_ARG(hop));
}

/* A relay without brackets and port looks like a recipient domain, and a table may name any. */
static bool is_relay_in_use(const struct view *v, struct pr_slice name, struct pr_slice site)
{
    if (!pr_config_has_next_hop(v->config, name))
        return false;
    const struct destination *d = pr_map_get_str(&v->map, name);
    struct replies *r = pr_new(struct replies);
    sched_dest_replies(v->n, name, r);
    bool used = (d != NULL && d->rows > 0) || (r->n_strip > 0 && pr_map_get_str(&v->map, site) == NULL);
    pr_free(r);
    return used;
}

void sched_api_destination(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct view v;
    struct largest chosen = {.hashes = NULL};
    struct pr_buf resolved = {0}, scratch = {0};
    struct pr_config *c = sched_node_config(data);
    struct pr_slice name = sched_api_destination_plain(c, pr_http_tail(req), &scratch);
    enum resolved_by by = sched_api_resolve(data, req, name, &resolved);
    if (by == RESOLVED_SITE && !pr_slice_eq(name, pr_buf_slice(&resolved)))
        sched_largest_add(&chosen, pr_buf_slice(&resolved));
    sched_largest_add(&chosen, name);
    int rc = view_open(&v, data, pr_http_query(req, "sources"), &chosen);
    struct replies *r = pr_new(struct replies);
    if (by == RESOLVED_SITE && !is_relay_in_use(&v, name, pr_buf_slice(&resolved)))
        name = pr_buf_slice(&resolved);
    v.shown = name;
    v.shown_by = by;
    sched_bus_server_gate(v.n->bus, add_source, &v);
    struct destination *d = pr_map_get_str(&v.map, name);
    /* Even if no mail waits, there may be replies from earlier mail, learned limits, or what operators have changed. */
    if (rc == 0 && d == NULL)
        sched_dest_replies(v.n, name, r);
    if (d == NULL && (r->n_strip > 0 || v.sources.n > 0 || has_changes(&v, name)))
        d = destination_of(&v.map, pr_arena_cstr(&v.arena, name));
    if (rc == 0 && d != NULL && d->stop == NULL)
        d->stop = stop_of_sources(&v);
    if (rc == 0 && d != NULL) {
        write_destination(&v, d, true, &out->body);
        pr_buf_char(&out->body, '\n');
    } else if (rc == 0) {
        refuse_unknown(&v, name, pr_buf_slice(&resolved), out);
    } else {
        sched_api_error_reply(out, rc);
    }
    pr_free(r);
    pr_buf_fini(&resolved);
    pr_buf_fini(&scratch);
    view_close(&v);
    sched_largest_fini(&chosen);
    pr_config_unref(c);
}
