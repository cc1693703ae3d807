"""Future release (RFC 4865), deadlines (RFC 2852) and priorities (RFC 6710), by SMTP and HTTP."""
import datetime
import os
import re
import time
from email.utils import parsedate_to_datetime

import pytest

from harness import clock
from harness.box import Box
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.sink import DEFAULT_EXTENSIONS
from harness.smtp import mail
from harness.wait import wait_until
from harness.dsn import Report
from harness.inject import Api, new_token

TIMING = {"future_release": True, "deliver_by": True, "priority": True, "release_max": "2d", "deliver_by_min": "2s"}
ABLE = (*DEFAULT_EXTENSIONS, "DELIVERBY", "MT-PRIORITY")
STRANGER = "127.0.0.9"


@pytest.fixture(scope="module")
def timed():
    b, port = Box("timing"), free_port()
    b.http = Api(port, new_token(b, "shop"))
    b.lmtp = b.new_sink(path=b.open_dir + "/lmtp", lmtp=True)
    # Nothing is tried again, and nobody is warned, unless a deadline causes it.
    b.start(config={"timing": TIMING, "queue": {"retry": ["1h"], "lifetime": "3h"},
                    "routes": [{"domain": "ours.example", "via": f"lmtp:unix:{b.open_dir}/lmtp"}],
                    "ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": os.path.join(b.dir, "tokens")}}})
    yield b
    b.close()


@pytest.fixture
def host(timed, mx, domain):
    def make(extensions=DEFAULT_EXTENSIONS, **rules):
        s = mx(timed, rules=rules, extensions=extensions)
        timed.dns.mx(domain, (10, f"m.{domain}", s.host))
        s.rcpt, s.back = f"user@{domain}", f"back.{domain}@src.example"
        return s

    return make


def shown(b, id_):
    return b.api.get(f"/api/v1/messages/{id_}")


def stamp(seconds, zone=datetime.timezone.utc):
    return datetime.datetime.fromtimestamp(int(seconds), zone).isoformat().replace("+00:00", "Z")


def test_nothing_is_offered_by_default(box):
    box.start()
    with box.smtp() as c:
        assert not re.search("FUTURERELEASE|DELIVERBY|MT-PRIORITY", str(c.cmd("EHLO c.example").lines))
        for param in ("HOLDFOR=5", "BY=5;N", "MT-PRIORITY=1"):
            c.expect(f"MAIL FROM:<a@src.example> {param}", 555)


def test_offers_and_refusals(timed):
    with timed.smtp() as c:
        said = "\n".join(c.cmd("EHLO c.example").lines)
        assert re.search(r"FUTURERELEASE 172800 \d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ\n", said) and "DELIVERBY 2\n" in said and "MT-PRIORITY MIXER" in said
        for params, code in (("HOLDFOR=172801", 501), (f"HOLDUNTIL={stamp(time.time() + 200000)}", 501), ("HOLDFOR=0", 501),
                             (f"HOLDFOR=5 HOLDUNTIL={stamp(time.time())}", 501), ("HOLDUNTIL=tomorrow", 501), ("HOLDFOR=60 BY=30;N", 501),
                             ("BY=0;R", 501), ("BY=-5;R", 501), ("BY=1;R", 555), ("BY=5", 501), ("MT-PRIORITY=10", 501)):
            c.expect(f"MAIL FROM:<a@src.example> {params}", code)
    with timed.smtp(source=STRANGER) as c:
        assert "FUTURERELEASE" not in str(c.cmd("EHLO c.example").lines)
        c.expect("MAIL FROM:<a@src.example> HOLDFOR=60", 550)


def test_release(timed, host):
    s = host(ABLE, rcpt=lambda _, to: "550 5.1.1 no" if to.startswith("no") else None)
    began = time.time()
    timed.submit([s.rcpt, "no" + s.rcpt], sender=s.back, params=" HOLDFOR=2")
    t = s.one(s.rcpt)
    assert t.started >= began + 2 and set(t.sender_params) == {"SIZE"}
    assert Report(timed.sink.one(s.back)).fields["Future-Release-Request"] == "for;2"


def test_no_act_sends_it_early(timed, host):
    s, cli, until = host(), Cli(timed), int(time.time()) + 86400
    id_ = timed.submit(s.rcpt, sender=s.back, params=f" HOLDUNTIL={stamp(until)} BY=172800;N MT-PRIORITY=-3")
    for act in (("queue", "flush"), ("msg", "retry", id_), ("msg", "hold", id_), ("msg", "release", id_), ("msg", "requeue", id_)):
        cli.ok(*act)
    timed.submit("later." + s.rcpt)
    s.one("later." + s.rcpt)
    m = shown(timed, id_)
    assert (m["state"], m["attempts"], m["release_ms"], m["class"]) == ("scheduled", 0, until * 1000, "bulk") and not s.all(s.rcpt)
    # It is converted from the queue's clock to the wall clock, and each is rounded to a millisecond.
    assert m["due_ms"] >= until * 1000 - 2 and m["expiry_ms"] == m["due_ms"] + 3 * 3600_000
    text = cli.ok("msg", "show", id_)
    assert re.search(f"(?m)^release +{stamp(until)[:10]}", text) and re.search(r"(?m)^deliver by .*\nif late +notify\npriority +-3$", text), text
    cli.ok("msg", "bounce", id_)
    assert Report(timed.sink.one(s.back)).fields["Future-Release-Request"] == "until;" + stamp(until)


def test_deadline_is_passed_on_with_what_is_left(timed, host):
    s = host((*DEFAULT_EXTENSIONS, "DELIVERBY 60"))
    timed.submit(s.rcpt, sender=s.back, params=" HOLDFOR=1 BY=600;RT")
    left, mode = s.one(s.rcpt).sender_params["BY"].split(";")
    assert 60 <= int(left) <= 599 and mode == "RT"
    r = Report(timed.sink.one(s.back))
    assert r.rcpt(s.rcpt)["Action"] == "relayed" and parsedate_to_datetime(r.fields["Deliver-By-Date"])
    timed.submit("late." + s.rcpt, params=" BY=-30;N")
    assert int(s.one("late." + s.rcpt).sender_params["BY"].removesuffix(";N")) <= -30


@pytest.mark.parametrize("extensions", [DEFAULT_EXTENSIONS, ("DELIVERBY 601",)], ids=["none", "higher"])
def test_returned_if_the_next_host_would_not_keep_to_it(timed, host, extensions):
    s = host(extensions)
    timed.submit(s.rcpt, sender=s.back, params=" BY=600;R")
    f = Report(timed.sink.one(s.back)).rcpt(s.rcpt)
    assert (f["Action"], f["Status"]) == ("failed", "5.3.3") and not s.all()


def test_a_mailbox_server_needs_no_extension(timed):
    timed.submit("ann@ours.example", params=" BY=600;R")
    assert "BY" not in timed.lmtp.one("ann@ours.example").sender_params


def test_notify_mode_ends_at_a_host_without_the_extension(timed, host):
    s = host()
    with timed.smtp() as c:
        c.expect(f"MAIL FROM:<{s.back}> BY=600;N", 250)
        for rcpt in (f"<a{s.rcpt}>", f"<b{s.rcpt}> NOTIFY=SUCCESS", f"<c{s.rcpt}> NOTIFY=NEVER"):
            c.expect("RCPT TO:" + rcpt, 250)
        assert c.data(mail()) == 250
    assert [p["NOTIFY"] for name in "abc" for p in s.one(name + s.rcpt).rcpt_params] == ["FAILURE,DELAY", "SUCCESS,DELAY", "NEVER"]
    wait_until(lambda: not timed.messages(sender=s.back) and not timed.messages(recipient=s.back))
    told = [f for t in timed.sink.wait(s.back, 2) for f in Report(t).rcpts]
    assert sorted((f["Final-Recipient"][8], f["Action"]) for f in told) == [("a", "relayed"), ("b", "relayed")]


def test_returned_at_the_deadline(timed, host):
    s = host(ABLE, rcpt="451 4.3.0 later")
    began = time.time()
    timed.submit(s.rcpt, sender=s.back, params=" BY=2;R")
    t = timed.sink.one(s.back)
    f = Report(t).rcpt(s.rcpt)
    assert (f["Action"], f["Status"]) == ("failed", "5.4.7") and t.started >= began + 2


def test_warned_at_the_deadline_and_kept(timed, host):
    s = host(ABLE, rcpt="451 4.3.0 later")
    id_ = timed.submit(s.rcpt, sender=s.back, params=" BY=3;N")
    f = Report(timed.sink.one(s.back)).rcpt(s.rcpt)
    assert (f["Action"], f["Status"]) == ("delayed", "4.4.7")
    attempts = shown(timed, id_)["attempts"]
    Cli(timed).ok("msg", "retry", id_)
    wait_until(lambda: (lambda m: m["attempts"] > attempts and m["state"] == "scheduled")(shown(timed, id_)))
    s.rules.clear()
    Cli(timed).ok("msg", "retry", id_)
    s.one(s.rcpt)
    assert len(timed.sink.all(s.back)) == 1


@pytest.mark.soak
@pytest.mark.deadline(300)
def test_deadlines_where_nothing_is_tried(timed, host):
    """The check index finds them, which works in minutes."""
    s = host(ABLE)
    Cli(timed).ok("dest", "suspend", s.rcpt.split("@")[1], "--for", "1h", "--reason", "test")
    for mode in "RN":
        timed.submit(s.rcpt, sender=mode + s.back, params=f" BY=2;{mode}")
    assert [Report(timed.sink.one(mode + s.back, 150)).rcpt(s.rcpt)["Status"] for mode in "RN"] == ["5.4.7", "4.4.7"] and not s.all()


def test_held_beyond_the_deadline(timed, host):
    s = host(ABLE)
    id_ = timed.submit(s.rcpt, sender=s.back, params=" HOLDFOR=3 BY=4;R")
    timed.api.post("/api/v1/actions", {"action": "hold", "ids": [id_]})
    by = shown(timed, id_)["deliver_by_ms"]
    clock.advance((by + 1) / 1000 - time.time())
    Cli(timed).ok("msg", "release", id_)
    assert Report(timed.sink.one(s.back)).rcpt(s.rcpt)["Status"] == "5.4.7" and not s.all()


def test_priority(timed, host, fresh):
    s = host(ABLE, rcpt=lambda _, to: "451 4.3.0 later" if to.startswith("wait") else None)
    timed.submit([s.rcpt, fresh], params=" MT-PRIORITY=4")
    assert s.one(s.rcpt).sender_params["MT-PRIORITY"] == "4" and b"\r\n\tPRIORITY 4;\r\n" in s.one(s.rcpt).header
    assert "MT-PRIORITY" not in timed.sink.one(fresh).sender_params
    for params, extra, class_ in (("MT-PRIORITY=4", "", "transactional"), ("MT-PRIORITY=0", "", "normal"),
                                  ("MT-PRIORITY=4", "X-Class: bulk\r\n", "bulk")):
        assert shown(timed, timed.submit("wait" + s.rcpt, mail(extra=extra), params=" " + params))["class"] == class_
    timed.submit(fresh, sender="back." + s.rcpt, params=" MT-PRIORITY=2 BY=600;R")  # returned
    assert s.one("back." + s.rcpt).sender_params["MT-PRIORITY"] == "2"


def test_a_stranger_cannot_raise_it(timed):
    with timed.smtp(source=STRANGER) as c:
        r = c.cmd("MAIL FROM:<a@src.example> MT-PRIORITY=9")
        assert r == 250 and r.text.startswith("2.3.6 0 ")
        c.expect("RCPT TO:<bob@ours.example>", 250)
        assert c.data(mail()) == 250
    assert b"PRIORITY" not in timed.lmtp.one("bob@ours.example").header


def test_http(timed, host):
    s, at = host(ABLE), int(time.time()) + 7200
    base = {"from": s.back, "to": s.rcpt, "text": "hello"}
    east = datetime.timezone(datetime.timedelta(hours=5, minutes=30))
    answer = timed.http.ok({**base, "release_at": stamp(at, east), "deliver_by": stamp(at + 60), "priority": 2})
    m = shown(timed, answer["messages"][0]["id"])
    assert (m["release_ms"], m["deliver_by_ms"], m["if_late"], m["priority"], m["class"]) == (at * 1000, at * 1000 + 60000, "return", 2, "transactional")
    assert m["expiry_ms"] == m["due_ms"] + 60000
    began = time.time()
    timed.http.ok(mail() if isinstance(mail(), bytes) else mail().encode(), kind="message/rfc822",
                  query=f"?from={s.back}&to=raw.{s.rcpt}&release_in=1&deliver_within=600&priority=-1")
    t = s.one("raw." + s.rcpt)
    assert t.started >= began + 1 and "BY" not in t.sender_params and t.sender_params["MT-PRIORITY"] == "-1"
    for more, words in (({"release_at": "soon"}, "release_at must be a time"), ({"release_in": 1.5}, "whole number"), ({"release_in": 10**6}, "further ahead"),
                        ({"if_late": "notify"}, "needs deliver_by"), ({"deliver_by": stamp(at - 9000)}, "in the future"), ({"priority": 10}, "-9 to 9"),
                        ({"release_in": 60, "deliver_within": 30}, "later than the release"), ({"release_in": 5, "release_at": stamp(at)}, "not both"),
                        ({"deliver_within": 60, "if_late": "drop"}, "return or notify"), ({"priority": True}, "neither")):
        status, answer, _ = timed.http.post({**base, **more})
        assert status == 422 and words in answer["error"]["message"], (more, answer)


def test_http_deadline_needs_nothing_of_the_next_host(timed, host):
    s = host(rcpt=lambda _, to: "451 4.3.0 later" if to.startswith("wait") else None)
    timed.http.ok({"from": "x" + s.back, "to": s.rcpt, "text": "hello", "deliver_within": 600})
    timed.http.ok({"from": s.back, "to": "wait" + s.rcpt, "text": "hello", "deliver_within": 2})
    s.one(s.rcpt)
    assert Report(timed.sink.one(s.back)).rcpt("wait" + s.rcpt)["Status"] == "5.4.7"


def test_times_survive_the_leader_and_a_restart():
    c = Cluster("timing", {"timing": TIMING, "queue": {"shards": 1}})
    try:
        c.sink.extensions = list(ABLE)
        c.start()
        leader, began = c.wait_leaders()[0], time.time()
        c.submit("soon@dest.example", params=" HOLDFOR=5 BY=900;R MT-PRIORITY=3")
        id_ = c.submit("later@dest.example", params=" HOLDFOR=86400")
        before, = [m for m in c.messages() if m["id"] == id_]
        c.kill(leader)
        t = c.sink.one("soon@dest.example", 60)
        assert t.started >= began + 5 and t.sender_params["MT-PRIORITY"] == "3" and int(t.sender_params["BY"][:-2]) <= 895
        for name in c.running():
            c.kill(name)
        for name in c.nodes:
            c.run(name)
        c.wait_ready(list(c.processes))
        c.wait_leaders()
        after = [m for m in c.messages() if m["id"] == id_][0]
        assert all(after[k] == before[k] for k in ("release_ms", "due_ms", "expiry_ms", "state")) and not c.sink.all("later@dest.example")
    finally:
        c.close()
