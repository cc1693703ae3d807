/* disk_file.c - file operations: direct writes, syncing, renaming, removing. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/base/assert.h"
#include "scheduler/storage/raftlog/disk_internal.h"

char *pr_disk_alloc_blocks(size_t blocks)
{
    void *p = mmap(NULL, blocks * DISK_BLOCK, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    pr_assert(p != MAP_FAILED);
    return p;
}

char *pr_disk_alloc_huge(void)
{
    const size_t size = (size_t)DISK_HUGE_BLOCKS * DISK_BLOCK;
    char *room = pr_disk_alloc_blocks(2 * DISK_HUGE_BLOCKS);
    size_t skip = (size - (uintptr_t)room % size) % size;
    if (skip > 0)
        (void)munmap(room, skip);
    (void)munmap(room + skip + size, size - skip);
    (void)madvise(room + skip, size, MADV_HUGEPAGE); /* without it, it is memory like other */
    return room + skip;
}

void pr_disk_free_blocks(char *p, size_t blocks) { (void)munmap(p, blocks * DISK_BLOCK); }

int pr_disk_open_file(const char *path, int flags, int *ret_fd)
{
    int fd = open(path, O_RDWR | O_CLOEXEC | O_DIRECT | flags, 0600);
    if (fd < 0 && errno == EINVAL) /* tmpfs and some other filesystems refuse O_DIRECT */
        fd = open(path, O_RDWR | O_CLOEXEC | flags, 0600);
    if (fd < 0)
        return errno;
    *ret_fd = fd;
    return 0;
}

/* A device whose blocks are larger than DISK_BLOCK refuses direct writes of this size: write through the page cache instead. */
static bool leave_direct(int fd)
{
    int flags = fcntl(fd, F_GETFL);
    return flags >= 0 && (flags & O_DIRECT) != 0 && fcntl(fd, F_SETFL, flags & ~O_DIRECT) == 0;
}

int pr_disk_write_at(int fd, const char *p, size_t n, uint64_t offset)
{
    while (n > 0) {
        ssize_t done = pwrite(fd, p, n, (off_t)offset);
        if (done < 0 && errno == EINTR)
            continue;
        if (done < 0 && errno == EINVAL && leave_direct(fd))
            continue;
        if (done < 0)
            return errno;
        if (done == 0)
            return EIO;
        p += done;
        n -= (size_t)done;
        offset += (uint64_t)done;
        if (n > 0 && done % DISK_BLOCK != 0) /* a block was written in part, so the rest is no longer aligned */
            (void)leave_direct(fd);
    }
    return 0;
}

int pr_disk_sync_dir(const char *dir)
{
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int err = fsync(fd) == 0 ? 0 : errno;
    close(fd);
    return err;
}

int pr_disk_rename(const char *dir, const char *from, const char *to)
{
    struct pr_buf a = {0}, b = {0};
    pr_buf_printf(&a, "%s/%s", dir, from);
    pr_buf_printf(&b, "%s/%s", dir, to);
    int err = rename(pr_buf_cstr(&a), pr_buf_cstr(&b)) == 0 ? 0 : errno;
    pr_buf_fini(&a);
    pr_buf_fini(&b);
    return err != 0 ? err : pr_disk_sync_dir(dir);
}

int pr_disk_remove(const char *dir, const char *name)
{
    struct pr_buf path = {0};
    pr_buf_printf(&path, "%s/%s", dir, name);
    int err = unlink(pr_buf_cstr(&path)) == 0 || errno == ENOENT ? 0 : errno;
    pr_buf_fini(&path);
    return err;
}

static int write_new(const char *path, struct pr_slice content)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    int err = pr_disk_write_at(fd, content.ptr, content.len, 0);
    if (err == 0 && fsync(fd) != 0)
        err = errno;
    if (close(fd) != 0 && err == 0)
        err = errno;
    return err;
}

int pr_disk_store_file(const char *dir, const char *name, struct pr_slice content)
{
    struct pr_buf temporary = {0}, path = {0};
    pr_buf_printf(&temporary, "tmp-%s", name);
    pr_buf_printf(&path, "%s/%s", dir, pr_buf_cstr(&temporary));
    int err = write_new(pr_buf_cstr(&path), content);
    if (err == 0)
        err = pr_disk_rename(dir, pr_buf_cstr(&temporary), name);
    else
        (void)unlink(pr_buf_cstr(&path));
    pr_buf_fini(&temporary);
    pr_buf_fini(&path);
    return err;
}
