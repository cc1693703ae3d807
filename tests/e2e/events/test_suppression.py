"""The suppression list on one machine: what feeds it, where it is checked, the API and the command."""
import json
import os
import signal
import threading

import jsonschema
import pytest

from harness.admin import ApiError
from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port
from harness.sink import Hold
from harness.smtp import mail
from harness.wait import wait_until
from harness.inject import Api, new_token, simple

PATH = "/api/v1/suppressions"
REFUSALS = {"dead": "550 5.1.1 no such user", "blocked": "550 5.7.1 your address is listed at a blocklist", "full": "552 5.2.2 mailbox full",
            "later": "450 4.1.1 no such user", "listed": "554 you are on two RBLs"}


@pytest.fixture(scope="module")
def b():
    b = Box("suppression")
    b.write_config()
    b.events, b.position = [], None
    b.cli, port = Cli(b), free_port()
    b.app = Api(port, new_token(b, "app", "shop"))
    b.sink.rules["rcpt"] = lambda _, to: REFUSALS.get(to.split(".")[0])
    try:
        yield b.start(config={"suppression": {"enabled": True}, "queue": {"retry": ["1h"]},
                              "limits": [{"destination": f"narrow{i}.example", "connections": 1} for i in range(3)],
                              "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": b.dir + "/tokens"}}})
    finally:
        b.close()


@pytest.fixture
def refusing(b):
    reload(b, at_injection="refuse")
    yield
    reload(b)


def add(b, *addresses, **more):
    answer = b.api.post(PATH, {"action": "add", "addresses": addresses, **more})
    assert answer["changed"] == len(addresses) and not answer["refused"] and answer["everywhere"]


def entries(b, address):
    return b.api.get(PATH, address=address)["suppressions"]


def events(b, recipient):
    while True:
        page = b.api.get("/api/v1/log", limit=1000, position=b.position)
        b.events += [e for e in page["events"] if e["event"] not in ("suppressed", "unsuppressed")]
        b.position = page["position"]
        if not page["more"]:
            return [e for e in b.events if e["recipient"] == recipient]


def fate(b, recipient, n=1):
    """The kinds of its events, once n of its messages have ended."""
    def ended():
        kinds = [e["event"] for e in events(b, recipient)]
        return sum(k in ("delivered", "bounced", "deleted", "expired") for k in kinds) >= n and kinds
    return wait_until(ended, 30, lambda: str(events(b, recipient)))


def rcpt(b, address, sender="s@src.example", **kw):
    with b.smtp(**kw) as c:
        c.expect(f"MAIL FROM:<{sender}>", 250)
        return c.cmd(f"RCPT TO:<{address}>")


@pytest.mark.parametrize("entry,stopped,refused", [
    (None, False, False), ({}, True, True), ({"cause": "bounce", "tenant": "default"}, True, True), ({"cause": "complaint"}, True, False),
    ({"tenant": "default"}, True, False), ({"tenant": "shop"}, False, False), ({"list": "news.example"}, False, False)])
def test_explain_says_what_happens(b, refusing, fresh, entry, stopped, refused):
    if entry is not None:
        add(b, fresh, **entry)
    way = b.cli.run("explain", "--to", fresh.upper())
    assert (way.returncode, "\nsuppressed " in way.stdout) == ((4, True) if stopped else (0, False)), way
    assert b.cli.run("explain", "--to", fresh, "--tenant", "shop").returncode == (4 if entry is not None and entry.get("tenant") != "default" and "list" not in entry else 0)
    assert b.cli.run("explain", "--to", fresh, "--from", "").returncode == 0
    said = json.loads(b.cli.run("explain", "--client", "127.0.0.1", "--from", "s@src.example", "--to", fresh, "-o", "json").stdout)
    reply = rcpt(b, fresh)
    assert said["accepted"] == (reply == 250) == (not refused)
    if refused:
        assert said["decided_by"] == "suppression" and f"{said['status']} {said['text']}" in str(reply)
    else:
        b.submit(fresh, of("normal"))
        assert fate(b, fresh)[-1] == ("deleted" if stopped else "delivered")


def of(class_="normal", tenant=None, list_=None):
    return mail(extra=f"X-Class: {class_}\r\n" + (f"X-Tenant: {tenant}\r\n" if tenant else "") + (f"List-Id: <{list_}>\r\n" if list_ else ""))


# ---- what feeds it

def test_only_a_dead_address_is_listed(b, refusing, fresh):
    others = [f"{kind}.{fresh}" for kind in ("blocked", "full", "later")]
    b.submit(others, sender=f"first.{fresh}")
    b.submit(f"dead.report.{fresh}", sender="")
    for to in (others[1], f"dead.report.{fresh}"):
        assert fate(b, to)[-1] == "bounced"
    assert [e["event"] for e in events(b, others[0])] == ["accepted", "deferred"]
    b.submit(f"dead.{fresh}", sender=fresh)
    e, = wait_until(lambda: entries(b, f"DEAD.{fresh.upper()}"), 30, "the entry")
    assert (e["tenant"], e["list"], e["cause"]) == ("default", None, "bounce") and "no such user" in e["reason"]
    assert e["until_ms"] - e["since_ms"] == 90 * 86400 * 1000
    add(b, "barrier@x.example")  # all shards have read the log up to here
    assert [e["address"] for e in b.api.get(PATH, contains=fresh)["suppressions"]] == [f"dead.{fresh}"]
    r = rcpt(b, f"Dead.{fresh}")
    assert (r.code, r.enhanced) == (550, "5.1.1") and "suppression list" in r.text
    assert b.app.ok(simple(f"dead.{fresh}"))["accepted"] == 1  # another tenant
    wait_until(lambda: [e["tenant"] for e in entries(b, f"dead.{fresh}")] == ["default", "shop"], 30, "its own entry")


def test_an_entry_ends(b, refusing, fresh):
    before = b.api.get(PATH)["total"]
    add(b, fresh, for_s=1)
    wait_until(lambda: b.api.get(PATH)["total"] <= before, 30, "the row is dropped")
    assert rcpt(b, fresh) == 250 and not entries(b, fresh)


# ---- before each attempt

def test_whose_mail_an_entry_stops(b, fresh):
    add(b, fresh, tenant="a", cause="complaint")
    add(b, "left." + fresh, tenant="a", cause="unsubscribe", list="News.Example")
    for to, content, expected in ((fresh, of("bulk", "a"), "deleted"), (fresh, of("normal", "a"), "deleted"),
                                  (fresh, of("transactional", "a"), "delivered"), (fresh, of("bulk", "b"), "delivered"),
                                  ("left." + fresh, of("bulk", "a", "news.example"), "deleted"),
                                  ("left." + fresh, of("bulk", "a", "offers.example"), "delivered")):
        n = len(events(b, to)) // 2
        id_ = b.submit(to, content, sender="told." + fresh)
        fate(b, to, n + 1)
        assert [e["event"] for e in events(b, to) if e["id"] == id_] == ["accepted", expected], content
    assert len(b.sink.all(fresh)) == 2 and len(b.sink.all("left." + fresh)) == 1
    assert b"has complained" in b.sink.one("told." + fresh).content  # the bounce of the message that is not list mail
    assert "complained" in next(e for e in events(b, fresh) if e["event"] == "deleted")["reason"]
    assert b.api.metrics().sum("postrider_suppression_dropped_total", cause="complaint") >= 2


def test_reports_and_mail_of_strangers_are_never_stopped(b, refusing, fresh):
    ours = fresh.replace("dest.example", "ours.example")
    add(b, fresh, ours)
    assert rcpt(b, fresh) == 550 and rcpt(b, ours) == 550 and rcpt(b, ours, source="127.0.0.9") == 250
    b.submit(fresh, sender="")
    b.submit("dead.x" + fresh, sender=fresh)
    assert [t.sender for t in b.sink.wait(fresh, 2)] == ["", ""]


def test_one_of_a_group_at_a_retry(b, mx, domain):
    sink = mx(b, rules={"mail": ["451 4.3.0 not now"]})
    b.dns.mx(domain, (10, "mx." + domain, sink.host))
    id_ = b.submit([f"{name}@{domain}" for name in "abc"])
    wait_until(lambda: [e["event"] for e in events(b, f"b@{domain}")] == ["accepted", "deferred"], 30, "the first attempt")
    add(b, f"b@{domain}")
    b.cli.ok("msg", "retry", id_)
    assert sink.one().rcpts == [f"a@{domain}", f"c@{domain}"]
    assert fate(b, f"b@{domain}") == ["accepted", "deferred", "deleted"]
    assert fate(b, f"a@{domain}") == ["accepted", "deferred", "delivered"]


def test_dropped_jobs_use_up_no_credit(b, domain):
    b.dns.mx(domain, (10, "mx.dest.example", b.sink.host))
    add(b, f"no@{domain}", tenant="a")
    with b.smtp() as c:
        for _ in range(150):
            c.message("s@src.example", f"no@{domain}", of("bulk", "a"))
        c.message("s@src.example", f"yes@{domain}", of("bulk", "a"))
    b.sink.one(f"yes@{domain}")
    assert fate(b, f"no@{domain}", 150).count("deleted") == 150


@pytest.mark.parametrize("i,stage", enumerate(["connect", "eod"]))
def test_a_job_that_a_deliverer_has_is_taken_back(b, mx, i, stage):
    """connect: it waits for the connection. eod: its commands went out behind a message whose reply is due."""
    domain, go = f"narrow{i}.example", threading.Event()
    sink = mx(b, rules={stage: [Hold(go)]}, extensions=("PIPELINING", "8BITMIME"))
    b.dns.mx(domain, (10, "mx." + domain, sink.host))
    recalls = b.api.metrics().sum("postrider_suppression_recalls_total")
    b.submit(f"first@{domain}")
    wait_until(lambda: not sink.rules[stage], 30, "the sink holds the first")
    for _ in range(8):
        b.submit(f"no@{domain}")
    wait_until(lambda: sum(m["state"] == "inflight" for m in b.messages(domain=domain)) >= 2, 30, "a second job at the deliverer")
    add(b, f"no@{domain}")
    assert b.api.metrics().sum("postrider_suppression_recalls_total") > recalls
    b.submit(f"last@{domain}")
    go.set()
    assert fate(b, f"no@{domain}", 8).count("deleted") == 8
    assert fate(b, f"first@{domain}") == fate(b, f"last@{domain}") == ["accepted", "delivered"]
    assert sorted(t.rcpts[0] for t in sink.all()) == [f"first@{domain}", f"last@{domain}"]


def test_the_other_recipients_keep_their_place_in_the_queue(b, mx):
    domain, go = "narrow2.example", threading.Event()
    sink = mx(b, rules={"connect": [Hold(go)]})
    b.dns.mx(domain, (10, "mx." + domain, sink.host))
    with b.smtp() as c:
        for i in range(200):
            to = [f"no@{domain}", f"yes@{domain}"] if i == 50 else f"r{i}@{domain}"
            c.message("s@src.example", to, mail("a"))
    add(b, f"no@{domain}")
    go.set()
    wait_until(lambda: len(sink.all()) == 200, 60, "all mail has arrived")
    assert [t.rcpts for t in sink.all()].index([f"yes@{domain}"]) < 150


def test_a_change_is_confirmed_although_a_deliverer_ignores_the_recall(b, mx):
    go, deliverer = threading.Event(), b.processes["deliverer"]
    sink = mx(b, rules={"connect": [Hold(go)]})
    b.dns.mx("silent.example", (10, "mx.silent.example", sink.host))
    b.submit("no@silent.example")
    wait_until(lambda: not sink.rules["connect"], 30, "the sink holds the connection")
    deliverer.signal(signal.SIGSTOP)
    try:
        add(b, "no@silent.example")
    finally:
        deliverer.signal(signal.SIGCONT)
    assert fate(b, "no@silent.example") == ["accepted", "deleted"]
    go.set()


# ---- at injection

def asked(b):
    return b.api.metrics().sum("postrider_bus_messages_total", type="notes_req")


def test_pipelined_recipients(b, refusing, fresh):
    """Refusals of this kind are no errors of the client, of which 20 would end the session."""
    everybody = [f"{i}.{fresh}" for i in range(100)]
    add(b, *everybody[::2])
    before = asked(b)
    with b.smtp() as c:
        c.send("MAIL FROM:<s@src.example>\r\n" + "".join(f"RCPT TO:<{to}> NOTIFY=NEVER\r\n" for to in everybody))
        assert [c.reply().code for _ in range(101)] == [250] + [550, 250] * 50
        assert c.data(mail()) == 250
    assert asked(b) - before < 20
    assert b.sink.one(everybody[1]).rcpts == everybody[1::2]
    assert b.admin("ingress").metrics().sum("postrider_smtp_rejections_total", reason="suppressed") >= 50


def test_by_http(b, refusing, fresh):
    add(b, fresh, tenant="shop", cause="unsubscribe", list="news")
    listed = [{"address": fresh, "cause": "unsubscribe"}]
    news = {"headers": {"List-Id": "<news>"}}
    status, answer, _ = b.app.post(simple(fresh, **news))
    assert (status, answer["error"]["code"], answer["messages"][0]["suppressed"]) == (422, "suppressed", listed)
    one, = b.app.ok(simple([fresh, "b." + fresh], **news))["messages"]
    assert one["suppressed"] == listed and b.sink.one("b." + fresh).rcpts == ["b." + fresh]
    body = {"from": "s@src.example", "text": "x", "recipients": [fresh, "c." + fresh], **news}
    assert [m.get("error") for m in b.app.ok(body, Idempotency_Key=fresh)["messages"]] == ["suppressed", None]
    assert "suppressed" not in b.app.ok(simple(fresh, **{"class": "transactional"}, **news))["messages"][0]
    b.sink.one(fresh)


def test_many_by_http(b, refusing, fresh):
    everybody = [f"{i}.{fresh}" for i in range(1000)]
    add(b, *everybody[1:], tenant="shop")
    before = asked(b)
    one, = b.app.ok(simple(everybody[0], bcc=everybody[1:]))["messages"]
    assert len(one["suppressed"]) == 999 and asked(b) - before < 50
    assert b.sink.one(everybody[0]).rcpts == everybody[:1]


def test_without_an_answer_the_queue_decides(b, refusing, fresh):
    add(b, fresh)
    with b.smtp() as c:
        c.expect("MAIL FROM:<s@src.example>", 250)
        b.processes["scheduler"].signal(signal.SIGSTOP)
        try:
            c.expect(f"RCPT TO:<{fresh}>", 250)
        finally:
            b.processes["scheduler"].signal(signal.SIGCONT)
        assert c.data(mail()) == 250
    assert fate(b, fresh) == ["accepted", "deleted"]


# ---- the API and the command

def test_api(b, domain):
    spec = b.api.get("/api/v2/openapi.json")
    answer = b.api.post(PATH, {"action": "add", "tenant": "t", "addresses": [
        f"a@{domain}", "nobody", {"address": f"b@{domain}", "cause": "bounce", "tenant": "u"}, {"address": f"c@{domain}", "colour": 1}, 7, f"d@{domain}"]})
    assert answer["changed"] == 3 and [r["index"] for r in answer["refused"]] == [1, 3, 4]
    got, cursor = [], None
    while cursor or not got:
        page = b.api.get(PATH, contains="@" + domain.upper(), limit=1, cursor=cursor)
        jsonschema.validate(page, {"$ref": "#/components/schemas/Suppressions", "components": spec["components"]})
        got += page["suppressions"]
        cursor = page["next"]
    assert [(e["address"][0], e["tenant"], e["until_ms"] is None) for e in got] == [("a", "t", True), ("b", "u", False), ("d", "t", True)]
    for body in ({"action": "add", "addresses": ["nobody"]}, {"action": "add", "addresses": []}, {"action": "forget", "addresses": ["a@b.example"]},
                 {"action": "add", "addresses": ["a@b.example"], "for_s": -1}, {"action": "add", "addresses": ["a@b.example"], "tenant": ""}):
        with pytest.raises(ApiError, match="HTTP 400"):
            b.api.post(PATH, body)
    for query in ("cursor=zz", "cursor=00", "cause=whim", "limit=0", "address=nobody"):
        assert b.api.status_of(f"{PATH}?{query}") == 400


def test_the_command(b, refusing):
    cli, ann = b.cli, "Ann@Bücher.example"
    assert cli.ok("suppress", "add", ann, "--dry-run") == "1 entry would be added\n"
    assert cli.run("suppress", "show", ann).returncode == 3
    cli.ok("suppress", "add", ann, "--reason", "asked by phone")
    cli.ok("suppress", "add", ann, "--tenant", "shop", "--list", "news", "--cause", "unsubscribe", "--for", "2d")
    assert rcpt(b, "ann@xn--bcher-kva.example") == 550
    assert "asked by phone" in cli.ok("suppress", "show", "ann@XN--BCHER-KVA.example")
    assert [e["cause"] for e in cli.json("suppress", "list", "bücher.example")] == ["manual", "unsubscribe"]
    r = cli.run("suppress", "rm", ann, "--tenant", "shop", "--cause", "unsubscribe")
    assert (r.returncode, r.stdout) == (0, "1 entry removed\n") and "still stops" in r.stderr
    assert cli.json("suppress", "rm", ann)["changed"] == 1
    assert rcpt(b, "ann@xn--bcher-kva.example") == 250
    assert cli.run("suppress", "rm", ann).returncode == 3 and cli.json("suppress", "list", "bücher.example") == []
    for words in (["nobody"], [ann, "--cause", "whim"], [ann, "--for", "soon"]):
        assert cli.run("suppress", "add", *words).returncode == 2
    acts = [(a["act"], a["reason"]) for a in b.api.get("/api/v1/audit")["audit"] if a["target"] == ann]
    assert ("suppress", "asked by phone") in acts and ("unsuppress", "") in acts


def test_a_block_without_a_rule_defers_only_its_mail(b, fresh):
    b.submit(f"listed.ann.{fresh}", mail())
    assert wait_until(lambda: [(e["event"], e["failure"]) for e in events(b, f"listed.ann.{fresh}")[1:]]) == [("deferred", "blocked")]
    b.submit(f"bob.{fresh}", mail())
    assert fate(b, f"bob.{fresh}") == ["accepted", "delivered"]


@pytest.mark.parametrize("refusal,names,dead", [
    ("554 there is no account {gone} here", ("ann", "gone", "bob"), ["gone"]), ("550 5.1.1 no such user", ("ann", "gone"), []),
    ("550 5.1.1 no such user", ("gone",), ["gone"]), ("550 Unknown user {gone}", ("gone",), [])])
def test_a_refusal_after_the_content_suppresses_only_whom_it_is_about(b, fresh, refusal, names, dead):
    gone, last = f"gone.{fresh}", f"dead.last.{fresh}"
    b.sink.rules["eod"] = lambda _, t: refusal.format(gone=gone) if gone in t.rcpts else None
    try:
        b.submit([f"{name}.{fresh}" for name in names], mail())
        assert all(fate(b, f"{name}.{fresh}") == ["accepted", "bounced"] for name in names)
    finally:
        del b.sink.rules["eod"]
    assert [name for name in names if events(b, f"{name}.{fresh}")[-1]["failure"] == "bad_mailbox"] == dead
    b.submit(last, mail())
    wait_until(lambda: entries(b, last) and all(entries(b, f"{name}.{fresh}") for name in dead))
    assert [name for name in names if entries(b, f"{name}.{fresh}")] == dead


@pytest.mark.deadline(1800 if os.environ.get("POSTRIDER_SOAK") else 120)
def test_import(b, domain):
    n = 1000000 if os.environ.get("POSTRIDER_SOAK") else 5500
    path = os.path.join(b.dir, "list.csv")
    with open(path, "w", encoding="utf-8-sig", newline="\r\n") as f:
        f.write("Name;E-Mail;Cause\n\"Doe; Jane\";jane@" + domain + ";complaint\nnobody;none;\n" + "".join(f"x;u{i}@{domain};\n" for i in range(n)))
    r = b.cli.run("suppress", "import", path, "--tenant", "big", "--cause", "bounce", "-o", "json", timeout=1500)
    assert r.returncode == 7 and "list.csv:3:" in r.stderr and json.loads(r.stdout) == {"changed": n + 1, "refused": 1, "dry_run": False}
    assert len(set(b.cli.ok("suppress", "list", domain, "-o", "name", timeout=300).split())) == n + 1
    assert [e["address"] for e in b.cli.lines("suppress", "list", domain, "--cause", "complaint")] == ["jane@" + domain]
    assert len(b.cli.ok("suppress", "list", domain).splitlines()) == 51
    wait_until(lambda: b.api.metrics().sum("postrider_suppression_entries", cause="bounce") >= n, 30, "the metric")
    with open(path, "w", encoding="utf-16") as f:
        f.write(f"wide@{domain}\r\n")
    assert b.cli.ok("suppress", "import", path, "--cause", "manual") == "1 entry added\n"
    with open(path, "w") as f:
        json.dump({"Entries": [{"EmailAddress": f"json@{domain}", "Reason": "COMPLAINT"}]}, f, indent=1)
    assert b.cli.ok("suppress", "import", path) == "1 entry added\n" and entries(b, f"json@{domain}")[0]["cause"] == "complaint"
    assert b.cli.run("suppress", "import", path + ".missing").returncode == 1
    events(b, None)  # the next test has no time to read an event for each entry


# ---- settings; these come last, because they change them

def reload(b, **suppression):
    b.write_config({"suppression": suppression})
    b.cli.ok("config", "apply")


def test_settings_and_a_restart(b, fresh):
    add(b, fresh)
    b.restart("scheduler", kill=True)
    b.submit(fresh)
    assert fate(b, fresh) == ["accepted", "deleted"]
    reload(b, enabled=False, at_injection="refuse")
    assert "suppression.enabled is false" in (lambda r: r.stdout + r.stderr)(b.cli.run("config", "check"))
    assert b.cli.run("suppress", "add", fresh).returncode == 4
    b.submit(fresh)
    b.sink.one(fresh)
