#include "common/daemon/broker_process.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/conf/joined.h"
#include "common/daemon/daemon_internal.h"
#include "common/daemon/grants.h"
#include "common/mailauth/dkim/key.h"
#include "common/net/bus/bus_roles.h"
#include "common/sys/broker.h"
#include "common/sys/file.h"
#include "common/sys/pass_fd.h"
#include "common/sys/thread.h"
#include "common/sys/unix_path.h"

enum { TASKS_MAX = 256 };

struct broker {
    const struct pr_daemon_ops *ops;
    const char *config_path;
    pthread_mutex_t loading;
    struct pr_config *first, *latest; /* under that lock; latest is NULL after a load that has failed */
    sem_t free_tasks;
    struct pr_grants grants;
};

/* One request, on a thread of its own. */
struct task {
    struct broker *broker;
    struct pr_broker_request request;
    int result_socket;
    struct pr_arena arena;
};

/* The functions below return a descriptor or 0, or else -1 with errno. */

static int refuse(int error)
{
    errno = error;
    return -1;
}

/* A reload changes no directory, so those of the start count. */
static int prepare_files(const struct broker *b)
{
    if (b->first == NULL || b->latest == NULL)
        return refuse(EINVAL);
    (void)!pr_joined_recover(b->first);
    (void)!pr_joined_mirror(b->first);
    if (b->ops->prepare_files != NULL)
        b->ops->prepare_files(b->latest);
    return 0;
}

/* Only the first load writes anything, because the daemon may refuse a later one. */
static int load(struct broker *b)
{
    struct pr_config *c = NULL;
    const int rc = pr_grants_load(&b->grants, b->config_path, &c);
    pr_config_unref(b->latest);
    b->latest = rc == 0 ? c : NULL;
    if (rc != 0 || !c->separate_users)
        return refuse(rc != 0 ? EINVAL : ENOTSUP);
    if (b->first != NULL)
        return 0;
    b->first = pr_config_ref(c);
    const bool made = pr_daemon_make_directory(c->data_dir) == 0 && pr_daemon_make_directory(c->runtime_dir) == 0;
    return made ? prepare_files(b) : 0;
}

static int load_in_turn(struct broker *b, int flags)
{
    pthread_mutex_lock(&b->loading);
    int rc = flags == PR_BROKER_ACCEPTED ? prepare_files(b) : load(b), error = errno;
    pthread_mutex_unlock(&b->loading);
    return rc == 0 ? 0 : refuse(error);
}

static const char *directory_of(struct task *t, const char *path)
{
    char *dir = pr_file_dir_of(path);
    const char *kept = pr_arena_cstr(&t->arena, pr_slice_str(dir));
    pr_free(dir);
    return kept;
}

static const char *own_copy(struct task *t, const char *path)
{
    return pr_arena_printf(&t->arena, "%s.%s", path, pr_role_names[t->broker->grants.role]);
}

static const char *newer_copy(struct task *t, const char *path)
{
    const char *copy = own_copy(t, path);
    struct stat own, shared;
    if (stat(copy, &own) != 0)
        return path;
    return stat(path, &shared) != 0 || own.st_mtime >= shared.st_mtime ? copy : path;
}

static int open_to_write(struct task *t, const char *path, int flags, mode_t mode)
{
    (void)mkdir(directory_of(t, path), 0700);
    return open(path, (flags & (O_ACCMODE | O_CREAT | O_EXCL | O_TRUNC)) | O_NOFOLLOW, mode & 0640);
}

static int open_granted(struct task *t, enum pr_grant grant, const char *path, int flags)
{
    if ((flags & (O_ACCMODE | O_CREAT | O_TRUNC)) != O_RDONLY)
        return grant == PR_GRANT_WRITE ? open_to_write(t, path, flags, 0600) : refuse(EACCES);
    if (grant == PR_GRANT_BUS)
        return pr_bus_open_role_directory(path);
    return open(grant == PR_GRANT_COPY ? newer_copy(t, path) : path, (flags & O_PATH) | O_NONBLOCK | O_NOCTTY);
}

static int bind_socket(const char *path, mode_t mode)
{
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    const char *why;
    int rc = pr_unix_path_prepare(path, &why);
    if (rc != 0)
        return refuse(rc == PR_EEXIST ? EADDRINUSE : rc == PR_EINVAL ? ENAMETOOLONG : errno);
    memcpy(a.sun_path, path, strlen(path));
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
    /* The file starts with the socket's mode. umask would affect the other threads. In a folder that the role
     * can write, the path may be a link by now. */
    bool bound = fd >= 0 && fchmod(fd, 0600) == 0 && bind(fd, (const struct sockaddr *)&a, sizeof a) == 0;
    int error = bound && fchmodat(AT_FDCWD, path, mode, AT_SYMLINK_NOFOLLOW) == 0 ? 0 : errno;
    if (error != 0 && fd >= 0)
        (void)close(fd);
    return error == 0 ? fd : refuse(error);
}

static int replace(struct task *t, const struct pr_broker_request *r, const char *path)
{
    const char *next = pr_arena_printf(&t->arena, "%s.new", path);
    if (r->op == PR_BROKER_BEGIN)
        return open_to_write(t, next, O_WRONLY | O_CREAT | O_TRUNC, (mode_t)r->flags);
    return rename(next, path) == 0 && pr_file_sync_dir(directory_of(t, path)) == 0 ? 0 : -1;
}

static int file_with(struct pr_slice text)
{
    int fd = memfd_create("answer", 0);
    if (fd < 0 || pwrite(fd, text.ptr, text.len, 0) == (ssize_t)text.len)
        return fd;
    (void)close(fd);
    return refuse(EIO);
}

static int dkim_record(const char *path)
{
    struct dkim_key *key = NULL;
    struct pr_buf record = {0};
    const char *why;
    bool known = pr_dkim_key_load(path, &key, &why) == 0 && pr_dkim_key_record(key, &record) == 0;
    int fd = known ? file_with(pr_buf_slice(&record)) : -1;
    pr_dkim_key_free(key);
    pr_buf_fini(&record);
    return fd >= 0 ? fd : refuse(EINVAL);
}

static int carry_out(struct task *t, const struct pr_broker_request *r)
{
    const char *path = r->path;
    enum pr_grant grant = pr_grants_find(&t->broker->grants, path);
    bool is_socket = grant == PR_GRANT_SOCKET || grant == PR_GRANT_PUBLIC_SOCKET;
    if (r->op == PR_BROKER_LOAD)
        return load_in_turn(t->broker, r->flags);
    if (r->op == PR_BROKER_KNOWS && grant != PR_GRANT_NONE)
        return 0;
    if (r->op == PR_BROKER_OPEN && grant != PR_GRANT_NONE && !is_socket)
        return open_granted(t, grant, path, r->flags);
    if (r->op == PR_BROKER_BIND && is_socket)
        return bind_socket(path, grant == PR_GRANT_SOCKET ? 0660 : 0666);
    if ((r->op == PR_BROKER_BEGIN || r->op == PR_BROKER_COMMIT) && (grant == PR_GRANT_WRITE || grant == PR_GRANT_COPY))
        return replace(t, r, grant == PR_GRANT_COPY ? own_copy(t, path) : path);
    if (r->op == PR_BROKER_UNLINK && (grant == PR_GRANT_WRITE || is_socket))
        return unlink(path);
    if (r->op == PR_BROKER_DKIM_RECORD && pr_grants_has_dkim_record(&t->broker->grants, path))
        return dkim_record(path);
    return refuse(EACCES);
}

/* Closes fd. */
static void answer(int socket, int error, int fd)
{
    (void)pr_fd_send(socket, pr_slice(&error, sizeof error), fd);
    if (fd >= 0)
        (void)close(fd);
}

static void *run_task(void *data)
{
    struct task *t = data;
    const enum pr_broker_op op = t->request.op;
    int fd = carry_out(t, &t->request);
    bool returns_fd =
        op == PR_BROKER_OPEN || op == PR_BROKER_BIND || op == PR_BROKER_BEGIN || op == PR_BROKER_DKIM_RECORD;
    answer(t->result_socket, fd < 0 ? errno : 0, returns_fd ? fd : -1);
    (void)close(t->result_socket);
    (void)sem_post(&t->broker->free_tasks);
    pr_arena_fini(&t->arena);
    pr_free(t);
    return NULL;
}

/* Returns the daemon's end of the socket for the result. */
static int start_task(struct broker *b, const struct pr_broker_request *r)
{
    int ends[2];
    pthread_t thread;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0)
        return -1;
    while (sem_wait(&b->free_tasks) != 0)
        continue;
    struct task *t = pr_memdup(&(struct task){.broker = b, .request = *r, .result_socket = ends[0]}, sizeof *t);
    if (pr_thread_start(&thread, NULL, run_task, t) == 0)
        (void)pthread_detach(thread);
    else
        (void)run_task(t);
    return ends[1];
}

void pr_broker_serve(int socket, const struct pr_daemon_ops *ops, const char *config_path)
{
    struct broker b = {.ops = ops, .config_path = config_path, .loading = PTHREAD_MUTEX_INITIALIZER};
    struct pr_broker_request r;
    (void)sem_init(&b.free_tasks, 0, TASKS_MAX);
    pr_grants_init(&b.grants, ops->reader);
    while (recv(socket, &r, sizeof r, 0) == sizeof r) {
        r.path[sizeof r.path - 1] = '\0';
        int fd = start_task(&b, &r);
        answer(socket, fd < 0 ? errno : 0, fd);
    }
    _exit(EXIT_SUCCESS); /* without waiting for a task that hangs */
}
