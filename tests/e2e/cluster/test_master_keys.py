"""Master keys: where they are and are not, how they reach other schedulers, rotation, and a restore without them."""

import base64
import os
import pathlib
import secrets
import shutil

import dkim
import pytest
from harness import inject
from harness.box import Box
from harness.cli import Cli
from harness.customers import Customers
from harness.machines import Machine, five_ports
from harness.ports import free_port
from harness.wait import wait_until

SECRET = "whsec_" + base64.b64encode(secrets.token_bytes(24)).decode()
URL = "https://127.0.0.1:9/" + secrets.token_urlsafe(12)  # of paused webhooks
HOOKS = {"allowed_networks": ["127.0.0.0/8"]}


@pytest.fixture(scope="module")
def b():
    port = free_port()
    config = {
        "log": {"level": "debug"},
        "events": {"enabled": True},
        "customers": {"webhooks": HOOKS},
        "queue": {"shards": 1, "retry": ["1s"]},
        "ingress": {"threads": 1, "http": {"address": f"127.0.0.1:{port}"}},
    }
    box = Box("master-keys", config)
    try:
        box.start()
        box.cli, box.customers = Cli(box), Customers(box)
        assert box.cli.run("secrets", "export").returncode == 3
        made = box.customers.add_tenant("acme", webhooks=[{"url": URL, "secret": SECRET, "paused": True}])
        box.http = inject.Api(port, made["credentials"][0]["secret"])
        records = box.customers.verified_domain("acme", "acme.example")["records"]
        box.record = next(r["value"] for r in records if r["purpose"] == "dkim")
        yield box
    finally:
        box.close()


def keys(cli):
    """Id -> state and number of secrets."""
    return {k["id"]: (k["state"], k["secrets"]) for k in cli.json("secrets", "status")["keys"]}


def send(b, to):
    wait_until(
        lambda: b.http.ok({"from": "shop@acme.example", "to": [to], "subject": "Hello", "text": "Hi"}), 30, "accepted"
    )


def arrives_signed(b, to):
    assert dkim.verify(b.sink.one(to).content, dnsfunc=lambda name, timeout=5: b.record.encode())


def files_with(root, *texts):
    found = set()
    for path in (pathlib.Path(folder, name) for folder, _, names in os.walk(root) for name in names):
        try:
            content = path.read_bytes() if path.is_file() else b""
        except FileNotFoundError:
            continue
        if any(text in content for text in texts):
            found.add(str(path.relative_to(root)))
    return found


def private_texts(b):
    """A private RSA key contains its modulus, which the DNS record has in another alignment of base64."""
    public = base64.b64decode(b.record.split("p=")[1])
    modulus = public[33:-5]
    forms = [base64.b64encode(modulus[skip:])[:200] for skip in range(3)]
    pieces = [form[i : i + 20] for form in forms for i in (0, 24) if form[:40] not in b.record.encode()]
    credential = b.http.token.encode()
    return [b"PRIVATE KEY", modulus[:20], *pieces, SECRET[6:].encode(), base64.b64decode(SECRET[6:]), credential[-40:]]


def test_no_file_has_a_secret_in_clear(b):
    send(b, "first@dest.example")
    arrives_signed(b, "first@dest.example")
    saved = b.cli.run("snapshot", "save", f"{b.dir}/backup")
    assert saved.returncode == 0 and f"needs the master key {next(iter(keys(b.cli)))}" in saved.stderr, saved.stderr
    searched = files_with(b.dir, URL[-16:].encode())
    assert any(p.startswith("backup/") for p in searched) and any("/log/" in p for p in searched), searched
    assert files_with(b.dir, *private_texts(b)) == set()
    master = b.cli.ok("secrets", "export").split()[0]
    assert files_with(b.dir, master.encode(), bytes.fromhex(master)) == {"data/master-keys"}
    assert os.stat(f"{b.dir}/data/master-keys").st_mode & 0o077 == 0


def test_a_restore_without_the_key(b):
    (key,) = keys(b.cli)
    pathlib.Path(b.dir, "export").write_text(b.cli.ok("secrets", "export"), encoding="ascii")
    b.cli.ok("snapshot", "save", f"{b.dir}/last")
    b.stop()
    shutil.rmtree(f"{b.dir}/data")
    said = b.cli.run("restore", "--new-cluster", f"{b.dir}/last").stderr
    assert f"the master key {key} is missing" in said and "2 of the DKIM keys" in said and "secrets import" in said, (
        said
    )
    b.start()
    b.cli.ok("dest", "resume", "*")
    b.log("scheduler").wait("problem", kind="master_key_missing")
    status = b.cli.run("secrets", "status")
    assert status.returncode == 1 and f"{key} is missing" in status.stderr

    send(b, "waits@dest.example")
    b.submit("unrelated@dest.example")
    b.sink.wait("unrelated@dest.example")
    wait_until(lambda: [m for m in b.messages(tenant="acme") if m["recipients"][0]["diagnostic"]], 30, "an attempt")
    assert not b.sink.all("waits@dest.example")

    assert b.cli.run("secrets", "import", b.config_path).returncode == 2
    b.cli.ok("secrets", "import", f"{b.dir}/export")
    arrives_signed(b, "waits@dest.example")
    b.log("scheduler").wait("problem_ended", kind="master_key_missing")


def test_a_machine_that_joins_gets_the_key_and_its_successor(b):
    (old,) = keys(b.cli)
    seed, two = f"127.0.0.1:{five_ports()}", Machine(b, "two")
    assert two.join(seed, b.cli.ok("join-token", "create", "--address", seed, "-o", "name").strip()).returncode == 0
    two.start("scheduler")
    wait_until(
        lambda: two.cli.run("secrets", "export").stdout == b.cli.ok("secrets", "export"), 60, "the key", poll=0.5
    )
    wait_until(lambda: two.is_ready("scheduler"), 60, "the new member")
    assert b.cli.run("secrets", "remove", old).returncode == 4

    new = two.cli.ok("secrets", "rotate").split()[-1]
    wait_until(
        lambda: keys(b.cli) == keys(two.cli) == {old: ("old", 0), new: ("current", 2)}, 30, "both nodes", poll=0.5
    )
    assert "try again in a minute" in b.cli.run("secrets", "remove", old).stderr
    two.stop("scheduler")
    two.start("scheduler")  # which ends that minute there
    wait_until(lambda: two.admin().post("/api/v1/master-keys", {"action": "remove", "id": old}), 30, "the removal")
    erased = pathlib.Path(b.dir, "export").read_bytes().split()[0]
    wait_until(lambda: files_with(b.dir, erased) == {"export"}, 30, "the old key is erased", poll=0.5)
    b.restart("deliverer")
    send(b, "rotated@dest.example")
    arrives_signed(b, "rotated@dest.example")
    two.stop("scheduler")


def test_keys_that_the_operator_supplies(box):
    first, second = secrets.token_hex(32), secrets.token_hex(32)
    file, cli = pathlib.Path(box.dir, "supplied"), Cli(box)
    file.write_text(first + "\n", encoding="ascii")
    customers = {"master_key_file": str(file), "webhooks": HOOKS}
    box.start(["scheduler"], {"events": {"enabled": True}, "queue": {"shards": 1}, "customers": customers})
    Customers(box).add_tenant("acme", webhooks=[{"url": URL, "paused": True}])
    (old,) = keys(cli)
    assert "first line of customers.master_key_file" in cli.run("secrets", "rotate").stderr
    file.write_text(f"{second}\n{first}\n", encoding="ascii")
    wait_until(lambda: sorted(keys(cli).values()) == [("current", 1), ("old", 0)], 30, "the rotation", poll=0.3)
    assert keys(cli)[old] == ("old", 0)
    assert files_with(box.dir, first.encode(), second.encode()) == {"supplied"}
    file.write_text("no key\n", encoding="ascii")
    box.log("scheduler").wait("problem", kind="master_key_missing")
    Customers(box).add_webhook("acme", URL, label="second", paused=True)
