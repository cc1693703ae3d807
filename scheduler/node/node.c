/* Start: data directory and its lock, identity and connections to the other nodes (node_group.c), bus (shards post to
 * it), HTTP, and the shards, either at once or when the node gets its place. If a shard fails, the process stops and
 * acknowledges nothing more. Stop: leadership is handed over, then the shards stop (the bus still sends their last
 * answers), then the bus, then the connections. */
#include "common/base/tick/tick.h"
#include "common/conf/own_token.h"
#include "common/net/failures.h"
#include "scheduler/api/context.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/daemon/daemon_bus.h"
#include "common/daemon/daemon_metrics.h"
#include "common/sys/clock.h"
#include "common/daemon/logfd.h"
#include "scheduler/api/api.h"
#include "scheduler/api/audit/keeper.h"
#include "scheduler/api/in_force.h"
#include "scheduler/api/oidc.h"
#include "scheduler/api/shares.h"
#include "scheduler/backup/backups.h"
#include "scheduler/domains/key_maker.h"
#include "scheduler/domains/verifier.h"
#include "scheduler/api/erasures/api_erasures.h"
#include "scheduler/api/queue/previews.h"
#include "scheduler/events/indexer.h"
#include "scheduler/events/retention.h"
#include "scheduler/node/flush.h"
#include "scheduler/node/health_watch.h"
#include "scheduler/node/notifier.h"
#include "scheduler/removal/remover.h"
#include "scheduler/stats/statistics.h"
#include "common/wire/version.h"
#include "scheduler/events/tracking/recorder.h"
#include "scheduler/events/webhooks/webhooks.h"
#include "scheduler/journal/uploader.h"
#include "scheduler/node/admin_certificate.h"
#include "scheduler/node/data_level.h"
#include "scheduler/node/joining.h"
#include "scheduler/node/master_keys.h"
#include "scheduler/node/pod.h"
#include "scheduler/node/replica_start.h"
#include "scheduler/node/roles_api.h"
#include "scheduler/state/keyring.h"
#include "scheduler/state/metrics.h"
#include "scheduler/state/silence_book.h"
#include "scheduler/state/stop_book.h"
#include "scheduler/reputation/reputation.h"
#include "scheduler/shard/customers_node.h"
#include "scheduler/shard/stale/pause.h"

enum { SECOND_MS = 1000, LEAVE_MS = 5000, LEAVE_LOOK_MS = 20, HTTP_THREADS = 4, HTTP_WORKERS = 16 };

static int take_lock(struct node *n, const char *dir)
{
    char holder[32] = "";
    char *path = sched_path_in(dir, "scheduler.lock");
    n->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0640);
    if (n->lock_fd < 0) {
        pr_error(n->log, "lock_failed", PR_S("path", path), PR_S("error", strerror(errno)));
        pr_free(path);
        return PR_EIO;
    }
    if (flock(n->lock_fd, LOCK_EX | LOCK_NB) != 0) {
        (void)!read(n->lock_fd, holder, sizeof holder - 1);
        holder[strcspn(holder, "\n")] = '\0';
        pr_error(n->log, "data_directory_in_use", PR_S("path", path), PR_S("held_by_pid", holder),
                 PR_S("hint", "another scheduler runs on this data directory"));
        pr_free(path);
        return PR_ECONFLICT;
    }
    pr_free(path);
    int len = snprintf(holder, sizeof holder, "%ld\n", (long)getpid());
    if (ftruncate(n->lock_fd, 0) != 0 || pwrite(n->lock_fd, holder, (size_t)len, 0) != len)
        pr_warn(n->log, "lock_note_failed", PR_S("error", strerror(errno)));
    return 0;
}

void sched_node_fatal(void *data, const char *text)
{
    struct node *n = data;
    pr_error(n->log, "fatal", PR_S("error", text), PR_S("hint", "the process stops; nothing more is acknowledged"));
    atomic_store(&n->failed, true);
    (void)uv_async_send(&n->fatal);
}

static void on_fatal_async(uv_async_t *a)
{
    struct node *n = a->data;
    /* Exit without an orderly stop, because memory and disk may differ. The log contains everything that was
     * acknowledged. */
    pr_logfd_end(n->log);
    _exit(1);
}

static unsigned begin_request(void *data) { return sched_replicas_enter(&((struct node *)data)->replicas); }

static void end_request(void *data, unsigned ticket) { sched_replicas_leave(&((struct node *)data)->replicas, ticket); }

int sched_node_serve_http(struct node *n, const struct pr_hostport *at, struct pr_http **ret)
{
    struct pr_http_options o = {.log = n->log,
                                .name = "admin",
                                .unix_path = at->unix_path,
                                .for_roles = ret == &n->for_roles,
                                .host = at->host,
                                .port = at->port,
                                .threads = HTTP_THREADS,
                                .workers = HTTP_WORKERS,
                                .waits = sched_api_waits,
                                .certificate = sched_admin_certificate_for(n, at),
                                .guard = sched_api_guard,
                                .finish = sched_api_conclude,
                                .begin = begin_request,
                                .end = end_request};
    char *text = NULL;
    sched_shares_apply(n->shares, &o);
    int rc = pr_http_start(&o, sched_node_routes, sched_node_n_routes, n, ret, &text);
    if (rc != 0)
        pr_error(n->log, "http_failed", PR_S("error", text == NULL ? pr_strerror(rc) : text));
    if (rc != 0 && ret == &n->dashboard)
        pr_admin_port_failed(n->log, "admin.dashboard", text == NULL ? pr_strerror(rc) : text);
    pr_free(text);
    return rc;
}

/* Every shard has the suspensions of sources, so one is enough. */
static void count_sources(struct node *n)
{
    size_t count = n->config->n_sources;
    struct pr_metric_named *up = pr_calloc(count + 1, sizeof *up);
    for (size_t i = 0; i < count; i++) {
        up[i].names[0] = pr_slice_str(n->config->sources[i].name);
        up[i].value = sched_source_book_has(n->sources, up[i].names[0], pr_clock_now().mono) &&
                      !sched_stop_book_names(n->stops, SUSPENSION_SOURCE, up[i].names[0]);
    }
    pr_metric_add(n->metrics, SM_SERIES_DROPPED, SM_FOLDED_SOURCE, 0, 0, (int64_t)pr_metric_name(n->metrics, SM_SOURCE_UP, up, count));
    pr_free(up);
}

static int start_http(struct node *n)
{
    const struct pr_hostport *more = &n->config->admin.dashboard;
    int err = pr_own_token_make(n->config);
    if (err != 0)
        pr_error(n->log, "admin_token_unwritable", PR_S("dir", n->config->data_dir), PR_S("error", strerror(err)));
    n->admin_certificate = sched_admin_certificate_new(n);
    int rc = sched_node_serve_http(n, &n->config->admin.scheduler, &n->http);
    /* The node can work without the dashboard's own address. */
    if (rc == 0 && (more->host != NULL || more->unix_path != NULL) && sched_node_serve_http(n, more, &n->dashboard) != 0)
        pr_warn(n->log, "no_dashboard", PR_S("hint", "choose another admin.dashboard and restart the scheduler"));
    if (rc == 0)
        sched_roles_api_start(n);
    return rc;
}

/* Starts the background jobs that are wanted, and gives them the configuration. */
static void tend_jobs(struct node *n)
{
    const bool keeps_domains = sched_replicas_leads(&n->replicas, 0) && !sched_stale_is_paused(&n->replicas, n->config);
    sched_verifier_tend(&n->verifier, NODE_FOR_DOMAINS(n), n->config, keeps_domains);
    sched_statistics_tend(&n->statistics, sched_node_events(n), n->config, sched_node_may_use(n, WIRE_LEVEL_0_7));
    sched_remover_tend(&n->remover, sched_node_events(n), sched_node_cluster, n->config);
    sched_node_tend_eraser(n);
    if (n->serving) { /* until then the identity belongs to the thread that joins */
        sched_uploader_tend(&n->uploader, sched_node_events(n), n->identity.cluster_id, n->config);
        sched_backups_tend(&n->backups, &(struct backup_node){sched_node_events(n), n->metrics, n->uploader,
                                                              sched_node_cluster, n->identity.cluster_id}, n->config);
    }
    sched_indexer_tend(&n->indexer, sched_node_events(n));
    sched_recorder_tend(&n->recorder, sched_node_events(n));
    sched_events_retain(sched_node_events(n), n->config);
    sched_webhooks_tend(n->webhooks, n->config);
    sched_notifier_tend(n);
    sched_audit_keeper_tend(n);
    n->jobs_run = n->serving;
}

static void tend_jobs_now(struct node *n)
{
    unsigned ticket = sched_replicas_enter(&n->replicas);
    tend_jobs(n);
    sched_replicas_leave(&n->replicas, ticket);
}

static void on_second(uv_timer_t *t)
{
    struct node *n = t->data;
    (void)uv_timer_start(t, on_second, pr_tick_in(uv_now(t->loop), SECOND_MS), 0);
    unsigned ticket = sched_replicas_enter(&n->replicas);
    sched_node_books_update(n);
    count_sources(n);
    sched_health_watch(n);
    sched_node_watch_disk(n);
    sched_node_expire_backups(n);
    sched_node_sample_flow(n);
    sched_previews_expire(n->previews, pr_clock_now().mono.ms);
    sched_joining_second(n);
    if (n->serving)
        sched_data_level_tend(n);
    sched_admin_certificate_second(n->admin_certificate);
    tend_jobs(n);
    sched_replicas_leave(&n->replicas, ticket);
    if (n->free_bytes < n->config->queue.free_space_floor && !n->stopping) {
        pr_error(n->log, "disk_floor", PR_U("free_bytes", n->free_bytes),
                 PR_S("hint", "stopping before the volume is full; free space and start again"));
        (void)raise(SIGTERM);
    }
}

static int start_bus(struct node *n)
{
    struct bus_server_options o = {
        .ctx = n->bus_ctx,
        .config = n->config,
        .log = n->log,
        .metrics = n->metrics,
        .node_id = pr_slice_str(n->bus_name),
        .boot_id = n->boot_id,
        .sources = n->sources,
        .leases = n->leases,
        .keyring = n->keyring,
        .to_shard = sched_node_to_shard,
        .answer_join = n->join == NULL ? NULL : sched_node_group_answer,
        .take_peer = n->join == NULL ? NULL : sched_node_group_take,
        .data = n,
    };
    return sched_bus_server_start(&o, &n->bus);
}

static char *make_directory(struct node *n)
{
    char *dir = sched_path_in(n->config->data_dir, "queue");
    if (mkdir(dir, 0750) == 0 || errno == EEXIST)
        return dir;
    pr_error(n->log, "mkdir_failed", PR_S("path", dir), PR_S("error", strerror(errno)));
    pr_free(dir);
    return NULL;
}

/* RocksDB aborts if the disk is full while it opens, and meanwhile other shards fill new log files. With more room than
 * that the node starts even below the floor, because a start deletes spare files. */
static int check_room(const struct node *n)
{
    enum { SHARD_START_BYTES = 32 * 1024 * 1024 };
    struct statvfs fs;
    uint64_t free_bytes = statvfs(n->dir, &fs) == 0 ? (uint64_t)fs.f_bavail * fs.f_frsize : UINT64_MAX;
    if (free_bytes >= PR_MIN(n->config->queue.free_space_floor, (uint64_t)n->config->queue.shards * SHARD_START_BYTES))
        return 0;
    pr_error(n->log, "disk_floor", PR_U("free_bytes", free_bytes),
             PR_S("hint", "the volume of data_dir is full; free space and start again"));
    return PR_ENOSPC;
}

static int start_parts(struct node *n)
{
    PR_TRY(take_lock(n, n->dir));
    PR_TRY(check_room(n));
    n->metrics = sched_sm_metrics_new();
    pr_daemon_label_metrics(n->config, n->metrics, SM_SERIES_DROPPED, SM_FOLDED_PROVIDER);
    n->sources = sched_source_book_new(pr_clock_now().mono);
    n->stops = sched_stop_book_new();
    n->silences = sched_silence_book_new();
    n->shares = sched_shares_new(n->log);
    n->audit = sched_audit_new(n->log);
    sched_audit_keep_in(n->audit, n->dir);
    n->overdue = pr_new(struct overdue);
    n->oidc = sched_oidc_new(n->log);
    n->traffic = sched_traffic_new();
    n->previews = sched_previews_new();
    n->key_maker = sched_key_maker_new(n->log);
    n->keyring = sched_keyring_new(n->config->data_dir, n->config->customers.master_key_file, n->log);
    n->bus_ctx = pr_daemon_bus_new(n->daemon, n->config, PR_ROLE_SCHEDULER);
    if (n->bus_ctx == NULL)
        return PR_EDENIED;
    n->bus_name = pr_daemon_bus_name(n->bus_ctx, n->node_id);
    if (sched_joining_start_anew(n)) {
        (void)close(n->lock_fd);
        PR_TRY(take_lock(n, n->dir));
    }
    n->customers = sched_customers_new(&n->replicas, &n->writes, n->keyring);
    int rc = sched_node_group_start(n);
    if (rc == 0)
        rc = sched_master_keys_start(n);
    if (rc == 0)
        rc = start_bus(n);
    if (rc == 0)
        rc = start_http(n);
    if (rc == 0 && n->join != NULL)
        rc = sched_joining_start(n, &n->config->cluster.nodes[n->config->cluster.self]);
    if (rc == 0)
        rc = sched_pod_start(n);
    if (rc == 0 && n->placed_before) {
        n->serving = true;
        rc = sched_node_group_serve(n);
    }
    return rc;
}

/* The node has got its place, or the cluster's record has changed. */
static void on_news(uv_async_t *a)
{
    struct node *n = a->data;
    if (n->stopping)
        return;
    sched_growth_run(n);
    if (n->serving) {
        sched_node_group_news(n);
    } else if (atomic_load(&n->placed)) {
        n->serving = true;
        if (sched_node_group_serve(n) != 0)
            sched_node_fatal(n, "the shards could not be started");
        else
            tend_jobs_now(n);
    }
}

/* Frees everything in the right order; works after an incomplete start too. */
static void release(struct node *n)
{
    struct bus_server *bus = atomic_load(&n->bus);
    sched_notifier_stop(n->notifier);
    sched_writes_close(n->writes);
    sched_customers_close(n->customers);
    sched_key_maker_close(n->key_maker);
    sched_master_keys_stop(n);
    sched_joining_stop(n);
    sched_pod_free(n->pod);
    pr_http_stop(n->for_roles);
    pr_http_stop(n->dashboard);
    pr_http_stop(n->http);
    sched_admin_certificate_free(n->admin_certificate);
    sched_audit_keeper_stop(n->audit_keeper);
    sched_consumers_stop(n->consumers);
    sched_webhooks_stop(n->webhooks);
    sched_backups_stop(n->backups);
    sched_remover_stop(n->remover);
    sched_statistics_stop(n->statistics);
    sched_eraser_stop(n->eraser);
    sched_recorder_stop(n->recorder);
    sched_indexer_stop(n->indexer);
    sched_suppressor_stop(n->suppressor);
    sched_verifier_stop(n->verifier);
    sched_reputation_free(n->reputation);
    sched_uploader_stop(n->uploader);
    sched_node_group_stop(n);
    if (bus != NULL) {
        sched_bus_server_stop(bus);
        sched_bus_server_join(bus);
    }
    sched_node_group_free(n);
    sched_growth_free(n);
    sched_writes_free(n->writes);
    sched_customers_free(n->customers);
    sched_key_maker_free(n->key_maker);
    pr_bus_ctx_free(n->bus_ctx);
    uv_close((uv_handle_t *)&n->fatal, NULL);
    uv_close((uv_handle_t *)&n->news, NULL);
    pr_metrics_free(n->metrics);
    sched_source_book_free(n->sources);
    sched_stop_book_free(n->stops);
    sched_silence_book_free(n->silences);
    sched_shares_free(n->shares);
    sched_audit_free(n->audit);
    pr_free(n->overdue);
    sched_oidc_free(n->oidc);
    sched_keyring_free(n->keyring);
    pr_replies_free(n->rules);
    sched_traffic_free(n->traffic);
    sched_previews_free(n->previews);
    pr_config_unref(n->config);
    pr_config_unref(n->first_config);
    pr_free(n->node_id);
    pr_free(n->bus_name);
    pr_free(n->dir);
    if (n->lock_fd >= 0)
        (void)close(n->lock_fd);
}

static int start(struct pr_daemon *d, void *data)
{
    struct node *n = data;
    n->daemon = d;
    n->log = pr_daemon_log(d);
    n->config = pr_config_ref(pr_daemon_config(d));
    n->first_config = pr_config_ref(n->config);
    n->boot_id = pr_random_seed() | 1;
    n->started_ms = pr_clock_now().wall.ms;
    n->node_id = pr_strdup(n->config->cluster.on && n->config->cluster.node != NULL ? n->config->cluster.node : n->config->hostname);
    sched_growth_init(n);
    (void)uv_async_init(pr_daemon_loop(d), &n->fatal, on_fatal_async);
    (void)uv_async_init(pr_daemon_loop(d), &n->news, on_news);
    n->fatal.data = n->news.data = n;
    n->dir = make_directory(n);
    int rc = n->dir == NULL ? PR_EIO : start_parts(n);
    if (rc != 0) {
        release(n);
        return rc;
    }
    pr_daemon_config_metrics(n->config, n->metrics, SM_CONFIG_TIME, SM_CONFIG_INFO);
    (void)uv_timer_init(pr_daemon_loop(d), &n->timer);
    n->timer.data = n;
    (void)uv_timer_start(&n->timer, on_second, 0, 0);
    return 0;
}

static int reload(struct pr_daemon *d, struct pr_config *config, void *data)
{
    struct node *n = data;
    pthread_mutex_lock(&n->lock);
    struct pr_config *old = n->config;
    n->config = pr_config_ref(config);
    pthread_mutex_unlock(&n->lock);
    pr_config_unref(old);
    pr_daemon_bus_reload(d, n->bus_ctx, config, PR_ROLE_SCHEDULER);
    pr_daemon_label_metrics(config, n->metrics, SM_SERIES_DROPPED, SM_FOLDED_PROVIDER);
    struct bus_post *post = sched_bus_post_new(BUS_POST_CONFIG);
    post->config = pr_config_ref(config);
    sched_bus_server_post(n->bus, post);
    REPLICAS_EACH (i, &n->replicas)
        sched_node_configure_shard(n, i, config);
    sched_consumers_configure(n->consumers, config);
    tend_jobs_now(n);
    sched_suppressor_configure(n->suppressor, config);
    sched_node_group_config(n);
    sched_admin_certificate_load(n->admin_certificate);
    pr_daemon_config_metrics(config, n->metrics, SM_CONFIG_TIME, SM_CONFIG_INFO);
    return 0;
}

static void end(struct node *n)
{
    release(n);
    pr_info(pr_daemon_log(n->daemon), "stopped");
    pr_daemon_stopped(n->daemon, 0);
}

/* Hands over leadership before the stop, so that the other nodes need not detect the loss by a timeout. */
static void on_leave(uv_timer_t *t)
{
    struct node *n = t->data;
    if (!sched_node_group_left(n) && pr_clock_now().mono.ms < n->leave_until.ms)
        return;
    uv_close((uv_handle_t *)&n->leave, NULL);
    end(n);
}

static void stop_now(struct node *n)
{
    n->stopping = true;
    uv_close((uv_handle_t *)&n->timer, NULL);
    if (!sched_node_group_leave(n)) {
        end(n);
        return;
    }
    n->leave_until = pr_mono_add(pr_clock_now().mono, LEAVE_MS);
    (void)uv_timer_init(pr_daemon_loop(n->daemon), &n->leave);
    n->leave.data = n;
    (void)uv_timer_start(&n->leave, on_leave, LEAVE_LOOK_MS, LEAVE_LOOK_MS);
}

static void stop(struct pr_daemon *d, void *data)
{
    struct node *n = data;
    (void)d;
    if (n->pod == NULL || n->free_bytes < n->config->queue.free_space_floor)
        stop_now(n);
    else
        sched_pod_terminate(n->pod, stop_now);
}

int sched_node_run(int argc, char **argv, struct pr_seat *seat)
{
    static const struct pr_daemon_ops ops = {
        .reader = PR_CONF_BY_SCHEDULER, .start = start, .reload = reload, .stop = stop,
        .await_threads = sched_node_await_threads, .flush = sched_node_flush};
    struct node node = {.lock_fd = -1, .lock = PTHREAD_MUTEX_INITIALIZER, .rules_lock = PTHREAD_MUTEX_INITIALIZER,
                        .books_lock = PTHREAD_MUTEX_INITIALIZER};
    return pr_daemon_main(argc, argv, "postrider-scheduler", &ops, &node, seat);
}
