/* daemon.h - the frame that the three daemons share: command line, loading and reloading the configuration, log,
 * signals, data-directory checks, loop threads, orderly stop.
 *
 * The main thread runs a uv loop for signals and administration; workers run one loop each. */
#ifndef PR_NET_DAEMON_H
#define PR_NET_DAEMON_H

#include <uv.h>

#include "common/base/buf.h"
#include "common/base/log.h"
#include "common/conf/parse/lost.h"
#include "common/sys/wait.h"

struct pr_daemon;
struct pr_seat;
struct pr_bus_hub;

struct pr_daemon_ops {
    unsigned reader; /* PR_CONF_BY_*: what the daemon needs of the configuration; 0: everything */
    /* Called when configuration and log are ready; starts the workers. Non-zero: the daemon exits with 1 (start has logged why). */
    int (*start)(struct pr_daemon *d, void *data);
    /* There is a new valid configuration (SIGHUP); ref it to keep it. Called on the main loop. Non-zero: a file that it
     * names is unusable, so the previous configuration stays in use (reload has logged why). */
    int (*reload)(struct pr_daemon *d, struct pr_config *config, void *data);
    /* SIGTERM or SIGINT: begin an orderly stop, call pr_daemon_stopped when done. A second signal exits at once. */
    void (*stop)(struct pr_daemon *d, void *data);
    /* Settings that need a restart keep their values at a reload, unless this says otherwise (running.h). May be NULL. */
    bool (*unused)(void *data, const char *path);
    /* Waits until its threads have handled what was posted to them. May be NULL. */
    void (*await_threads)(void *data, struct pr_wait *wait);
    /* SIGURG: commits what waits for a batch. Returns the number of commits so far. May be NULL. */
    uint64_t (*flush)(void *data, struct pr_wait *wait);
    /* Runs in the broker (broker_process.h) after each load: makes files that must belong to its user. May be NULL. */
    void (*prepare_files)(const struct pr_config *config);
};

/* Runs until stopped; returns the exit code. Parses -c/--config FILE, --check, --version, --help. Refuses to run as root
 * unless --allow-root is given (tests in a container). Raises RLIMIT_NOFILE to its hard limit, ignores SIGPIPE, sets umask
 * 027, makes the runtime directory. Tells systemd READY, RELOADING, STOPPING (sd_notify).
 * seat: it shares the process with others (seat.h); NULL: it is alone. */
int pr_daemon_main(int argc, char **argv, const char *program, const struct pr_daemon_ops *ops, void *data, struct pr_seat *seat);
/* NULL: it is alone in the process. */
struct pr_bus_hub *pr_daemon_hub(const struct pr_daemon *d);
uv_loop_t *pr_daemon_loop(struct pr_daemon *d);
struct pr_config *pr_daemon_config(struct pr_daemon *d);
struct pr_log *pr_daemon_log(struct pr_daemon *d);
/* True while the process has nearly reached its memory budget. */
bool pr_daemon_memory_low(const struct pr_daemon *d);
/* Number of reloads that all threads have applied. Any thread. */
uint64_t pr_daemon_reloads(const struct pr_daemon *d);
/* Number of reloads that found an error in the configuration and changed nothing: for metrics. Any thread. */
uint64_t pr_daemon_reload_failures(const struct pr_daemon *d);
/* Reloads as on SIGHUP and waits for the result; do not call it on the main loop. Appends a JSON object: "ok", "file",
 * "changes" (each with "path", "old", "new", "effect") and "messages" about the file. PR_ETIMEOUT, PR_ECLOSED. */
PR_MUST_USE int pr_daemon_reload(struct pr_daemon *d, uint64_t timeout_ms, struct pr_buf *out);
/* Makes pr_daemon_main return. Handles that the program still has on the main loop get a few seconds to close. */
void pr_daemon_stopped(struct pr_daemon *d, int exit_code);

/* A thread with its own loop and a mailbox. If `start` returns non-zero, pr_worker_start returns that code after the
 * thread has ended; `start` must then have closed the handles that it made. */
struct pr_worker;
struct pr_worker_ops {
    int (*start)(struct pr_worker *w, uv_loop_t *loop, void *data); /* on the thread */
    void (*post)(struct pr_worker *w, void *item, void *data);      /* each posted item, in order, on the thread */
    void (*stop)(struct pr_worker *w, void *data);                  /* starts to stop; the loop ends when all handles are closed */
};
PR_MUST_USE int pr_worker_start(const struct pr_worker_ops *ops, void *data, const char *name, struct pr_worker **ret);
/* Any thread. Items posted before pr_worker_stop are all passed to ops->post before ops->stop is called. Later ones are
 * refused with PR_ECLOSED, and the caller keeps them. */
PR_MUST_USE int pr_worker_post(struct pr_worker *w, void *item);
/* Waits until the thread has handled all items and input that it has now. Any other thread. */
void pr_worker_await(struct pr_worker *w, struct pr_wait *wait);
/* True if the thread's loop has turned within the last max_age_ms: for /livez. Any thread. */
bool pr_worker_alive(const struct pr_worker *w, uint64_t max_age_ms);
/* pr_worker_stop asks the thread to stop (any thread). pr_worker_join waits for its end and frees it (not on the worker itself). */
void pr_worker_stop(struct pr_worker *w);
void pr_worker_join(struct pr_worker *w);

#endif
