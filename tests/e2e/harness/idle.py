"""Finds the moments in which the clock may skip. It only saves time: to know that something is done, use the
barrier."""
import contextlib
import ctypes
import os
import threading
import time
from time import monotonic  # the machine's

HOPS = 12  # from thread to thread: more than a result needs from the sink to a majority of disks
BUSY = 3.0  # seconds after which a thread counts as one that never rests
libc = ctypes.CDLL(None)


def read(path):
    try:
        fd = os.open(path, os.O_RDONLY)
        try:
            return os.read(fd, 4096)
        finally:
            os.close(fd)
    except OSError:  # it has ended
        return b""


def threads_of(pid):
    try:
        return [int(tid) for tid in os.listdir(f"/proc/{pid}/task")]
    except OSError:
        return []


def of_each_thread(pid, name):
    """The contents of that file, for the threads that last until it is read."""
    return [text for tid in threads_of(pid) if (text := read(f"/proc/{pid}/task/{tid}/{name}"))]


def children(pid):
    return [int(child) for text in of_each_thread(pid, "children") for child in text.split()]


def programs():
    """Process ids. Of a wrapper or a supervisor, only the main thread has children."""
    found = children(os.getpid())
    for pid in found:
        found += map(int, read(f"/proc/{pid}/task/{pid}/children").split())
    return [
        pid
        for pid in found
        if os.path.basename(read(f"/proc/{pid}/cmdline").partition(b"\0")[0]).startswith(b"postrider")
    ]


def shows_work(stat):
    name, _, rest = stat.rpartition(b") ")
    return rest[:1] in (b"R", b"D") or rest[:1] == b"S" and name.endswith(b"(paused")


def works(path):
    return shows_work(read(path))


def settle():
    """Waits until they, and the test's servers, have done what can be done without time passing. False: they stay busy.

    A thread that hands work on wakes the next one before it sleeps itself. So work gets at least one hop further in
    each round."""
    me, end, quiet = threading.get_native_id(), monotonic() + BUSY, 0
    stats = [
        f"/proc/{pid}/task/{tid}/stat" for pid in (os.getpid(), *programs()) for tid in threads_of(pid) if tid != me
    ]
    for _ in range(HOPS):
        working = list(filter(works, stats))
        quiet = 0 if working else quiet + 1
        if quiet == 2:
            return True
        while working:
            if monotonic() > end:
                return False
            time.sleep(0.002)
            working = list(filter(works, working))
    return False


def signal_threads(number):
    for pid in programs():
        for tid in threads_of(pid):
            libc.tgkill(pid, tid, number)


class Threads:
    """The same for a test that takes hundreds of steps: it names the processes, and their files stay open."""

    def __init__(self):
        self.files = {}  # by process and thread
        self.active = set()  # those that were ever seen working; most threads never are

    def follow(self, pids):
        me = threading.get_native_id()
        present = {(pid, tid) for pid in (os.getpid(), *pids) for tid in threads_of(pid) if tid != me}
        for ended in self.files.keys() - present:
            os.close(self.files.pop(ended))
        for pid, tid in present - self.files.keys():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                self.files[pid, tid] = os.open(f"/proc/{pid}/task/{tid}/stat", os.O_RDONLY)
        self.active &= present

    def works(self, thread):
        try:
            return shows_work(os.pread(self.files[thread], 64, 0))
        except ProcessLookupError:
            return False

    def settle(self):
        """As in settle() above, work gets at least one hop further in each round."""
        for _ in range(HOPS):
            working = list(filter(self.works, self.active)) or list(filter(self.works, self.files))
            if not working:
                return
            self.active.update(working)
            end = monotonic() + BUSY
            for thread in working:
                while self.works(thread) and monotonic() < end:
                    time.sleep(0.008)

    def signal(self, number):
        me = os.getpid()
        for pid, tid in self.files:
            if pid != me:
                libc.tgkill(pid, tid, number)

    def close(self):
        while self.files:
            os.close(self.files.popitem()[1])
