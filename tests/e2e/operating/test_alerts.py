"""The shipped alerts on series recorded from real runs: a healthy day raises none, and each outage raises its own in
time, while a healthy cluster beside it stays quiet."""

import contextlib
import itertools
import pathlib
import shutil
import signal

import pytest
import yaml
from harness import clock
from harness.backups import in_directory
from harness.box import Box, save_yaml
from harness.cli import Cli
from harness.cluster import Cluster
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.recording import Recording, first_firings
from harness.sink import Slow
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(900)
QUIET = {"log": {"level": "info"}, "ingress": {"threads": 1}, "queue": {"shards": 1}}
numbers = itertools.count()


class Pods(Cluster):
    """As on Kubernetes, all have the same file, and the environment says where their data is."""

    def write_config(self, extra=None):
        config = super().write_config(extra)
        places = {key: f"${{env:{key.upper()}:-{config[key]}}}" for key in ("data_dir", "runtime_dir")}
        for name, p in self.processes.items():
            path = pathlib.Path(self.config_path if name in ("ingress", "deliverer") else self.config_of(name))
            own = yaml.safe_load(path.read_text())
            if name not in ("ingress", "deliverer"):
                p.launcher = ["env", *(f"{key.upper()}={own[key]}" for key in places), *p.launcher]
            save_yaml(str(path), own | places)
        return config


class Run(Recording):
    """A process that starts again is a new instance, as a pod is. One in `gone` has left service discovery."""

    def __init__(self, box):
        super().__init__(self.discover, clock.STEP if isinstance(box, Cluster) else 1)  # longer ones cause elections
        self.box, self.cli, self.gone = box, Cli(box), set()
        for name in ("slow", "paced", "new"):
            box.dns.mx(f"{name}.example", (10, "mx.dest.example"))

    def discover(self):
        processes = self.box.processes.items()
        return {f"{name}-{p.pid}": self.box.admin(name) for name, p in processes if name not in self.gone}

    def remove(self, name):
        assert self.box.processes[name].stop() == 0
        self.gone.add(name)

    def bring_back(self, name):
        self.box.processes[name].start()
        self.box.wait_ready([name])
        self.gone.remove(name)

    def send(self, count, domain="dest.example", kind="transactional", sender="app@src.example", tenant="app"):
        content = mail(extra=f"X-Class: {kind}\r\nX-Tenant: {tenant}\r\n")
        with self.box.smtp(timeout=20) as c:
            for _ in range(count):
                c.message(sender, f"r{next(numbers)}@{domain}", content)

    def codes(self):
        self.send(3)

    def health(self):
        schedulers = self.box.running() if isinstance(self.box, Cluster) else ["scheduler"]
        told = self.box.api.get("/api/v2/status")["health"]["state"]
        least = min(self.box.admin(name).metrics().sum("postrider_healthy") for name in schedulers)
        assert least == (told == "good"), told
        return told


@pytest.fixture(scope="module")
def healthy():
    """Login codes all the time, and newsletters behind a rate limit, a tenant's quota and a warm-up."""
    config = {
        **QUIET,
        "queue": {"shards": 2},
        "limits": [{"destination": "paced.example", "rate": "2/min"}],
        "tenants": [{"name": "shop", "rate": "2/min"}],
        "sources": [
            {"name": "old", "ipv4": "127.0.9.1"},
            {"name": "new", "ipv4": "127.0.9.2", "warmup": {"start": str(clock.today()), "days": [10, 1000]}},
        ],
        "pools": [
            {"name": "default", "sources": ["old"]},
            {"name": "new", "sources": ["new"], "senders": ["new.example"]},
        ],
    }
    with contextlib.closing(Pods("healthy", config, size=4, deliverers=2)) as c:
        r = Run(c.start())
        r.send(60, "paced.example", "normal")
        r.send(60, kind="bulk", tenant="shop")
        r.send(60, "new.example", "bulk", "news@new.example")
        r.run(0.5, r.codes)
        r.remove("deliverer-2")
        r.cli.ok("member", "remove", "queue-4")
        wait_until(lambda: not c.nodes["queue-4"].running(), 120, advance=True)
        c.kill("queue-4")  # it has exited with an error, as a removed node does
        r.gone.add("queue-4")
        for name in ("queue-1", "queue-2", "queue-3"):
            r.cli.ok("wait", "quorum-plus-one")
            r.cli.ok("drain", name)
            r.remove(name)
            r.run(0.5, r.codes)
            r.bring_back(name)
            r.cli.ok("wait", "ready")
            wait_until(lambda name=name: r.cli.ok("undrain", name) is not None)
        for name in ("deliverer", "ingress"):
            r.remove(name)
        r.run(0.5)
        for name in ("deliverer", "ingress"):
            r.bring_back(name)
        r.run(2.5, r.codes)
        assert r.health() == "good"
        assert all(len(c.messages(domain=f"{name}.example")) > 20 for name in ("paced", "dest", "new"))
    return r


def test_a_healthy_day_raises_none(healthy, tmp_path):
    """Long after the recording every series is a straight line, so the rules need not be evaluated each minute."""
    assert first_firings(tmp_path, 90, production=healthy) == {"production": {}}
    assert first_firings(tmp_path, 24 * 60, every="5m", production=healthy) == {"production": {}}


@pytest.fixture
def expect(healthy, tmp_path):
    def check(run, began, **minutes):
        """Exactly these alerts fire in half an hour, each within so many minutes of the step `began`."""
        found = first_firings(tmp_path, 30, production=run, staging=healthy)
        assert not found["staging"]
        assert found["production"].keys() == minutes.keys()
        for alert, at in found["production"].items():
            assert 0 <= at - began / 2 <= minutes[alert], alert

    return check


@contextlib.contextmanager
def started(box, **config):
    with contextlib.closing(box):
        r = Run(box.start(config=config))
        r.run(1, r.codes)
        assert r.health() == "good"
        yield r


def one_machine(**config):
    return started(Box("outage", QUIET), **config)


def three_machines(**config):
    return started(Pods("outage", QUIET), **config)


def test_no_ingress(expect):
    with one_machine() as r:
        r.remove("ingress")
        r.run(2.5)
        assert r.health() == "degraded"
    expect(r, 2, NoIngress=3)


def test_no_scheduler(expect):
    with one_machine() as r:
        r.remove("scheduler")
        r.run(2.5)
    expect(r, 2, NoScheduler=3, IngressBackpressure=2)


def test_no_deliverer(expect):
    with one_machine() as r:
        r.remove("deliverer")
        r.run(2.5, lambda: r.send(3, kind="normal"))
        assert r.box.api.metrics().sum("postrider_scheduler_wanted_connections") == 1
        r.box.start(["deliverer"]).queue_empty()
        wait_until(lambda: r.box.api.metrics().sum("postrider_scheduler_wanted_connections") == 0)
    expect(r, 2, NoDeliverer=3, MailStuck=3, ReadyOldest=10)


def test_a_pool_has_no_deliverer(expect):
    sources = [{"name": "far", "ipv4": "127.0.9.3", "deliverers": ["gone.example"]}]
    pools = [{"name": "news", "sources": ["far"], "senders": ["news.example"]}]
    box = Box("outage", QUIET)
    with contextlib.closing(box):
        r = Run(box.start(config={"sources": sources, "pools": pools}))
        r.send(3, kind="bulk", sender="s@news.example")
        r.run(2.5, r.codes)
    expect(r, 0, NoDeliverer=3, MailStuck=3, SourceDown=6, SettingUnusable=6)


def test_deliverers_have_too_few_connections(expect):
    with one_machine(delivery={"connections": 2}) as r:
        r.box.sink.rules["eod"] = Slow(5)
        r.send(200, kind="normal")
        r.run(3.5)
        r.box.sink.down()
    expect(r, 2, DispatchLate=13, ReadyOldest=10)


def test_codes_wait_in_a_back_off(expect):
    with one_machine() as r:
        r.box.sink.rules["rcpt"] = lambda _, to: "421 4.3.2 Too busy" if to.endswith("@slow.example") else None
        r.run(2.5, lambda: (r.codes(), r.send(3, "slow.example")))
    expect(r, 2, TransactionalMailLate=3)


def test_a_rate_limit_mutes_only_its_own_mail(expect):
    limits = [{"destination": "slow.example", "connections": 1}, {"destination": "paced.example", "rate": "10/h"}]
    with one_machine(limits=limits) as r:
        r.box.sink.rules["eod"] = Slow(20)
        r.send(20, "paced.example", "bulk")
        r.send(60, "slow.example", "normal")
        r.run(2.5)
        r.box.sink.down()
    expect(r, 2, ReadyOldest=10)


def test_the_relay_is_down(expect):
    box = Box("outage", QUIET)
    with started(box, routes=[{"domain": "*", "via": f"[{box.sink.host}]:{box.sink.port}"}]) as r:
        box.sink.down()
        r.run(2.5, lambda: r.send(3, kind="normal"))
    expect(r, 2, NoDelivery=12)


def test_an_application_is_refused(expect):
    box, port = Box("outage", QUIET), free_port()
    api = Api(port, new_token(box, "shop"))
    with started(box, ingress={"http": {"address": f"127.0.0.1:{port}", "tokens": f"{box.dir}/tokens"}}) as r:
        r.run(2.5, lambda: [api.post({"to": "nobody"}) for _ in range(20)])
    expect(r, 2, ApplicationRefused=4)


def test_backups_fail(expect):
    box = Box("outage", QUIET)
    with started(box, backup=in_directory(box.dir)) as r:
        shutil.rmtree(f"{box.dir}/storage")
        pathlib.Path(box.dir, "storage").touch()
        assert r.cli.run("backup", "now").returncode != 0
        r.run(2.5, r.codes)
    expect(r, 2, BackupFailing=6, JournalBehind=10)


def test_one_scheduler_crashes(expect):
    with three_machines() as r:
        r.box.kill("queue-2")
        r.box.wait_leaders()
        r.run(2.5, r.codes)
        assert r.health() == "degraded"
    expect(r, 2, TargetDown=3, QuorumAtRisk=3, LinkDown=3)


def test_two_schedulers_crash(expect):
    with three_machines() as r:
        r.box.kill("queue-1")
        r.box.kill("queue-2")
        r.run(2.5)
    expect(r, 2, TargetDown=3, NoLeader=2, ShardDown=4, IngressBackpressure=2)


def test_two_schedulers_keep_stalling(expect):
    """Neither is slower than most, so both get their shards back each time."""
    with three_machines(queue={"shards": 3}) as r:

        def stall_in_turn():
            for name in ("queue-1", "queue-2"):
                r.box.nodes[name].signal(signal.SIGSTOP)
                clock.advance(2.5)
                r.box.nodes[name].signal(signal.SIGCONT)
            clock.advance(3)
            return "has lost its leader 4 times" in r.cli.run("status").stdout

        wait_until(stall_in_turn, 240)
        r.run(2.5)
        assert r.health() == "degraded"
        wait_until(lambda: r.health() == "good", 300, poll=10, advance=True)
    expect(r, 2, LeaderFlapping=2)
