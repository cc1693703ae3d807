"""The runbooks of lost-machine.md as they are printed, one after the other on one joined cluster under load."""

import contextlib
import os
import re
import shutil
import signal

import pytest
import yaml
from harness.box import SIGHUP
from harness.joined import SUPPRESSED, joined
from harness.machines import five_ports
from harness.manual import block, lines, shows, steps
from harness.wait import wait_until

PAGE = "lost-machine.md"
pytestmark = pytest.mark.deadline(400)


@pytest.fixture(scope="module")
def cluster():
    with joined() as c:
        yield c


@pytest.fixture
def c(cluster):
    """Each test has a load and a verdict of its own."""
    yield cluster.start_load()
    cluster.load.stopping = True


def follow(m, words, **names):
    return [m.type(line, **names) for line in lines(PAGE, words)]


def end(c):
    c.wait_whole()
    c.flows()
    c.judge()


def replace(c, m):
    other = next(o for o in c.having("scheduler") if o is not m)
    wait_until(lambda: "asks to join" in other.cli.run("cluster", "status").stdout, 60, m.process("scheduler").log.tail)
    follow(other, "member replace", NAME=m.node)


def field(m, file, pattern):
    with open(f"{m.data}/queue/{file}", encoding="ascii") as f:
        found = re.search(pattern, f.read())
    assert found, pattern
    return found[1]


def count_seen(witness, m):
    incarnation = field(m, "identity", r"incarnation (\w+)")
    return int(field(witness, "witness", incarnation + r"\nboot \w+\ncount (\d+)"))


def snapshot(m, to, witnesses):
    """Copies the disk of a running machine, and waits until the witnesses have seen it go on."""
    with contextlib.ExitStack() as stack:
        for p in map(m.process, m.roles):
            p.signal(signal.SIGSTOP)
            stack.callback(p.signal, signal.SIGCONT)
        wait_until(lambda: m.copy_disk(to) or True, 30)
        count = int(field(m, "witness", r"count (\d+)"))
    wait_until(lambda: all(count_seen(w, m) > count for w in witnesses), 60, "the others have seen it run")


def revert(m, to):
    shutil.rmtree(m.data)
    os.rename(to, m.data)
    m.start()


def own_fence(m):
    return [p["text"] for p in m.admin().get("/api/v1/status")["problems"] if p["kind"] == "node_fenced"]


def test_the_first_machines_scheduler_restarts(c):
    first = c.machines[0]
    log = first.process("scheduler").log
    first.kill("scheduler")
    before = len(log.events("lane_up"))
    first.start("scheduler")
    wait_until(lambda: sum(e["node"].startswith(first.node) for e in log.events("lane_up")[before:]) >= 2, 60, log.tail)
    first.kill("deliverer")
    c.leased += [m["sender"].split("@")[0] for m in wait_until(lambda: [c.messages(state="inflight")], 60)[0]]
    first.start("deliverer")
    end(c)
    assert not any("identity_conflict" in m.process("scheduler").log.text() for m in c.machines)


@pytest.mark.parametrize("index", [0, pytest.param(2, marks=pytest.mark.soak)], ids=["first", "joined"])
def test_a_disk_is_lost(c, index):
    m = c.machines[index]
    c.crash(m)
    m.wipe()
    follow(m, "queue-old")
    m.process("scheduler").log.wait("waiting_for_a_place")
    wait_until(lambda: m.is_ready("ingress") and m.is_ready("deliverer"), 60, m.process("ingress").log.tail)
    c.send(m, f"empty-{index}@dest.example")
    assert c.is_signed(c.sink.one(f"empty-{index}@dest.example").content)
    c.send(m, SUPPRESSED)
    replace(c, m)
    end(c)


@pytest.mark.soak
def test_a_disk_is_damaged(c):
    m = c.machines[1]
    m.kill("scheduler")
    os.truncate(f"{m.data}/queue/identity", 30)
    m.start("scheduler")
    m.process("scheduler").log.wait("identity_unreadable")
    assert m.process("scheduler").popen.wait(60) != 0
    follow(m, "queue-old")
    replace(c, m)
    end(c)


def test_a_machine_is_reverted(c):
    first, second, m = c.machines
    snapshot(m, f"{c.dir}/snapshot", [first, second])
    c.flows()
    c.crash(m)
    revert(m, f"{c.dir}/snapshot")
    wait_until(lambda: c.problems("node_fenced"), 60, m.process("scheduler").log.tail)
    assert first.cli.run("status").returncode != 0
    c.flows()

    # It stays fenced without its witnesses, and gives the other no majority.
    m.stop("scheduler")
    first.stop("scheduler")
    m.start("scheduler")
    wait_until(lambda: own_fence(m), 60)
    wait_until(lambda: not any(s["leader"] for s in second.admin().get("/api/v1/cluster")["shards"]), 60, "no leaders")
    assert second.cli.run("wait", "leaders", "--timeout", "4s").returncode != 0
    first.start("scheduler")
    first.cli.ok("wait", "leaders")
    follow(m, "queue-old")
    replace(c, m)
    end(c)


def test_a_machine_is_cloned(c):
    first, second, original = c.machines
    clone = c.new_machine(original.node)
    clone.write_config({"cluster": {"address": f"tcp://{clone.address}"}})
    snapshot(original, clone.data, [first, second])
    clone.start()
    wait_until(
        lambda: len({p["subject"] for p in c.problems("identity_conflict")}) == 2,
        60,
        "scheduler and deliverer are named",
    )
    assert own_fence(clone)
    assert not own_fence(original)
    wait_until(lambda: clone.is_ready("ingress"), 60)
    c.send(clone, "clone@dest.example")

    # A scheduler that starts now may hear the clone first.
    second.stop("scheduler")
    second.start("scheduler")
    second.cli.ok("wait", "quorum-plus-one")
    c.flows()
    c.sink.one("clone@dest.example")
    assert not clone.admin("deliverer").metrics().sum("postrider_deliveries_total")
    assert f"tcp://{original.address}" in [m["address"] for m in c.api.get("/api/v1/cluster")["members"]]
    follow(clone, "-delete")
    c.machines.remove(clone)
    end(c)


def test_a_machine_is_lost(c):
    old = c.machines[1]
    c.crash(old)
    c.machines.remove(old)
    wait_until(lambda: any(p["subject"] == old.node for p in c.problems("link_down")), 60)
    ((line, printed),) = steps(block(PAGE, "$ postrider"))
    wait_until(lambda: shows(printed, c.scheduler().cli.run(*line.split()[1:]).stdout), 60, line)
    printed = follow(c.scheduler(), "keys revoke", NAME=old.node, ROLES=",".join(old.roles))
    _, _, address, _, token = printed[-1].split()
    new = c.new_machine(old.node)
    new.write_config({"cluster": {"address": f"tcp://{new.address}"}})
    follow(new, "--node NAME", ADDRESS=address, TOKEN=token, NAME=old.node)
    wait_until(lambda: new.is_ready("scheduler"), 90, new.process("scheduler").log.tail)
    end(c)


def test_all_addresses_change(c):
    listed = yaml.safe_load(block(PAGE, "nodes:"))["cluster"]["nodes"]
    for m, entry in zip(c.machines, listed, strict=True):
        m.port = five_ports()
        m.address = f"127.0.0.1:{m.port}"
        entry.update(name=m.node, address=f"tcp://{m.address}")
    for role in ("ingress", "deliverer", "scheduler"):
        for m in c.machines:
            m.stop(role)
    for m in c.machines:
        m.write_config({"cluster": {"nodes": listed, "address": f"tcp://{m.address}"}})
        follow(m, "systemctl restart")
    c.wait_whole()
    c.flows()

    def knows_all(folder):
        with open(f"{folder}/roster", encoding="ascii") as f:
            roster = f.read()
        return all(other.address in roster for other in c.machines)

    for m in c.machines:
        wait_until(lambda m=m: knows_all(m.config_path + ".cluster"), 60)
        m.write_config({"cluster": {"nodes": None}})
    c.machines[0].type("systemctl restart postrider")
    end(c)


def test_the_last_copy_of_mail_is_not_overwritten():
    """One node is down while mail comes in, and another is reverted. The intact one starts last."""
    with joined(roles=("scheduler",)) as c:
        intact, behind, reverted = c.machines
        intact.cli.ok("dest", "suspend", "*")
        behind.stop()
        snapshot(reverted, f"{c.dir}/snapshot", [intact])
        wait_until(lambda: c.send(intact, "kept@dest.example"), 60)
        intact.kill()
        reverted.kill()
        revert(reverted, f"{c.dir}/snapshot")
        behind.start()
        wait_until(lambda: behind.cli.run("wait", "leaders").returncode == 0, 90)
        wait_until(lambda: not c.messages(), 60, "the two lack the message")
        intact.start("scheduler")
        assert "only copy" in wait_until(lambda: c.problems("node_fenced"), 60)[0]["text"]

        spare = c.new_machine()
        restore, give_keys, delete_older = lines(PAGE, "--older-than AGE")
        assert "stop it first" in spare.cli.run("restore", "--new-cluster", f"{intact.data}/queue").stderr
        with open(f"{c.dir}/keys", "w", encoding="ascii") as f:
            f.write(intact.cli.ok("secrets", "export"))
        intact.stop("scheduler")
        spare.type(restore, DIR=f"{intact.data}/queue")
        spare.type(give_keys, FILE=f"{c.dir}/keys")
        spare.start("scheduler")
        wait_until(lambda: spare.is_ready("scheduler"), 60)
        assert "no message matched" in spare.cli.run(*delete_older.replace("AGE", "1h").split()[1:]).stderr
        spare.start("deliverer")
        spare.cli.ok("dest", "resume", "*")
        assert c.is_signed(c.sink.one("kept@dest.example").content)


def test_the_first_scheduler_to_return_is_not_a_single_node():
    with joined() as c:
        for m in c.machines:
            m.kill("scheduler")
        first, *others = c.machines
        first.process("scheduler").start()
        wait_until(lambda: first.admin().status_of("/api/v1/cluster") == 200)
        assert "in time" in first.cli.run("wait", "quorum-plus-one", "--timeout", "1s").stderr
        for m in others:
            m.start("scheduler")
        first.cli.ok("wait", "quorum-plus-one")


def test_a_missing_zone_and_a_missing_copy_of_the_keys_are_named():
    with joined(1) as c:
        first = c.machines[0]
        first.halt()
        shutil.rmtree(first.config_path + ".cluster")
        os.symlink("/nonexistent/copy", first.config_path + ".cluster")
        first.start("scheduler")
        c.wait_ready()
        for zone in "bca":
            c.join(c.new_machine(roles=("scheduler",)), "--zone", zone)
        assert wait_until(lambda: c.problems("zone_missing"), 90)[0]["subject"] == first.node
        first.process("scheduler").log.wait("membership_not_copied")
        first.write_config({"cluster": {"zone": "a"}})
        first.process("scheduler").signal(SIGHUP)
        wait_until(lambda: not c.problems("zone_missing"), 60)
