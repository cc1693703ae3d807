/* supervise.h - keeps a few child processes running and stops them in order.
 *
 * A child that ends is started again after a pause. The pause doubles each time, and is short again after a run of
 * STABLE_MS. The children are stopped one after the other, in the order they were added: SIGTERM, then SIGKILL after a
 * time limit. If the supervisor dies, the children end too. Owns: copies of all texts, a signalfd. Thread: main, which
 * must have no other threads. */
#ifndef PR_DEPLOY_CLI_BASE_SUPERVISE_H
#define PR_DEPLOY_CLI_BASE_SUPERVISE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/base/err.h"

struct supervisor;

struct supervisor_options {
    /* The user that the children run as; uid 0: the present user. */
    uid_t uid;
    gid_t gid;
    const char *user; /* to set the supplementary groups; NULL when uid is 0 */
    bool separate_users; /* ingress and deliverer keep the right to change to their own users */
    int log_fd;       /* standard error of the children; -1: that of the supervisor */
    bool quiet;       /* the supervisor writes no log lines */
    bool json;        /* format of its log lines */
};

/* Blocks and takes over SIGTERM, SIGINT, SIGHUP, SIGCHLD. */
PR_MUST_USE int cli_supervisor_new(const struct supervisor_options *o, struct supervisor **ret);
/* Kills the remaining children. NULL is a no-op. */
void cli_supervisor_free(struct supervisor *s);
/* argv ends with NULL, argv[0] is the program's path; stop_ms: time limit for an orderly stop. The child starts with
 * the next step. */
void cli_supervisor_add(struct supervisor *s, const char *name, const char *const *argv, uint64_t stop_ms);
/* Adds "NAME=value" to the environment of the child added last; up to four. */
void cli_supervisor_setenv(struct supervisor *s, const char *assignment);

/* Calls `readable` from cli_supervisor_step when the descriptor (borrowed) can be read. Only one descriptor. */
void cli_supervisor_watch(struct supervisor *s, int fd, void (*readable)(void *data), void *data);
/* Sends SIGKILL to the child of that name, and starts it again after the pause. Returns its process id; 0: it is not
 * running, or there is no such child. */
pid_t cli_supervisor_kill(struct supervisor *s, const char *name, uint64_t pause_ms);
/* Name and process id (0: not running) of child i; NULL after the last. */
const char *cli_supervisor_child(const struct supervisor *s, size_t i, pid_t *ret_pid);

/* Waits for at most wait_ms, then handles signals, ended children and starts. */
void cli_supervisor_step(struct supervisor *s, uint64_t wait_ms);
/* Begins to stop the children; when called again, kills them at once. */
void cli_supervisor_stop(struct supervisor *s);
bool cli_supervisor_stopping(const struct supervisor *s);
/* True when all children have ended after a stop. */
bool cli_supervisor_stopped(const struct supervisor *s);
/* How often children ended without having been stopped or killed by the supervisor. */
unsigned cli_supervisor_failures(const struct supervisor *s);

/* Computes the pause before the next start. Pure: it doubles from 200 ms to 30 s, and is 200 ms again after a run of at
 * least 10 s. */
uint64_t cli_supervisor_backoff(uint64_t last_ms, uint64_t ran_ms);

#endif
