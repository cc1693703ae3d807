/* A lane's thread.
 *
 * Every callback updates the lane and touches the worker. At the end of the turn (the prepare handle, before the loop
 * sleeps) the worker performs the lane's actions, sends in batches what is due to the scheduler, and sets the one
 * timer.
 *
 * Stopping: 1. The lane is drained: unstarted jobs are given back at once, and nothing new starts. 2. Running
 * transactions may finish, for at most STOP_RUNNING_MS; then all connections are closed. 3. The lane says goodbye to the
 * shards, and stays until they have stored its results and taken back all other jobs, and the gates its slots, for at most
 * STOP_GOODBYE_MS. 4. Sockets, resolver and handles close; the loop ends by itself. */
#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/tick/tick.h"
#include "common/filter/content/checks.h"
#include "common/link/customers_lane.h"
#include "common/net/failures.h"
#include "common/sys/choices.h"
#include "deliverer/shell/checkup/checkup.h"
#include "deliverer/shell/checkup/link_hosts.h"
#include "deliverer/shell/connect/access_tokens.h"
#include "deliverer/shell/connect/agents.h"
#include "deliverer/shell/connect/attempt.h"
#include "deliverer/shell/connect/hop_tls.h"
#include "deliverer/shell/connect/policy_wait.h"
#include "deliverer/shell/link/jobs.h"
#include "deliverer/shell/link/link.h"
#include "deliverer/shell/link/notes.h"
#include "deliverer/shell/message/domain_keys.h"
#include "deliverer/shell/link/dead_sources.h"
#include "deliverer/shell/link/own_faults.h"
#include "deliverer/shell/connect/proxy.h"
#include "deliverer/shell/link/refused_logins.h"
#include "deliverer/shell/link/silences.h"
#include "deliverer/shell/link/sites.h"
#include "deliverer/shell/connect/ways.h"
#include "deliverer/shell/link/tls_reports.h"
#include "deliverer/shell/message/contents.h"
#include "deliverer/shell/message/generic_addresses.h"
#include "deliverer/shell/message/rules.h"
#include "deliverer/shell/message/sign_once.h"
#include "deliverer/shell/message/signing.h"
#include "deliverer/shell/message/unpacking.h"
#include "deliverer/shell/report.h"
#include "deliverer/shell/worker.h"

enum {
    STOP_RUNNING_MS = 35000, /* longest time for running transactions after a request to stop */
    STOP_ACKS_MS = 5000,     /* longest time for the acknowledgement of notes, and of results that have no lease */
    STOP_GOODBYE_MS = 15000, /* it outlasts an election */
};
enum { SECOND_MS = 1000, DNS_TIMEOUT_MS = 2000, DNS_TRIES = 3, DNS_CACHE = 20000, HANDSHAKES_BEHIND = 128 };

/* What only this file needs. */
struct lane_thread {
    struct dlv_worker shared; /* first */
    unsigned lanes;
    struct pr_worker *thread;
    uv_prepare_t prepare;
    uv_timer_t timer;
    pr_mono timer_due, next_second, stop_deadline, drained_at;
    bool has_cut;
    bool has_ended; /* atomic */
};

static struct lane_thread *own(const struct dlv_worker *w) { return (struct lane_thread *)(uintptr_t)w; }

static void on_timer(uv_timer_t *t)
{
    (void)t; /* waking the loop is enough: on_prepare does the work */
}

static void perform(struct dlv_worker *w, const struct dlv_lane_action *a)
{
    struct conn *c = a->conn == NULL ? NULL : pr_container_of(a->conn, struct conn, core);
    switch (a->type) {
    case DLV_LANE_OPEN:
        if (dlv_route_check_returns(w, dlv_dest_peek(a->dest))) /* the job may have come before a reload */
            dlv_dest_skip_open(a->dest);
        else
            dlv_conn_open(w, a->dest);
        break;
    case DLV_LANE_GIVE:
        dlv_conn_give(c, job_of(a->job));
        break;
    case DLV_LANE_FETCH:
        dlv_contents_ask(w, job_of(a->job));
        break;
    case DLV_LANE_QUIT:
        dlv_conn_quit(c);
        break;
    case DLV_LANE_ABORT:
        dlv_conn_abort(c);
        break;
    }
}

static void run_timers(struct dlv_worker *w, pr_mono now)
{
    struct pr_timer *t;
    while ((t = pr_timerq_pop(&w->timers, now.ms)) != NULL)
        dlv_conn_timer(pr_container_of(t, struct conn, timer), now);
    if (now.ms >= dlv_lane_deadline(w->lane).ms)
        dlv_lane_tick(w->lane, now);
    pr_links_tick(&w->links->nodes, now);
    if (now.ms < own(w)->next_second.ms)
        return;
    own(w)->next_second = pr_tick_after(now, SECOND_MS);
    if (now.ms >= w->set->next_sources.ms)
        dlv_sources_check_some(w, now);
    dlv_resolver_watch_second(&w->resolver_watch, w->resolver, w->node->log);
    for (uint32_t node = 0; node < w->links->nodes.n; node++)
        if (dlv_lane_wants_renewal(w->lane, node))
            pr_link_lose(&w->links->nodes.links[node], PR_LINK_RENEWED);
    dlv_fetch_tick(w, now);
    dlv_unpacking_tick(w, now);
    dlv_sts_tick(w->sts);
    dlv_refused_logins_tick(w, now);
    if (w->index == 0) {
        dlv_tokens_tick(w->node->tokens, w->set->config, w->node->log);
        dlv_checkup_tick(w->node->checkup, w->set->config);
        dlv_link_hosts_tick(w->node->link_hosts, w->set->config);
    }
    dlv_tls_counts_tick(w, now);
    dlv_agents_collect(w, false);
    dlv_report_gauges(w);
}

static void set_timer(struct dlv_worker *w, pr_mono now)
{
    uint64_t due = PR_MIN(pr_timerq_next(&w->timers), dlv_lane_deadline(w->lane).ms);
    due = PR_MIN(due, PR_MIN(pr_links_deadline(&w->links->nodes).ms, own(w)->next_second.ms));
    due = PR_MIN(due, dlv_policy_waits_deadline(w).ms);
    if (w->resolver_watch.silent_at.ms > now.ms)
        due = PR_MIN(due, w->resolver_watch.silent_at.ms);
    if (uv_is_active((uv_handle_t *)&own(w)->timer) && own(w)->timer_due.ms == due && due > now.ms)
        return;
    own(w)->timer_due.ms = due;
    dlv_lag_sleep(dlv_lane_lag(w->lane), own(w)->timer_due, now);
    (void)uv_timer_start(&own(w)->timer, on_timer, due > now.ms ? due - now.ms : 1, 0);
}

/* --- stopping --- */

static void drop_jobs(struct dlv_worker *w)
{
    struct dlv_job *job;
    while ((job = dlv_lane_next_return(w->lane)) != NULL)
        dlv_job_free(w, job_of(job));
    for (uint32_t shard = 0; shard < 64; shard++)
        while ((job = dlv_lane_shard_next(w->lane, shard, NULL)) != NULL) {
            struct dlv_job *same = dlv_lane_ack(w->lane, shard, &job->ref);
            pr_assert(same == job);
            /* Keep the record in the journal: the next process reports the unacknowledged result. */
            job_of(job)->journal_slot = DLV_JOURNAL_NO_SLOT;
            dlv_job_free(w, job_of(job));
        }
}

static void on_handle_closed(uv_handle_t *h)
{
    struct dlv_worker *w = h->data;
    w->handles--;
}

static void on_resolver_closed(void *data)
{
    struct dlv_worker *w = data;
    w->handles--;
}

static void cut_all(struct dlv_worker *w)
{
    struct pr_list *it, *tmp;
    pr_list_foreach(it, tmp, &w->conns) dlv_conn_abort(pr_list_entry(it, struct conn, link));
}

static void close_all(struct dlv_worker *w)
{
    cut_all(w);
    dlv_proxies_stop(w);
    dlv_hop_tls_stop(w);
    dlv_links_flush(w, pr_clock_now().mono);
    w->closing = true;
    pr_links_close(&w->links->nodes, NULL);
    dlv_tables_close(w);
    pr_resolver_close(w->resolver, on_resolver_closed, w);
    uv_close((uv_handle_t *)&w->idle, on_handle_closed);
    uv_close((uv_handle_t *)&own(w)->timer, on_handle_closed);
    dlv_generic_close(w);
    dlv_agents_collect(w, true);
    /* The prepare handle closes last, because it frees the connections. */
}

static void on_end(uv_handle_t *h)
{
    struct dlv_worker *w = h->data;
    w->handles--;
    __atomic_store_n(&own(w)->has_ended, true, __ATOMIC_RELEASE);
    w->node->on_worker_event(w->node);
}

static void finish_closing(struct dlv_worker *w)
{
    dlv_conns_bury(w);
    if (pr_list_empty(&w->conns) && w->links->nodes.open_sockets == 0 && w->handles == 1 &&
        !uv_is_closing((uv_handle_t *)&own(w)->prepare))
        uv_close((uv_handle_t *)&own(w)->prepare, on_end);
}

static void maybe_stopped(struct dlv_worker *w, pr_mono now)
{
    struct dlv_lane_counts c;
    if (!w->stopping || w->closing)
        return;
    dlv_lane_count(w->lane, &c);
    bool running = c.started > 0 && now.ms < own(w)->stop_deadline.ms;
    if (running)
        return;
    if (own(w)->drained_at.ms == 0)
        own(w)->drained_at = now;
    uint64_t waited_ms = pr_mono_since(now, own(w)->drained_at);
    if (c.connections == 0) {
        dlv_links_say_goodbye(w, now);
    } else if (!own(w)->has_cut && (c.started > 0 || waited_ms >= SECOND_MS)) { /* QUIT has had its time */
        own(w)->has_cut = true;
        cut_all(w);
        dlv_worker_touch(w);
    }
    bool acks = (c.done > 0 || dlv_notes_open(w->notes)) && w->links->n_registered > 0 && waited_ms < STOP_ACKS_MS;
    bool awaited = c.connections > 0 || !dlv_lane_may_leave(w->lane);
    if (acks || (awaited && waited_ms < STOP_GOODBYE_MS))
        return;
    if (awaited)
        pr_warn(w->node->log, EV_GOODBYE_UNANSWERED, PR_U("lane", w->index));
    close_all(w);
}

static void on_turn(uv_prepare_t *p)
{
    struct dlv_worker *w = p->data;
    struct dlv_lane_action a;
    pr_mono now = pr_clock_now().mono;
    if (w->closing) {
        finish_closing(w);
        return;
    }
    (void)uv_idle_stop(&w->idle);
    dlv_lag_wake(dlv_lane_lag(w->lane), now);
    run_timers(w, now);
    dlv_conns_bury(w);
    dlv_lane_behind(w->lane, pr_stream_handshakes_waiting(w->loop) >= HANDSHAKES_BEHIND);
    dlv_lane_resolver_busy(w->lane, pr_resolver_is_busy(w->resolver));
    dlv_own_faults_look(w, now);
    dlv_policy_waits_expire(w, now);
    while (dlv_lane_next(w->lane, &a, now))
        perform(w, &a);
    dlv_own_faults_tell(w, now);
    dlv_notes_flush(w->notes, now);
    pr_customers_flush(w->customers, now);
    dlv_links_flush(w, now);
    maybe_stopped(w, now);
    if (!w->closing)
        set_timer(w, now);
}

/* --- life --- */

static void on_query(void *data, const char *type, enum pr_dns_status status, uint64_t duration_us)
{
    struct dlv_worker *w = data;
    unsigned t = strcmp(type, "a") == 0 ? 0 : strcmp(type, "aaaa") == 0 ? 1 : strcmp(type, "mx") == 0 ? 2 : 3;
    dlv_resolver_watch_note(&w->resolver_watch, status);
    pr_metric_inc2(w->node->metrics, DM_DNS_QUERIES, t, (unsigned)status);
    pr_metric_observe(w->node->metrics, DM_DNS_DURATION, t, 0, 0, duration_us);
}

static int open_resolver(struct dlv_worker *w)
{
    const struct pr_config *c = w->set->config;
    char *text = NULL;
    struct pr_resolver_options o = {
        .servers = (const char *const *)c->delivery.dns_servers,
        .n_servers = c->delivery.n_dns_servers,
        .ttl_min_ms = c->delivery.dns_ttl_min_ms,
        .ttl_max_ms = c->delivery.dns_ttl_max_ms,
        .negative_ttl_max_ms = c->delivery.dns_negative_ttl_max_ms,
        .timeout_ms = DNS_TIMEOUT_MS,
        .tries = DNS_TRIES,
        .cache_entries = DNS_CACHE,
        .checks_denials = true,
        .on_query = on_query,
        .on_query_data = w,
    };
    int rc = pr_resolver_new(w->loop, &o, &w->resolver, &text);
    if (rc != 0)
        pr_error(w->node->log, EV_FAILED, PR_S("error", "the resolver cannot be set up"),
                 PR_S("reason", text == NULL ? pr_strerror(rc) : text));
    w->handles += rc == 0;
    pr_free(text);
    return rc;
}

static void init_handles(struct dlv_worker *w)
{
    (void)uv_prepare_init(w->loop, &own(w)->prepare);
    (void)uv_idle_init(w->loop, &w->idle);
    (void)uv_timer_init(w->loop, &own(w)->timer);
    own(w)->prepare.data = w->idle.data = own(w)->timer.data = w;
    w->handles = 3;
    (void)uv_prepare_start(&own(w)->prepare, on_turn);
}

static void close_early(struct dlv_worker *w)
{
    w->closing = true;
    pr_links_close(&w->links->nodes, NULL);
    if (w->resolver != NULL)
        pr_resolver_close(w->resolver, on_resolver_closed, w);
    uv_close((uv_handle_t *)&own(w)->prepare, on_handle_closed);
    uv_close((uv_handle_t *)&w->idle, on_handle_closed);
    uv_close((uv_handle_t *)&own(w)->timer, on_handle_closed);
}

static int on_start(struct pr_worker *thread, uv_loop_t *loop, void *data)
{
    struct dlv_worker *w = data;
    (void)thread;
    w->loop = loop;
    pr_mono now = pr_clock_now().mono;
    init_handles(w);
    dlv_links_new(w);
    int rc = open_resolver(w);
    if (rc == 0)
        rc = dlv_links_configure(w, w->node->config, now);
    if (rc != 0) {
        close_early(w);
        return rc;
    }
    w->customers = pr_customers_new(&w->links->nodes, (struct pr_customers_metrics){DM_CUSTOMER_ASKS, DM_CUSTOMER_BYTES});
    pr_customers_configure(w->customers, w->node->config, own(w)->lanes);
    pr_timerq_init(&w->timers, now.ms);
    w->lane = dlv_lane_new(&w->set->lane, now);
    dlv_lane_check_sources(w->lane, &dlv_dead_sources_ops, w);
    w->contents = dlv_contents_new();
    w->unpacking = dlv_unpacking_new(w);
    w->sites = dlv_sites_new();
    w->refused_logins = dlv_refused_logins_new(now);
    dlv_hop_tls_open(w);
    dlv_tables_open(w);
    dlv_ways_changed(w);
    dlv_sources_check(w, now);
    dlv_jobs_left_over(w);
    dlv_worker_touch(w);
    return 0;
}

/* The new configuration and its keys. */
struct reload {
    struct pr_config *config;
    struct dlv_signing *signing;
    struct dlv_rules *rules;
};

static void reload_free(struct reload *r)
{
    pr_config_unref(r->config);
    dlv_signing_unref(r->signing);
    dlv_rules_unref(r->rules);
    pr_free(r);
}

/* All lanes read the same files, so the first one reports what fails. */
static int load_settings(struct dlv_worker *w, const struct reload *r, struct settings **ret)
{
    struct pr_loading loading;
    const bool reports = w->index == 0;
    struct pr_log *log = reports ? pr_loading_begin(&loading, w->node->log, "lane") : w->node->log;
    int rc = dlv_settings_new(r->config, r->signing, r->rules, own(w)->lanes, log, ret);
    if (reports)
        pr_loading_end(&loading);
    return rc;
}

static void on_post(struct pr_worker *thread, void *item, void *data)
{
    struct dlv_worker *w = data;
    struct reload *r = item;
    struct settings *set;
    (void)thread;
    if (load_settings(w, r, &set) == 0) {
        if (!w->closing)
            dlv_proxies_stop(w);
        dlv_proxies_inherit(set, w->set);
        dlv_settings_unref(w->set);
        w->set = set;
        dlv_lane_configure(w->lane, &set->lane);
        pr_customers_configure(w->customers, r->config, own(w)->lanes);
        if (!w->closing)
            dlv_hop_tls_configure(w);
        dlv_tables_open(w);
        dlv_attempts_ask_again(w);
        dlv_ways_changed(w);
        dlv_sources_check(w, pr_clock_now().mono);
        if (!w->closing)
            (void)dlv_links_configure(w, r->config, pr_clock_now().mono);
    }
    reload_free(r);
    dlv_worker_touch(w);
}

static void on_stop(struct pr_worker *thread, void *data)
{
    struct dlv_worker *w = data;
    (void)thread;
    if (w->stopping)
        return;
    w->stopping = true;
    own(w)->stop_deadline = pr_mono_add(pr_clock_now().mono, STOP_RUNNING_MS);
    dlv_lane_drain(w->lane);
    dlv_domain_keys_give_up(w);
    dlv_worker_touch(w);
}

int dlv_worker_start(struct dlv_node *node, unsigned index, unsigned lanes, struct dlv_worker **ret)
{
    static const struct pr_worker_ops ops = {.start = on_start, .post = on_post, .stop = on_stop};
    struct dlv_worker *w = &pr_new(struct lane_thread)->shared;
    char name[16] = "lane 0";
    name[5] = (char)('0' + index % 10);
    w->node = node;
    w->index = index;
    own(w)->lanes = lanes;
    pr_list_init(&w->conns);
    pr_list_init(&w->graves);
    pr_list_init(&w->fetches);
    pr_list_init(&w->agents);
    pr_list_init(&w->silences);
    pr_list_init(&w->policy_waits);
    pr_rng_init(&w->rng, pr_choices_seed("deliverer", index));
    dlv_dead_init(&w->dead);
    int rc = load_settings(w, &(struct reload){node->config, node->signing, node->rules}, &w->set);
    if (rc == 0)
        rc = dlv_journal_file_open(&node->journals, node->boot_id, index, w->set->lane.jobs_max, &w->journal);
    if (rc == 0)
        rc = pr_worker_start(&ops, w, name, &own(w)->thread);
    if (rc != 0) {
        dlv_journal_file_close(&w->journal);
        dlv_settings_unref(w->set);
        dlv_links_free(w);
        pr_free(w);
        return rc;
    }
    *ret = w;
    return 0;
}

void dlv_worker_reload(struct dlv_worker *w, struct pr_config *config, struct dlv_signing *signing, struct dlv_rules *rules)
{
    struct reload *r = pr_new(struct reload);
    *r = (struct reload){pr_config_ref(config), dlv_signing_ref(signing), dlv_rules_ref(rules)};
    if (pr_worker_post(own(w)->thread, r) != 0)
        reload_free(r);
}

void dlv_worker_stop(struct dlv_worker *w)
{
    pr_worker_stop(own(w)->thread);
}

void dlv_worker_join(struct dlv_worker *w)
{
    pr_worker_join(own(w)->thread);
    drop_jobs(w);
    dlv_ways_free(w);
    dlv_lane_free(w->lane);
    dlv_links_free(w);
    pr_customers_free(w->customers);
    dlv_journal_file_close(&w->journal);
    dlv_seals_free(w);
    dlv_domain_keys_free(w);
    dlv_sites_free(w);
    dlv_hop_tls_close(w);
    dlv_silences_free(w);
    dlv_refused_logins_free(w->refused_logins);
    dlv_settings_unref(w->set);
    dlv_unpacking_free(w->unpacking);
    pr_free(w->contents);
    pr_free(w->gauges);
    pr_buf_fini(&w->send);
    pr_free(w);
}

void dlv_worker_await(struct dlv_worker *w, struct pr_wait *wait) { pr_worker_await(own(w)->thread, wait); }

bool dlv_worker_alive(const struct dlv_worker *w, uint64_t max_age_ms)
{
    return pr_worker_alive(own(w)->thread, max_age_ms);
}

unsigned dlv_worker_registered(const struct dlv_worker *w)
{
    return __atomic_load_n(&w->links->n_registered, __ATOMIC_ACQUIRE);
}

unsigned dlv_worker_listed(const struct dlv_worker *w)
{
    return w->links->nodes.n_wanted;
}

bool dlv_worker_settled(const struct dlv_worker *w)
{
    return __atomic_load_n(&w->leftovers, __ATOMIC_ACQUIRE) == 0;
}

bool dlv_worker_ended(const struct dlv_worker *w)
{
    return __atomic_load_n(&own(w)->has_ended, __ATOMIC_ACQUIRE);
}
