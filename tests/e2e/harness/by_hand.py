"""The reader of cluster.md, as far as the start. His machines have `as_root(line)`, their files below `root`, and a process `init`."""
import contextlib
import re
import shutil

from .box import ROOT
from .load import ACCEPTED, Load
from .manual import lines
from .netns import Network
from .oracle import Oracle
from .sink import Sink
from .wait import wait_until

FOUNDERS = ("queue-1", "queue-2", "queue-3")
TOKEN = "/etc/postrider/admin.token"


class Reader:
    def __init__(self, machines):
        self.machines = machines
        self.network = Network(machines, {name: m.init for name, m in machines.items()})
        self.hub = self.network.hosts["queue-1"].removesuffix("2") + "1"
        self.sink = Sink(self.hub, 25)
        self.keys = {}  # (machine, role) -> public key
        self.nodes = list(FOUNDERS)

    def close(self):
        self.sink.close()
        self.network.close()

    def make_keys(self, name, roles=("scheduler", "ingress", "deliverer")):
        for line in lines("cluster.md", "--role deliverer"):
            if any(f"--role {role}" in line for role in roles):
                key, role, node = self.machines[name].as_root(line.replace("queue-1", name)).stdout.split()
                self.keys[node, role] = key

    def allow_one(self, scheduler, key, role, node):
        line, = lines("cluster.md", "PUBLIC-KEY")
        self.machines[scheduler].as_root(line.replace("ingress edge-1", f"{role} {node}").replace("PUBLIC-KEY", key))

    def allow(self, schedulers, holders):
        for (node, role), key in self.keys.items():
            for name in schedulers if node in holders and role != "scheduler" else ():
                self.allow_one(name, key, role, node)

    def configure(self, names):
        """cluster.yaml with his addresses and keys, and with the token that its comment tells him to make."""
        with open(f"{ROOT}/deploy/examples/cluster.yaml", encoding="utf-8") as f:
            text = f.read()
        if self.machines["queue-1"].as_root(f"test -e {TOKEN}", check=False).returncode != 0:
            self.machines["queue-1"].as_root(re.search(r"^# +(openssl rand .*)", text, re.M)[1])
        text = re.sub(r"# (tokens:|  - \{name: operators)", r"\1", text)
        last = re.search(r"    - name: queue-3\n(      .*\n)+", text)[0]
        text = text.replace(last, "".join(last.replace("queue-3", n).replace("10.0.0.3", f"10.0.0.{n[-1]}") for n in self.nodes[2:]))
        keys = (self.keys[n, "scheduler"] for n in self.nodes)
        text = re.sub(r'key: ".*"', lambda _: f'key: "{next(keys)}"', text)
        text = text.replace("10.0.0.0/24", "10.77.0.0/16").replace("10.0.0.20", self.hub)
        text = re.sub(r"10\.0\.0\.(\d)", lambda m: self.network.hosts.get(f"queue-{m[1]}", m[0]), text)  # a comment names a fourth
        for name in names:
            m = self.machines[name]
            with open(m.root + "/etc/postrider/postrider.yaml", "w", encoding="utf-8") as f:
                f.write(text)
            if name != "queue-1":
                shutil.copy(self.machines["queue-1"].root + TOKEN, m.root + TOKEN)

    @contextlib.contextmanager
    def mail_flows(self, through):
        """Mail is accepted before, during and after the block, and all of it arrives once. Yields the books, and what waits for more mail."""
        first = len(self.sink.all())
        load = Load((self.network.hosts[through], 2525), sessions=2, rcpts_of=lambda n: [f"u{n}@example.com"], pause=0.05).start()

        def more():
            enough = load.books.count(ACCEPTED) + 12
            wait_until(lambda: load.books.count(ACCEPTED) >= enough, 60, lambda: f"mail through {through}: {load.books.records[-3:]}")
        try:
            more()
            yield load.books, more
            more()
        finally:
            load.stop()
        wait_until(lambda: not self.machines["queue-1"].as_root("postrider queue list -o name", check=False).stdout
                   and not Oracle(load.books, self.sink.all()[first:]).lost(), 60, lambda: Oracle(load.books, self.sink.all()[first:]).lost()[:5], poll=0.2)
        assert not Oracle(load.books, self.sink.all()[first:]).check() and not self.sink.violations
