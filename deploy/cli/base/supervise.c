#include "deploy/cli/base/supervise.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "common/base/clock.h"
#include "common/base/json.h"
#include "common/base/log.h"
#include "common/sys/rights.h"
#include "deploy/cli/base/cli.h"

enum { CHILDREN_MAX = 16, ARGS_MAX = 16, SETENV_MAX = 4, BACKOFF_FIRST_MS = 200, BACKOFF_MAX_MS = 30000, STABLE_MS = 10000, KILL_WAIT_MS = 5000 };

struct child {
    char *name;
    char *argv[ARGS_MAX];
    char *setenv[SETENV_MAX]; /* NAME=value, or NULL */
    uint64_t stop_ms;
    pid_t pid; /* 0: not running */
    uint64_t started_ms, backoff_ms, start_at_ms;
    uint64_t kill_at_ms; /* time of SIGKILL while it is being stopped; otherwise 0 */
    bool killed;         /* by cli_supervisor_kill */
    uint64_t pause_ms;   /* pause before the next start after that */
};

struct supervisor {
    struct supervisor_options o;
    struct child children[CHILDREN_MAX];
    size_t n;
    int signal_fd;
    int watched_fd; /* -1: none */
    void (*readable)(void *data);
    void *readable_data;
    sigset_t old_mask;
    bool stopping, at_once;
    unsigned failures;
};

uint64_t cli_supervisor_backoff(uint64_t last_ms, uint64_t ran_ms)
{
    if (ran_ms >= STABLE_MS || last_ms == 0)
        return BACKOFF_FIRST_MS;
    return PR_MIN(last_ms * 2, (uint64_t)BACKOFF_MAX_MS);
}

/* Writes one line in the log format of the daemons. */
static void say_fields(const struct supervisor *s, enum pr_log_level level, const char *event,
                       const struct pr_log_field *fields)
{
    if (s->o.quiet)
        return;
    uint64_t now = cli_wall_ms();
    struct pr_civil t = pr_civil_utc((pr_wall){now});
    struct pr_buf b = {0}, when = {0};
    pr_buf_printf(&when, "%04d-%02d-%02dT%02d:%02d:%02d.%03uZ", t.year, t.month, t.day, t.hour, t.minute, t.second,
                  (unsigned)(now % 1000));
    if (s->o.json) {
        pr_json(&b, J_OPEN_OBJECT(NULL), J_SLICE("time", pr_buf_slice(&when)));
        pr_log_json(&b, "postrider", level, event, fields);
    } else {
        pr_buf_printf(&b, "%s %s postrider %s", pr_buf_cstr(&when), pr_log_level_names[level], event);
        pr_log_text(&b, fields);
        pr_buf_char(&b, '\n');
    }
    (void)fwrite(b.ptr, 1, b.len, stderr);
    pr_buf_fini(&b);
    pr_buf_fini(&when);
}

#define say(s, level, event, ...)                                                                                    \
    say_fields((s), (level), (event), (const struct pr_log_field[]){__VA_ARGS__, {.key = NULL, .type = PR_LOG_END}})

int cli_supervisor_new(const struct supervisor_options *o, struct supervisor **ret)
{
    struct supervisor *s = pr_new(struct supervisor);
    sigset_t mask;
    s->o = *o;
    s->watched_fd = -1;
    (void)sigemptyset(&mask);
    (void)sigaddset(&mask, SIGTERM);
    (void)sigaddset(&mask, SIGINT);
    (void)sigaddset(&mask, SIGHUP);
    (void)sigaddset(&mask, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &mask, &s->old_mask);
    s->signal_fd = signalfd(-1, &mask, SFD_CLOEXEC | SFD_NONBLOCK);
    if (s->signal_fd < 0) {
        (void)sigprocmask(SIG_SETMASK, &s->old_mask, NULL);
        pr_free(s);
        return PR_EIO;
    }
    *ret = s;
    return PR_OK;
}

void cli_supervisor_free(struct supervisor *s)
{
    if (s == NULL)
        return;
    for (size_t i = 0; i < s->n; i++) {
        struct child *c = &s->children[i];
        if (c->pid > 0) {
            (void)kill(c->pid, SIGKILL);
            (void)waitpid(c->pid, NULL, 0);
        }
        for (char **arg = c->argv; *arg != NULL; arg++)
            pr_free(*arg);
        pr_free(c->name);
        for (size_t k = 0; k < SETENV_MAX; k++)
            pr_free(c->setenv[k]);
    }
    (void)close(s->signal_fd);
    (void)sigprocmask(SIG_SETMASK, &s->old_mask, NULL);
    pr_free(s);
}

void cli_supervisor_add(struct supervisor *s, const char *name, const char *const *argv, uint64_t stop_ms)
{
    struct child *c = &s->children[s->n++];
    *c = (struct child){.name = pr_strdup(name), .stop_ms = stop_ms};
    for (size_t i = 0; argv[i] != NULL && i + 1 < ARGS_MAX; i++)
        c->argv[i] = pr_strdup(argv[i]);
}

void cli_supervisor_setenv(struct supervisor *s, const char *assignment)
{
    struct child *c = &s->children[s->n - 1];
    size_t i = 0;
    while (i < SETENV_MAX && c->setenv[i] != NULL)
        i++;
    pr_assert(i < SETENV_MAX);
    c->setenv[i] = pr_strdup(assignment);
}

/* Changing the user drops all privileges of root. The ingress keeps the one to listen on ports below 1024, as with its systemd
 * unit. If the supervisor does not have it either, the ingress logs the port that it cannot open. */
static bool take_rights(const struct supervisor_options *o, const char *name)
{
    bool ingress = strcmp(name, "ingress") == 0;
    bool changes_user = o->separate_users && (ingress || strcmp(name, "deliverer") == 0);
    uint64_t rights = (ingress ? PR_RIGHT_LOW_PORTS : 0U) | (changes_user ? PR_RIGHT_CHANGE_USER : 0U);
    if (o->uid == 0)
        return changes_user || pr_rights_end_supervising();
    if (rights != 0)
        (void)prctl(PR_SET_KEEPCAPS, 1, 0, 0, 0);
    if (initgroups(o->user, o->gid) != 0 || setgid(o->gid) != 0 || setuid(o->uid) != 0)
        return false;
    if (rights != 0)
        (void)pr_rights_keep(rights);
    return true;
}

/* Runs in the child; does not return. It may call any function, because the parent has no threads. */
static void exec_child(const struct supervisor *s, struct child *c, pid_t parent)
{
    /* Open the program before giving up privileges: the user may not be allowed to enter its folder. */
    int program = open(c->argv[0], O_PATH | O_CLOEXEC);
    /* The child gets its own process group, so Ctrl-C reaches only the supervisor, which stops the children in order. */
    (void)setpgid(0, 0);
    (void)sigprocmask(SIG_SETMASK, &s->old_mask, NULL);
    (void)signal(SIGPIPE, SIG_DFL);
    if (s->o.log_fd >= 0 && dup2(s->o.log_fd, STDERR_FILENO) < 0)
        _exit(126);
    int null = open("/dev/null", O_RDWR);
    if (null >= 0) {
        (void)dup2(null, STDIN_FILENO);
        (void)dup2(s->o.log_fd >= 0 ? STDERR_FILENO : null, STDOUT_FILENO);
    }
    if (!take_rights(&s->o, c->name)) {
        (void)fprintf(stderr, "postrider: cannot become user %s: %s\n", s->o.uid != 0 ? s->o.user : "", strerrordesc_np(errno));
        _exit(126);
    }
    for (size_t i = 0; i < SETENV_MAX && c->setenv[i] != NULL; i++)
        (void)putenv(c->setenv[i]);
    /* A change of user clears this setting, so make it afterwards. */
    (void)prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() != parent)
        _exit(126);
    (void)execv(c->argv[0], c->argv);
    if (errno == EACCES && program >= 0)
        (void)fexecve(program, c->argv, environ);
    (void)fprintf(stderr, "postrider: cannot start %s: %s\n", c->argv[0], strerrordesc_np(errno));
    _exit(127);
}

static void start_child(struct supervisor *s, struct child *c)
{
    pid_t parent = getpid(), pid = fork();
    if (pid == 0)
        exec_child(s, c, parent);
    c->started_ms = cli_now_ms();
    if (pid < 0) {
        c->backoff_ms = cli_supervisor_backoff(c->backoff_ms, 0);
        c->start_at_ms = c->started_ms + c->backoff_ms;
        say(s, PR_LOG_ERROR, "daemon_not_started", PR_S("name", c->name), PR_S("error", strerrordesc_np(errno)));
        return;
    }
    c->pid = pid;
    say(s, PR_LOG_INFO, "daemon_started", PR_S("name", c->name), PR_U("pid", pid));
}

static void on_exit_of(struct supervisor *s, struct child *c, int status)
{
    uint64_t now = cli_now_ms(), ran = now - c->started_ms;
    bool wanted = s->stopping || c->killed;
    c->pid = 0;
    c->kill_at_ms = 0;
    c->backoff_ms = c->killed ? 0 : cli_supervisor_backoff(c->backoff_ms, ran);
    c->start_at_ms = now + (c->killed ? c->pause_ms : c->backoff_ms);
    c->killed = false;
    if (!wanted)
        s->failures++;
    bool killed = WIFSIGNALED(status);
    say(s, wanted ? PR_LOG_INFO : PR_LOG_ERROR, "daemon_ended", PR_S("name", c->name), PR_U("ran_ms", ran),
        PR_U(killed ? "signal" : "code", killed ? WTERMSIG(status) : WEXITSTATUS(status)),
        PR_U("restart_ms", s->stopping ? 0 : c->start_at_ms - now));
}

static void reap(struct supervisor *s)
{
    int status;
    for (pid_t pid; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
        for (size_t i = 0; i < s->n; i++)
            if (s->children[i].pid == pid)
                on_exit_of(s, &s->children[i], status);
}

static void signal_all(struct supervisor *s, int signal_nr)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->children[i].pid > 0)
            (void)kill(s->children[i].pid, signal_nr);
}

static void on_signal(struct supervisor *s, unsigned signal_nr)
{
    if (signal_nr == SIGHUP) {
        say(s, PR_LOG_INFO, "reload", PR_U("daemons", s->n));
        signal_all(s, SIGHUP);
    } else if (signal_nr != SIGCHLD) {
        cli_supervisor_stop(s);
    }
}

void cli_supervisor_stop(struct supervisor *s)
{
    if (s->stopping && !s->at_once) {
        /* A second SIGTERM makes a daemon end at once; if it does not, SIGKILL follows. */
        s->at_once = true;
        signal_all(s, SIGTERM);
        for (size_t i = 0; i < s->n; i++)
            s->children[i].kill_at_ms = cli_now_ms() + 1000;
    }
    s->stopping = true;
}

/* Sends SIGTERM to the first child that still runs, and SIGKILL to a child that takes too long. */
static void continue_stop(struct supervisor *s)
{
    uint64_t now = cli_now_ms();
    for (size_t i = 0; i < s->n; i++) {
        struct child *c = &s->children[i];
        if (c->pid == 0)
            continue;
        if (c->kill_at_ms == 0) {
            c->kill_at_ms = now + c->stop_ms;
            (void)kill(c->pid, SIGTERM);
        } else if (now >= c->kill_at_ms) {
            say(s, PR_LOG_WARN, "daemon_killed", PR_S("name", c->name), PR_U("after_ms", c->stop_ms));
            (void)kill(c->pid, SIGKILL);
            c->kill_at_ms = now + KILL_WAIT_MS;
        }
        if (!s->at_once)
            return;
    }
}

static void start_due(struct supervisor *s)
{
    uint64_t now = cli_now_ms();
    for (size_t i = 0; i < s->n; i++)
        if (s->children[i].pid == 0 && now >= s->children[i].start_at_ms)
            start_child(s, &s->children[i]);
}

/* Time until the next start or kill, at most wait_ms. */
static uint64_t next_wait(const struct supervisor *s, uint64_t wait_ms)
{
    uint64_t now = cli_now_ms();
    for (size_t i = 0; i < s->n; i++) {
        const struct child *c = &s->children[i];
        uint64_t at = c->pid == 0 && !s->stopping ? c->start_at_ms : c->kill_at_ms;
        if (at != 0)
            wait_ms = PR_MIN(wait_ms, at > now ? at - now : 0);
    }
    return wait_ms;
}

void cli_supervisor_step(struct supervisor *s, uint64_t wait_ms)
{
    if (s->stopping)
        continue_stop(s);
    else
        start_due(s);
    struct pollfd p[] = {{.fd = s->signal_fd, .events = POLLIN}, {.fd = s->watched_fd, .events = POLLIN}};
    (void)poll(p, PR_ARRAY_LEN(p), (int)next_wait(s, wait_ms));
    if (p[1].revents != 0)
        s->readable(s->readable_data);
    struct signalfd_siginfo info;
    while (read(s->signal_fd, &info, sizeof info) == (ssize_t)sizeof info)
        on_signal(s, info.ssi_signo);
    /* One SIGCHLD may stand for several children. */
    reap(s);
}

void cli_supervisor_watch(struct supervisor *s, int fd, void (*readable)(void *data), void *data)
{
    s->watched_fd = fd;
    s->readable = readable;
    s->readable_data = data;
}

/* The process id cannot belong to another process, because it is reused only after we have waited for the child. */
pid_t cli_supervisor_kill(struct supervisor *s, const char *name, uint64_t pause_ms)
{
    for (size_t i = 0; i < s->n; i++) {
        struct child *c = &s->children[i];
        if (strcmp(c->name, name) != 0 || c->pid == 0 || s->stopping)
            continue;
        c->killed = true;
        c->pause_ms = pause_ms;
        return kill(c->pid, SIGKILL) == 0 ? c->pid : 0;
    }
    return 0;
}

const char *cli_supervisor_child(const struct supervisor *s, size_t i, pid_t *ret_pid)
{
    if (i >= s->n)
        return NULL;
    *ret_pid = s->children[i].pid;
    return s->children[i].name;
}

bool cli_supervisor_stopping(const struct supervisor *s) { return s->stopping; }

bool cli_supervisor_stopped(const struct supervisor *s)
{
    for (size_t i = 0; i < s->n; i++)
        if (s->children[i].pid != 0)
            return false;
    return s->stopping;
}

unsigned cli_supervisor_failures(const struct supervisor *s) { return s->failures; }
