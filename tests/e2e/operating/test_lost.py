"""Values from files that cannot be read: each daemon starts without the part that needs them, says so, and opens nothing."""
import os
import socket

from harness import tls
from harness.admin import Admin
from harness.box import ROLES, SIGHUP
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

TOKEN = "0123456789abcdef0123"
TOKENS = [{"name": "ops", "role": "admin", "token": "file:token"}]


def reload(box, event):
    before = {r: len(box.log(r).events(event)) for r in ROLES}
    for r in ROLES:
        box.processes[r].signal(SIGHUP)
    for r in ROLES:
        box.log(r).wait(event, before[r] + 1)


def test_separate_roles_miss_only_their_own_secrets(box):
    box.start(config={"separate_users": True, "admin": {"tokens": TOKENS}})
    box.log("scheduler").wait("value_unreadable", setting="admin.tokens[].token")
    for r in ("ingress", "deliverer"):
        box.log(r).wait("started")
        assert not box.log(r).events("value_unreadable") and "nobody has access" not in box.log(r).text()


def test_admin_token(box):
    """Without its token nobody has access by it; with the file there again a reload is enough, and one without it changes nothing."""
    path = os.path.join(box.dir, "token")
    page = f"127.0.0.1:{free_port()}"
    box.start(config={"separate_users": False, "admin": {"dashboard": page, "tokens": TOKENS}})
    for r in ROLES:
        said, = box.log(r).wait("value_unreadable")
        assert (said["setting"], said["file"]) == ("admin.tokens[].token", path)
        assert "not found" in said["error"] and "nobody has access" in said["effect"] and "reload" in said["hint"]
    box.submit()
    box.sink.one("user@dest.example")

    def access(**headers):
        return Admin(page).request("GET", "/api/v1/status", None, headers)[0]

    assert access() == 401
    assert access(Authorization="Bearer ") == access(Authorization="Bearer (redacted)") == 401
    check = Cli(box).run("config", "check")
    assert check.returncode != 0 and "nobody has access with this token" in check.stdout + check.stderr

    with open(path, "w", encoding="utf-8") as f:
        f.write(TOKEN + "\n")
    reload(box, "config_reloaded")
    assert access(Authorization="Bearer " + TOKEN) == 200
    os.remove(path)
    reload(box, "config_reload_failed")
    assert access(Authorization="Bearer " + TOKEN) == 200


def test_parts_of_the_ingress_and_the_deliverer(box):
    """A listener whose address is lost is closed, a source whose proxy has lost its password is not used; other mail goes on."""
    free = free_port()
    main = {"name": "main", "address": f"127.0.0.1:{box.listen_port}"}
    box.start(config={
        "ingress": {"listeners": [main, {"name": "other", "address": f"127.0.0.1:{free}", "auth": "${env:PR_TEST_UNSET}"}]},
        "sources": [{"name": "far", "ipv4": "192.0.2.1",
                     "proxy": {"address": f"127.0.0.1:{free_port()}", "login": "us", "password": "file:/nonexistent/password"}}],
        "pools": [{"name": "far", "sources": ["far"], "senders": ["far.example"]}],
    })
    box.log("ingress").wait("listening", listener="main")
    assert not box.log("ingress").events("listening", listener="other")
    waits = box.submit(sender="a@far.example")
    box.submit("near@dest.example")
    box.sink.one("near@dest.example")
    wait_until(lambda: [m["id"] for m in box.messages()] == [waits], 20, "all but one have left")
    wait_until(lambda: "far" in str(box.api.get(f"/api/v1/messages/{waits}")), 10, "the message names its source")
    assert not box.log("deliverer").events("proxy_failed")  # nobody asked the proxy, with or without a password


def test_mistakes(box):
    """A wrong host name and a listener that cannot be: the others start without them; `config check`, apply and a reload refuse the file."""
    main = {"name": "main", "address": f"127.0.0.1:{box.listen_port}"}
    box.start(config={"hostname": "foo bar", "ingress": {"listeners": [main, {"name": "other", "address": "mail.example.com:25"}]}})
    for r in ROLES:
        box.log(r).wait("started")
        said = {e["setting"]: e for e in box.log(r).events("value_invalid")}
        assert "not a host name" in said["hostname"]["error"] and "the machine's name" in said["hostname"]["effect"]
        assert "not opened" in said["ingress.listeners[].address"]["effect"]
    box.submit()
    box.sink.one("user@dest.example")
    cli = Cli(box)
    cli.ok("status")  # as do the commands
    for words in (("check",), ("apply",)):
        refused = cli.run("config", *words)
        assert refused.returncode == 1 and '"foo bar" is not a host name' in refused.stdout + refused.stderr
    reload(box, "config_reload_failed")


def test_requeue_without_rewrite(box):
    """The scheduler does without these settings, and would deliver to other addresses than the ingress."""
    box.dns.mx("off.example", (10, "mx.off.example", "127.0.0.77"))  # nobody there
    box.start(config={"queue": {"retry": ["1h"]}})
    id_ = box.submit("u@off.example")
    wait_until(lambda: [m for m in box.messages() if m["state"] == "scheduled"], 30, "deferred")
    box.processes["scheduler"].stop()
    box.write_config({"queue": {"retry": ["1h"]}, "rewrite": {"virtual_alias": ["t"]}})
    box.processes["scheduler"].start()
    wait_until(lambda: box.messages(), 30, "it is back")
    r = Cli(box).run("msg", "requeue", id_)
    assert r.returncode != 0 and "runs without rewrite" in r.stderr, r.stderr
    assert box.messages()[0]["recipients"] != [] and Cli(box).run("msg", "retry", id_).returncode == 0


def test_dkim_key_without_its_file(box):
    """Mail that the key signs waits; the rest leaves."""
    box.start(config={"queue": {"retry": ["1h"]}, "dkim": {"keys": [{"domain": "src.example", "selector": "s"}]}})
    said, = box.log("deliverer").wait("value_invalid")
    assert "has no key_file" in said["error"] and "waits" in said["effect"]
    waits = box.submit(sender="a@src.example")
    box.submit("near@dest.example", mail(sender="a@other.example"), "a@other.example")
    box.sink.one("near@dest.example")
    wait_until(lambda: [m["id"] for m in box.messages()] == [waits], 20, "all but one have left")
    check = Cli(box).run("config", "check")
    assert check.returncode == 1 and "error: this entry of dkim.keys has no key_file" in check.stdout + check.stderr


def test_port_in_use(box):
    """The ingress serves the other listeners, and opens this one when the port is free."""
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        main = {"name": "main", "address": f"127.0.0.1:{box.listen_port}"}
        box.start(config={"ingress": {"listeners": [main, {"name": "other", "address": f"127.0.0.1:{port}"}]},
                          "admin": {"deliverer": f"127.0.0.1:{port}"}}, roles=("scheduler", "ingress"))
        box.processes["deliverer"].start()
        box.log("ingress").wait("listen_failed", listener="other")
        box.submit()
        box.sink.one("user@dest.example")
    box.log("ingress").wait("listening", listener="other")
    assert len(box.log("ingress").events("listen_failed")) <= 2  # one for each thread


def test_files_that_settings_name(box):
    """An unreadable file of TLS stops neither daemon: only mail and clients that need it wait, and nothing goes in clear instead."""
    port, names = free_port(), [os.path.join(box.dir, n) for n in ("late.crt", "late.key")]
    strict = box.new_sink(host=box.host())
    box.dns.mx("strict.example", (10, "mx.strict.example", strict.host))
    box.start(config={
        "queue": {"retry": ["1h"]},
        "ingress": {"http": {"address": f"127.0.0.1:{port}", "certificate": names[0], "key": names[1],
                             "tokens": "/nonexistent/tokens"}},
        "delivery": {"tls_policies": [{"destination": "strict.example", "mode": "opportunistic", "certificate": "${file:/nonexistent/a}",
                                       "key": "/nonexistent/key"}]},
    })
    box.submit(["a@strict.example", "a@dest.example"])
    box.sink.one("a@dest.example")
    assert box.log("deliverer").wait("delivery", rcpt="a@strict.example")[0]["status"] == "deferred"
    assert not strict.all()
    assert box.log("ingress").wait("http_off")
    for made, name in zip(tls.make(box.dir, "http.example"), names):
        os.rename(made, name)
    reload(box, "config_reloaded")
    box.log("ingress").wait("listening", listener="http")
