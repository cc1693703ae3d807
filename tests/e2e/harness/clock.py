"""A wall clock that a test can set, for the processes that are started with it."""
import os
import subprocess

import pytest

# libfaketime hangs with AddressSanitizer. The length of the file is the number of hours, plus 240000.
SHIFTED = """
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
int clock_gettime(clockid_t id, struct timespec *t)
{
    struct stat hours;
    int rc = syscall(SYS_clock_gettime, id, t);
    if (id == CLOCK_REALTIME && syscall(SYS_newfstatat, -100, "%s", &hours, 0) == 0)
        t->tv_sec += (hours.st_size - 240000) * 3600;
    return rc;
}
"""


class Clock:
    def __init__(self, directory):
        self.file, self.library = os.path.join(directory, "hours"), os.path.join(directory, "shifted.so")
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-", "-o", self.library], input=SHIFTED % self.file, text=True, check=True)

    def ahead(self, days):
        with open(self.file + ".new", "wb") as f:
            f.truncate(240000 + round(days * 24))
        os.rename(self.file + ".new", self.file)

    def start(self, process):
        with pytest.MonkeyPatch.context() as m:
            m.setenv("LD_PRELOAD", self.library)
            process.start()
