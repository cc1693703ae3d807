/* Preloaded: the main thread takes half a second to learn a file system's free space. */
#include <dlfcn.h>
#include <sys/statvfs.h>
#include <unistd.h>

int statvfs(const char *file, struct statvfs *buf)
{
    int (*real)(const char *, struct statvfs *);
    *(void **)&real = dlsym(RTLD_NEXT, "statvfs");
    if (gettid() == getpid())
        (void)usleep(500 * 1000);
    return real(file, buf);
}
