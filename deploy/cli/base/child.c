#include "deploy/cli/base/child.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

int cli_child_start(struct cli *c, int (*run)(struct cli *c), bool with_errors, struct cli_child *ret)
{
    int fds[2];
    *ret = (struct cli_child){.pid = -1};
    if (pipe(fds) != 0)
        return cli_fail(CLI_FAILED, "no pipe: %s", strerrordesc_np(errno));
    (void)fflush(NULL);
    ret->pid = fork();
    if (ret->pid == 0) {
        (void)close(fds[0]);
        (void)dup2(fds[1], STDOUT_FILENO);
        if (with_errors)
            (void)dup2(fds[1], STDERR_FILENO);
        (void)close(fds[1]);
        exit(run(c));
    }
    int error = errno;
    (void)close(fds[1]);
    if (ret->pid > 0 && (ret->out = fdopen(fds[0], "r")) != NULL)
        return CLI_OK;
    (void)close(fds[0]);
    return cli_fail(CLI_FAILED, "cannot start another process: %s", strerrordesc_np(ret->pid > 0 ? errno : error));
}

int cli_child_end(struct cli_child *child)
{
    int status = 0;
    (void)fclose(child->out);
    return waitpid(child->pid, &status, 0) == child->pid && WIFEXITED(status) ? WEXITSTATUS(status) : CLI_FAILED;
}
