"""The postrider command: every act on the queue, in table and JSON, with its exit codes."""
import json
import os
import re
import shutil
import signal
import subprocess
import tarfile
import threading

import jsonschema
import pytest
import yaml

from harness.box import ROOT, program, sanitizer_env
from harness import tls
from harness.cli import Cli, supervised
from harness.sink import Hold
from harness.smtp import mail
from harness.wait import stays, wait_until

TOKEN = "a-token-for-operators"
CONFIG = {"queue": {"retry": ["1h"], "delay_warning": "0s"}, "admin": {"tokens": [{"name": "ops", "role": "operator", "token": TOKEN}]}}


@pytest.fixture(scope="module")
def cli(shared):
    return Cli(shared)


@pytest.fixture(scope="module")
def busy(shared):
    """A server of held.example and other.example that defers every recipient, without counting as a failed site."""
    sink = shared.new_sink(host=shared.host(), rules={"rcpt": "450 4.2.1 mailbox busy"})
    for domain in ("held.example", "other.example"):
        shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    yield sink
    sink.close()


@pytest.fixture
def queue(shared, cli, busy):
    """An empty queue, then six deferred messages; returns their ids."""
    cli.delete("--all")
    shared.queue_empty()
    ids = [shared.submit(f"u{i}@{'held' if i < 4 else 'other'}.example", mail(f"cli {i}"), f"s{i}@src.example") for i in range(6)]
    wait_until(lambda: all(m["attempts"] >= 1 and m["state"] == "scheduled" for m in shared.messages()), 30, "all deferred")
    return ids


def names(cli, *words):
    return set(cli.ok(*words, "-o", "name").split())


# ---- looking


def test_status(shared, cli):
    out = cli.ok("status")
    for role in ("scheduler", "ingress", "deliverer"):
        assert out.count(f"\n{role} ") == 1, out  # with all its lanes
    assert cli.json("status")


def test_list(cli, queue):
    table = cli.ok("queue", "list")
    for i, id_ in enumerate(queue):
        assert id_ in table and f"s{i}@src.example" in table
    assert names(cli, "queue", "list") == set(queue)
    rows = cli.lines("queue", "list")
    assert {r["id"] for r in rows} == set(queue)
    assert {r["sender"] for r in rows} == {f"s{i}@src.example" for i in range(6)}
    assert all(r["recipients"][0]["diagnostic"] for r in rows)
    assert len(cli.ok("queue", "list", "--no-headers").splitlines()) == len(table.splitlines()) - 1
    assert cli.json("queue", "list")


def test_list_filters(cli, queue):
    assert names(cli, "queue", "list", "--domain", "held.example") == set(queue[:4])
    assert names(cli, "queue", "list", "--sender", "s2@src.example") == {queue[2]}
    assert names(cli, "queue", "list", "--recipient", "u5@other.example") == {queue[5]}
    assert names(cli, "queue", "list", "--state", "scheduled") == set(queue)
    r = cli.run("queue", "list", "--state", "held", "-o", "name")
    assert r.stdout == "" and r.returncode in (0, 3)
    r = cli.run("queue", "list", "--state", "nonsense")
    assert r.returncode == 2


def test_limit_counts_the_rest(cli, queue):
    r = cli.run("queue", "list", "--limit", "2", "-o", "name")
    assert r.returncode == 0 and len(r.stdout.split()) == 2 and "4" in r.stderr


def test_pages(shared, cli, queue):
    """A cursor returns every message exactly once, across all shards."""
    seen, cursor = [], None
    for _ in range(10):
        page = shared.api.get("/api/v1/messages", limit=2, cursor=cursor)
        seen += [m["id"] for m in page["messages"]]
        cursor = page["next"]
        if cursor is None:
            break
    assert sorted(seen) == sorted(queue) and cursor is None


def test_shape(cli, queue):
    out = cli.ok("queue", "shape")
    assert "held.example" in out and "other.example" in out and "TOTAL" in out
    shape = cli.json("queue", "shape")
    assert {d["destination"]: d["total"] for d in shape["destinations"]} == {"held.example": 4, "other.example": 2}


def test_destinations(cli, queue):
    out = cli.ok("dest", "list")
    assert "127.0.0.3" in out or "held.example" in out


def test_get_and_cat(cli, queue):
    out = cli.ok("msg", "get", queue[0])
    assert "s0@src.example" in out and "u0@held.example" in out
    m = cli.json("msg", "get", queue[0])
    assert m["id"] == queue[0] and m["attempts"] >= 1 and m["recipients"][0]["address"] == "u0@held.example"
    content = cli.ok("msg", "cat", queue[0])
    assert content.startswith("Received: ") and "Subject: cli 0" in content and content.rstrip().endswith("hello")


@pytest.mark.parametrize("id_", ["nonsense", "0", "x" * 500, "../../etc/passwd", "%00"])
def test_ids_that_are_none(cli, queue, id_):
    for verb in ("get", "cat", "retry"):
        r = cli.run("msg", verb, "--", id_)
        assert r.returncode in (1, 2, 3, 4) and r.stderr, (verb, r)


def test_unknown_id(cli, queue):
    gone = queue[0]
    cli.ok("msg", "delete", gone)
    assert cli.run("msg", "get", gone).returncode == 3
    assert cli.run("msg", "cat", gone).returncode == 3
    assert cli.run("msg", "retry", gone).returncode == 3


# ---- acting


def test_hold_and_release(shared, cli, queue):
    twice = {"action": "hold", "ids": [queue[0], queue[0]], "dry_run": True}
    assert shared.api.post("/api/v1/actions", twice)["matched"] == 1
    cli.ok("msg", "hold", queue[0], queue[1])
    assert names(cli, "queue", "list", "--state", "held") == set(queue[:2])
    assert shared.api.metrics().sum("postrider_queue_messages", state="held") == 2
    # A retry does not move what is held, and says so.
    assert cli.run("msg", "retry", queue[0], queue[2]).returncode == 7
    wait_until(lambda: cli.json("msg", "get", queue[2])["attempts"] >= 2, 20, "the other was tried")
    assert cli.json("msg", "get", queue[0])["attempts"] == 1
    cli.ok("msg", "release", "--state", "held", "--yes")
    assert cli.run("queue", "list", "--state", "held", "-o", "name").stdout == ""
    cli.ok("msg", "retry", queue[0])
    wait_until(lambda: cli.json("msg", "get", queue[0])["attempts"] >= 2, 20, "released and tried")


def test_hold_survives_a_restart(shared, cli, queue):
    cli.ok("msg", "hold", queue[0])
    shared.processes["scheduler"].kill()
    wait_until(lambda: not shared.ready("ingress"), 60, "the ingress has noticed")  # or the next test may meet the gap
    shared.restart("scheduler", kill=True)
    assert names(cli, "queue", "list", "--state", "held") == {queue[0]}
    cli.ok("msg", "release", queue[0])


def test_retry(shared, cli, queue):
    cli.ok("msg", "retry", queue[3])
    wait_until(lambda: cli.json("msg", "get", queue[3])["attempts"] >= 2, 20, "tried again")
    assert cli.json("msg", "get", queue[0])["attempts"] == 1
    cli.ok("msg", "retry", "--domain", "other.example", "--yes")
    wait_until(lambda: all(cli.json("msg", "get", i)["attempts"] >= 2 for i in queue[4:]), 20, "tried again")
    assert cli.json("msg", "get", queue[0])["attempts"] == 1


def test_delete(shared, cli, queue):
    before = shared.api.metrics().sum("postrider_queue_dequeued_total", reason="deleted")
    cli.ok("msg", "delete", queue[0])
    assert names(cli, "queue", "list") == set(queue[1:])
    cli.ok("msg", "delete", "--sender", "s1@src.example", "--yes")
    assert names(cli, "queue", "list") == set(queue[2:])
    cli.ok("msg", "delete", "--all", "--yes")
    shared.queue_empty()
    assert shared.api.metrics().sum("postrider_queue_dequeued_total", reason="deleted") == before + 6
    stays(lambda: not shared.sink.all("s0@src.example"), 0.5, "no report for what was deleted")


def test_bounce(shared, cli, queue):
    """The sender gets a report with the text of --reason, unless reports were not wanted."""
    before = shared.api.metrics().sum("postrider_queue_dequeued_total", reason="bounced")
    cli.ok("msg", "bounce", queue[0], "--reason", "this list is closed")
    assert names(cli, "queue", "list", "--domain", "held.example") == set(queue[1:4])
    report = shared.sink.one("s0@src.example").content
    assert b"this list is closed" in report and b"Action: failed" in report and b"u0@held.example" in report
    wait_until(lambda: shared.api.metrics().sum("postrider_queue_dequeued_total", reason="bounced") == before + 1, 20, "counted")
    trace = cli.json("msg", "trace", queue[0])
    text = json.dumps(trace)
    assert '"bounce"' in text and '"bounced"' in text


def test_redirect(shared, cli, queue):
    """Other recipients get the message instead, exactly once, also if it was held; its id stays."""
    assert cli.run("msg", "redirect", queue[1]).returncode == 2
    assert cli.run("msg", "redirect", queue[1], "--to", "no address").returncode == 2
    cli.ok("msg", "hold", queue[1])
    cli.ok("msg", "redirect", queue[1], "--to", "archive@dest.example, other@dest.example")
    for to in ("archive@dest.example", "other@dest.example"):
        assert b"Subject: cli 1" in shared.sink.one(to).content
    wait_until(lambda: cli.run("msg", "get", queue[1]).returncode == 3, 20, "it has left the queue")
    assert names(cli, "queue", "list") == set(queue) - {queue[1]}
    assert any("archive@dest.example" in a["act"] for a in shared.api.get("/api/v1/audit")["audit"])


def test_busy_mail_is_left_alone(shared, cli, queue):
    """A message that is just being delivered is neither returned nor redirected."""
    go_on = threading.Event()
    slow = shared.new_sink(host=shared.host(), rules={"rcpt": Hold(go_on, "450 4.2.1 later")})
    shared.dns.mx("slow.example", (10, "mx.slow.example", slow.host))
    id_ = shared.submit("u@slow.example", mail("slow"), "slow@src.example")
    wait_until(lambda: names(cli, "queue", "list", "--state", "inflight") == {id_}, 20, "on its way")
    wait_until(lambda: any(c.startswith("RCPT") for s in slow.sessions for c in s.commands), 20, "too late to recall")
    for words in (["bounce"], ["hold"], ["redirect", "--to", "other@dest.example"]):
        r = cli.run("msg", *words, id_)
        assert r.returncode == (0 if words == ["hold"] else 7), (words, r)
        assert words == ["hold"] or "try again when the attempt has finished" in r.stderr, (words, r)
    assert cli.json("msg", "get", id_)["id"] == id_
    go_on.set()
    wait_until(lambda: cli.json("msg", "get", id_)["recipients"][0]["code"] == 450, 30, "deferred")
    cli.ok("msg", "delete", id_)
    slow.close()


@pytest.mark.parametrize("verb", ["retry", "hold", "release", "delete", "bounce", "requeue"])
def test_dry_run_changes_nothing(cli, queue, verb):
    before = cli.lines("queue", "list")
    out = cli.ok("msg", verb, "--all", "--dry-run")
    assert "6" in out and queue[0] in out or any(i in out for i in queue)
    assert cli.lines("queue", "list") == before


def test_bulk_needs_yes_without_a_terminal(cli, queue):
    r = cli.run("msg", "delete", "--all")
    assert r.returncode in (2, 4) and "--yes" in r.stderr
    assert len(names(cli, "queue", "list")) == 6


def test_an_empty_condition_is_not_all(shared, cli, queue):
    """An empty variable in a script, or a value of another type, must not select the whole queue."""
    for words in (["--domain", ""], ["--recipient", ""], ["--sender", "s0@src.example", "--domain="]):
        r = cli.run("msg", "delete", "--yes", *words)
        assert r.returncode == 2 and "empty" in r.stderr, (words, r)
    for body in ({"filter": {}}, {"filter": {"domain": ""}}, {"filter": {"domain": None}}, {"filter": {"state": 1}},
                 {"filter": {"older_than_s": 0}}, {"filter": {"older_than_s": 18446744073709552}}, {"all": True, "dry_run": "true"}, {"ids": None},
                 {"all": None, "filter": None}):
        assert shared.api.request("POST", "/api/v1/actions", json.dumps({"action": "delete", **body}))[0] == 400, body
    assert names(cli, "queue", "list") == set(queue)
    # null is what programs write for what is not set.
    assert shared.api.post("/api/v1/actions", {"action": "hold", "all": True, "dry_run": True, "ids": None, "filter": None, "to": None,
                                               "reason": None})["matched"] == len(queue)
    # Less than a second is not nothing, but a second.
    wait_until(lambda: cli.run("msg", "hold", "--older-than", "1ms", "--dry-run").returncode == 0, 20, "messages of that age")


def test_nothing_matched_is_3(cli, queue):
    assert cli.run("msg", "delete", "--sender", "nobody@x.example", "--yes").returncode == 3
    assert cli.run("msg", "hold").returncode == 2


def test_flush(shared, cli):
    """`queue flush` sends deferred mail when its destination works again."""
    cli.delete("--all")
    shared.dns.mx("back.example", (10, "m.back.example", "127.0.0.4"))
    for i in range(3):
        shared.submit(f"u{i}@back.example")
    wait_until(lambda: all(m["attempts"] >= 1 for m in shared.messages(domain="back.example")), 30, "deferred")
    s = shared.new_sink(host="127.0.0.4")
    # Each message counts once, whatever the number of shards and flows.
    assert cli.ok("queue", "flush", "back.example", "--dry-run") == "3 messages would be due now; nothing was changed\n"
    assert cli.ok("queue", "flush", "back.example") == "3 messages are due now\n"
    wait_until(lambda: len(s.all()) == 3, 40, "all three")
    s.close()


# ---- without daemons


def test_unavailable_is_5(box):
    box.write_config()
    c = Cli(box)
    for words in (("queue", "list"), ("status",), ("msg", "get", "A"), ("queue", "flush")):
        r = c.run(*words)
        assert r.returncode == 5 and r.stderr, (words, r)


@pytest.mark.parametrize("words", [[], ["nonsense"], ["queue"], ["queue", "lits"], ["msg", "get"], ["queue", "list", "--bogus"],
                                   ["queue", "list", "--limit", "x"], ["queue", "list", "extra"], ["queue", "list", "-o", "pdf"]])
def test_usage_is_2(box, words):
    box.write_config()
    r = Cli(box).run(*words)
    assert r.returncode == 2 and r.stderr and not r.stdout


def test_help_and_version(box):
    c = Cli(box)
    for words in (["help"], ["--help"], ["queue", "--help"], ["queue", "list", "--help"], ["help", "msg", "delete"]):
        assert "usage:" in c.ok(*words, config=False)
    common = c.ok("help", config=False)
    assert len(re.findall(r"^  [a-z]", common, re.M)) == 20 and "postrider help --all" in common
    assert c.ok("help", "--all", config=False) == c.ok("--help", config=False)
    assert c.ok("version", config=False).startswith("postrider ")
    assert c.ok("--version", config=False) == c.ok("version", config=False)
    for role in ("ingress", "scheduler", "deliverer"):
        r = subprocess.run([program("postrider-" + role), "--version"], capture_output=True, text=True, timeout=20,
                           env=sanitizer_env(box.dir, role))
        assert r.returncode == 0 and role in r.stdout


# ---- configuration


def test_config_check(box):
    c = Cli(box)
    box.write_config()
    r = c.run("config", "check")
    assert r.returncode == 0, r.stderr
    bad = ("hostnam: x.example\nqueue:\n  retry: [5, 10m]\n  shards: 1000\ningress:\n  limits:\n    message_size: 10 apples\n"
           "  trusted_networks: [10.0.0.0/33]\n")
    path = os.path.join(box.dir, "bad.yaml")
    with open(path, "w", encoding="utf-8") as f:
        f.write(bad)
    r = c.run("config", "check", path, config=False)
    assert r.returncode == 1
    text = r.stdout + r.stderr
    # All at once, each with its place; a hint for the misspelt key.
    for place in (":1:", ":3:", ":4:", ":7:", ":8:"):
        assert f"bad.yaml{place}" in text, text
    assert "hostname" in text
    for role in ("ingress", "scheduler", "deliverer"):
        r = subprocess.run([program("postrider-" + role), "-c", path, "--check"], capture_output=True, text=True, timeout=20,
                           env=sanitizer_env(box.dir, role))
        assert r.returncode != 0 and "bad.yaml:1:" in r.stdout + r.stderr
    assert c.run("config", "check", "/no/such/file", config=False).returncode == 1


def test_config_show_loads_again(box):
    c = Cli(box)
    box.write_config()
    shown = c.ok("config", "show")
    assert yaml.safe_load(shown)["hostname"] == "mx.test.example"
    path = os.path.join(box.dir, "shown.yaml")
    with open(path, "w", encoding="utf-8") as f:
        f.write(shown)
    assert c.ok("config", "show", path, config=False) == shown
    short = yaml.safe_load(c.ok("config", "show", "--non-default"))
    assert "timeouts" not in short.get("ingress", {}) and short["queue"]["shards"] == 2
    assert json.loads(c.ok("config", "show", "-o", "json"))["queue"]["shards"] == 2


def test_config_schema_validates_the_examples(box):
    schema = json.loads(Cli(box).ok("config", "schema", config=False))
    jsonschema.Draft202012Validator.check_schema(schema)
    validator = jsonschema.Draft202012Validator(schema)
    examples = os.path.join(ROOT, "deploy", "examples")
    found = [f for f in os.listdir(examples) if f.endswith(".yaml")]
    assert found
    for f in found:
        with open(os.path.join(examples, f), encoding="utf-8") as text:
            validator.validate(yaml.safe_load(text))
    validator.validate(box.write_config())
    for wrong in ({"hostnam": "x"}, {"queue": {"shards": "many"}}, {"ingress": {"listeners": [{"name": "a"}]}}):
        with pytest.raises(jsonschema.ValidationError):
            validator.validate(wrong)


def test_examples_pass_the_check(box):
    """But for the files that they name, which are not on this machine."""
    examples = os.path.join(ROOT, "deploy", "examples")
    for f in sorted(os.listdir(examples)):
        if f.endswith(".yaml"):
            path = os.path.join(box.dir, f)
            with open(os.path.join(examples, f), encoding="utf-8") as example, open(path, "w", encoding="utf-8") as copy:
                text = re.sub(r"(?m)^data_dir:.*\n", "", example.read())
                copy.write(f"{text}\ndata_dir: {box.dir}/none\n")  # not that of a Postrider on this machine
            r = Cli(box).run("config", "check", path, "-o", "json", config=False)
            errors = [m["message"] for m in json.loads(r.stdout)["messages"] if m["severity"] == "error"]
            assert all("/etc/post" in m and ("cannot be read" in m or "cannot read" in m) for m in errors), f"{f}: {errors}"
            assert not re.search("no effect|no setting names|never", r.stdout), f"{f}: {r.stdout}"


def test_config_diff_and_set(shared, cli):
    """Changes a setting in the file, and shows first what that would do."""
    with open(shared.config_path, encoding="utf-8") as f:
        before = f.read()
    path = os.path.join(shared.dir, "next.yaml")
    with open(path, "w", encoding="utf-8") as f:
        f.write("# ours\n" + before)
    os.chmod(path, 0o600)
    assert cli.run("config", "diff", path).returncode == 0
    dry = cli.run("config", "set", "queue.lifetime", "3d", path, "--dry-run")
    assert dry.returncode == 0 and "queue.lifetime" in dry.stdout and cli.run("config", "diff", path).returncode == 0
    cli.ok("config", "set", "queue.lifetime", "3d", path)
    cli.ok("config", "set", "data_dir", "/srv/queue", path)
    with open(path, encoding="utf-8") as f:
        assert f.read().startswith("# ours\n")
    assert os.stat(path).st_mode & 0o777 == 0o600
    r = cli.run("config", "diff", path, "-o", "json")
    assert r.returncode == 1
    changes = {c["path"]: (c["new"], c["effect"]) for c in json.loads(r.stdout)}
    assert changes["queue.lifetime"] == ("3d", "reload") and changes["data_dir"] == ("/srv/queue", "restart"), changes
    # A value that is none changes nothing.
    with open(path, encoding="utf-8") as f:
        good = f.read()
    other = path + ".other"
    with open(other, "w", encoding="utf-8") as f:
        f.write(before.replace(TOKEN, "another-" + TOKEN))
    r = cli.run("config", "diff", other, "-o", "json")
    assert [(c["path"], c["new"]) for c in json.loads(r.stdout)] == [("admin.tokens[ops].token", "(changed)")], r.stdout
    assert TOKEN not in r.stdout + cli.ok("config", "show", other)
    r = cli.run("config", "set", "queue.lifetime", "soon", path)
    assert r.returncode == 1 and "queue.lifetime" in r.stderr or "soon" in r.stderr
    assert cli.run("config", "set", "queue.lifetme", "3d", path).returncode == 2
    with open(path, encoding="utf-8") as f:
        assert f.read() == good
    assert "open relay" in cli.run("config", "set", "ingress.trusted_networks", "0.0.0.0/0", path).stderr
    assert "open relay" not in cli.run("config", "set", "queue.lifetime", "4d", path).stderr  # it was said


def test_doctor(shared, cli):
    """Shows checks with advice, and writes a report without secrets."""
    shared.dns.zone("mx.test.example A 192.0.2.9")
    report = os.path.join(shared.dir, "report")
    r = cli.run("doctor", report, "-o", "json")
    found = json.loads(r.stdout)
    assert "is alone" not in r.stderr  # which is no fault
    assert {"config", "scheduler", "listener", "disk", "clock", "dns", "reverse dns"} <= {f["check"] for f in found}, found
    assert all(f["verdict"] == "good" for f in found if f["check"] in ("scheduler", "listener", "dns")), found
    assert [f for f in found if f["check"] == "reverse dns"][0]["verdict"] == "bad" and r.returncode == 1
    files = set(os.listdir(report))
    assert {"checks.txt", "config.yaml", "status.json", "destinations.json", "metrics-scheduler.txt", "versions.txt"} <= files, files
    assert cli.run("doctor", report).returncode == 4  # never into a directory that is there
    with tarfile.open(report + ".tar.gz") as t:
        assert {os.path.basename(m.name) for m in t if m.isfile()} == files
        assert TOKEN.encode() not in b"".join(t.extractfile(m).read() for m in t if m.isfile())
    assert os.stat(report + ".tar.gz").st_mode & 0o77 == 0


def test_doctor_certificates(shared, cli):
    """Shows how long certificates are valid, even if no scheduler runs."""
    (good, key), (old, old_key) = tls.make(shared.dir, "good.example"), tls.make(shared.dir, "old.example", days=3)
    path = os.path.join(shared.dir, "certificates.yaml")
    certificates = [{"name": "a", "certificate": good, "key": key}, {"name": "b", "certificate": old, "key": old_key},
                    {"name": "c", "certificate": good, "key": old_key}]
    with open(path, "w", encoding="utf-8") as f:
        json.dump({"ingress": {"certificates": certificates},
                   "delivery": {"dns": {"servers": [shared.dns.address]}}}, f)
    found = json.loads(cli.run("doctor", "-c", path, "-o", "json", config=False).stdout)
    found = [(f["verdict"], f["text"]) for f in found if f["check"] == "certificate"]
    assert [v for v, _ in found] == ["good", "warning", "bad"] and "more days" in found[1][1], found


def test_watch_and_sort(cli, queue):
    r = cli.run("queue", "shape", "--watch", "--timeout", "1s", "--no-headers", "--sort-by", "destination", "-o", "name")
    assert r.returncode == 0 and r.stdout.split()[:2] == ["held.example", "other.example"]
    r = cli.run("queue", "shape", "--sort-by", "nonsense")
    assert r.returncode == 2 and "total" in r.stderr


def test_words_for_shells_and_man(box):
    """Every installed shell accepts its completion script and completes with it; every man page is valid troff."""
    c = Cli(box)
    assert json.loads(c.ok("version", "-o", "json", config=False))["version"] in c.ok("version", config=False)
    for shell in ("bash", "zsh", "fish"):
        text = c.ok("completion", shell, config=False)
        if shutil.which(shell):
            subprocess.run([shell, "-n"], input=text, text=True, check=True, timeout=30)
    def complete(line):
        words = line.split(" ")
        script = c.ok("completion", "bash", config=False) + f"""
            COMP_WORDS=({' '.join(w or "''" for w in words)}) COMP_CWORD={len(words) - 1}
            _postrider; printf '%s\\n' "${{COMPREPLY[@]}}"
            """
        return subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True, timeout=30).stdout.split()
    assert complete("postrider que") == ["queue"]
    assert set(complete("postrider msg re")) == {"retry", "release", "redirect", "requeue", "resend"}
    assert complete("postrider backoff ") == ["list", "clear", "delete", "show"] and complete("postrider reply h") == ["heard"]
    assert complete("postrider sink behave thr") == ["throttle"] and complete("postrider notes --to") == ["--top"]
    assert "--older-than" in complete("postrider queue list --ol")
    assert complete("postrider queue list --output js") == ["json", "jsonl"]
    pages = c.ok("man", config=False).split()
    assert {"postrider.1", "sendmail.1", "postrider-scheduler.8"} <= set(pages)
    for page in pages:
        text = c.ok("man", page[:-2], config=False)
        assert text.startswith(".TH ") and ".SH SYNOPSIS" in text
        if shutil.which("groff"):
            r = subprocess.run(["groff", "-man", "-ww", "-z"], input=text, capture_output=True, text=True, timeout=30, check=True)
            assert not r.stderr, r.stderr


# ---- send, run, dev


def test_send_test(shared, cli):
    r = cli.run("send", "test", "--to", "sendtest@dest.example", "--from", "me@src.example", "--subject", "by hand")
    assert r.returncode == 0, r.stderr
    t = shared.sink.one("sendtest@dest.example")
    assert b"Subject: by hand" in t.content
    assert "250" in r.stdout and "delivered" in r.stdout.lower()


def test_send_test_that_fails(shared, cli):
    shared.dns.zone("nullmx.example MX 0 .")
    r = cli.run("send", "test", "--to", "x@nullmx.example")
    assert r.returncode != 0, r.stdout


def test_run_supervises(box):
    """A daemon that dies is restarted; SIGTERM ends all of them in order."""
    p = supervised(box)
    try:
        box.write_config()
        wait_until(lambda: all(box.admin(r).status_of("/readyz") == 200 for r in ("scheduler", "ingress", "deliverer")), 60,
                   lambda: open(os.path.join(box.dir, "postrider-run.log"), errors="replace").read()[-3000:])
        box.submit("one@dest.example")
        box.sink.one("one@dest.example")
        children = [int(x) for x in open(f"/proc/{p.pid}/task/{p.pid}/children", encoding="ascii").read().split()]
        assert len(children) == 4  # the third daemon has company: what empties the maildrop
        victim = next(c for c in children if b"postrider-ingress" in open(f"/proc/{c}/cmdline", "rb").read())
        os.kill(victim, signal.SIGKILL)
        wait_until(lambda: victim not in [int(x) for x in open(f"/proc/{p.pid}/task/{p.pid}/children", encoding="ascii").read().split()]
                   and box.admin("ingress").status_of("/readyz") == 200, 40, "ingress is back")
        box.submit("two@dest.example")
        box.sink.one("two@dest.example")
        p.terminate()
        assert p.wait(60) == 0
        assert not any(os.path.exists(f"/proc/{c}") for c in children)
    finally:
        if p.poll() is None:
            p.terminate()
            p.wait(60)


@pytest.mark.deadline(180)
def test_dev_once(box):
    """Without a configuration, and with daemons that are not root: shows the way of one message step by step."""
    r = Cli(box).run("dev", "--once", config=False, timeout=120)
    assert r.returncode == 0, r.stdout[-3000:] + r.stderr[-3000:]
    assert "queued as" in r.stdout and "250" in r.stdout
