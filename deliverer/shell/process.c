/* The process. Start: journals (the lock proves that an earlier process is gone), workers, HTTP. A worker wakes the
 * main loop when its old results are acknowledged, and when it has ended. When all workers have settled, the old
 * journals are removed; when all have ended, the process ends. */
#include "common/net/failures.h"
#include "deliverer/core/results/record.h"
#include "deliverer/core/quiet.h"
#include "deliverer/nexthop/sts_absent.h"
#include "deliverer/shell/link/dead_sources.h"
#include "deliverer/shell/link/outages.h"
#include "deliverer/shell/message/rules.h"
#include "deliverer/shell/process.h"

#include <stdio.h>

#include "common/base/alloc.h"
#include "common/base/text.h"
#include "common/conf/shares.h"
#include "common/daemon/daemon_bus.h"
#include "common/daemon/daemon_metrics.h"
#include "common/daemon/dialogue.h"
#include "common/http/exposition.h"
#include "common/http/probes.h"
#include "common/sys/clock.h"
#include "common/link/link.h"
#include "common/net/filewatch.h"
#include "common/daemon/logfd.h"
#include "common/net/problems.h"
#include "common/sys/in_hand.h"
#include "deliverer/nexthop/events.h"
#include "deliverer/shell/checkup/checkup.h"
#include "deliverer/shell/checkup/link_hosts.h"
#include "deliverer/shell/connect/access_tokens.h"
#include "deliverer/shell/metrics.h"
#include "deliverer/shell/message/signing.h"
#include "deliverer/shell/worker.h"

enum { LANES_MAX = 64, LANES_AUTO_MAX = 32, LANES_FEW = 8, LANE_BYTES = 64 << 20 };
enum { ALIVE_MS = 10000, RELOAD_MS = 20000, FILES_POLL_MS = 60000 };

struct process {
    struct dlv_node node; /* first */
    struct pr_daemon *daemon;
    struct dlv_worker *workers[LANES_MAX];
    unsigned n;
    struct pr_http *http;
    uv_async_t async;
    struct pr_filewatch *watch; /* of the rules about content, and the keys */
    bool stopping; /* atomic, because probes read it */
    uint64_t refused_reloads; /* atomic; for a key of signatures */
};

/* --- HTTP --- */

static void on_metrics(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    struct process *p = data;
    uint64_t lines[PR_LOG_LEVEL_NR], dropped;
    pr_daemon_bus_metrics(p->node.bus, p->node.metrics, DM_BUS_REFUSED);
    pr_logfd_counts(p->node.log, lines, &dropped);
    for (unsigned i = 0; i < PR_LOG_LEVEL_NR; i++)
        pr_metric_set(p->node.metrics, DM_LOG_MESSAGES, i, 0, 0, (int64_t)lines[i]);
    uint64_t refused = pr_daemon_reload_failures(p->daemon) + __atomic_load_n(&p->refused_reloads, __ATOMIC_RELAXED);
    pr_metric_set(p->node.metrics, DM_CONFIG_RELOADS, 0, 0, 0, (int64_t)pr_daemon_reloads(p->daemon));
    pr_metric_set(p->node.metrics, DM_CONFIG_RELOADS, 1, 0, 0, (int64_t)refused);
    pr_problems_metrics(p->node.log, pr_http_metrics_format(req), &out->body);
    pr_http_metrics(req, p->node.metrics, out);
}

static void on_livez(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct process *p = data;
    bool alive = true;
    for (unsigned i = 0; i < p->n; i++)
        alive = alive && dlv_worker_alive(p->workers[i], ALIVE_MS);
    const struct pr_http_check check = {"threads-alive", alive ? NULL : "stuck", NULL};
    pr_http_probe(req, &check, 1, out);
}

static void on_readyz(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct process *p = data;
    unsigned registered = 0, links = 0, listed = 0;
    char text[96];
    for (unsigned i = 0; i < p->n; i++) {
        unsigned nodes = dlv_worker_registered(p->workers[i]);
        registered += nodes > 0;
        links += nodes;
        listed += dlv_worker_listed(p->workers[i]);
    }
    (void)snprintf(text, sizeof text, "%u of %u lanes, %u of %u links", registered, p->n, links, listed);
    const struct pr_http_check checks[] = {
        {"not-stopping", __atomic_load_n(&p->stopping, __ATOMIC_RELAXED) ? "stopping" : NULL, NULL},
        {"registered", registered == p->n ? NULL : "not_registered", text},
    };
    pr_http_probe(req, checks, PR_ARRAY_LEN(checks), out);
}

/* Dialogues contain addresses, so only clients of the unix socket may read them. */
static void on_dialogue(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct process *p = data;
    uint64_t after;
    if (pr_http_reads_on(req, &after, out))
        pr_dialogues_write(p->node.dialogues, after, pr_slice_str(pr_http_query(req, "peer")), &out->body);
}

static void on_config(void *data, const struct pr_http_request *req, struct pr_http_response *out)
{
    const struct process *p = data;
    if (pr_http_is_local(req, out) && pr_daemon_reload(p->daemon, RELOAD_MS, &out->body) != 0)
        pr_http_error(out, 503, "not_now", "it is stopping, or too busy to read its configuration");
}

static const struct pr_http_route routes[] = {
    {"GET", "/metrics", on_metrics},
    {"GET", "/livez", on_livez},
    {"GET", "/readyz", on_readyz},
    {"GET", "/startupz", on_livez}, /* served only once all lanes run, so it can answer at once */
    {"GET", "/api/v1/dialogue", on_dialogue},
    {"POST", "/api/v1/config", on_config},
};

static int start_http(struct process *p)
{
    const struct pr_config *c = p->node.config;
    const struct pr_hostport *at = &c->admin.deliverer;
    struct pr_http_options o = {
        .log = p->node.log, .name = "admin",
        .unix_path = at->unix_path, .host = at->host, .port = at->port, .socket = c->admin.deliverer_socket};
    char *text = NULL;
    int rc = pr_http_start(&o, routes, PR_ARRAY_LEN(routes), p, &p->http, &text);
    if (rc != 0) {
        pr_error(p->node.log, EV_FAILED, PR_S("error", "the HTTP server cannot be started"),
                 PR_S("reason", text == NULL ? pr_strerror(rc) : text));
        pr_admin_port_failed(p->node.log, "admin.deliverer", text == NULL ? pr_strerror(rc) : text);
    }
    pr_free(text);
    if (rc == 0 || at->host == NULL)
        return rc;
    /* Mail is worth more than the port for probes: the postrider command still finds the socket. */
    o.unix_path = o.socket;
    text = NULL;
    rc = pr_http_start(&o, routes, PR_ARRAY_LEN(routes), p, &p->http, &text);
    pr_free(text);
    return rc;
}

/* --- life --- */

/* A signature with RSA-2048 takes ten times as long as all else that a lane does for a message, and a key may be stored at
 * any time. So each core gets a lane, except on a small machine whose cores the other daemons need too. */
static unsigned lanes_wanted(const struct pr_config *c)
{
    unsigned cores = uv_available_parallelism();
    uint64_t fit = c->budget.memory_bytes == 0 ? cores : PR_MAX(c->budget.memory_bytes / LANE_BYTES, (uint64_t)LANES_FEW);
    if (c->delivery.threads > 0)
        return PR_MIN(c->delivery.threads, (unsigned)LANES_MAX);
    if (cores <= 2 && c->dkim.n_keys == 0 && !c->cluster.on)
        return 1;
    return (unsigned)PR_MIN(PR_MIN(cores, fit), (uint64_t)LANES_AUTO_MAX);
}

/* Frees what exists; works after an incomplete start too. */
static void clear(struct process *p)
{
    pr_http_stop(p->http);
    p->http = NULL;
    for (unsigned i = 0; i < p->n; i++)
        dlv_worker_join(p->workers[i]);
    p->n = 0;
    pr_bus_ctx_free(p->node.bus);
    dlv_tokens_free(p->node.tokens);
    dlv_checkup_free(p->node.checkup);
    dlv_link_hosts_free(p->node.link_hosts);
    dlv_journal_dir_close(&p->node.journals);
    pr_in_hand_close(p->node.in_hand);
    pr_metrics_free(p->node.metrics);
    dlv_dead_sources_free(p->node.dead_sources);
    pr_free(p->node.sts_absent);
    pr_dialogues_free(p->node.dialogues);
    (void)pthread_mutex_destroy(&p->node.quiet_lock);
    pr_free(p->node.quiet);
    dlv_outages_free(p->node.outages);
    pr_lru_clear(&p->node.records);
    dlv_signing_unref(p->node.signing);
    dlv_rules_unref(p->node.rules);
    pr_config_unref(p->node.config);
    pr_free(p->node.node_id);
    pr_free(p->node.http_address);
}

static void on_event(uv_async_t *a)
{
    struct process *p = a->data;
    unsigned settled = 0, ended = 0;
    for (unsigned i = 0; i < p->n; i++) {
        settled += dlv_worker_settled(p->workers[i]);
        ended += dlv_worker_ended(p->workers[i]);
    }
    if (settled == p->n && p->n > 0)
        dlv_journal_dir_forget(&p->node.journals);
    if (!p->stopping || ended < p->n || uv_is_closing((uv_handle_t *)a))
        return;
    uv_close((uv_handle_t *)a, NULL);
    pr_filewatch_stop(p->watch);
    clear(p);
    pr_daemon_stopped(p->daemon, 0);
}

static void on_worker_event(struct dlv_node *node)
{
    struct process *p = pr_container_of(node, struct process, node);
    if (!uv_is_closing((uv_handle_t *)&p->async))
        (void)uv_async_send(&p->async);
}

static int start_workers(struct process *p)
{
    unsigned lanes = lanes_wanted(p->node.config);
    for (unsigned i = 0; i < lanes; i++) {
        int rc = dlv_worker_start(&p->node, i, lanes, &p->workers[i]);
        if (rc != 0) {
            pr_error(p->node.log, EV_FAILED, PR_S("error", "a lane cannot be started"), PR_S("reason", pr_strerror(rc)));
            return rc;
        }
        p->n++;
    }
    return 0;
}

static void note_config(struct process *p, const struct pr_config *c)
{
    pr_daemon_config_metrics(c, p->node.metrics, DM_CONFIG_TIME, DM_CONFIG_INFO);
    pr_daemon_label_metrics(c, p->node.metrics, DM_SERIES_DROPPED, 0);
}

static struct dlv_signing *read_keys(const struct process *p, const struct pr_config *c)
{
    struct pr_loading loading;
    struct dlv_signing *signing = dlv_signing_new(c, p->node.signing, pr_loading_begin(&loading, p->node.log, "keys"));
    pr_loading_end(&loading);
    return signing;
}

/* ---- rules about content ---- */

static void read_rules(struct process *p, const struct pr_config *c)
{
    struct dlv_rules *before = p->node.rules;
    struct pr_loading loading;
    p->node.rules = dlv_rules_read(c, before, pr_loading_begin(&loading, p->node.log, "rules"));
    pr_loading_end(&loading);
    dlv_rules_unref(before);
}

static void use(struct process *p, struct pr_config *config, struct dlv_signing *signing)
{
    for (unsigned i = 0; i < p->n; i++)
        dlv_worker_reload(p->workers[i], config, signing, p->node.rules);
    dlv_signing_unref(p->node.signing);
    p->node.signing = dlv_signing_ref(signing);
}

/* A key file may be missing or half written for a moment, so the keys in use stay until all can be read again. */
static void on_files_changed(void *data)
{
    struct process *p = data;
    struct pr_config *config = pr_daemon_config(p->daemon);
    if (p->stopping)
        return;
    read_rules(p, config);
    struct dlv_signing *signing = read_keys(p, config);
    if (dlv_signing_loses_a_key(signing, p->node.signing)) {
        dlv_signing_unref(signing);
        signing = dlv_signing_ref(p->node.signing);
    }
    use(p, config, signing);
    dlv_signing_unref(signing);
}

static int on_start(struct pr_daemon *d, void *data)
{
    struct process *p = data;
    p->daemon = d;
    p->node.log = pr_daemon_log(d);
    p->node.config = pr_config_ref(pr_daemon_config(d));
    p->node.metrics = dlv_dm_metrics_new();
    (void)pthread_mutex_init(&p->node.quiet_lock, NULL);
    p->node.quiet = pr_new(struct dlv_quiet);
    dlv_records_init(&p->node.records);
    p->node.outages = dlv_outages_new();
    p->node.dialogues = pr_dialogues_new();
    p->node.dead_sources = dlv_dead_sources_new();
    p->node.sts_absent = dlv_sts_absent_new();
    p->watch = pr_filewatch_new(pr_daemon_loop(d), FILES_POLL_MS, on_files_changed, p);
    dlv_rules_watch(p->node.config, p->watch);
    p->node.signing = read_keys(p, p->node.config);
    read_rules(p, p->node.config);
    note_config(p, p->node.config);
    p->node.on_worker_event = on_worker_event;
    p->node.journals.lock_fd = -1;
    /* Of two clones, the schedulers keep the one with the lower id. */
    p->node.boot_id = pr_clock_now().wall.ms << 20 | pr_random_seed() >> 44 | 1;
    if (dlv_journal_dir_open(p->node.config->data_dir, p->node.log, &p->node.journals) != 0) {
        pr_filewatch_stop(p->watch);
        return 1;
    }
    p->node.tokens = dlv_tokens_new(p->node.journals.path);
    p->node.checkup = dlv_checkup_new(p->node.log);
    p->node.link_hosts = dlv_link_hosts_new(p->node.log);
    struct pr_buf note = {0};
    pr_buf_printf(&note, "%s/in-hand", p->node.journals.path);
    p->node.in_hand = pr_in_hand_open(pr_buf_cstr(&note));
    pr_buf_fini(&note);
    p->node.bus = pr_daemon_bus_new(d, p->node.config, PR_ROLE_DELIVERER);
    if (p->node.bus == NULL) {
        pr_filewatch_stop(p->watch);
        clear(p);
        return 1;
    }
    pr_links_prepare(p->node.bus);
    /* Several deliverers may have the same name and configuration. */
    char *name = pr_daemon_bus_name(p->node.bus, p->node.config->hostname);
    struct pr_buf id = {0};
    pr_buf_printf(&id, "%.200s/%s", name, p->node.journals.id);
    p->node.node_id = pr_buf_steal(&id, NULL);
    pr_free(name);
    pr_config_http_address(p->node.config, &p->node.config->admin.deliverer, &id);
    p->node.http_address = pr_buf_steal(&id, NULL);
    (void)uv_async_init(pr_daemon_loop(d), &p->async, on_event);
    p->async.data = p;
    if (start_workers(p) != 0 || start_http(p) != 0) {
        for (unsigned i = 0; i < p->n; i++)
            dlv_worker_stop(p->workers[i]);
        uv_close((uv_handle_t *)&p->async, NULL);
        pr_filewatch_stop(p->watch);
        clear(p);
        return 1;
    }
    (void)uv_async_send(&p->async); /* there may be no old records to wait for */
    unsigned connections = p->node.config->delivery.connections_max;
    if (connections == PR_CONF_AUTO)
        connections = p->n * pr_shares_of_lane(p->node.config, p->n).connections;
    pr_info(p->node.log, EV_READY, PR_U("lanes", p->n), PR_S("bus", p->node.config->bus.address),
            PR_U("connections_max", connections));
    return 0;
}

static int on_reload(struct pr_daemon *d, struct pr_config *config, void *data)
{
    struct process *p = data;
    dlv_rules_watch(config, p->watch); /* before the files are read, so that no change is missed */
    struct dlv_signing *signing = read_keys(p, config);
    if (dlv_signing_is_bad(signing)) {
        dlv_rules_watch(pr_daemon_config(d), p->watch);
        dlv_signing_unref(signing);
        __atomic_add_fetch(&p->refused_reloads, 1, __ATOMIC_RELAXED);
        return PR_EPARSE;
    }
    pr_daemon_bus_reload(d, p->node.bus, config, PR_ROLE_DELIVERER); /* first, because it holds the keys of new nodes */
    note_config(p, config);
    dlv_tokens_renew(p->node.tokens, config->delivery.credentials, config->delivery.n_credentials);
    read_rules(p, config);
    use(p, config, signing);
    dlv_signing_unref(signing);
    return 0;
}

static void on_stop(struct pr_daemon *d, void *data)
{
    struct process *p = data;
    (void)d;
    pr_info(p->node.log, EV_STOPPING, PR_U("lanes", p->n));
    __atomic_store_n(&p->stopping, true, __ATOMIC_RELAXED);
    for (unsigned i = 0; i < p->n; i++)
        dlv_worker_stop(p->workers[i]);
    (void)uv_async_send(&p->async);
}

static void await_threads(void *data, struct pr_wait *wait)
{
    struct process *p = data;
    for (unsigned i = 0; i < p->n; i++)
        dlv_worker_await(p->workers[i], wait);
}

int dlv_node_run(int argc, char **argv, struct pr_seat *seat)
{
    static const struct pr_daemon_ops ops = {.reader = PR_CONF_BY_DELIVERER, .start = on_start, .reload = on_reload,
                                             .stop = on_stop, .await_threads = await_threads};
    struct process p = {.n = 0};
    return pr_daemon_main(argc, argv, "postrider-deliverer", &ops, &p, seat);
}
