"""Mail is found again in the event log, when no process remembers it: with the command, by HTTP and on the page."""
import http.server
import json
import os
import threading

import jsonschema
import pytest

from harness.admin import TOKEN, TOKENS
from harness.box import Box
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.wait import wait_until

WEB = f"127.0.0.1:{free_port()}"
CONFIG = {"events": {"enabled": True}, "queue": {"shards": 3, "retry": ["1h"], "delay_warning": "0s"}}
EVIL = "550 5.1.1 <img src=x onerror=alert(1)> no such user"
SEARCH = "/api/v2/log/search"


def content(name, campaign="winter"):
    return f"Message-ID: <{name}@src.example>\r\nX-Campaign: {campaign}\r\nSubject: x\r\n\r\nx\r\n".encode()


def words(cli, asked):
    return [line.split()[3] for line in cli.ok("msg", "trace", asked).splitlines()]


@pytest.fixture(scope="module")
def box():
    b = Box("test_find_log", {**CONFIG, "admin": {"dashboard": WEB, "tokens": TOKENS}, "ingress": {"header_fields": {"campaign": ["X-Campaign"]}}})
    b.sink.rules["rcpt"] = lambda session, address: {"gone": EVIL, "late": "452 4.2.2 mailbox full"}.get(address.strip("<>")[:4])
    try:
        b.start()
        b.ids = {name: b.submit(to, content(name, campaign), sender=f"{name}@src.example") for name, to, campaign in (
            ("one", "Anna@dest.example", "spring"), ("two", ["bo@dest.example", "gone@dest.example"], "spring"), ("three", "late@dest.example", "autumn"))}
        b.many = [b.submit(f"r{i}@dest.example", content(f"m{i}")) for i in range(60)]
        wait_until(lambda: b.api.get("/api/v1/balance")["waiting"] == 1 and "deferred" in words(Cli(b), b.ids["three"]), 60)
        Cli(b).ok("msg", "hold", b.ids["three"])
        b.remembered = {name: words(Cli(b), queue_id) for name, queue_id in b.ids.items()}
        b.restart("scheduler", kill=True)
        assert b.api.get("/api/v1/history", domain="dest.example")["messages"] == []
        yield b
    finally:
        b.close()


def test_found_after_a_restart(box):
    cli = Cli(box)

    def found(*options):
        return {m["id"]: m["state"] for m in cli.json("msg", "find", *options)["messages"]}
    one, two, three = box.ids.values()
    assert found("--recipient", "anna@DEST.example") == found("--message-id", "<one@src.example>") == {one: "delivered"}
    assert found("--recipient", "bo@dest.example") == {two: "delivered"}
    assert found("--sender", "two@src.example") == {two: "bounced"}
    assert found("--campaign", "spring", "--tenant", "default", "--since", "1h") == {one: "delivered", two: "bounced"}
    assert found("--campaign", "autumn", "--domain", "dest.example") == {three: "queued"}
    assert len(found("--sender", "")) == 1
    assert cli.json("msg", "find", "--recipient", "gone@dest.example")["messages"][0]["failure"] == "bad_mailbox"
    assert "250 2.0.0 ok: caught (mx.dest.example" in cli.ok("msg", "find", "--sender", "one@src.example")
    assert set(found("--campaign", "winter", "--limit", "0")) == set(box.many)
    some = cli.run("msg", "find", "--campaign", "winter", "--limit", "5", "--no-headers")
    assert len(some.stdout.splitlines()) == 5 and "there are more" in some.stderr
    for options in (("--recipient", "ann@dest.example"), ("--campaign", "spring", "--tenant", "other")):
        none = cli.run("msg", "find", *options)
        assert none.returncode == 3 and "none is in the event log since" in none.stderr


def test_a_log_that_is_behind_does_not_hide_the_end(request):
    """A follower answers with its own log. Here a proxy repeats what the log was before the delivery."""
    b = Box("behind", CONFIG)
    request.addfinalizer(b.close)
    b.sink.rules["rcpt"] = "452 4.2.2 mailbox full"
    b.start()
    queue_id = b.submit("late@dest.example")
    wait_until(lambda: "deferred" in words(Cli(b), queue_id), 60)
    api = b.api
    before = api.get(SEARCH, domain="dest.example")
    del b.sink.rules["rcpt"]
    wait_until(lambda: Cli(b).run("msg", "retry", queue_id) and not b.messages(), 60)

    class Follower(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.send_response(200)
            self.send_header("Content-Type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(before if self.path.startswith(SEARCH) else api.get(self.path)).encode())

    server = http.server.ThreadingHTTPServer(("127.0.0.1", free_port()), Follower)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    request.addfinalizer(server.shutdown)
    b.write_config({"admin": {"scheduler": f"127.0.0.1:{server.server_port}"}})
    (found,) = Cli(b).json("msg", "find", "--domain", "dest.example")["messages"]
    assert found["state"] == "delivered" and found["reply"].startswith("250") and "failure" not in found


def test_trace(box):
    """Nothing is told twice while both memory and log have it."""
    cli = Cli(box)
    assert box.remembered["one"] == ["received", "queued", "sent", "delivered", "gone"]
    assert box.remembered["three"] == ["received", "queued", "sent", "deferred", "hold"]
    assert words(cli, box.ids["one"]) == words(cli, "one@src.example") == ["received", "delivered"]
    assert words(cli, box.ids["three"]) == ["received", "deferred", "held"]
    told = cli.run("msg", "trace", box.ids["two"])
    assert "<bo@dest.example> and 1 more" in told.stdout and EVIL in told.stdout and told.stderr == ""
    assert cli.run("msg", "trace", "nothing@src.example").returncode == 3


@pytest.mark.parametrize("bounds", [{}, {"limit": 7}, {"scan": 5}, {"scan": 9, "limit": 1}])
def test_pages_miss_and_repeat_nothing(box, bounds):
    events, cursor = [], ""
    while True:
        page = box.api.get(SEARCH, campaign="winter", cursor=cursor, **bounds)
        assert len(page["events"]) <= bounds.get("limit", 200)
        assert all(e["at_ms"] >= page["searched_ms"] for e in page["events"])
        events += page["events"]
        if not (cursor := page["next"]):
            break
    assert sorted((e["id"], e["event"]) for e in events) == sorted((i, kind) for i in box.many for kind in ("accepted", "delivered"))
    assert [e["at_ms"] for e in events] == sorted((e["at_ms"] for e in events), reverse=True)


def test_what_was_not_searched_is_said(box):
    page = box.api.get(SEARCH, recipient="anna@dest.example", scan=3)
    assert page["events"] == [] and page["next"] and page["searched_ms"] > page["since_ms"]
    for query in ("", "recipient=a&cursor=1.2", "recipient=a&limit=0", "id=x", "recipient=a&scan=200001"):
        assert box.api.request("GET", f"{SEARCH}?{query}")[0] == 400, query
    assert box.api.get(SEARCH, recipient="a", cursor="999999.1.1")["behind"]


def test_answers_are_as_described(box):
    doc = box.api.get("/api/v2/openapi.json")
    for path, query in ((SEARCH, {"domain": "dest.example"}), ("/api/v1/log", {}), ("/api/v1/balance", {})):
        schema = doc["paths"][path.replace("/v1/", "/v2/")]["get"]["responses"]["200"]["content"]["application/json"]["schema"]
        jsonschema.validate(box.api.get(path, **query), {**schema, "components": doc["components"]}, cls=jsonschema.Draft202012Validator)


def test_reply_explain_tells_the_class(box):
    cli = Cli(box)
    assert "bad_mailbox. The address counts as dead" in cli.run("reply", "explain", EVIL).stdout
    assert cli.json("reply", "explain", "550 5.7.1 [CS01] No such user")["failure"] == "blocked"


@pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all")
@pytest.mark.deadline(300)
def test_page(box):
    page = Browser(TOKEN)

    def shot(name):
        if os.environ.get("POSTRIDER_SHOTS"):
            page.shot(os.path.join(os.environ["POSTRIDER_SHOTS"], name + ".png"))
    try:
        page.size(1280, 900)
        page.go(f"http://{WEB}/#/messages?campaign=spring")
        page.wait("document.querySelectorAll('#found tbody tr').length === 2")
        assert "<img src=x" in page.text("#found") and "back to its beginning" in page.text("#found")
        shot("found-in-log")
        page.js(f"document.querySelector('[data-dest={json.dumps(box.ids['two'])}]').click()")
        page.wait("document.querySelectorAll('#drawer[open] .line li').length === 3")
        assert "Bounced" in page.text("#drawer") and page.js("document.querySelectorAll('main img, #drawer img').length") == 0
        shot("trace-from-log")
        page.js("document.querySelector('#drawer').close(); location.hash = '#/messages?message_id=three@src.example'")
        page.wait("document.querySelectorAll('#found tbody tr').length === 1 && document.querySelector('#found .tag').textContent === 'queued'")
        # As with a long log, where a few requests do not reach the beginning.
        page.js("{ const f = fetch; window.fetch = (u, o) => f(u.includes('log/search') ? u + '&scan=12' : u, o); }"
                "location.hash = '#/messages?sender=one@src.example'")
        page.wait("document.querySelector('#found .further')")
        assert "No message matches" not in page.text("#found")
        shot("search-further")
        page.wait("document.querySelector('#found .further')?.click(), document.querySelector('#found').textContent.includes('Anna@dest.example')")
    finally:
        page.close()


def test_found_after_the_leader_is_lost():
    box = Cluster("test_find_log_cluster", CONFIG)
    try:
        box.start()
        box.wait_leaders()
        ids = [box.submit(f"r{i}@dest.example") for i in range(9)]
        cli = Cli(box)
        wait_until(lambda: cli.json("audit", "balance")["delivered"] == 9, 60)
        box.kill(next(n for n in box.nodes if box.admin(n).get("/api/v1/history", domain="dest.example")["messages"]))
        box.wait_leaders()
        wait_until(lambda: cli.run("msg", "find", "--domain", "dest.example").returncode == 0, 60)
        assert {m["id"]: m["state"] for m in cli.json("msg", "find", "--domain", "dest.example")["messages"]} == dict.fromkeys(ids, "delivered")
        for queue_id in ids:
            assert [w for w in words(cli, queue_id) if w in ("received", "delivered")] == ["received", "delivered"]
    finally:
        box.close()
