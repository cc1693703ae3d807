"""No reply stops a process or loses a message: every class of reply, a hang-up and silence, at every stage of a
session, with the files that `postrider init` writes. POSTRIDER_SEED draws other replies and other mail."""

import base64
import contextlib
import itertools
import pathlib
import random
import resource

import pytest
import yaml

from harness import tls
from harness.any_reply import STAGES, Servers, draw_answers
from harness.box import MX, ROLES, SEED, Box, merge
from harness.cli import Cli
from harness.customers import Customers
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(400)
TIMEOUT = "30s"
TWO_CHUNKS = ("x" * 898 + "\r\n") * 300


class Installation(Box):
    """The file of init, with only the test's addresses and shorter timeouts."""

    def __init__(self, service):
        super().__init__("any-reply")
        self.submission, self.secrets, self.numbers = free_port() if service else None, {}, itertools.count()
        self.certificate = tls.make(self.dir, "*.hosts.example")
        options = ["--hostname", "mail.src.example", "--listen", f"127.0.0.1:{self.listen_port}"]
        if service:
            certificate, key = tls.make(self.dir, "mail.src.example")
            options += ["--service", "--tls-cert", certificate, "--tls-key", key]
            ports = {"--submission": self.submission, "--http-api": free_port(), "--unsubscribe": free_port()}
            options += [f"{option}=127.0.0.1:{port}" for option, port in ports.items()]
        Cli(self).ok("init", "--yes", *options)
        self.written = yaml.safe_load(pathlib.Path(self.config_path).read_text())

    def base(self):
        places = {name: value for name, value in super().base().items() if name.endswith(("_dir", "delivery"))}
        timeouts = dict.fromkeys(("greeting", "command", "data", "block", "dot", "quit"), TIMEOUT)
        own = {"admin": {"dashboard": None}, "delivery": {"timeouts": timeouts, "tls_ca_file": self.certificate[0]}}
        return merge(merge(self.written, places), own)

    def sign_up(self, *tenants):
        for name in tenants:
            self.dns.mx(f"{name}.example", (10, "mx.dest.example"))
            if self.submission:
                self.secrets[name] = Customers(self).add_tenant(name)["credentials"][0]["secret"]
                Customers(self).verified_domain(name, f"{name}.example")

    @contextlib.contextmanager
    def client(self, tenant):
        with Smtp(("127.0.0.1", self.submission or self.listen_port), timeout=60) as c:
            if self.submission:
                c.starttls()
                c.ehlo()
                c.expect(b"AUTH PLAIN " + base64.b64encode(f"\0{tenant}\0{self.secrets[tenant]}".encode()), 235)
            yield c

    def wait(self, condition, what):
        """`ready` raises as soon as a process has ended."""

        def check():
            for role in ROLES:
                if not self.processes[role].running():
                    self.ready(role)
            return condition()

        wait_until(check, 120, what, poll=0.5, advance=True)

    def outcomes(self):
        """Recipient -> its latest event."""
        events = Cli(self).lines("events", "list", "--limit", "0")
        return {e["recipient"]: e["event"] for e in events if e["event"] in ("delivered", "deferred", "bounced")}


def relay_settings(box, cases):
    hops = {case.name: f"[{case.name}.hosts.example]:{box.smtp_port}" for case in cases}
    password = pathlib.Path(box.dir, "password")
    password.touch(0o600)
    password.write_text("open sesame")
    routes = [{"domain": case.domain, "via": hops[case.name]} for case in cases]
    login = {"login": "app", "password_file": str(password)}
    return {
        "routes": [*routes, {"domain": "*", "via": f"[{MX}]:{box.smtp_port}"}],
        "delivery": {"credentials": [{"next_hop": hops[c.name], **login} for c in cases if c.stage == "auth"]},
    }


def send_to(box, cases, rng):
    """Returns the case of each recipient."""
    sent = {}
    with box.client("shop") as c:
        for case in cases:
            to = [f"r{next(box.numbers)}@{case.domain}" for _ in range(rng.choice([1, 1, 1, 2]))]
            extra = f"X-Class: {rng.choice(['normal', 'bulk'] if box.submission else ['transactional', 'normal'])}\r\n"
            body = TWO_CHUNKS if case.stage == "chunk" else "Hello\r\n"
            content = mail(sender="news@shop.example", to=to[0], extra=extra, body=body)
            c.envelope("news@shop.example", to, " BODY=BINARYMIME" * case.stage.endswith("chunk"))
            c.send(b"BDAT %d LAST\r\n" % len(content) + content)
            assert c.reply() == 250
            sent |= dict.fromkeys(to, case)
    return sent


def give_all_answers(box, cases, rng):
    """Some stages need a second message while the first one's connection is open."""
    sent = send_to(box, cases, rng)

    def all_given():
        if waiting := [case for case in cases if not case.given and case.stage in ("second-mail", "rset")]:
            sent.update(send_to(box, waiting, rng))
        return all(case.given for case in cases)

    box.wait(all_given, lambda: f"not asked: {[(case.name, case.answer) for case in cases if not case.given]}")
    sessions = [session for sink in box.sinks for session in sink.sessions]
    box.wait(lambda: all(session.closed for session in sessions), "these sessions end")
    return sent


def check_nothing_is_lost(box, servers, sent):
    messages = Cli(box).lines("queue", "list", "--limit", "0")
    queued = {r["address"]: m["state"] for m in messages for r in m["recipients"]}
    outcomes, taken = box.outcomes(), set().union(*(s.taken for s in servers))
    assert "held" not in queued.values()
    for recipient, case in sent.items():
        if outcomes.get(recipient) == "delivered":
            assert recipient in taken, case
        elif outcomes.get(recipient) == "bounced":
            takes_content_for_commands = case.stage == "data" and case.answers_with("3")
            assert case.answers_with("5") or takes_content_for_commands, case
        else:
            assert recipient in queued, case


@pytest.fixture
def box(request):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.closing(Installation(request.param == "service")) as installation:
        yield installation


def survives(box, stages, way):
    rng, context = random.Random(f"{SEED} {bool(box.submission)} {way}"), tls.server_context(*box.certificate)
    servers = [Servers(stage, draw_answers(rng), box.smtp_port, context, rng) for stage in stages]
    box.sinks += servers
    cases = [case for s in servers for case in s.cases]
    rng.shuffle(cases)
    for case in cases:
        box.dns.mx(case.domain, (10, f"{case.name}.hosts.example", case.host))
    box.start(config=relay_settings(box, cases) if way == "relay" else {})
    box.sign_up("shop", "bank")
    check_nothing_is_lost(box, servers, give_all_answers(box, cases, rng))
    with box.client("bank") as c:
        c.message("login@bank.example", "ann@dest.example", mail(sender="login@bank.example"))
    assert b"DKIM-Signature:" in box.sink.one("ann@dest.example").header


@pytest.mark.parametrize("way", ["direct", "relay"])
@pytest.mark.parametrize("box", ["init", "service"], indirect=True)
def test_every_answer_at_every_stage(box, way):
    survives(box, [stage for stage in STAGES if stage != "auth" or way == "relay"], way)


@pytest.mark.parametrize("box", ["init"], indirect=True)
def test_every_answer_before_mail(box):
    survives(box, ["greeting", "ehlo"], "direct")
