/* The first rule that applies gives the explanation. The order is: operators' actions, conditions that stop all mail,
 * suspensions after failures, limits, and then normal operation. Mail of a suspended tenant or source gets an
 * additional sentence, because other mail there waits for other reasons. */
#include "scheduler/api/destinations/why.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/clock.h"
#include "common/conf/load.h"
#include "common/conf/parse/value.h"

static void put_time(const char *before, uint64_t ms, uint64_t now_ms, struct pr_buf *out)
{
    struct pr_civil t = pr_civil_utc((pr_wall){ms}), today = pr_civil_utc((pr_wall){now_ms});
    pr_buf_str(out, before);
    if (t.day != today.day || t.month != today.month || t.year != today.year)
        pr_buf_printf(out, "%04d-%02d-%02d ", t.year, t.month, t.day);
    pr_buf_printf(out, "%02d:%02d UTC", t.hour, t.minute);
}

static void put_until(const struct why *w, const struct suspension *s, struct pr_buf *out)
{
    if (s->until_ms == UINT64_MAX)
        pr_buf_str(out, s->of == SUSPENSION_OF_MAIL ? "until it is resumed" : "until it is unset");
    else
        put_time("until ", s->until_ms, w->now_ms, out);
    if (s->reason.len > 0)
        pr_buf_printf(out, ": %.*s", PR_SLICE_ARG(s->reason));
}

static const struct suspension *set_by(const struct why *w, const char *key)
{
    return w->limits == NULL ? NULL : sched_suspensions_limit_by(w->limits, w->config, w->destination, key);
}

/* Writes "limits[].connections, /etc/postrider/postrider.yaml:12", or who has overridden the limit. */
static void put_limit(const struct why *w, const char *key, struct pr_buf *out)
{
    const struct suspension *s = set_by(w, key);
    if (s != NULL) {
        pr_buf_printf(out, "set by %.*s ", PR_SLICE_ARG(s->by));
        if (s->scope == SUSPENSION_PROVIDER)
            pr_buf_printf(out, "for the provider %.*s ", PR_SLICE_ARG(s->name));
        put_until(w, s, out);
        return;
    }
    char path[64];
    (void)snprintf(path, sizeof path, "limits[].%s", key);
    pr_buf_printf(out, "%s, ", path);
    if (!pr_config_limit_where(w->config, pr_config_limit(w->config, w->destination), path, out))
        pr_buf_str(out, "the default");
}

static void put_item(const struct why *w, const char *path, struct pr_buf *out)
{
    pr_buf_printf(out, "%s, ", path);
    if (!pr_config_where(w->config, path, NULL, out))
        pr_buf_str(out, "the default");
}

static void put_error(const struct why *w, struct pr_buf *out)
{
    if (w->last_error.len > 0)
        pr_buf_printf(out, "; last reply: %.*s", PR_SLICE_ARG(w->last_error));
}

static void put_suspension(const struct why *w, const struct suspension *s, const char *the, struct pr_buf *out)
{
    if (s->scope == SUSPENSION_DESTINATION) {
        pr_buf_printf(out, "Suspended by %.*s ", PR_SLICE_ARG(s->by));
    } else {
        pr_buf_printf(out, "%s %s ", the, sched_suspension_scopes[s->scope]);
        sched_suspension_say(s->scope, s->name, out);
        pr_buf_printf(out, " is %s by %.*s ", sched_suspension_leeway(s->limits).rate.count != 0 ? "slowed" : "suspended", PR_SLICE_ARG(s->by));
    }
    put_until(w, s, out);
}

static void say_stopped(const struct why *w, struct pr_buf *out) { put_suspension(w, w->suspension, "The", out); }
static void say_stop(const struct why *w, struct pr_buf *out) { put_suspension(w, w->stop, "The", out); }

static void say_closed(const struct why *w, struct pr_buf *out)
{
    pr_buf_str(out, "The campaign ");
    sched_suspension_say(SUSPENSION_CAMPAIGN, w->closed, out);
    pr_buf_str(out, " waits for its sending hours");
}

static void say_empty(const struct why *w, struct pr_buf *out)
{
    if (w->held > 0) {
        pr_buf_str(out, "The deliverer that has this mail is not responding; another takes over after ");
        put_item(w, "queue.hold_time", out);
        return;
    }
    pr_buf_str(out, w->on_hold ? "Nothing waits; mail on hold is in `postrider queue list --state held`" : "Nothing waits");
}

static void say_no_deliverer(const struct why *w, struct pr_buf *out)
{
    (void)w;
    pr_buf_str(out, "No deliverer is connected to the scheduler: is postrider-deliverer running?");
}

static void say_spent(const struct why *w, struct pr_buf *out)
{
    const uint64_t day_ms = 24ULL * 3600 * 1000;
    const struct pr_conf_source *s = w->lost->spent;
    uint64_t today = w->now_ms / day_ms;
    bool begun = s->warmup.first_day <= today, capped = s->daily_cap > 0;
    const char *setting = capped ? "sources[].daily_cap" : "sources[].warmup.start";
    const char *state = capped ? "reached its daily cap" : begun ? "reached today's warm-up limit" : "not begun its warm-up";
    pr_buf_printf(out, "The source %s has %s (%s, ", s->name, state, setting);
    if (!pr_config_where(w->config, setting, s, out))
        pr_buf_str(out, "the default");
    if (begun)
        pr_buf_str(out, "; the reserve for transactional mail shrinks at 23:00 UTC");
    put_time("; `postrider sources`), so its mail waits until ", (begun ? today + 1 : s->warmup.first_day) * day_ms, w->now_ms, out);
}

static void say_lost(const struct why *w, struct pr_buf *out)
{
    if (w->lost->nobody) {
        pr_buf_printf(out, "The pool %s has no sources (", w->lost->pool);
        put_item(w, "pools", out);
        pr_buf_char(out, ')');
        return;
    }
    pr_buf_printf(out, "No deliverer %s the source %s (`postrider sources`)",
                  w->lost->proxy.text == NULL ? "has the address of" : "reaches the proxy of", w->lost->name);
}

static void say_dead(const struct why *w, struct pr_buf *out)
{
    if (w->source == NULL)
        pr_buf_str(out, "The destination is not accepting mail, so delivery is paused");
    else
        pr_buf_printf(out, "The destination is not accepting mail from the source %s, so delivery from that source is paused", w->source);
    if (w->state_until_ms != 0)
        put_time(" until ", w->state_until_ms, w->now_ms, out);
    put_error(w, out);
}

static void say_probe(const struct why *w, struct pr_buf *out)
{
    pr_buf_str(out, "A single delivery is testing whether the destination accepts mail again");
    put_error(w, out);
}

static void say_paused(const struct why *w, struct pr_buf *out)
{
    pr_buf_printf(out, "Delivery is paused%s%.*s", w->pause.len > 0 ? ": " : "", PR_SLICE_ARG(w->pause));
    put_error(w, out);
}

static void say_slowed(const struct why *w, struct pr_buf *out)
{
    pr_buf_printf(out, "After failures only %u of the %u connections (", w->window, w->limit);
    put_limit(w, "connections", out);
    pr_buf_str(out, ") are used for now");
    put_error(w, out);
}

/* This holds even if the columns beside it show more mail under way, because those include jobs that lanes hold without
 * a connection. */
static void say_full(const struct why *w, struct pr_buf *out)
{
    if (w->limit == 1)
        pr_buf_str(out, "The only allowed connection (");
    else
        pr_buf_printf(out, "All %u allowed connections (", w->limit);
    put_limit(w, "connections", out);
    pr_buf_str(out, w->limit == 1 ? ") is in use" : ") are in use");
}

static struct pr_conf_limit limits_of(const struct why *w)
{
    static const struct suspensions none;
    struct pr_conf_limit l;
    sched_suspensions_limits(w->limits == NULL ? &none : w->limits, w->config, w->destination, &l);
    return l;
}

/* The sources' own rates together are below the destination's. */
static bool is_rate_per_source(const struct why *w)
{
    const struct pr_rate all = limits_of(w).rate, each = limits_of(w).rate_per_source;
    return w->path != NULL && w->path->pool.len > 0 && each.count != 0 &&
           (all.count == 0 || (double)each.count * w->n_paths / (double)each.per_ms < (double)all.count / (double)all.per_ms);
}

static struct pr_rate rate_of(const struct why *w) { return is_rate_per_source(w) ? limits_of(w).rate_per_source : limits_of(w).rate; }

static void say_rate(const struct why *w, struct pr_buf *out)
{
    struct pr_rate rate = rate_of(w);
    pr_buf_printf(out, "Only %" PRIu64 " message%s may be sent in %" PRIu64 " s%s (", rate.count, rate.count == 1 ? "" : "s",
                  PR_MAX(rate.per_ms / 1000, (uint64_t)1), is_rate_per_source(w) ? " from each source" : "");
    put_limit(w, is_rate_per_source(w) ? "rate_per_source" : "rate", out);
    pr_buf_char(out, ')');
}

static void put_count(const char *before, uint32_t n, const char *unit, struct pr_buf *out)
{
    pr_buf_printf(out, "%s%u %s%s", before, n, unit, n == 1 ? "" : "s");
}

static void put_source(const struct why *w, struct pr_buf *out)
{
    if (w->path->pool.len > 0)
        pr_buf_printf(out, " from the source %.*s", PR_SLICE_ARG(w->path->pool));
}

static void put_alike(const struct why *w, const char *what, struct pr_buf *out)
{
    if (w->n_paths > 1)
        pr_buf_printf(out, "; %u of %u sources %s %s", w->n_alike, w->n_paths, w->n_alike == 1 ? "is" : "are", what);
}

static void say_source_full(const struct why *w, struct pr_buf *out)
{
    const char *key = "connections_per_source";
    bool is_set = set_by(w, key) != NULL || pr_config_limit(w->config, w->destination)->connections_per_source != 0;
    put_count("The ceiling of ", w->path->limit, "connection", out);
    put_source(w, out);
    pr_buf_str(out, " (");
    put_limit(w, is_set ? key : "connections", out);
    pr_buf_str(out, ") is reached");
    put_alike(w, "at the ceiling", out);
}

static void say_learned(const struct why *w, struct pr_buf *out)
{
    const struct gate_path_info *p = w->path;
    bool rate = p->bound == GATE_BOUND_LEARNED_RATE;
    const struct gate_learned *l = &p->learned[rate ? GATE_LESSON_RATE : GATE_LESSON_CONNECTIONS];
    put_count("The learned limit of ", l->level, rate ? "message" : "connection", out);
    pr_buf_str(out, rate ? " per hour" : "");
    put_source(w, out);
    pr_buf_str(out, " is reached");
    put_alike(w, "at such a limit", out);
    if (l->evidence.len > 0)
        pr_buf_printf(out, "; evidence: %.*s", PR_SLICE_ARG(l->evidence));
}

static void say_network(const struct why *w, struct pr_buf *out)
{
    put_count("The learned limit of ", w->path->learned[GATE_LESSON_NETWORK].level, "connection", out);
    pr_buf_str(out, " from all sources together is reached");
}

static const char *moving(const struct why *w)
{
    return w->unproven ? "Delivery is being attempted" : "Mail is being delivered";
}

static void say_learning(const struct why *w, struct pr_buf *out)
{
    pr_buf_str(out, moving(w));
    put_count(", over ", w->connections, "connection", out);
    pr_buf_str(out, "; more are added step by step while the destination accepts them");
}

static void say_moving(const struct why *w, struct pr_buf *out)
{
    pr_buf_str(out, moving(w));
    if (w->connections > 0) /* otherwise only another node knows */
        pr_buf_printf(out, ", over %u of %u connections", w->connections, w->limit);
    if (w->unproven)
        put_error(w, out);
    const struct pr_rate *opening = &pr_config_limit(w->config, w->destination)->connection_rate;
    if (opening->count == 0)
        return;
    pr_buf_str(out, "; new connections are limited to ");
    pr_conf_rate_text(opening, out);
    pr_buf_str(out, " (");
    put_limit(w, "connection_rate", out);
    pr_buf_char(out, ')');
}

static void say_waiting(const struct why *w, struct pr_buf *out)
{
    if (w->later == WAIT_SCHEDULED) {
        put_time("The sender has scheduled the mail for ", w->next_due_ms, w->now_ms, out);
        return;
    }
    pr_buf_str(out, "Deferred mail will be retried");
    if (w->next_due_ms != 0 && w->next_due_ms != UINT64_MAX)
        put_time(", starting at ", w->next_due_ms, w->now_ms, out);
    pr_buf_str(out, " (");
    if (pr_config_limit(w->config, w->destination)->n_retry > 0)
        put_limit(w, "retry", out);
    else
        put_item(w, "queue.retry", out);
    pr_buf_char(out, ')');
    put_error(w, out);
}

/* The setting that holds a tenant back: "tenants[].rate, FILE:12" */
static void put_tenant_limit(const struct why *w, const struct pr_tenant_terms *t, const struct pr_tenant_share *here, enum tenant_term term,
                             struct pr_buf *out)
{
    if (here->by_tenant[term] != NULL)
        pr_tenant_terms_where(w->config, t, term, out);
    else
        put_limit(w, term == TERM_RATE ? "rate_per_tenant" : "connections_per_tenant", out);
}

/* "The tenant shop may send 2 messages at a time here (limits[].connections_per_tenant, FILE:12)" */
static void say_limited(const struct why *w, struct pr_buf *out)
{
    struct pr_slice tenant = pr_slice_str(w->limited_tenant);
    struct pr_tenant_terms terms;
    const struct pr_conf_tenant *t = &terms.limits;
    struct pr_tenant_share here;
    if (tenant.len == 0) {
        pr_buf_str(out, out->len == 0 ? "This destination shares " : "this destination shares ");
        pr_conf_rate_text(&pr_config_limit(w->config, w->destination)->total_rate, out);
        pr_buf_str(out, " with others (");
        put_limit(w, "total_rate", out);
        pr_buf_str(out, w->limited_unanswered ? "), and the shard that keeps this limit does not answer" : ")");
        return;
    }
    pr_config_tenant_terms(w->config, tenant, w->stored, &terms);
    pr_tenant_terms_share(w->config, &terms, w->destination, &here);
    if (w->limited_unanswered) {
        pr_buf_printf(out, "%s shard that keeps the limits of the tenant %s does not answer (`postrider status`)", out->len == 0 ? "The" : "the", w->limited_tenant);
        return;
    }
    pr_buf_printf(out, "%s %s may send ", out->len == 0 ? "The tenant" : "the tenant", w->limited_tenant);
    if (w->limited_everywhere && t->quota.count != 0) {
        pr_conf_rate_text(&t->quota, out);
        pr_buf_str(out, " in all (");
        pr_tenant_terms_where(w->config, &terms, TERM_QUOTA, out);
        pr_buf_char(out, ')');
        if (pr_config_tenant_reserve(t) > 0)
            pr_buf_printf(out, ", the last %" PRIu64 " for transactional mail only%s (%s)", pr_config_tenant_reserve(t),
                          terms.reserve_if_used ? " if it sends any" : "",
                          terms.stored[TERM_QUOTA] || terms.stored[TERM_RESERVE] ? "quota_reserve" : "tenants[].quota_reserve");
        return;
    }
    if (here.connections == 0 && here.rate.count == 0)
        pr_buf_str(out, "only as fast as the host allows");
    if (here.connections != 0) {
        pr_buf_printf(out, "%u message%s at a time here (", here.connections, here.connections == 1 ? "" : "s");
        put_tenant_limit(w, &terms, &here, TERM_CONNECTIONS, out);
        pr_buf_str(out, here.rate.count != 0 ? ") and " : ")");
    }
    if (here.rate.count != 0) {
        pr_conf_rate_text(&here.rate, out);
        pr_buf_str(out, " here (");
        put_tenant_limit(w, &terms, &here, TERM_RATE, out);
        pr_buf_char(out, ')');
    }
}

static void end_sentence(struct pr_buf *out)
{
    if (out->len > 0 && out->ptr[out->len - 1] != '.' && out->ptr[out->len - 1] != '?')
        pr_buf_char(out, '.');
}

/* Only one source is affected, so this is not the state of the whole destination. */
static void say_apart(const struct why *w, struct pr_buf *out)
{
    if (w->apart_ready > 0)
        pr_buf_printf(out, out->len == 0 ? "%" PRIu64 " wait: the" : " %" PRIu64 " more wait: the", w->apart_ready);
    else
        pr_buf_str(out, " The");
    pr_buf_printf(out, " destination is not accepting mail from the source %s, so delivery from that source is paused", w->apart);
    if (w->apart_until_ms != 0)
        put_time(" until ", w->apart_until_ms, w->now_ms, out);
    if (w->apart_error.len > 0)
        pr_buf_printf(out, "; last reply: %.*s", PR_SLICE_ARG(w->apart_error));
    end_sentence(out);
}

static void say_asked(const struct why *w, struct pr_buf *out)
{
    const struct silence *x = w->asked;
    if (x->about == MAIL_SILENCE_ALERT) {
        pr_buf_printf(out, " The rule %.*s has raised an alert: %.*s", PR_SLICE_ARG(x->rule), PR_SLICE_ARG(x->reply));
        end_sentence(out);
        return;
    }
    pr_buf_str(out, x->heed.how == MAIL_HEED_SLOW ? " A back-off throttles " : " A back-off pauses ");
    sched_silence_say(x, out);
    if (x->heed.how == MAIL_HEED_SLOW) {
        pr_buf_str(out, " to ");
        pr_conf_rate_text(&(struct pr_rate){x->heed.rate_count, x->heed.rate_per_ms}, out);
    }
    put_time(" until ", x->until_ms, w->now_ms, out);
    pr_buf_printf(out, " (rule %.*s; `postrider backoff list`).", PR_SLICE_ARG(x->rule));
}

static bool is_stopped(const struct why *w) { return w->suspension != NULL; }
static bool is_empty(const struct why *w) { return w->ready + w->scheduled + w->inflight + w->more == 0; }
static bool is_limited(const struct why *w) { return is_empty(w) && w->limited > 0; }
static bool is_apart(const struct why *w) { return is_empty(w) && w->stop != NULL; }
static bool is_closed(const struct why *w) { return is_empty(w) && w->closed.len > 0; }
static bool is_alone(const struct why *w) { return w->no_deliverer; }
static bool is_lost(const struct why *w) { return w->lost != NULL; }
static bool is_spent(const struct why *w) { return is_lost(w) && w->lost->spent != NULL; }
static bool is_dead(const struct why *w) { return strcmp(w->state, "suspended") == 0; }
static bool is_probed(const struct why *w) { return strcmp(w->state, "probe") == 0; }
static bool is_due(const struct why *w) { return w->ready + w->more > 0; }
static bool is_paused(const struct why *w) { return w->paused && w->ready == 0; }
static bool is_slowed(const struct why *w) { return strcmp(w->state, "normal") != 0 && !w->some_normal && is_due(w) && w->window < w->limit; }
static bool is_full(const struct why *w) { return is_due(w) && w->limit > 0 && w->connections >= w->limit; }
static bool is_rated(const struct why *w) { return is_due(w) && w->rated && rate_of(w).count != 0 && (w->asked == NULL || w->asked->about > MAIL_SILENCE_SITE); }
static bool is_bound(const struct why *w, enum gate_bound bound) { return is_due(w) && w->path != NULL && w->path->bound == bound; }
static bool is_network(const struct why *w)
{
    return is_bound(w, GATE_BOUND_LEARNED_NETWORK) && w->path->learned[GATE_LESSON_NETWORK].level != 0;
}
static bool is_learned(const struct why *w)
{
    return is_bound(w, GATE_BOUND_LEARNED_CONNECTIONS) ||
           (is_bound(w, GATE_BOUND_LEARNED_RATE) && w->path->learned[GATE_LESSON_RATE].level != 0);
}
static bool is_source_full(const struct why *w)
{
    return is_bound(w, GATE_BOUND_CONNECTIONS) && w->path->open >= w->path->limit &&
           w->path->limit == limits_of(w).connections_per_source && w->connections < limits_of(w).connections;
}
/* A window that is not used up holds nothing back; the connection rate may. */
static bool is_learning(const struct why *w) { return is_bound(w, GATE_BOUND_LEARNING) && w->path->open >= w->path->window; }
/* The numbers of other nodes are only estimates, so they do not count if mail of this node was deferred. */
static bool is_moving(const struct why *w) { return w->ready + w->inflight + (w->scheduled == 0 ? w->more : 0) > 0; }
static bool always(const struct why *w) { return w != NULL; }

/* Some rules have several sentences. */
static enum wait_reason refine(const struct why *w, enum wait_reason reason)
{
    if (reason == WAIT_TENANT_LIMIT && w->limited_unanswered)
        return WAIT_NO_KEEPER;
    if (reason == WAIT_TENANT_LIMIT && pr_slice_str(w->limited_tenant).len == 0)
        return WAIT_LIMIT;
    if (reason == WAIT_NONE && w->held > 0)
        return WAIT_NO_DELIVERER;
    return reason == WAIT_DEFERRED && w->later != WAIT_NONE ? w->later : reason;
}

enum wait_reason sched_why_write(const struct why *w, struct pr_buf *out)
{
    static const struct {
        bool (*applies)(const struct why *w);
        void (*say)(const struct why *w, struct pr_buf *out);
        enum wait_reason reason;
    } rules[] = {
        {is_stopped, say_stopped, WAIT_SUSPENDED},       {is_apart, say_stop, WAIT_SUSPENDED},
        {is_closed, say_closed, WAIT_HOURS},
        {is_limited, say_limited, WAIT_TENANT_LIMIT},    {is_empty, say_empty, WAIT_NONE},
        {is_alone, say_no_deliverer, WAIT_NO_DELIVERER}, {is_spent, say_spent, WAIT_WARMUP},
        {is_lost, say_lost, WAIT_NO_SOURCE},             {is_dead, say_dead, WAIT_BACKOFF},
        {is_probed, say_probe, WAIT_BACKOFF},            {is_paused, say_paused, WAIT_BACKOFF},
        {is_learned, say_learned, WAIT_THROTTLED},
        {is_network, say_network, WAIT_THROTTLED},       {is_slowed, say_slowed, WAIT_THROTTLED},
        {is_source_full, say_source_full, WAIT_LIMIT},   {is_full, say_full, WAIT_LIMIT},
        {is_rated, say_rate, WAIT_LIMIT},                {is_learning, say_learning, WAIT_DELIVERING},
        {is_moving, say_moving, WAIT_DELIVERING},        {always, say_waiting, WAIT_DEFERRED},
    };
    size_t i = 0;
    while (!rules[i].applies(w))
        i++;
    /* All that waits is what stands apart. */
    bool others = rules[i].say != say_empty || w->held > 0 || w->apart == NULL || w->apart_ready == 0;
    enum wait_reason reason = others ? refine(w, rules[i].reason) : WAIT_BACKOFF;
    if (others)
        rules[i].say(w, out);
    end_sentence(out);
    if (w->apart != NULL && !is_stopped(w))
        say_apart(w, out);
    if (w->limited > 0 && !is_stopped(w) && (!is_limited(w) || is_closed(w))) {
        pr_buf_printf(out, " %" PRIu64 " more wait: ", w->limited);
        say_limited(w, out);
        end_sentence(out);
    }
    if (w->asked != NULL && !is_stopped(w))
        say_asked(w, out);
    if (w->closed.len > 0 && !is_stopped(w) && !is_closed(w))
        pr_buf_printf(out, " %" PRIu64 " more wait for the sending hours of their campaign.", w->stopped);
    if (w->stop == NULL || is_stopped(w) || is_apart(w))
        return reason;
    pr_buf_printf(out, " %" PRIu64 " more wait:", w->stopped);
    put_suspension(w, w->stop, " the", out);
    end_sentence(out);
    return reason;
}
