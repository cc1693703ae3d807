"""What a release has left in tests/released/VERSION:

promises.txt    the interfaces of the latest release (promises.py)
gone.txt        those of them that today's programs no longer have
data.tar.xz     the data directory of one machine, from 0.2.0 on left by a kill -9, from 0.4.0 on with backups; beside
                it are the configuration and the files that it names
answers.json    what the release's own commands printed about that data
release.json    its commit, the secrets that clients have, and the SHA-256 of each message
cluster*.tar.xz the directories of a stopped cluster of three nodes (record.py)
cluster*.json   its settings, what the release's commands printed, and the size and SHA-256 of each message
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import yaml

from . import clock, tls
from .admin import Admin
from .box import ROLES, ROOT, merge
from .cli import Cli
from .ports import free_port
from .wait import wait_until

FOLDER = Path(ROOT, "tests", "released")
sys.path.insert(0, str(FOLDER))
import promises  # noqa: E402

RELEASES = sorted((p.parent for p in FOLDER.glob("*/release.json")), key=lambda p: [int(n) for n in p.name.split(".")])
DIRECTORY = "${env:REL}"  # in recorded settings and answers, where the files are unpacked
STATS = "stats --since 300d --by tenant"
# Every other field is compared. as_of() has the two things that change in a known way.
DEPEND_ON_NOW = {
    STATS: {"from", "to", "step_s", "waiting", "held_back"},  # the period that is asked for; samples of the present
    "tenant usage --month 2027-01": {"final", "limits", "reserve_percent"},  # the month ends
    "domain list": {"finding", "problem", "revision", "changed_ms"},  # a DNS check is due, and stores what it finds
}
OF_THIS_MONTH = {"reserve_percent"}  # a past month lacks the field


def extract(archive, directory):
    with tarfile.open(archive) as f:
        f.extraction_filter = lambda member, path: member  # our own files, with their modes
        f.extractall(directory)


def unpack_sources(version, directory, path):
    """That part of the release's tree, from the history."""
    commit = json.loads((FOLDER / version / "release.json").read_text())["commit"]
    archive = subprocess.check_output(["git", "-C", ROOT, "archive", commit, path])
    os.makedirs(directory, exist_ok=True)
    subprocess.run(["tar", "-xC", directory], input=archive, check=True)


def set_clock(answers, days):
    """So many days after the last message has arrived."""
    clock.set(max(m["arrival_ms"] for m in answers["queue list"]) / 1000 + days * clock.DAY)


def unpack(box, release, days):
    """Puts the files of the release's single machine into the box, and sets the clock. Only addresses are changed."""

    def read(name):
        return (release / name).read_text().replace(DIRECTORY, box.dir)

    box.release, box.answers = json.loads(read("release.json")), json.loads(read("answers.json"))
    extract(release / "data.tar.xz", box.dir)
    for name in {"users", "tokens", "secret", "recovery.key"} & set(os.listdir(release)):
        os.chmod(shutil.copy(release / name, box.dir), 0o640)
    for made, name in zip(tls.make(box.dir), ("cert.pem", "key.pem")):
        os.rename(made, os.path.join(box.dir, name))
    config = yaml.safe_load(read("postrider.yaml"))
    box.people, http = free_port(), free_port()
    listeners = [*config["ingress"]["listeners"], config["ingress"]["http"]]
    for listener, port in zip(listeners, (box.listen_port, box.people, http)):
        listener["address"] = f"127.0.0.1:{port}"
    for route in config["routes"]:
        route["via"] = f"[{box.sink.host}]:{box.sink.port}"
    box.http = Admin(f"127.0.0.1:{http}")
    webhooks = {"customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"]}}}
    box.overrides = merge(config, webhooks)
    set_clock(box.answers, days)


def as_of(now_ms, items):
    """Suspensions and limits end, and deferred mail becomes due."""
    return [
        {**x, "state": "ready"} if x.get("state") == "scheduled" and x["due_ms"] <= now_ms else x
        for x in items
        if x.get("until_ms") is None or x["until_ms"] > now_ms
    ]


def differences(then, now, free, at):
    """Later versions may add fields."""
    if isinstance(then, dict) and isinstance(now, dict):
        yield from (f"{at}.{key} is gone" for key in then.keys() - now.keys() - (free & OF_THIS_MONTH))
        for key in then.keys() & now.keys() - free:
            yield from differences(then[key], now[key], free, f"{at}.{key}")
    elif isinstance(then, list) and isinstance(now, list) and len(then) == len(now):
        for i, pair in enumerate(zip(then, now)):
            yield from differences(*pair, free, f"{at}[{i}]")
    elif then != now or type(then) is not type(now):
        yield f"{at} was {then!r}, is {now!r}"


def sorted_lines(cli, command):
    """The order of a cluster's list depends on which node leads which shard."""
    keys = ("id", "event", "recipient", "time", "name", "address", "scope", "destination")
    return sorted(cli.lines(*command.split()), key=lambda x: [str(x.get(k)) for k in keys])


def content_in(cluster, queue_id):
    answers = (cluster.admin(n).request("GET", f"/api/v1/messages/{queue_id}/content") for n in cluster.nodes)
    return next((content for status, content, _ in answers if status == 200), None)


def warmup_days(cluster):
    """For each source that is still warming up, its step at destinations without a budget of their own."""
    rows = (s for n in cluster.nodes for s in cluster.admin(n).get("/api/v1/sources"))
    return {s["source"]: w["day"] for s in rows for w in s["warmup"] if w["for"] == "other" and w["budget"] is not None}


def commands(cli):
    """Each command of the overview."""
    for line in re.findall(r"^  ([a-z].*?)(?:  |$)", cli.ok("--help"), re.M):
        yield re.sub(r" (?:\[|-|[A-Z]).*", "", line)


def interfaces(box):
    """What the programs say of themselves, on the data of the latest release, as the lines of promises.txt."""
    unpack(box, RELEASES[-1], 1)
    box.start()
    box.submit()

    def metrics(role):
        return box.admin(role).request("GET", "/metrics")[1].decode()

    wait_until(lambda: "\npostrider_provider_deferral_ratio{" in metrics("scheduler"), 180, "recent traffic", poll=2)
    cli = Cli(box)
    events = subprocess.check_output([sys.executable, f"{ROOT}/docs/tools/log_events.py", "--json"])
    return set().union(
        promises.settings(json.loads(cli.ok("config", "schema", config=False))),
        promises.events(json.loads(events)),
        promises.routes(box.http.get("/api/v1/openapi.json")),
        promises.routes(box.api.get("/api/v2/openapi.json")),
        *(promises.metrics(role, metrics(role)) for role in ROLES),
        *(promises.options(c, cli.ok(*c.split(), "--help", config=False)) for c in set(commands(cli))),
    )
