/* disks.c - files are real, in a directory of this run, but their writes take simulated time. A write of the Raft log
 * reaches the disk in pieces, so a crash may tear it. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/sys/file.h"
#include "system.h"

enum { BLOCK = 4096, SECTOR = 512, FILES_MAX = 1 << 16 };

static struct log_file {
    const struct proc *owner;
    bool synced;
} log_files[FILES_MAX];
static int last_log_file;

static void await_write(struct world *w)
{
    uint64_t slow = w->running->slow_disk_us;
    pass_us(slow > 0 ? between(w, slow / 10, slow) : between(w, 150, 2500));
    if (w->running->disk_stutters && between(w, 1, 20) == 1)
        pass_ms(100);
    while (w->us < w->running->disk_hangs_us)
        pass_ms(100);
}

WRAP(int, fsync, int fd)
{
    if (the_world()->running->id < PROC_LANE)
        await_write(the_world());
    return 0;
}

WRAP(int, fdatasync, int fd) { return wrap_fsync(fd); }

WRAP(int, flock, int fd, int operation) { return 0; }

WRAP(int, posix_fallocate, int fd, off_t at, off_t n) { return ftruncate(fd, at + n) == 0 ? 0 : errno; }

WRAP(int, statvfs, const char *path, struct statvfs *ret)
{
    fsblkcnt_t free_mib = the_world()->running->disk == DISK_LOW ? 500 : 100000;
    *ret = (struct statvfs){.f_bsize = 1 << 20, .f_frsize = 1 << 20, .f_blocks = 200000, .f_bavail = free_mib};
    return 0;
}

/* --- the Raft log --- */

WRAP(int, pr_disk_open_file, const char *path, int flags, int *ret_fd)
{
    int fd = open(path, O_RDWR | (flags & ~O_DSYNC), 0600);
    if (fd < 0)
        return errno;
    pr_assert(fd < FILES_MAX);
    log_files[fd] = (struct log_file){the_world()->running, (flags & O_DSYNC) != 0};
    last_log_file = PR_MAX(last_log_file, fd);
    *ret_fd = fd;
    return 0;
}

WRAP(int, close, int fd)
{
    if (fd >= 0 && fd < FILES_MAX)
        log_files[fd] = (struct log_file){0};
    return REAL(close)(fd);
}

void files_forget(const struct proc *p)
{
    for (int fd = 0; fd <= last_log_file; fd++)
        if (log_files[fd].owner == p)
            (void)wrap_close(fd);
}

WRAP(int, pr_disk_write_at, int fd, const char *bytes, size_t n, uint64_t at)
{
    static const char zeros[BLOCK];
    struct world *w = the_world();
    bool clears = n >= BLOCK && memcmp(bytes, zeros, BLOCK) == 0; /* other blocks have a stamp */
    if (clears && fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)at, (off_t)n) == 0)
        return 0;
    if (clears || !log_files[fd].synced)
        return REAL(pr_disk_write_at)(fd, bytes, n, at);
    if (w->running->disk == DISK_FULL && at > 0)
        return ENOSPC;
    if (w->faults && chance(w, 300000)) {
        size_t from = between(w, 0, n / SECTOR - 1), to = between(w, from + 1, n / SECTOR);
        PR_TRY(REAL(pr_disk_write_at)(fd, bytes + from * SECTOR, (to - from) * SECTOR, at + from * SECTOR));
    }
    await_write(w);
    return REAL(pr_disk_write_at)(fd, bytes, n, at);
}

/* --- directories are read in the order of their names, whatever the file system --- */

static struct pr_map last_entries; /* by DIR */

WRAP(void, rewinddir, DIR *d) { pr_free(pr_map_del(&last_entries, (uintptr_t)d)); }

WRAP(int, closedir, DIR *d)
{
    wrap_rewinddir(d);
    return REAL(closedir)(d);
}

WRAP(struct dirent *, readdir, DIR *d)
{
    struct dirent *last = pr_map_get(&last_entries, (uintptr_t)d), next = {0};
    if (last == NULL)
        (void)pr_map_put(&last_entries, (uintptr_t)d, last = pr_new(struct dirent));
    REAL(rewinddir)(d);
    for (const struct dirent *e; (e = REAL(readdir)(d)) != NULL;)
        if (strcmp(e->d_name, last->d_name) > 0 && (next.d_name[0] == '\0' || strcmp(e->d_name, next.d_name) < 0))
            memcpy(&next, e, offsetof(struct dirent, d_name) + strlen(e->d_name) + 1);
    return next.d_name[0] == '\0' ? NULL : memcpy(last, &next, sizeof next);
}

/* --- for the simulation itself --- */

void file_write(const char *path, struct pr_slice bytes)
{
    (void)unlink(path); /* it may have other links */
    int fd = open(path, O_WRONLY | O_CREAT, 0600);
    if (fd < 0 || pr_file_write(fd, bytes) != 0 || close(fd) != 0)
        broken("cannot write %s: %s", path, strerror(errno));
}

void files_copy(const char *from, const char *to)
{
    struct pr_buf bytes = {0};
    DIR *d = opendir(from);
    (void)pr_file_remove_tree(to);
    if (d == NULL ? pr_file_read(from, SIZE_MAX, &bytes) != 0 : mkdir(to, 0700) != 0)
        broken("cannot copy %s", from);
    if (d == NULL) {
        file_write(to, pr_buf_slice(&bytes));
        pr_buf_fini(&bytes);
        return;
    }
    for (const struct dirent *e; (e = wrap_readdir(d)) != NULL;)
        if (e->d_name[0] != '.')
            files_copy(format("%s/%s", from, e->d_name), format("%s/%s", to, e->d_name));
    (void)wrap_closedir(d);
}
