"""Drives the daemons' clock (virtual_time.c) from an event loop. Time passes only while nobody has work."""

import asyncio
import ctypes
import math
import os
import selectors
import time
from collections.abc import Callable
from pathlib import Path

from harness import idle
from strict.senders import run

SECOND, DAY_S = 10**9, 86400
TICK_NS = 25_000_000  # a deliverer whose timers are 30 ms late considers itself overloaded
CHECK_EVERY = 199  # ticks; a prime, so that the checks meet all periodic work


class VirtualTime(selectors.EpollSelector):
    """For this process and the daemons that it starts from now on. They need a cgroup of their own: outside one, any
    other program would starve this process."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        library, source = folder / "virtual_time.so", Path(__file__).with_suffix(".c")
        run("cc", "-shared", "-fPIC", "-O1", "-D_GNU_SOURCE", "-ftls-model=initial-exec", source, "-o", library)
        os.environ.update(LD_PRELOAD=str(library), BENCH_CLOCK=str(folder / "clock"))
        self.now_ns = DAY_S * SECOND
        self.paced = False
        self.checks = self.early_ticks = 0
        self.library = ctypes.CDLL(str(library))
        noon_ns = int(time.time() // DAY_S * DAY_S + DAY_S / 2) * SECOND
        self.library.virtual_time_create(ctypes.c_int64(self.now_ns), ctypes.c_int64(noon_ns))
        time.monotonic = lambda: self.now_ns / SECOND
        os.sched_setaffinity(0, {idle.libc.sched_getcpu()})

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout == 0:
            return super().select(0)
        end_ns = math.inf if timeout is None else self.now_ns + timeout * SECOND
        while True:
            self.library.virtual_time_settle()
            ready = super().select(TICK_NS / SECOND if self.paced else 0)
            if ready or self.now_ns >= end_ns:
                return ready
            if not self.paced and self.now_ns // TICK_NS % CHECK_EVERY == 0:
                self.check()
            self.now_ns += TICK_NS
            self.library.virtual_time_set(ctypes.c_int64(self.now_ns))

    def check(self) -> None:
        """Asks the kernel whether the daemons really rest, which is too slow for every tick."""
        threads = (f"/proc/{pid}/task/{tid}/stat" for pid in idle.programs() for tid in idle.threads_of(pid))
        self.checks += 1
        self.early_ticks += any(map(idle.works, threads))

    async def in_real_time(self, function: Callable, *arguments: object):
        """For commands, which keep the machine's clock. What they start has the normal priority."""
        self.paced = True
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))
        try:
            return await asyncio.to_thread(function, *arguments)
        finally:
            os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
            self.paced = False
