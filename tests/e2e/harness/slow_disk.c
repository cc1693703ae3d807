/* Preloaded: each synchronous write takes as many milliseconds as the file $TEST_SLOW_DISK has bytes. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { STEP_MS = 20 };

static void await_disk(void)
{
    const char *path = getenv("TEST_SLOW_DISK");
    struct stat st;
    for (off_t ms = 0; path != NULL && stat(path, &st) == 0 && ms < st.st_size; ms += STEP_MS)
        (void)usleep(STEP_MS * 1000);
}

int fsync(int fd)
{
    await_disk();
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes) { return fsync(fildes); }

ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    if ((fcntl(fd, F_GETFL) & O_DSYNC) != 0)
        await_disk();
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset) { return pwrite(fd, buf, n, offset); }
