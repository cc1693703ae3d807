#include "deliverer/local/server.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/parse/lost.h"
#include "common/daemon/notify.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"
#include "common/sys/rights.h"
#include "common/sys/stamp.h"
#include "common/sys/unix_path.h"
#include "deliverer/local/job.h"

enum { JOBS_MAX = 1000, LOOK_MS = 1000 };

struct server {
    struct local_host host;
    const char *path;
    struct pr_conf_errors *loaded; /* names the files of the last load */
    uint64_t stamp, look_at_ms;
    struct pr_arena arena;
    struct sockaddr_un address;
    int listener, signals;
    uid_t deliverer; /* with separate_users that role's user, else the daemons' */
    unsigned jobs;
};

/* Not the log of the daemons, whose thread a fork would lose. */
static void emit(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    (void)log;
    (void)dprintf(STDERR_FILENO, "%s postrider-local %s%.*s\n", pr_log_level_names[level], event, PR_SLICE_ARG(fields));
}

static bool fail(const struct server *s, const char *what, const char *error)
{
    pr_error(s->host.log, "local_setup_failed", PR_S("what", what), PR_S("error", error));
    return false;
}

static bool is_roots(const void *server, const char *path)
{
    uid_t who;
    return (dlv_local_controller(path, S_IWGRP | S_IWOTH, &who) && who == 0) ||
           fail(server, path, "it and the directories above it must belong to root, and be writable by nobody else");
}

static uint64_t stamp_of(const struct server *s)
{
    uint64_t stamp = pr_file_stamp(s->path);
    for (size_t i = 0; s->loaded != NULL && i < s->loaded->n_files; i++)
        stamp = pr_hash_u64(stamp) + pr_file_stamp(s->loaded->files[i]);
    return stamp;
}

/* After a failure the last good configuration stays. */
static bool load(struct server *s)
{
    struct pr_config *c = NULL;
    struct pr_buf text = {0};
    s->stamp = stamp_of(s);
    if (access(s->path, R_OK) != 0)
        return fail(s, s->path, strerror(errno));
    if (!is_roots(s, s->path))
        return false;
    pr_conf_errors_free(s->loaded);
    s->loaded = NULL;
    bool good =
        pr_config_load_by(PR_CONF_BY_DELIVERER, s->path, &c, &s->loaded) == 0 && pr_config_lost_rewrite(c) == NULL;
    if (!good) {
        pr_conf_errors_render(s->loaded, &text);
        (void)!pr_file_write(STDERR_FILENO, pr_buf_slice(&text));
        pr_buf_fini(&text);
        (void)fail(s, s->path, "the configuration has errors");
    }
    good = good && pr_config_all_included(c, is_roots, s);
    pr_config_unref(good ? s->host.config : c);
    s->host.config = good ? c : s->host.config;
    return good;
}

static bool open_folder(struct server *s, const char *folder)
{
    struct pr_buf progress = {0};
    if (mkdir(folder, 0700) == 0)
        (void)chmod(folder, 0755);
    if (!is_roots(s, folder))
        return false;
    pr_buf_printf(&progress, "%s/progress", folder);
    (void)mkdir(pr_buf_cstr(&progress), 0700);
    s->host.progress = is_roots(s, progress.ptr) ? open(progress.ptr, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    pr_buf_fini(&progress);
    return s->host.progress >= 0;
}

static bool open_socket(struct server *s)
{
    const char *path = s->host.config->local.socket, *why;
    char *folder = pr_file_dir_of(path);
    bool good = open_folder(s, folder);
    pr_free(folder);
    if (!good)
        return false;
    if (pr_unix_path_prepare(path, &why) != 0)
        return fail(s, path, why);
    s->address.sun_family = AF_UNIX;
    (void)snprintf(s->address.sun_path, sizeof s->address.sun_path, "%s", path);
    s->listener = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    struct pr_role_user own;
    bool separate = s->host.config->separate_users && pr_role_user_find(s->host.daemons.uid, "deliverer", &own);
    s->deliverer = separate ? own.uid : s->host.daemons.uid;
    /* Root's group may connect, so that the next start can tell whether the socket is still in use. A third user
     * needs the bits for all; take_order refuses the others. */
    if (s->listener < 0 || bind(s->listener, (struct sockaddr *)&s->address, sizeof s->address) != 0 ||
        chmod(path, separate ? 0666 : 0660) != 0 || lchown(path, s->host.daemons.uid, 0) != 0 ||
        listen(s->listener, SOMAXCONN) != 0)
        return fail(s, path, strerror(errno));
    return true;
}

/* Jobs inherit the blocked signals, so that a stop does not cut a delivery off. */
static bool prepare(struct server *s)
{
    const int heard[] = {SIGTERM, SIGINT, SIGHUP, SIGCHLD};
    sigset_t set;
    if (geteuid() != 0)
        return fail(s, "postrider-local", "it changes to the user of each recipient, so root must start it");
    (void)sigemptyset(&set);
    for (size_t i = 0; i < PR_ARRAY_LEN(heard); i++)
        (void)sigaddset(&set, heard[i]);
    (void)sigprocmask(SIG_BLOCK, &set, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN);
    (void)umask(077);
    s->signals = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
    s->host.turns = memfd_create("turns", MFD_CLOEXEC);
    return (s->signals >= 0 && s->host.turns >= 0 && chdir("/") == 0) || fail(s, "postrider-local", strerror(errno));
}

static void take_order(struct server *s)
{
    struct ucred peer = {.uid = (uid_t)-1};
    socklen_t size = sizeof peer;
    int fd = accept4(s->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0)
        return;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &size) != 0 ||
        (peer.uid != s->host.daemons.uid && peer.uid != s->deliverer)) {
        pr_warn(s->host.log, "local_order_refused", PR_U("uid", peer.uid),
                PR_S("error", "this is not local.deliverer_user"));
    } else {
        pid_t job = fork();
        if (job == 0) {
            (void)close(s->listener);
            dlv_local_serve(&s->host, fd);
            _exit(EX_OK);
        }
        s->jobs += job > 0;
    }
    (void)close(fd);
}

static bool has_changed(struct server *s)
{
    uint64_t now = pr_clock_now().mono.ms;
    if (now < s->look_at_ms || !s->host.config->reload_on_change)
        return false;
    s->look_at_ms = now + LOOK_MS;
    return stamp_of(s) != s->stamp;
}

static void serve(struct server *s)
{
    pr_info(s->host.log, "local_ready", PR_S("socket", s->address.sun_path));
    pr_notify_ready();
    for (struct signalfd_siginfo heard = {0}; heard.ssi_signo != SIGTERM && heard.ssi_signo != SIGINT;) {
        struct pollfd p[] = {{s->signals, POLLIN, 0}, {s->jobs < JOBS_MAX ? s->listener : -1, POLLIN, 0}};
        (void)poll(p, PR_ARRAY_LEN(p), -1);
        if (read(s->signals, &heard, sizeof heard) != sizeof heard)
            heard.ssi_signo = 0;
        while (waitpid(-1, NULL, WNOHANG) > 0)
            s->jobs -= s->jobs > 0;
        if ((heard.ssi_signo == SIGHUP || has_changed(s)) && load(s))
            pr_info(s->host.log, "local_reloaded", PR_S("file", s->path));
        if (p[1].revents != 0)
            take_order(s);
    }
    pr_notify_stopping();
    (void)unlink(s->address.sun_path);
    (void)close(s->listener);
    while (wait(NULL) > 0)
        continue;
}

int dlv_local_main(const char *config, bool only_check)
{
    struct pr_log log = {.level = PR_LOG_INFO, .emit = emit};
    struct server s = {.host = {.log = &log}, .path = config};
    bool good = (only_check || prepare(&s)) && load(&s);
    if (good && dlv_local_account(s.host.config->local.deliverer_user, 0, &s.arena, &s.host.daemons) != 0)
        good = fail(&s, "local.deliverer_user", "the system has no such user");
    good = good && (only_check || open_socket(&s));
    if (good && !only_check)
        serve(&s);
    pr_config_unref(s.host.config);
    pr_conf_errors_free(s.loaded);
    pr_arena_fini(&s.arena);
    return good ? EX_OK : EX_CONFIG;
}
