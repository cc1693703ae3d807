"""Shared by the benchmarks that use the harness of the end-to-end tests: cgroups, and the load generator and sink."""
import os
import subprocess

ROOT = os.path.abspath(os.path.join(os.path.dirname(__file__), "..", ".."))


def read(path):
    with open(path, encoding="ascii") as f:
        return f.read()


class Cgroup:
    """With version 1 it is made below our own. Version 2 allows that only at the root, or below BENCH_CGROUP."""

    def __init__(self, controller, name):
        lines = (line.split(":", 2)[1:] for line in read("/proc/self/cgroup").splitlines())
        own = {one: path for controllers, path in lines for one in controllers.split(",")}
        self.v1 = controller in own
        parent = os.environ.get("BENCH_CGROUP") or (f"/sys/fs/cgroup/{controller}{own[controller]}" if self.v1 else "/sys/fs/cgroup")
        self.path = os.path.join(parent, f"postrider-{os.getpid()}-{name}")
        os.mkdir(self.path)

    def write(self, name, value):
        with open(os.path.join(self.path, name), "w", encoding="ascii") as f:
            f.write(str(value))

    def stat(self, name):
        return {key: int(value) for key, value in (line.split() for line in read(os.path.join(self.path, name)).splitlines())}

    def hold(self, process):
        prepare = process.prepare
        process.prepare = lambda: (prepare(), self.write("cgroup.procs", os.getpid()))


def build(directory, name):
    path = os.path.join(directory, name)
    base = [os.path.join(ROOT, "common", "base", f"{f}.c") for f in ("alloc", "buf", "err", "slice", "hex")]
    base.append(os.path.join(ROOT, "tests", "bench", "bench_mail.c"))
    subprocess.run(["gcc", "-std=c17", "-D_GNU_SOURCE", "-O2", "-I", ROOT, "-o", path, os.path.join(ROOT, "tests", "bench", name + ".c"),
                    *base, "-lssl", "-lcrypto", "-lxxhash", "-lm"], check=True)
    return path
