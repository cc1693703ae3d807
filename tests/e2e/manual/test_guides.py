"""Each guide's settings, added to the file of `postrider init`, still deliver a signed message, and raise no alert.

They run as printed, with their addresses and ports, in a network namespace that leads nowhere. Only paths change."""

import contextlib
import json
import re
import subprocess
from pathlib import Path

import dkim
import pytest
import yaml
from harness import netns, tls
from harness.alerts import alerts_settle_on
from harness.box import ROLES, ROOT, Box, program
from harness.content_filter import Filter
from harness.manual import PAGES, added, blocks_of
from harness.milter import Milter
from harness.sink import DEFAULT_EXTENSIONS
from harness.smtp import Smtp, mail

SETTINGS = set(json.loads(Path(ROOT, "deploy/examples/postrider.schema.json").read_text())["properties"])
RELAY = "smtp.provider.example"
LEFT_OUT = {  # words of a block, and why
    "# my-values.yaml": "values of the chart",
    "founders:": "needs two more machines",
    "proxy_v2": "needs the proxies",
    "type: mysql": "needs the database",
    "route: mailboxes.internal": "needs the database",
    "users: /etc/postrider/users": "excludes the tables of users on its page; test_examples.py runs it",
    "rollback_to:": "only during an upgrade",
    "oauth2_file": "needs the provider; test_oauth2.py logs in to Dovecot",
}
THE_READERS_OWN = {
    "filters.md": {"tables": [{"name": "copies", "entries": ["a@example.com b@example.com"]}]},
    "backup.md": {"backup": {"to": "/etc/postrider/backups.d"}},
}


def settings_of(page):
    texts = [text for language, text in blocks_of(page) if language == "yaml" and not any(w in text for w in LEFT_OUT)]
    return [found for found in map(yaml.safe_load, texts) if isinstance(found, dict) and set(found) <= SETTINGS]


@pytest.fixture(scope="module")
def first(tmp_path_factory):
    """The folder of init's files, and its DNS records."""
    if why := netns.why_not():
        pytest.skip(why)
    etc = tmp_path_factory.mktemp("etc")
    tls.make(etc, RELAY)
    with contextlib.closing(netns.Network([])):
        for network in ("192.0.2.1/24", "10.0.0.1/24", "192.0.2.11", "192.0.2.12", "192.0.2.13"):
            netns.ip("address", "add", network, "dev", "lo")
        argv = [program("postrider"), "init", etc / "postrider.yaml", "--hostname=mail.example.com"]
        yield etc, json.loads(subprocess.check_output([*argv, "--selector=2026-11", "--yes", "-o", "json"]))["records"]


def make_file(path, etc):
    """What the guide tells its reader to create."""
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.suffix == ".d":
        path.mkdir()
        return
    kinds = {
        r"(\.crt|-ca\.pem)$": (etc / f"{RELAY}.crt").read_text(),
        r"\.pem$": (etc / "2026-11.example.com.pem").read_text(),
        r"/(tls|admin|us)\.key$": (etc / f"{RELAY}.key").read_text(),
        r"/bounce.*\.cf$": "failure_template = <<EOF\nSubject: Returned\n\nSorry.\nEOF\n",
        r"credentials$": "[default]\naws_access_key_id = a\naws_secret_access_key = b\n",
        r"secret$|password$|keys?$|token$|webhook$": path.name.encode().hex().ljust(64, "0"),
    }
    path.write_text(next((text for kind, text in kinds.items() if re.search(kind, str(path))), "# empty\n"))
    path.chmod(0o600)


@pytest.mark.parametrize("page", [page for page in PAGES if settings_of(page)])
def test_a_guide_adds_to_the_first_configuration(first, page):
    etc, records = first
    config = yaml.safe_load((etc / "postrider.yaml").read_text())
    for settings in [*settings_of(page), THE_READERS_OWN.get(page, {})]:
        config = added(config, settings)
    with contextlib.ExitStack() as stack:
        box = stack.enter_context(contextlib.closing(Box(page, dns_port=53)))
        text = re.sub("/etc/post(rider|fix)", f"{box.dir}/etc", json.dumps(config, default=str))
        for path in set(re.findall(rf'{box.dir}/etc/[^"]+', text)):
            make_file(Path(path), etc)
        config = json.loads(text.replace("unix:/run/", f"unix:{box.dir}/run/").replace("run/postrider/", "run/"))
        box.dns.zone(f"mail.example.com A 127.0.0.1\n{RELAY} A 127.0.0.3")
        for r in records:
            quoted = " ".join(f'"{part}"' for part in re.findall(".{1,200}", r["value"]))
            box.dns.zone(f"{r['name']} {r['type']} {quoted if r['type'] == 'TXT' else r['value']}")
        relayed = any(route["domain"] == "*" for route in config.get("routes", []))
        receiver = box.sink
        if relayed:
            context = tls.server_context(etc / f"{RELAY}.crt", etc / f"{RELAY}.key")
            offers = [*DEFAULT_EXTENSIONS, "AUTH PLAIN"]
            receiver = box.new_sink(host="127.0.0.3", port=587, tls=context, extensions=offers)
            config.setdefault("delivery", {})["tls_ca_file"] = f"{etc}/{RELAY}.crt"
        if ":11332" in text:
            stack.enter_context(Milter(port=11332))
        if ":10024" in text:
            stack.enter_context(Filter(10025, port=10024))
        config["ingress"].setdefault("own_domains", [])
        box.start(config=added(config, {"queue": {"shards": 1}, "ingress": {"threads": 1}}))

        with Smtp(("127.0.0.1", 25)) as client:
            client.message("app@example.com", "ann@dest.example", mail(sender="app@example.com"))
        got = receiver.one("ann@dest.example")
        published = {r["name"]: r["value"].encode() for r in records}
        assert dkim.verify(got.content, dnsfunc=lambda name, **_: published[name.decode().rstrip(".")])
        assert got.sender.endswith("app@example.com" if relayed else "@bounces.example.com")
        if "tokens" not in config["admin"]:
            box.queue_empty()
            absent = {"SettingUnusable"} if "opendkim.sock" in text else set()  # the guide lets mail pass without it
            alerts_settle_on(absent, box.dir, [box.admin(role) for role in ROLES])
