/* Processes: the real programs from their command lines on, their logs, and their ends. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/daemon/daemon.h"
#include "common/daemon/logfd.h"
#include "common/sys/spawn.h"
#include "deliverer/shell/process.h"
#include "deploy/cli/names.h"
#include "scheduler/api/context.h"
#include "scheduler/node/restore.h"
#include "system.h"

enum { WORDS_MAX = 32 };

/* --- the log --- */

static bool lacks_room(const struct proc *p)
{
    return p->disk == DISK_FULL && strstr(p->last_error, "no space left") != NULL;
}

static void emit(struct pr_log *log, enum pr_log_level level, const char *event, struct pr_slice fields)
{
    struct world *w = the_world();
    for (unsigned k = 0; strcmp(event, "problem") == 0 && k < PR_PROBLEM_KIND_NR; k++)
        if (pr_slice_find_slice(fields, pr_slice_str(pr_problem_kinds[k])) != SIZE_MAX)
            w->named |= NAMED(k);
    if (level == PR_LOG_ERROR && !lacks_room(w->running)) /* further errors only follow from that */
        w->running->last_error = format("%s%.*s", event, PR_SLICE_ARG(fields));
    if (strcmp(event, "shard_failed") == 0) /* the disk may have room again before the process has ended */
        w->running->failed_for_room = lacks_room(w->running);
    trace("%s%.*s", event, PR_SLICE_ARG(fields));
}

struct pr_log *pr_logfd_new(const struct pr_logfd_options *o)
{
    struct pr_log *log = the_world()->running->log = pr_new(struct pr_log);
    *log = (struct pr_log){.level = the_world()->tracing ? PR_LOG_DEBUG : PR_LOG_WARN, .emit = emit};
    return log;
}

void pr_logfd_free(struct pr_log *log)
{
    the_world()->running->log = NULL;
    pr_free(log);
}

void pr_logfd_configure(struct pr_log *log, enum pr_log_level level, enum pr_log_format format) {}
void pr_logfd_end(struct pr_log *log) {}
void pr_logfd_last_error(struct pr_log *log, struct pr_buf *out) {}

void pr_logfd_counts(struct pr_log *log, uint64_t ret_by_level[PR_LOG_LEVEL_NR], uint64_t *ret_dropped)
{
    memset(ret_by_level, 0, PR_LOG_LEVEL_NR * sizeof *ret_by_level);
    *ret_dropped = 0;
}

bool proc_has_problem(struct proc *p, enum pr_problem_kind kind)
{
    struct pr_buf list = {0};
    struct proc *before = enter(p);
    pr_problems_json(p->log, &list);
    leave(before);
    bool has = strstr(pr_buf_cstr(&list), pr_problem_kinds[kind]) != NULL;
    pr_buf_fini(&list);
    return has;
}

/* --- life --- */

void proc_kill(struct world *w, struct proc *p)
{
    if (!p->up)
        return;
    trace("%s ends", p->name);
    if (p->id < PROC_LANE)
        proc_kill(w, &w->procs[PROC_CHILD + p->id]);
    else if (p->id >= PROC_INGRESS && p->id < PROC_INGRESS + INGRESS_MAX)
        ingress_forget(w, p->id - PROC_INGRESS);
    else if (p->id >= PROC_CHILD)
        (void)close(p->output);
    threads_kill(p);
    bus_forget(w, p);
    http_forget(p);
    smtp_forget(w, p);
    files_forget(p);
    p->up = p->stopping = p->restarts = p->failed_for_room = false;
    p->paused_us = 0;
    p->daemon = p->log = NULL;
    p->main_loop = NULL;
    p->life++;
}

static void on_exit_of(struct world *w, void *proc, uint64_t code)
{
    struct proc *p = proc;
    bool restarts = p->restarts;
    if (p->id < PROC_COMMAND && !p->may_fail && !lacks_room(p) && !p->failed_for_room && (code != 0 || !p->stopping))
        broken("%s exits with %" PRIu64 ": %s", p->name, code, p->last_error);
    p->exit_code = (int)code;
    proc_kill(w, p);
    if (restarts)
        proc_start(w, p);
}

/* A simulated process must leave no handler in the real one. */
WRAP(int, on_exit, void (*handler)(int status, void *data), void *data) { return 0; }

WRAP(void, _exit, int code)
{
    after(the_world(), the_world()->running, 0, on_exit_of, the_world()->running, (uint64_t)code);
    for (;;)
        (void)thread_wait(NEVER);
}

static int count(char *const *words)
{
    int n = 0;
    while (words[n] != NULL)
        n++;
    return n;
}

static void *run_program(void *data)
{
    char **argv = data;
    struct cli c = {0};
    int code;
    if (strcmp(argv[0], "scheduler") == 0)
        code = sched_node_run(count(argv), argv, NULL);
    else if (strcmp(argv[0], "deliverer") == 0)
        code = dlv_node_run(count(argv), argv, NULL);
    else if ((code = cli_parse(&c, count(argv), argv)) < 0)
        code = cli_run(&c);
    the_world()->running->daemon = NULL;
    wrap__exit(code);
    return NULL;
}

static void execute(struct world *w, struct proc *p, const char *line)
{
    char **argv = pr_arena_zalloc(&w->texts, WORDS_MAX * sizeof *argv);
    for (struct pr_slice rest = pr_slice_str(line); rest.len > 0;)
        argv[count(argv)] = pr_arena_cstr(&w->texts, pr_slice_cut(rest, ' ', &rest));
    trace("%s starts: %s", p->name, line);
    p->up = true;
    p->exit_code = EXIT_FAILURE;
    p->last_error = "";
    (void)thread_start(p, run_program, argv);
}

void proc_start(struct world *w, struct proc *p)
{
    if (p->up)
        return;
    /* A machine sets its clock when it starts. If no node ran for some time, only the wall clock shows how long that
     * was (queue_clock.h), so it must be right then. */
    p->clock.wall_ms = 0;
    if (p->program == NULL)
        ingress_start(w, p->id - PROC_INGRESS);
    else
        execute(w, p, format("%s --allow-root -c %s", p->program, p->config_file));
}

void proc_stop(struct proc *p)
{
    if (p->main_loop == NULL || p->stopping)
        return;
    p->stopping = true;
    loop_signal(p, SIGTERM);
}

void proc_restart(struct proc *p)
{
    proc_stop(p);
    p->restarts = p->stopping;
}

WRAP(int, pr_daemon_main, int argc, char **argv, const char *program, const struct pr_daemon_ops *ops, void *data,
     struct pr_seat *seat)
{
    the_world()->running->daemon = data;
    return REAL(pr_daemon_main)(argc, argv, program, ops, data, seat);
}

/* --- the command --- */

void command(struct world *w, unsigned node, const char *line)
{
    struct proc *p = &w->procs[PROC_COMMAND];
    execute(w, p, format("postrider -c %s %s", w->procs[PROC_NODE + node].config_file, line));
    while (p->up)
        (void)world_step(w, NEVER);
    if (p->exit_code != 0)
        broken("postrider %s: exit code %d", line, p->exit_code);
}

int cli_backup_run_scheduler(char **arguments);

int cli_backup_run_scheduler(char **arguments) { return sched_restore_run(count(arguments + 1), arguments + 1); }

WRAP(int, cli_backup_verify_shard, const char *dir, uint32_t shard) { return 0; }

static char **environments[PROC_NR];

WRAP(char *, getenv, const char *name)
{
    const struct proc *p = the_world() == NULL ? NULL : the_world()->running;
    const size_t n = strlen(name);
    for (char **e = p == NULL ? NULL : environments[p->id]; e != NULL && *e != NULL; e++)
        if (strncmp(*e, name, n) == 0 && (*e)[n] == '=')
            return *e + n + 1;
    return REAL(getenv)(name);
}

/* A scheduler runs it for each backup. */
int pr_spawn(const struct pr_spawn *s, int *ret_fd, pid_t *ret_pid)
{
    struct world *w = the_world();
    struct proc *p = &w->procs[PROC_CHILD + w->running->id];
    const char *line = "postrider";
    int ends[2];
    pr_assert(w->running->id < PROC_LANE && !p->up);
    if (socketpair(AF_UNIX, SOCK_STREAM, 0, ends) != 0)
        return errno;
    for (int i = 1; s->arguments[i] != NULL; i++)
        line = format("%s %s", line, s->arguments[i]);
    environments[p->id] = pr_arena_zalloc(&w->texts, ((size_t)count(s->environment) + 1) * sizeof(char *));
    for (int i = 0; s->environment[i] != NULL; i++)
        environments[p->id][i] = pr_arena_cstr(&w->texts, pr_slice_str(s->environment[i]));
    p->clock = w->running->clock;
    p->output = ends[1];
    *ret_fd = ends[0];
    *ret_pid = (pid_t)p->id;
    execute(w, p, line);
    return 0;
}

WRAP(int, kill, pid_t group, int number)
{
    pr_assert(-group >= PROC_CHILD && -group < PROC_NR);
    proc_kill(the_world(), &the_world()->procs[-group]);
    return 0;
}

WRAP(pid_t, waitpid, pid_t pid, int *ret_status, int options)
{
    if (the_world() == NULL)
        return REAL(waitpid)(pid, ret_status, options);
    pr_assert(pid < PROC_NR);
    *ret_status = the_world()->procs[pid].exit_code << 8;
    return pid;
}
