/* Gives a message to a program, on its standard input. There is no shell, and the program inherits nothing of the deliverer but its user. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/arena.h"
#include "common/mail/reply.h"
#include "common/sys/clock.h"
#include "deliverer/agent/delivery.h"

enum { LOOK_MS = 20 };

static bool check(const struct agent_delivery *d, struct pr_buf *out)
{
    struct pr_buf filled = {0};
    bool good = true;
    for (char **a = d->o->arguments; *a != NULL && good; a++) {
        pr_buf_clear(&filled);
        dlv_agent_fill(d, pr_slice_str(*a), &filled);
        good = (*a)[0] == '-' || !pr_slice_starts(pr_buf_slice(&filled), PR_SLICE_LIT("-"));
    }
    if (!good)
        dlv_agent_say(out, "5.1.3", "An address that begins with a hyphen cannot be given to a program");
    pr_buf_fini(&filled);
    return good;
}

static char *filled(const struct agent_delivery *d, struct pr_arena *arena, const char *pattern, struct pr_slice rest)
{
    struct pr_buf b = {0};
    dlv_agent_fill(d, pr_slice_str(pattern), &b);
    pr_buf_add(&b, rest);
    return pr_arena_take_cstr(arena, &b);
}

/* In the child. If the program cannot be started, says why on its output and ends with a temporary failure. */
static _Noreturn void become(const struct agent_delivery *d, int input, int output)
{
    const struct pr_slice none = PR_SLICE_LIT("");
    struct pr_arena arena = {0};
    size_t n = 0;
    while (d->o->arguments[n] != NULL)
        n++;
    char **argv = pr_arena_zalloc(&arena, (n + 2) * sizeof *argv);
    argv[0] = pr_arena_cstr(&arena, pr_slice_str(d->o->target));
    for (size_t i = 0; i < n; i++)
        argv[i + 1] = filled(d, &arena, d->o->arguments[i], none);
    char *const environment[] = {filled(d, &arena, "PATH=/usr/local/bin:/usr/bin:/bin", none),
                                 filled(d, &arena, "SENDER=", d->sender),
                                 filled(d, &arena, "RECIPIENT=", d->recipient),
                                 filled(d, &arena, "LOCAL=%u", none),
                                 filled(d, &arena, "EXTENSION=%e", none),
                                 filled(d, &arena, "DOMAIN=%d", none),
                                 filled(d, &arena, "QUEUE_ID=%i", none),
                                 filled(d, &arena, "CLIENT_ADDRESS=", d->client_address),
                                 NULL};
    const struct rlimit no_core = {0, 0}, memory = {d->o->memory_bytes, d->o->memory_bytes};
    const int ignored[] = {SIGPIPE, SIGXFSZ, SIGTERM};
    for (size_t i = 0; i < PR_ARRAY_LEN(ignored); i++)
        (void)signal(ignored[i], SIG_DFL);
    (void)umask(077);
    if (dup2(output, STDOUT_FILENO) >= 0 && dup2(output, STDERR_FILENO) >= 0 && dup2(input, STDIN_FILENO) >= 0 && setpgid(0, 0) == 0 &&
        chdir("/") == 0 && setrlimit(RLIMIT_CORE, &no_core) == 0 && (d->o->memory_bytes == 0 || setrlimit(RLIMIT_AS, &memory) == 0))
        (void)execve(argv[0], argv, environment);
    (void)dprintf(output, "4.3.5 The program cannot be started: %s", strerror(errno));
    _exit(EX_TEMPFAIL);
}

/* Keeps the beginning. Returns what read does. */
static ssize_t read_output(int output, size_t most, struct pr_buf *said)
{
    char bytes[16384];
    ssize_t n = read(output, bytes, sizeof bytes);
    if (n > 0)
        pr_buf_add(said, pr_slice_head(pr_slice(bytes, (size_t)n), most - said->len));
    return n;
}

/* The end of its output says nothing: children that it leaves behind may keep that open. */
bool dlv_agent_await(pid_t child, int output, uint64_t timeout_ms, size_t most, struct pr_buf *said, int *ret_status)
{
    uint64_t deadline = pr_clock_now().mono.ms + timeout_ms;
    int pause_ms = LOOK_MS;
    struct pollfd p = {.fd = output, .events = POLLIN};
    while (waitpid(child, ret_status, WNOHANG) != child) {
        if (pr_clock_now().mono.ms >= deadline) {
            (void)kill(-child, SIGKILL);
            (void)kill(child, SIGKILL);
            (void)waitpid(child, ret_status, 0);
            return false;
        }
        pause_ms = PR_MIN(pause_ms + 1, LOOK_MS);
        if (poll(&p, 1, pause_ms) > 0 && read_output(output, most, said) == 0) {
            p.fd = -1;
            pause_ms = 0; /* most end now */
        }
    }
    while (said->len < most && poll(&p, 1, 0) > 0 && read_output(output, most, said) > 0)
        continue;
    return true;
}

/* Only exit codes that speak of the message or its recipient return it. Mistakes of the operator and crashes keep it waiting. */
static const char *status_of(int code)
{
    switch (code) {
    case EX_DATAERR: return "5.6.0";
    case EX_NOUSER: return "5.1.1";
    case EX_NOHOST: return "5.1.2";
    case EX_UNAVAILABLE: return "5.3.0";
    case EX_NOPERM: return "5.7.0";
    case EX_CANTCREAT: return "4.2.0";
    case EX_CONFIG: return "4.3.5";
    default: return "4.3.0";
    }
}

void dlv_agent_judge(int status, struct pr_slice said, struct pr_buf *out)
{
    char own[16];
    size_t n = PR_MAX(pr_mail_enhanced_status(450, said), pr_mail_enhanced_status(550, said));
    const char *colon = said.len > 0 ? ": " : "";
    (void)snprintf(own, sizeof own, "%.*s", PR_SLICE_ARG(pr_slice_head(said, n)));
    if (WIFSIGNALED(status))
        dlv_agent_say(out, "4.3.0", "The program ended by signal %d%s%.*s", WTERMSIG(status), colon, PR_SLICE_ARG(said));
    else if (WEXITSTATUS(status) == EX_OK)
        dlv_agent_say(out, "2.0.0", "Delivered to the program%s%.*s", colon, PR_SLICE_ARG(said));
    else if (n > 0)
        dlv_agent_say(out, own, "%.*s", PR_SLICE_ARG(pr_slice_trim(pr_slice_from(said, n))));
    else
        dlv_agent_say(out, status_of(WEXITSTATUS(status)), "The program ended with code %d%s%.*s", WEXITSTATUS(status), colon, PR_SLICE_ARG(said));
}

static void deliver(const struct agent_delivery *d, struct pr_buf *out)
{
    struct pr_buf said = {0};
    int output[2] = {-1, -1}, status = 0, input = memfd_create("message", MFD_CLOEXEC);
    int error = input < 0 ? errno : dlv_agent_write_message(d, AGENT_FORM_MAILDIR, input);
    pid_t child = -1;
    if (error == 0 && (lseek(input, 0, SEEK_SET) != 0 || pipe2(output, O_CLOEXEC) != 0 || (child = fork()) < 0))
        error = errno;
    if (child == 0)
        become(d, input, output[1]);
    if (output[1] >= 0)
        (void)close(output[1]);
    if (error != 0)
        dlv_agent_say(out, "4.3.0", "The program cannot be started: %s", strerror(error));
    else if (dlv_agent_await(child, output[0], d->o->timeout_ms, AGENT_OUTPUT_KEPT, &said, &status))
        dlv_agent_judge(status, pr_buf_slice(&said), out);
    else
        dlv_agent_say(out, "4.3.0", "The program did not end in time, and was killed");
    if (output[0] >= 0)
        (void)close(output[0]);
    if (input >= 0)
        (void)close(input);
    pr_buf_fini(&said);
}

const struct agent_ops dlv_agent_program = {.check = check, .deliver = deliver};
