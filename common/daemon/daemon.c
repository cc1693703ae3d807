/* daemon.c - the life of a daemon:
 *   1. the command line; with `--check` the daemon ends after reading the configuration;
 *   2. the process: umask, SIGPIPE, descriptors, size of libuv's thread pool;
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
#include "common/base/json.h"
#include "common/conf/running.h"
#include "common/net/bus/keys.h"
#include "common/sys/clock.h"
#include "common/net/filewatch.h"
#include "common/daemon/logfd.h"
#include "common/daemon/notify.h"
#include "common/net/problems.h"
#include "common/net/tls_thread.h"
#include "common/daemon/reload.h"
#include "common/daemon/resources.h"
#include "common/daemon/seat.h"

#ifndef POSTRIDER_VERSION
#error "POSTRIDER_VERSION is set by the build"
#endif

enum { CLOSE_WAIT_MS = 5000, FILES_POLL_MS = 60000, FILES_REST_MS = 1000, EXIT_USAGE = 2 };

struct options {
    const char *config;
    bool check, allow_root;
};

struct pr_daemon {
    const struct pr_daemon_ops *ops;
    void *data;
    struct pr_seat *seat; /* NULL: alone in the process */
    struct options options;
    struct pr_config *config;
    struct pr_config *first; /* the configuration at the start: settings that need a restart still have its values */
    struct pr_log *log;
    uv_loop_t loop;
    uv_signal_t sighup, sigurg, sigterm, sigint;
    uv_timer_t close_wait;
    uv_timer_t rest; /* runs until a changed file has stopped changing; then it is read */
    struct pr_filewatch *watch; /* NULL: reload_on_change is off */
    uint64_t watched;           /* hash of the watched files' names */
    bool running, stopping, stopped, gave_up;
    int exit_code;
    uint64_t reload_failures; /* atomic */
    struct pr_reload reload;
    struct pr_resources resources;
};

static void usage(FILE *f, const char *program)
{
    (void)fprintf(f,
                  "usage: %s [-c FILE] [--check]\n"
                  "  -c, --config FILE  configuration (YAML), or a directory of such files; without it the defaults\n"
                  "      --check        read the configuration, report every error, exit\n"
                  "      --allow-root   run although started as root\n"
                  "      --version      print the version\n"
                  "  -h, --help         print this text\n"
                  "SIGHUP reads the configuration again; SIGTERM stops in order, a second one at once.\n"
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

static void print_messages(const struct pr_conf_errors *e)
{
    if (e == NULL || e->n == 0)
        return;
    struct pr_buf b;
    pr_buf_init(&b);
    pr_conf_errors_render(e, &b);
    (void)fwrite(b.ptr, 1, b.len, stderr);
    pr_buf_fini(&b);
}

static void on_file_changed(void *data);
static void on_files_rest(uv_timer_t *t);

/* Lists the files that a reload reads: the configuration, the files that it names, and our keys. A NUL ends each name.
 * Returns their number. */
static size_t files_to_read(const struct pr_daemon *d, const struct pr_config *c, const struct pr_conf_errors *e, struct pr_buf *out)
{
    size_t n = 1 + e->n_files;
    pr_buf_printf(out, "%s%c", d->options.config, '\0');
    for (size_t i = 0; i < e->n_files; i++)
        pr_buf_printf(out, "%s%c", e->files[i], '\0');
    if (c->cluster.keys == NULL)
        return n;
    pr_buf_printf(out, "%s/allowed%c", c->cluster.keys, '\0');
    for (unsigned role = PR_ROLE_SCHEDULER; role <= PR_ROLE_DELIVERER; role++, n++)
        pr_buf_printf(out, "%s/%s.key%c", c->cluster.keys, pr_role_names[role], '\0');
    return n + 1;
}

/* True if some files are watched now that were not watched when they were read. c: the configuration in use; NULL: none yet. */
static bool watch_files(struct pr_daemon *d, const struct pr_config *c, const struct pr_conf_errors *e)
{
    if (c == NULL || !c->reload_on_change || d->options.config == NULL || d->options.check) {
        pr_filewatch_stop(d->watch);
        d->watch = NULL;
        return false;
    }
    struct pr_buf names = {0};
    size_t n = files_to_read(d, c, e, &names);
    uint64_t hash = pr_hash(pr_buf_slice(&names), 0);
    bool others = d->watch == NULL || hash != d->watched;
    if (d->watch == NULL)
        d->watch = pr_filewatch_new(&d->loop, FILES_POLL_MS, on_file_changed, d);
    if (others) {
        const char **paths = pr_calloc(n, sizeof *paths), *name = names.ptr;
        for (size_t i = 0; i < n; i++, name += strlen(name) + 1)
            paths[i] = name;
        pr_filewatch_set(d->watch, paths, n);
        pr_free(paths);
        d->watched = hash;
    }
    pr_buf_fini(&names);
    return others;
}

/* Returns the configuration that decides whether files are watched from now on. If reload_on_change has vanished from
 * the file without being set to false, the file may be only half written. Then the old configuration decides, so that
 * the other half is noticed. */
static const struct pr_config *watch_as(const struct pr_daemon *d, const struct pr_config *now)
{
    struct pr_buf where = {0};
    bool lost = d->config != NULL && d->config->reload_on_change && !now->reload_on_change &&
                !pr_config_where(now, "reload_on_change", NULL, &where);
    pr_buf_fini(&where);
    return lost ? d->config : now;
}

static unsigned reader_of(const struct pr_daemon *d)
{
    bool unjoined = d->first != NULL && d->first->cluster.joined == 0;
    return (d->ops->reader == 0 ? PR_CONF_BY_ALL : d->ops->reader) | (unjoined ? PR_CONF_UNJOINED : 0U);
}

/* Files must be watched before they are read, so that no change is missed. If the first reading names new files,
 * everything is read again. */
static int load(struct pr_daemon *d, struct pr_config **ret, struct pr_conf_errors **reterr_errors)
{
    unsigned reader = reader_of(d);
    if (d->config == NULL && !d->options.check)
        reader |= PR_CONF_AT_START;
    if (d->options.check)
        reader |= PR_CONF_WITH_KEYS;
    int rc = pr_config_load_by(reader, d->options.config, ret, reterr_errors);
    if (watch_files(d, rc == 0 ? watch_as(d, *ret) : d->config, *reterr_errors)) {
        if (rc == 0)
            pr_config_unref(*ret);
        pr_conf_errors_free(*reterr_errors);
        rc = pr_config_load_by(reader, d->options.config, ret, reterr_errors);
    }
    return rc;
}

static int load_first(struct pr_daemon *d)
{
    struct pr_conf_errors *errors = NULL;
    struct pr_config *config = NULL;
    int rc = load(d, &config, &errors);
    if (rc == 0) {
        d->config = config;
        d->first = pr_config_ref(config);
    }
    print_messages(errors);
    pr_conf_errors_free(errors);
    return rc;
}

static enum pr_log_level level_of(const struct pr_config *c)
{
    for (size_t i = 0; i < PR_LOG_LEVEL_NR; i++)
        if (c->log.level != NULL && strcmp(c->log.level, pr_log_level_names[i]) == 0)
            return (enum pr_log_level)i;
    return PR_LOG_INFO;
}

static enum pr_log_format format_of(const struct pr_config *c)
{
    static const char *const names[PR_LOG_FORMAT_NR] = {"text", "json", "postfix"};
    for (size_t i = 0; i < PR_LOG_FORMAT_NR; i++)
        if (c->log.format != NULL && strcmp(c->log.format, names[i]) == 0)
            return (enum pr_log_format)i;
    return PR_LOG_TEXT;
}

/* mkdir -p, mode 0750. */
static int make_directory(const char *path)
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

/* Logs the messages and adds them to the outcome. */
static void tell_messages(struct pr_daemon *d, const struct pr_conf_errors *e, struct pr_buf *outcome)
{
    pr_json(outcome, J_OPEN_ARRAY("messages"));
    for (size_t i = 0; e != NULL && i < e->n; i++) {
        const struct pr_conf_message *m = &e->items[i];
        pr_log_at(d->log, m->severity == PR_CONF_ERROR ? PR_LOG_ERROR : PR_LOG_WARN, "config_message",
                  PR_S("file", m->file == NULL ? "" : m->file), PR_U("line", m->line), PR_U("col", m->col),
                  PR_S("message", m->message), PR_S("hint", m->hint == NULL ? "" : m->hint));
        pr_conf_message_json(m, outcome);
    }
    pr_json(outcome, J_CLOSE_ARRAY);
}

static const struct pr_conf_change *change_of(const struct pr_conf_diff *diff, const char *path)
{
    for (size_t i = 0; i < diff->n; i++)
        if (strcmp(diff->items[i].path, path) == 0)
            return &diff->items[i];
    return NULL;
}

/* Settings that need a restart are compared with their values at the start, so a value that was changed back is not reported. */
static void tell_changes(struct pr_daemon *d, const struct pr_config *now, struct pr_buf *outcome)
{
    pr_json(outcome, J_OPEN_ARRAY("changes"));
    struct pr_conf_diff *diff = pr_config_diff(pr_config_written(d->config), now);
    struct pr_conf_diff *since = diff->n_restart == 0 ? NULL : pr_config_diff(d->first, now);
    for (size_t i = 0; i < diff->n; i++) {
        const struct pr_conf_change *c = &diff->items[i];
        bool restart = c->reload == PR_CONF_RESTART;
        if (restart && (c = change_of(since, c->path)) == NULL)
            continue;
        pr_log_at(d->log, restart ? PR_LOG_WARN : PR_LOG_INFO, restart ? "config_needs_restart" : "config_changed",
                  PR_S("path", c->path), PR_S("old", c->old_value == NULL ? "" : c->old_value),
                  PR_S("new", c->new_value == NULL ? "" : c->new_value));
        pr_conf_change_json(c, outcome);
    }
    pr_json(outcome, J_CLOSE_ARRAY);
    pr_conf_diff_free(diff);
    pr_conf_diff_free(since);
}

/* One line for each value that the daemon goes on without. */
static void tell_lost(const struct pr_daemon *d, const struct pr_config *c)
{
    for (const struct pr_conf_lost *l = pr_config_lost(c); l != NULL; l = l->next)
        if (l->mistaken)
            pr_error(d->log, "value_invalid", PR_S("setting", l->setting), PR_U("line", l->line), PR_S("file", l->from),
                     PR_S("error", l->reason), PR_S("effect", l->effect), PR_S("hint", "correct the file, then restart this daemon"));
        else
            pr_error(d->log, "value_unreadable", PR_S("setting", l->setting), PR_U("line", l->line), PR_S("file", l->from),
                     PR_S("error", l->reason), PR_S("effect", l->effect),
                     PR_S("hint", l->by_variable ? "set it in the environment of this daemon, then restart that"
                                                 : "make it readable for this daemon, then reload: postrider config apply"));
}

/* A reload may not lose a value that is in use: a file may be missing only for a moment. */
static bool keeps_values(const struct pr_daemon *d, const struct pr_config *now)
{
    const struct pr_conf_lost *l = pr_config_lost_since(now, d->config);
    if (l != NULL)
        pr_error(d->log, "config_reload_failed", PR_S("setting", l->setting), PR_S("error", l->reason),
                 PR_S("hint", "the previous configuration stays in use"));
    return l == NULL;
}

/* Replaces *now, the file as it is written, by what can be used of it without a restart. */
static int until_restart(struct pr_daemon *d, struct pr_config **now)
{
    struct pr_config *usable = NULL;
    int rc = pr_config_until_restart(*now, reader_of(d), &(struct pr_conf_running){d->config, d->ops->unused, d->data}, &usable);
    if (rc != 0) {
        pr_error(d->log, "config_reload_failed",
                 PR_S("error", rc == PR_EPARSE ? "the changes depend on a setting that needs a restart" : "the file changed while it was read"),
                 PR_S("hint", "the previous configuration stays in use"));
        return rc;
    }
    pr_config_unref(*now);
    *now = usable;
    usable->budget = d->resources.budget;
    return 0;
}

static void reload(struct pr_daemon *d)
{
    struct pr_config *now = NULL;
    struct pr_conf_errors *errors = NULL;
    struct pr_buf outcome = {0};
    pr_reload_begin(&d->reload);
    if (d->seat == NULL)
        pr_notify_reloading();
    pr_json(&outcome, J_OPEN_OBJECT(NULL), J_STR("file", d->options.config));
    int rc = load(d, &now, &errors);
    tell_messages(d, errors, &outcome);
    pr_conf_errors_free(errors);
    if (rc != 0)
        pr_error(d->log, "config_reload_failed", PR_S("error", pr_strerror(rc)));
    else if (!keeps_values(d, now))
        rc = PR_EPARSE;
    if (rc == 0) {
        tell_changes(d, now, &outcome);
        rc = until_restart(d, &now);
    }
    if (rc != 0) {
        __atomic_add_fetch(&d->reload_failures, 1, __ATOMIC_RELAXED);
        pr_config_unref(now);
    } else {
        pr_logfd_configure(d->log, level_of(now), format_of(now));
        rc = d->ops->reload(d, now, d->data);
        /* Keep the configuration that is in use, because the next reload is compared with it. */
        pr_config_unref(rc == 0 ? d->config : now);
        d->config = rc == 0 ? now : d->config;
        if (rc == 0) {
            tell_lost(d, now);
            pr_info(d->log, "config_reloaded");
        } else {
            pr_error(d->log, "config_reload_failed",
                     PR_S("error", "a file that it names cannot be used: the previous configuration stays in use"));
        }
    }
    if (d->seat == NULL)
        pr_notify_ready();
    pr_json(&outcome, J_BOOL("ok", rc == 0), J_CLOSE_OBJECT, J_END_LINE);
    pr_reload_end(&d->reload, &outcome);
}

int pr_daemon_reload(struct pr_daemon *d, uint64_t timeout_ms, struct pr_buf *out)
{
    return pr_reload_wait(&d->reload, timeout_ms, out);
}

/* Each further change restarts the wait, so that a file written in pieces, or several files, are complete when they are read. */
static void on_file_changed(void *data)
{
    struct pr_daemon *d = data;
    if (d->running && !d->stopping && !d->stopped)
        uv_timer_start(&d->rest, on_files_rest, FILES_REST_MS, 0);
}

static void on_files_rest(uv_timer_t *t)
{
    struct pr_daemon *d = t->data;
    struct stat st;
    if (d->stopping || d->stopped)
        return;
    /* An editor that writes a file in place empties it first, so ignore an empty file here. If it stays empty, SIGHUP
     * and the next start refuse it. */
    if (d->options.config != NULL && stat(d->options.config, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0) {
        pr_info(d->log, "config_file_empty");
        return;
    }
    pr_info(d->log, "config_file_changed");
    reload(d);
}

static void on_asked(uv_async_t *a)
{
    struct pr_daemon *d = a->data;
    if (!d->stopping)
        reload(d);
}

static void on_sighup(uv_signal_t *s, int signum)
{
    (void)signum;
    on_asked(&((struct pr_daemon *)s->data)->reload.asked);
}

static void on_sigurg(uv_signal_t *s, int signum)
{
    struct pr_daemon *d = s->data;
    (void)signum;
    if (d->ops->flush != NULL && !d->stopping && !d->stopped)
        d->ops->flush(d->data);
    pr_logfd_flush(d->log);
}

static void begin_stop(struct pr_daemon *d)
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
    begin_stop(d);
}

static void on_told_to_stop(void *daemon)
{
    struct pr_daemon *d = daemon;
    if (d->stopping || d->stopped)
        return;
    pr_info(d->log, "stopping", PR_I("signal", SIGTERM)); /* that is how the host was told */
    begin_stop(d);
}

static void start_signal(struct pr_daemon *d, uv_signal_t *s, uv_signal_cb cb, int signum)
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

static void run_loop(struct pr_daemon *d)
{
    d->running = true;
    if (!d->stopped)
        uv_run(&d->loop, UV_RUN_DEFAULT);
    d->running = false;
    pr_reload_close(&d->reload);
    pr_filewatch_stop(d->watch);
    d->watch = NULL;
    uv_close((uv_handle_t *)&d->sighup, NULL);
    uv_close((uv_handle_t *)&d->sigurg, NULL);
    if (d->seat == NULL) {
        uv_close((uv_handle_t *)&d->sigterm, NULL);
        uv_close((uv_handle_t *)&d->sigint, NULL);
    } else {
        pr_seat_leave(d->seat);
    }
    uv_close((uv_handle_t *)&d->rest, NULL);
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
    if (make_directory(d->config->runtime_dir) != 0) {
        pr_error(d->log, "runtime_dir_failed", PR_S("path", d->config->runtime_dir), PR_S("error", strerror(errno)));
        close_unused_loop(d);
        return EXIT_FAILURE;
    }
    start_signal(d, &d->sighup, on_sighup, SIGHUP);
    start_signal(d, &d->sigurg, on_sigurg, SIGURG); /* harmless to a process that does not handle it yet */
    pr_reload_start(&d->reload, &d->loop, on_asked, d);
    if (d->seat == NULL) {
        start_signal(d, &d->sigterm, on_stop_signal, SIGTERM);
        start_signal(d, &d->sigint, on_stop_signal, SIGINT);
    } else {
        pr_seat_take(d->seat, &d->loop, on_told_to_stop, d);
    }
    uv_timer_init(&d->loop, &d->close_wait);
    d->close_wait.data = d;
    uv_timer_init(&d->loop, &d->rest);
    d->rest.data = d;
    pr_info(d->log, "starting", PR_S("version", POSTRIDER_VERSION), PR_I("pid", getpid()),
            PR_S("config", d->options.config == NULL ? "" : d->options.config));
    tell_lost(d, d->config);
    pr_resources_init(&d->resources, d->config, d->ops->reader, d->seat != NULL, d->log);
    pr_resources_watch(&d->resources, &d->loop);
    d->config->budget = d->resources.budget;
    if (d->ops->start(d, d->data) != 0) {
        d->stopped = true;
        d->exit_code = EXIT_FAILURE;
    } else {
        pr_info(d->log, "started");
        if (d->seat == NULL)
            pr_notify_ready();
        else
            pr_seat_started(d->seat);
    }
    run_loop(d);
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
    int rc = uv_loop_init(&d.loop);
    pr_assert(rc == 0);
    rc = load_first(&d);
    if (rc != 0 || d.options.check) {
        if (rc == 0)
            (void)printf("configuration OK\n");
        close_unused_loop(&d);
        pr_config_unref(d.config);
        pr_config_unref(d.first);
        return rc == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
    }
    d.log = pr_logfd_new(&(struct pr_logfd_options){
        .fd = STDERR_FILENO, .program = program, .level = level_of(d.config), .format = format_of(d.config)});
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
    d->exit_code = exit_code;
    if (d->running)
        uv_stop(&d->loop);
}
