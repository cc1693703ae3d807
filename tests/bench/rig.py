"""Shared by the benchmarks that use the harness of the end-to-end tests: cgroups, and the load generator and sink."""
import collections
import contextlib
import glob
import json
import os
import re
import socket
import struct
import subprocess
import time

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))


def read(path):
    with open(path, encoding="ascii") as f:
        return f.read()


def own_defaults(postrider):
    """The settings with which these programs behave as a new installation of their release, for a fair comparison."""
    if "| `written_for` |" not in subprocess.check_output([postrider, "config", "reference"], text=True):
        return {}
    return {"written_for": subprocess.check_output([postrider, "version"], text=True).split()[1]}


def used_ms(processes, numbered=False):
    """Processor time by the name of the thread, by default without its number."""
    used = collections.Counter()
    for task in (t for p in processes for t in glob.glob(f"/proc/{p.pid}/task/*")):
        with contextlib.suppress(OSError):
            name = read(f"{task}/comm").strip()
            used[name if numbered else re.sub(r"[-/: ]?\d+$", "", name)] += (
                int(read(f"{task}/schedstat").split()[0]) / 1e6
            )
    return used


class Cgroup:
    """With version 1 it is made below our own. Version 2 allows that only at the root, or below BENCH_CGROUP."""

    def __init__(self, controller, name):
        lines = (line.split(":", 2)[1:] for line in read("/proc/self/cgroup").splitlines())
        own = {one: path for controllers, path in lines for one in controllers.split(",")}
        self.v1 = controller in own
        parent = os.environ.get("BENCH_CGROUP") or (
            f"/sys/fs/cgroup/{controller}{own[controller]}" if self.v1 else "/sys/fs/cgroup"
        )
        self.path = os.path.join(parent, f"postrider-{os.getpid()}-{name}")
        os.mkdir(self.path)

    def write(self, name, value):
        with open(os.path.join(self.path, name), "w", encoding="ascii") as f:
            f.write(str(value))

    def stat(self, name):
        return {
            key: int(value)
            for key, value in (line.split() for line in read(os.path.join(self.path, name)).splitlines())
        }

    def hold(self, process):
        prepare = process.prepare
        process.prepare = lambda: (prepare(), self.write("cgroup.procs", os.getpid()))


def build(directory, name):
    path = os.path.join(directory, name)
    base = [os.path.join(ROOT, "common", "base", f"{f}.c") for f in ("alloc", "buf", "err", "slice", "hex")]
    base.append(os.path.join(ROOT, "common", "base", "controls", "controls.c"))
    base.append(os.path.join(ROOT, "tests", "bench", "bench_mail.c"))
    subprocess.run(
        [
            "gcc",
            "-std=c17",
            "-D_GNU_SOURCE",
            "-O2",
            "-I",
            ROOT,
            "-o",
            path,
            os.path.join(ROOT, "tests", "bench", name + ".c"),
            *base,
            "-lssl",
            "-lcrypto",
            "-lxxhash",
            "-lm",
        ],
        check=True,
    )
    return path


class Traffic:
    """bench_load, and a bench_sink that runs inside `with`."""

    def __init__(self, directory, delay_ms=0):
        self.load_program, sink_program = build(directory, "bench_load"), build(directory, "bench_sink")
        with socket.create_server(("127.0.0.1", 0)) as s:
            self.port = s.getsockname()[1]
        self.status, self.sink = os.path.join(directory, "status"), None
        self.argv = [sink_program, self.status, os.path.join(directory, "result"), f"127.0.0.1:{self.port}:{delay_ms}"]

    def __enter__(self):
        self.sink = subprocess.Popen(self.argv)
        return self

    def __exit__(self, *_):
        self.sink.terminate()
        self.sink.wait()

    def arrived(self):
        with open(self.status, "rb") as f:
            return struct.unpack("Q", f.read(8))[0]

    @contextlib.contextmanager
    def awaiting(self, count, seconds=600):
        """Ends when so many more messages have arrived."""
        wanted, end = self.arrived() + count, time.monotonic() + seconds
        yield
        while self.arrived() < wanted:
            assert time.monotonic() < end, f"{wanted - self.arrived()} messages are missing"
            time.sleep(0.02)

    def send(self, port, count, *, size, sessions=40, rate=0, domain="dest.example", env=None):
        argv = [self.load_program, "127.0.0.1", *map(str, (port, sessions, count, size, 1, rate, 0, domain))]
        out = subprocess.run(
            argv, check=False, capture_output=True, text=True, env={**os.environ, **(env or {})}
        ).stdout
        assert json.loads(out)["accepted"] == count, out

    def deliver(self, port, count, **how):
        """Returns the messages a second."""
        began = time.monotonic()
        with self.awaiting(count):
            self.send(port, count, **how)
        return count / (time.monotonic() - began)
