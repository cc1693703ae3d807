/* daemon_internal.h - what daemon.c shares with daemon_config.c. */
#ifndef PR_COMMON_DAEMON_DAEMON_INTERNAL_H
#define PR_COMMON_DAEMON_DAEMON_INTERNAL_H

#include "common/daemon/daemon.h"
#include "common/daemon/reload.h"
#include "common/daemon/resources.h"
#include "common/daemon/seat.h"
#include "common/net/filewatch.h"

struct options {
    const char *config;
    bool check, allow_root;
};

/* daemon_user.c */
struct daemon_user {
    bool could_change, broker_ended;
    pid_t broker;
    uv_signal_t sigchld; /* only with a broker */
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
    uv_timer_t rest;            /* runs until a changed file has stopped changing; then it is read */
    uv_timer_t recheck;         /* runs while a setting is unusable */
    struct pr_filewatch *watch; /* NULL: reload_on_change is off */
    uint64_t watched;           /* hash of the watched files' names */
    bool running, stopping, stopped, gave_up;
    int exit_code;
    uint64_t reload_failures; /* atomic */
    _Atomic uint64_t reloads;
    struct pr_reload reload;
    struct pr_resources resources;
    struct daemon_user user;
};

const char *pr_daemon_role(const struct pr_daemon *d);
/* mkdir -p, mode 0750. */
int pr_daemon_make_directory(const char *path);
/* daemon_user.c: before and after the first load of the configuration. False: they have printed why. */
bool pr_daemon_choose_user(struct pr_daemon *d);
bool pr_daemon_protect(const struct pr_daemon *d);
void pr_daemon_watch_broker(struct pr_daemon *d);
void pr_daemon_start_signal(struct pr_daemon *d, uv_signal_t *s, uv_signal_cb cb, int signum);
void pr_daemon_begin_stop(struct pr_daemon *d);

int pr_daemon_load_first(struct pr_daemon *d);
enum pr_log_level pr_daemon_level_of(const struct pr_config *c);
enum pr_log_format pr_daemon_format_of(const struct pr_config *c);
void pr_daemon_tell_lost(const struct pr_daemon *d, const struct pr_config *c);
void pr_daemon_reload_now(struct pr_daemon *d);
void pr_daemon_check_settings(struct pr_daemon *d);
/* See common/net/start_note.h. */
void pr_daemon_note_start(const struct pr_daemon *d, const struct pr_config *c, const char *cause);

/* daemon_flush.c. Returns a number that grows with each log line and commit. */
uint64_t pr_daemon_flush(struct pr_daemon *d, struct pr_wait *wait);
/* NULL: nobody will ask. */
struct flush_socket *pr_daemon_flush_connect(struct pr_daemon *d);
void pr_daemon_flush_close(struct flush_socket *s);

#endif
