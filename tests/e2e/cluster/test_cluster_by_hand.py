"""cluster.md from top to bottom on five machines (harness/hosts.py), as it is printed: the reader fills in keys, names and addresses. The
rolling restart needs systemd, and is in test_fresh_debian.py."""
import contextlib
import re

import pytest

from harness import hosts
from harness.by_hand import FOUNDERS, Reader
from harness.load import ACCEPTED
from harness.manual import block, lines
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(400)


@pytest.fixture
def reader():
    if reason := hosts.lacks():
        pytest.skip(reason)
    with contextlib.ExitStack() as stack:
        machines = {name: stack.enter_context(contextlib.closing(hosts.Host(name))) for name in (*FOUNDERS, "queue-4", "edge-1")}
        yield stack.enter_context(contextlib.closing(Reader(machines)))
        for name, m in machines.items():
            print(f"--- {name}\n{m.log.tail(15)}")


def reload(m, role=None, processes=1):
    before = m.log.text().count("config_reloaded")
    m.hang_up(role)
    wait_until(lambda: m.log.text().count("config_reloaded") >= before + processes, 60, m.log.tail)


def start(reader):
    for name in FOUNDERS:
        reader.make_keys(name)
    reader.make_keys("edge-1", ["ingress"])
    reader.allow(FOUNDERS, [*FOUNDERS, "edge-1"])
    reader.configure([*FOUNDERS, "edge-1"])
    run, wait, status = lines("cluster.md", "on each machine: scheduler")
    for name in FOUNDERS:
        said = reader.machines[name].as_root("postrider keys check && postrider config check 2>&1").stdout
        assert "0 errors, 1 warning" in said and "dkim.keys is empty" in said
        assert "postrider.yaml: warning: mail goes straight" in said  # about a setting that has no line
        reader.machines[name].leave_running(run)
    reader.machines["edge-1"].leave_running("setpriv --reuid postrider --regid postrider --init-groups postrider-ingress -c /etc/postrider/postrider.yaml")
    for name in FOUNDERS:
        reader.machines[name].as_root(wait)
        assert len(re.findall(r"^queue-\d +\d+ +voter +ready", reader.machines[name].as_root(status).stdout, re.M)) == 3


def change_the_key(reader):
    """The comment of each line says where it is typed, and who is told."""
    edge, old = reader.machines["edge-1"], reader.keys["edge-1", "ingress"]
    with reader.mail_flows("edge-1") as (books, more):
        for line in block("cluster.md", "keys deny 'OLD'").splitlines():
            where, told = re.search("# on (its|each scheduler) machine(?:; then SIGHUP to the (scheduler|ingress))?$", line).groups()
            for m in [edge] if where == "its" else [reader.machines[n] for n in FOUNDERS]:
                said = m.as_root(re.sub("NEW|OLD", lambda w: old if w[0] == "OLD" else reader.keys["edge-1", "ingress"], line)).stdout
                if " keys new " in line:
                    reader.keys["edge-1", "ingress"] = said.split()[0]
                if told:
                    reload(m, None if m is edge else told)
            more()
    assert books.count(ACCEPTED) == len(books.records), [r for r in books.records if r.outcome != ACCEPTED]
    for name in FOUNDERS:
        listed = reader.machines[name].as_root("postrider keys list").stdout
        assert old not in listed and reader.keys["edge-1", "ingress"] in listed


def grow(reader):
    new, old = reader.machines["queue-4"], reader.machines["queue-1"]
    run, status, add, rebalance = lines("cluster.md", "member add queue-4")
    with reader.mail_flows("edge-1") as (books, more):
        reader.make_keys("queue-4")
        for listed in old.as_root("postrider keys list --no-headers").stdout.splitlines():
            reader.allow_one("queue-4", *listed.split())
        reader.allow([*FOUNDERS, "queue-4"], ["queue-4"])
        reader.nodes.append("queue-4")
        reader.configure(reader.machines)
        for name in (*FOUNDERS, "edge-1"):
            reload(reader.machines[name], processes=1 if name == "edge-1" else 3)
        new.leave_running(run)
        wait_until(lambda: re.search("queue-4 .* asks to join", old.as_root(status, check=False).stdout), 60, new.log.tail, poll=0.2)
        more()
        assert "as a voter" in old.as_root(add).stdout
        old.as_root(rebalance)
        assert re.search(r"^ *\d +queue-4 ", new.as_root(status).stdout, re.M), "it leads a shard"
    assert books.count(ACCEPTED) == len(books.records), [r for r in books.records if r.outcome != ACCEPTED]
    with reader.mail_flows("queue-4"):
        pass
    assert "unknown_key" not in new.log.text()


def test_from_top_to_bottom(reader):
    start(reader)
    change_the_key(reader)
    grow(reader)
