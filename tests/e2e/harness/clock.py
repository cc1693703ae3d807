"""The time that a test shares with our programs (clock.c). time.time() and time.monotonic() follow it.

Other programs, certificates, the times of files and datetime.now() keep the machine's time."""
import atexit
import contextlib
import ctypes
import datetime
import mmap
import os
import platform
import shutil
import signal
import subprocess
import tempfile
import time

import pytest

from . import barrier, idle

DAY = 86400
STEP = 0.2  # well below the time after which a silent peer counts as lost
machine_time, machine_monotonic = time.time, time.monotonic
# Yesterday, so that a test that mixes the two clocks fails at every hour.
START = (machine_time() // DAY - 1) * DAY + 12 * 3600 + 5 * 60


class Offsets(ctypes.Structure):
    _fields_ = [("wall_ns", ctypes.c_int64), ("skipped_ns", ctypes.c_int64)]

    @classmethod
    def in_file(cls, path):
        with open(path, "a+b") as f:
            os.chmod(path, 0o644)
            f.truncate(ctypes.sizeof(cls))
            return cls.from_buffer(mmap.mmap(f.fileno(), 0))


offsets = Offsets()


def install():
    """For this process, and all that it starts from now on."""
    global offsets
    folder = tempfile.mkdtemp(prefix="pr-clock-", dir="/var/tmp")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    with open(f"{folder}/versions", "w", encoding="ascii") as f:  # ThreadSanitizer asks for this version by name
        f.write("GLIBC_2.3.2 { pthread_cond_timedwait; };" if platform.machine() == "x86_64" else "{ *; };")
    subprocess.run(
        [
            "cc",
            "-shared",
            "-fPIC",
            "-O1",
            "-D_GNU_SOURCE",
            "-ftls-model=initial-exec",
            "-Wl,-Bsymbolic",
            f"-Wl,--version-script={folder}/versions",
            __file__.removesuffix("py") + "c",
            "-o",
            f"{folder}/clock.so",
        ],
        check=True,
    )
    for path in (folder, f"{folder}/clock.so"):
        os.chmod(path, 0o755)
    offsets = Offsets.in_file(f"{folder}/offsets")
    os.environ.update(
        LD_PRELOAD=f"{folder}/clock.so {os.environ.get('LD_PRELOAD', '')}".strip(), TEST_CLOCK=f"{folder}/offsets"
    )
    barrier.listen(f"{folder}/flush")
    time.time = lambda: machine_time() + (offsets.wall_ns + offsets.skipped_ns) / 1e9
    time.monotonic = lambda: machine_monotonic() + offsets.skipped_ns / 1e9
    set(START)


def set(unix_time):
    """Call it before daemons start: to a running one, the wall clock would jump."""
    offsets.wall_ns += round((unix_time - time.time()) * 1e9)


def today():
    return datetime.datetime.fromtimestamp(time.time(), datetime.UTC).date()


def advance(seconds, step=STEP):
    """Lets that time pass, without the part in which all daemons would only wait."""
    end = time.monotonic() + seconds
    while (left := end - time.monotonic()) > 0:
        if "TEST_CLOCK" in os.environ and idle.settle():
            offsets.skipped_ns += round(max(0, min(end - time.monotonic(), step)) * 1e9)
            idle.signal_threads(signal.SIGWINCH)
            for loop in list(barrier.loops):
                with contextlib.suppress(RuntimeError):  # it is closed
                    loop.call_soon_threadsafe(lambda: None)
        else:
            time.sleep(min(left, STEP))


def skipped():
    return offsets.skipped_ns / 1e9


def skip(seconds, threads):
    """One step of any length, once the idle.Threads have settled. After a long one the daemons reconnect."""
    offsets.skipped_ns += round(seconds * 1e9)
    threads.signal(signal.SIGWINCH)


class Clock:
    """A wall clock that is wrong, for the processes that are started with it."""

    def __init__(self, directory):
        self.file = os.path.join(directory, "clock")
        self.offsets = Offsets.in_file(self.file)

    def ahead(self, days):
        self.offsets.wall_ns = round(days * DAY * 1e9)

    def start(self, process):
        if "TEST_CLOCK" not in os.environ:  # a benchmark
            install()
            set(machine_time())
        with pytest.MonkeyPatch.context() as m:
            m.setenv("TEST_OWN_CLOCK", self.file)
            process.start()
