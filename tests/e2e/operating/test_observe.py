"""What operators see and do for more than single messages: suspensions, the reason why mail waits, traces, events, permissions,
audit."""
import http.client
import json
import os
import re
import select
import socket

import jsonschema
import pytest

from harness.admin import TOKEN, TOKENS, Admin, ApiError
from harness.box import SIGHUP, Background
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import stays, wait_until

WEB = f"127.0.0.1:{free_port()}"
CONFIG = {"queue": {"retry": ["1h"], "delay_warning": "0s"}, "admin": {"dashboard": WEB, "tokens": TOKENS},
          "limits": [{"destination": "narrow.example", "connections": 3}]}


@pytest.fixture(scope="module")
def cli(shared):
    return Cli(shared)


@pytest.fixture(scope="module")
def web(shared):
    return Admin(WEB, token=TOKEN)


def dest(box, name):
    return box.api.get(f"/api/v1/destinations/{name}")


def applied(box):
    return sum(s["applied"] for s in box.api.get("/api/v1/status")["shards"])


# ---- suspending


def test_suspend_and_resume(shared, cli, mx, domain):
    host = shared.host()
    shared.dns.mx(domain, (10, f"mx.{domain}", host))
    sink = mx(shared, host)
    out = cli.ok("dest", "suspend", domain, "--for", "2h", "--reason", "they move house")
    assert "2h" in out
    for i in range(20):
        shared.submit(f"u{i}@{domain}")
    # Settled: whatever was prefetched is back. From then on waiting writes nothing, and a flush changes nothing.
    wait_until(lambda: dest(shared, domain)["ready"] == 20, 30, lambda: dest(shared, domain))
    d = dest(shared, domain)
    assert d["state"] == "suspended" and d["suspension"]["reason"] == "they move house", d
    assert "they move house" in d["why"] and "UTC" in d["why"], d
    cli.run("queue", "flush", domain)
    before = applied(shared)
    cli.ok("dest", "suspend", domain, "--for", "1h", "--reason", "longer")
    assert applied(shared) - before <= 5
    assert sink.transactions == []
    assert domain in cli.ok("dest", "list") and "longer" in cli.ok("dest", "show", domain)
    cli.ok("dest", "resume", domain)
    wait_until(lambda: len(sink.transactions) == 20, 30, "all delivered after the end")
    assert cli.run("dest", "resume", domain).returncode == 3


def test_suspension_ends_by_itself(shared, cli, mx, domain):
    host = shared.host()
    shared.dns.mx(domain, (10, f"mx.{domain}", host))
    sink = mx(shared, host)
    cli.ok("dest", "suspend", domain, "--for", "3s", "--reason", "short")
    id_ = shared.submit(f"u@{domain}")
    wait_until(lambda: sink.transactions, 30, "delivered when the time was over")
    assert cli.ok("msg", "trace", id_)


def test_suspend_everything_and_bad_wishes(shared, cli):
    cli.ok("dest", "suspend", "*", "--for", "ever", "--reason", "stop")
    id_ = shared.submit("star@dest.example")
    assert [s["destination"] for s in shared.api.get("/api/v1/suspensions")["suspensions"]].count("*") == 1
    assert shared.api.get(f"/api/v1/messages/{id_}")["attempts"] == 0
    cli.ok("dest", "resume", "*")
    shared.sink.one("star@dest.example")
    assert cli.run("dest", "suspend", "x.example", "--for", "soon").returncode == 2
    for body in ({}, {"action": "suspend"}, {"action": "suspend", "destination": "a.example", "for_s": -1},
                 {"action": "suspend", "destination": "a" * 300 + ".example"}):
        with pytest.raises(ApiError) as e:
            shared.api.post("/api/v1/suspensions", body)
        assert e.value.status == 400


def test_what_cannot_be_a_destination(shared, cli):
    """Whoever names an address believes that mail is stopped."""
    bad = ("user@partner.example", "foo bar", "[1.2.3.4", "partner,example", ".partner.example", "lmtp:unix:relative")
    for name in bad:
        for words in (["dest", "suspend", name], ["dest", "resume", name], ["dest", "set", name, "--connections", "2"], ["dest", "unset", name],
                      ["queue", "flush", name]):
            r = cli.run(*words)
            assert r.returncode == 2 and ("its destination is" if "@" in name else "destination must be") in r.stderr, (words, r)
    assert "its destination is partner.example" in cli.run("dest", "suspend", bad[0]).stderr
    assert shared.api.get("/api/v1/suspensions")["suspensions"] == [] and shared.api.get("/api/v1/overrides")["overrides"] == []
    # A next hop that no route has stops nothing either.
    assert cli.run("dest", "suspend", "[192.0.2.1]:25").returncode == 3
    cli.ok("dest", "suspend", "[192.0.2.1]")
    cli.ok("dest", "resume", "[192.0.2.1]")


# ---- why


def test_why_names_file_and_line(shared, mx):
    sink = mx(shared, rules={"rcpt": "450 4.2.0 later"})
    shared.dns.mx("narrow.example", (10, "mx.narrow.example", sink.host))
    shared.submit("a@narrow.example")
    d = wait_until(lambda: (lambda d: d["scheduled"] == 1 and d)(dest(shared, "narrow.example")), 30, "deferred")
    lines = open(shared.config_path, encoding="utf-8").read().splitlines()
    number = 1 + next(i for i, line in enumerate(lines) if line.strip().startswith("retry:"))
    assert f"queue.retry, {shared.config_path}:{number}" in d["why"] and "450 4.2.0 later" in d["why"], d["why"]
    assert d["outcomes"] == "t" and d["replies"][0]["text"] == "450 4.2.0 later", d
    assert d["limit"] == 3


# ---- traces and events


def words(trace):
    return [e["event"] for e in trace["events"]]


def test_trace_after_delivery(shared, cli, fresh):
    id_ = shared.submit(fresh, mail("traced"), "me@src.example")
    arrived = shared.sink.one(fresh).content
    trace = wait_until(lambda: (lambda t: "gone" in words(t) and t)(shared.api.get(f"/api/v1/messages/{id_}/trace")), 30, "gone")
    assert words(trace) == ["received", "queued", "sent", "reply", "gone"] and trace["begins"]
    assert trace["events"][0]["recipients"] == [fresh] and trace["events"][3]["outcome"] == "delivered"
    out = cli.ok("msg", "trace", id_)
    assert fresh in out and "me@src.example" in out and "delivered" in out
    # Who has only the mail that arrived finds it by what our Received field says.
    received = re.search(rb" with \w+ id (\w+)", arrived)[1].decode()
    assert cli.ok("msg", "trace", received) == out
    assert cli.run("msg", "trace", "0" * 31 + "7").returncode == 3
    r = cli.run("msg", "trace", "0006H000000000ZZ")
    assert r.returncode in (2, 3) and r.stderr


def test_trace_of_a_bounce(shared, mx, domain):
    sink = mx(shared, rules={"rcpt": "550 5.1.1 <nobody> here"})
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    id_ = shared.submit(f"a@{domain}", sender="told@src.example")
    trace = wait_until(lambda: (lambda t: "gone" in words(t) and t)(shared.api.get(f"/api/v1/messages/{id_}/trace")), 30, "gone")
    reply = next(e for e in trace["events"] if e["event"] == "reply")
    assert reply["outcome"] == "perm" and "5.1.1" in reply["text"] and reply["recipients"] == [f"a@{domain}"]
    report = next(e for e in trace["events"] if e["event"] == "reported")["report"]
    assert wait_until(lambda: "gone" in words(shared.api.get(f"/api/v1/messages/{report}/trace")), 30, "the report is delivered")


def test_acts_stand_in_trace_and_audit(shared, cli, mx, domain):
    sink = mx(shared, rules={"rcpt": "450 later"})
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    id_ = shared.submit(f"a@{domain}")
    wait_until(lambda: shared.api.get(f"/api/v1/messages/{id_}")["state"] == "scheduled", 30, "deferred")
    cli.ok("msg", "hold", id_, "--reason", "a look first")
    cli.ok("msg", "cat", id_)
    cli.ok("msg", "delete", id_, "--reason", "was spam")
    out = cli.ok("msg", "trace", id_)
    assert "a look first" in out and "was spam" in out
    audit = cli.ok("audit")
    assert "a look first" in audit and id_ in audit and "read content" in audit and f"uid {os.geteuid()}" in audit
    wait_until(lambda: "was spam" in shared.log("scheduler").text(), 20, "a line in the log")


def test_events(shared, cli, fresh, web):
    start = shared.api.get("/api/v1/events")
    shared.submit(fresh)
    shared.sink.one(fresh)
    seen, after = [], start["next"]

    def more():
        nonlocal after
        answer = shared.api.get("/api/v1/events", after=after)
        after = answer["next"]
        seen.extend(e for e in answer["events"] if fresh in e.get("recipients", ()))
        return [e["event"] for e in seen] == ["received", "reply"]
    wait_until(more, 30, lambda: seen)
    assert shared.api.get("/api/v1/events", after="1." + start["next"].split(".", 1)[1])["lost"]
    assert shared.api.get("/api/v1/events", after=start["next"].split(".")[0] + ".3.5")  # no place at all
    with pytest.raises(ApiError):
        shared.api.get("/api/v1/events", after="x y")


def test_event_stream(shared, fresh):
    host, port = WEB.split(":")
    c = http.client.HTTPConnection(host, int(port), timeout=30)
    c.request("GET", "/api/v1/events/stream", headers={"Authorization": "Bearer " + TOKEN})
    r = c.getresponse()
    assert r.status == 200 and r.headers["Content-Type"] == "text/event-stream"
    assert r.fp.readline()
    shared.submit(fresh)
    found = None
    while not found:
        line = r.fp.readline().decode()
        assert line, "the stream has ended"
        if line.startswith("data: ") and fresh in line:
            found = json.loads(line[6:])
    assert found["event"] == "received"
    c.close()


def test_event_stream_ends_with_the_right_to_read(shared):
    """After a reload also who reads already needs a token that is still there."""
    host, port = WEB.split(":")
    c = http.client.HTTPConnection(host, int(port), timeout=30)
    c.request("GET", "/api/v1/events/stream", headers={"Authorization": "Bearer " + TOKEN})
    r = c.getresponse()
    shared.write_config({"admin": {"tokens": [{"name": "ann", "role": "viewer", "token": "a" * 24}]}})
    shared.processes["scheduler"].signal(SIGHUP)
    while r.fp.readline() not in (b"0\r\n", b""):
        pass
    c.close()
    shared.write_config()
    shared.processes["scheduler"].signal(SIGHUP)
    wait_until(lambda: Admin(WEB, token=TOKEN).request("GET", "/api/v1/status")[0] == 200, 30, "the token is back")


def test_top(shared, cli):
    assert "per second" in cli.ok("top", "--once")
    assert cli.json("top", "--once")["destinations"] is not None
    r = cli.run("events", "tail", "--timeout", "1s")
    assert r.returncode == 0, r


def test_sessions_as_they_are_spoken(shared, cli, mx, domain):
    host = shared.host()
    shared.dns.mx(domain, (10, f"mx.{domain}", host))
    sink = mx(shared, host)
    for role in ("ingress", "deliverer"):  # somebody watches from now on
        assert shared.admin(role).get("/api/v1/dialogue")["lines"] == []
        assert shared.admin(role).status_of("/api/v1/dialogue?after=x") == 400
    watching = [Background(cli.run, "trace", "ingress", "127.0.0.1", "--timeout", "5s"),
                Background(cli.run, "trace", "egress", f"MX.{domain.upper()}", "--timeout", "5s")]  # names have no case

    def ended():
        shared.submit(f"a@{domain}", mail("private"))
        return not any(w.thread.is_alive() for w in watching)
    wait_until(ended, 60, "the watchers have ended", poll=0.2)
    for w, words in zip(watching, (f"C: RCPT TO:<a@{domain}>", "S: 250 2.1.0")):
        r = w.result()
        assert r.returncode == 0 and words in r.stdout and "octets of content" in r.stdout and "private" not in r.stdout, r
    assert sink.transactions


# ---- the API about itself


def close_objects(schema):
    """Makes any member that the API's description lacks an error."""
    if isinstance(schema, dict):
        if schema.get("type") == "object" and "properties" in schema:
            schema["additionalProperties"] = False
        for v in schema.values():
            close_objects(v)
    elif isinstance(schema, list):
        for v in schema:
            close_objects(v)


def test_openapi(shared, mx, domain):
    sink = mx(shared, rules={"rcpt": "450 later"})
    shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    id_ = shared.submit(f"a@{domain}")
    wait_until(lambda: shared.api.get(f"/api/v1/messages/{id_}")["state"] == "scheduled", 30, "deferred")
    shared.api.post("/api/v1/suspensions", {"action": "suspend", "destination": domain, "for_s": 60, "reason": "schema"})
    doc = shared.api.get("/api/v2/openapi.json")
    assert shared.api.get("/api/v1/openapi.json") == doc
    close_objects(doc["components"])
    checked = 0
    for path, item in doc["paths"].items():
        operation = item.get("get")
        if operation is None or "{n}" in path or path in ("/api/v2/inbox", "/api/v2/cluster", "/api/v2/events/stream"):
            continue
        if "{" in path.replace("{id}", "").replace("{name}", ""):  # these need objects: see test_customers_api.py
            continue
        needed = [f"{p['name']}={p['schema']['enum'][0]}" for p in operation.get("parameters", ())
                  if p.get("in") == "query" and p.get("required") and "enum" in p["schema"]]
        if path == "/api/v2/mail":
            needed = [f"recipient=a@{domain}"]
        if path in ("/api/v2/history", "/api/v2/log/search"):
            needed = [f"domain={domain}"]  # one of several has to be there
        status, body, headers = shared.api.request(
            "GET", path.replace("{id}", id_).replace("{name}", domain) + ("?" + "&".join(needed) if needed else ""))
        assert status == 200, (path, status, body[:300])
        (type_, content), *_ = operation["responses"]["200"]["content"].items()
        assert headers["Content-Type"].startswith(type_), (path, headers["Content-Type"])
        if type_ == "application/json":
            jsonschema.validate(json.loads(body), {**content["schema"], "components": doc["components"]},
                                cls=jsonschema.Draft202012Validator)
            checked += 1
    assert checked >= 12


def test_what_is_not_known_is_refused(shared):
    """A misspelt dry_run must not start the action, and a misspelt destination must not select everything."""
    doc = shared.api.get("/api/v2/openapi.json")
    checked = 0
    for path, item in doc["paths"].items():
        if "post" not in item or path in ("/api/v2/cluster", "/api/v2/recovery"):  # it is alone
            continue
        known = item["post"]["requestBody"]["content"]["application/json"]["schema"]["properties"]
        for body, said in (({"dryrun": True}, "dryrun"), ({"reason": 1}, "reason"), ({"dry_run": "yes"}, "dry_run")):
            status, answer, _ = shared.api.request("POST", path, json.dumps(body), {"Content-Type": "application/json"})
            assert status == 400 and said in json.loads(answer)["error"]["message"], (path, body, answer)
        status, answer, _ = shared.api.request("POST", path, '{"dryrun": true}', {"Content-Type": "application/json"})
        assert set(json.loads(answer)["error"]["message"].split("valid fields are: ")[1].split()) == set(known), (path, answer)
        checked += 1
    assert checked >= 7
    for body in ({"destination": ""}, {"destination": 1}, {"destinaton": "a.example"}):
        assert shared.api.request("POST", "/api/v1/flush", json.dumps(body), {"Content-Type": "application/json"})[0] == 400, body


# ---- rights


def test_other_sites_are_refused(web):
    status, body, headers = web.request("GET", "/")
    assert status == 200 and "default-src 'self'" in headers["Content-Security-Policy"]
    for more in ({"Sec-Fetch-Site": "cross-site"}, {"Sec-Fetch-Site": "same-site"}, {"Origin": "http://evil.example"}):
        for method, path in (("GET", "/api/v1/messages"), ("POST", "/api/v1/flush")):
            status, body, _ = web.request(method, path, "{}" if method == "POST" else None, {"Content-Type": "application/json", **more})
            assert status == 403, (more, status, body)
    # A form of another page, in a browser that does not say where it comes from.
    status, _, _ = web.request("POST", "/api/v1/flush", "{}", {"Content-Type": "text/plain"})
    assert status == 415
    assert web.request("POST", "/api/v1/flush", "{}", {"Content-Type": "application/json", "Sec-Fetch-Site": "same-origin", "Origin": f"http://{WEB}"})[0] == 200


def test_suspended_for_ever_is_said_otherwise(shared):
    for seconds in (2**63 - 1, 2**62, 0, -1, 1.5, "60"):
        body = json.dumps({"action": "suspend", "destination": "later.example", "for_s": seconds})
        status, answer, _ = shared.api.request("POST", "/api/v1/suspensions", body, {"Content-Type": "application/json"})
        assert status == 400 and b"for_s" in answer, (seconds, status, answer)
    assert not any(s.get("destination") == "later.example" for s in shared.api.get("/api/v1/suspensions")["suspensions"])


def test_content_has_a_right_of_its_own(shared, web, cli):
    cli.ok("dest", "suspend", "dest.example", "--reason", "to keep one")
    id_ = shared.submit("kept@dest.example", mail("secret"))
    assert web.request("GET", f"/api/v1/messages/{id_}")[0] == 200
    assert web.request("GET", f"/api/v1/messages/{id_}/content")[0] == 403
    assert "secret" in cli.ok("msg", "cat", id_)
    cli.ok("dest", "resume", "dest.example")


def test_tokens_and_roles(shared, web):
    tokens = {role: role[0] * 30 for role in ("viewer", "operator", "admin")}
    listed = [{"name": role, "role": role, "token": token, "content": role == "viewer"} for role, token in tokens.items()]
    shared.write_config({"admin": {"tokens": listed}})
    shared.processes["scheduler"].signal(SIGHUP)
    wait_until(lambda: web.request("GET", "/api/v1/status")[0] == 401, 30, "the token is gone")

    def ask(role, method, path, body=None):
        headers = {"Authorization": "Bearer " + tokens.get(role, role), "Content-Type": "application/json"}
        return web.request(method, path, json.dumps(body) if body is not None else None, headers)[0]
    assert [ask(r, "GET", "/api/v1/status") for r in ("viewer", "operator", "admin", "nobody", "")] == [200, 200, 200, 401, 401]
    assert [ask(r, "POST", "/api/v1/flush", {}) for r in ("viewer", "operator", "admin")] == [403, 200, 200]
    assert [ask(r, "POST", "/api/v1/cluster", {}) for r in ("viewer", "operator", "admin")] == [403, 403, 404]  # it is alone
    assert web.request("GET", "/metrics")[0] == 200 and web.request("GET", "/livez")[0] == 200
    audit = shared.api.get("/api/v1/audit")["audit"]
    assert {a["who"] for a in audit if a["act"] == "flush"} >= {"operator", "admin"}
    assert tokens["admin"] not in shared.log("scheduler").text()
    wait_until(lambda: ask("guess", "GET", "/api/v1/status") == 401 and "admin_refused" in shared.log("scheduler").text(), 20, "who tries tokens is seen")
    assert "guess" not in shared.log("scheduler").text()
    # The command sends the administrator's by itself.
    r = Cli(shared).run("status", "-c", shared.config_path, config=False)
    assert r.returncode == 0, r
    shared.write_config()
    shared.processes["scheduler"].signal(SIGHUP)
    wait_until(lambda: web.request("GET", "/api/v1/status")[0] == 200, 30, "the token is back")


# ---- several nodes


@pytest.fixture
def neighbour(box):
    """The scheduler runs as node a; the test decides what node b answers."""
    run = os.path.join(box.dir, "run")
    box.write_config({"cluster": {"node": "a", "nodes": [
        {"name": n, "address": f"ipc://{run}/{n}", "admin": f"unix:{run}/{n}.http"} for n in ("a", "b")]}})
    os.makedirs(run, mode=0o700)
    os.makedirs(box.config["data_dir"], mode=0o700)
    slow = socket.socket(socket.AF_UNIX)
    slow.bind(f"{run}/b.http")
    slow.listen(64)
    box.processes["scheduler"].start()
    api = Admin(f"unix:{run}/a.http")
    wait_until(lambda: api.status_of("/livez") == 200, 60, "its API")
    yield api, slow
    slow.close()


def test_an_act_passed_on_may_take_its_time(neighbour):
    """An action may take longer than a query, because the other node may have to delete a hundred thousand messages."""
    api, slow = neighbour

    def answer():
        c, _ = slow.accept()
        with c:
            c.recv(65536)
            stays(lambda: not select.select([c], [], [], 0)[0], 5.5, "who asked waits for the answer")
            c.sendall(b"HTTP/1.0 200 OK\r\nContent-Type: application/json\r\n\r\n{\"matched\":100000}")

    other = Background(answer)
    assert api.post("/api/v1/actions?node=b", {"action": "delete", "all": True}) == {"matched": 100000}
    other.result()


def test_probes_beside_a_silent_node(neighbour):
    """Each open dashboard queries the silent node again and again. /livez must still answer, or a supervisor would restart the
    remaining schedulers. So must the API, with more such requests than it has workers: the other node may be waiting for it."""
    api, slow = neighbour
    asked = [Background(api.status_of, "/api/v1/status?node=b") for _ in range(20)]
    slow.settimeout(30)
    waiting = [slow.accept()[0] for _ in asked]
    probe = Admin(api.address, timeout=3)
    assert [probe.status_of(path) for path in ("/api/v1/status", "/livez", "/metrics")] == [200] * 3
    assert all(a.value is None for a in asked), "they still wait"  # for five seconds only
    for _ in range(9):
        assert probe.status_of("/livez") == 200 and probe.status_of("/metrics") == 200
    assert {a.result() for a in asked} == {504}
    for c in waiting:
        c.close()


def test_a_whole_number_may_have_a_point(shared):
    """Some programs write 60.0 for 60."""
    o = shared.api.post("/api/v1/suspensions", {"action": "suspend", "destination": "whole.example", "for_s": 60.0})
    assert o["changed"] > 0, o
    o = shared.api.post("/api/v1/overrides", {"action": "set", "destination": "whole.example", "for_s": 6e1, "limits": {"connections": 2.0}})
    assert o["changed"] > 0, o
    assert shared.api.post("/api/v1/actions", {"action": "hold", "filter": {"domain": "whole.example", "older_than_s": 5.0}})["matched"] == 0
    for wrong in (60.5, 0.0, -1.0, 1e300):
        with pytest.raises(ApiError) as e:
            shared.api.post("/api/v1/suspensions", {"action": "suspend", "destination": "whole.example", "for_s": wrong})
        assert e.value.status == 400 and b"for_s" in e.value.body


@pytest.mark.parametrize("api", ["/api/v1/", "/api/v2/"])
def test_a_value_out_of_range(shared, api):
    """Handlers rely on this check."""
    for target in ("messages?limit=1001", "messages?state=gone", "stats?step=week", "stats?limit=0", "log?from=x",
                   "suppressions?cause=whim", "tenants?limit=0", "shape?by=colour", "wait?class=urgent"):
        status, body, _ = shared.api.request("GET", api + target)
        assert (status, json.loads(body)["error"]["code"]) == (400, "bad_query"), target
    for query in ("mail=burn", "mail", "dry_run=yes", "cascade=1"):
        status, body, _ = shared.api.request("DELETE", f"{api}tenants/shop?{query}")
        assert (status, json.loads(body)["error"]["code"]) == (400, "bad_query"), query


@pytest.mark.parametrize("api", ["/api/v1/", "/api/v2/"])
def test_a_misspelt_filter(shared, api):
    """It would list everything: it is refused by name. What the description names is known."""
    paths = shared.api.get("/api/v2/openapi.json")["paths"]
    for name in ("status", "messages", "shape", "destinations", "history", "events", "rates", "suspensions", "overrides",
                 "sources", "audit", "flow", "inbox"):
        path = api + name
        words = {p["name"] for p in paths[f"/api/v2/{name}"]["get"]["parameters"] if p.get("in") == "query"}
        status, body, _ = shared.api.request("GET", f"{path}?domian=x.example")
        error = json.loads(body)["error"]
        assert (status, error["code"]) == (400, "unknown_parameter") and '"domian"' in error["message"], (path, body)
        known = error["message"].split("valid ones are: ")[1].split()
        assert words | {"node"} <= set(known), (path, words, known)


@pytest.mark.deadline(180)
def test_suspension_outlives_its_leader():
    c = Cluster("suspension", {"queue": {"retry": ["1h"]}})
    try:
        c.start()
        c.wait_leaders()
        cli = Cli(c)
        cli.ok("dest", "suspend", "dest.example", "--for", "1h", "--reason", "replicated")
        # Nothing of the tenant leaves either, wherever it goes.
        c.dns.mx("free.example", (10, "mx.free.example", c.sink.host))
        cli.ok("tenant", "suspend", "default", "--for", "1h", "--reason", "replicated")
        ids = [c.submit(f"u{i}@dest.example") for i in range(6)] + [c.submit(f"u{i}@free.example") for i in range(6)]
        name = next(iter(c.leaders().values()))
        c.kill(name)
        c.wait_leaders(60)
        other = c.running()[0]
        d = wait_until(lambda: (lambda d: d["suspension"] and d)(c.admin(other).get("/api/v1/destinations/dest.example")), 30, "known to all")
        assert d["suspension"]["reason"] == "replicated"
        # The new leaders' cores know the tenant. They need not have looked up the domain's site.
        free = ("free.example", "mx:mx.free.example")
        wait_until(lambda: sum(d["suspended"] for n in c.running() for d in c.admin(n).get("/api/v1/destinations")
                               if d["destination"] in free) == 6, 30, "all wait for the tenant")
        assert c.sink.transactions == []
        cli.ok("tenant", "resume", "default")
        # Their gates heed the destination: nothing leaves in the time that a delivery to another place takes.
        for i in range(6):
            c.sink.one(f"u{i}@free.example")
        assert len(c.sink.transactions) == 6
        # One node answers for another: a page may speak to one address only.
        assert c.admin(other).get("/api/v1/status", node=c.running()[1])["node"] == c.running()[1]
        assert c.admin(other).request("GET", f"/api/v1/status?node={name}")[0] == 503
        assert cli.run("dest", "resume", "dest.example").returncode == 0
        wait_until(lambda: len(c.sink.transactions) == 12, 60, lambda: f"{len(c.sink.transactions)} delivered")
        # The sink has it before the queue knows.
        wait_until(lambda: "gone" in cli.run("msg", "trace", ids[0]).stdout, 20, "the end of its history")
        r = cli.run("msg", "trace", ids[0])  # the event log has what the missing node remembered
        assert r.returncode == 0 and "received" in r.stdout and f"node {name} is missing" in r.stderr, r
    finally:
        c.close()
