"""Every list of the command and of the dashboard as CSV: whole, and safe for spreadsheets."""

import contextlib
import csv
import io
import json
import os
import re

import pytest

from harness.admin import TOKEN, TOKENS
from harness.box import Box
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.customers import Customers
from harness.inject import Api, new_token, simple
from harness.ports import free_port
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(400)
MAILS, SUPPRESSED, TEMPLATES = 110, 1100, 60  # more than a table shows; the last two fill several pages
FORMULA = '=1+1;@SUM(A1), "Zoë"'
ARGUMENTS = {"msg find": ["--campaign", "spring"], "events list": ["--event", "bounced"]}
WHOLE = {
    "queue list": MAILS,
    "msg find": 2 * MAILS,
    "events list": MAILS,
    "suppress list": SUPPRESSED,
    "template list": TEMPLATES,
}


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("csv")) as box:
        box.web, app, api = f"127.0.0.1:{free_port()}", Api(free_port(), new_token(box, "app")), Customers(box)
        box.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 no such user"
        config = {feature: {"enabled": True} for feature in ("events", "statistics", "suppression")}
        config["ingress"] = {"http": {"address": f"127.0.0.1:{app.port}", "tokens": box.dir + "/tokens"}}
        box.start(config={**config, "admin": {"dashboard": box.web, "tokens": TOKENS}})
        for more in ({"release_in": 86400}, {"metadata": {"a": 1}}):
            people = [f"+r{i}@dest.example" for i in range(MAILS)]
            app.ok(simple(None, recipients=people, subject=FORMULA, campaign="spring", notify="never", **more))
        api.add_tenant(
            "shop", templates=[{"label": f"t{i}", "subject": FORMULA, "text": "a\nb"} for i in range(TEMPLATES)]
        )
        for half in "ab":
            addresses = [f"-{half}{i}@gone.example" for i in range((SUPPRESSED - MAILS) // 2)]
            api.do("POST", "suppressions", {"action": "add", "addresses": addresses, "reason": FORMULA})
        Cli(box).ok("dest", "suspend", "other.example", "--for", "1h", "--reason", FORMULA)
        wait_until(lambda: len(box.messages()) == MAILS, 120, "the bounces", poll=0.5)
        wait_until(lambda: len(api.list("suppressions", limit=1000)) == SUPPRESSED, 60, "their entries", poll=0.5)
        yield box


def rows_of(text):
    lines = list(csv.reader(io.StringIO(text, newline=""), strict=True))
    assert len({len(line) for line in lines}) <= 1
    assert not [cell for line in lines for cell in line if re.search(r'(^|;)[ "]*[=+\-@]|[\r\n\t]', cell)]
    return [dict(zip(lines[0], line, strict=True)) for line in lines[1:]]


def lists_of(cli):
    """The commands that say that they list something, or have a table, and need no argument."""
    for name, summary in re.findall(
        r"^  ([a-z][a-z-]+(?: [a-z][a-z-]+)?)\b.*?\s\s+(\S.*)", cli.ok("help", "--all"), re.M
    ):
        text = cli.run("help", *name.split()).stdout
        needs_argument = re.search(rf"postrider {name} [A-Z]", text.partition("\n")[0])
        lists = name.endswith(" list") or summary.startswith("list ") or "--no-headers" in text
        if lists and "--dry-run" not in text and not needs_argument:
            yield name


def test_every_list_of_the_command(site):
    cli, found = Cli(site), {}
    for name in set(lists_of(cli)) - {"doctor"}:  # it would probe this machine
        plain, result = (cli.run(*name.split(), *ARGUMENTS.get(name, []), "-o", form) for form in ("jsonl", "csv"))
        assert result.returncode == plain.returncode, (name, result.stderr)
        found[name] = rows_of(result.stdout)
        assert len(found[name]) >= len(plain.stdout.splitlines()), name
    assert len(found) > 30 and {name: len(found[name]) for name in WHOLE} == WHOLE
    assert found["template list"][0]["subject"] == "'=1+1;'@SUM(A1), \"Zoë\""
    assert found["queue list"][0]["recipients.address"].startswith("'+r")
    assert json.loads(found["events list"][0]["metadata"]) == {"a": 1}
    assert re.fullmatch(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d", found["suppress list"][0]["since_utc"])
    assert len(cli.ok("queue", "list", "-o", "csv", "--limit", "3", "--no-headers").splitlines()) == 3
    assert cli.run("events", "list", "--follow", "-o", "csv").returncode == 2


def test_a_long_page_of_events_is_full_and_like_short_ones(site):
    """A shard gives its events for a long page in several portions."""
    api, short, position = Customers(site), [], "oldest"
    while len(short) < 1000:
        page = api.do("GET", f"log?limit=50&position={position}")
        assert page["events"]
        short, position = short + page["events"], page["position"]
    page = api.do("GET", "log?limit=1000")
    assert (page["events"], page["position"], page["more"]) == (short, position, True)


@pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all")
def test_every_list_of_the_dashboard(site):
    export_all = """(async () => {
        const files = [], shown = [...document.querySelectorAll('main table')].filter(t => t.offsetParent);
        HTMLAnchorElement.prototype.click = () => {};
        for (const table of shown) {
            const button = table.querySelector('.csv') ?? table.closest('.panel').querySelector('.csv');
            const blob = await new Promise(resolve => { URL.createObjectURL = resolve; button.click(); });
            files.push([table.tBodies[0].rows.length, await blob.text()]);
        }
        return files; })()"""
    sizes = {
        "messages?campaign=spring": [MAILS, MAILS],
        "suppressions": [SUPPRESSED],
        "tenants?name=shop": [1, TEMPLATES],
        "deliverability?campaign=spring&events=bounced": [MAILS],
    }
    others = [
        "overview",
        "cluster",
        "tenants",
        "deliverability",
        "deliverability?campaign=spring",
        "messages?recipient=%2Br1@dest.example",
    ]
    with contextlib.closing(Browser(TOKEN)) as page:
        for i, place in enumerate([*sizes, *others]):
            page.size(360 if i % 2 else 1280, 900)
            page.go(f"http://{site.web}/?{i}#/{place}")
            page.wait(
                f"location.search === '?{i}' && [...document.querySelectorAll('main table')].some(t => t.offsetParent)",
                place,
            )
            files = [(shown, rows_of(text)) for shown, text in page.js(export_all)]
            assert all(len(rows) >= shown > 0 for shown, rows in files), place
            assert place in others or [len(rows) for _, rows in files] == sizes[place], place
            if place.startswith("tenants?"):
                assert files[1][1] == rows_of(Cli(site).ok("template", "list", "-o", "csv"))
            if os.environ.get("POSTRIDER_SHOTS"):
                page.shot(os.path.join(os.environ["POSTRIDER_SHOTS"], f"csv-{i}.png"))
