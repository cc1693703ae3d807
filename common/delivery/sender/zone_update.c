#include "common/delivery/sender/zone_update.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/delivery/sender/sender.h"
#include "common/sys/clock.h"

enum { PROGRAM_MS = 120000, LOOK_MS = 10, OUTPUT_SHOWN = 200 };

static void write_commands(const struct pr_conf_rotation *how, const struct zone_update *u, struct pr_buf *out)
{
    struct pr_buf line = {0};
    for (size_t i = 0; i < how->n_preamble; i++)
        pr_buf_printf(out, "%s\n", how->preamble[i]);
    pr_sender_txt_line(u->name, pr_slice_str(u->record), &line);
    if (u->action != ZONE_ADD)
        pr_buf_printf(out, "update delete %s. IN TXT\n", u->name);
    if (u->action != ZONE_REMOVE)
        pr_buf_printf(out, "update add %s. %llu%s\n", u->name, (unsigned long long)(how->ttl_ms / 1000),
                      pr_buf_cstr(&line) + strlen(u->name) + 1);
    pr_buf_str(out, "send\n");
    pr_buf_fini(&line);
}

static char *variable(struct pr_arena *arena, const char *name, const char *value)
{
    return pr_arena_printf(arena, "POSTRIDER_DKIM_%s=%s", name, value);
}

/* Ours, and what the commands say, for programs that are not nsupdate. */
static char **make_environment(const struct zone_update *u, struct pr_arena *arena)
{
    char *const own[] = {variable(arena, "ACTION", u->action == ZONE_REMOVE ? "remove" : "add"),
                         variable(arena, "NAME", u->name), variable(arena, "RECORD", u->record)};
    size_t n = 0, at = 0;
    while (environ[n] != NULL)
        n++;
    char **all = (char **)pr_arena_zalloc(arena, (n + PR_ARRAY_LEN(own) + 1) * sizeof *all);
    for (; at < PR_ARRAY_LEN(own); at++)
        all[at] = own[at];
    for (size_t i = 0; i < n; i++)
        if (!pr_slice_starts(pr_slice_str(environ[i]), PR_SLICE_LIT("POSTRIDER_DKIM_")))
            all[at++] = environ[i];
    return all;
}

/* Returns 0 or an errno. A daemon's threads block signals, and its sockets are not the program's business. */
static int spawn(char *const *argv, char *const *envp, int input, int output, pid_t *ret)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;
    (void)sigemptyset(&none);
    (void)posix_spawn_file_actions_init(&actions);
    (void)posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    (void)posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    (void)posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    (void)posix_spawn_file_actions_addclosefrom_np(&actions, STDERR_FILENO + 1);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    int err = posix_spawn(ret, argv[0], &actions, &attributes, argv, envp);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return err;
}

static int start_program(const struct pr_conf_rotation *how, const struct zone_update *u, int output, pid_t *ret)
{
    struct pr_arena arena = {0};
    struct pr_buf commands = {0};
    int input = memfd_create("commands", MFD_CLOEXEC), err = EIO;
    if (input < 0)
        return errno;
    char **argv = (char **)pr_arena_zalloc(&arena, (how->n_program + 1) * sizeof *argv);
    for (size_t i = 0; i < how->n_program; i++)
        argv[i] = how->program[i];
    write_commands(how, u, &commands);
    if (pwrite(input, commands.ptr, commands.len, 0) == (ssize_t)commands.len)
        err = spawn(argv, make_environment(u, &arena), input, output, ret);
    (void)close(input);
    pr_buf_fini(&commands);
    pr_arena_fini(&arena);
    return err;
}

static int await_program(const char *program, pid_t pid, const atomic_bool *stop, struct pr_buf *reterr)
{
    pr_mono began = pr_clock_now().mono;
    int status = 0;
    pid_t ended;
    while ((ended = waitpid(pid, &status, WNOHANG)) == 0) {
        if (pr_mono_since(pr_clock_now().mono, began) > PROGRAM_MS || (stop != NULL && atomic_load(stop))) {
            (void)kill(pid, SIGKILL);
            (void)waitpid(pid, &status, 0);
            pr_buf_printf(reterr, "%s has not ended within %d seconds", program, PROGRAM_MS / 1000);
            return PR_EIO;
        }
        (void)poll(NULL, 0, LOOK_MS);
    }
    if (ended == pid && WIFEXITED(status) && WEXITSTATUS(status) == 0)
        return 0;
    pr_buf_printf(reterr, "%s ended with %s %d", program, WIFSIGNALED(status) ? "signal" : "exit code",
                  WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    return PR_EIO;
}

static void quote_output(int output, struct pr_buf *out)
{
    char text[OUTPUT_SHOWN];
    ssize_t n = pread(output, text, sizeof text, 0);
    for (ssize_t i = 0; i < n; i++)
        if (text[i] < ' ' || text[i] > '~')
            text[i] = ' ';
    if (n > 0)
        pr_buf_printf(out, " (%.*s)", PR_SLICE_ARG(pr_slice_trim(pr_slice(text, (size_t)n))));
}

int pr_sender_zone_update(const struct pr_conf_rotation *how, const struct zone_update *u, struct pr_buf *reterr)
{
    pid_t pid = -1;
    int output = u->quiet ? memfd_create("output", MFD_CLOEXEC) : STDERR_FILENO;
    int err = output < 0 ? errno : start_program(how, u, output, &pid);
    int rc = err == 0 ? await_program(how->program[0], pid, u->stop, reterr) : PR_EIO;
    if (err != 0)
        pr_buf_printf(reterr, "cannot run %s (dkim.rotation.program): %s", how->program[0], strerrordesc_np(err));
    if (u->quiet && output >= 0) {
        if (rc != 0)
            quote_output(output, reterr);
        (void)close(output);
    }
    return rc;
}
