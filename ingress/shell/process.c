/* The process: starts the workers, gives them each new configuration, watches them and ends them.
 *
 * Stop: /readyz answers 503. During ingress.shutdown_delay new connections are still accepted. Then the workers drain
 * for at most DRAIN_MS and are stopped and joined. The rest is closed last. */
#include "ingress/shell/process.h"

#include <inttypes.h>
#include <unistd.h>

#include "common/base/array.h"
#include "common/base/tick/tick.h"
#include "common/conf/shares.h"
#include "common/http/certificate.h"
#include "common/link/link.h"
#include "common/net/failures.h"
#include "common/sys/in_hand.h"
#include "common/daemon/daemon_bus.h"
#include "common/daemon/daemon_metrics.h"
#include "common/sys/clock.h"
#include "ingress/shell/milter/milter_pool.h"
#include "ingress/shell/sendmail_folder.h"
#include "ingress/shell/node_internal.h"
#include "ingress/shell/deliverability/senders.h"
#include "ingress/shell/shares/shares.h"
#include "ingress/shell/stages/stages.h"

enum { DRAIN_MS = 30000, SECOND_MS = 1000, WORKERS_DEFAULT_MAX = 4, FILES_POLL_MS = 60000 };

/* ---- watching ---- */

/* When the process is short of memory, mail goes on with less. */
static void limit_content(struct node *n)
{
    uint64_t share = pr_share_of_ingress(n->policy->config);
    budget_set_limit(&n->shared.budget, pr_daemon_memory_low(n->daemon) ? share / 2 : share);
}

/* ---- stop ---- */

static void join_workers(struct node *n)
{
    for (unsigned i = 0; i < n->n_workers; i++)
        ing_worker_stop(n->workers[i]);
    for (unsigned i = 0; i < n->n_workers; i++)
        ing_worker_join(n->workers[i]);
    n->n_workers = 0;
}

static void release(struct node *n)
{
    pr_http_stop(n->http);
    ing_inject_stop(n->inject);
    ing_inject_stop(n->local_inject);
    ing_unsubscribe_stop(n->unsubscribe);
    if (n->shared.senders != NULL)
        ing_senders_stop(n->shared.senders);
    join_workers(n);
    ing_senders_free(n->shared.senders);
    ing_policy_unref(n->policy);
    pr_bus_ctx_free(n->shared.bus);
    ing_limits_free(n->shared.limits);
    ing_shares_free(n->shared.shares);
    ing_applications_free(n->shared.applications);
    ing_list_senders_free(n->shared.list_senders);
    ing_guard_free(n->shared.guard);
    pr_dialogues_free(n->shared.dialogues);
    ing_milter_board_free(n->shared.milters);
    pr_in_hand_close(n->shared.in_hand);
    ing_im_table_free(n->shared.table);
    pr_free(n->node_id);
    pr_free(n->http_address);
}

static void end(struct node *n)
{
    n->ended = true;
    uv_close((uv_handle_t *)&n->wake, NULL);
    uv_close((uv_handle_t *)&n->timer, NULL);
    pr_filewatch_stop(n->watch);
    release(n);
    pr_info(n->shared.log, "stopped");
    pr_daemon_stopped(n->daemon, 0);
}

static bool all_drained(const struct node *n)
{
    for (unsigned i = 0; i < n->n_workers; i++)
        if (!atomic_load(&ing_worker_state(n->workers[i])->drained))
            return false;
    return true;
}

static void begin_drain(struct node *n)
{
    uint64_t until = pr_clock_now().mono.ms + DRAIN_MS;
    atomic_store(&n->stopping, true);
    if (n->draining)
        return;
    n->draining = true;
    ing_inject_drain(n->inject);
    ing_inject_drain(n->local_inject);
    for (unsigned i = 0; i < n->n_workers; i++)
        ing_worker_drain(n->workers[i], until);
}

static void on_wake(uv_async_t *a)
{
    struct node *n = a->data;
    if (n->ended)
        return;
    if (atomic_load(&n->stopping) && all_drained(n))
        end(n);
}

static void on_second(uv_timer_t *t)
{
    struct node *n = t->data;
    (void)uv_timer_start(t, on_second, pr_tick_in(uv_now(t->loop), SECOND_MS), 0);
    limit_content(n);
    ing_expiry_look(n);
    if (atomic_load(&n->stopping) && pr_clock_now().mono.ms >= n->drain_at.ms)
        begin_drain(n);
}

/* Called on a worker's thread. */
static void on_drained(void *data)
{
    struct node *n = data;
    (void)uv_async_send(&n->wake);
}

/* ---- start ---- */

static unsigned count_workers(const struct pr_config *c)
{
    if (c->ingress.threads > 0)
        return c->ingress.threads;
    /* Half of the cores, because the queue and the deliverer use the machine too. */
    long cores = sysconf(_SC_NPROCESSORS_ONLN);
    long n = cores / 2;
    return (unsigned)(n < 1 ? 1 : n > WORKERS_DEFAULT_MAX ? WORKERS_DEFAULT_MAX : n);
}

static int start_http(struct node *n)
{
    const struct pr_config *c = n->policy->config;
    const struct pr_hostport *at = &c->admin.ingress;
    struct pr_http_options o = {
        .log = n->shared.log, .name = "admin",
        .unix_path = at->unix_path, .host = at->host, .port = at->port, .socket = c->admin.ingress_socket, .threads = 2};
    char *text = NULL;
    int rc = pr_http_start(&o, ing_node_routes, ing_node_n_routes, n, &n->http, &text);
    if (rc != 0) {
        pr_error(n->shared.log, "http_failed", PR_S("error", text == NULL ? pr_strerror(rc) : text));
        pr_admin_port_failed(n->shared.log, "admin.ingress", text == NULL ? pr_strerror(rc) : text);
    }
    pr_free(text);
    if (rc == 0 || at->host == NULL)
        return rc;
    /* Mail is worth more than the port for probes: the postrider command still finds the socket. */
    o.unix_path = o.socket;
    text = NULL;
    rc = pr_http_start(&o, ing_node_routes, ing_node_n_routes, n, &n->http, &text);
    pr_free(text);
    return rc;
}

static int start_workers(struct node *n)
{
    unsigned count = PR_MIN(count_workers(n->policy->config), (unsigned)NODE_WORKERS_MAX);
    n->shared.lanes = count;
    n->shared.shares = ing_shares_new(&n->shared.budget, n->shared.log, n->shared.lanes);
    n->shared.list_senders = ing_list_senders_new(pr_random_seed());
    n->shared.applications = ing_applications_new(n->shared.log, n->shared.metrics, pr_random_seed());
    for (unsigned i = 0; i < count; i++) {
        int rc = ing_worker_start(&n->shared, n->policy, i, &n->workers[i]);
        if (rc != 0)
            return rc;
        n->n_workers++;
    }
    return 0;
}

static void config_loaded(struct node *n)
{
    pr_daemon_config_metrics(n->policy->config, n->shared.metrics, IM_CONFIG_TIME, IM_CONFIG_INFO);
    ing_im_count_folded(n->shared.table, n->policy->config);
    limit_content(n);
    ing_local_write_settings(n->policy->config);
}

static struct in_hand *in_hand_in(const char *dir)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/ingress.in-hand", dir);
    struct in_hand *h = pr_in_hand_open(pr_buf_cstr(&path));
    pr_buf_fini(&path);
    return h;
}

/* False: the bus keys cannot be used. */
static bool make_shared(struct node *n, struct pr_config *config)
{
    struct pr_buf id = {NULL, 0, 0};
    uint64_t boot_id = pr_random_seed() | 1;
    struct pr_bus_ctx *bus = pr_daemon_bus_new(n->daemon, config, PR_ROLE_INGRESS);
    if (bus == NULL)
        return false;
    pr_links_prepare(bus);
    /* Several processes may have the same name, so the boot id is part of the id. After a restart it changes, because
     * no other process can continue this one's hand-overs. */
    char *name = pr_daemon_bus_name(bus, config->hostname);
    pr_buf_printf(&id, "%.200s/ingress/%016" PRIx64, name, boot_id);
    n->node_id = pr_buf_steal(&id, NULL);
    pr_free(name);
    pr_config_http_address(config, &config->admin.ingress, &id);
    n->http_address = pr_buf_steal(&id, NULL);
    n->shared = (struct shared){
        .log = pr_daemon_log(n->daemon),
        .table = ing_im_table_new(config),
        .bus = bus,
        .limits = ing_limits_new(pr_random_seed()),
        .guard = ing_guard_new(pr_random_seed()),
        .dialogues = pr_dialogues_new(),
        .milters = ing_milter_board_new(),
        .in_hand = in_hand_in(config->runtime_dir),
        .started = pr_clock_now().mono,
        .node_id = pr_slice_str(n->node_id),
        .http = pr_slice_str(n->http_address),
        .boot_id = boot_id,
        .on_drained = on_drained,
        .data = n,
    };
    n->shared.metrics = ing_im_metrics(n->shared.table);
    return true;
}

static void show_certificates(struct node *n)
{
    struct pr_metric_named *ends = NULL;
    size_t count = 0, cap = 0;
    for (size_t i = 0; i < n->policy->n_listeners; i++) {
        const struct policy_listener *l = &n->policy->listeners[i];
        struct pr_conf_certificate cert;
        for (size_t j = 0; l->tls != NULL && pr_conf_listener_certificate(n->policy->config, l->conf, j, &cert); j++) {
            PR_ARRAY_GROW(ends, count, cap, 16);
            ends[count++] = (struct pr_metric_named){.names = {pr_slice_str(cert.name)}, .value = pr_tls_not_after(l->tls, j)};
        }
    }
    const struct http_door *doors[] = {ing_inject_door(n->inject), ing_unsubscribe_door(n->unsubscribe)};
    for (size_t i = 0; i < PR_ARRAY_LEN(doors); i++) {
        if (doors[i] == NULL || doors[i]->certificate == NULL)
            continue;
        PR_ARRAY_GROW(ends, count, cap, 16);
        ends[count++] = (struct pr_metric_named){.names = {pr_slice_str(doors[i]->name)},
                                                 .value = pr_http_certificate_not_after(doors[i]->certificate)};
    }
    ing_im_show_certificates(n->shared.table, ends, count);
    pr_free(ends);
}

/* Without a usable certificate or address only messages by HTTP are not taken. Each reload tries again. */
static void start_inject(struct node *n)
{
    n->inject_failed = ing_inject_start(&n->shared, n->policy, n->workers, n->n_workers, false, &n->inject) != 0;
    if (n->inject_failed)
        pr_error(n->shared.log, "http_off", PR_S("hint", "fix the error on the previous line, then reload: postrider config apply"));
}

/* Likewise. */
static void start_unsubscribe(struct node *n)
{
    n->unsubscribe_failed = ing_unsubscribe_start(&n->shared, n->policy->config, n->workers, n->n_workers, &n->unsubscribe) != 0;
    if (n->unsubscribe_failed)
        pr_error(n->shared.log, "unsubscribe_off", PR_S("hint", "fix the error on the previous line, then reload: postrider config apply"));
}

static int load_policy(struct node *n, struct pr_config *config, struct policy **ret)
{
    struct pr_loading loading;
    int rc = ing_policy_new(config, n->policy, n->shared.table, pr_loading_begin(&loading, n->shared.log, "policy"), ret);
    pr_loading_end(&loading);
    return rc;
}

/* False: the old configuration stays in use. */
static bool use_config(struct node *n, struct pr_config *config)
{
    struct policy *p;
    (void)ing_http_door_renew(ing_inject_door(n->inject));
    (void)ing_http_door_renew(ing_unsubscribe_door(n->unsubscribe));
    if (load_policy(n, config, &p) != 0) {
        atomic_fetch_add(&n->policy_failures, 1);
        return false;
    }
    ing_policy_unref(n->policy);
    n->policy = p;
    ing_senders_set_config(n->shared.senders, config);
    config_loaded(n);
    for (unsigned i = 0; i < n->n_workers; i++)
        ing_worker_set_policy(n->workers[i], p);
    ing_inject_set_policy(n->inject, p);
    ing_inject_set_policy(n->local_inject, p);
    if (n->inject_failed)
        start_inject(n);
    ing_unsubscribe_set_config(n->unsubscribe, config);
    if (n->unsubscribe_failed)
        start_unsubscribe(n);
    show_certificates(n);
    return true;
}

/* Call this before the files are read, so that no change in between is missed. */
static void watch_files(struct node *n, const struct pr_config *config)
{
    size_t count;
    const char **files = ing_policy_files(config, &count);
    pr_filewatch_set(n->watch, files, count);
    pr_free(files);
}

static void on_files_changed(void *data)
{
    struct node *n = data;
    if (n->ended || atomic_load(&n->stopping))
        return;
    if (use_config(n, n->policy->config))
        pr_info(n->shared.log, "files_reloaded");
}

static int start(struct pr_daemon *d, void *data)
{
    struct node *n = data;
    struct pr_config *config = pr_daemon_config(d);
    n->daemon = d;
    if (!make_shared(n, config))
        return PR_EDENIED;
    (void)uv_async_init(pr_daemon_loop(d), &n->wake, on_wake);
    (void)uv_timer_init(pr_daemon_loop(d), &n->timer);
    n->wake.data = n->timer.data = n;
    n->watch = pr_filewatch_new(pr_daemon_loop(d), FILES_POLL_MS, on_files_changed, n);
    watch_files(n, config);
    int rc = load_policy(n, config, &n->policy);
    if (rc == 0) {
        config_loaded(n);
        rc = ing_senders_new(n->shared.log, config, &n->shared.senders);
    }
    if (rc == 0)
        rc = start_workers(n);
    if (rc == 0) {
        start_inject(n);
        (void)!ing_inject_start(&n->shared, n->policy, n->workers, n->n_workers, true, &n->local_inject);
        start_unsubscribe(n);
        show_certificates(n);
        rc = start_http(n); /* last, so that /readyz cannot say 200 before the others listen */
    }
    if (rc != 0) {
        uv_close((uv_handle_t *)&n->wake, NULL);
        uv_close((uv_handle_t *)&n->timer, NULL);
        pr_filewatch_stop(n->watch);
        release(n);
        return rc;
    }
    ing_expiry_look(n);
    (void)uv_timer_start(&n->timer, on_second, SECOND_MS, 0);
    pr_info(n->shared.log, "started", PR_U("threads", n->n_workers), PR_S("bus", config->bus.address));
    return 0;
}

static int reload(struct pr_daemon *d, struct pr_config *config, void *data)
{
    struct node *n = data;
    watch_files(n, config);
    pr_daemon_bus_reload(d, n->shared.bus, config, PR_ROLE_INGRESS); /* first, because it holds the keys of new nodes */
    if (!ing_doors_can_open(pr_daemon_loop(d), n->policy->config, config, n->shared.log) || !use_config(n, config))
        return PR_EINVAL;
    return 0;
}

static void stop(struct pr_daemon *d, void *data)
{
    struct node *n = data;
    uint64_t delay_ms = n->policy->config->ingress.shutdown_delay_ms;
    (void)d;
    n->drain_at = pr_mono_add(pr_clock_now().mono, delay_ms);
    atomic_store(&n->stopping, true);
    if (delay_ms == 0)
        begin_drain(n);
    else
        pr_info(n->shared.log, "stopping_later", PR_U("delay_ms", delay_ms), PR_S("hint", "connections are still taken"));
}

static bool unused(void *data, const char *path)
{
    const struct node *n = data;
    return (n->inject_failed && pr_slice_starts(pr_slice_str(path), PR_SLICE_LIT("ingress.http."))) ||
           (n->unsubscribe_failed && pr_slice_starts(pr_slice_str(path), PR_SLICE_LIT("feedback.unsubscribe.")));
}

static void await_threads(void *data, struct pr_wait *wait)
{
    struct node *n = data;
    for (unsigned i = 0; i < n->n_workers; i++)
        ing_worker_await(n->workers[i], wait);
}

int ing_ingress_run(int argc, char **argv, struct pr_seat *seat)
{
    static const struct pr_daemon_ops ops = {.reader = PR_CONF_BY_INGRESS, .start = start, .reload = reload,
                                             .stop = stop, .unused = unused, .await_threads = await_threads,
                                             .prepare_files = ing_local_write_settings};
    struct node node = {.http = NULL};
    return pr_daemon_main(argc, argv, "postrider-ingress", &ops, &node, seat);
}
