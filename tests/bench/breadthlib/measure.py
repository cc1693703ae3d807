"""Processor time and peak memory of an MTA's daemons and commands."""
import collections
import contextlib
import functools
import hashlib
import os
import re
import select
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from harness.wait import wait_until

from . import MB, PATIENCE_S
from .world import World

ROLES = ("ingress", "scheduler", "deliverer")


@dataclass(frozen=True)
class Setup:
    """What all servers of a run have in common."""

    folder: Path
    world: World
    scale: float
    perf_options: list[str]

    def scaled(self, count: int) -> int:
        return max(1, int(count * self.scale))


@dataclass(frozen=True)
class Cost:
    seconds: float  # of processor time, for one unit
    bytes: float  # of one unit, for the baselines `hash` and `sign`
    shares: dict[str, float]  # of the time, by role
    daemons_mib: float
    command_mib: float
    wall_s: float


def family(pid: int) -> list[int]:
    """The process and its descendants."""
    try:
        children = " ".join((task / "children").read_text() for task in Path(f"/proc/{pid}/task").iterdir())
    except OSError:
        return []
    return [pid, *(descendant for child in children.split() for descendant in family(int(child)))]


def role_and_seconds(pid: int) -> tuple[str, float]:
    """Unlike rig.used_ms, this includes threads and children that have ended."""
    name, _, fields = Path(f"/proc/{pid}/stat").read_text().partition("(")[2].rpartition(")")
    role = next((role for role in ROLES if f"postrider-{role}"[:15] == name), "other")
    own = time.clock_gettime(~pid << 3 | 2)  # clock_getcpuclockid(3), which Python lacks
    return role, own + sum(map(int, fields.split()[13:15])) / os.sysconf("SC_CLK_TCK")


def peak_mib(pid: int) -> float:
    with contextlib.suppress(OSError):
        if found := re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text()):
            return int(found[1]) / 1024
    return 0


def forget_peak(pid: int) -> None:
    with contextlib.suppress(OSError):
        Path(f"/proc/{pid}/clear_refs").write_text("5")


@functools.cache
def hash_seconds(folder: Path) -> float:
    """For one byte that is written, read and hashed."""
    block, file, rounds = os.urandom(MB), folder / "copy", 50
    began = time.process_time()
    for _ in range(rounds):
        file.write_bytes(block)
        hashlib.sha256(file.read_bytes())
    return (time.process_time() - began) / rounds / MB


@functools.cache
def signature_seconds() -> float:
    speed = subprocess.run("openssl speed -mr -seconds 1 rsa2048".split(), capture_output=True, text=True, check=True)
    return 1 / float(re.search(r"\+F2:\d+:2048:([\d.]+)", speed.stdout)[1])


@contextlib.contextmanager
def profiling(file: Path, options: list[str]) -> Iterator[None]:
    """Records this script and all that descends from it."""
    pids = ",".join(map(str, family(os.getpid())))
    with subprocess.Popen(["perf", "record", "-q", "-F", "999", *options, "-p", pids, "-o", file]) as perf:
        try:
            time.sleep(1.5)  # it does not say when it has attached
            assert perf.poll() is None, "perf record has ended"
            yield
        finally:
            perf.send_signal(signal.SIGINT)


class Mta:
    """Daemons, of which `roots` are the topmost processes, and commands. timed() measures both."""

    def __init__(self, setup: Setup) -> None:
        self.setup, self.world, self.scaled = setup, setup.world, setup.scaled
        self.folder = Path(tempfile.mkdtemp(dir=setup.folder))
        self.folder.chmod(0o755)
        self.roots: list[int] = []
        self.env: dict[str, str] = {}
        self.idle: dict[str, float] = {}  # processor time for each second, by role
        self.command_seconds: list[float] = []
        self.command_mib = 0.0
        self.profile: Path | None = None

    def write(self, name: str, content: str | bytes) -> Path:
        file = self.folder / name
        file.write_bytes(content.encode() if isinstance(content, str) else content)
        return file

    def pids(self) -> list[int]:
        return [pid for root in self.roots for pid in family(root)]

    def used(self) -> collections.Counter:
        by_role = collections.Counter()
        for pid in self.pids():
            with contextlib.suppress(OSError):
                role, seconds = role_and_seconds(pid)
                by_role[role] += seconds
        return by_role

    def load(self, seconds: float) -> dict[str, float]:
        before, began = self.used(), time.monotonic()
        time.sleep(seconds)
        return {role: (now - before[role]) / (time.monotonic() - began) for role, now in self.used().items()}

    def settle(self) -> None:
        """Waits for work that follows the last reply, such as the commit of results or a compaction."""
        quiet = 0.02 + 2 * sum(self.idle.values()) if self.idle else 0.05 * len(self.roots)
        end = time.monotonic() + 10 * self.setup.scale
        while sum(self.load(0.1).values()) > quiet and time.monotonic() < end:
            pass

    def measure_idle(self, seconds: float) -> None:
        self.settle()
        self.idle = self.load(seconds)

    def execute(self, argv: list, stdin: Path | None = None, ok: tuple[int, ...] = (0,)) -> bytes:
        """Runs a command to its end, and returns its output."""
        with (
            open(stdin or os.devnull, "rb") as source,
            tempfile.TemporaryFile(dir=self.folder) as out,
            tempfile.TemporaryFile(dir=self.folder) as err,
        ):
            process = subprocess.Popen(argv, stdin=source, stdout=out, stderr=err, env=os.environ | self.env)
            ended = os.pidfd_open(process.pid)
            while not select.select([ended], [], [], 0.02)[0]:  # ru_maxrss would begin at this script's size
                self.command_mib = max(self.command_mib, peak_mib(process.pid))
            os.close(ended)
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = code = os.waitstatus_to_exitcode(status)
            self.command_seconds.append(usage.ru_utime + usage.ru_stime)
            out.seek(0)
            err.seek(0)
            assert code in ok, f"{argv[1:4]} ended with {code}: {err.read()[-400:]} {out.read()[-200:]}"
            return out.read()

    @contextlib.contextmanager
    def delivering(self, recipients: int) -> Iterator[None]:
        """Ends when the receiver has so many more."""
        wanted = self.world.recipients.value + recipients
        yield
        wait_until(lambda: self.world.recipients.value >= wanted, PATIENCE_S, f"mail for {recipients} recipients")

    def timed(self, units: float, act: Callable, *, mail=0, unit_bytes=0.0, settle=True, with_idle=False) -> Cost:
        """Measures act(), which does so many units of work and sends mail to exactly `mail` recipients."""
        for pid in self.pids():
            forget_peak(pid)
        with profiling(self.profile, self.setup.perf_options) if self.profile else contextlib.nullcontext():
            self.command_seconds, self.command_mib = [], 0.0
            arrived, before, began = self.world.recipients.value, self.used(), time.monotonic()
            with self.delivering(mail):
                act()
            wall_s = time.monotonic() - began
            if settle:
                self.settle()
            after, idle_s = self.used(), 0 if with_idle else time.monotonic() - began
        arrived = self.world.recipients.value - arrived
        assert arrived == mail, f"mail arrived for {arrived} recipients instead of {mail}"
        by_role = {role: max(0, after[role] - before[role] - self.idle.get(role, 0) * idle_s) for role in after}
        by_role["command"] = sum(self.command_seconds)
        total = sum(by_role.values()) or 1e-9
        shares = {role: seconds / total for role, seconds in by_role.items()}
        return Cost(total / units, unit_bytes, shares, sum(map(peak_mib, self.pids())), self.command_mib, wall_s)

    def close(self) -> None:
        pids = self.pids()
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        for pid in pids:  # parents come first; as the first process of the namespace, we inherit their children
            with contextlib.suppress(ChildProcessError):
                os.waitpid(pid, 0)
        shutil.rmtree(self.folder, ignore_errors=True)
