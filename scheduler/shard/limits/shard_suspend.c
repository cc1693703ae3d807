/* Suspensions by operators, stored as rows of the shard (suspension.h). The leader passes them to the parts that apply
 * them. Its gate gets destinations, sources and providers: lanes get no connections there, and the core sends no jobs
 * (shard_stops.h). Its core gets tenants and campaigns. Flows of a suspended source use another one of their pool, if there is one. Nothing is
 * written for the waiting mail itself. The gate also gets the overrides of limits, always the complete list.
 *
 * Rows use the queue's time, so a suspension does not end early when a clock is changed, or another leader's clock
 * differs. */
#include "scheduler/shard/limits/shard_suspend.h"

#include "common/base/alloc.h"
#include "scheduler/shard/limits/shard_announce.h"
#include "scheduler/shard/limits/shard_copies.h"
#include "scheduler/shard/limits/shard_publish.h"
#include "scheduler/shard/limits/shard_sites.h"
#include "scheduler/shard/limits/shard_stops.h"
#include "scheduler/shard/campaigns/shard_cancels.h"
#include "scheduler/shard/reports/shard_take_back.h"
#include "scheduler/shard/shard_batch.h"
#include "scheduler/shard/shard_clock.h"
#include "scheduler/shard/shard_flows.h"
#include "scheduler/shard/shard_parts.h"
#include "scheduler/shard/stale/pause.h"

struct shard_suspend {
    unsigned open; /* proposed rows; one of them may replace a row that still reads as expired */
};

struct gather {
    struct shard *shard;
    struct bus_post *post; /* the suspensions in force; or NULL */
    uint64_t now_ms;       /* queue time */
    size_t n;
};

static void read_all(struct shard *s, enum suspension_of of, suspension_fn fn, void *data)
{
    if (sched_suspension_each(s->stage, of, fn, data) != 0)
        sched_shard_fatal(s, SUSPENSIONS_DAMAGED);
}

/* Gate and core use other clocks than the queue, so the remaining time is converted. */
static pr_mono end_of(struct shard *s, uint64_t until_ms)
{
    struct pr_now now = sched_shard_now(s);
    if (until_ms == UINT64_MAX)
        return PR_MONO_NEVER;
    return pr_mono_add(now.mono, until_ms > now.wall.ms ? until_ms - now.wall.ms : 0);
}

static void add_limits(struct shard *s, struct bus_post *post)
{
    struct pr_now now = sched_shard_now(s);
    post->limits = pr_new(struct suspensions);
    *post->limits = (struct suspensions){.of = SUSPENSION_OF_LIMITS, .now_ms = now.mono.ms};
    if (sched_suspensions_read(post->limits, s->stage, now.wall.ms) != 0)
        sched_shard_fatal(s, SUSPENSIONS_DAMAGED);
}

static bool tell_gate(void *data, const struct suspension *x)
{
    const struct gather *g = data;
    if (x->until_ms > g->now_ms && !sched_suspension_is_of_core(x->scope))
        sched_bus_post_suspend(g->post, x->scope, x->name, end_of(g->shard, x->until_ms));
    return true;
}

void sched_shard_suspend_lead(struct shard *s, struct bus_post *lead)
{
    struct gather g = {.shard = s, .post = lead, .now_ms = sched_shard_now(s).wall.ms};
    read_all(s, SUSPENSION_OF_MAIL, tell_gate, &g);
    add_limits(s, lead);
}

static void stop_tenant(struct shard *s, struct pr_slice tenant, uint64_t until_ms, struct pr_slice limits)
{
    const struct suspension_leeway l = sched_suspension_leeway(limits);
    struct pr_now now = sched_shard_now(s);
    if (until_ms <= now.wall.ms)
        sched_resume_tenant(s->sched, now, tenant);
    else
        sched_restrain_tenant(s->sched, now, tenant, end_of(s, until_ms), (struct sched_leeway){l.transactional, l.rate.count, l.rate.per_ms});
    sched_take_back_stopped(s);
}

static bool tell_core(void *data, const struct suspension *x)
{
    const struct gather *g = data;
    if (x->until_ms <= g->now_ms || !sched_suspension_is_of_core(x->scope))
        return true;
    stop_tenant(g->shard, x->name, x->until_ms, x->limits);
    sched_shard_cancels_note(g->shard, x->name, sched_suspension_cancels(x->limits));
    return true;
}

static void stop_tenants(struct shard *s)
{
    struct gather g = {.shard = s, .now_ms = sched_shard_now(s).wall.ms};
    read_all(s, SUSPENSION_OF_MAIL, tell_core, &g);
}

void sched_shard_suspend_follow(struct shard *s)
{
    bool moves = false;
    if (!sched_shard_stops_refresh(s, &moves))
        return;
    if (moves)
        sched_shard_sites_rearrange(s);
    sched_suspensions_changed(s->sched, sched_shard_now(s));
    sched_take_back_stopped(s);
}

/* ---- changes ---- */

static bool delete_if_over(void *data, const struct suspension *x)
{
    struct gather *g = data;
    g->n += x->until_ms > g->now_ms;
    if (x->until_ms <= g->now_ms && g->shard->suspend->open == 0) {
        const struct pr_row row = sched_suspension_row(x, true, &g->shard->turn);
        (void)!sched_shard_put(g->shard, &row, NULL, NULL);
    }
    return true;
}

/* Also removes expired rows, which have no effect any more. The copies of a tenant's or campaign's go with their original. */
static bool has_room(struct shard *s, const struct admin_request *r)
{
    struct gather g = {.shard = s, .now_ms = sched_shard_now(s).wall.ms};
    struct suspension x = {.of = r->suspension.of, .scope = r->suspension.scope, .name = pr_slice_str(r->destination)};
    if (sched_suspension_is_of_core(x.scope)) {
        g.now_ms -= SUSPENSION_KEPT_MS;
        if (r->suspension.index == 0)
            read_all(s, x.of, delete_if_over, &g);
        return true;
    }
    if (sched_suspension_each_of_gate(s->stage, x.of, delete_if_over, &g) != 0)
        sched_shard_fatal(s, SUSPENSIONS_DAMAGED);
    return g.n < SUSPENSIONS_MAX || sched_suspension_is_all(x.scope, x.name) ||
           (sched_suspension_read(s->stage, &x, &s->turn) == 0 && x.until_ms > g.now_ms);
}

static void put_in_force(struct shard *s, const struct admin_request *r)
{
    struct pr_slice name = pr_slice_str(r->destination);
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    uint64_t until_ms = r->action != ADMIN_SUSPEND ? 0 : r->suspension.for_ms == UINT64_MAX ? UINT64_MAX : now_ms + r->suspension.for_ms;
    if (r->suspension.of == SUSPENSION_OF_MAIL && sched_suspension_is_of_core(r->suspension.scope)) {
        stop_tenant(s, name, until_ms, pr_slice_str(r->suspension.limits));
        sched_shard_cancels_note(s, name,
                                 until_ms != 0 && sched_suspension_cancels(pr_slice_str(r->suspension.limits)));
        return;
    }
    struct bus_post *p = sched_shard_gate_post(s, BUS_POST_SUSPEND);
    if (r->suspension.of == SUSPENSION_OF_LIMITS)
        add_limits(s, p);
    else
        sched_bus_post_suspend(p, r->suspension.scope, name, until_ms == 0 ? (pr_mono){0} : end_of(s, until_ms));
    s->o.to_bus(s->o.data, p);
    sched_shard_stops_changed(s);
    if (r->suspension.of == SUSPENSION_OF_MAIL && r->suspension.scope == SUSPENSION_SOURCE)
        sched_shard_sources_look(s);
}

static void row_applied(struct shard *s, void *data, const struct fsm_effect *f)
{
    struct admin_request *r = *(struct admin_request **)data;
    r->changed += f->status == FSM_OK;
    put_in_force(s, r);
    if (r->suspension.scope == SUSPENSION_DESTINATION)
        sched_shard_publish(s, PUBLISHED_STOPS);
    else if (r->suspension.scope == SUSPENSION_TENANT)
        sched_shard_announce(s, sched_suspension_subject(pr_slice_str(r->destination)));
}

static void row_ended(struct shard *s, void *data, int error)
{
    s->suspend->open--;
    sched_shard_admin_ended(s, data, error);
}

/* In the entry of the change. It spares the other shards their comparisons (shard_copies.c). */
static void change_tag(struct shard *s)
{
    if (s->o.id != 0)
        return;
    sched_shard_batch_join(s, true);
    (void)!sched_shard_put(s, &(struct pr_row){ROW_STOPS_TAG, .mark = {pr_random_seed()}}, NULL, NULL);
    sched_shard_batch_join(s, false);
}

int sched_shard_suspend_propose(struct shard *s, struct admin_request *r)
{
    static const struct waiter_ops ops = {.size = sizeof(struct admin_request *), .applied = row_applied, .ended = row_ended};
    uint64_t now_ms = sched_shard_now(s).wall.ms;
    struct suspension x = {r->suspension.of, r->suspension.scope, pr_slice_str(r->destination), now_ms - PR_MIN(r->suspension.age_ms, now_ms),
                           r->suspension.for_ms == UINT64_MAX ? UINT64_MAX : now_ms + r->suspension.for_ms, pr_slice_str(r->by), pr_slice_str(r->reason),
                           pr_slice_str(r->suspension.limits)};
    /* Suspending all mail once more must not start the webhooks of a restored queue. */
    const enum stale_cause stale = sched_suspension_is_all(x.scope, x.name) ? sched_stale_cause_in(s->stage) : STALE_NONE;
    if (stale != STALE_NONE)
        x.by = sched_stale_suspension(stale, "").by;
    const struct pr_row row = sched_suspension_row(&x, r->action != ADMIN_SUSPEND, &s->turn);
    int rc = sched_shard_put(s, &row, &ops, &r);
    if (rc != 0)
        return rc;
    (void)sched_admin_request_ref(r);
    s->suspend->open++;
    change_tag(s);
    return 0;
}

/* 0.3.0 stored the guard's suspension under the name that an operator's is about to take. */
static void move_guards_aside(struct shard *s, const struct admin_request *r)
{
    struct suspension x = {.scope = r->suspension.scope, .name = sched_suspension_subject(pr_slice_str(r->destination))};
    if (s->o.id != 0 || r->action != ADMIN_SUSPEND || pr_slice_eq(SUSPENSION_GUARD, pr_slice_str(r->by)) ||
        sched_suspension_read(s->stage, &x, &s->turn) != 0 || sched_suspension_origin(&x) != SUSPENSION_BY_GUARD)
        return;
    x.name = sched_suspension_guard_name(x.name, &s->turn);
    struct admin_request *moved = sched_shard_suspend_request(ADMIN_SUSPEND, &x, sched_shard_now(s).wall.ms);
    (void)!sched_shard_suspend_propose(s, moved);
    sched_admin_request_unref(moved);
}

/* That would keep the mail which has not been deleted yet. The API refuses it, unless both come at once. */
static bool replaces_cancellation(const struct shard *s, const struct admin_request *r)
{
    return r->action == ADMIN_SUSPEND && !sched_suspension_cancels(pr_slice_str(r->suspension.limits)) &&
           sched_shard_is_cancelled(s, pr_slice_str(r->destination));
}

void sched_shard_suspend_edit(struct shard *s, struct admin_request *r)
{
    move_guards_aside(s, r);
    if (replaces_cancellation(s, r))
        sched_shard_admin_finish(r, 0);
    else if ((r->action == ADMIN_SUSPEND && !has_room(s, r)) || sched_shard_suspend_propose(s, r) != 0)
        sched_shard_admin_finish(r, PR_ETOOBIG);
    else if (r->suspension.index != 0)
        sched_shard_copies_note(s, r);
}

static char *text_of(struct pr_slice text) { return text.len == 0 ? pr_strdup("") : pr_strndup(text.ptr, text.len); }

static struct admin_request *fill(struct admin_request *r, const struct suspension *x, uint64_t now_ms)
{
    r->suspension = (struct admin_suspension){.of = x->of,
                                              .scope = x->scope,
                                              .for_ms = x->until_ms == UINT64_MAX ? UINT64_MAX : x->until_ms - PR_MIN(now_ms, x->until_ms),
                                              .age_ms = now_ms - PR_MIN(x->since_ms, now_ms),
                                              .limits = text_of(x->limits)};
    r->destination = text_of(x->name);
    r->by = text_of(x->by);
    r->reason = text_of(x->reason);
    return r;
}

struct admin_request *sched_shard_suspend_request(enum admin_action action, const struct suspension *x, uint64_t now_ms)
{
    return fill(sched_admin_request_new(action), x, now_ms);
}

bool sched_shard_suspend_write(struct shard *s, struct admin_request *r, const struct pr_row *row)
{
    struct suspension x = {.until_ms = 0};
    if ((row->gone ? sched_suspension_decode_key(row->key, &x) : sched_suspension_decode(row->key, row->bytes, &x)) != 0)
        return false;
    r->action = row->gone ? ADMIN_RESUME : ADMIN_SUSPEND;
    sched_shard_suspend_edit(s, fill(r, &x, x.since_ms));
    return true;
}

const struct shard_part sched_shard_suspend_part = {SHARD_STATE(suspend), .take_over = stop_tenants, .turn = sched_shard_suspend_follow};
