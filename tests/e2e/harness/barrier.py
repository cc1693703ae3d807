"""The barrier between what a test has caused and what it reads. It asks each daemon that this process has started."""
import asyncio
import contextlib
import os
import select
import socket
import struct
import threading
import weakref
from time import monotonic  # the machine's

ROUNDS = 6  # from daemon to daemon: more than a result needs from the sink to the log and back
loops = weakref.WeakSet()  # of the tests' own servers
lock = threading.Lock()
listener = None
daemons = []


class Timeout(Exception):
    """No AssertionError, which wait_until would take for a condition that is not true yet."""


class Daemon:
    """The other side is common/daemon/daemon_flush.c."""

    def __init__(self, connection):
        self.connection = connection
        self.pid = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))[0]
        self.poll = select.poll()
        self.poll.register(connection, select.POLLIN)
        self.owed = 0
        self.ended = False

    def is_frozen(self):
        with contextlib.suppress(ChildProcessError):
            return os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT) is not None
        return False

    def ask(self):
        with contextlib.suppress(ConnectionError):  # the answer tells
            self.owed += 1
            self.connection.send(b"?")

    def receive(self):
        self.owed -= 1
        with contextlib.suppress(ConnectionError):
            return self.connection.recv(65536).decode()
        return ""

    def answer(self, end):
        """Its progress; None if it has ended, or the test has frozen it."""
        missing = "its main loop"
        while not self.is_frozen():
            if monotonic() > end:
                raise Timeout(f"the barrier still waits for {missing} in process {self.pid}")
            if not self.poll.poll(100):
                continue
            progress, _, late = self.receive().partition(" ")
            if not progress:
                self.ended = True
                self.connection.close()
                break
            if self.owed == 0 and not late:
                return progress
            if self.owed == 0:
                missing = late
                self.ask()
        return None


def listen(path):
    global listener
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK)
    listener.bind(path)
    listener.listen(4096)
    os.chmod(path, 0o666)
    os.environ["POSTRIDER_FLUSH_SOCKET"] = path


def turn_servers(end):
    """A sink records a message before it writes its reply."""
    for loop in list(loops):
        turned = threading.Event()
        with contextlib.suppress(RuntimeError):  # it is closed
            loop.call_soon_threadsafe(loop.call_soon, turned.set)
        while loop.is_running() and loop is not asyncio._get_running_loop() and not turned.wait(0.1):
            if monotonic() > end:
                raise Timeout("the barrier still waits for a sink")


def ask_all(end):
    with lock:
        with contextlib.suppress(BlockingIOError):
            while listener:
                daemons.append(Daemon(listener.accept()[0]))
        daemons[:] = [d for d in daemons if not d.ended]
        asked = [d for d in daemons if not d.is_frozen()]
        for d in asked:
            d.ask()
        return [progress for d in asked if (progress := d.answer(end))]


def flush(timeout=60):
    """Afterwards all threads have the last reload and their scheduler's revision, notes, results and events are
    committed, the suppression list has read them, and log lines are in their files.

    A round takes each piece of work at least one daemon further. So it ends after two without a new line or commit."""
    end, seen = monotonic() + timeout, []
    while len(seen) < ROUNDS and not (len(seen) >= 3 and seen[-1] == seen[-3]):
        turn_servers(end)
        seen.append(ask_all(end))
