"""Fixtures: `box` is a Postrider of the test's own (start it with box.start(config=...)); `shared` is one for all tests of a
file, with the file's CONFIG."""
import gc
import hashlib
import itertools
import os
import shutil
import signal
import subprocess
import sys
import tempfile

import pytest
import yaml

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# Each worker reads all tests, and rewriting their assertions takes seconds. The result is kept, outside of the sources.
sys.pycache_prefix, sys.dont_write_bytecode = os.path.abspath(sys.path[0] + "/../../build/pycache"), False

from harness import clock, elections, lists, package_users, wait  # noqa: E402
from harness.box import BIN, Box, program  # noqa: E402
from harness.shared_queue import SharedQueue  # noqa: E402

yaml.SafeLoader = yaml.CSafeLoader  # ten times as fast, which the rendered Helm charts need


@pytest.fixture(scope="session", autouse=True)
def programs(request):
    """All tests need the daemons, except those of the harness itself."""
    names = {i.fspath.purebasename for i in request.session.items}
    if names != {"test_harness"} and not os.path.exists(program("postrider-ingress")):
        pytest.exit(f"no programs in {BIN}: build them, or set POSTRIDER_BIN", returncode=3)


def pytest_configure(config):
    if not config.getoption("numprocesses", None):  # each worker has a clock and users of its own
        package_users.install()
        clock.install()


def pytest_terminal_summary(terminalreporter):
    if why := package_users.why_not():
        terminalreporter.write_line(f"The daemons ran as one user, unlike the package's: {why}")


@pytest.fixture(scope="module", autouse=True)
def time_of_day(request):
    clock.set(clock.machine_time() if request.node.get_closest_marker("machine_time") else clock.START)


@pytest.fixture(scope="module", autouse=True)
def settings_of_init(request):
    """Tests of delivery sign their mail and give it return paths, as a new installation does."""
    Box.has_init_settings = request.path.parent.name in ("delivery", "shaping")


@pytest.fixture(autouse=True)
def clock_of_the_test(request):
    before, wait.advancing = clock.offsets.wall_ns, bool(request.node.get_closest_marker("advances_clock"))
    yield
    clock.offsets.wall_ns, wait.advancing = before, False


def pytest_ignore_collect(collection_path, config):
    """Each worker imports every file. That is wasted on those whose tests are all left out."""
    file = os.path.relpath(collection_path, lists.FOLDER)
    plain = config.getoption("markexpr") == "not slow"
    return True if plain and any(file in lists.entries(name) for name in lists.SLOW) else None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    long_files = [entry.partition("::")[0] for entry in lists.entries("slow")]

    def weight(item):
        file = item.nodeid.partition("::")[0]
        return (long_files.index(file) if file in long_files else len(long_files), file)

    def drawn(item):
        file = item.nodeid.partition("::")[0]
        return hashlib.sha256(f"{order} {file}".encode()).digest()

    order = os.environ.get("POSTRIDER_ORDER")
    items.sort(key=drawn if order else weight)
    in_part = lists.part_of(lists.slow_files(), part) if (part := os.environ.get("POSTRIDER_PART")) else []
    for item in items:
        for name in (*lists.SLOW, "threads", "release", "asan"):
            if lists.names(name, item.nodeid):
                item.add_marker("slow" if name in lists.SLOW else name)
        if item.get_closest_marker("slow") and item.nodeid.partition("::")[0] in in_part:
            item.add_marker("in_part")
        if item.get_closest_marker("soak") and not os.environ.get("POSTRIDER_SOAK"):
            item.add_marker(pytest.mark.skip("soak tests run with --soak"), append=False)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if clock.machine_time() > float(os.environ.get("POSTRIDER_UNTIL", "inf")):
        pytest.skip("the time of CI was used up; these have run on the release build")


def pytest_collection_finish():
    gc.freeze()  # or else each full garbage collection walks through all tests


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    """The files of large.txt share one worker, so that only one large cluster runs at a time. The tests of asan.txt
    mostly wait, and CI cannot skip them, so they run side by side."""
    from xdist.scheduler import LoadFileScheduling
    large = lists.entries("large")

    class Scheduling(LoadFileScheduling):
        def _split_scope(self, nodeid):
            file = super()._split_scope(nodeid)
            return "large" if file in large else nodeid if lists.names("asan", nodeid) else file
    return Scheduling(config, log)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    outcome = yield
    report = outcome.get_result()
    if report.failed:
        for b in Box.live:
            b.failed = True
            report.sections.append(("postrider", b.report()))


class EarlyFailures:
    """pytest names failures only at its end, which can be twenty minutes away."""

    def __init__(self, terminal):
        self.terminal = terminal

    def pytest_runtest_logreport(self, report):
        if report.failed:
            why = getattr(report.longrepr, "reprcrash", report.longrepr)
            self.terminal.write_line(f"\n{report.nodeid}: {str(why)[:500]}")


def pytest_sessionstart(session):
    plugins = session.config.pluginmanager
    if plugins.has_plugin("dsession"):
        plugins.register(EarlyFailures(plugins.get_plugin("terminalreporter")))


class DeadlineExceeded(BaseException):
    """Not an Exception, so that no test's retry loop can catch it."""


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item, nextitem):
    """Ends every test, with its fixtures, after a deadline. Chooses its daemons' users and the size of their log's files."""
    marker = item.get_closest_marker("deadline")
    seconds = int(marker.args[0] if marker else 120)

    def expired(number, frame):
        raise DeadlineExceeded(f"{item.nodeid} took longer than {seconds} s")

    os.environ["POSTRIDER_SMALL_SEGMENTS"] = "0" if lists.names("full_segments", item.nodeid) else "1"
    long = item.get_closest_marker("slow") and not lists.names("costly", item.nodeid)
    elections.prevented_by_default = not (long or item.get_closest_marker("soak"))
    one_user = item.get_closest_marker("one_user")
    assert not one_user or one_user.args, f"{item.nodeid}: one_user needs a reason"
    package_users.wanted = not one_user
    old = signal.signal(signal.SIGALRM, expired)
    signal.alarm(seconds)
    yield
    signal.alarm(0)
    signal.signal(signal.SIGALRM, old)


@pytest.fixture(scope="module")
def shared_queue(request):
    b = SharedQueue(request.module.__name__)
    yield b
    b.close()


@pytest.fixture
def box(request):
    if request.node.get_closest_marker("shares_queue"):
        b = request.getfixturevalue("shared_queue")
        yield b
        b.clear()
        return
    b = Box(request.node.name)
    yield b
    b.close()


@pytest.fixture(scope="module")
def shared(request):
    b = Box(request.module.__name__, getattr(request.module, "CONFIG", None))
    try:
        b.start()
    except BaseException:
        for p in b.processes.values():
            p.kill()
        raise
    yield b
    b.close()


@pytest.fixture
def session(shared):
    """A session with EHLO done."""
    with shared.smtp() as c:
        yield c


@pytest.fixture(scope="session")
def npm(request):
    """Runs a command of npm in a new folder, and returns that."""
    def run(*words):
        d = tempfile.mkdtemp(prefix="npm-", dir="/var/tmp")
        request.addfinalizer(lambda: shutil.rmtree(d, ignore_errors=True))
        if not shutil.which("npm"):
            pytest.skip("no npm on this machine")
        r = subprocess.run(["npm", *words, "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", d],
                           cwd=d, capture_output=True, text=True, timeout=200, check=False)
        if r.returncode != 0:
            pytest.skip("the npm registry cannot be reached: " + r.stderr.strip()[-200:])
        return d
    return run


@pytest.fixture(scope="session")
def nodemailer(npm):
    """The folder that has its node_modules."""
    return npm("install", "nodemailer@7")


numbers = itertools.count(1)


def own_name(request):
    """The name of the test as part of an address, with a number: names that differ in signs only, or late, stay apart."""
    name = "".join(c if c.isascii() and c.isalnum() else "-" for c in request.node.name.lower())
    return f"{name[:45].strip('-')}-{next(numbers)}"


@pytest.fixture
def fresh(request):
    """A recipient no other test uses."""
    return f"{own_name(request)}@dest.example"


@pytest.fixture
def mx(request):
    """mx(box, ...) starts a sink at the MX port of box, at its own address; it runs as long as the test."""
    made = []

    def make(box, host=None, **kw):
        made.append(box.new_sink(host=host or box.host(), **kw))
        return made[-1]

    yield make
    for s in made:
        s.close()


@pytest.fixture
def domain(request):
    """A domain no other test uses."""
    return f"{own_name(request)}.example"
