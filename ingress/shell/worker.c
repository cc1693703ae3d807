/* Each turn of the loop first reads sockets and bus (connection.c, spool.c). Before the loop sleeps, it offers freed
 * memory to connections that wait for it, sends what was gathered for the queue, and sets the timer to the next
 * deadline.
 *
 * Listening begins when the first shard leader is known, because no message could be accepted before that.
 *
 * Drain: listening sockets close, and sessions get SHUTDOWN and end by themselves; the rest is closed at the deadline.
 * Stop: all connections are closed, then the spool, then the handles; the loop ends when none is left. */
#include "common/base/tick/tick.h"
#include "common/table/table_problems.h"
#include "ingress/shell/checks/callouts.h"
#include "ingress/shell/worker.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/link/customers.h"
#include "common/sys/clock.h"
#include "ingress/shell/auth/auth.h"
#include "ingress/shell/http/injection.h"
#include "ingress/shell/milter/milters.h"
#include "common/link/customers_lane.h"
#include "common/link/notes.h"
#include "ingress/shell/checks/rates.h"
#include "ingress/shell/deliverability/senders.h"
#include "ingress/shell/http/unsubscribe.h"
#include "ingress/shell/readers/outbox.h"
#include "ingress/shell/smtp/connection_internal.h"
#include "ingress/shell/worker_internal.h"

/* ---- the turn ---- */

static void on_timer(uv_timer_t *t)
{
    struct worker *w = t->data;
    w->timer_due = UINT64_MAX;
    ing_connections_expire(w);
}

static void arm_timer(struct worker *w)
{
    uint64_t due = pr_timerq_next(&w->timers);
    if (due == w->timer_due)
        return;
    w->timer_due = due;
    if (due == UINT64_MAX) {
        uv_timer_stop(&w->timer);
        return;
    }
    uint64_t now = pr_clock_now().mono.ms;
    uv_update_time(w->loop);
    uv_timer_start(&w->timer, on_timer, due > now ? due - now : 0, 0);
}

static void on_tick(uv_timer_t *t);

static bool may_rest(const struct worker *w)
{
    return w->n_connections == 0 && w->n_injections == 0 && pr_list_empty(&w->clicks) && w->may_listen && !w->draining &&
           ing_spool_may_rest(w->spool);
}

static void arm_tick(struct worker *w)
{
    w->resting = may_rest(w);
    uv_timer_start(&w->tick, on_tick, pr_tick_in(uv_now(w->loop), w->resting ? PR_TICK_SLOW_MS : PR_TICK_FAST_MS), 0);
}

static void on_prepare(uv_prepare_t *p)
{
    struct worker *w = p->data;
    ing_auth_flush(w->auth);
    ing_connections_feed(w);
    ing_milters_flush(w);
    ing_rates_flush(w->rates);
    pr_notes_flush(w->notes, pr_clock_now().mono);
    ing_spool_flush(w->spool);
    arm_timer(w);
    if (w->resting && !may_rest(w))
        arm_tick(w);
}

static void publish(struct worker *w)
{
    size_t shards;
    atomic_store_explicit(&w->state.writable, ing_spool_writable(w->spool, &shards), memory_order_relaxed);
    atomic_store_explicit(&w->state.has_domains, !pr_customers_has_none(w->customers, CUST_DOMAIN), memory_order_relaxed);
    if (pr_customers_has_several_tenants(w->customers))
        ing_shares_expect_several(w->shared->shares);
    atomic_store_explicit(&w->state.shards, shards, memory_order_relaxed);
    atomic_store_explicit(&w->state.pending, ing_spool_pending(w->spool), memory_order_relaxed);
    atomic_store_explicit(&w->state.oldest_us, ing_spool_oldest_us(w->spool), memory_order_relaxed);
    atomic_store_explicit(&w->state.quickest_us, ing_spool_quickest_us(w->spool), memory_order_relaxed);
    atomic_store_explicit(&w->state.connections, w->n_connections, memory_order_relaxed);
}

/* At the deadline, sends a second SHUTDOWN to sessions that have sent no content yet; the next tick closes the rest. */
static void end_drain(struct worker *w)
{
    if (w->drain_over)
        ing_connections_cut(w);
    else
        ing_connections_shutdown(w);
    w->drain_over = true;
}

static void on_tick(uv_timer_t *t)
{
    struct worker *w = t->data;
    arm_tick(w);
    ing_spool_tick(w->spool);
    ing_auth_tick(w->auth);
    ing_milters_tick(w);
    ing_rates_tick(w->rates);
    ing_spool_notes_tick(w->spool, w->notes);
    ing_callouts_tick(w->callouts);
    ing_stress_tick(w);
    ing_connections_pace(w);
    ing_doors_tick(w);
    ing_injections_expire(w);
    ing_clicks_expire(w, false);
    ing_outbox_tick(w->outbox, w->draining ? NULL : w->spool);
    publish(w);
    if (w->draining && !w->stopping)
        ing_drain_tick(w, PR_TICK_FAST_MS);
    if (w->draining && !w->stopping && pr_clock_now().mono.ms >= w->drain_until.ms)
        end_drain(w);
}

static void on_intake(void *data, enum ing_intake intake)
{
    struct worker *w = data;
    atomic_store(&w->state.intake, (int)intake);
    if (intake == ING_INTAKE_NO_LEADER || w->may_listen)
        return;
    w->may_listen = true;
    if (!w->draining)
        ing_doors_update(w);
}

static void on_rate_grant(void *data, const struct wire_rate_grant *grant)
{
    ing_rates_granted(((struct worker *)data)->rates, grant);
}

static void on_notes(void *data, const struct wire_notes *notes)
{
    pr_notes_answers(((struct worker *)data)->notes, notes);
}

/* ---- calls from other threads ---- */

static void maybe_stopped(struct worker *w);

static void set_policy(struct worker *w, void *data)
{
    struct policy *p = data;
    ing_policy_unref(w->policy);
    w->policy = p;
    if (w->spool != NULL)
        ing_spool_set_config(w->spool, p->config);
    if (w->spool != NULL && !w->closing)
        ing_spool_set_nodes(w->spool, p->config->cluster.nodes, p->config->cluster.n_nodes);
    if (w->auth != NULL && !w->closing)
        ing_auth_set_policy(w->auth, p);
    if (w->lookups != NULL && w->lookups->config != p->config) {
        pr_tables_report_problems(w->lookups->tables, NULL, false); /* older sessions keep them */
        ing_lookups_unref(w->lookups);
        w->lookups = ing_lookups_new(w, p);
    } else if (w->lookups != NULL) {
        ing_lookups_set_virtuals(w->lookups, p->virtuals);
    }
    if (w->rates != NULL)
        ing_rates_set_policy(w->rates, p);
    if (w->may_listen && !w->draining)
        ing_doors_update(w);
}

static void drain(struct worker *w, void *deadline_ms)
{
    w->draining = true;
    w->drain_until = (pr_mono){*(uint64_t *)deadline_ms};
    pr_free(deadline_ms);
    ing_doors_close(w);
    ing_connections_shutdown(w);
    maybe_stopped(w);
}

/* ---- life ---- */

static void on_spool_closed(void *data)
{
    struct worker *w = data;
    w->spool = NULL;
    maybe_stopped(w);
}

static void on_auth_closed(void *data)
{
    struct worker *w = data;
    w->auth = NULL;
    maybe_stopped(w);
}

static void close_handles(struct worker *w)
{
    if (uv_is_closing((uv_handle_t *)&w->timer))
        return;
    uv_close((uv_handle_t *)&w->timer, NULL);
    uv_close((uv_handle_t *)&w->tick, NULL);
    uv_close((uv_handle_t *)&w->prepare, NULL);
}

static void maybe_stopped(struct worker *w)
{
    if (!w->draining || w->n_connections > 0 || w->n_doors > 0 || w->n_injections > 0 || !pr_list_empty(&w->clicks))
        return;
    if (!atomic_exchange(&w->state.drained, true))
        w->shared->on_drained(w->shared->data);
    if (!w->stopping)
        return;
    if (!w->closing) {
        w->closing = true;
        uv_prepare_stop(&w->prepare);
        uv_timer_stop(&w->tick);
        uv_timer_stop(&w->timer);
        ing_callouts_stop(w->callouts);
        ing_spool_close(w->spool, on_spool_closed, w);
        ing_auth_close(w->auth, on_auth_closed, w);
        ing_lookups_unref(w->lookups);
        w->lookups = NULL;
    } else if (w->spool == NULL && w->auth == NULL && w->n_lookups == 0 && pr_list_empty(&w->milter_pools)) {
        close_handles(w);
    }
}

static void on_stop(struct pr_worker *thread, void *data)
{
    struct worker *w = data;
    (void)thread;
    w->stopping = true;
    w->draining = true;
    ing_doors_close(w);
    ing_connections_cut(w);
    ing_injections_cut(w);
    ing_clicks_expire(w, true);
    ing_outbox_tick(w->outbox, NULL);
    maybe_stopped(w);
}

static void list_faults(void *data, struct pr_buf *out)
{
    const struct worker *w = data;
    ing_senders_list(w->shared->senders, out);
}

static int open_spool(struct worker *w)
{
    const struct shared *sh = w->shared;
    struct spool_options o = {
        .ctx = sh->bus,
        .nodes = w->policy->config->cluster.nodes,
        .n_nodes = w->policy->config->cluster.n_nodes,
        .node_id = sh->node_id,
        .http = sh->http,
        .boot_id = sh->boot_id,
        .lane = w->index,
        .lanes = sh->lanes,
        .budget = (struct budget *)(uintptr_t)&sh->budget,
        .metrics = sh->metrics,
        .log = sh->log,
        .owner = &ing_connection_spool_owner,
        .on_intake = on_intake,
        .on_rate_grant = on_rate_grant,
        .on_notes = on_notes,
        .sender_faults = w->index == 0 && sh->senders != NULL ? list_faults : NULL,
        .data = w,
    };
    return ing_spool_new(w->loop, &o, &w->spool);
}

static int on_start(struct pr_worker *thread, uv_loop_t *loop, void *data)
{
    struct worker *w = data;
    (void)thread;
    w->loop = loop;
    pr_timerq_init(&w->timers, pr_clock_now().mono.ms);
    uv_timer_init(loop, &w->timer);
    uv_timer_init(loop, &w->tick);
    uv_prepare_init(loop, &w->prepare);
    w->timer.data = w->tick.data = w->prepare.data = w;
    w->timer_due = UINT64_MAX;
    /* Started before the bus, so it runs after it in each turn, and the flush includes answers that have just arrived. */
    uv_prepare_start(&w->prepare, on_prepare);
    uv_timer_start(&w->tick, on_tick, 0, 0);
    int rc = open_spool(w);
    if (rc != 0) {
        close_handles(w);
        return rc;
    }
    ing_spool_set_config(w->spool, w->policy->config);
    w->rates = ing_rates_new(w);
    ing_rates_set_policy(w->rates, w->policy);
    w->notes = ing_spool_notes_new(w->spool);
    w->customers = ing_spool_customers(w->spool);
    w->callouts = ing_callouts_new(w);
    w->auth = ing_auth_new(loop, w->shared->log, ing_applications_seed(w->shared->applications), ing_connection_auth_answer);
    ing_auth_set_policy(w->auth, w->policy);
    w->lookups = ing_lookups_new(w, w->policy);
    return 0;
}

int ing_worker_start(const struct shared *shared, struct policy *policy, uint32_t index, struct worker **ret)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = ing_worker_on_call, .stop = on_stop};
    struct worker *w = pr_new(struct worker);
    char name[16];
    w->shared = shared;
    w->outbox = ing_outbox_new();
    w->index = index;
    w->released = maybe_stopped;
    w->policy = ing_policy_ref(policy);
    atomic_init(&w->state.intake, ING_INTAKE_NO_LEADER);
    pr_list_init(&w->listeners);
    pr_list_init(&w->connections);
    pr_list_init(&w->starved);
    pr_list_init(&w->paced);
    pr_list_init(&w->injections);
    pr_list_init(&w->clicks);
    pr_list_init(&w->milter_pools);
    (void)snprintf(name, sizeof name, "ingress-%u", index);
    int rc = pr_worker_start(&ops, w, name, &w->thread);
    if (rc != 0) {
        ing_policy_unref(w->policy);
        ing_outbox_free(w->outbox);
        pr_free(w);
        return rc;
    }
    *ret = w;
    return 0;
}

void ing_worker_set_policy(struct worker *w, struct policy *policy)
{
    if (!ing_worker_call(w, set_policy, ing_policy_ref(policy)))
        ing_policy_unref(policy);
}

void ing_worker_drain(struct worker *w, uint64_t deadline_ms)
{
    uint64_t *copy = pr_memdup(&deadline_ms, sizeof deadline_ms);
    if (!ing_worker_call(w, drain, copy))
        pr_free(copy);
}

void ing_worker_stop(struct worker *w)
{
    pr_worker_stop(w->thread);
}

void ing_worker_join(struct worker *w)
{
    pr_worker_join(w->thread);
    ing_rates_free(w->rates);
    ing_callouts_free(w->callouts);
    pr_notes_free(w->notes);
    pr_customers_free(w->customers);
    ing_policy_unref(w->policy);
    ing_outbox_free(w->outbox);
    pr_free(w);
}

const struct worker_state *ing_worker_state(const struct worker *w)
{
    return &w->state;
}

void ing_worker_await(struct worker *w, struct pr_wait *wait) { pr_worker_await(w->thread, wait); }

bool ing_worker_alive(const struct worker *w, uint64_t max_age_ms)
{
    return pr_worker_alive(w->thread, max_age_ms);
}
