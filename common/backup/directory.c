/* directory.c - objects as files. Each is written in the folder .partial and then renamed. The top directory is never
 * created: if it is missing, a mount may have failed, and the backups would stay on this machine.
 *
 * Root may work here, in folders of the daemons' user. So no link below the top is followed. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/backup/medium.h"
#include "common/base/alloc.h"
#include "common/sys/clock.h"
#include "common/sys/file.h"

#define PARTIAL ".partial"

enum { FOLDER = O_RDONLY | O_DIRECTORY | O_CLOEXEC, ABANDONED_S = 3600 };

static int open_directory(const struct pr_conf_backup *c, const _Atomic bool *stop, void **ret, struct pr_buf *why)
{
    (void)stop, (void)why;
    *ret = pr_strdup(c->to);
    return 0;
}

static void close_directory(void *self) { pr_free(self); }

/* Keeps errno. */
static void drop(int fd)
{
    int err = errno;
    if (fd >= 0)
        (void)close(fd);
    errno = err;
}

static int failure(struct pr_buf *why)
{
    pr_buf_str(why, strerrordesc_np(errno));
    return PR_EIO;
}

static int open_top(const char *path, struct pr_buf *why)
{
    int fd = open(path, FOLDER);
    if (fd < 0 && errno == ENOENT)
        pr_buf_str(why, "there is no such directory: mount it, or create it for the daemons' user");
    else if (fd < 0)
        (void)failure(why);
    return fd;
}

static bool inherit_owner(int parent, int fd)
{
    struct stat st;
    return geteuid() != 0 || (fstat(parent, &st) == 0 && fchown(fd, st.st_uid, st.st_gid) == 0);
}

/* Opens the folder that the name is in. -1: see errno. */
static int descend(int top, const char *name, bool create)
{
    char part[STORAGE_NAME_MAX + 1];
    int at = openat(top, ".", FOLDER);
    for (const char *end; at >= 0 && (end = strchr(name, '/')) != NULL; name = end + 1) {
        (void)snprintf(part, sizeof part, "%.*s", (int)(end - name), name);
        bool made = create && mkdirat(at, part, 0700) == 0;
        int next = create && !made && errno != EEXIST ? -1 : openat(at, part, FOLDER | O_NOFOLLOW);
        if (made && next >= 0 && (!inherit_owner(at, next) || fsync(at) != 0)) {
            drop(next);
            next = -1;
        }
        drop(at);
        at = next;
    }
    return at;
}

static const char *last_part(const char *name)
{
    const char *slash = strrchr(name, '/');
    return slash == NULL ? name : slash + 1;
}

/* `now` comes from the same file system, whose clock may differ from ours. */
static void sweep(int partial, time_t now)
{
    struct stat st;
    int fd = openat(partial, ".", FOLDER);
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    for (struct dirent *e; d != NULL && (e = readdir(d)) != NULL;)
        if (fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(st.st_mode) &&
            st.st_mtime < now - ABANDONED_S)
            (void)unlinkat(fd, e->d_name, 0);
    if (d != NULL)
        (void)closedir(d);
    else
        drop(fd);
}

static int put_file(void *self, const char *name, struct pr_slice stored, struct pr_buf *why)
{
    char temporary[17];
    struct stat st;
    int top = open_top(self, why);
    if (top < 0)
        return PR_EIO;
    (void)snprintf(temporary, sizeof temporary, "%016" PRIx64, pr_random_seed());
    int partial = descend(top, PARTIAL "/", true);
    int fd = partial < 0 ? -1 : openat(partial, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd >= 0 && fstat(fd, &st) == 0)
        sweep(partial, st.st_mtime);
    bool written = fd >= 0 && inherit_owner(partial, fd) && pr_file_write(fd, stored) == 0 && fsync(fd) == 0;
    int folder = written ? descend(top, name, true) : -1;
    bool done = folder >= 0 && renameat(partial, temporary, folder, last_part(name)) == 0 && fsync(folder) == 0;
    int rc = done ? 0 : failure(why);
    if (!done && fd >= 0)
        (void)unlinkat(partial, temporary, 0);
    drop(folder);
    drop(fd);
    drop(partial);
    drop(top);
    return rc;
}

static int get_file(void *self, const char *name, struct pr_buf *out, struct pr_buf *why)
{
    int top = open_top(self, why);
    if (top < 0)
        return PR_EIO;
    int folder = descend(top, name, false);
    int fd = folder < 0 ? -1 : openat(folder, last_part(name), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd >= 0)
        errno = pr_file_read_fd(fd, STORED_MAX, out);
    int rc = errno == ENOENT ? PR_ENOTFOUND : 0;
    if (errno != 0 && errno != ENOENT)
        rc = failure(why);
    drop(fd);
    drop(folder);
    drop(top);
    return rc;
}

static int unlink_below(int top, const char *name, int flags)
{
    int folder = descend(top, name, false);
    int rc = folder < 0 ? -1 : unlinkat(folder, last_part(name), flags);
    drop(folder);
    return rc;
}

static int remove_file(void *self, const char *name, struct pr_buf *why)
{
    int top = open_top(self, why);
    if (top < 0)
        return PR_EIO;
    int rc = unlink_below(top, name, 0) == 0 || errno == ENOENT ? 0 : failure(why);
    char *folder = pr_strdup(name);
    for (char *slash; (slash = strrchr(folder, '/')) != NULL;) {
        *slash = '\0';
        if (unlink_below(top, folder, AT_REMOVEDIR) != 0)
            break;
    }
    pr_free(folder);
    drop(top);
    return rc;
}

/* Takes the descriptor, which may be -1 with errno. What vanishes meanwhile is no error. */
static int walk(int fd, struct pr_buf *path, struct storage_names *out, struct pr_buf *why)
{
    struct stat st;
    DIR *d = fd < 0 ? NULL : fdopendir(fd);
    if (d == NULL) {
        drop(fd);
        return errno == ENOENT ? 0 : failure(why);
    }
    const size_t len = path->len;
    int rc = 0;
    for (struct dirent *e; rc == 0;) {
        errno = 0;
        if ((e = readdir(d)) == NULL) {
            rc = errno == 0 ? 0 : failure(why);
            break;
        }
        path->len = len;
        pr_buf_str(path, e->d_name);
        if (e->d_name[0] == '.' || path->len > STORAGE_NAME_MAX)
            continue;
        if (fstatat(fd, e->d_name, &st, AT_SYMLINK_NOFOLLOW) != 0) {
            rc = errno == ENOENT ? 0 : failure(why);
        } else if (S_ISDIR(st.st_mode)) {
            pr_buf_char(path, '/');
            rc = walk(openat(fd, e->d_name, FOLDER | O_NOFOLLOW), path, out, why);
        } else if (S_ISREG(st.st_mode)) {
            pr_storage_names_add(out, pr_buf_slice(path));
        }
    }
    (void)closedir(d);
    return rc;
}

static int list_files(void *self, const char *folder, struct storage_names *out, struct pr_buf *why)
{
    struct pr_buf path = {0};
    int top = open_top(self, why);
    if (top < 0)
        return PR_EIO;
    pr_buf_str(&path, folder);
    int rc = walk(descend(top, folder, false), &path, out, why);
    pr_buf_fini(&path);
    drop(top);
    return rc;
}

const struct medium pr_medium_directory = {.open = open_directory,
                                           .close = close_directory,
                                           .put = put_file,
                                           .get = get_file,
                                           .remove = remove_file,
                                           .list = list_files};
