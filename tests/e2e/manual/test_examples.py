"""The examples of the guides and of OpenAPI give what is printed beside them."""

import contextlib
import copy
import json
from pathlib import Path

import jsonschema
import pytest
from harness import netns
from harness.admin import Admin
from harness.box import ROOT
from harness.examples import Server
from harness.grafana import Grafana
from harness.manual import blocks_of, shows
from harness.scenes import ALONE, ANN, FOLLOWED, SHARED, SHOP
from harness.smtp import mail
from harness.wait import wait_until

NEEDS_A_RESTART = """
ingress: {http: {address: "127.0.0.1:8025", tokens: /etc/postrider/tokens}}
feedback: {unsubscribe: {url: "https://unsubscribe.example.com", address: "127.0.0.1:8026"}}
"""


@contextlib.contextmanager
def new_server():
    if why := netns.why_not():
        pytest.skip(why)
    with contextlib.closing(netns.Network([])), contextlib.closing(Server()) as s:
        for address in (
            "192.0.2.11",
            "192.0.2.12",
            "192.0.2.20",
            "192.0.2.21",
            "192.168.1.7",
            "10.0.0.1",
            "2001:db8::11",
        ):
            netns.ip("address", "add", address, "dev", "lo")
        yield s


def test_what_counts_as_the_same_output():
    printed = "ID  AGE  N\n000PH8948BT80000  1h59m  3\n...\nkey=...;\n"
    assert shows(printed, "ID AGE N\n0016H8MJAW2C0006 2h 3\nmore\nkey=abc;\n")
    for old, new in (("  3", "  4"), ("AGE", "LAG"), (";\n", ";\nerror\n"), ("1h59m", "")):
        assert not shows(printed, printed.replace(old, new))


def test_each_page_begins_with_an_example():
    for page in {**ALONE, **SHARED}.keys() - {"install.md"}:
        assert next(language for language, _ in blocks_of(page) if language != "yaml") in FOLLOWED, page


@pytest.mark.parametrize("page", ALONE)
def test_on_a_new_server(page):
    with new_server() as s:
        s.follow(page, ALONE[page])


def test_no_panel_is_empty_after_first_metrics():
    with new_server() as s:
        grafana = Grafana(9090)
        s.follow("first-metrics.md")
        wait_until(lambda: not grafana.empty_panels(), 60, grafana.empty_panels, poll=2)
        assert grafana.shown("Health") == ("good", "green")
        assert grafana.shown("Backups") == ("no backup", "text")
        assert sum(grafana.values("Largest tenants: delivered, 15 minutes").values()) == len(s.sink.all())


def has_the_form_of(example, real):
    """An example may omit fields, and has its own values."""
    if isinstance(example, dict) and isinstance(real, dict):
        return all(key in real and has_the_form_of(value, real[key]) for key, value in example.items())
    if isinstance(example, list) and isinstance(real, list):
        return all(any(has_the_form_of(one, other) for other in real) for one in example)
    return type(example) is type(real)


class TestOnOneServer:
    @pytest.fixture(scope="class")
    def running(self):
        with new_server() as s:
            s.sink.rules["eod"] = "250 2.0.0 OK"  # only the first mailing has to satisfy the strict receiver
            s.configure(NEEDS_A_RESTART)
            s.type("postrider token new app")
            s.start()
            s.cli.ok("tenant", "add", "shop", "--domain", "shop.example")
            for r in s.cli.json("domain", "show", "shop.example")["records"]:
                if r["purpose"] == "dkim":
                    s.dns.zone(f'{r["name"]} TXT "{r["value"][:250]}" "{r["value"][250:]}"')
            s.cli.ok("domain", "verify", "shop.example")
            for to in (ANN, "gone@example.net", "cem@gmail.com"):
                s.submit(
                    to,
                    mail("welcome", sender=SHOP, extra="X-Campaign: welcome\r\n").replace(
                        b"src.example", b"example.com"
                    ),
                    SHOP,
                )
                s.queue_empty()
            yield s

    @pytest.fixture
    def server(self, running):
        before = copy.deepcopy(running.overrides)
        yield running
        if running.messages():
            running.cli.delete("--all")
        for stop in running.api.get("/api/v2/suspensions")["suspensions"]:
            running.api.post("/api/v2/suspensions", {"action": "resume", stop["scope"]: stop[stop["scope"]]})
        if running.overrides != before:
            running.overrides = before
            running.write_config()
            running.cli.ok("config", "apply")
        running.walls.close()

    @pytest.mark.parametrize("page", SHARED)
    def test_page(self, server, page):
        server.follow(page, SHARED[page])

    def test_openapi(self, server):
        """In the order of examples.json, because its requests build on each other."""
        server.cli.ok("dest", "suspend", "example.net", "--for", "1h")
        names = {"id": server.submit(ANN, mail(sender=SHOP, extra="X-Campaign: spring\r\n"), SHOP), "tenant": "blog"}
        found = {}
        for api, version in ((server.api, 2), (Admin("127.0.0.1:8025", token=server.env["TOKEN"]), 1)):
            document = api.get(f"/api/v{version}/openapi.json")
            for path, methods in document["paths"].items():
                found |= {op.get("operationId"): (api, document, method, path, op) for method, op in methods.items()}
        for name in [*json.loads(Path(ROOT, "scheduler/api/operations/examples.json").read_text()), "send"]:
            api, document, method, path, operation = found[name]
            try_example(api, document, method, path.format(**names), operation)


def try_example(api, document, method, path, operation):
    examples = {}
    for key, part in {"request": operation.get("requestBody", {}), **operation["responses"]}.items():
        if "example" in (media := part.get("content", {}).get("application/json", {})):
            jsonschema.Draft202012Validator({**document, **media["schema"]}).validate(media["example"])
            examples[key] = media["example"]
    request = json.dumps(examples.pop("request")) if "request" in examples else None

    def answers():
        status, body, _ = api.request(method.upper(), path, request, {"Content-Type": "application/json"})
        assert has_the_form_of(examples.get(str(status)), json.loads(body)), (path, status, body)
        return True

    wait_until(answers, 30 if method == "get" else 0, poll=0.2)
