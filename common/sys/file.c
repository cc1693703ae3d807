#include "common/sys/file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/sys/broker.h"

enum { PIECE = 4096 };

int pr_file_read_fd(int fd, size_t max, struct pr_buf *out)
{
    struct stat st;
    size_t start = out->len;
    if (fstat(fd, &st) != 0)
        return errno;
    if (!S_ISREG(st.st_mode))
        return EINVAL;
    if ((uint64_t)st.st_size > max)
        return EFBIG;
    (void)pr_buf_reserve(out, (size_t)st.st_size + PIECE);
    for (;;) {
        char *to = pr_buf_reserve(out, PIECE / 2); /* the file may have grown since fstat, and files in /proc report size 0 */
        ssize_t n = read(fd, to, out->cap - out->len);
        if (n == 0)
            return 0;
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return errno;
        out->len += (size_t)n;
        if (out->len - start > max)
            return EFBIG;
    }
}

int pr_file_read(const char *path, size_t max, struct pr_buf *out)
{
    int fd = pr_open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0);
    if (fd < 0)
        return errno;
    int rc = pr_file_read_fd(fd, max, out);
    (void)close(fd);
    return rc;
}

int pr_file_read_text_fd(int fd, size_t max, struct pr_buf *out, struct pr_text_fault *reterr_fault)
{
    int rc = pr_file_read_fd(fd, max, out);
    return rc != 0 ? rc : pr_text_open_buf(out, reterr_fault) == 0 ? 0 : EILSEQ;
}

int pr_file_read_text(const char *path, size_t max, struct pr_buf *out, struct pr_text_fault *reterr_fault)
{
    int rc = pr_file_read(path, max, out);
    return rc != 0 ? rc : pr_text_open_buf(out, reterr_fault) == 0 ? 0 : EILSEQ;
}

int pr_file_write(int fd, struct pr_slice bytes)
{
    while (bytes.len > 0) {
        ssize_t n = write(fd, bytes.ptr, bytes.len);
        if (n < 0 && errno != EINTR)
            return errno;
        bytes = pr_slice_from(bytes, n < 0 ? 0 : (size_t)n);
    }
    return 0;
}

int pr_file_sync_dir(const char *dir)
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int err = fsync(fd) == 0 ? 0 : errno;
    (void)close(fd);
    return err == 0 ? 0 : (errno = err);
}

int pr_file_replace(const char *dir, const char *name, unsigned mode, struct pr_slice bytes)
{
    struct pr_buf from = {0}, to = {0};
    pr_buf_printf(&from, "%s/%s.new", dir, name);
    pr_buf_printf(&to, "%s/%s", dir, name);
    int fd = pr_brokered() ? pr_broker_ask(PR_BROKER_BEGIN, pr_buf_cstr(&to), (int)mode)
                           : open(pr_buf_cstr(&from), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode);
    int err = fd >= 0 && pr_file_write(fd, bytes) == 0 && fsync(fd) == 0 ? 0 : errno;
    if (fd >= 0 && close(fd) != 0 && err == 0)
        err = errno;
    if (err == 0 && pr_brokered())
        err = pr_broker_ask(PR_BROKER_COMMIT, pr_buf_cstr(&to), 0) == 0 ? 0 : errno;
    else if (err == 0)
        err = rename(pr_buf_cstr(&from), pr_buf_cstr(&to)) == 0 ? pr_file_sync_dir(dir) : errno;
    pr_buf_fini(&from);
    pr_buf_fini(&to);
    return err;
}

char *pr_file_dir_of(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash == NULL ? pr_strdup(".") : pr_strndup(path, slash == path ? 1 : (size_t)(slash - path));
}

int pr_file_dir_empty(const char *dir, bool mount_point)
{
    DIR *d = opendir(dir);
    bool empty = true;
    if (d == NULL)
        return errno;
    for (const struct dirent *e; empty && (e = readdir(d)) != NULL;)
        empty = mount_point ? e->d_name[0] == '.' || strcmp(e->d_name, "lost+found") == 0
                            : strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0;
    (void)closedir(d);
    return empty ? 0 : ENOTEMPTY;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st;
    (void)type;
    (void)at;
    return remove(path);
}

int pr_file_remove_tree(const char *path)
{
    enum { DESCRIPTORS = 16 };
    return nftw(path, remove_one, DESCRIPTORS, FTW_DEPTH | FTW_PHYS) == 0 ? 0 : errno;
}
