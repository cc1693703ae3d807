"""The first ten minutes: `postrider dev`, and the commands that it tells a new user to try."""
import os
import re
import signal
import socket
import threading
from pathlib import Path

import pytest
import yaml

from harness.cli import Cli, supervised
from harness.ports import free_port, usable
from harness.wait import wait_until
from harness.trial import Trial


def connect(port):
    try:
        return socket.create_connection(("127.0.0.1", port), 5)
    except OSError:
        return None


@pytest.fixture
def trial(box):
    t = Trial(box, "--nodes", "3")
    wait_until(lambda: all(s["leader_id"] == s["preferred"] for node in t.json("cluster", "status") for s in node["shards"])
               and t.json("status")["ready"], 60, "leaders have stopped changing", advance=True)
    yield t
    t.stop()
    assert not [n for n in os.listdir(box.dir) if n.startswith("postrider-dev")], "dev leaves nothing behind"


def test_bench(trial):
    r = trial.run("bench", "--messages", "1500")
    assert r.returncode == 0 and r.stderr == "", r.stderr
    first, second = r.stdout.splitlines()
    assert first == "1,500 accepted, 1,500 delivered, 0 lost, 0 duplicated"
    assert re.fullmatch(r"  [\d,]+ accepted/s; 250 after [\d.]+ ms \(p50\), [\d.]+ ms \(p99\), [\d.]+ ms at most; "
                        r"the last one delivered after [\d.]+ s", second), second
    o = trial.json("bench", "--messages", "20", "--connections", "3", "--size", "1MiB", "--to", "big@example.com")
    assert (o["accepted"], o["delivered"], o["lost"], o["duplicated"], o["waiting"]) == (20, 20, 0, 0, 0)
    latest = trial.json("sink", "list")["messages"][0]
    assert latest["recipients"] == ["big@example.com"] and latest["size"] > 1 << 20
    assert wait_until(lambda: trial.json("audit", "balance")["delivered"] >= 1520)


def test_kill_leader_while_mail_flows(trial):
    """Checks a promise of the documentation: nothing is lost, and nothing arrives twice."""
    verdict = {}
    bench = threading.Thread(target=lambda: verdict.update(trial.json("bench", "--messages", "6000", timeout=110)))
    bench.start()
    wait_until(lambda: trial.json("sink", "list", "--limit", "1")["total"] > 200, 60)
    o = trial.json("chaos", "kill-leader", timeout=90)
    killed = o["killed"]
    assert re.fullmatch("node-[123]", killed) and o["led_shards"] >= 1
    assert 0 <= o["accepted_after_ms"] <= o["led_after_ms"] <= o["whole_after_ms"]
    led = next(s["text"] for s in o["steps"] if s["step"] == "led")
    assert led.count("shard ") == 3 and killed not in led, "the others lead while it is away"
    bench.join()
    assert (verdict["accepted"], verdict["delivered"], verdict["lost"], verdict["duplicated"]) == (6000, 6000, 0, 0), verdict


@pytest.mark.parametrize("process", ["ingress", "deliverer"])
def test_kill_others(trial, process):
    verdict = {}
    bench = threading.Thread(target=lambda: verdict.update(trial.json("bench", "--messages", "3000", timeout=110)))
    bench.start()
    wait_until(lambda: trial.json("sink", "list", "--limit", "1")["total"] > 200, 60)
    assert trial.json("chaos", "kill", process)["killed"] == process
    status = trial.run("status").stdout
    assert re.search(rf"^{process} .* connected ", status, re.M), status  # "whole" means that it is back
    bench.join()
    assert (verdict["accepted"], verdict["delivered"], verdict["lost"]) == (3000, 3000, 0), verdict
    # A client repeats what it has no answer for; a deliverer what it had sent without having the reply.
    most = verdict["repeated_unsure"] if process == "ingress" else 100
    assert verdict["duplicated"] <= most, verdict


def test_chaos_hits_children_only(trial):
    for name in ("scheduler", "node-4", "", "1", "postrider"):
        r = trial.run("chaos", "kill", name)
        assert r.returncode == 3 and "the sandbox runs no process" in r.stderr, (name, r.stderr)


def test_manners(trial):
    assert trial.run("sink", "behave").stdout.startswith("good: ")
    r = trial.run("sink", "behave", "rude")
    assert r.returncode == 2 and "greylist" in r.stderr
    assert trial.json("sink", "behave", "bounce")["manner"] == "bounce"
    o = trial.json("bench", "--messages", "1000")  # the sink picks the same ones each time
    assert 0 < o["returned"] < 50 and o["delivered"] == 1000 - o["returned"] and (o["lost"], o["duplicated"]) == (0, 0), o
    trial.json("sink", "behave", "greylist")
    o = trial.json("bench", "--messages", "50", timeout=90)
    assert o["delivered"] == 50 and o["delivered_ms"] >= 3000
    trial.json("sink", "behave", "full")
    o = trial.json("bench", "--messages", "200", "--timeout", "4s", code=124)
    assert o["waiting"] > 0 and o["lost"] == 0 and o["delivered"] + o["waiting"] == 200
    assert "452 4.2.2 Mailbox full" in trial.run("queue", "list", "--state", "scheduled").stdout
    trial.json("sink", "behave", "blocked")
    o = trial.json("bench", "--messages", "100", "--timeout", "4s", code=124)
    assert o["delivered"] <= 10 and o["waiting"] >= 90 and o["returned"] == 0, o  # a block returns nothing
    assert trial.json("sink", "behave")["refusals"] > 0
    assert "within the back-off after a refusal: 0\n" in trial.run("sink", "behave").stdout


def test_forms(trial):
    """One answer in every form of -o."""
    trial.json("sink", "behave", "full")
    trial.json("bench", "--messages", "100", "--timeout", "2s", code=124)
    trial.json("msg", "hold", "--all", "--yes")  # nothing changes any more, once idle connections have closed
    wait_until(lambda: {m["state"] for m in trial.json("queue", "list", "--limit", "0")["messages"]} == {"held"}, 30, "attempts have ended")
    for words in (["queue", "list", "--limit", "0"], ["dest", "list"], ["config", "show"], ["sink", "list"], ["suspensions"]):
        wait_until(lambda words=words: yaml.safe_load(trial.run(*words, "-o", "yaml").stdout) == trial.json(*words), 30, f"{words} alike")
    assert trial.run("queue", "list", "-o", "yaml", "--state", "ready").returncode == 0
    assert trial.run("msg", "get", "0006H8MFEYTW0001", "-o", "yaml").returncode == 3
    n = len(trial.json("queue", "list", "--limit", "0")["messages"])
    mailq = trial.run("queue", "list", "-o", "mailq").stdout
    assert mailq == trial.run("mailq").stdout and f"in {n} Requests." in mailq
    assert "in 2 Requests." in trial.run("queue", "list", "-o", "mailq", "--limit", "2").stdout
    plain, wide = (trial.run("queue", "list", "-o", form).stdout.splitlines()[0] for form in ("table", "wide"))
    assert set(plain.split()) < set(wide.split()) and "EXPIRES" in wide
    assert "LATEST" in trial.run("dest", "list", "-o", "wide").stdout
    r = trial.run("status", "-o", "mailq")
    assert r.returncode == 2 and "-o mailq is for queue list" in r.stderr


def test_names(trial):
    """-o name prints names."""
    assert trial.run("bench", "--messages", "3", "--to", "names@example.com").returncode == 0
    newest = trial.json("sink", "list")["messages"][0]["n"]
    assert trial.run("sink", "list", "-o", "name", "--limit", "2").stdout.split()[0] == str(newest)
    top = trial.run("top", "--once", "-o", "name").stdout.split()
    assert top and top == [d["destination"] for d in trial.json("top", "--once")["destinations"]]
    assert trial.run("chaos", "kill", "deliverer", "-o", "name").stdout == "deliverer\n"
    assert trial.run("msg", "trace", "<nobody@nowhere.example>", "-o", "name").stdout == ""
    for words in (["bench", "--messages", "1"], ["queue", "flush"]):
        assert trial.run(*words, "-o", "name").returncode == 0  # they have none, and do their work all the same


def test_dry_run_and_reason(trial):
    """Every command that changes something can show what it would do, and accepts a reason."""
    def members():
        return [(m["name"], m["voter"], m["drained"]) for m in trial.json("cluster", "status")[0]["members"]]

    leader = trial.json("cluster", "status")[0]["shards"][0]["leader"]
    other = next(f"node-{i}" for i in (1, 2, 3) if f"node-{i}" != leader)
    for words in (["member", "remove", other], ["member", "demote", other], ["drain", leader], ["leader", "transfer", "0", other],
                  ["shard", "rebalance"]):
        r = trial.run(*words, "--dry-run")
        assert r.returncode == 0 and "nothing was changed" in r.stdout, (words, r.stderr)
    assert trial.run("member", "remove", "node-9", "--dry-run").returncode == 3
    assert members() == [("node-1", True, False), ("node-2", True, False), ("node-3", True, False)]
    assert trial.run("queue", "flush", "--dry-run").stdout == "0 messages would be due now; nothing was changed\n"
    assert trial.json("audit")["audit"] == []
    assert trial.run("leader", "transfer", "0", other, "--reason", "it is idle").returncode == 0
    assert trial.run("queue", "flush", "--reason", "they are back").returncode == 0
    said = {(a["act"], a["reason"]) for a in trial.json("audit")["audit"]}
    assert said == {("cluster prefer", "it is idle"), ("flush", "they are back")}


def test_one_refusal_for_all_nodes(trial):
    r = trial.run("provider", "suspend", "nobody")
    assert r.returncode == 3 and len(r.stderr.splitlines()) == 1 and 'no provider "nobody"' in r.stderr, r.stderr
    # All goes by the sink, so that is what waits for a site.
    assert trial.run("postqueue", "-s", "example.com").returncode == 0
    r = trial.run("dest", "suspend", "example.com")
    assert r.returncode == 4 and "sent through [127.0.0.1]:" in r.stderr, r.stderr
    assert trial.run("rates", "everything").returncode == 2 and trial.run("rates", "messages", "weight").returncode == 2


def test_one_scheduler(box):
    """With one scheduler no other can take over, but nothing is lost."""
    trial = Trial(box)
    verdict = {}
    bench = threading.Thread(target=lambda: verdict.update(trial.json("bench", "--messages", "2000", timeout=110)))
    bench.start()
    wait_until(lambda: trial.json("sink", "list", "--limit", "1")["total"] > 100, 60)
    r = trial.run("chaos", "kill-leader", timeout=90)
    assert r.returncode == 0 and "others take over" in r.stderr and "whole" in r.stdout, r.stderr
    bench.join()
    assert (verdict["delivered"], verdict["lost"]) == (2000, 0), verdict
    trial.stop()


def test_a_second_trial(box):
    """While it runs, the commands ask it; afterwards they find the first one again."""
    first = Trial(box)
    port = first.json("config", "show")["ingress"]["listeners"][0]["address"]
    assert first.run("dev", "--once", timeout=120).returncode == 0
    assert first.json("config", "show")["ingress"]["listeners"][0]["address"] == port and first.json("status")["ready"]
    first.stop()
    assert not [n for n in os.listdir(box.dir) if n.startswith("postrider-dev")]


def test_a_trial_keeps_its_port_while_its_ingress_is_down(box):
    port = free_port()
    first = Trial(box, "--smtp-port", str(port))
    pid = first.popen.pid
    children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    ingress, = (int(p) for p in children if "ingress" in Path(f"/proc/{p}/cmdline").read_text().split("\0")[0])
    first.popen.send_signal(signal.SIGSTOP)
    try:
        os.kill(ingress, signal.SIGKILL)
        wait_until(lambda: usable(port))
        second = first.run("dev", "--once", "--smtp-port", str(port), timeout=100)
    finally:
        first.popen.send_signal(signal.SIGCONT)
        first.stop()
    assert second.returncode == 1 and "is taken" in second.stderr, second.stderr


def test_dev_begins_with_a_manner(box):
    os.chmod(box.dir, 0o1777)
    smtp, sink, page = free_port(), free_port(), free_port()
    r = Cli(box).run("dev", "--once", "--behave", "greylist", "--smtp-port", str(smtp), "--sink-port", str(sink), "--dashboard-port", str(page),
                     config=False, timeout=120, env={"TMPDIR": box.dir})
    assert r.returncode == 0, r.stdout + r.stderr
    assert "deferred   attempt 1: 450 4.2.0 Greylisted" in r.stdout
    assert all(f"127.0.0.1:{p}" in r.stdout for p in (smtp, sink, page)), r.stdout
    r = Cli(box).run("dev", "--behave", "rude", config=False)
    assert r.returncode == 2 and "one of these ways" in r.stderr
    with socket.create_server(("127.0.0.1", 0)) as other:
        r = Cli(box).run("dev", "--smtp-port", str(other.getsockname()[1]), config=False)
        assert r.returncode == 1 and "is taken: choose another one with --smtp-port" in r.stderr, r.stderr
    assert Cli(box).run("dev", "--sink-port", "25", config=False).returncode == 2


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_run_may_have_port_25(box):
    """Started by root, the ingress is somebody else, and listens on a port below 1024 all the same."""
    port = next(p for p in range(1023, 600, -1) if usable(p))
    box.overrides = {"ingress": {"listeners": [{"name": "smtp", "address": f"127.0.0.1:{port}"}]}}
    run = supervised(box)
    try:
        with wait_until(lambda: connect(port), 60, "the ingress listens") as s:
            assert s.recv(4) == b"220 "
    finally:
        run.send_signal(signal.SIGTERM)
        assert run.wait(60) == 0


def test_real_ingress_is_no_target(box):
    """Load is sent only to an address that was named and confirmed, so that nobody floods a real server by accident."""
    box.start()
    cli = Cli(box)
    for options in ((), ("--yes",), ("--to", "a@dest.example"), ("--listen", f"127.0.0.1:{box.listen_port}")):
        r = cli.run("bench", "--messages", "5", *options)
        assert r.returncode == 4 and "would really be sent" in r.stderr and r.stdout == "", (options, r.stderr)
    assert cli.run("chaos", "kill-leader").returncode == 4
    assert cli.run("chaos", "kill", "scheduler").returncode == 4
    assert not box.sink.all()
    o = cli.json("bench", "--messages", "5", "--to", "a@dest.example", "--yes")
    assert o["accepted"] == 5 and "delivered" not in o
    wait_until(lambda: len(box.sink.all()) == 5, 30)
    assert {tuple(t.rcpts) for t in box.sink.all()} == {("a@dest.example",)}
    r = cli.run("bench", "--messages", "5", "--to", "a@elsewhere.example", "--yes", "--listen", "127.0.0.1:9", "--timeout", "1s")
    assert r.returncode == 5 and "no ingress" in r.stderr
