"""A cluster as the manual builds it: one machine, and others by `postrider join`. A stored tenant sends signed and
compressed mail."""

import base64
import contextlib
import itertools
import subprocess

import dkim

from .box import ROLES, Box, merge
from .customers import Customers
from .load import ACCEPTED, Load
from .machines import Machine
from .oracle import Oracle, in_flight
from .smtp import Smtp, mail
from .wait import wait_until

TENANT, DOMAIN, SUPPRESSED = "shop", "src.example", "gone@dest.example"
SETTINGS = {
    "log": {"level": "info"},
    "ingress": {"threads": 1, "trusted_networks": []},
    "queue": {"hold_time": "15s"},
    "events": {"enabled": True},
    "suppression": {"enabled": True},
}


class TenantLoad(Load):
    """Logs in with the tenant's credential. Each connection goes to the next machine."""

    def __init__(self, cluster, **how):
        self.cluster, self.turns, self.logged_in = cluster, itertools.count(), set()
        super().__init__(None, **how)

    @property
    def address(self):
        machines = self.cluster.having("ingress") or self.cluster.machines
        return ("127.0.0.1", machines[next(self.turns) % len(machines)].listen_port)

    @address.setter
    def address(self, _):
        pass

    def _make(self):
        record, content = super()._make()
        return record, content.removeprefix(b"X-Tenant: second\r\n")

    async def _message(self, say, reader, writer, record, content):
        if writer not in self.logged_in:
            if (await say("AUTH PLAIN " + self.cluster.login()))[0] != 235:
                return False
            self.logged_in.add(writer)
        return await super()._message(say, reader, writer, record, content)


class Joined(Box):
    """The box itself runs no daemons. Its machines are queue-1.test and so on."""

    def __init__(self, name="joined", config=None):
        super().__init__(name, merge(SETTINGS, config))
        self.machines, self.numbers, self.leased = [], itertools.count(1), []
        self.load = self.secret = self.dkim_record = None

    # ---- machines

    def new_machine(self, name=None, roles=ROLES, config=None):
        """Installed and configured, but not started. With `name`, it has the host name of another."""
        folder = f"queue-{next(self.numbers)}"
        m = Machine(self, folder)
        m.node, m.roles = name or folder + ".test", roles
        listener = {"name": "main", "address": f"127.0.0.1:{m.listen_port}", "auth": "required", "auth_in_clear": True}
        m.write_config(merge({"hostname": m.node, "ingress": {"listeners": [listener]}}, config))
        self.machines.append(m)
        return m

    def join(self, m, *options):
        words = self.scheduler().cli.ok("join-token", "create", "--role", ",".join(m.roles)).split()
        m.cli.ok(*words[1:], "--node", m.node, "--address", m.address, *options)
        m.start()
        return m

    def grow(self, size, roles=ROLES):
        """The first machine has all roles, the others those given."""
        if not self.machines:
            first = self.new_machine()
            first.start()
            self.wait_ready()
            first.cli.ok("join-token", "create", "--address", first.address)
        while len(self.machines) < size:
            self.join(self.new_machine(roles=roles))
        self.wait_whole()
        return self

    def having(self, role):
        """The machines on which it runs."""
        return [m for m in self.machines if m.runs(role)]

    def scheduler(self):
        return self.having("scheduler")[0]

    def admin(self, role="scheduler"):
        return self.having(role)[0].admin(role)

    def crash(self, m):
        """Its deliverer's journal may not come back, so the oracle excuses a second copy of the mail that was being
        sent."""
        m.kill()
        self.leased += wait_until(lambda: [in_flight(self)], 60, "the other machines answer")[0]

    def wait_ready(self, roles=ROLES, timeout=90):
        for role in roles:
            for m in self.having(role):
                wait_until(lambda m=m, role=role: m.is_ready(role), timeout, m.process(role).log.tail)

    def wait_whole(self):
        """The running schedulers are the members, and every shard has all its copies."""
        names = {m.node for m in self.having("scheduler")}

        def whole():
            view = self.api.get("/api/v1/cluster")
            assert {m["name"] for m in view["members"]} == names, view["members"]
            assert not view["pending"], view["pending"]
            return all(
                s["leader"] and not s.get("moving") and s.get("current") == s.get("wanted") for s in view["shards"]
            )

        wait_until(whole, 120, "the cluster is whole")
        self.wait_ready()
        if len(names) > 2:
            self.scheduler().cli.ok("wait", "quorum-plus-one", "--timeout", "120s", timeout=150)

    def problems(self, kind):
        return [p for p in self.api.get("/api/v2/status")["problems"] if p["kind"] == kind]

    def messages(self, **query):
        answer = self.api.get("/api/v2/messages", **{"limit": 1000, **query})
        assert not answer.get("missing_shards"), answer["missing_shards"]
        return answer["messages"]

    def stop(self):
        if self.load:
            self.load.stopping = True
        for m in self.machines:
            m.halt()
        for p in self.processes.values():
            assert p.popen is None or p.killed or p.popen.poll() in (0, None), f"{p.name} has ended:\n{p.log.tail()}"

    # ---- mail

    def sign_up(self):
        """The tenant with its domain, key and credential; a second tenant; and a suppressed address."""
        api = Customers(self)
        key = subprocess.run(
            ["openssl", "genpkey", "-algorithm", "rsa"], capture_output=True, text=True, check=True
        ).stdout
        made = api.add_tenant(TENANT, [{"name": DOMAIN, "selector": "s1", "private_key": key}])
        self.secret = made["credentials"][0]["secret"]
        records = api.verified_domain(TENANT, DOMAIN)["records"]
        self.dkim_record = next(r["value"] for r in records if r["name"].startswith("s1._domainkey."))
        api.add_tenant("blog")
        self.scheduler().cli.ok("suppress", "add", SUPPRESSED)
        return self

    def login(self):
        return base64.b64encode(f"\0{TENANT}\0{self.secret}".encode()).decode()

    def send(self, m, to):
        """One message of the tenant through that machine, beside the load."""
        with self.smtp_of(m) as c:
            assert c.cmd("AUTH PLAIN " + self.login()).code == 235
            return c.message(f"news@{DOMAIN}", to, mail(sender=f"news@{DOMAIN}", to=to))

    def smtp_of(self, m):
        return Smtp(("127.0.0.1", m.listen_port), timeout=30)

    def is_signed(self, content):
        return dkim.verify(content, dnsfunc=lambda *_, **__: self.dkim_record.encode())

    def start_load(self, seed=1, sessions=3, pause=0.1):
        """Until judge(). A further load continues the books."""
        load = TenantLoad(self, seed=seed, sessions=sessions, pause=pause)
        if self.load:  # the sink still has the earlier mail
            load.books, load.next = self.load.stop(), self.load.next
        self.load = load.start()
        dictionaries = "postrider_queue_dictionaries"
        wait_until(
            lambda: any(m.admin().metrics().sum(dictionaries) for m in self.having("scheduler")),
            90,
            "mail is compressed",
        )
        return self

    def flows(self, n=10):
        """Waits until that many more messages were accepted, and as many delivered."""
        accepted, delivered = self.load.books.count(ACCEPTED), len(self.sink.all())
        wait_until(
            lambda: self.load.books.count(ACCEPTED) >= accepted + n and len(self.sink.all()) >= delivered + n,
            120,  # a new gate holds back for 91 s what a dead deliverer may have, which can be all of a small window
            "mail flows",
        )

    def judge(self):
        """Ends the load. Nothing with a 250 is lost, nothing comes twice without a reason, and all is signed."""
        books = self.load.stop(120)
        wait_until(lambda: not self.messages(), 150, "the queue empties")
        arrived = self.sink.all()
        wrong = Oracle(books, arrived, leased=self.leased).check()
        assert not wrong, "\n".join(wrong[:20]) + f"\n({len(wrong)} in all)"
        assert not self.sink.all(SUPPRESSED)
        assert all(t.content.startswith(b"DKIM-Signature:") for t in arrived)
        assert all(self.is_signed(t.content) for t in arrived[:: len(arrived) // 20 + 1])
        return books


@contextlib.contextmanager
def joined(size=3, config=None, roles=ROLES):
    """A grown cluster with its tenants, before any load."""
    with contextlib.closing(Joined(config=config)) as c:
        try:
            yield c.grow(size, roles).sign_up()
        except BaseException:
            c.failed = True
            print(c.report())
            raise
