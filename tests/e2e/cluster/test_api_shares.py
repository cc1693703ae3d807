"""A tenant overuses the admin API of three nodes, beside a calm tenant and the operator."""

import contextlib
import json

import pytest
from harness import inject
from harness.admin import Admin
from harness.cluster import Cluster
from harness.customers import Customers
from harness.ports import free_port
from harness.wait import holds, wait_until

TOKEN = "the-token-of-an-operator"


class Service(Cluster):
    def admin(self, role="scheduler"):
        return Admin(self.nodes[role].node["admin"], token=TOKEN) if role in self.nodes else super().admin(role)

    def headers(self, by):
        return {"Authorization": f"Bearer {self.secrets[by]}", "Content-Type": "application/json"}

    def call(self, by, method, path, body=None, padding=0):
        text = None if body is None else json.dumps(body) + " " * padding

        def answer():
            status, said, headers = self.admin(self.running()[0]).request(
                method, f"/api/v2/{path}", text, self.headers(by)
            )
            assert status not in (401, 503, 504), said
            return status, json.loads(said), headers

        status, said, headers = wait_until(answer, 30, f"{method} {path}", poll=0.1)
        assert status != 429 or (said["error"]["code"] == "over_share" and int(headers["Retry-After"]) > 0)
        return status, said

    def names(self, resource):
        return any(
            p["subject"] == f"loop: {resource}"
            for n in self.running()
            for p in self.admin(n).get("/api/v1/status")["problems"]
        )


@pytest.fixture(scope="module")
def c():
    cluster = Service("api_shares")
    cluster.http_port = free_port()
    cluster.settings = {
        "admin": {"tokens": [{"name": "operator", "role": "admin", "token": TOKEN}]},
        "events": {"enabled": True},
        "suppression": {"enabled": True},
        "queue": {"retry": ["1h"]},
        "ingress": {"threads": 1, "http": {"address": f"127.0.0.1:{cluster.http_port}"}},
    }
    try:
        cluster.start(config=cluster.settings)
        cluster.secrets = {
            name: Customers(cluster).add_tenant(name)["credentials"][0]["secret"] for name in ("loop", "calm")
        }
        cluster.secrets["operator"] = TOKEN
        yield cluster
    finally:
        cluster.close()


def test_the_refusal_of_one_node_is_the_answer(c):
    size, nothing = 1000000, {"action": "retry", "all": True, "dry_run": True}
    wait_until(lambda: c.call("calm", "GET", "messages")[1]["missing_nodes"] == [])
    with contextlib.ExitStack() as stack:

        def is_refused_after(uploads):
            for _ in range(uploads):
                upload = stack.enter_context(contextlib.closing(c.admin("queue-2").connection()))
                upload.request(
                    "POST", "/api/v1/actions", b" " * size, {**c.headers("loop"), "Content-Length": size + 1}
                )
            return c.call("loop", "POST", "actions", nothing, size)[0] == 429

        if not is_refused_after(64):  # it has overtaken the last uploads, and then left room for one like itself
            wait_until(lambda: is_refused_after(4))
        assert c.names("API memory")
        assert c.call("calm", "POST", "actions", nothing)[0] == 200
        assert c.call("operator", "POST", "actions", nothing, size)[0] == 200
    wait_until(lambda: c.call("loop", "POST", "actions", nothing, size)[0] == 200)


def test_a_proxy_opens_many_connections_at_once(c):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(contextlib.closing(c.admin("queue-1").connection())) for _ in range(200)]
        for connection in connections:
            connection.connect()
        for connection in connections:
            connection.request("GET", "/api/v1/nothing", None, c.headers("calm"))
            assert connection.getresponse().status == 404


def test_changes(c):
    assert any(c.call("loop", "POST", "webhooks", {"no": "such field"})[0] == 429 for _ in range(3000))
    assert c.names("changes and DNS checks")
    assert c.call("calm", "POST", "webhooks", {"no": "such field"})[0] == 400


def test_retries_are_counted_across_leaders(c):
    c.sink.rules["rcpt"] = "450 4.2.2 mailbox full"
    Customers(c).verified_domain("loop", "loop.example")
    message = {"from": "shop@loop.example", "to": ["ann@dest.example"], "subject": "Hi", "text": "Hi"}
    queue_id = wait_until(lambda: inject.Api(c.http_port, c.secrets["loop"]).ok(message))["messages"][0]["id"]

    def retry(by):
        return c.call(by, "POST", "actions", {"action": "retry", "all": True})[1]

    def listed():
        return c.call("operator", "GET", "messages")[1]["messages"]

    wait_until(lambda: retry("loop").get("too_soon"))
    assert c.names("retries")
    c.kill(wait_until(lambda: [n for n in c.nodes if c.admin(n).get("/api/v1/messages")["messages"]])[0])
    wait_until(lambda: retry("loop").get("too_soon"), 60, poll=0.1)
    assert [(m["id"], m["attempts"]) for m in wait_until(listed)] == [(queue_id, 3)]
    wait_until(lambda: retry("operator")["changed"])


def test_suppressions(c):
    def change(by, action, n):
        return c.call(
            by, "POST", "suppressions", {"action": action, "addresses": [f"{by}{i}@gone.example" for i in range(n)]}
        )[0]

    assert change("loop", "add", 600) == 200
    c.write_config({**c.settings, "queue": {"retry": ["1h"], "free_space": {"low": "10TiB"}}})
    c.reload_nodes()
    wait_until(lambda: change("loop", "add", 1) == 429)
    assert c.names("suppressions")
    assert change("calm", "add", 1) == change("operator", "add", 600) == change("loop", "remove", 1) == 200

    @holds
    def reads_only_its_own():
        page = c.call("calm", "GET", "suppressions?limit=1")[1]
        assert [e["address"] for e in page["suppressions"]] == ["calm0@gone.example"] and page["next"] is None
