/* daemon.c - the life of a daemon:
 *   1. the command line; with `--check` the daemon ends after reading the configuration;
 *   2. the process: umask, SIGPIPE, descriptors, size of libuv's thread pool, the user (daemon_user.c);
 *   3. the configuration, whose errors are all printed to stderr; then the log; then the runtime directory;
 *   4. ops->start; READY=1; the loop runs. SIGHUP or a changed file (reload_on_change) reloads; SIGTERM and SIGINT stop;
 *   5. pr_daemon_stopped ends the loop; handles that the program left open get CLOSE_WAIT_MS to close.
 * A reload that fails changes nothing and logs each error. A second signal to stop ends the process at once. */
#include "common/daemon/daemon.h"

#include <errno.h>
#include <getopt.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/daemon/daemon_internal.h"
#include "common/net/start_note.h"
#include "common/sys/broker.h"
#include "common/sys/clock.h"
#include "common/sys/heap.h"
#include "common/daemon/logfd.h"
#include "common/daemon/notify.h"
#include "common/net/problems.h"
#include "common/net/tls_thread.h"

#ifndef POSTRIDER_VERSION
#error "POSTRIDER_VERSION is set by the build"
#endif

enum { CLOSE_WAIT_MS = 5000, EXIT_USAGE = 2 };

static void usage(FILE *f, const char *program)
{
    (void)fprintf(f,
                  "usage: %s [-c FILE] [--check]\n"
                  "  -c, --config FILE  configuration (YAML), or a directory of such files; without it the defaults\n"
                  "      --check        read the configuration, report every error, exit\n"
                  "      --allow-root   run although started as root\n"
                  "      --version      print the version\n"
                  "  -h, --help         print this text\n"
                  "SIGHUP reads the configuration again; SIGTERM stops gracefully, a second one at once.\n"
                  "SIGURG writes what waits for a batch, such as log lines.\n",
                  program);
}

/* Returns -1 to continue, else the exit code. */
static int parse_options(int argc, char **argv, const char *program, struct options *o)
{
    enum { OPT_CHECK = 256, OPT_ALLOW_ROOT, OPT_VERSION };
    static const struct option longs[] = {
        {"config", required_argument, NULL, 'c'},       {"check", no_argument, NULL, OPT_CHECK},
        {"allow-root", no_argument, NULL, OPT_ALLOW_ROOT}, {"version", no_argument, NULL, OPT_VERSION},
        {"help", no_argument, NULL, 'h'},               {NULL, 0, NULL, 0},
    };
    optind = 0; /* anew, after another daemon of this process */
    for (int c; (c = getopt_long(argc, argv, "c:h", longs, NULL)) != -1;) {
        switch (c) {
        case 'c':
            o->config = optarg;
            break;
        case OPT_CHECK:
            o->check = true;
            break;
        case OPT_ALLOW_ROOT:
            o->allow_root = true;
            break;
        case OPT_VERSION:
            (void)printf("%s %s\n", program, POSTRIDER_VERSION);
            return EXIT_SUCCESS;
        case 'h':
            usage(stdout, program);
            return EXIT_SUCCESS;
        default:
            usage(stderr, program);
            return EXIT_USAGE;
        }
    }
    if (optind < argc) {
        (void)fprintf(stderr, "%s: unexpected argument '%s'\n", program, argv[optind]);
        usage(stderr, program);
        return EXIT_USAGE;
    }
    return -1;
}

static void prepare_process(void)
{
    umask(027);
    pr_tls_threads_may_outlast_main();
    /* Contents of mail come and go all the time. By default each thread would give their memory back to the kernel at once and take it
     * again, and large buffers, once used, would stay in the heap for ever. */
    (void)mallopt(M_TRIM_THRESHOLD, 32 * 1024 * 1024);
    (void)mallopt(M_MMAP_THRESHOLD, 2 * 1024 * 1024);
    (void)signal(SIGPIPE, SIG_IGN);
    struct rlimit r;
    if (getrlimit(RLIMIT_NOFILE, &r) == 0 && r.rlim_cur < r.rlim_max) {
        r.rlim_cur = r.rlim_max;
        (void)setrlimit(RLIMIT_NOFILE, &r);
    }
    /* libuv reads this when it first uses the pool. Eight threads, so that a few slow files do not delay the others. */
    (void)setenv("UV_THREADPOOL_SIZE", "8", 0);
}

int pr_daemon_make_directory(const char *path)
{
    char *p = pr_strdup(path);
    int rc = 0;
    for (char *slash = p; rc == 0 && slash != NULL;) {
        slash = strchr(slash + 1, '/');
        if (slash != NULL)
            *slash = '\0';
        if (mkdir(p, 0750) != 0 && errno != EEXIST)
            rc = PR_EIO;
        if (slash != NULL)
            *slash = '/';
    }
    struct stat st;
    if (rc == 0 && (stat(path, &st) != 0 || !S_ISDIR(st.st_mode)))
        rc = PR_EIO;
    pr_free(p);
    return rc;
}

const char *pr_daemon_role(const struct pr_daemon *d)
{
    unsigned reader = d->ops->reader;
    return reader == PR_CONF_BY_INGRESS ? "ingress" : reader == PR_CONF_BY_DELIVERER ? "deliverer" : "scheduler";
}

void pr_daemon_note_start(const struct pr_daemon *d, const struct pr_config *c, const char *cause)
{
    pr_start_note_write(c->runtime_dir, pr_daemon_role(d), cause);
}

static void on_asked(uv_async_t *a)
{
    struct pr_daemon *d = a->data;
    if (!d->stopping)
        pr_daemon_reload_now(d);
}

static void on_sighup(uv_signal_t *s, int signum)
{
    (void)signum;
    on_asked(&((struct pr_daemon *)s->data)->reload.asked);
}

static void on_sigurg(uv_signal_t *s, int signum)
{
    struct pr_wait none = pr_wait_begin(0);
    (void)signum;
    (void)pr_daemon_flush(s->data, &none);
    pr_wait_fini(&none);
}

void pr_daemon_begin_stop(struct pr_daemon *d)
{
    d->stopping = true;
    pr_reload_close(&d->reload);
    d->ops->stop(d, d->data);
}

static void on_stop_signal(uv_signal_t *s, int signum)
{
    struct pr_daemon *d = s->data;
    if (d->stopping) {
        /* level error, because such a line is written before the call returns */
        pr_error(d->log, "stop_forced", PR_I("signal", signum));
        _exit(128 + signum);
    }
    pr_info(d->log, "stopping", PR_I("signal", signum));
    pr_notify_stopping();
    pr_daemon_begin_stop(d);
}

static void on_told_to_stop(void *daemon)
{
    struct pr_daemon *d = daemon;
    if (d->stopping || d->stopped)
        return;
    pr_info(d->log, "stopping", PR_I("signal", SIGTERM)); /* that is how the host was told */
    pr_daemon_begin_stop(d);
}

void pr_daemon_start_signal(struct pr_daemon *d, uv_signal_t *s, uv_signal_cb cb, int signum)
{
    int rc = uv_signal_init(&d->loop, s);
    pr_assert(rc == 0);
    s->data = d;
    rc = uv_signal_start(s, cb, signum);
    pr_assert(rc == 0);
}

static void on_close_wait(uv_timer_t *t)
{
    struct pr_daemon *d = t->data;
    d->gave_up = true;
    uv_stop(&d->loop);
}

static void run_loop(struct pr_daemon *d, struct flush_socket *flush)
{
    d->running = true;
    if (!d->stopped)
        uv_run(&d->loop, UV_RUN_DEFAULT);
    d->running = false;
    pr_daemon_flush_close(flush);
    pr_reload_close(&d->reload);
    pr_filewatch_stop(d->watch);
    d->watch = NULL;
    uv_close((uv_handle_t *)&d->sighup, NULL);
    uv_close((uv_handle_t *)&d->sigurg, NULL);
    if (pr_brokered())
        uv_close((uv_handle_t *)&d->user.sigchld, NULL);
    if (d->seat == NULL) {
        uv_close((uv_handle_t *)&d->sigterm, NULL);
        uv_close((uv_handle_t *)&d->sigint, NULL);
    } else {
        pr_seat_leave(d->seat);
    }
    uv_close((uv_handle_t *)&d->rest, NULL);
    uv_close((uv_handle_t *)&d->recheck, NULL);
    pr_resources_close(&d->resources);
    uv_timer_start(&d->close_wait, on_close_wait, CLOSE_WAIT_MS, 0);
    uv_unref((uv_handle_t *)&d->close_wait);
    uv_run(&d->loop, UV_RUN_DEFAULT);
    if (d->gave_up)
        pr_warn(d->log, "stopped_with_open_handles");
    uv_close((uv_handle_t *)&d->close_wait, NULL);
    uv_run(&d->loop, UV_RUN_NOWAIT);
    (void)uv_loop_close(&d->loop);
}

/* Closes a loop on which only the file watch was used. */
static void close_unused_loop(struct pr_daemon *d)
{
    pr_filewatch_stop(d->watch);
    uv_run(&d->loop, UV_RUN_DEFAULT);
    (void)uv_loop_close(&d->loop);
}

static int run(struct pr_daemon *d)
{
    if (!pr_brokered() && pr_daemon_make_directory(d->config->runtime_dir) != 0) {
        pr_error(d->log, "runtime_dir_failed", PR_S("path", d->config->runtime_dir), PR_S("error", strerror(errno)));
        close_unused_loop(d);
        return EXIT_FAILURE;
    }
    pr_daemon_start_signal(d, &d->sighup, on_sighup, SIGHUP);
    pr_daemon_start_signal(d, &d->sigurg, on_sigurg, SIGURG); /* harmless to a process that does not handle it yet */
    pr_daemon_watch_broker(d);
    pr_reload_start(&d->reload, &d->loop, on_asked, d);
    if (d->seat == NULL) {
        pr_daemon_start_signal(d, &d->sigterm, on_stop_signal, SIGTERM);
        pr_daemon_start_signal(d, &d->sigint, on_stop_signal, SIGINT);
    } else {
        pr_seat_take(d->seat, &d->loop, on_told_to_stop, d);
    }
    uv_timer_init(&d->loop, &d->close_wait);
    d->close_wait.data = d;
    uv_timer_init(&d->loop, &d->rest);
    uv_timer_init(&d->loop, &d->recheck);
    d->rest.data = d->recheck.data = d;
    pr_info(d->log, "starting", PR_S("version", POSTRIDER_VERSION), PR_I("pid", getpid()),
            PR_S("config", d->options.config == NULL ? "" : d->options.config));
    pr_daemon_tell_lost(d, d->config);
    pr_resources_init(&d->resources, d->config, d->ops->reader, d->seat != NULL, d->log);
    pr_resources_watch(&d->resources, &d->loop);
    d->config->budget = d->resources.budget;
    struct flush_socket *flush = pr_daemon_flush_connect(d);
    if (d->ops->start(d, d->data) != 0) {
        struct pr_buf cause = {0};
        pr_logfd_last_error(d->log, &cause);
        pr_daemon_note_start(d, d->config, pr_buf_cstr(&cause));
        pr_buf_fini(&cause);
        d->stopped = true;
        d->exit_code = EXIT_FAILURE;
    } else {
        pr_daemon_note_start(d, d->config, NULL);
        pr_daemon_check_settings(d);
        pr_info(d->log, "started");
        if (d->seat == NULL)
            pr_notify_ready();
        else
            pr_seat_started(d->seat);
    }
    run_loop(d, flush);
    pr_info(d->log, "stopped", PR_I("exit_code", d->exit_code));
    return d->exit_code;
}

int pr_daemon_main(int argc, char **argv, const char *program, const struct pr_daemon_ops *ops, void *data, struct pr_seat *seat)
{
    struct pr_daemon d = {.ops = ops, .data = data, .seat = seat};
    int code = parse_options(argc, argv, program, &d.options);
    if (code >= 0)
        return code;
    if (geteuid() == 0 && !d.options.allow_root && !d.options.check) {
        (void)fprintf(stderr, "%s: refusing to run as root; use an account of its own (or --allow-root)\n", program);
        return EXIT_FAILURE;
    }
    prepare_process();
    if (!pr_daemon_choose_user(&d))
        return EXIT_FAILURE;
    int rc = uv_loop_init(&d.loop);
    pr_assert(rc == 0);
    rc = pr_daemon_load_first(&d);
    if (rc == 0 && !pr_daemon_protect(&d))
        rc = PR_EDENIED;
    if (rc != 0 || d.options.check) {
        if (rc == 0)
            (void)printf("configuration OK\n");
        close_unused_loop(&d);
        pr_config_unref(d.config);
        pr_config_unref(d.first);
        return rc == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
    }
    if (ops->reader == PR_CONF_BY_SCHEDULER && d.config->statistics.time_zone != NULL) { /* before it has threads */
        (void)setenv("TZ", d.config->statistics.time_zone, 1);
        tzset();
    }
    if (seat == NULL)
        pr_heap_watch();
    d.log = pr_logfd_new(&(struct pr_logfd_options){
        .fd = STDERR_FILENO, .program = program, .level = pr_daemon_level_of(d.config), .format = pr_daemon_format_of(d.config)});
    d.log->problems = pr_problems_new();
    pr_reload_init(&d.reload);
    code = run(&d);
    pr_reload_fini(&d.reload);
    pr_problems_free(d.log->problems);
    pr_logfd_free(d.log);
    pr_config_unref(d.config);
    pr_config_unref(d.first);
    return code;
}

uv_loop_t *pr_daemon_loop(struct pr_daemon *d)
{
    return &d->loop;
}

struct pr_config *pr_daemon_config(struct pr_daemon *d)
{
    return d->config;
}

struct pr_bus_hub *pr_daemon_hub(const struct pr_daemon *d) { return pr_seat_hub(d->seat); }

bool pr_daemon_memory_low(const struct pr_daemon *d) { return d->resources.memory_low; }

uint64_t pr_daemon_reloads(const struct pr_daemon *d) { return d->reloads; }

uint64_t pr_daemon_reload_failures(const struct pr_daemon *d)
{
    return __atomic_load_n(&d->reload_failures, __ATOMIC_RELAXED);
}

struct pr_log *pr_daemon_log(struct pr_daemon *d)
{
    return d->log;
}

void pr_daemon_stopped(struct pr_daemon *d, int exit_code)
{
    d->stopped = true;
    d->exit_code = d->user.broker_ended ? EXIT_FAILURE : exit_code;
    if (d->running)
        uv_stop(&d->loop);
}
