"""An action touches the recipients that its preview has counted, and no others: docs/operate/acting.md."""

import collections
import contextlib
import dataclasses
import os
import pty
import random
import re
import subprocess
import threading

import pytest

from harness.admin import ApiError
from harness.box import SEED, Box, program, sanitizer_env
from harness.cli import Cli
from harness.cluster import Cluster
from harness.sink import Hold
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(400)
CONFIG = {"queue": {"shards": 2, "retry": ["1h"]}, "events": {"enabled": True}}
ACTIONS = "/api/v2/actions"
DOMAINS = ["a.example", "b.example", "c.example"]
BUSY = "450 4.2.1 mailbox busy"


class Receiver:
    """The server of DOMAINS. It counts each RCPT, and defers it until it is opened."""

    def __init__(self, box):
        self.tried, self.is_open = collections.Counter(), False
        self.sink = box.new_sink(host=box.host(), rules={"rcpt": self.on_rcpt})
        for domain in DOMAINS:
            box.dns.mx(domain, (10, f"mx.{domain}", self.sink.host))

    def on_rcpt(self, _session, address):
        self.tried[address] += 1
        return None if self.is_open else BUSY

    def delivered(self):
        return collections.Counter(address for t in self.sink.all() for address in t.rcpts)


@pytest.fixture
def b(request):
    with contextlib.closing(Box(request.node.name, CONFIG)) as box:
        box.start()
        box.cli, box.receiver = Cli(box), Receiver(box)
        box.dns.mx("src.example", (10, "mx.src.example", box.sink.host))
        yield box


def waiting(admin):
    """(id, address) -> is on hold. Bounces are left out."""
    messages = admin.get("/api/v2/messages", limit=1000)["messages"]
    return {
        (m["id"], r["address"]): r.get("held", False)
        for m in messages
        for r in m["recipients"]
        if r["status"] == "pending" and m["sender"]
    }


def settle(admin):
    def is_quiet():
        messages = admin.get("/api/v2/messages", limit=1000)["messages"]
        return all(m["state"] in ("scheduled", "held") for m in messages)

    wait_until(is_quiet, 60, "no attempt is due")


def in_steps(admin, body):
    total, cursor, selection = collections.Counter(), {}, {}
    while not total or any(cursor.values()):
        step = admin.post(ACTIONS, {**body, "cursor": cursor})
        cursor.update(step["cursor"])
        selection.update(step.get("selection", {}))
        total.update({name: n for name, n in step.items() if type(n) is int})
    return total, selection


def preview(admin, action, chosen, **more):
    return in_steps(admin, {"action": action, "filter": chosen, "dry_run": True, **more})


# ---- drawn queues and filters


@dataclasses.dataclass
class Recipient:
    id: str
    address: str
    sender: str
    tenant: str
    held: bool = False

    def matches(self, chosen):
        domain = self.address.partition("@")[2]
        state = "held" if self.held else "scheduled"
        have = {
            "recipient": self.address,
            "domain": domain,
            "sender": self.sender,
            "tenant": self.tenant,
            "state": state,
        }
        return all(have[name] == value for name, value in chosen.items())


class Oracle:
    """What the queue must hold, and what the receivers must have seen."""

    def __init__(self, box, draw):
        self.box, self.draw, self.queue, self.fresh = box, draw, [], 0
        self.tried, self.bounced = collections.Counter(), collections.Counter()

    def submit(self):
        people = [f"{name}@{domain}" for name in ("ann", "bob", "cem") for domain in DOMAINS]
        to = self.draw.sample(people, self.draw.randint(1, 6))
        sender, tenant = self.draw.choice(["x@src.example", "y@src.example"]), self.draw.choice(["shop", "blog"])
        id_ = self.box.submit(to, mail(extra=f"X-Tenant: {tenant}\r\n"), sender)
        self.queue += [Recipient(id_, address, sender, tenant) for address in to]
        self.tried.update(to)

    def new_address(self):
        self.fresh += 1
        return f"new{self.fresh}@{self.draw.choice(DOMAINS)}"

    def draw_filter(self):
        r = self.draw.choice(self.queue)
        values = {"recipient": r.address, "domain": r.address.partition("@")[2], "sender": r.sender, "tenant": r.tenant}
        values["state"] = "held" if r.held else "scheduled"
        names = self.draw.choices(list(values), weights=[4, 4, 1, 1, 2], k=self.draw.randint(1, 2))
        return {name: values[name] for name in names}

    def carry_out(self, action, selected, to=None):
        """Returns how many recipients it changes."""
        if action in ("hold", "release", "retry"):
            selected = [r for r in selected if r.held == (action == "release")]
        if action in ("release", "retry", "requeue"):
            self.tried.update(r.address for r in selected)
        if action == "bounce":
            self.bounced.update(r.address for r in selected)
        if action in ("delete", "bounce", "redirect"):
            self.queue = [r for r in self.queue if r not in selected]
        for r in {r.id: r for r in selected}.values() if action == "redirect" else ():
            self.queue.append(dataclasses.replace(r, address=to, held=False))
            self.tried[to] += 1
        for r in selected:
            r.held = action == "hold"
        return len(selected)

    def interfere(self, may_redirect):
        """What others do between a preview and its confirmation."""
        action = self.draw.choice(["hold", "release", "redirect" if may_redirect else "hold"])
        id_, to = self.draw.choice(self.queue).id, self.new_address()
        self.box.api.post(ACTIONS, {"action": action, "ids": [id_], "to": [to] if action == "redirect" else None})
        self.carry_out(action, [r for r in self.queue if r.id == id_], to)
        self.submit()

    def check(self, story):
        seen = self.box.receiver.tried
        wait_until(lambda: not self.tried - seen, 60, lambda: f"{story}: attempts for {self.tried - seen}")
        settle(self.box.api)
        assert waiting(self.box.api) == {(r.id, r.address): r.held for r in self.queue}, story
        assert seen == self.tried, story


def one_round(o, action):
    api, chosen, to = o.box.api, o.draw_filter(), o.new_address()
    more, story = {"to": [to]} if action == "redirect" else {}, f"{action} {chosen}"
    shown = [r for r in o.queue if r.matches(chosen)]
    ids = {r.id for r in shown}
    counts, selection = preview(api, action, chosen, **more)
    others = sum(r.id in ids for r in o.queue) - len(shown)
    assert (counts["matched"], counts["recipients"], counts["others"]) == (len(ids), len(shown), others), story
    listed = api.get("/api/v2/messages", **chosen, limit=1000)["messages"]
    assert {m["id"] for m in listed} == ids, story
    if o.draw.random() < 0.7:
        o.interfere(may_redirect=list(chosen) != ["tenant"])
        o.check(f"before {story}")
    done, _ = in_steps(api, {"action": action, "filter": chosen, "selection": selection, **more})
    changed = o.carry_out(action, [r for r in shown if r in o.queue and r.matches(chosen)], to)
    assert (done["changed_recipients"], done["busy"], done["expired"]) == (changed, 0, 0), story
    o.check(story)


@pytest.mark.parametrize("run", range(int(os.environ.get("POSTRIDER_ROUNDS", "2"))))
def test_each_action_does_what_its_preview_says(b, run):
    o = Oracle(b, random.Random(f"{SEED} {run}"))
    actions = ["hold", "hold", "release", "retry", "delete", "bounce", "redirect", "requeue"] * 3
    o.draw.shuffle(actions)
    for i, action in enumerate(actions):
        while len(o.queue) < 20:
            o.submit()
        o.check("after new mail")
        one_round(o, action)
        if i == len(actions) // 2:
            b.restart("scheduler")
    b.receiver.is_open = True
    for action in ("release", "retry"):
        settle(b.api)  # a retry skips the recipients who share an attempt with a released one
        assert b.api.post(ACTIONS, {"action": action, "all": True})["busy"] == 0
    b.queue_empty(60)
    assert b.receiver.delivered() == collections.Counter(r.address for r in o.queue)
    reports = b"".join(t.content for t in b.sink.all()).decode()
    assert collections.Counter(re.findall(r"Final-Recipient: rfc822; ?(\S+)", reports)) == o.bounced
    assert b.cli.run("audit", "balance").returncode == 0


# ---- during an attempt


def begin_attempt(b, to, reply):
    go_on = threading.Event()
    b.receiver.is_open = True
    b.receiver.sink.rules["eod"] = [Hold(go_on, reply)]
    id_ = b.submit(to)
    wait_until(lambda: not b.receiver.sink.rules["eod"], 30, "the content is sent")
    return id_, go_on


def outcomes(b, domain):
    return {row["recipient"]: row["outcome"] for row in b.api.get("/api/v2/mail", domain=domain)["mail"]}


@pytest.mark.parametrize(("reply", "outcome"), [(BUSY, "deleted"), (None, "delivered")])
def test_the_attempt_of_a_deleted_message_is_its_last(b, reply, outcome):
    id_, go_on = begin_attempt(b, "ann@a.example", reply)
    r = b.cli.run("msg", "delete", id_)
    assert r.returncode == 7 and "not tried again" in r.stderr
    assert "last attempt" in b.cli.ok("msg", "get", id_)
    b.restart("scheduler", kill=True)
    go_on.set()
    b.queue_empty()
    assert outcomes(b, "a.example") == {"ann@a.example": outcome} and b.receiver.tried == {"ann@a.example": 1}


@pytest.mark.parametrize("action", ["delete", "hold"])
def test_one_recipient_of_a_running_attempt(b, action):
    id_, go_on = begin_attempt(b, ["ann@a.example", "bob@a.example"], BUSY)
    done = b.api.post(ACTIONS, {"action": action, "filter": {"recipient": "ann@a.example"}})
    assert (done["changed_recipients"], done["ending"]) == (1, int(action == "delete"))
    go_on.set()
    settle(b.api)
    b.cli.ok("msg", "retry", id_)
    assert b.receiver.sink.one("bob@a.example").rcpts == ["bob@a.example"]
    left = {(id_, "ann@a.example"): True} if action == "hold" else {}
    wait_until(lambda: waiting(b.api) == left, 30, "only what is on hold stays")
    assert [m["state"] for m in b.messages()] == ["held"] * len(left)


def test_a_recipient_on_hold_outlives_the_others(b):
    b.write_config({"queue": {"lifetime": "3s"}})
    b.restart("scheduler")
    b.cli.ok("dest", "suspend", "*")
    id_ = b.submit(["ann@a.example", "bob@a.example"])
    b.cli.ok("msg", "hold", "--recipient", "ann@a.example", "--yes")
    b.cli.ok("dest", "resume", "*")

    def has_expired():
        b.cli.run("msg", "retry", id_)
        return waiting(b.api) == {(id_, "ann@a.example"): True}

    wait_until(has_expired, 60, "bob expires", poll=0.5)
    b.receiver.is_open = True
    b.cli.ok("msg", "release", id_)
    b.receiver.sink.one("ann@a.example")


def test_single_recipients_wait_for_the_upgrade():
    with contextlib.closing(Box("rollback", {**CONFIG, "rollback_to": "0.6.0"})) as b:
        b.start()
        Receiver(b)
        id_ = b.submit(["ann@a.example", "bob@b.example"])
        settle(b.api)
        for action in ("hold", "delete", "requeue"):
            r = Cli(b).run("msg", action, "--domain", "a.example", "--yes")
            assert r.returncode == 7 and "rollback_to" in r.stderr
        Cli(b).ok("msg", "bounce", "--domain", "a.example", "--yes")
        assert waiting(b.api) == {(id_, "bob@b.example"): False}


# ---- the command


def test_the_question_names_what_the_answer_takes(b):
    early = b.submit(["ann@a.example", "bob@a.example", "cem@b.example"])
    settle(b.api)
    ours, theirs = pty.openpty()
    argv = [program("postrider"), "-c", b.config_path, "msg", "delete", "--domain", "a.example"]
    env, asked = sanitizer_env(b.dir, "postrider"), b""
    with subprocess.Popen(argv, stdin=theirs, stderr=theirs, stdout=subprocess.PIPE, text=True, env=env) as p:
        os.close(theirs)
        while b"[y/N]" not in asked:
            asked += os.read(ours, 1000)
        late = b.submit("ann@a.example")
        os.write(ours, b"y\n")
        assert p.stdout.read() == "1 of 1 messages deleted (2 recipients)\n"
    os.close(ours)
    assert b"delete 1 message for 2 recipients?" in asked and b"1 other recipient" in asked
    assert set(waiting(b.api)) == {(early, "cem@b.example"), (late, "ann@a.example")}


def test_a_dry_run_can_be_confirmed_later(b):
    b.submit("ann@a.example")
    words = ["msg", "delete", "--recipient", "@a.example"]
    selection = re.search(r"--selection (\S+)", b.cli.run(*words, "--dry-run").stderr)[1]
    late = b.submit("bob@a.example")
    settle(b.api)
    assert b.cli.run(*words, "--yes").returncode == 2  # the local part may be an unset variable
    for wrong in (
        ["--all", "--selection", selection],
        [*words[2:], "--selection", "0:1"],
        [late, "--selection", selection],
    ):
        assert b.cli.run("msg", "delete", *wrong).returncode == 2
    assert len(waiting(b.api)) == 2
    assert "1 of 1" in b.cli.ok(*words, "--selection", selection)
    assert b.cli.run(*words, "--selection", selection).returncode == 3
    assert set(waiting(b.api)) == {(late, "bob@a.example")}


def test_a_preview_in_a_cluster():
    """Any node takes the confirmation. A shard that has lost its list of recipients is left alone."""
    with contextlib.closing(Cluster("previews", {"queue": {"shards": 3, "retry": ["1h"]}})) as c:
        c.start()
        Receiver(c)
        first, second, _ = (c.admin(name) for name in c.nodes)
        for _ in range(9):
            c.submit(["ann@a.example", "bob@b.example"])
        settle(first)
        by_domain, by_tenant = {"domain": "a.example"}, {"tenant": "default"}
        (counts, of_domain), (_, of_tenant) = preview(first, "hold", by_domain), preview(first, "delete", by_tenant)
        late = c.submit("ann@a.example")
        done, _ = in_steps(second, {"action": "hold", "filter": by_domain, "selection": of_domain})
        assert done["changed_recipients"] == counts["recipients"] == sum(waiting(second).values()) == 9
        with pytest.raises(ApiError, match="bad_selection"):
            in_steps(second, {"action": "delete", "filter": by_tenant, "selection": of_domain})

        lost = c.leaders()[int(next(iter(of_domain)))]
        c.kill(lost)
        admin = c.admin(c.running()[0])
        wait_until(lambda: not admin.get("/api/v2/messages")["missing_shards"], 60, "new leaders")
        done, _ = in_steps(admin, {"action": "delete", "filter": by_domain, "selection": of_domain})
        assert done["expired"] > 0 and len(waiting(admin)) == 19 - done["changed_recipients"] > 10
        in_steps(admin, {"action": "delete", "filter": by_tenant, "selection": of_tenant})
        assert set(waiting(admin)) == {(late, "ann@a.example")}
