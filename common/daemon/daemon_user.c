/* separate_users: an ingress or deliverer starts its broker and changes to the user of its role, before it reads its
 * configuration. So it never has another role's secret in its memory. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/daemon/broker_process.h"
#include "common/daemon/daemon_internal.h"
#include "common/sys/broker.h"
#include "common/sys/rights.h"

static bool has_own_user(const struct pr_daemon *d, struct pr_role_user *ret)
{
    return d->seat == NULL && !d->options.check && d->ops->reader != PR_CONF_BY_SCHEDULER && geteuid() != 0 &&
           pr_rights_held(PR_RIGHT_CHANGE_USER) && pr_role_user_find(geteuid(), pr_daemon_role(d), ret);
}

/* It outlasts the signals that stop the daemon, which needs its files until the end. */
static void be_broker(const struct pr_daemon *d, int socket)
{
    static const int ignored[] = {SIGHUP, SIGINT, SIGTERM};
    for (size_t i = 0; i < PR_ARRAY_LEN(ignored); i++)
        (void)signal(ignored[i], SIG_IGN);
    (void)prctl(PR_SET_NAME, "postrider-files");
    if (prctl(PR_SET_DUMPABLE, 0) == 0 && pr_rights_end_supervising())
        pr_broker_serve(socket, d->ops, d->options.config);
    _exit(EXIT_FAILURE);
}

static pid_t start_broker(const struct pr_daemon *d)
{
    int ends[2];
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0)
        return -1;
    pid_t pid = fork();
    (void)close(ends[pid == 0 ? 0 : 1]);
    if (pid == 0)
        be_broker(d, ends[1]);
    pr_broker_use(ends[0], geteuid());
    return pid;
}

/* A change of user clears the signal by which the daemon ends with its supervisor. */
static bool change_user(const struct pr_role_user *user)
{
    int at_parents_end = 0;
    (void)prctl(PR_GET_PDEATHSIG, &at_parents_end);
    return pr_role_user_become(user) && pr_rights_keep(PR_RIGHT_LOW_PORTS) && prctl(PR_SET_DUMPABLE, 0) == 0 &&
           prctl(PR_SET_PDEATHSIG, at_parents_end) == 0;
}

static bool fail(const char *what)
{
    (void)fprintf(stderr, "%s: cannot %s: %s (separate_users)\n", program_invocation_short_name, what,
                  strerrordesc_np(errno));
    return false;
}

bool pr_daemon_choose_user(struct pr_daemon *d)
{
    struct pr_role_user user;
    d->user.could_change = has_own_user(d, &user);
    if (d->user.could_change) {
        d->user.broker = start_broker(d);
        if (d->user.broker < 0)
            return fail("start the process that opens its files");
        if (pr_broker_ask(PR_BROKER_LOAD, "", 0) == 0)
            return change_user(&user) || fail("change to its own user");
        pr_broker_use(-1, 0);
        (void)waitpid(d->user.broker, NULL, 0);
    }
    return pr_rights_end_supervising() || fail("give up its rights");
}

bool pr_daemon_protect(const struct pr_daemon *d)
{
    if (!d->config->separate_users)
        return true;
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    errno = EAGAIN; /* the broker has failed, or has read an earlier version of the file */
    return !d->user.could_change || pr_brokered() || fail("change to its own user");
}

/* Only a new start gives the daemon another broker. */
static void on_child_ended(uv_signal_t *s, int signum)
{
    struct pr_daemon *d = s->data;
    (void)signum;
    if (waitpid(d->user.broker, NULL, WNOHANG) != d->user.broker || d->stopping || d->stopped)
        return;
    pr_error(d->log, "broker_ended", PR_S("hint", "the daemon stops, so that it is started again"));
    d->user.broker_ended = true;
    pr_daemon_begin_stop(d);
}

void pr_daemon_watch_broker(struct pr_daemon *d)
{
    if (pr_brokered())
        pr_daemon_start_signal(d, &d->user.sigchld, on_child_ended, SIGCHLD);
}
