#include "common/sys/broker.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "common/sys/pass_fd.h"

static struct {
    pthread_mutex_t asking;
    int fd;
    uid_t owner;
} broker = {.asking = PTHREAD_MUTEX_INITIALIZER, .fd = -1};

void pr_broker_use(int fd, uid_t owner)
{
    if (broker.fd >= 0)
        (void)close(broker.fd);
    broker.fd = fd;
    broker.owner = owner;
}

bool pr_brokered(void) { return broker.fd >= 0; }

uid_t pr_files_owner(void) { return pr_brokered() ? broker.owner : geteuid(); }

/* Returns an errno or 0. */
static int receive(int socket, int *ret_fd)
{
    int error;
    ssize_t n = pr_fd_receive(socket, &error, sizeof error, ret_fd);
    return n > 0 ? error : n < 0 ? errno : EPIPE;
}

int pr_broker_ask(enum pr_broker_op op, const char *path, int flags)
{
    struct pr_broker_request request = {.op = op, .flags = flags};
    int error = EACCES, result_socket = -1, fd = -1;
    if (pr_brokered() && snprintf(request.path, sizeof request.path, "%s", path) < (int)sizeof request.path) {
        pthread_mutex_lock(&broker.asking);
        bool sent = pr_fd_send(broker.fd, pr_slice(&request, sizeof request), -1) > 0;
        error = sent ? receive(broker.fd, &result_socket) : errno;
        pthread_mutex_unlock(&broker.asking);
    }
    if (result_socket >= 0) {
        error = receive(result_socket, &fd);
        (void)close(result_socket);
    }
    errno = error;
    return error != 0 ? -1 : fd >= 0 ? fd : 0;
}

/* EPERM comes from a sticky directory. */
static bool ask_broker(int result) { return result < 0 && (errno == EACCES || errno == EPERM) && pr_brokered(); }

int pr_open(const char *path, int flags, mode_t mode)
{
    int fd = open(path, flags, mode);
    bool lacks_folder = fd < 0 && errno == ENOENT && (flags & O_CREAT) != 0; /* only the broker may make it */
    return ask_broker(fd) || (lacks_folder && pr_brokered()) ? pr_broker_ask(PR_BROKER_OPEN, path, flags) : fd;
}

DIR *pr_opendir(const char *path)
{
    DIR *dir = opendir(path);
    if (dir != NULL || !ask_broker(-1))
        return dir;
    int fd = pr_broker_ask(PR_BROKER_OPEN, path, O_RDONLY);
    if (fd >= 0 && (dir = fdopendir(fd)) == NULL)
        (void)close(fd);
    return dir;
}

int pr_stat(const char *path, struct stat *ret)
{
    int rc = stat(path, ret);
    if (!ask_broker(rc))
        return rc;
    int fd = pr_broker_ask(PR_BROKER_OPEN, path, O_PATH);
    if (fd < 0)
        return -1;
    rc = fstat(fd, ret);
    (void)close(fd);
    return rc;
}

int pr_unlink(const char *path)
{
    int rc = unlink(path);
    return ask_broker(rc) ? pr_broker_ask(PR_BROKER_UNLINK, path, 0) : rc;
}

bool pr_readable(const char *path)
{
    int rc = access(path, R_OK);
    if (!ask_broker(rc))
        return rc == 0;
    int fd = pr_broker_ask(PR_BROKER_OPEN, path, O_RDONLY);
    return fd >= 0 && close(fd) == 0;
}

bool pr_withheld(const char *path)
{
    int before = errno;
    bool withheld = pr_brokered() && pr_broker_ask(PR_BROKER_KNOWS, path, 0) != 0 && errno == EACCES;
    errno = before;
    return withheld;
}
