"""postrider dkim rotate: every message can be verified with what the DNS has when it arrives."""
import glob
import json
import os
import re
import shutil
import subprocess

import dkim
import dnslib
import pytest

from harness.box import program, sanitizer_env
from harness.cli import Cli
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

ROTATE = ("dkim", "rotate", "--domain", "src.example")


def new_key(box, selector, kind="ed25519"):
    box.write_config()
    return Cli(box).json("dkim", "new", "--domain", "src.example", "--selector", selector, "--type", kind)


def entry(key, domain="src.example"):
    return {"domain": domain, "selector": key["selector"], "key_file": key["file"]}


def publish(box, key):
    text = key["record"]
    box.dns.zone(f"{key['name']} TXT " + " ".join(f'"{text[i:i + 255]}"' for i in range(0, len(text), 255)))


def look_up(port, name):
    answer = dnslib.DNSRecord.parse(dnslib.DNSRecord.question(name, "TXT").send("127.0.0.1", port, tcp=True, timeout=10))
    return b"".join(answer.rr[0].rdata.data) if answer.rr else None


def signer(box, port=None):
    """The selector of a message that is sent now; its signature is valid."""
    to = f"user{len(box.sink.all())}@dest.example"
    box.submit(to, mail())
    content = box.sink.one(to).content
    assert dkim.verify(content, dnsfunc=lambda name, timeout=5: look_up(port or box.dns.port, name.decode()))
    return re.search(rb"\ss=([^;]+);", content)[1].decode()


def rotate(box, *words):
    r = Cli(box).run(*ROTATE, "-o", "json", *words)
    assert r.stdout, r.stderr
    return r.returncode, json.loads(r.stdout)


def test_by_hand_with_interruptions(box):
    old, cli = new_key(box, "old", "rsa"), Cli(box)
    publish(box, old)
    box.start(config={"dkim": {"keys": [entry(old), entry(old, ".src.example")], "rotation": {"settle": "1h"}}})
    with open(box.config_path, "a", encoding="utf-8") as f:
        f.write("# a comment that stays\n")
    argv = [program("postrider"), "-c", box.config_path, *ROTATE, "--selector", "2027"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, env=sanitizer_env(box.dir, "postrider")) as first:
        try:
            printed = first.stdout.readline()
            assert cli.run(*ROTATE).returncode == 4  # one at a time
        finally:
            first.kill()
    code, new = rotate(box, "--timeout", "1ms")
    assert (code, new["state"], new["selector"]) == (124, "unpublished", "2027") and new["record"] == "".join(re.findall('"(.*?)"', printed))
    assert os.stat(new["file"]).st_mode == os.stat(old["file"]).st_mode and cli.run(*ROTATE, "--selector", "other").returncode == 4

    for mistake in (old["record"], new["record"] + "; h=sha1"):
        publish(box, {**new, "record": mistake})
        assert rotate(box, "--no-wait")[1]["state"] == "unpublished"
        box.dns.remove(new["name"])
    publish(box, new)
    assert rotate(box, "--no-wait") == (7, {**new, "state": "settling"}) and signer(box) == "old"

    cli.ok("config", "set", "dkim.rotation.settle", "1ms")
    code, done = rotate(box)
    assert (code, done["state"]) == (0, "signing") and signer(box) == "2027" and rotate(box) == (code, done)
    with open(box.config_path, encoding="utf-8") as f:
        text = f.read()
    assert text.count(new["file"]) == 2 and old["file"] not in text and "# a comment that stays" in text

    cli.ok("config", "set", "dkim.rotation.keep", "0")
    assert rotate(box)[1]["state"] == "retiring"
    box.dns.remove(old["name"])
    assert rotate(box, "old")[1]["state"] == "done" and not glob.glob(box.dir + "/*.rotation")
    assert rotate(box, "--older-than", "180d")[1]["state"] == "not_due" and signer(box) == "2027"


KNOT = """server:
    listen: 127.0.0.1@{port}
    rundir: {dir}
database:
    storage: {dir}
acl:
  - id: local
    address: 127.0.0.1
    action: update
zone:
  - domain: src.example
    storage: {dir}
    file: zone
    acl: local
"""


@pytest.mark.skipif(not (shutil.which("knotd") and shutil.which("knsupdate")), reason="knot and knot-dnsutils are not installed")
def test_with_a_name_server_and_nsupdate(box):
    old, port, folder = new_key(box, "old", "rsa"), free_port(), box.dir + "/knot"
    os.mkdir(folder)
    with open(folder + "/knot.conf", "w", encoding="ascii") as f:
        f.write(KNOT.format(port=port, dir=folder))
    with open(folder + "/zone", "w", encoding="ascii") as f:
        f.write("@ 60 SOA ns root 1 60 60 60 1\n@ 60 NS ns\nns 60 A 127.0.0.1\nold._domainkey 60 TXT " + " ".join(f'"{s}"' for s in old["strings"]) + "\n")

    def is_up():
        try:
            return look_up(port, old["name"])
        except OSError:
            return False

    with subprocess.Popen(["knotd", "-c", folder + "/knot.conf"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as knot:
        try:
            wait_until(is_up)
            box.start(config={"dkim": {"keys": [entry(old)], "rotation": {
                "settle": "0", "program": [shutil.which("knsupdate")], "preamble": [f"server 127.0.0.1 {port}", "zone src.example."]}}})
            assert signer(box, port) == "old"
            code, new = rotate(box, "--dns", f"127.0.0.1:{port}")
            assert (code, new["state"]) == (0, "signing") and signer(box, port) == new["selector"] and look_up(port, old["name"])
            Cli(box).ok("config", "set", "dkim.rotation.keep", "0")
            assert rotate(box, "--dns", f"127.0.0.1:{port}")[1]["state"] == "done" and look_up(port, old["name"]) is None
            assert rotate(box, "--dns", f"127.0.0.1:{port}")[1]["state"] == "done" and signer(box, port) != new["selector"]
        finally:
            knot.terminate()


def test_a_program_that_fails_changes_nothing(box):
    old = new_key(box, "old")
    box.write_config({"dkim": {"keys": [entry(old)], "rotation": {"program": ["/usr/bin/printenv", "POSTRIDER_DKIM_ACTION", "POSTRIDER_DKIM_NAME", "a;b"]}}})
    r = Cli(box).run(*ROTATE, "--selector", "new")
    assert r.returncode == 1 and "add\nnew._domainkey.src.example\n" in r.stderr and "ended with exit code 1" in r.stderr
    assert Cli(box).json("dkim", "dns")[0]["selector"] == "old"


def test_which_key(box):
    keys = [new_key(box, "r", "rsa"), new_key(box, "e")]
    box.write_config({"dkim": {"keys": [entry(k) for k in keys], "rotation": {"settle": "0"}}})
    cli = Cli(box)
    assert [cli.run(*words).returncode for words in (ROTATE, ROTATE[:2], (*ROTATE, "x"), (*ROTATE, "e", "--selector", "r"))] == [2, 2, 3, 4]
    publish(box, rotate(box, "--type", "ed25519", "--selector", "e2", "--no-wait")[1])
    assert rotate(box)[1]["state"] == "signing"  # no daemon runs
    assert [(k["selector"], k["type"]) for k in cli.json("dkim", "dns")] == [("r", "rsa"), ("e2", "ed25519")]
    box.write_config({"dkim": {"keys": [entry(k) for k in keys], "rotation": {"keep": "0"}}})  # somebody has gone back
    r = cli.run(*ROTATE)
    assert r.returncode == 4 and "still signs with e" in r.stderr


def test_in_a_cluster_the_operator_confirms(box):
    old = new_key(box, "old")
    nodes = [{"name": "a", "address": f"tcp://127.0.0.1:{free_port()}"}]
    box.write_config({"dkim": {"keys": [entry(old)], "rotation": {"settle": "0"}}, "cluster": {"node": "a", "nodes": nodes}})
    publish(box, rotate(box, "--no-wait")[1])
    code, state = rotate(box)
    assert (code, state["state"]) == (7, "distributing") and "retire_ms" not in state
    assert rotate(box, "--yes")[1]["state"] == "signing"
