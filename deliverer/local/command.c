/* Runs the commands of users and aliases, and the programs of local.pipes. A command goes to the shell as it was
 * written, and finds the addresses in its environment. A program gets them as arguments, and there is no shell. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "deliverer/local/job.h"

enum { VARIABLES_MAX = 24 };

struct program {
    char **argv, *environment[VARIABLES_MAX];
    size_t n_variables;
    const char *form, *directory, *null_sender;
    bool needs_directory;
};

static void execute(struct local_job *j, const void *data, struct pr_buf *out)
{
    const struct program *p = data;
    char *environment[VARIABLES_MAX];
    sigset_t none;
    int input = memfd_create("message", MFD_CLOEXEC);
    (void)out;
    if (j->order.d.sender.len == 0)
        j->order.d.sender = pr_slice_str(p->null_sender);
    errno = input < 0 ? errno : dlv_agent_write_message(&j->order.d, p->form, input);
    if (errno == 0 && lseek(input, 0, SEEK_SET) == 0 && dup2(input, STDIN_FILENO) >= 0 &&
        dup2(STDOUT_FILENO, STDERR_FILENO) >= 0 && (chdir(p->directory) == 0 || !p->needs_directory)) {
        (void)signal(SIGPIPE, SIG_DFL);
        (void)signal(SIGXFSZ, SIG_DFL);
        (void)sigemptyset(&none);
        (void)sigprocmask(SIG_SETMASK, &none, NULL);
        environ = memcpy(environment, p->environment, sizeof environment);
        (void)execvp(p->argv[0], p->argv);
    }
    (void)dprintf(STDOUT_FILENO, "4.3.5 The program cannot be started: %s", strerror(errno));
    _exit(EX_TEMPFAIL);
}

static void set(struct local_job *j, struct program *p, const char *name, const char *value)
{
    p->environment[p->n_variables++] = pr_arena_printf(&j->arena, "%s=%s", name, value);
}

static void run(struct local_job *j, const struct account *as, struct program *p, const char *name)
{
    uint64_t step = dlv_local_step(j, pr_arena_printf(&j->arena, "command of %u", as->uid), pr_slice_str(name));
    set(j, p, "PATH", "/usr/bin:/bin");
    set(j, p, "LANG", "C");
    if (step != 0 && dlv_local_may_deliver(j, as) && dlv_local_take_command_turn(j))
        dlv_local_step_ended(j, step, dlv_local_run(j, as, execute, p, true));
}

void dlv_local_command(struct local_job *j, const struct account *as, const char *command)
{
    static const char *const variables[PR_MACRO_NR] = {
        [PR_MACRO_EXTENSION] = "EXTENSION",
        [PR_MACRO_LOCAL] = "LOCAL",
        [PR_MACRO_DOMAIN] = "DOMAIN",
        [PR_MACRO_RECIPIENT] = "RECIPIENT",
        [PR_MACRO_ORIGINAL] = "ORIGINAL_RECIPIENT",
        [PR_MACRO_SENDER] = "SENDER",
        [PR_MACRO_CLIENT_ADDRESS] = "CLIENT_ADDRESS",
        [PR_MACRO_CLIENT_HOSTNAME] = "CLIENT_HOSTNAME",
        [PR_MACRO_CLIENT_HELO] = "CLIENT_HELO",
        [PR_MACRO_CLIENT_PROTOCOL] = "CLIENT_PROTOCOL",
    };
    char *argv[] = {pr_arena_printf(&j->arena, "/bin/sh"), pr_arena_printf(&j->arena, "-c"),
                    pr_arena_printf(&j->arena, "%s", command), NULL};
    struct program p = {.argv = argv, .form = "FROD", .directory = as->home};
    const char *user = dlv_local_tame(j, j->macros.of[PR_MACRO_USER], "");
    for (size_t i = 0; i < PR_MACRO_NR; i++)
        if (variables[i] != NULL && (j->macros.of[i].len > 0 || i == PR_MACRO_SENDER))
            set(j, &p, variables[i], dlv_local_tame(j, j->macros.of[i], ""));
    set(j, &p, "USER", user);
    set(j, &p, "LOGNAME", user);
    set(j, &p, "HOME", as->home);
    set(j, &p, "SHELL", as->shell);
    run(j, as, &p, command);
}

/* Applies the flags u and h. */
static struct pr_slice folded(struct local_job *j, struct pr_slice address, const char *flags)
{
    char *copy = pr_arena_cstr(&j->arena, address);
    for (size_t i = 0, at = pr_slice_rfind(address, '@'); i < address.len; i++)
        if (strchr(flags, i < at ? 'u' : 'h') != NULL)
            copy[i] = pr_lower(copy[i]);
    return pr_slice_str(copy);
}

static struct pr_macros pipe_macros(struct local_job *j, const struct pr_conf_pipe *pipe, struct pr_slice nexthop)
{
    static const enum pr_macro addresses[] = {PR_MACRO_USER, PR_MACRO_EXTENSION, PR_MACRO_MAILBOX, PR_MACRO_RECIPIENT,
                                              PR_MACRO_ORIGINAL};
    struct pr_macros m = j->macros;
    m.of[PR_MACRO_NEXTHOP] = nexthop.len > 0 ? nexthop : m.of[PR_MACRO_DOMAIN];
    if (strchr(pipe->flags, 'q') != NULL) {
        m.of[PR_MACRO_SENDER] = j->order.d.sender;
        m.of[PR_MACRO_RECIPIENT] = j->order.d.recipient;
        m.of[PR_MACRO_ORIGINAL] = j->order.d.original;
    }
    if (j->order.d.sender.len == 0)
        m.of[PR_MACRO_SENDER] = pr_slice_str(pipe->null_sender);
    for (size_t i = 0; i < PR_ARRAY_LEN(addresses); i++)
        m.of[addresses[i]] = folded(j, m.of[addresses[i]], pipe->flags);
    if (strchr(pipe->flags, 'h') != NULL) {
        m.of[PR_MACRO_DOMAIN] = pr_slice_str(pr_arena_lower(&j->arena, m.of[PR_MACRO_DOMAIN]));
        m.of[PR_MACRO_NEXTHOP] = pr_slice_str(pr_arena_lower(&j->arena, m.of[PR_MACRO_NEXTHOP]));
    }
    return m;
}

/* NULL: an address would become an option. */
static char **pipe_arguments(struct local_job *j, const struct pr_conf_pipe *pipe, struct pr_slice nexthop)
{
    const struct pr_macros m = pipe_macros(j, pipe, nexthop);
    char **argv = pr_arena_zalloc(&j->arena, (pipe->argv.n + 1) * sizeof *argv);
    for (size_t i = 0; i < pipe->argv.n; i++) {
        struct pr_buf word = {0};
        (void)pr_macros_expand(&m, pr_slice_str(pipe->argv.names[i]), &word);
        argv[i] = pr_arena_take_cstr(&j->arena, &word);
        if (argv[i][0] == '-' && pipe->argv.names[i][0] != '-')
            return NULL;
    }
    return argv;
}

void dlv_local_pipe(struct local_job *j, struct pr_slice hop)
{
    struct pr_slice nexthop;
    struct account as;
    const struct pr_conf_pipe *pipe = pr_config_pipe(j->host->config, hop, &nexthop);
    if (pipe == NULL)
        dlv_local_say(j, "4.3.5", "local.pipes has no %.*s", PR_SLICE_ARG(hop));
    if (pipe == NULL || job_only_asks(j) || (strchr(pipe->flags, 'D') != NULL && !dlv_local_is_new(j)))
        return;
    if (pipe->timeout_ms > 0)
        j->deadline_ms = pr_clock_now().mono.ms + pipe->timeout_ms;
    struct program p = {.argv = pipe_arguments(j, pipe, nexthop),
                        .form = pr_arena_printf(&j->arena, "%s%s", pipe->flags, pipe->crlf ? "\r" : ""),
                        .directory = pipe->directory != NULL ? pipe->directory : "/",
                        .null_sender = pipe->null_sender,
                        .needs_directory = true};
    if (p.argv == NULL)
        dlv_local_say(j, "5.1.3", "An address that begins with a hyphen cannot be given to a program");
    else if (pipe->size_bytes > 0 && j->order.d.size > pipe->size_bytes)
        dlv_local_say(j, "5.2.3", "The message is too large");
    else if (dlv_local_need_account(j, pipe->user, 0, &as))
        run(j, &as, &p, pipe->name);
}
